"""`CellContext`: the object that an actor sees as `self.context`, with `become`."""

from __future__ import annotations

import types
from typing import TYPE_CHECKING, Any, Final

from effactor.actors._actor import Actor
from effactor.actors._behavior_builder import becoming, check_become, names_of
from effactor.actors._spawn_options import props
from effactor.actors._supervision import StopMode
from effactor.programs._operation import a_ref, check_options, check_spawn
from effactor.programs._sending import Become, Unbecome
from effactor.programs._typevars import A, M
from effactor_interpreters.runtime.context.orchestration import Orchestrating, lives
from effactor_interpreters.runtime.context.timers import ContextTimers
from effactor_interpreters.runtime.dispatch.dispatchers import handled_in_thread
from effactor_interpreters.runtime.lifecycle.termination import unwatch, watch
from effactor_interpreters.runtime.mailbox.open_mailbox import put_back
from effactor_interpreters.runtime.messages.envelope import envelope_of
from effactor_interpreters.runtime.scheduling.current_task import known_as
from effactor_interpreters.runtime.scheduling.run import actor_of
from effactor_interpreters.runtime.scheduling.scheduler import check_here
from effactor_interpreters.runtime.scheduling.states import RUNNING

if TYPE_CHECKING:
    from collections.abc import Callable

    from typing_extensions import Unpack

    from effactor.actors._behavior import Behavior
    from effactor.actors._envelope import Envelope, SendOptions
    from effactor.actors._ref import ActorRef, StopManner
    from effactor.actors._spawn_options import SpawnOptions
    from effactor.programs._program import Program
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.actor_system import ActorSystem


def become(cell: Cell, handlers: tuple[Callable[[Any], Any], ...]) -> None:
    """Let *handlers*, which are checked, take the messages of an actor, from the next one on.

    Raises:
        RuntimeError: If one is a method of another actor.
    """
    for handler in handlers:
        other = handler.__self__ if isinstance(handler, types.MethodType) else None
        if isinstance(other, Actor) and other is not cell.actor:
            raise RuntimeError(
                f"become: {names_of((handler,))[0]} is not a method of {cell.full_path}; an actor "
                "can become only its own methods, as in become(self.method)"
            )
    _adopt(cell, becoming(type(cell.actor).__effactor_behavior__, cell.actor, handlers))


def unbecome(cell: Cell) -> None:
    """Let the handlers of its class take the messages of an actor again."""
    _adopt(cell, type(cell.actor).__effactor_behavior__)


def check_inside(cell: Cell, what: str) -> None:
    """Refuse what only an actor's own handlers may do to it."""
    check_here(cell.system, f"context.{what}")
    current = cell.system.current_cell()
    if cell.state != RUNNING and (current is None or current.front is not cell):
        raise RuntimeError(
            f"context.{what}: no handler of {cell.full_path} is running, and only an actor's own "
            "handler can call this; send the actor a message whose handler calls "
            f"self.context.{what}"
        )


def _adopt(cell: Cell, behavior: Behavior) -> None:
    cell.behavior = behavior
    cell.plain = behavior.plain


def _actor_of(fiber: Fiber, what: str) -> Cell:
    instead = f"has no handlers; return {what}(...) from a handler of the actor that must change"
    return actor_of(fiber, what, instead)


BECOMING: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    Become: lambda operation, fiber: become(_actor_of(fiber, "become"), operation.handlers),
    Unbecome: lambda _operation, fiber: unbecome(_actor_of(fiber, "unbecome")),
}
"""What the operations do."""


def check_temporary(actor: Actor[Any]) -> None:
    """Refuse a temporary actor that would never stop."""
    if actor.stop_policy() is StopMode.NEVER:
        kind = type(actor).__name__
        raise TypeError(
            f"tell: {kind} would never stop, because its stop policy is StopMode.NEVER; return "
            f"StopMode.ONE_TIME from {kind}.stop_policy(), or spawn the actor and pass its ref "
            "to tell"
        )


@known_as("ActorContext")
class CellContext(Orchestrating, ContextTimers):
    """The implementation of `ActorContext`, which has the full documentation.

    It is created at each use of `self.context`, because few actors use it.
    """

    __slots__ = ("_cell",)

    def __init__(self, cell: Cell) -> None:
        self._cell = cell

    @property
    def self_ref(self) -> ActorRef[Any]:
        """The actor's own ref."""
        return self._cell.ref

    @property
    def parent(self) -> ActorRef[Any] | None:
        """The ref of the actor that spawned it; None for children of the system."""
        parent = self._cell.parent
        return None if parent is None else parent.ref

    @property
    def children(self) -> dict[str, ActorRef[Any]]:
        """Refs of the running children by name, in the order of their start."""
        # A list first: a handler in a thread may read this while they change.
        return {name: cell.ref for name, cell in list(self._cell.children.items())}

    @property
    def message(self) -> Envelope:
        """The envelope of the message that is being handled."""
        in_thread = handled_in_thread.get()
        if in_thread is not None and in_thread.handled_by.front is self._cell:
            return in_thread
        cell = self._cell.system.current_cell()
        envelope = None if cell is None or cell.front is not self._cell else envelope_of(cell)
        if envelope is None:
            kind = type(self._cell.actor).__name__
            raise RuntimeError(
                f"context.message: {self._cell.full_path} is not handling a message here, or the "
                f"message has no envelope, because no method of {kind} reads self.context.message; "
                f"write `envelopes = True` in the class {kind}"
            )
        return envelope

    @property
    def system(self) -> ActorSystem:
        """The actor system of the actor."""
        return self._cell.system.public

    async def spawn(
        self,
        actor: Callable[[], Actor[M]],
        name: str | None = None,
        **options: Unpack[SpawnOptions],
    ) -> ActorRef[M]:
        """Start a child actor."""
        how = props("spawn", options)
        return await self._cell.system.spawn_child(self._cell, actor, name, how)

    async def tell(
        self,
        target: Callable[[], Actor[M]] | ActorRef[M] | str,
        message: M,
        *,
        options: SendOptions | None = None,
    ) -> None:
        """Send a message to an actor, or to a new temporary child."""
        system = self._cell.system
        given: Any = target
        if lives("tell", given):
            await system.public.tell(given, message, options=options)
            return
        check_spawn("tell", given, None, "target")
        if options is not None:
            check_options("tell", options)
        child: ActorRef[Any] = await system.spawn_child(
            self._cell, given, None, check=check_temporary
        )
        await child.tell(message, options=options)

    async def stop_self(self, mode: StopManner = "graceful") -> None:
        """Stop the actor itself."""
        await self._cell.stop(mode)

    def watch(self, ref: ActorRef[Any]) -> None:
        """Receive the message `Terminated` when another actor has stopped."""
        check_here(self._cell.system, "context.watch")
        a_ref("context.watch", ref)
        watch("context.watch", self._cell, ref)

    def unwatch(self, ref: ActorRef[Any]) -> None:
        """Stop watching another actor."""
        check_here(self._cell.system, "context.unwatch")
        a_ref("context.unwatch", ref)
        unwatch(self._cell, ref)

    async def run_free(self, program: Program[A, Any]) -> A:
        """Run a program as this actor."""
        return await self._cell.system.public.run_free(program)

    def become(self, *handlers: Callable[[Any], Any]) -> None:
        """Change the handlers of the actor, from the next message on."""
        check_become(handlers)
        check_inside(self._cell, "become")
        become(self._cell, handlers)

    def unbecome(self) -> None:
        """Use the handlers of the class again."""
        check_inside(self._cell, "unbecome")
        unbecome(self._cell)

    def unstash_all(self) -> int:
        """Put all stashed messages back into the mailbox, and return their number."""
        check_inside(self._cell, "unstash_all")
        return put_back(self._cell)
