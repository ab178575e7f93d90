"""Find the actor that a ref names, for programs and timers; a virtual one is started if need be."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, final

from effactor.actors._ref import ActorRef, Unbound, binding_of
from effactor.errors import ActorStopped, HandlerFailed
from effactor_interpreters.fibers.signals import FATAL, OperationFailed
from effactor_interpreters.runtime.messages.outcomes import is_declared

if TYPE_CHECKING:
    from effactor.actors._actor import Actor
    from effactor.actors._spawn_options import SpawnOptions
    from effactor.actors._virtual import VirtualId
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System
    from effactor_interpreters.runtime.virtual.activation import Activations


def known_cell(system: System, ref: ActorRef[Any]) -> Cell | None:
    """Find the actor that a ref names, also if it has stopped; None if there is none."""
    bound: Any = binding_of(ref)
    home = getattr(bound, "system", None)
    # The actors of a private system are found through their refs only.
    if home is system or (home is not None and home.is_private):
        found: Cell = bound
        return found
    return system.find(ref)


def receiver(system: System, ref: ActorRef[Any]) -> Cell | None:
    """Find whom a message goes to: as `known_cell`, or a virtual actor, made if need be."""
    bound = binding_of(ref)
    return bound.cell_in(system) if type(bound) is Address else known_cell(system, ref)


def tell_late(system: System, ref: ActorRef[Any], message: object) -> None:
    """Send the message of a timer, which can neither wait for room nor learn that there is none.

    If the receiver does not take it, it is a dead letter.
    """
    cell = receiver(system, ref)
    if cell is None:
        system.tell_nobody(ref, message)
        return
    try:
        cell.tell_nowait(message)
    except Exception as error:
        system.dead_letter(message, cell.full_path, str(error))


@final
class Address(Unbound):
    """The class and id of a virtual actor, for one message of a program.

    An actor's own ref names one instance, and the program may run when that is gone. Other
    interpreters see a ref of the actor's path. *where* is the function that was called, for errors.
    """

    __slots__ = ("_activations", "_cls", "_how", "_id", "_message", "_where")

    def __init__(
        self,
        activations: Activations,
        where: str,
        cls: type[Actor[Any]],
        name: VirtualId,
        message: Any,
        how: SpawnOptions,
    ) -> None:
        super().__init__(name.path)
        self._activations = activations
        self._where = where
        self._cls = cls
        self._id = name.id
        self._message = message
        self._how = how

    def ref(self) -> ActorRef[Any]:
        """Make a ref for the program."""
        return ActorRef(self.path, None, self)

    def cell_in(self, system: System) -> Cell:
        """Return the incarnation to send to, for a program of *system*; without one, make it."""
        activations, message = self._activations, self._message
        if activations.system is not system:
            raise RuntimeError(
                f"{self._where}: {self.path} belongs to the system {activations.system.name!r}, "
                f"but the program runs in {system.name!r}; run the program in "
                f"{activations.system.name!r}, or create a registry for {system.name!r}"
            )
        activation = activations.look(self._where, self._cls, self._id, self._how)
        try:
            return activation.running()
        except FATAL:
            raise
        except Exception as error:
            if self._where == "free_tell":  # it has no failures
                raise
            if isinstance(error, ActorStopped) or is_declared(message, error):
                raise OperationFailed(error) from None
            # As if `on_started` had raised it: whether it is the constructor is no matter.
            path = f"/{system.name}{self.path}"
            raise OperationFailed(HandlerFailed(path, message, error)) from None
