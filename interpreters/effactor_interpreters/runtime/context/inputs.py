"""Make messages of plain inputs, for actors that define how, such as agents."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor_interpreters.runtime.system.system import System


class Input:
    """An input for an actor that has yet to be made: only then is it known what it takes."""

    __slots__ = ("given",)

    def __init__(self, given: Any) -> None:
        self.given: Any = given

    def message_for(self, actor: object) -> Any:
        """Return the message for the actor that was made."""
        wrap = getattr(actor, "message_of", None)
        return self.given if wrap is None else wrap(self.given)

    @override
    def __repr__(self) -> str:
        return quoted(self.given)


def messages_for(system: System, target: Any, inputs: Iterable[Any]) -> Iterable[Any]:
    """Make messages of plain inputs, for a target whose class of actors says how.

    For a function that makes an actor they are `Input`s.
    """
    kind = target
    if isinstance(target, str):
        target = ActorRef.at(target)
    if target.__class__ is ActorRef:
        cell = system.find(target)
        kind = None if cell is None else type(cell.actor)
    elif not isinstance(target, type):
        return map(Input, inputs)
    wrap = getattr(kind, "message_of", None)
    return inputs if wrap is None else map(wrap, inputs)
