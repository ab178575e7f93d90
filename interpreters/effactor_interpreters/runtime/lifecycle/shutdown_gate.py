"""During a shutdown: refuse messages from outside, detect quiescence, close what hangs.

`ShutdownGate` replaces the system's world when the shutdown begins, and looks at each sender.
A system that runs has its world itself, and pays nothing for this.

Nothing is counted while messages flow. Instead each busy actor gets a probe, which it handles
after the messages before it; when all probes are back, all actors are checked again. Most systems
need a few such checks. In a chain of actors that each wait for the outside world before they
send on, each link needs one more.

`abandon` is for a system that cannot shut down: its event loop is closed, or its simulation is
over.
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor.errors import ActorStopped
from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.state.cell import is_busy
from effactor_interpreters.runtime.state.dead_letters import CLOSED
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, Question, unpack_item
from effactor_interpreters.runtime.state.replies import Callback, ProgramWait
from effactor_interpreters.runtime.state.runs import Run
from effactor_interpreters.runtime.state.system_messages import PROBE, SystemMessage
from effactor_interpreters.runtime.turns.turn import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System


CLOSED_TO_ALL: Final = "accepts no more messages from outside, because the system is shutting down"

# In the context of a handler, and so in that of the tasks it starts: the system it belongs to.
_INSIDE: ContextVar[Any] = ContextVar("effactor_inside", default=None)


class _GuardedMailbox(deque[Any]):
    """The mailbox of a plain actor that is busy: refs put messages straight into it."""

    def __init__(self, cell: Cell, gate: ShutdownGate, items: Iterable[Any]) -> None:
        super().__init__(items)
        self._cell = cell
        self._gate = gate

    @override
    def append(self, item: Any, /) -> None:
        if self._gate.lets_in(self._cell, item):
            super().append(item)
            if self._cell.state == IDLE:
                self._cell.enqueue()


class ShutdownGate:
    """A world that delivers only what comes from within one system.

    Within are its actors, the tasks that their handlers start from now on, and the runs
    that are being interrupted, whose finalisers may need the actors.
    """

    inline = False  # the gate does not see what an idle actor handles on its sender's stack
    direct = False

    def __init__(self, system: System) -> None:
        """Wrap the world of *system*; the caller puts the gate in its place."""
        self._system = system
        self._world = system.world
        self.instant: bool = system.world.instant  # all stops pass the gate
        self._runs = dict(system.runs)
        self._marked_routers: set[Cell] = set()  # the cells whose routees count as inside
        self.receivers: dict[
            Cell, None
        ] = {}  # of the messages since `QuiescenceCheck` has last looked
        for cell in system.cells.values():
            if cell.state != IDLE or cell.own_router is not None:
                self._take_in(cell)

    def __getattr__(self, name: str) -> Any:
        """Do all else as the world does."""
        return getattr(self._world, name)

    def deliver(self, cell: Cell, item: Any, *, urgent: bool = False) -> None:
        """Bring a mailbox item to a cell, or refuse it."""
        if self.lets_in(cell, item):
            if cell.behavior.has_stopped or not isinstance(unpack_item(item)[0], SystemMessage):
                self._take_in(cell)
            self._world.deliver(cell, item, urgent=urgent)

    def lets_in(self, cell: Cell, item: Any) -> bool:
        """Tell whether an item comes from within; refuse it if not."""
        message, reply = unpack_item(item)
        if type(message) is MessageEnvelope:
            message = message.message
        if isinstance(message, SystemMessage) or cell.closed:
            return True
        if self.is_inside():
            self.receivers[cell] = None
            return True
        if reply is None:
            self._system.dead_letter(message, cell.full_path, CLOSED_TO_ALL, CLOSED)
        else:
            reply.set_exception(ActorStopped(cell.full_path, message, CLOSED_TO_ALL))
        return False

    def is_inside(self) -> bool:
        """Tell whether the current code belongs to the system."""
        system = self._system
        if _INSIDE.get() is system:
            return True
        sender = system.sender()
        if isinstance(sender, Run):
            return sender in self._runs
        return getattr(sender, "system", None) is system

    def _take_in(self, cell: Cell) -> None:
        """Let a handler that runs, or will, send messages; its actor gets none from outside."""
        mailbox = cell.mailbox
        if cell.is_plain and self._world.direct and (mailbox is None or type(mailbox) is deque):
            cell.mailbox = _GuardedMailbox(cell, self, mailbox or ())
            if mailbox is not None:
                mailbox.clear()  # a batch that runs now goes on with it, and finds it empty
        contexts = [cell.variables]
        if cell.own_router is not None and cell not in self._marked_routers:
            # Once is enough: later routees and handlers get copies of these contexts.
            self._marked_routers.add(cell)
            contexts += cell.own_router.contexts()
        for context in contexts:
            # A context that is entered is that of a handler that runs: it was marked before.
            with suppress(RuntimeError):
                context.run(_INSIDE.set, self._system)


class QuiescenceCheck:
    """Checks until the system is at rest."""

    def __init__(self, system: System, callback: Callable[[], None]) -> None:
        self._system = system
        self._callback = callback
        self._left = 0
        self._busy: list[Cell] = []  # at the last look
        system.loop.call_soon(self._look)

    def _look(self) -> None:
        busy = self._find_busy()
        self._busy = busy
        self._left = len(busy)
        back = Callback(self._one_is_back, set_exception=self._one_is_back)
        for cell in busy:
            router = cell.own_router
            if router is not None and router.busy:
                router.when_quiet(back)
            elif cell.closed:
                when_stopped(cell, back)
            else:
                cell.accept(Question((PROBE, back)))
        if not busy:
            self._callback()

    def _find_busy(self) -> list[Cell]:
        """List some busy actors. All actors are visited only if the likely ones are at rest."""
        likely = dict.fromkeys(self._busy)
        gate: object = self._system.world
        if isinstance(gate, ShutdownGate):
            likely.update(gate.receivers)
            gate.receivers.clear()
        return [*filter(is_busy, likely)] or [*filter(is_busy, self._system.cells.values())]

    def _one_is_back(self, _outcome: object) -> None:
        """Learn that one actor has met its probe, has refused it, or has stopped."""
        self._left -= 1
        if not self._left:
            # Soon: the turn that met the probe is not over yet. And not sooner than the turn after
            # it, or an actor whose turns are tasks would meet nothing but probes.
            loop = self._system.loop
            loop.call_soon(loop.call_soon, self._look)


def abandon(system: System, parked: Iterable[Any] = ()) -> None:
    """Close whatever still waits; it performs no effects any more.

    *parked* are drivers of actors that crashed.
    """
    for run in list(system.runs):
        run.fiber.abandon()
    drivers = list(parked)
    for cell in system.cells.values():
        drivers += cell.drivers()
        cell.halt()  # what its handlers raise now concerns no supervisor
        router = cell.own_router
        if router is not None:
            router.cut_off()
    for driver in drivers:
        if isinstance(driver.waiting, ProgramWait):
            driver.waiting.fiber.abandon()
        with suppress(Exception):  # a handler that is closed may raise anything, or go on waiting
            driver.close()


def check_outside(system: System, what: str) -> None:
    """Refuse new work from outside of actors after the start of the shutdown.

    *what* says in words what the system does no more.
    """
    gate: object = system.world
    if isinstance(gate, ShutdownGate) and not gate.is_inside():
        raise ActorStopped(f"/{system.name}", None, f"{system.closing_words}; it {what}")
