"""The in-memory implementation of concurrency and rate limits, with one semaphore per name.

A rate limit consists of a list of the latest starts and a semaphore with one permit, whose holder
sleeps until it may start. So waiters keep their order, and an interrupted waiter does not count
against the rate. If limits with the same name differ, the most recently used one applies, as in
durable runs.

Invariant: a limit is forgotten when nobody uses it and its last start has left the rate window. We
check that at the next use of any limit, because a timer would keep a simulation running.
"""

import heapq
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple, final

from effactor.coordination._limit import Limit
from effactor.coordination._semaphore import Semaphore, SemaphoreRelease
from effactor.programs._program import AnyProgram, Pure
from effactor.programs._resources import Bracket
from effactor.programs._time_random_log import Sleep


class _LimitSemaphore(Semaphore):  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues]
    """A semaphore that appears as "limit" in traces and error messages."""

    _KIND: ClassVar[str] = "limit"


@dataclass(slots=True)
class _UsedLimit:
    limit: Limit
    semaphore: Semaphore
    users: int = 0  # the number of programs that hold a permit or are waiting for one
    # For a rate limit, the time at which each recent start leaves the rate window.
    expiries: deque[float] = field(default_factory=deque[float])


def _permits_of(limit: Limit) -> int:
    return 1 if limit.per else limit.size


class _IdleLimit(NamedTuple):
    forget_at: float
    name: str


@final
class Limits:
    """The state of the limits that one actor system or dry run is using."""

    def __init__(self) -> None:
        self._used: dict[str, _UsedLimit] = {}
        # A heap of idle rate limits, ordered by when we can forget them. Entries may be stale.
        self._idle: list[_IdleLimit] = []

    def __len__(self) -> int:
        return len(self._used)

    def within(self, limit: Limit, program: AnyProgram, clock: Callable[[], float]) -> AnyProgram:
        """Return the program that runs *program* with a permit."""

        def use(used: _UsedLimit) -> AnyProgram:
            if not limit.per:
                return used.semaphore.with_permit(program)
            return used.semaphore.with_permit(Pure(used).bind(wait_for_turn))

        def wait_for_turn(used: _UsedLimit) -> AnyProgram:
            size = used.limit.size
            is_full = len(used.expiries) >= size
            # If the rate limit is reached, wait until the oldest call no longer counts towards it.
            seconds = used.expiries[-size] - clock() if is_full else 0
            wait: AnyProgram = Sleep(seconds) if seconds > 0 else Pure(None)
            return wait.map(lambda _: count_start(used))

        def count_start(used: _UsedLimit) -> None:
            used.expiries.append(clock() + used.limit.per)
            while len(used.expiries) > used.limit.size:
                used.expiries.popleft()

        def leave(used: _UsedLimit) -> AnyProgram:
            self._leave(used)
            return Pure(None)

        # Use `bind`, so that the limit is entered when the program runs and not when it is built.
        enter = Pure(limit).bind(lambda _: self._enter(limit, clock))
        held: Bracket[Any] = Bracket(enter, use, leave, is_permit=True)
        # A rate limit only restricts starts, so its permit is released before the program runs.
        return held.then(program) if limit.per else held

    def _enter(self, limit: Limit, clock: Callable[[], float]) -> AnyProgram:
        if self._idle:
            self._forget_idle(clock())
        used = self._used.get(limit.name)
        if used is None:
            used = _UsedLimit(limit, _LimitSemaphore(_permits_of(limit), name=limit.name))
            self._used[limit.name] = used
        used.users += 1
        growth = _permits_of(limit) - _permits_of(used.limit)
        used.limit = limit
        if not growth:
            return Pure(used)
        # The limit's size has changed, so adjust the semaphore by the difference. If the limit has
        # shrunk, the number of free permits may be negative until some are released.
        return SemaphoreRelease(used.semaphore, growth).then(Pure(used))

    def _leave(self, used: _UsedLimit) -> None:
        used.users -= 1
        if used.users:
            return
        if used.expiries:
            heapq.heappush(self._idle, _IdleLimit(used.expiries[-1], used.limit.name))
        else:
            del self._used[used.limit.name]

    def _forget_idle(self, now: float) -> None:
        while self._idle and self._idle[0].forget_at <= now:
            name = heapq.heappop(self._idle).name
            used = self._used.get(name)
            # The limit may have been used again since it was put on the heap.
            if used is not None and not used.users and used.expiries[-1] <= now:
                del self._used[name]
