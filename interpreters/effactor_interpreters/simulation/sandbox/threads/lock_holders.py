"""`LockHolders`: who holds which lock of `threading`, inside and outside of the simulation.

It calls private methods of `RLock`, which `locks.install` checks.
"""

# ruff: noqa: SLF001 - an `RLock` has no public way to be released whole
from __future__ import annotations

import _thread
import threading
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.threads.handover import LOOK, THREAD_TIMEOUT

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.sandbox.threads.calls import ThreadCall

AnyLock: TypeAlias = Any
"""A `Lock` or an `RLock`. Their private methods have no types."""

LOCK: Final[type] = _thread.LockType
RLOCK: Final[type] = _thread.RLock


def kind_of(lock: AnyLock) -> type:
    """Return `LOCK` or `RLOCK`."""
    return LOCK if isinstance(lock, LOCK) else RLOCK


class LockHolders:
    """What one run knows about locks.

    Attributes:
        own_threads: The identities of its threads, which also import modules outside of it.
        used_outside: The locks that a thread outside of the simulation has taken during the run.
        waited: Seconds of real time that were spent in vain, by lock or condition.
    """

    def __init__(self) -> None:
        self.own_threads: set[int] = {threading.get_ident()}
        self.used_outside: set[object] = set()
        self.waited: dict[object, float] = {}
        self._takers: dict[AnyLock, ThreadCall | str] = {}

    def record(self, lock: AnyLock, taker: ThreadCall | str) -> None:
        """Learn that a call in a thread, or the task of a path, takes a lock."""
        self._takers[lock] = taker

    def holder_of(self, lock: object) -> ThreadCall | str | None:
        """Return the call, or the path of the task, that has taken a lock last; else None."""
        return self._takers.get(lock)

    def release_all(self, call: ThreadCall) -> None:
        """Release what a call that was unwound still holds. Its own thread calls this."""
        for lock, taker in list(self._takers.items()):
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
        """Wait in real time, as far as the run has any left for *awaited*; tell if that helped."""
        # A lock that the simulation has taken is seldom released from outside, so that wait is
        # short.
        is_held_here = awaited in self._takers
        waited = self.waited.get(awaited, 0.0)
        seconds = (LOOK if is_held_here else THREAD_TIMEOUT) - waited
        if timeout is not None:
            seconds = min(seconds, timeout)
        seconds = max(0.0, seconds)
        with moved_to(None):
            has_succeeded = real_wait(seconds)
        self.waited[awaited] = 0.0 if has_succeeded else waited + seconds
        return has_succeeded
