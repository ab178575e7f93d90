"""`LockHolders`: who holds which lock of `threading`, inside and outside of the simulation.

It calls private methods of `RLock`, which `locks.install` checks. `locks` links to their source.
"""

import _thread
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.threads.handover import CHECK_INTERVAL, THREAD_TIMEOUT

if TYPE_CHECKING:
    from effactor_interpreters.simulation.sandbox.threads.calls import ThreadCall

type AnyLock = Any
"""A `Lock` or an `RLock`. We use `Any` because their private methods have no type stubs."""

LOCK: Final[type] = _thread.LockType
RLOCK: Final[type] = _thread.RLock


def kind_of(lock: AnyLock) -> type:
    """Return `LOCK` or `RLOCK`."""
    return LOCK if isinstance(lock, LOCK) else RLOCK


class LockHolders:
    """Tracks the use of `threading` locks during one run.

    Attributes:
        own_threads: The ids of the simulation's threads. They count as simulated even while an
            import has suspended the simulation.
        used_outside: The locks that a thread outside of the simulation has acquired during the run.
        waited: The real seconds that we have waited without success, per lock or condition.
    """

    def __init__(self) -> None:
        self.own_threads: set[int] = {threading.get_ident()}
        self.used_outside: set[object] = set()
        self.waited: dict[object, float] = {}
        self._takers: dict[AnyLock, ThreadCall | str] = {}

    def record(self, lock: AnyLock, taker: ThreadCall | str) -> None:
        """Record that *taker*, which is a threaded call or a task's path, has acquired *lock*."""
        self._takers[lock] = taker

    def holder_of(self, lock: object) -> ThreadCall | str | None:
        """Return the threaded call or task path that last acquired *lock*, or None."""
        return self._takers.get(lock)

    def release_all(self, call: ThreadCall) -> None:
        """Release all locks that an aborted call still holds. Call this in the call's thread."""
        # Not `list(items())`: its tuples may start the collector, and a finalizer may take a lock.
        for lock, taker in self._takers.copy().items():
            if taker is not call:
                continue
            if kind_of(lock) is RLOCK:
                if lock._is_owned():
                    lock._release_save()
            elif lock.locked() and lock not in self.used_outside:
                lock.release()

    def wait_for_outside(
        self, awaited: object, real_wait: Callable[[float], bool], timeout: float | None
    ) -> bool:
        """Wait in real time for a thread outside of the simulation, and return True on success.

        The total waiting time for each lock or condition *awaited* is limited.
        """
        # Wait only briefly if simulated code acquired the lock, since an outside thread is unlikely
        # to release it.
        is_held_here = awaited in self._takers
        waited = self.waited.get(awaited, 0.0)
        seconds = (CHECK_INTERVAL if is_held_here else THREAD_TIMEOUT) - waited
        if timeout is not None:
            seconds = min(seconds, timeout)
        seconds = max(0.0, seconds)
        with moved_to(None):
            has_succeeded = real_wait(seconds)
        self.waited[awaited] = 0.0 if has_succeeded else waited + seconds
        return has_succeeded
