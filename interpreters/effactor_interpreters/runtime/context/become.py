"""`become` and `unbecome`: change which handlers take an actor's messages."""

from __future__ import annotations

import types
from typing import TYPE_CHECKING, Any, Final

from effactor.actors._actor import Actor
from effactor.actors._become import becoming, names_of
from effactor.programs._mailbox import Become, Unbecome
from effactor_interpreters.runtime.scheduling.run import actor_of
from effactor_interpreters.runtime.scheduling.states import RUNNING
from effactor_interpreters.runtime.scheduling.thread_check import check_here

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._behavior import Behavior
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell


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
