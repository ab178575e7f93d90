"""OpenTelemetry spans around a program's asks, calls and publish operations."""

from typing import Any, Final

from effactor._internal.quoting import class_of
from effactor._steps.scopes import current_scope
from effactor.actors._ask_tell_stop import Ask, AskEphemeral
from effactor.programs._call import Call
from effactor.programs._names import name_of_function
from effactor.topics._operations import Publish
from effactor_interpreters.fibers.context.spans import CurrentSpan, Tracer
from effactor_interpreters.fibers.context.topic_spans import publish_span
from effactor_interpreters.fibers.context.tracing_fiber import TracingFiber
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, SUSPENDED, OperationFailed

_OPERATIONS_WITH_SPANS: Final = (Ask, AskEphemeral, Call, Publish)


def _begin_span(tracer: Tracer, operation: Any) -> CurrentSpan:
    scope = current_scope.get()
    step = None if scope is None else scope.key
    operation_class = class_of(operation)
    if operation_class is Ask:
        name = f"ask {class_of(operation.message).__name__}"
        return CurrentSpan(tracer, name, "CLIENT", actor=operation.ref.path, step=step)
    if operation_class is AskEphemeral:
        return CurrentSpan(tracer, f"ask {name_of_function(operation.actor)}", "CLIENT", step=step)
    if operation_class is Call:
        return CurrentSpan(tracer, f"call {name_of_function(operation.function)}", step=step)
    return publish_span(tracer, operation.topic.name, step=step)


def with_spans(table: dict[type[Any], Any], tracer: Tracer) -> dict[type[Any], Any]:
    """Return a copy of an interpreter's *table* that wraps asks, calls and publishes in spans."""

    def perform(operation: object, fiber: TracingFiber) -> object:
        span = _begin_span(tracer, operation)
        try:
            result = table[type(operation)](operation, fiber)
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

    return table | dict.fromkeys(_OPERATIONS_WITH_SPANS, perform)
