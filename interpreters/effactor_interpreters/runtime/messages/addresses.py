"""Find the actor that a ref names, for programs and timers; a virtual one is started if need be."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.actors._ref import ActorRef, binding_of
from effactor.actors._virtual import ROOT
from effactor.errors import ActorStopped, HandlerFailed
from effactor_interpreters.fibers.signals import OperationFailed
from effactor_interpreters.runtime.messages.outcomes import is_declared

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System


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
    if ref.incarnation is None and ref.path.startswith(ROOT):
        return system.activations.at(ref.path, binding_of(ref))
    return known_cell(system, ref)


def asked(system: System, ref: ActorRef[Any], message: object) -> Cell:
    """Find the receiver of a program's ask, or fail the ask."""
    try:
        cell = receiver(system, ref)
    except Exception as error:
        if not ref.path.startswith(ROOT):
            raise
        if isinstance(error, ActorStopped) or is_declared(message, error):
            raise OperationFailed(error) from None
        # As if `on_started` had raised it: whether it is the constructor is no matter.
        raise OperationFailed(HandlerFailed(f"/{system.name}{ref.path}", message, error)) from None
    if cell is None:
        raise OperationFailed(system.nobody(ref, message))
    return cell


def tell_late(system: System, ref: ActorRef[Any], message: object) -> None:
    """Send the message of a timer, which can neither wait for room nor learn that there is none.

    If the receiver does not take it, it is a dead letter.
    """
    try:
        cell = receiver(system, ref)
        if cell is None:
            system.tell_nobody(ref, message)
        else:
            cell.tell_nowait(message)
    except Exception as error:
        system.dead_letter(message, f"/{system.name}{ref.path}", str(error))


