"""Calls that block a thread in a simulation: waits for locks, events and queues of `threading`.

A simulation has one thread. What would end such a wait needs the same thread, and never runs:
that is a deadlock, live as well, and raised at once. A wait with a timeout moves the clock.
Only threads that were started before the simulation may end a wait, and only one for something
that was not made in it. While a call of a thread pool is not over, each wait is refused:
see `threads`.
"""

from __future__ import annotations

import queue
import sys
import threading
import time
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from typing_extensions import override

from effactor_interpreters.simulation.sandbox.patches import Patches, current_world

if TYPE_CHECKING:
    from effactor.errors import Deadlock

_make_lock = threading.Lock
_RealLock: Final = type(_make_lock())

PATIENCE: Final = 5.0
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
                raise _stuck(
                    "for a threading.Lock that this thread already holds (use asyncio.Lock to "
                    "hold a lock while other tasks run)"
                )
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


def install(patches: Patches) -> None:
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
        if sys._getframe(2).f_globals.get("__name__") == "ipykernel.iostream":  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
            return True
        if timeout is None or timeout > 0:
            world.threads.check_wait("a wait for an Event, Queue, Future or the like")
        of = getattr(self, "effactor_world", None)
        if threading.active_count() > 1 and (of is None or of() is not world):
            left = PATIENCE - waited.get(self, 0.0)
            patience = left if timeout is None else max(0.0, min(timeout, left))
            if real(self, patience):
                waited.pop(self, None)
                return True
            waited[self] = waited.get(self, 0.0) + patience
        if timeout is None:
            raise _stuck(
                "for another thread, but there is none (use the same class of asyncio instead)"
            )
        world.skip(max(timeout, _MOMENT))
        return False

    patches.put(threading, "Lock", Lock)
    patches.put(threading.Condition, "__init__", made)
    patches.put(threading.Condition, "wait", wait)
    # They have names of their own for the clock by which they wait for the rest of a timeout.
    for module, name in ((threading, "_time"), (queue, "time")):
        if hasattr(module, name):
            patches.put(module, name, time.monotonic)


def _stuck(awaited: str) -> Deadlock:
    from effactor_interpreters.simulation.sandbox.guard import stuck

    return stuck(awaited)
