"""`Restarts`: enforces a supervisor strategy's restart limit, and computes the backoff delay."""

from collections import deque
from typing import TYPE_CHECKING, Any

from effactor._internal.arguments import to_seconds
from effactor.actors._supervision import SupervisorStrategy
from effactor.schedules._schedule import Schedule

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.world import World


class Restarts:
    """The times of the recent restarts that count towards a supervisor's restart limit."""

    def __init__(self) -> None:
        self._times: deque[float] = deque()
        # The current backoff policy, when we began to use it, and its state.
        self._schedule: Schedule[Any] | None = None
        self._schedule_began: float = 0.0
        self._schedule_state: object = None

    def next(self, world: World, strategy: SupervisorStrategy, error: BaseException) -> float | str:
        """Record a restart caused by *error*, and return how many seconds to wait before it.

        If no more restarts are allowed, return the reason as a string instead.
        """
        now = world.clock()
        times = self._times
        window = to_seconds(strategy.within_seconds)
        limit = strategy.max_restarts
        if limit and len(times) >= limit:
            world.observer.on_time_compared(times[-limit] + window - now)
        if times and strategy.backoff is not None:
            # The backoff begins anew once the latest restart has left the window.
            needs_time = strategy.backoff._needs_time
            world.observer.on_time_compared(0 if needs_time else times[-1] + window - now)
        while times and now - times[0] > window:
            times.popleft()
        if limit is not None and len(times) >= limit:
            return f"stopped after more than {limit} restarts in {window:g} s"
        delay = 0.0
        schedule = strategy.backoff
        if schedule is not None:
            if not times or schedule != self._schedule:
                self._schedule = schedule
                self._schedule_began = now
                self._schedule_state = schedule._begin()
            chance = world.random.random() if schedule._needs_chance else 0.0
            elapsed = now - self._schedule_began
            decision = schedule._decide(self._schedule_state, error, elapsed, chance)
            if decision is None:
                return f"stopped because the back-off {schedule!r} allows no more restarts"
            delay, self._schedule_state = decision
        # Record when the restart will happen, rather than when the actor failed. Otherwise, with a
        # backoff delay longer than the strategy's time window, each entry would expire before the
        # next failure, and the restart limit would never be reached.
        times.append(now + delay)
        while len(times) > (limit or 1):
            times.popleft()  # without a limit, we need only the latest restart time
        return delay
