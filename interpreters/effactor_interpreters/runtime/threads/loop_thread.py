"""`LoopThread`: lets blocking code call coroutines, on an event loop in a thread of its own.

Invariants:

* The thread begins with the first call, and is a daemon. So it delays no exit.
* A forked child gets a thread and a loop of its own, and never closes its parent's.
* Work that a coroutine submits to the `CallerThread` runs in the caller's thread, and only while
  the caller is waiting. So after Ctrl-C, nothing uses the caller's connection any more.
"""

import asyncio
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import Executor, Future
from contextvars import Context
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, Final, final, override

from effactor._internal.shown_errors import get_logger
from effactor.programs._exits import Died, Succeeded
from effactor_interpreters.runtime.threads.interruptions import InterruptionCheck
from effactor_interpreters.storage.forks import never_finalize, watch_forks
from effactor_interpreters.thread_basics import is_dropped, run_and_settle, wait_for_loop

_LOG: Final = get_logger("effactor.actor")

_SECONDS_BETWEEN_LOOKS: Final = 1.0
"""How often a caller checks that the loop is open. A loop that closes drops its tasks silently."""

_DROPPED: Final = "the event loop has closed before it has finished this call"


def simulated_loop() -> asyncio.AbstractEventLoop | None:
    """Return the current simulation's event loop, or None. The simulator patches this function."""
    return None


def is_in_simulation() -> bool:
    """Return whether the caller is part of a simulation, on its event loop or in a thread."""
    return simulated_loop() is not None


def is_on_a_loop() -> bool:
    """Return whether this thread is running an event loop, which a blocking call would freeze."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


@final
class JobsOfCaller(SimpleQueue[Callable[[], None] | None]):
    """The queue on which a `CallerThread` waits. By this class, the simulator knows that wait."""


@final
class CallerThread(Executor):
    """An executor that runs its jobs in the thread that is blocked in `LoopThread.call`."""

    def __init__(self) -> None:
        self._jobs = JobsOfCaller()

    @override
    def submit[**P, A](self, fn: Callable[P, A], /, *args: P.args, **kwargs: P.kwargs) -> Future[A]:
        future: Future[A] = Future()
        self._jobs.put(partial(_run_job, future, partial(fn, *args, **kwargs)))
        return future

    def work_until(
        self, end: Future[Any], loop: asyncio.AbstractEventLoop, check: InterruptionCheck
    ) -> None:
        """Run submitted jobs until the future *end* is done.

        Raises:
            RuntimeError: If *loop* closes without having finished *end*, or if this thread holds
                it up: see `InterruptionCheck`.
        """
        end.add_done_callback(lambda _: self._jobs.put(None))
        # In a simulation, a timeout would be a timer that hides a deadlock.
        patience = None if is_in_simulation() else _SECONDS_BETWEEN_LOOKS
        while (job := self._next_job(patience, when_idle=check)) is not None:
            job()
            if is_dropped(end, loop):
                raise RuntimeError(_DROPPED)

    def _next_job(
        self, timeout: float | None, when_idle: Callable[[], None]
    ) -> Callable[[], None] | None:
        try:
            return self._jobs.get(timeout=timeout)
        except Empty:
            return when_idle


def block_until_done(
    end: Future[Any], loop: asyncio.AbstractEventLoop, check: InterruptionCheck
) -> None:
    """Wait as `CallerThread.work_until` does, for a real thread that has no jobs."""
    if not wait_for_loop(end, loop, _SECONDS_BETWEEN_LOOKS, check):
        raise RuntimeError(_DROPPED)


def _run_job[A](future: Future[A], function: Callable[[], A]) -> None:
    if future.set_running_or_notify_cancel():
        run_and_settle(future, function, catching=Exception)  # Ctrl-C is meant for the caller


@final
class LoopThread:
    """A background event loop for blocking callers. It stops when this object is collected.

    Args:
        at_end: Awaited on the loop just before the loop closes. It must not refer to this object.
        new_loop: Creates the loop; None for an ordinary one.
    """

    def __init__(
        self,
        at_end: Callable[[], Awaitable[None]] | None = None,
        new_loop: Callable[[], asyncio.AbstractEventLoop] | None = None,
    ) -> None:
        self._at_end = at_end
        self._new_loop = new_loop
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stop: weakref.finalize[..., LoopThread] | None = None
        watch_forks(self)

    @property
    def is_simulated(self) -> bool:
        """Whether a call from here would run on the loop of a simulation."""
        return is_in_simulation()

    def call[A](
        self, function: Callable[[], Awaitable[A]], caller: CallerThread | None = None
    ) -> A:
        """Await a function on the loop, with the caller's context variables; return its result."""
        check_python_still_runs_threads()
        return call_on_loop(simulated_loop() or self._started(), function, caller)

    def _started(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                _refuse_gevent()
                loop = (self._new_loop or asyncio.SelectorEventLoop)()
                # Use an empty context. The thread could inherit the first
                # caller's context variables.
                serve = partial(Context().run, _serve, loop, self._at_end)
                threading.Thread(target=serve, name="effactor-client", daemon=True).start()
                self._stop = weakref.finalize(self, _stopper_of(loop))
                self._stop.atexit = False
                self._loop = loop
            return self._loop

    def after_fork(self) -> None:
        """In a forked child, forget the loop without closing it: the parent shares its selector."""
        if self._stop is not None:
            self._stop.detach()
            never_finalize(self._loop)
        self._lock = threading.Lock()  # another thread may have held the old lock during the fork
        self._loop = None
        self._stop = None


def check_python_still_runs_threads() -> None:
    """Raise `RuntimeError` in the last phase of the exit, where a wait for a thread would hang."""
    if sys.is_finalizing():
        raise RuntimeError(
            "Python is exiting and has stopped the event loop's thread; make this call before the "
            "end of main, and not in __del__"
        )


def call_on_loop[A](
    loop: asyncio.AbstractEventLoop,
    function: Callable[[], Awaitable[A]],
    caller: CallerThread | None = None,
    *,
    cleanup_timeout: float | None = None,
    has_deadline: Callable[[], bool] | None = None,
) -> A:
    """Await a function on the *loop* of another thread, and return its result.

    Args:
        cleanup_timeout: How many seconds we wait for the cancelled function to end, after Ctrl-C or
            a signal handler's `sys.exit`. A second signal ends that wait. None for no wait.
        has_deadline: See `InterruptionCheck`.
    """
    caller = caller or CallerThread()
    call = _CancellableCall()
    try:
        future = asyncio.run_coroutine_threadsafe(call.run(function), loop)
        caller.work_until(future, loop, InterruptionCheck(loop, has_deadline))
    except BaseException as error:
        if not loop.is_closed():
            loop.call_soon_threadsafe(call.cancel)
            is_signal = isinstance(error, KeyboardInterrupt | SystemExit)
            if cleanup_timeout is not None and is_signal and not is_in_simulation():
                call.wait_for_cleanup(cleanup_timeout)
        raise
    return result_of(future.result())


@final
class _CancellableCall:
    """A call on an event loop that its caller can cancel without having its future.

    Ctrl-C may arrive when `run_coroutine_threadsafe` has started the call, but has not returned.
    """

    def __init__(self) -> None:
        self._task: asyncio.Task[Any] | None = None
        self._is_cancelled = False
        # Not an `Event`, whose lock a further signal could leave held.
        self._cleaned_up: SimpleQueue[object] = SimpleQueue()

    async def run[A](self, function: Callable[[], Awaitable[A]]) -> Succeeded[A] | Died:
        if self._is_cancelled:
            raise asyncio.CancelledError
        self._task = asyncio.current_task()
        try:
            return await outcome_of(function)
        finally:
            self._task = None  # the traceback of an error refers to us, and the task to the error

    def cancel(self) -> None:
        self._is_cancelled = True
        if self._task is None:
            self._cleaned_up.put(None)
        else:
            self._task.add_done_callback(lambda _: self._cleaned_up.put(None))
            self._task.cancel()

    def wait_for_cleanup(self, seconds: float) -> None:
        """Block the caller's thread until `cancel` has ended the call."""
        try:
            self._cleaned_up.get(timeout=seconds)
        except Empty:
            text = "the work of block_on still runs %g s after it was cancelled; its caller goes on"
            _LOG.warning(text, seconds)


async def outcome_of[A](function: Callable[[], Awaitable[A]]) -> Succeeded[A] | Died:
    """Await *function*, and return its result or exception as a value.

    If we raised the exception, `SystemExit` would end the event loop, although it is meant for the
    caller. And asyncio's `_convert_future_exc` would replace two errors of `concurrent.futures`:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/futures.py
    """
    try:
        return Succeeded(await function())
    except (Exception, SystemExit, KeyboardInterrupt) as error:
        return Died(error)


def result_of[A](outcome: Succeeded[A] | Died) -> A:
    """Return the result that `outcome_of` has wrapped, or raise its exception."""
    if isinstance(outcome, Died):
        raise outcome.defect
    return outcome.value


def _stopper_of(loop: asyncio.AbstractEventLoop) -> Callable[[], None]:
    """Return a function that asks a helper thread to stop *loop*.

    Stopping a loop from outside writes to a socket to wake it. The returned function may be called
    during a simulation, which forbids socket writes, so the helper thread does the write.
    """
    requests: SimpleQueue[None] = SimpleQueue()

    def stop_on_request() -> None:
        requests.get()
        loop.call_soon_threadsafe(loop.stop)

    wait = partial(Context().run, stop_on_request)
    threading.Thread(target=wait, name="effactor-stopper", daemon=True).start()
    return partial(requests.put, None)


def _serve(loop: asyncio.AbstractEventLoop, at_end: Callable[[], Awaitable[None]] | None) -> None:
    # The runner cancels the remaining tasks at the end, and closes the loop.
    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        _run_until_stopped(runner.get_loop())
        if at_end is not None:
            loop.run_until_complete(at_end())


def _run_until_stopped(loop: asyncio.AbstractEventLoop) -> None:
    """Run *loop*, also after an exception that would end the process if this were its main thread.

    Here the exception would end only the loop, in silence, while other threads still need it.
    """
    while True:
        try:
            loop.run_forever()
        except (SystemExit, KeyboardInterrupt) as error:
            _LOG.exception(
                "%s cannot end the process from the event loop's background thread, so the loop "
                "goes on; if a handler has raised it, its actor has stopped",
                type(error).__name__,
            )
        else:
            return


def _refuse_gevent() -> None:
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("threading"):
        raise RuntimeError(
            "gevent has replaced the threads of this process, so each request would seem to run "
            "inside effactor's event loop; use workers with real threads, such as gunicorn's "
            '"sync" or "gthread"'
        )
