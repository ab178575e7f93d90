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
        max_steps: After so many, the run counts as a livelock. Turns of the run queue raise it.
        events: Events that have come about, whether they happened or not.
        origin: The step that has led to what happens now: this one, or the one by which a task or
            handler became ready.
        fiber: The fiber whose turn it is; None if no fiber has started a turn.
    """

    def __init__(self) -> None:
        self.steps: int = 0
        self.max_steps: int = sys.maxsize
        self.events: int = 0
        self.origin: int = 0
        self.fiber: Fiber | None = None
        self._counts: dict[str | Key, int] = {}  # events caused so far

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
