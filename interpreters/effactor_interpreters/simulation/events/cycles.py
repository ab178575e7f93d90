"""Which actor of a circle of asks gets the `Deadlock`: in the simulator, that is a choice.

Live, it is the one that begins to wait last. If `a` asks `b`, and `b` asks `a`, that is `b`. But if
`b` has run on the stack of `a`, then `a` begins to wait only after `b` has. `b` handles its earlier
messages on that stack, too. So each actor in an unbroken chain of asks up to the last one may be
the one that fails. The chain ends at an ask that has waited while time passed. It also ends at one
that has waited in an earlier circle: else two actors could take turns at failing for ever.

An actor with several handlers is in a circle only if each of them waits for it. So each of its
other handlers is in a circle of its own, and may be the last to wait.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple, cast

from effactor_interpreters.fibers.endless_waits import EndlessWait, deadlock_of, waits_of
from effactor_interpreters.runtime.asking.deadlocks import (
    Asked,
    Party,
    fail_with_deadlock,
    wait_between,
)
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import ROOM_OF

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._errors import Deadlock
    from effactor_interpreters.runtime.state.replies import Link, Reply


@dataclass(eq=False)
class Circle:
    """Actors that wait for each other.

    Attributes:
        members: Those that wait for a reply, and not for one of their own handlers.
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


class _Wait(NamedTuple):
    """One wait in a circle, with its description for the error."""

    cell: Cell
    link: Link
    description: EndlessWait


class VictimSearch:
    """Finds who may fail if an actor closes a circle."""

    def __init__(self, is_just_sent: Callable[[object], bool], outlasted: list[object]) -> None:
        self._is_just_sent = is_just_sent
        self._circle = Circle([], outlasted)
        self._victims: list[Victim] = []

    def victims(self, asker: Cell, target: Cell, deadlock: Deadlock) -> list[Victim]:
        """List them, for an *asker* that begins to wait for *target*; the asker comes first."""
        self._circle.members.append(asker)
        self._victims.append(Victim(self._circle, asker, target, deadlock))
        self._add_chain(target, asker, waits_of(deadlock)[0])
        return self._victims

    def _add_chain(self, first: Cell, end: Cell, closing: EndlessWait) -> None:
        """Add the victims from *first* up to *end*, which waits for *first* as *closing* says."""
        waits = self._waits_between(first, end)
        self._circle.members += [wait.cell for wait in waits if type(wait.link) is not Asked]
        circle = (*(wait.description for wait in waits), closing)
        is_full = any(wait.link.message is ROOM_OF for wait in waits)
        for number, (cell, link, _) in reversed(list(enumerate(waits))):
            if type(link) is Asked:  # from an actor to the last of its handlers, which is no ask
                self._add_other_handlers(cell, link)
                continue
            reply: object = getattr(link, "stream", link)  # the wait for an item is no reply object
            if not self._is_just_sent(reply) or link in self._circle.outlasted:
                return
            deadlock = deadlock_of(circle[number:] + circle[:number], full=is_full)
            self._victims.append(Victim(self._circle, cell, link.target, deadlock))

    def _add_other_handlers(self, actor: Cell, link: Link) -> None:
        assert actor.own_router is not None
        for handler in actor.own_router.busy:
            if handler not in self._circle.members:
                self._add_chain(handler, actor, wait_between(actor, handler, link.message))

    def _waits_between(self, first: Cell, end: Cell) -> list[_Wait]:
        """Follow the links; return none unless they lead to *end* through actors alone."""
        waits: list[_Wait] = []
        party = cast("Party", first)
        while party is not end:
            # A task that takes the items of a stream is no cell.
            if not isinstance(party, Cell) or any(wait.cell is party for wait in waits):
                return []
            if party in self._circle.members:  # it joins a chain that was added already
                return []
            link = party.link()
            if link is None:
                return []
            waits.append(_Wait(party, link, wait_between(party, link.target, link.message)))
            party = link.target
        return waits
