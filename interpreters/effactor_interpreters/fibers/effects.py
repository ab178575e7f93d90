"""Call the nearest handler for an effect of the user's own, or for an operation."""

from __future__ import annotations

from types import CoroutineType
from typing import TYPE_CHECKING, Any, NamedTuple, Never

from typing_extensions import override

from effactor.programs._errors import NoInterpreter, UnhandledEffect
from effactor.programs._operation import InternalOperation, Operation
from effactor.programs._program import AnyProgram, Program
from effactor_interpreters.fibers.outcomes import SUSPENDED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.programs._effects import Perform, Table
    from effactor_interpreters.fibers.fiber import Fiber


class HandlerLevel(NamedTuple):
    """The handlers of one `handle`, and a link to those around it."""

    handlers: Table
    outer: HandlerLevel | None


class Replacement(NamedTuple):
    """The program that a handler has returned, and the handlers for that program's effects."""

    program: AnyProgram
    handlers: HandlerLevel | None


def perform_effect(operation: Perform[Any, Any], fiber: Fiber) -> Any:
    """Perform one of the user's effects: every interpreter's table has this for `Perform`."""
    return _handled(operation.effect, fiber, _unhandled)


def _unhandled(effect: Any, _fiber: Fiber) -> Never:
    raise UnhandledEffect(effect)


class RewritingTable(dict[type[Any], Any]):
    """An interpreter's table, with the handlers asked before each operation.

    A fiber gets it at its first handler of operations, so other fibers do no work for them.
    """

    def __init__(self, table: dict[type[Any], Any]) -> None:
        super().__init__()
        self._table = table

    @override
    def get(self, key: type[Any], default: Any = None) -> Any:
        # The engine's own operations, such as the end of a scope, are not offered to handlers.
        bases = key.__mro__
        if Operation in bases and InternalOperation not in bases:
            return self._offer
        if Program in bases:
            return self._table.get(key, default)
        # Other keys are shortcuts of the interpreter, such as `AtOnce`, which would skip handlers.
        return default

    def _offer(self, operation: Operation[Any, Any], fiber: Fiber) -> Any:
        return _handled(operation, fiber, self._interpret)

    def _interpret(self, operation: Operation[Any, Any], fiber: Fiber) -> Any:
        perform = self._table.get(type(operation))
        if perform is None:
            raise NoInterpreter(operation.describe(), fiber.owner.description)
        return perform(operation, fiber)


def _handled(effect: Any, fiber: Fiber, otherwise: Callable[[Any, Fiber], Any]) -> Any:
    """Call the nearest handler of an effect or operation, or else *otherwise*.

    The nearest handler's result is the effect's. If that is a program, the fiber evaluates it
    instead, and what it performs itself is left to the handlers further out.
    """
    level = fiber.effects
    while level is not None:
        for cls, function in level.handlers:
            if isinstance(effect, cls):
                answer = function(effect)
                if isinstance(answer, Program):
                    fiber.replacement = Replacement(answer, level.outer)
                    return SUSPENDED
                if type(answer) is CoroutineType:
                    raise _asynchronous(effect, answer)
                return answer
        level = level.outer
    return otherwise(effect, fiber)


def _asynchronous(effect: object, answer: Any) -> TypeError:
    """Make the error for a handler that returns a coroutine."""
    answer.close()  # it is never awaited
    return TypeError(
        f"the handler of {type(effect).__name__} must return a value or a Program, got the "
        f"coroutine {answer.__qualname__}(...); return free_call(function, effect)"
    )
