"""`Restarts`: counts restarts against the limit of a strategy, and finds the delay of the next."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

from effactor._internal.arguments import to_seconds

if TYPE_CHECKING:
    from effactor.actors._supervision import SupervisorStrategy
    from effactor.schedules._schedule import Schedule
    from effactor_interpreters.runtime.state.world import World


class Restarts:
    """The times of the restarts that count together towards the limit of a strategy."""

    def __init__(self) -> None:
        self._times: deque[float] = deque()
        # The back-off that is in use, when it began, and its state.
        self._schedule: Schedule[Any] | None = None
        self._schedule_began: float = 0.0
        self._schedule_state: object = None

    def next(self, world: World, strategy: SupervisorStrategy, error: BaseException) -> float | str:
        """Count a restart because of *error*; the world gives the time, and a random number.

        Returns:
            Seconds to wait before it; or why there must be none, in words.
        """
        now = world.clock()
        times = self._times
        window = to_seconds(strategy.within_seconds)
        while times and now - times[0] > window:
            times.popleft()
        limit = strategy.max_restarts
        if limit is not None and len(times) >= limit:
            return f"stopped after more than {limit} restarts in {window:g} s"
        delay = 0.0
        schedule = strategy.backoff
        if schedule is not None:
            if not times or schedule != self._schedule:
                self._schedule = schedule
                self._schedule_began = now
                self._schedule_state = schedule.begin()
            chance = world.random.random() if schedule.needs_chance else 0.0
            elapsed = now - self._schedule_began
            decision = schedule.decide(self._schedule_state, error, elapsed, chance)
            if decision is None:
                return f"stopped because the back-off {schedule!r} allows no more restarts"
            delay, self._schedule_state = decision
        # The time of the restart counts, and not that of the failure. Otherwise, with a delay that
        # is longer than the window, every failure would be the first.
        times.append(now + delay)
        while len(times) > (limit or 1):
            times.popleft()  # without a limit the latest is enough
        return delay
