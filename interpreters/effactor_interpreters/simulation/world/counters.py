"""`Counters`: the numbers of steps and events, from which each event gets its order and its key.

Invariant: an event's `order` sorts it into the default order. Its `key` names it in every schedule,
so a key counts the effects of one source and fiber, and never comes from the counter `events`.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.simulation.events.events import Key


class Counters:
    """How far a run has come.

    Attributes:
        steps: Events that have happened.
        max_steps: The step at which overtime begins; in overtime, the step at which the run is a
            livelock. Turns of the run queue raise it.
        allowed_steps: The `max_steps` that the user has given.
        is_in_overtime: Whether the run has used up its steps, and continues in production's order.
        events: Events that have come about, whether they happened or not.
        origin: The step that has led to what happens now: this one, or the one by which a task or
            handler became ready.
        fiber: The fiber whose turn it is; None if no fiber has started a turn.
    """

    def __init__(self) -> None:
        self.steps: int = 0
        self.max_steps: int = sys.maxsize
        self.allowed_steps: int = sys.maxsize
        self.is_in_overtime: bool = False
        self.events: int = 0
        self.origin: int = 0
        self.fiber: Fiber | None = None
        self._counts: dict[str | Key, int] = {}  # events caused so far
        self._overtime_began = 0  # a step

    def allow_steps(self, steps: int) -> None:
        """Let the run take this many steps from now on, before its overtime begins."""
        self.allowed_steps = steps
        self.max_steps = self.steps + steps
        self.is_in_overtime = False

    def begin_overtime(self) -> bool:
        """Allow as many steps again, in production's order.

        Returns:
            False if the run has had its overtime, and so is a livelock.
        """
        if self.is_in_overtime:
            return False
        self.is_in_overtime = True
        self.max_steps = self.steps + self.allowed_steps
        self._overtime_began = self.steps
        return True

    @property
    def is_overtime_half_over(self) -> bool:
        """Whether a run in overtime has taken half of the steps that it is allowed there."""
        return self.steps - self._overtime_began >= self.allowed_steps // 2

    def number(self) -> int:
        """Number an event."""
        self.events += 1
        return self.events

    def numbered(self, what: Key) -> Key:
        """Number what has the same name."""
        self._counts[what] = number = self._counts.get(what, 0) + 1
        return (*what, number)

    def key_of_effect(self, source: str) -> Key:
        """Make the identity of what *source* causes now: no global counter plays a part in it."""
        counts = self._counts
        fiber = self.fiber
        if fiber is None or not fiber.within:
            counts[source] = n = counts.get(source, 0) + 1
            return (source, n)
        return self.numbered((source, *fiber.within))
