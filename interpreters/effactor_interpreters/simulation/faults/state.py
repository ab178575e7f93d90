"""`FaultState`: the faults that last at the moment, and the events that they hold back."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from effactor.faults._fault import BOTH_WAYS, ONE_WAY
from effactor_interpreters.runtime.messages.system_messages import START
from effactor_interpreters.simulation.events.events import Delivery, Event, Key, Return

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope
    from effactor_interpreters.simulation.events.timers import VirtualTimer
    from effactor_interpreters.simulation.world.actor_clocks import LocalClock


@dataclass(frozen=True, slots=True)
class Cut:
    """A partition: who cannot reach whom.

    Attributes:
        sides: Groups of paths; `*` stands for all that are named in no group.
        one_way: Whether later groups reach earlier ones all the same.
        healed: Paths of actors that reach each other all the same.
    """

    sides: tuple[frozenset[str], ...]
    one_way: bool
    healed: frozenset[str] = frozenset()

    @classmethod
    def read(cls, detail: str) -> Cut:
        """Read what `sides_of` wrote."""
        one_way = f" {ONE_WAY} " in detail
        sides = detail.split(f" {ONE_WAY if one_way else BOTH_WAYS} ")
        return cls(tuple(frozenset(side.split(" ")) for side in sides), one_way)

    def cuts(self, source: str, target: str) -> bool:
        """Tell whether messages from one path to another have to wait."""
        if source in self.healed and target in self.healed:
            return False
        own, other = self._side(source), self._side(target)
        if own is None or other is None or own == other:
            return False
        return not self.one_way or own < other

    def minority(self) -> frozenset[str]:
        """List whom it cuts off: all that are named, but for the largest side.

        Of sides of the same size none is the largest. `*` is larger than any.
        """
        sizes = [float("inf") if "*" in side else len(side) for side in self.sides]
        largest = max(sizes)
        kept = sizes.index(largest) if sizes.count(largest) == 1 else -1
        return frozenset(
            path for n, side in enumerate(self.sides) if n != kept for path in side if path != "*"
        )

    def _side(self, path: str) -> int | None:
        """Find the side of an actor: its own, or that of the actor it is a child of."""
        while path:
            for number, side in enumerate(self.sides):
                if path in side:
                    return number
            path = path.rpartition("/")[0]
        return next((n for n, side in enumerate(self.sides) if "*" in side), None)


class FaultState:
    """What is wrong at the moment.

    Attributes:
        paused: Paths of actors that do nothing.
        slow: Paths of those whose messages come last.
        cuts: Who cannot reach whom, by number.
        held: Messages that are held up, by identity.
        clocks: By path, those that are wrong, or have been.
        forgetful: Paths of those that have lost their memory at least once.
    """

    def __init__(self, *, in_order: bool = True) -> None:
        self._in_order = in_order
        self.paused: dict[str, None] = {}
        self.slow: dict[str, None] = {}
        self.cuts: dict[int, Cut] = {}
        self.held: dict[Key, Event] = {}
        self.clocks: dict[str, LocalClock] = {}
        self.forgetful: dict[str, None] = {}

    def sift(self, ready: list[Event]) -> tuple[list[Event], list[Event]]:
        """Leave out what cannot happen now."""
        if self.paused or self.cuts or self.held:
            ready = [event for event in ready if not self.keeps_back(event)]
        if not self.slow:
            return ready, []
        late = [event for event in ready if event.target in self.slow]
        return [event for event in ready if event.target not in self.slow], late

    def keeps_back(self, event: Event) -> bool:
        """Tell whether something that is wrong keeps an event from happening."""
        if event.target in self.paused:
            return True
        if not isinstance(event, Delivery | Return):
            return False
        if event.key in self.held:
            return True
        if not self.cuts or event.subject is START:
            return False  # an actor is started from its own side
        source, target = event.source, event.target
        return any(cut.cuts(source, target) for cut in self.cuts.values())

    @property
    def holds_envelopes(self) -> Callable[[MessageEnvelope], bool] | None:
        """A function that tells whether a fault holds up an envelope; None if none is held up."""
        return self._holds if self.held or self.cuts else None

    def _holds(self, envelope: MessageEnvelope) -> bool:
        source, target = envelope.source, envelope.cell.ref.path
        if any(cut.cuts(source, target) for cut in self.cuts.values()):
            return True
        if envelope.place is None:
            return False
        _, number, key = envelope.place
        if key in self.held:
            return True
        return self._in_order and any(
            (held.source, held.target) == (source, target) and held.order[1] < number
            for held in self.held.values()
        )

    def stops(self, timer: VirtualTimer) -> bool:
        """Tell whether a timer must not fire now: its actor is paused."""
        return timer.source in self.paused

    def down(self) -> set[str]:
        """List the paths of the actors that pause, or are not on the largest side of a cut."""
        return {*self.paused, *(path for cut in self.cuts.values() for path in cut.minority())}

    def heal(self, core: list[str]) -> None:
        """End what is wrong with some actors, and between them."""
        for path in core:
            self.paused.pop(path, None)
            self.slow.pop(path, None)
        self.held.clear()
        healed = frozenset(core)
        self.cuts = {number: replace(cut, healed=healed) for number, cut in self.cuts.items()}
