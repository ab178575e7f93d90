"""`Restarts`: counts restarts against the limit of a strategy, and finds the delay of the next."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from effactor.actors._supervision import SupervisorStrategy
    from effactor_interpreters.runtime.state.world import World


class Restarts:
    """The times of the restarts that count together towards the limit of a strategy."""

    def __init__(self) -> None:
        self._times: deque[float] = deque()
        self._began: float = 0.0
        self._schedule: Any = None
        self._state: Any = None

    def next(self, world: World, strategy: SupervisorStrategy, error: BaseException) -> float | str:
        """Count a restart because of *error*; the world gives the time, and a random number.

        Returns:
            Seconds to wait before it; or why there must be none, in words.
        """
        now, times = world.clock(), self._times
        while times and now - times[0] > strategy.within_seconds:
            times.popleft()
        limit = strategy.max_restarts
        if limit is not None and len(times) >= limit:
            return f"stopped after more than {limit} restarts in {strategy.within_seconds:g} s"
        schedule, delay = strategy.backoff, 0.0
        if schedule is not None:
            if not times or schedule != self._schedule:
                self._began, self._schedule, self._state = now, schedule, schedule.begin()
            chance = world.random.random() if schedule.needs_chance else 0.0
            decision = schedule.decide(self._state, error, now - self._began, chance)
            if decision is None:
                return f"stopped because the back-off {schedule!r} allows no more restarts"
            delay, self._state = decision
        # The moment of the restart, not of the failure: a delay longer than the window
        # would make every failure the first.
        times.append(now + delay)
        while len(times) > (limit or 1):
            times.popleft()  # without a limit the latest is enough
        return delay
