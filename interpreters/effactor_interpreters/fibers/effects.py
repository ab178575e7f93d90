"""Call the nearest handler for an effect of the user's own, or for an operation."""

from __future__ import annotations

from types import CoroutineType
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor.errors import NoInterpreter, UnhandledEffect
from effactor.programs._operation import InternalOperation, Operation
from effactor.programs._program import Program
from effactor_interpreters.fibers.outcomes import SUSPENDED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.programs._effects import Perform
    from effactor_interpreters.fibers.fiber import Fiber


def perform_effect(operation: Perform[Any, Any], fiber: Fiber) -> Any:
    """Perform one of the user's effects: every interpreter's table has this for `Perform`."""
    return _handled(operation.effect, fiber, _unhandled)


def _unhandled(effect: Any, _fiber: Fiber) -> Any:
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
        bases = key.__mro__
        if Operation in bases and InternalOperation not in bases:
            return self._offer
        # Without the interpreter's shortcuts, which are no programs and would pass the handlers by.
        return self._table.get(key, default) if Program in bases else default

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
        table, level = level
        for cls, function in table:
            if isinstance(effect, cls):
                answer = function(effect)
                if isinstance(answer, Program):
                    fiber.instead = (answer, level)
                    return SUSPENDED
                if type(answer) is CoroutineType:
                    raise _asynchronous(effect, answer)
                return answer
    return otherwise(effect, fiber)


def _asynchronous(effect: Any, answer: Any) -> TypeError:
    """Make the error for a handler that returns a coroutine."""
    answer.close()  # it is never awaited
    return TypeError(
        f"the handler of {type(effect).__name__} must return a value or a Program, got the "
        f"coroutine {answer.__qualname__}(...); return free_call(function, effect)"
    )
