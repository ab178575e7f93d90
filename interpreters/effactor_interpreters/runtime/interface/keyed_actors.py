"""`KeyedActors`: a system that belongs to a library, with one actor for each type and key."""

from collections.abc import Callable, Mapping
from contextvars import ContextVar
from typing import Any, Final, cast, final

from effactor.actors._actor import Actor
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import Props
from effactor.actors._supervision import AfterIdle, SupervisorStrategy
from effactor.actors._virtual import VirtualId
from effactor_interpreters.fibers.context.propagation import Propagate
from effactor_interpreters.runtime.actors.spawning import create
from effactor_interpreters.runtime.actors.virtual_actors import Activation, activations_of
from effactor_interpreters.runtime.interface.services import Services
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of


@final
class KeyedActors:
    """Actors that are found by a pair of type and key, and started without `await`.

    Unlike `VirtualActorRegistry`, it lets the library make each actor with arguments of its own.
    The system need not be shut down: if it is idle when its event loop ends, there is no warning.

    Attributes:
        services: The `Services` of the private actor system.
    """

    def __init__(
        self, strategy: SupervisorStrategy, idle: AfterIdle | None, *, propagate: Propagate
    ) -> None:
        """Make a system on the running event loop.

        Args:
            strategy: The supervisor strategy of all actors.
            idle: When virtual actors stop; None for never.
            propagate: As for `ActorSystem`.
        """
        self.services: Final = Services(ActorSystem(strategy=strategy, propagate=propagate))
        self._system = system_of(self.services.actor_system)
        self._system.bind()
        self._system.is_private = True
        self._activations = activations_of(self._system)
        self._activations.idle = idle
        # A `VirtualId` compares equal to a plain `(type, key)` tuple, so lookups can use tuples.
        self._virtual: Mapping[Any, Activation] = self._activations.active
        self._plain: dict[tuple[str, str], Cell] = {}

    def find(self, name: tuple[str, str]) -> ActorRef[Any] | None:
        """Return the running actor for a `(type, key)` pair, or None if it must be started.

        Use the ref for one message only, because the actor may stop later.
        """
        cell = self._plain.get(name)
        if cell is not None:
            return cell.ref
        activation = self._virtual.get(name)
        return None if activation is None else activation.cell.ref

    def start_virtual(
        self, name: tuple[str, str], factory: Callable[[], Actor[Any]], props: Props
    ) -> ActorRef[Any]:
        """Start a virtual actor. If it stops while messages are waiting, it is started again.

        Raises:
            ActorStopped: If the system shuts down.
        """
        # `Activation` is annotated to take a class, but any factory function works.
        kind = cast("type[Actor[Any]]", factory)
        return Activation(self._activations, VirtualId(*name), kind, props).running().ref

    def start_plain[T](
        self,
        name: tuple[str, str],
        factory: Callable[[], Actor[Any]],
        variable: ContextVar[T],
        value: T,
    ) -> ActorRef[Any]:
        """Start an actor that has no options or `on_started`, and lives as long as the system.

        This is faster than a virtual actor. In its handlers, *variable* is set to *value*.

        Raises:
            ActorStopped: If the system shuts down.
        """
        path = VirtualId(*name).path.removeprefix("/")
        cell = create(self._system, None, factory, path)
        cell.variables.run(variable.set, value)
        self._plain[name] = cell
        return cell.ref

    @property
    def waiting(self) -> int:
        """The number of messages whose handlers have not started yet."""
        queues = [activation.cell.queue for activation in self._virtual.values()]
        for_virtual = sum(queue.waiting for queue in queues if queue is not None)
        for_plain = sum(len(cell.mailbox or ()) for cell in self._plain.values())
        under_way = sum(cell.system.world.count_in_transit(cell) for cell in self._plain.values())
        return for_virtual + for_plain + under_way
