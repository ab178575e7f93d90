"""`ShutdownGate`: during a shutdown, it refuses the messages that come from outside of the system.

The gate replaces the system's world when the shutdown begins, and checks each sender. So a system
that is not shutting down pays nothing for this.
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from contextvars import Context, ContextVar
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor.actors._errors import ActorStopped
from effactor_interpreters.runtime.state.dead_letters import CLOSED
from effactor_interpreters.runtime.state.envelope import (
    unpack_item,
    users_message,
)
from effactor_interpreters.runtime.state.runs import ProgramRun
from effactor_interpreters.runtime.state.system_messages import SystemMessage
from effactor_interpreters.runtime.turns.turn import IDLE

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System


CLOSED_TO_ALL: Final = "accepts no more messages from outside, because the system is shutting down"

# The system of a handler. It is in the handler's context, so the tasks that it starts inherit it.
# The gate and `context_inside` set it, and `ShutdownGate.is_inside` reads it.
_INSIDE: ContextVar[System | None] = ContextVar("effactor_inside", default=None)


class _GuardedMailbox(deque[object]):
    """Replaces the deque of a busy plain actor, to which refs append without calling the world."""

    def __init__(self, cell: Cell, gate: ShutdownGate, items: Iterable[object]) -> None:
        super().__init__(items)
        self._cell = cell
        self._gate = gate

    @override
    def append(self, item: object, /) -> None:
        if self._gate.lets_in(self._cell, item):
            super().append(item)
            if self._cell.state == IDLE:
                self._cell.enqueue()


class ShutdownGate:
    """A world that delivers only what comes from within one system.

    Within are its actors, the tasks that their handlers start from now on, and the runs
    that are being interrupted, whose finalizers may need the actors.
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
        # Who has got a message since `QuiescenceCheck` has last cleared this.
        self.receivers: dict[Cell, None] = {}
        for cell in system.cells.values():
            if cell.state != IDLE or cell.own_router is not None:
                self._mark_as_inside(cell)

    def __getattr__(self, name: str) -> Any:
        """Forward all other methods and attributes to the wrapped world."""
        return getattr(self._world, name)

    def deliver(self, cell: Cell, item: object, *, urgent: bool = False) -> None:
        """Bring a mailbox item to a cell, or refuse it."""
        if not self.lets_in(cell, item):
            return
        message, _reply = unpack_item(item)
        # For a system message, the only code of the user's that runs is a hook.
        if cell.starting or cell.behavior.has_stopped or not isinstance(message, SystemMessage):
            self._mark_as_inside(cell)
        self._world.deliver(cell, item, urgent=urgent)

    def lets_in(self, cell: Cell, item: object) -> bool:
        """Tell whether an item comes from within; refuse it if not."""
        content, reply = unpack_item(item)
        message = users_message(content)
        if isinstance(message, SystemMessage) or cell.closed:
            return True
        if self.is_inside():
            if not cell.is_elsewhere:  # a shutdown does not wait for the work of another process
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
        if isinstance(sender, ProgramRun):
            return sender in self._runs
        return getattr(sender, "system", None) is system  # a cell has one; a task has none

    def _mark_as_inside(self, cell: Cell) -> None:
        """Let the handlers of a cell send messages, and guard its mailbox against outsiders."""
        mailbox = cell.mailbox
        if cell.is_plain and self._world.direct:
            if mailbox is None:
                cell.mailbox = _GuardedMailbox(cell, self, ())
            elif type(mailbox) is deque:
                cell.mailbox = _GuardedMailbox(cell, self, mailbox)
                mailbox.clear()  # a batch that runs now still holds it, and must find it empty
        contexts = [cell.variables]
        if cell.own_router is not None and cell not in self._marked_routers:
            # Once is enough: later routees and handlers get copies of these contexts.
            self._marked_routers.add(cell)
            contexts += cell.own_router.contexts()
        for context in contexts:
            # `run` refuses the context of the handler that runs now, which is marked already.
            with suppress(RuntimeError):
                context.run(_INSIDE.set, self._system)


def context_inside(system: System) -> Context:
    """Make a context for a task of the system itself, whose messages pass the gate."""
    context = Context()
    context.run(_INSIDE.set, system)
    return context


def check_outside(system: System, what: str) -> None:
    """Refuse new work from outside of actors after the start of the shutdown.

    *what* says in words what the system does no more.
    """
    gate: object = system.world
    if isinstance(gate, ShutdownGate) and not gate.is_inside():
        raise ActorStopped(f"/{system.name}", None, f"{system.closing_words}; it {what}")
