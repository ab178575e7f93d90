"""Find the actor that a ref names, for programs and timers; a virtual one is started if need be."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.actors._ref import ActorRef, binding_of
from effactor.actors._virtual import ROOT, Address
from effactor.errors import ActorStopped, HandlerFailed
from effactor_interpreters.fibers.signals import OperationFailed
from effactor_interpreters.runtime.messages.outcomes import is_declared

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System

_NO_ASK: Final = object()


def known_cell(system: System, ref: ActorRef[Any]) -> Cell | None:
    """Find the actor that a ref names, also if it has stopped; None if there is none."""
    bound: Any = binding_of(ref)
    home = getattr(bound, "system", None)
    # The actors of a private system are found through their refs only.
    if home is system or (home is not None and home.is_private):
        found: Cell = bound
        return found
    return system.find(ref)


def receiver(system: System, ref: ActorRef[Any], *, asked: object = _NO_ASK) -> Cell | None:
    """Find whom a message goes to: as `known_cell`, or a virtual actor, made if need be.

    If a program has *asked* a message, an error of the constructor is the failure of that ask.
    """
    if ref.incarnation is not None or not ref.path.startswith(ROOT):
        return known_cell(system, ref)
    bound = binding_of(ref)
    if type(bound) is Address and bound.home not in {None, system}:
        raise RuntimeError(
            f"{bound.where}: {ref.path} belongs to the system {bound.home.name!r}, but the program "
            f"runs in {system.name!r}; run it there, or write virtual({bound.cls.__name__}, ...)"
        )
    try:
        return system.activations.at(ref.path, bound)
    except Exception as error:
        if asked is _NO_ASK:
            raise
        if isinstance(error, ActorStopped) or is_declared(asked, error):
            raise OperationFailed(error) from None
        # As if `on_started` had raised it: whether it is the constructor is no matter.
        raise OperationFailed(HandlerFailed(f"/{system.name}{ref.path}", asked, error)) from None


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
