"""The spans of OpenTelemetry around the asks, calls and publications of a program."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import class_of
from effactor.programs._call import Call, current_key
from effactor.programs._names import name_of_function
from effactor.programs._sending import Ask, AskEphemeral
from effactor.topics._operations import Publish
from effactor_interpreters.fibers.context_propagation import CarryingFiber
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, SUSPENDED, OperationFailed
from effactor_interpreters.fibers.spans import CurrentSpan

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.spans import Tracer


_SPANNED: Final[dict[type[Any], Callable[[Any], tuple[str, str]]]] = {
    Ask: lambda it: (f"ask {class_of(it.message).__name__}", "CLIENT"),
    AskEphemeral: lambda it: (f"ask {name_of_function(it.actor)}", "CLIENT"),
    Call: lambda it: (f"call {name_of_function(it.function)}", "INTERNAL"),
    Publish: lambda it: (f"publish {it.topic.name}", "PRODUCER"),
}


def with_spans(table: dict[type[Any], Any], tracer: Tracer) -> dict[type[Any], Any]:
    """Return a table whose asks, calls and publications have spans."""

    def perform(operation: Any, fiber: CarryingFiber) -> Any:
        actor = operation.ref.path if (kind := class_of(operation)) is Ask else None
        span = CurrentSpan(tracer, *_SPANNED[kind](operation), actor=actor, step=current_key.get())
        try:
            result = table[kind](operation, fiber)
        except OperationFailed as failure:
            span.end(FAILURE, failure.error)
            raise
        except BaseException as defect:
            span.end(DEFECT, defect)
            raise
        if result is SUSPENDED:
            fiber.span = span
        else:
            span.end()
        return result

    return table | dict.fromkeys(_SPANNED, perform)
