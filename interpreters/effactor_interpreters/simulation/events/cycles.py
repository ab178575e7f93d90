"""Let the simulator choose which actor in a cycle of asks gets the `Deadlock` error.

In production, the victim is the actor that starts waiting last. If `a` asks `b`, and `b` asks `a`,
that is `b`. But if `b` runs directly on `a`'s stack, then `a` starts waiting only after `b`. `b`
handles its earlier messages on that stack, too. So any actor in an unbroken chain of asks that
leads to the last ask may be the victim. The chain ends at an ask that has waited while time passed.
It also ends at an ask that survived an earlier cycle. Otherwise two actors could take turns failing
forever.

An actor with several concurrent handlers is deadlocked only if all of these handlers are waiting
for it. So each of its other handlers is in a cycle of its own, and may be the last to wait.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple, cast

from effactor.actors._errors import Deadlock
from effactor_interpreters.fibers.diagnosis.endless_waits import EndlessWait, deadlock_of, waits_of
from effactor_interpreters.runtime.asking.deadlocks import (
    Asked,
    Party,
    fail_with_deadlock,
    wait_between,
)
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import ROOM_OF, Reply, WaitEdge


@dataclass(eq=False)
class AskCycle:
    """A cycle of actors that are waiting for each other.

    Attributes:
        members: The actors that are waiting for a reply, and not for one of their own handlers.
        outlasted: The asks of all cycles that were broken earlier in this run. All cycles share
            this list, and each adds its own asks when it is broken.
    """

    members: list[Cell]
    outlasted: list[object]
    is_broken: bool = False


@dataclass(eq=False)
class Victim:
    """An actor whose ask the simulator may fail in order to break a deadlock.

    It has the methods of a future, so that a reply event can deliver the error.

    Attributes:
        asked: The actor whose reply the victim is waiting for.
        deadlock: The error to raise, which lists the victim first.
    """

    cycle: AskCycle
    cell: Cell
    asked: Cell
    deadlock: Deadlock

    def done(self) -> bool:
        """Return whether the deadlock has already been resolved in some other way."""
        return self.cycle.is_broken or any(cell.edge() is None for cell in self.cycle.members)

    def set_exception(self, error: Deadlock) -> None:
        """Break the deadlock by failing the victim's ask with *error*."""
        self.cycle.is_broken = True
        self.cycle.outlasted += [cell.edge() for cell in self.cycle.members]
        fail_with_deadlock(cast("Reply", self.cell.edge()), error)


class _Wait(NamedTuple):
    """One actor's wait in a cycle, with its description for the error message."""

    cell: Cell
    edge: WaitEdge
    description: EndlessWait


class VictimSearch:
    """Finds the actors that could get the `Deadlock` when a new ask completes a cycle."""

    def __init__(self, is_just_sent: Callable[[object], bool], outlasted: list[object]) -> None:
        self._is_just_sent = is_just_sent
        self._cycle = AskCycle([], outlasted)
        self._victims: list[Victim] = []

    def victims(self, asker: Cell, target: Cell, deadlock: Deadlock) -> list[Victim]:
        """Return the possible victims when *asker* starts waiting for *target*, *asker* first."""
        self._cycle.members.append(asker)
        self._victims.append(Victim(self._cycle, asker, target, deadlock))
        self._add_chain(target, asker, waits_of(deadlock)[0])
        return self._victims

    def _add_chain(self, first: Cell, end: Cell, closing: EndlessWait) -> None:
        """Record which actors between *first* and *end* could get the `Deadlock` error.

        *first* waits for *end* through a chain of actors. *closing* describes how *end* waits for
        *first*, which completes the cycle.
        """
        waits = self._waits_between(first, end)
        self._cycle.members += [wait.cell for wait in waits if type(wait.edge) is not Asked]
        cycle = (*(wait.description for wait in waits), closing)
        is_full = any(wait.edge.message is ROOM_OF for wait in waits)
        for number, (cell, edge, _) in reversed(list(enumerate(waits))):
            # An `Asked` edge means that the actor is waiting for one of its own handlers. That wait
            # is not a real ask, so it cannot fail with `Deadlock`.
            if type(edge) is Asked:
                self._add_other_handlers(cell, edge)
                continue
            # Get the object that identifies this ask: its stream if the reply is streamed, or else
            # the wait itself.
            reply: object = getattr(edge, "stream", edge)
            if not self._is_just_sent(reply) or edge in self._cycle.outlasted:
                return
            deadlock = deadlock_of(cycle[number:] + cycle[:number], full=is_full)
            self._victims.append(Victim(self._cycle, cell, edge.target, deadlock))

    def _add_other_handlers(self, actor: Cell, edge: WaitEdge) -> None:
        assert actor.own_router is not None
        for handler in actor.own_router.busy:
            if handler not in self._cycle.members:
                self._add_chain(handler, actor, wait_between(actor, handler, edge.message))

    def _waits_between(self, first: Cell, end: Cell) -> list[_Wait]:
        """Return the chain of waits from *first* to *end*.

        Return an empty list if there is no chain that consists only of actors.
        """
        waits: list[_Wait] = []
        party = cast("Party", first)
        while party is not end:
            # Give up if we reach a plain task (such as a stream's consumer), or visit an actor
            # twice.
            if not isinstance(party, Cell) or any(wait.cell is party for wait in waits):
                return []
            # Skip a chain that reaches a known member of the cycle, because we have already added
            # the waits that follow that member.
            if party in self._cycle.members:
                return []
            edge = party.edge()
            if edge is None:
                return []
            waits.append(_Wait(party, edge, wait_between(party, edge.target, edge.message)))
            if edge.target is end:
                break  # also if one of its workers has taken that ask
            party = edge.worker or edge.target
        return waits
