"""Which actor of a circle of asks gets the `Deadlock`: in the simulator, that is a choice.

Live, it is the one that begins to wait last. If `a` asks `b`, and `b` asks `a`, that is `b`. But if
`b` has run on the stack of `a`, then `a` begins to wait only after `b` has. `b` handles its earlier
messages on that stack, too. So each actor in an unbroken chain of asks up to the last one may be
the one that fails. The chain ends at an ask that has waited while time passed. It also ends at one
that has waited in an earlier circle: else two actors could take turns at failing for ever.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

from effactor.errors import Deadlock
from effactor_interpreters.runtime.asking.deadlocks import Asked, Party, fail_with_deadlock
from effactor_interpreters.runtime.state.cell import Cell

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.replies import Link, Reply


@dataclass(eq=False)
class Circle:
    """Actors that each wait for the next. The first has closed the circle.

    Attributes:
        outlasted: The asks that have outlasted a circle of this run. It adds its own.
    """

    members: list[Cell]
    outlasted: list[object]
    is_broken: bool = False


@dataclass(eq=False)
class Victim:
    """One way to break a circle. It is the reply object of an event, which fails that actor's ask.

    Attributes:
        asked: The actor that it waits for.
        deadlock: The error, which names this actor first.
    """

    circle: Circle
    cell: Cell
    asked: Cell
    deadlock: Deadlock

    def done(self) -> bool:
        """Tell whether the circle has ended in another way."""
        return self.circle.is_broken or any(cell.link() is None for cell in self.circle.members)

    def set_exception(self, error: Deadlock) -> None:
        """Fail the ask."""
        self.circle.is_broken = True
        self.circle.outlasted += [cell.link() for cell in self.circle.members]
        fail_with_deadlock(cast("Reply", self.cell.link()), error)


def victims_of(
    asker: Cell,
    target: Cell,
    deadlock: Deadlock,
    is_just_sent: Callable[[object], bool],
    outlasted: list[object],
) -> list[Victim]:
    """List who may fail if *asker* closes a circle by waiting for *target*; the asker first."""
    circle = Circle([asker], outlasted)
    victims = [Victim(circle, asker, target, deadlock)]
    party = cast("Party", target)
    while party is not asker:
        if not isinstance(party, Cell):  # a task that takes the items of a stream
            return victims
        circle.members.append(party)
        party = cast("Party", cast("Link", party.link()).target)
    for number in range(len(circle.members) - 1, 0, -1):
        cell = circle.members[number]
        link = cast("Link", cell.link())
        if type(link) is Asked:  # from an actor to the last of its handlers, which is no ask
            continue
        reply: object = getattr(link, "stream", link)  # the wait for an item is no reply object
        if not is_just_sent(reply) or link in outlasted:
            break
        waiting = deadlock.waiting[number:] + deadlock.waiting[:number]
        victims.append(Victim(circle, cell, link.target, Deadlock(waiting, full=deadlock.full)))
    return victims
