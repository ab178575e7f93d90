"""`Counters`: count steps and events, to give each event a sort order and a stable key.

Invariant: an event's `order` sorts it into the default order. Its `key` identifies it in every
schedule. So a key only counts the events of one source and fiber, and never uses the global counter
`events`.
"""

import sys
from typing import TYPE_CHECKING, Final

from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.synchronous import SECOND

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.events import Key

_RENEWED_UNTIL: Final = 60 * SECOND
"""Until this virtual time, a run whose time passes gets its steps anew.

Without such an end, a test that polls forever would never fail.
"""

_RECENT_DIVISOR: Final = 10
"""A step is recent if it is among the last `allowed_steps // _RECENT_DIVISOR`."""


class Counters:
    """The step and event counters of one run.

    A run that reaches its step limit goes into *overtime*: it gets the same number of steps again,
    in the order that production would use. If it uses those up too, it is a livelock. But a cluster
    with heartbeats needs many steps while its test only sleeps, so `renew` comes before overtime.

    Attributes:
        steps: How many events have been executed.
        store_steps: How many of them were work on a store; see `WakeUp.is_store_work`.
        max_steps: The current step limit. Turns of the actor run queue and store steps increase it.
        allowed_steps: The `max_steps` that the user has configured.
        is_in_overtime: Whether the run has reached its first limit.
        events: How many events have been created, whether or not they were executed.
        origin: The step that counts as the cause of new events. This is the current step, or the
            step that woke the running task or handler.
        fiber: The running fiber, or None.
    """

    def __init__(self) -> None:
        self.steps: int = 0
        self.store_steps: int = 0
        self.max_steps: int = sys.maxsize
        self.allowed_steps: int = sys.maxsize
        self.is_in_overtime: bool = False
        self.events: int = 0
        self.origin: int = 0
        self.fiber: Fiber | None = None
        self._counts: dict[str | Key, int] = {}  # how many events each source has caused
        self._wake_ups: dict[str, int] = {}  # how often each path has been woken
        self._overtime_began = 0  # the step at which the run first reached its step limit
        self._renewed_at = 0  # the virtual time of the latest renewal

    def allow_steps(self, steps: int) -> None:
        """Reset the step limit, so that the run may take *steps* more steps."""
        self.allowed_steps = steps
        self.max_steps = self.steps + steps
        self.is_in_overtime = False

    def renew(self, now: int, last_idle_step: int) -> bool:
        """Allow the steps again if the run is only long, and return whether we did.

        That is so if the last steps have covered a second, and the run was idle in a recent one.
        """
        is_time_passing = self._renewed_at + SECOND <= now < _RENEWED_UNTIL
        was_idle = self.steps - last_idle_step <= self.allowed_steps // _RECENT_DIVISOR
        if self.is_in_overtime or not (is_time_passing and was_idle):
            return False
        self._renewed_at = now
        self.max_steps = self.steps + self.allowed_steps
        return True

    def begin_overtime(self) -> bool:
        """Extend the step limit once, so the run can try to finish in production's event order.

        Returns:
            False if the limit was already extended, which means that the run is a livelock.
        """
        if self.is_in_overtime:
            return False
        self.is_in_overtime = True
        self.max_steps = self.steps + self.allowed_steps
        self._overtime_began = self.steps
        return True

    @property
    def is_overtime_half_over(self) -> bool:
        """Whether the run has used half of its overtime: extra steps beyond the step limit."""
        return self.steps - self._overtime_began >= self.allowed_steps // 2

    def number(self) -> int:
        """Return the sequence number for a new event."""
        self.events += 1
        return self.events

    def numbered(self, what: Key) -> Key:
        """Make the key prefix *what* unique by appending how many times it has been used."""
        self._counts[what] = number = self._counts.get(what, 0) + 1
        return (*what, number)

    def key_of_wake_up(self, path: str) -> Key:
        """Return the key for the next wake-up of the task, handler or callback at *path*."""
        self._wake_ups[path] = number = self._wake_ups.get(path, 0) + 1
        return (path, "wake", number)

    def key_of_effect(self, source: str) -> Key:
        """Return the key for the next event that *source* causes.

        We count per source and fiber, so the key does not depend on what other tasks have done.
        """
        counts = self._counts
        fiber = self.fiber
        if fiber is None or not fiber.within:
            counts[source] = n = counts.get(source, 0) + 1
            return (source, n)
        return self.numbered((source, *fiber.within))
