"""Calls in the threads of `ThreadPoolExecutor` and of anyio: each function runs as one step.

The function runs in a real thread, one for each pool, while the simulation's thread waits for it.
So it has the identity, the thread-local values and the context of a worker, and no running loop.
The call begins in one event and ends in another. `time.sleep` moves the clock for the function
alone: what it gives to the loop meanwhile, and its result, arrive in order, each at its time.

Nothing else runs within a step, so a function cannot wait for anything. Such a wait is refused, as
is a wait of the loop's thread while a call is not over. `_install_waits` sees most. One in C, or a
loop that spins, shows only in that the function does not return.

Without such a call, what would end a wait for a lock, event or queue of `threading` needs the same
thread, and never runs: that is a deadlock, live as well, and raised at once. A wait with a timeout
moves the clock. Only threads that were started before the simulation may end a wait, and only one
for something that was not made in it.

Rejected:

* Running the function on the simulation's thread: a wait in C would hang, `RLock` would let it in.
* Suspending it at `time.sleep`: a function that holds a lock meanwhile would block the next one.
* Replacing anyio's `run_sync`: its releases differ. Their workers are alike, and run their own code
  here, on one item at a time.
"""

# ruff: noqa: SLF001 - an executor has no public way to read its settings
# pyright: reportPrivateUsage=false

from __future__ import annotations

import queue
import sys
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from socket import getaddrinfo, getnameinfo
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from typing_extensions import override

from effactor.errors import Deadlock, EscapedEffect
from effactor_interpreters.fibers.source_lines import line_of
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.simulation.events.events import short
from effactor_interpreters.simulation.sandbox import guard
from effactor_interpreters.simulation.sandbox.patches import (
    Patches,
    current_world,
    is_suspended,
    moved_to,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from effactor_interpreters.simulation.world.world import SimulatedWorld

_make_lock = threading.Lock
_RealLock: Final = type(_make_lock())

THREAD_TIMEOUT: Final = 5.0
"""Seconds of real time that a campaign waits at most for other threads, for each condition."""

_MOMENT: Final = 1e-9
"""The minimum number of seconds that pass, so that a wait for the rest of a timeout ends."""


class _LikeLock(type):
    """Lets a class stand for the real one where locks are recognised."""

    @override
    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, _RealLock) or super().__instancecheck__(instance)


class _Chosen(property):
    """A method that its getter chooses. `ExitStack` calls it through the class."""

    def __call__(self, lock: Any, *args: Any) -> Any:
        return self.__get__(lock)(*args)


class Lock(metaclass=_LikeLock):
    """What `threading.Lock` makes in a simulation: a lock that knows if that holds it."""

    __slots__ = ("_is_ours", "_lock")

    def __new__(cls) -> Any:
        """Make a real one for others."""
        return _make_lock() if current_world() is None else super().__new__(cls)

    def __init__(self) -> None:
        self._lock = _make_lock()
        self._is_ours = False

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:  # noqa: FBT001, FBT002
        """Take it, as `threading.Lock` does."""
        taken = self._lock.acquire(blocking=False)
        if not taken and blocking:
            world = current_world()
            if world is not None and timeout != 0:
                world.threads.check_wait("threading.Lock.acquire")
            if world is None or not self._is_ours:
                taken = self._lock.acquire(blocking, timeout)
            elif timeout < 0:
                advice = "use asyncio.Lock to hold a lock while other tasks run"
                raise _stuck(world, "a threading.Lock that this thread already holds", advice)
            else:
                world.skip(timeout)
        if taken:
            self._is_ours = current_world() is not None
        return taken

    def release(self) -> None:
        """Give it back."""
        self._lock.release()

    def locked(self) -> bool:
        """Tell whether somebody holds it."""
        return self._lock.locked()

    # The real methods where possible: in ours, an exception of a signal would leave it locked.
    @_Chosen
    def __enter__(self) -> Any:
        """What takes it."""
        if self._lock.locked():
            return self.acquire
        self._is_ours = current_world() is not None
        return self._lock.acquire

    @_Chosen
    def __exit__(self) -> Any:  # noqa: PLE0302, PYI036 - the getter of the method
        """What gives it back."""
        return self._lock.__exit__


def _install_waits(patches: Patches) -> None:
    """Let waits that can never end say so, where a simulation runs.

    Args:
        patches: Remembers what was there; the clocks of `time` have been replaced already.
    """
    real, make = threading.Condition.wait, threading.Condition.__init__
    waited: dict[Any, float] = {}  # in vain, for what other threads may know

    def made(self: Any, lock: Any = None) -> None:
        make(self, lock)
        world = current_world()
        if world is not None:
            self.effactor_world = ref(world)

    def wait(self: Any, timeout: float | None = None) -> bool:
        world = current_world()
        if world is None or not self._is_owned():
            return real(self, timeout)
        # Each flush in a notebook waits for the thread that sends the output, which needs no help.
        if sys._getframe(2).f_globals.get("__name__") == "ipykernel.iostream":
            return True
        if timeout is None or timeout > 0:
            world.threads.check_wait("a wait for an Event, Queue, Future or the like")
        of = getattr(self, "effactor_world", None)
        if threading.active_count() > 1 and (of is None or of() is not world):
            left = THREAD_TIMEOUT - waited.get(self, 0.0)
            seconds = left if timeout is None else max(0.0, min(timeout, left))
            if real(self, seconds):
                waited.pop(self, None)
                return True
            waited[self] = waited.get(self, 0.0) + seconds
        if timeout is None:
            advice = "use the same class of asyncio instead"
            raise _stuck(world, "another thread, but there is none", advice)
        world.skip(max(timeout, _MOMENT))
        return False

    patches.put(threading, "Lock", Lock)
    patches.put(threading.Condition, "__init__", made)
    patches.put(threading.Condition, "wait", wait)
    # They have names of their own for the clock by which they wait for the rest of a timeout.
    for module, name in ((threading, "_time"), (queue, "time")):
        if hasattr(module, name):
            patches.put(module, name, time.monotonic)


def _stuck(world: SimulatedWorld, awaited: str, advice: str) -> Deadlock:
    """Make the error for a call that would block the simulation for ever, and note it."""
    waits = f"{world.sender()} waits at {guard.call_site()} for {awaited} ({advice})"
    error = Deadlock((waits,), cycle=False)
    world.escaped = world.escaped or error
    return error


_DOUBTFUL: Final = 5
"""So many sleeps may be polling that timed out: if the run fails, that may be the reason."""

_ENDLESS: Final = 1000
"""So many sleeps are polling for something that does not come."""

_DEFAULT_WORKERS: Final = 32
"""Of the loop's own executor: live, their number depends on the machine."""


_LOOK: Final = 0.25
"""Seconds of real time between two looks at a function that has not returned."""

_blocked_at: Final = set[object]()
"""Lines at which a function has blocked. A failing run is repeated, and need not wait as long."""


class SimulatedThreads:
    """The calls of one run.

    Attributes:
        outbox: While a function runs, what it gives to the loop, with the time; else None.
        calls: By pool, for each call that is not over, what resumes it. The first are under way.
        doubt: What to raise in place of a failure of the run.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        self.outbox: list[tuple[int, Callable[[], object]]] | None = None
        self.calls: dict[Any, dict[Iterator[str | float], Callable[[], None]]] = {}
        self.doubt: EscapedEffect | None = None
        self._workers: dict[Any, tuple[threading.Thread, queue.SimpleQueue[Any]]] = {}
        self._futures: dict[Future[Any], Any] = {}  # of calls that have not begun: their pool
        self._ready: set[Any] = set()  # pools whose initializer has run
        self._sleeps = 0
        self._world = world

    def check_wait(self, call: str) -> None:
        """Refuse a wait, if a thread waits or might end it."""
        if any(self.calls.values()):
            raise guard.escape(call, guard.WAITS)

    def sleep(self, seconds: float) -> None:
        """Do what `time.sleep` does, unless it is part of polling."""
        self._sleeps += any(self.calls.values())
        if self._sleeps == _DOUBTFUL:
            self.doubt = EscapedEffect("time.sleep in a loop", guard.call_site(), guard.WAITS)
        elif self._sleeps > _ENDLESS:
            self.check_wait("time.sleep in a loop")
        self._world.skip(seconds)

    def submit(self, pool: Any, function: partial[Any]) -> Future[Any]:
        """Do what `ThreadPoolExecutor.submit` does."""
        future = Future[Any]()

        def job() -> None:
            try:
                if self._futures.pop(future) not in self._ready:
                    self._ready.add(pool)
                    _initialize(pool)
                if future.set_running_or_notify_cancel():
                    self.send(partial(future.set_result, function()))
            except BaseException as error:
                self.send(partial(future.set_exception, error))

        self._futures[future] = pool
        is_default = pool._thread_name_prefix == "asyncio"
        what = "name lookup" if function.func in (getaddrinfo, getnameinfo) else "thread"
        self.begin(pool, _DEFAULT_WORKERS if is_default else pool._max_workers, job, what)
        return future

    def shut_down(self, pool: Any, *, wait: bool, cancel: bool) -> None:
        """Cancel the calls of a pool that have not begun, or run all to their end at once."""
        for future in [each for each, of in self._futures.items() if cancel and of is pool]:
            future.cancel()
        for steps in list(self.calls.get(pool, ()) if wait else ()):
            if self.outbox is not None:
                self.check_wait("ThreadPoolExecutor.shutdown")
            for step in steps:
                self._world.skip(0 if isinstance(step, str) else step)

    def send(self, action: Callable[[], object]) -> None:
        """Let the loop's thread do something, at the time that it is for the running function."""
        if self.outbox is not None:
            self.outbox.append((self._world.nanoseconds, action))

    def begin(self, pool: Any, size: int, job: Callable[[], object], what: str = "thread") -> None:
        """Let a job run when fewer than *size* others of its pool are under way."""
        world, calls = self._world, self.calls.setdefault(pool, {})
        who, steps = world.sender(), self._steps(pool, job)
        owner = getattr(current_tasks.get(world.loop()), "effactor_owner", who)

        def resume() -> None:
            step = next(steps, None)
            if isinstance(step, str):
                words = f"the {what} of {short(who)} {step}"
                world.expect(who, owner, {words: resume}, prompt=False)
            elif step is not None:
                world.call_later(step, resume, f"sleep of {step:g} s")
            elif calls.pop(steps, None) and len(calls) >= size:
                list(calls.values())[size - 1]()

        calls[steps] = resume
        if len(calls) <= size:
            resume()

    def _steps(self, pool: Any, job: Callable[[], object]) -> Iterator[str | float]:
        """Run a job; yield before each event its words, or the seconds until it."""
        world = self._world
        yield "began"
        began, self._sleeps, self.outbox = world.nanoseconds, 0, []
        self._run(pool, job)
        outbox, self.outbox, world.nanoseconds = self.outbox, None, began
        for left, (when, action) in enumerate(outbox, 1 - len(outbox)):
            if when > world.nanoseconds:
                yield (when - world.nanoseconds) / 1e9
            yield "called the loop" if left else "ended"
            action()

    def _run(self, pool: Any, job: Callable[[], object]) -> None:
        """Run a job in the real thread of its pool, and wait for it."""
        with moved_to(None):
            done = threading.Event()
            if pool not in self._workers:
                jobs = queue.SimpleQueue[Any]()
                name = f"{getattr(pool, '_thread_name_prefix', pool)}_0"
                self._workers[pool] = (
                    threading.Thread(None, _work, name, (jobs,), daemon=True),
                    jobs,
                )
                self._workers[pool][0].start()
        thread, jobs = self._workers[pool]
        with moved_to(thread.ident):
            jobs.put((job, done))
            left = THREAD_TIMEOUT
            while not done.wait(_LOOK):
                left -= 0 if is_suspended() else _LOOK  # an import may take longer
                frame = sys._current_frames()[thread.ident or 0]
                if left < 0 or (frame.f_code, frame.f_lineno) in _blocked_at:
                    _blocked_at.add((frame.f_code, frame.f_lineno))
                    call = f"a function that blocks its thread for {THREAD_TIMEOUT:g} s"
                    raise EscapedEffect(call, line_of(frame), guard.WAITS)

    def end(self) -> None:
        """End the real threads."""
        for thread, jobs in self._workers.values():
            jobs.put(None)
            thread.join(None if self.outbox is None else 0)  # else a function has not returned


def _initialize(pool: Any) -> None:
    if sys.version_info >= (3, 14):
        pool._create_worker_context().initialize()
    elif pool._initializer is not None:
        pool._initializer(*pool._initargs)


def _work(jobs: queue.SimpleQueue[Any]) -> None:
    for job, done in iter(jobs.get, None):
        job()
        done.set()


def install(patches: Patches) -> None:
    """Let the simulation run the calls of thread pools, where one runs."""
    submit, shutdown, start = (
        ThreadPoolExecutor.submit,
        ThreadPoolExecutor.shutdown,
        threading.Thread.start,
    )

    def submits(world: SimulatedWorld, pool: Any, work: Any, /, *args: Any, **kwargs: Any) -> Any:
        if pool._shutdown:
            return submit(pool, work, *args, **kwargs)
        return world.threads.submit(pool, partial(work, *args, **kwargs))

    def shuts_down(pool: Any, wait: bool = True, *, cancel_futures: bool = False) -> None:  # noqa: FBT001, FBT002
        if (world := current_world()) is not None:
            world.threads.shut_down(pool, wait=wait, cancel=cancel_futures)
        shutdown(pool, wait, cancel_futures=cancel_futures)

    def starts(worker: Any) -> None:
        world = current_world()
        if world is None or not type(worker).__module__.startswith("anyio._backends."):
            return start(worker)

        def run(item: object) -> None:
            worker.queue.get = iter((item, None)).__next__  # None ends its loop
            worker.run()

        def put(item: object) -> None:
            if item is not None:  # anyio's own limiter says how many run
                world.threads.begin(worker.name, sys.maxsize, partial(run, item))

        worker.queue = SimpleNamespace(put_nowait=put, task_done=lambda: None)
        return None

    _install_waits(patches)
    patches.put_inside(ThreadPoolExecutor, "submit", submits)
    patches.put(ThreadPoolExecutor, "shutdown", shuts_down)
    patches.put(threading.Thread, "start", starts)
