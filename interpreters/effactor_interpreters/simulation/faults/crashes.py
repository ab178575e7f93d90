"""Crash an actor, and start it again: its state and its messages are lost, its ref stays."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.errors import ActorStopped
from effactor_interpreters.runtime.lifecycle.instance import crash, host_of
from effactor_interpreters.runtime.lifecycle.revival import Bystanders, can_revive, revive
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, item_of
from effactor_interpreters.runtime.messages.system_messages import START
from effactor_interpreters.runtime.scheduling.states import IDLE, STOPPED, stopped_error
from effactor_interpreters.simulation.events.events import Delivery, Unstashed
from effactor_interpreters.simulation.footprints.footprint import process

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.world.world import SimulatedWorld

_ASKS: Final = 100
"""Asks that are kept before those that are over are dropped for the first time."""


class Crashes:
    """Crashes actors and starts them again; knows which have crashed, and which asks fail by that.

    Attributes:
        crashed: Actors that have crashed and not come back, by path.
        parked: Drivers of crashed actors.
        cut_midway: Those that have crashed in the midst of this step.
    """

    __slots__ = ("_handling", "_most", "_world", "crashed", "cut_midway", "parked")

    def __init__(self, world: SimulatedWorld) -> None:
        self.crashed: dict[str, Cell] = {}
        self.parked: list[Any] = []
        self.cut_midway: list[Cell] = []
        self._world = world
        self._handling: list[Delivery] = []  # asks that are being handled, and some that are over
        self._most = _ASKS

    # ------------------------------------------------------------ asks that a crash would end

    def handles(self, ask: Delivery) -> None:
        """Learn that an actor begins to handle an ask."""
        asks = self._handling
        asks.append(ask)
        if len(asks) > self._most:
            asks[:] = [each for each in asks if not each.reply.is_over]
            self._most = _ASKS + 2 * len(asks)

    def handles_anew(self, cell: Cell, events: list[Unstashed]) -> None:
        """Learn that asks are under way again: they were stashed, and will be handled later."""
        self._handling[:] = [
            ask
            for ask in self._handling
            if ask.cell is not cell or all(ask.reply is not event.reply for event in events)
        ]

    def is_starting(self, cell: Cell) -> bool:
        """Tell whether somebody waits for an actor's start, often the scenario, and would fail."""
        return cell.starting or any(
            ask.cell is cell and ask.subject is START and not ask.reply.done()
            for ask in self._handling
        )

    # ------------------------------------------------------------ crash and restart

    def cut(self, cell: Cell) -> None:
        """Crash an actor: no `finally` and no hook runs, and the asks that it handles fail."""
        world, path = self._world, cell.ref.path
        if host_of(cell) is None:  # a virtual actor is never down: a message starts it
            self.crashed[path] = cell
        if cell.state not in {IDLE, STOPPED}:
            self.cut_midway.append(cell)
        world.note("crash", path, path, None)
        if world.footprints is not None:
            for each in [cell, *_below(cell)]:
                world.footprints.write(process(each.front.ref.path))
        in_hand = list(_in_hand(cell))
        links = [getattr(each.actor, "__effactor_link__", None) for each in (cell, *_below(cell))]
        self.parked += crash(cell)
        for link in filter(None, links):
            link.kill()
        for held in in_hand:
            if held.reply is not None and not held.reply.done():
                why = stopped_error(held.cell, held.message)
                error = ActorStopped(why.target, held.message, why.reason, delivered=True)
                held.reply.set_exception(error)
        # The asks that were being handled get no reply from the actor any more.
        for event in self._handling[:]:
            envelope, reply = event.envelope, event.reply
            # A worker of a pool, perhaps, to which the pool has handed the message.
            handler = event.cell if envelope is None else envelope.handled_by.front
            if STOPPED in {event.cell.state, handler.state} and not reply.done():
                message = event.subject
                why = stopped_error(handler if handler.state == STOPPED else event.cell, message)
                reply.set_exception(ActorStopped(why.target, message, why.reason, delivered=True))
        self._handling[:] = [each for each in self._handling if each.cell.state != STOPPED]

    def step_is_over(self) -> None:
        """Let go of the drivers of actors that crashed in the midst of it."""
        while self.cut_midway:
            # Its handler had its first step, and no driver of its own before that ended.
            cut = self.cut_midway.pop()
            if cut.driver is not None:
                self.parked.append(cut.driver)
                cut.driver = None

    def restart(self, cell: Cell) -> None:
        """Crash an actor, and start it again.

        Args:
            cell: The actor; one that has crashed just starts.
        """
        world, path = self._world, cell.ref.path
        bystanders, is_virtual = None, host_of(cell) is not None
        if cell.state != STOPPED:
            bystanders = None if is_virtual else Bystanders(cell)
            self.cut(cell)
        self.crashed.pop(path, None)
        for event in world.under_way.lose_mail(cell):
            cell.refuse(item_of(event.item, event.reply))
        if is_virtual or world.cell_at(path) is not None:
            return  # its next message starts it, or another actor has its name by now
        world.note("fault", path, path, "restarts")
        try:
            made = revive(cell)
        except Exception:
            cell.system.log.exception("%s could not be restarted", cell.full_path)
            return
        if bystanders is not None:
            bystanders.give(made)
        world.under_way.redirect(cell, made)  # the runtime's own items: only mail is lost
        if made.starting:
            key = (path, "starts anew", world.injector_made.revived(path))
            event = Delivery(
                world.steps, world.number(), key, path, made, START, _NoReply(), urgent=False
            )
            world.under_way.send(event, first=True)

    def heal_core(self, paths: Iterable[str]) -> None:
        """End the faults of some actors, which reach each other again, and let no fault begin.

        Args:
            paths: Of the core, which must make progress from now on.
        """
        world = self._world
        injector = world.injector_made
        injector.over = True
        core = list(paths)
        injector.state.heal(core)
        for path in [path for path in core if path in injector.state.clocks]:
            world.clocks.change(path, lambda clock, now: clock.set(now, 0, 0.0))
        world.note("fault", "/faults", "/faults", f"healed {', '.join(core)}")
        for path in core:
            cell = self.crashed.get(path)
            if cell is not None and can_revive(cell):
                self.restart(cell)


def _below(cell: Cell) -> Iterator[Cell]:
    """List an actor's children, and theirs."""
    for child in cell.children.values():
        yield child
        yield from _below(child)


def _in_hand(cell: Cell) -> Iterator[MessageEnvelope]:
    """List the envelopes that an actor's router handles, and its children's.

    A router takes some by itself while its actor waits for a restart, without any event.
    """
    router = cell.leads
    for routee in () if router is None else router.routees:
        cold_state = routee.cold_state_made
        if cold_state is not None and cold_state.envelope is not None:
            yield cold_state.envelope
    for child in cell.children.values():
        yield from _in_hand(child)


class _NoReply:
    """The reply object of a restart: no sender waits for it."""

    is_over = True

    def done(self) -> bool:
        return True
