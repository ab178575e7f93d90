"""`Limits`: the limits of one system or dry run, in memory. Each is a semaphore by name.

A rate is a semaphore of one permit, whose holder sleeps until it may start, and a list of the
latest starts. So the waiters keep their order, and one that is interrupted uses up nothing.

Invariant: a limit is forgotten when nobody uses it and its last start has stopped counting. That is
done at the next use of any limit, because a timer would keep a simulation going.
"""

from __future__ import annotations

import heapq
from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, final

from effactor.coordination._limit import two_sizes
from effactor.coordination._semaphore import Semaphore
from effactor.programs._program import Pure
from effactor.programs._resources import Bracket
from effactor.programs._time_random_log import Sleep

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.coordination._limit import Limit
    from effactor.programs._program import AnyProgram


class _LimitSemaphore(Semaphore):  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues]
    """A semaphore that traces and errors call a limit."""

    KIND: ClassVar[str] = "limit"


@dataclass(slots=True)
class _UsedLimit:
    limit: Limit
    semaphore: Semaphore
    users: int = 0  # that hold a permit, or wait for one
    rests: deque[float] = field(default_factory=deque[float])  # when each start stops counting


class _IdleLimit(NamedTuple):
    forget_at: float
    name: str


@final
class Limits:
    """The limits that are in use."""

    def __init__(self) -> None:
        self._used: dict[str, _UsedLimit] = {}
        self._idle: list[_IdleLimit] = []  # a heap of rates; some may be in use again

    def __len__(self) -> int:
        """Count the limits that are remembered."""
        return len(self._used)

    def within(self, limit: Limit, program: AnyProgram, clock: Callable[[], float]) -> AnyProgram:
        """Return the program that runs *program* with a permit."""

        def use(used: _UsedLimit) -> AnyProgram:
            if not limit.per:
                return used.semaphore.with_permit(program)
            return used.semaphore.with_permit(Pure(used).bind(wait_for_turn))

        def wait_for_turn(used: _UsedLimit) -> AnyProgram:
            is_full = len(used.rests) >= limit.size
            # After `size` starts, the next must wait until the oldest stops counting.
            seconds = used.rests[0] - clock() if is_full else 0
            wait: AnyProgram = Sleep(seconds) if seconds > 0 else Pure(None)
            return wait.map(lambda _: count_start(used))

        def count_start(used: _UsedLimit) -> None:
            used.rests.append(clock() + limit.per)
            if len(used.rests) > limit.size:
                used.rests.popleft()

        def leave(used: _UsedLimit) -> AnyProgram:
            self._leave(used)
            return Pure(None)

        # In a `map`, so that the limit is entered when the program runs, and not when it is built.
        enter = Pure(limit).map(lambda _: self._enter(limit, clock))
        held: Bracket[Any] = Bracket(enter, use, leave)
        # A rate counts starts, so its permit is returned before the program runs.
        return held.then(program) if limit.per else held

    def _enter(self, limit: Limit, clock: Callable[[], float]) -> _UsedLimit:
        if self._idle:
            self._forget_idle(clock())
        used = self._used.get(limit.name)
        if used is None:
            permits = 1 if limit.per else limit.size
            used = _UsedLimit(limit, _LimitSemaphore(permits, name=limit.name))
            self._used[limit.name] = used
        elif used.limit != limit:
            raise two_sizes(limit, used.limit)
        used.users += 1
        return used

    def _leave(self, used: _UsedLimit) -> None:
        used.users -= 1
        if used.users:
            return
        if used.rests:
            heapq.heappush(self._idle, _IdleLimit(used.rests[-1], used.limit.name))
        else:
            del self._used[used.limit.name]

    def _forget_idle(self, now: float) -> None:
        while self._idle and self._idle[0].forget_at <= now:
            name = heapq.heappop(self._idle).name
            used = self._used.get(name)
            # The limit may have been used again since it was put on the heap.
            if used is not None and not used.users and used.rests[-1] <= now:
                del self._used[name]
