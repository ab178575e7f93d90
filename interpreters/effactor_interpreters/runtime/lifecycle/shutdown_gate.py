"""`ShutdownGate`: during a shutdown, it refuses the messages that come from outside of the system.

The gate replaces the system's world when the shutdown begins, and checks each sender. So a system
that is not shutting down pays nothing for this.
"""

from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from contextvars import Context, ContextVar
from typing import Any, Final, override

from effactor._steps.running_calls import IN_HANDLER, current_call
from effactor.actors._errors import ActorStopped
from effactor_interpreters.runtime.lifecycle.start_and_stop import activation_of
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.dead_letters import CLOSED
from effactor_interpreters.runtime.state.envelope import (
    unpack_item,
    unwrap_message,
)
from effactor_interpreters.runtime.state.owning_systems import OWNING_SYSTEMS
from effactor_interpreters.runtime.state.runs import ProgramRun
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import SystemMessage
from effactor_interpreters.runtime.turns.turn import IDLE, STOPPED

CLOSED_TO_ALL: Final = "accepts no more messages from outside, because the system is shutting down"

# During a shutdown, this marks code as belonging to a system, so that it may still send messages.
# Tasks inherit the mark from their handler. The gate and `context_inside` set it, and
# `ShutdownGate.is_inside` reads it.
_INSIDE: ContextVar[System | None] = ContextVar("effactor_inside", default=None)


class _GuardedMailbox(deque[object]):
    """A mailbox that rejects messages from outside of the system during a shutdown.

    `ShutdownGate.deliver` is not enough, because `tell` appends directly to a busy actor's mailbox.
    """

    def __init__(self, cell: Cell, gate: ShutdownGate, items: Iterable[object]) -> None:
        super().__init__(items)
        self._cell = cell
        self._gate = gate

    @override
    def append(self, item: object, /) -> None:
        if self._gate.admit_or_refuse(self._cell, item):
            super().append(item)
            if self._cell.state == IDLE:
                self._cell.enqueue()


class ShutdownGate:
    """Wraps a `World`, and delivers only the messages that come from inside the system.

    Three kinds of senders count as inside: the system's actors, tasks that their handlers start
    from now on, and interrupted programs with their steps. The programs count because their cleanup
    may need the actors.

    Attributes:
        starts_virtual_actors: Whether a message from inside may still start its virtual actor.
        has_drained: Whether all actors have been idle once. Since then, only `receivers` got work.
    """

    # Never call handlers directly, because that would skip the sender check in `deliver`.
    inline = False
    direct = False

    def __init__(self, system: System) -> None:
        """Wrap `system.world`. The caller then assigns this gate to `system.world`."""
        self._system = system
        self._world = system.world
        # If `instant` is true, a stop request for an idle actor bypasses `deliver`, and thus this
        # gate. That is safe, because the gate never rejects a stop request.
        self.instant: bool = system.world.instant
        self._runs = dict(system.runs)
        # The actors whose workers we have already allowed to send messages during the shutdown.
        self._marked_routers: set[Cell] = set()
        # The actors that have received a message since `QuiescenceCheck` last cleared this dict.
        self.receivers: dict[Cell, None] = {}
        self.has_drained: bool = False
        self.starts_virtual_actors: bool = False
        self.started: list[Cell] = []  # the new virtual actors, which the shutdown has yet to stop
        for cell in system.cells.values():
            if cell.state != IDLE or cell.own_router is not None:
                self._mark_as_inside(cell)

    def __getattr__(self, name: str) -> Any:
        """Forward all other methods and attributes to the wrapped world."""
        return getattr(self._world, name)

    def deliver(self, cell: Cell, item: object, *, urgent: bool = False) -> None:
        """Deliver an item to an actor, unless the item comes from outside the system."""
        if not self.admit_or_refuse(cell, item):
            return
        message, _reply = unpack_item(item)
        # If this item will run the user's code, allow that code to send messages during the
        # shutdown. A system message runs user code only in `on_started` or `on_stopped`.
        if cell.starting or cell.behavior.has_stopped or not isinstance(message, SystemMessage):
            self._mark_as_inside(cell)
        self._world.deliver(cell, item, urgent=urgent)

    def admit_or_refuse(self, cell: Cell, item: object) -> bool:
        """Return whether *item* may be delivered. If not, fail the ask or record a dead letter."""
        content, reply = unpack_item(item)
        message = unwrap_message(content)
        if isinstance(message, SystemMessage) or _refuses_messages(cell):
            return True
        if self.is_inside():
            # Remember the receiver, so that the shutdown waits for it. We do not wait for actors in
            # other processes.
            if not cell.is_elsewhere:
                self.receivers[cell] = None
            return True
        if reply is None:
            self._system.dead_letter(message, cell.full_path, CLOSED_TO_ALL, CLOSED)
        else:
            reply.set_exception(ActorStopped(cell.full_path, message, CLOSED_TO_ALL))
        return False

    def is_inside(self) -> bool:
        """Return whether the running code belongs to the system."""
        system = self._system
        if _INSIDE.get() is system or self._is_in_step():
            return True
        sender = system.sender()
        if isinstance(sender, ProgramRun):
            return sender in self._runs
        return getattr(sender, "system", None) is system  # a plain task has no `system`

    def _is_in_step(self) -> bool:
        """Return whether the code is a `free_call` or `free_thread` of an interrupted program.

        A task that has outlived its step looks the same, but only until those programs have ended.
        """
        system = self._system
        if current_call.get() in {None, IN_HANDLER} or system not in OWNING_SYSTEMS.get():
            return False
        return not self._runs.keys().isdisjoint(system.runs.keys())

    def on_virtual_actor_started(self, cell: Cell) -> None:
        """Let the shutdown wait for a new virtual actor and stop it, and let the actor send."""
        self.started.append(cell)
        self.receivers[cell] = None
        self._mark_as_inside(cell)

    def _mark_as_inside(self, cell: Cell) -> None:
        """Allow an actor's handlers to send messages, and make its mailbox check senders."""
        mailbox = cell.mailbox
        if cell.is_plain and self._world.direct:
            if mailbox is None:
                cell.mailbox = _GuardedMailbox(cell, self, ())
            elif type(mailbox) is deque:
                cell.mailbox = _GuardedMailbox(cell, self, mailbox)
                # Empty the old deque. The actor may still be reading it, and would otherwise handle
                # the copied messages twice.
                mailbox.clear()
        contexts = [cell.variables]
        if cell.own_router is not None and cell not in self._marked_routers:
            # Allow the actor's existing workers to send messages too. Once per actor is enough,
            # because the permission is a context variable that new workers and handlers inherit.
            self._marked_routers.add(cell)
            contexts += cell.own_router.contexts()
        for context in contexts:
            # `Context.run` raises if the context is in use by the running handler. We can skip that
            # context, because `_INSIDE` is already set in it.
            with suppress(RuntimeError):
                context.run(_INSIDE.set, self._system)


def _refuses_messages(cell: Cell) -> bool:
    """A virtual actor that is still stopping does not: it keeps them for its next start."""
    return cell.closed and (cell.state == STOPPED or activation_of(cell) is None)


def gate_for_virtual_actors(system: System) -> ShutdownGate | None:
    """Return the gate of a shutdown that still starts virtual actors, or None."""
    gate: object = system.world
    if isinstance(gate, ShutdownGate) and gate.starts_virtual_actors and not system.is_closed:
        return gate
    return None


def context_inside(system: System) -> Context:
    """Create a context for an internal task, so that it can send messages during a shutdown."""
    context = Context()
    context.run(_INSIDE.set, system)
    return context


def check_accepts_outside_work(system: System, what: str) -> None:
    """Raise `ActorStopped` if outside code requests new work during a shutdown.

    *what* completes the error message, for example "cannot publish messages any more".
    """
    gate: object = system.world
    if isinstance(gate, ShutdownGate) and not gate.is_inside():
        raise ActorStopped(f"/{system.name}", None, f"{system.shutdown_phrase}; it {what}")
