"""`Turn`: a program or handler that is in the run queue continues, in a step of its own.

Live, an idle actor answers on the asker's stack, so it overtakes all that is in the run queue. In
the simulator that ask is a message and a reply. For these to come first as well, a step must not
drain the run queue: each turn is an event. Only a reply continues its asker in the same step.

Invariants:

* The turns of one actor or run happen in the order of the run queue. The exceptions are those
  that live may be part of a direct call (see `set_free`), and the first turns of branches from an
  ephemeral ask on, which have a line for each group.
* By default all turns come before any other event, as if the run queue were drained. One that was
  overtaken comes last from then on, so one deviation lets a whole chain of asks pass it.
* Time does not pass while a turn may happen.

Rejected: direct calls in the simulator, as a choice. A fault could not come between their halves.
"""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from typing_extensions import override

from effactor_interpreters.simulation.events.events import SimulatedEvent, short

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.system import System

_BRANCH: Final = re.compile(r"(\d+) of \d+")  # the label that a group gives each of its fibers


@dataclass(slots=True, eq=False, repr=False)
class Turn(SimulatedEvent):
    """One entry of the run queue. Its source and its target are the path of its owner.

    Attributes:
        owner: The cell or the run whose turns stay in order.
        fiber: The program that continues; None for a handler.
        late_until: The step up to which it comes last, because it was overtaken.
    """

    _kind = "wake"

    run: Callable[[], object]
    owner: object
    system: System
    fiber: Fiber | None = None
    late_until: int = 0

    @override
    def happen(self) -> None:
        self.run()

    @override
    def describe(self) -> str:
        branch = "" if self.fiber is None else branch_in(self.fiber.within)
        who = short(self.target)
        return f"{branch} of {who} ran" if branch else f"{who} continued"


def branch_in(labels: Iterable[object]) -> str:
    """Name the branch that a fiber's labels, or the key of its effect, stand for; empty for none.

    `branch 2.1` is the first branch of a `gather`, `race` or the like within the second of another.
    """
    found = filter(None, (_BRANCH.fullmatch(str(label)) for label in labels))
    numbers = ".".join(each[1] for each in found)
    return numbers and f"branch {numbers}"


class Turns:
    """The run queues of all systems.

    Attributes:
        lines: The turns of each owner, in order. None is empty.
    """

    def __init__(self) -> None:
        self.lines: dict[object, deque[Turn]] = {}

    def __iter__(self) -> Iterator[Turn]:
        """List all turns."""
        return (turn for line in self.lines.values() for turn in line)

    def add(self, turn: Turn) -> None:
        """Put a turn behind the others of its owner."""
        self.lines.setdefault(turn.owner, deque()).append(turn)

    def remove(self, turn: Turn) -> None:
        """Take out a turn that happens now."""
        line = self.lines[turn.owner]
        if line[-1] is turn:  # a search from the front would take long in a large `gather`
            line.pop()
        else:
            line.remove(turn)
        if not line:
            del self.lines[turn.owner]

    def set_free(self, turn: Turn) -> None:
        """Give a turn its own line, so that it may come before or after its owner's others."""
        self.remove(turn)
        turn.owner = turn
        self.add(turn)

    def first_of_each(self) -> list[Turn]:
        """List those that may happen next, in the order of the run queue."""
        return sorted((line[0] for line in self.lines.values()), key=_number)

    def made_for(self, path: str, after: int) -> Turn | None:
        """Find the first turn of a path that came about after the event of this number."""
        found: Turn | None = None
        for line in self.lines.values():
            for turn in reversed(line):
                if turn.target != path or _number(turn) <= after:
                    break
                found = turn if found is None else min(found, turn, key=_number)
        return found

    def take_all_of(self, system: System) -> list[Turn]:
        """Remove the turns of a system whose process was killed."""
        owners = [owner for owner, line in self.lines.items() if line[0].system is system]
        return [turn for owner in owners for turn in self.lines.pop(owner)]


def _number(event: SimulatedEvent) -> int:
    return event.order[1]
