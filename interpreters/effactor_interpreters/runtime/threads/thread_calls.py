"""`ThreadCalls`: runs the functions of `free_thread` in a pool of their own.

A thread cannot be cancelled. So a cancelled call returns only after its thread has finished.

Invariants:

* A call that is cancelled before it has got a thread never begins.
* The outcome of a call that was cancelled later is logged, because no program gets it.
* Python waits for all threads at its exit. So a shutdown logs the functions that are still running.

Rejected:

* The loop's default executor. It has 6 threads on two cores, and name lookups wait for them.
* A thread for each call. Stripe's client keeps a connection for each thread.
* Daemon threads. The exit of Python would stop a function at any line, without its `finally`. Only
  a system that `block_on` has started uses them, because it shuts down while the process exits.
"""

import asyncio
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from contextvars import copy_context
from inspect import isawaitable, iscoroutine
from typing import TYPE_CHECKING, Final, final, override

from effactor._internal.anyio_shield import AnyioShield
from effactor._internal.quoting import error_text, quoted
from effactor._steps.running_calls import current_call
from effactor._steps.scopes import current_scope
from effactor.programs._exits import Died, Succeeded
from effactor.programs._names import name_of_function
from effactor.programs._structure import is_program
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.world import World

_Outcome = Succeeded[object] | Died

_MAX_LOGGED_FUNCTIONS: Final = 5  # the most function names that one log line lists


def thread_calls_of(system: System) -> ThreadCalls:
    """Return the system's `ThreadCalls`, creating it on first use."""
    return system.parts.find(ThreadCalls) or system.parts.attach(ThreadCalls(system))


@final
class ThreadCalls(Part):
    """Runs the functions that are passed to `free_thread` in one actor system."""

    def __init__(self, system: System) -> None:
        self._log = system.log
        self._world = system.world
        self._dispatcher = dispatchers_of(system).for_free_thread
        self._has_daemon_threads = self._dispatcher.has_daemon_threads
        # Other threads remove entries from this dict, so copy it before iterating.
        self._unfinished: dict[Future[_Outcome], str] = {}  # the values are function names
        self._has_been_full = False

    async def run(self, name: str, function: Callable[[], object]) -> object:
        """Call *function* in a thread and wait for it. *name* is used in logs and errors."""
        size = self._dispatcher.size
        if size is not None and len(self._unfinished) >= size:
            self.warn_of_wait(name)
        context = copy_context()
        executor = self._dispatcher.executor()
        future = executor.submit(context.run, _outcome_of, name, function, self._world)
        self._unfinished[future] = name
        try:
            outcome = await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            if future.cancel():
                del self._unfinished[future]
            else:
                # Log in the call's context, which holds the step's idempotency key and trace.
                future.add_done_callback(lambda _: context.run(self._log_late_end, name, future))
                await _wait_ignoring_cancellations(asyncio.wrap_future(future))
            raise
        del self._unfinished[future]
        if isinstance(outcome, Died):
            raise outcome.defect
        return outcome.value

    async def wait_for_all(self) -> None:
        """Wait until all currently running calls have finished."""
        for future in self._unfinished.copy():
            await asyncio.wait([asyncio.wrap_future(future)])

    def warn_of_wait(self, name: str) -> None:
        """Warn that the function *name* has to wait for a free thread. This warns only once."""
        size = self._dispatcher.size
        if self._has_been_full or size is None:
            return
        self._has_been_full = True
        self._log.warning(
            "free_thread: %s waits for a thread, because all %d are in use by %s; for more, %s",
            name,
            size,
            self._names_of_unfinished() or "other steps",
            self._world.step_hooks().how_to_set_threads(2 * size),
        )

    def _log_late_end(self, name: str, future: Future[_Outcome]) -> None:
        what = _described(name)
        del self._unfinished[future]
        outcome = future.result()
        late = "after it was cancelled"
        if isinstance(outcome, Succeeded):
            self._log.warning("free_thread: %s has returned %s; its result is lost", what, late)
        elif isinstance(outcome.defect, asyncio.CancelledError):
            self._log.info("free_thread: %s has stopped %s", what, late)
        else:
            error = error_text(outcome.defect)
            self._log.error("free_thread: %s has raised %s %s", what, error, late)

    def _names_of_unfinished(self) -> str:
        counts = Counter(self._unfinished.copy().values())
        return ", ".join(
            name if count == 1 else f"{name} ({count} calls)"
            for name, count in counts.most_common(_MAX_LOGGED_FUNCTIONS)
        )

    @override
    def on_closed(self) -> None:
        """Warn about functions that are still running, because the process's exit affects them."""
        names = self._names_of_unfinished()
        if not names:
            return
        at_exit = "Python waits for it before it exits"
        if self._has_daemon_threads:
            at_exit = "it dies without its finally blocks if the process exits first"
        self._log.warning(
            "free_thread: the system has shut down, but threads still run %s; a thread cannot be "
            "cancelled, and %s, so give the client a timeout of its own",
            names,
            at_exit,
        )


def _described(name: str) -> str:
    scope = current_scope.get()
    return name if scope is None else f"{name} (key {quoted(scope.key)})"


def _outcome_of(name: str, function: Callable[[], object], world: World) -> _Outcome:
    """Call *function*, and return its result or exception as a value.

    If we raised the exception, asyncio would replace the `CancelledError` and the
    `InvalidStateError` of `concurrent.futures` with its own, while passing it between futures.

    This wrapping can be removed once asyncio's `_convert_future_exc` keeps the original exception:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/futures.py
    """
    try:
        return Succeeded(_checked_result(name, function()))
    except BaseException as error:
        return Died(_convert_system_exit(name, error))
    finally:
        _note_end_of_thread()
        # Let a web framework clean up this thread. Look up the framework's hooks
        # after the call, because *function* itself may have initialized the framework.
        world.step_hooks().after_thread_call()


def _note_end_of_thread() -> None:
    """Keep a timeout from taking the call's result, which the event loop has yet to receive."""
    call = current_call.get()
    if call is not None:
        call.has_thread_ended = True


def _convert_system_exit(name: str, error: BaseException) -> BaseException:
    """Convert `SystemExit` to `RuntimeError`, so that a thread cannot end the whole process.

    Subclasses are left unchanged, because crash tests use a subclass to simulate a crash.
    """
    if type(error) is not SystemExit:
        return error
    defect = RuntimeError(f"{name} has called sys.exit({quoted(error.code)})")
    return defect.with_traceback(error.__traceback__)


def exit_as_error(function: Callable[..., object], /, *args: object, **kwargs: object) -> object:
    """Call *function*, converting `SystemExit` to `RuntimeError`.

    For `free_call(asyncio.to_thread, function)`, the thread calls *function* through this wrapper.
    """
    try:
        return function(*args, **kwargs)
    except SystemExit as error:
        raise _convert_system_exit(name_of_function(function), error) from None
    finally:
        _note_end_of_thread()


async def _wait_ignoring_cancellations(future: asyncio.Future[_Outcome]) -> None:
    """Wait for *future*, ignoring further cancellations.

    Code that cancels all tasks cancels this task twice: directly, and again through its program.
    """
    while not future.done():
        with suppress(asyncio.CancelledError), AnyioShield():
            await asyncio.wait([future])


def _checked_result(name: str, result: object) -> object:
    if is_program(result):
        raise TypeError(
            f"free_thread: {name} returned a Program, which free_thread does not run; leave out "
            f'free_thread, as in "yield from {name}(...)"'
        )
    if isawaitable(result):
        if iscoroutine(result):
            result.close()  # it is never awaited, and Python would warn
        raise TypeError(
            f"free_thread: {name} returned an awaitable, which a thread cannot await; use "
            "free_call for it"
        )
    return result
