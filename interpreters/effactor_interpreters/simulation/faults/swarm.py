"""Draw random faults in addition to the schedule, for any strategy that draws schedules.

Swarm testing: Groce, Zhang, Eide, Chen, Regehr, "Swarm Testing", ISSTA 2012. Each run
draws which kinds of faults it may have, and how likely they are. These random numbers are apart
from those of the schedule, which stays the same as without faults.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.faults._fault import Kind
    from effactor_interpreters.simulation.choices.tape import Chooser
    from effactor_interpreters.simulation.events.events import Event
    from effactor_interpreters.simulation.faults.events import FaultEvent
    from effactor_interpreters.simulation.footprints.recorder import Footprints

_LIKELIEST: Final = 0.5
_DECADES: Final = 2.5
"""Between the likeliest and the least likely fault: that one comes late in long runs."""
_CALM: Final = 0.125
"""Share of runs without any fault."""


class Swarm:
    """Chooses faults at random, and leaves the rest to another chooser.

    Args:
        seed: Any text; equal texts give equal choices on every platform.
        kinds: The kinds of faults that may happen; at least one.
    """

    def __init__(self, chooser: Chooser, seed: str, kinds: Sequence[Kind]) -> None:
        self._chooser = chooser
        self._random = random.Random(seed).random  # faults are no secrets
        draw = self._random()
        self._probability = (
            0.0 if draw < _CALM else _LIKELIEST * 10 ** (-_DECADES * self._random() ** 2)
        )
        # Without any it would be a calm run, and there are enough of these.
        kept = [kind for kind in kinds if self._random() < 0.5]  # noqa: PLR2004 - in or out
        self._kinds: frozenset[str] = frozenset(kept or kinds)
        self._positions = 0
        self.sees_all: bool = getattr(chooser, "sees_all", False)
        self.footprints: Footprints | None = getattr(chooser, "footprints", None)

    def __call__(self, _position: int, options: Sequence[Event]) -> int:
        """Take one: faults come last among the options."""
        regular = len(options)
        while regular and options[regular - 1].is_fault:
            regular -= 1
        if regular < len(options):
            fault = self.fault(options[regular:])  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
            if fault is not None:
                return regular + fault
        if regular == 1 and not self.sees_all:
            return 0
        position = self._positions
        self._positions += regular > 1
        return self._chooser(position, options[:regular])

    def fault(self, faults: Sequence[FaultEvent]) -> int | None:
        """Draw one of *faults*, or none, as is most likely.

        Returns:
            An index, or None.
        """
        if self._random() >= self._probability:
            return None
        by_kind: dict[str, list[int]] = {}
        for index, event in enumerate(faults):
            if event.fault.kind in self._kinds:
                by_kind.setdefault(event.fault.kind, []).append(index)
        if not by_kind:
            return None
        # By kind first: there are many partitions, and other kinds would be rare beside them.
        kinds = list(by_kind)
        among = by_kind[kinds[int(self._random() * len(kinds))]]
        return among[int(self._random() * len(among))]
