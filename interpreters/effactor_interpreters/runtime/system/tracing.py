"""`trace_messages`: switch on OpenTelemetry. `fibers/context/propagation.py` has the design."""

from importlib import import_module
from typing import TYPE_CHECKING

from effactor._internal.arguments import check_type
from effactor._internal.lazy import lazy_module
from effactor_interpreters.fibers.context.spans import Tracer
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.system.event_stream import EventListener
from effactor_interpreters.runtime.topics.system_topics import Topics

if TYPE_CHECKING:
    from effactor._internal import extra_types as otel_metrics
    from effactor._internal import extra_types as otel_trace
else:
    otel_metrics = lazy_module("opentelemetry.metrics")
    otel_trace = lazy_module("opentelemetry.trace")


def trace_messages(
    system: ActorSystem,
    tracer_provider: otel_trace.TracerProvider | None = None,
    *,
    meter_provider: otel_metrics.MeterProvider | None = None,
) -> EventListener:
    """Make OpenTelemetry spans and metrics for a system, from now on.

    A span is the current one while its code runs. Its parent is the span that was current where the
    message was sent or the program was run; or the span in the message's header `traceparent`.

    The attributes are `effactor.actor` and `effactor.sender` (paths), `effactor.actor.type` (the
    class), `effactor.seconds_waited` (in the mailbox), `effactor.attempt` (from 1), `effactor.step`
    (the `step_key()`), `error.type`, and `effactor.outcome`: "failed", "raised", "interrupted",
    "stashed", or "abandoned" if the program will not continue in this process. A success has none.
    The spans of starts, of signals and of `system.runs` have `effactor.run`, and the spans of
    topics have `messaging.*`.

    After a failure or a defect, `error.type` is the full name of the class, such as
    "shop.CardDeclined". A built-in class has no module. The span of a `free_call` that raises
    always has the status ERROR, because `refine` comes after the call.

    A trace continues in these ways:

    - On a topic, the span "process orders" is linked to the span "publish orders" of each message
      that it handles, and is a child of the last of them. A loop over `system.messages()` does not
      continue a trace.
    - The message of `schedule_once` continues the trace in which you set the timer, unless that
      trace itself came from a timer.
    - A child run continues its parent's trace. `Again` begins a new trace, which is linked to the
      old one. Each round has its own trace, which is linked to the signals that it reads.
    - A signal has a span in its sender's trace. The steps after the wait are linked to that span,
      until the next signal.
    - The name of the header `traceparent` is read in any letter case: in a Kafka record's headers,
      or among the headers in the field `options` of a `RedisMailbox`.

    Args:
        system: The actor system; for an `AgentSystem`, its `actor_system`.
        tracer_provider: Makes the tracer; None for OpenTelemetry's global one.
        meter_provider: Makes the meter; None for OpenTelemetry's global one. The page "Metrics
            and alerts" of the manual lists the metrics.

    Returns:
        The listener. Its `cancel` ends spans and metrics; `with` ends them, too.

    Raises:
        ModuleNotFoundError: If the OpenTelemetry API is not installed.
        RuntimeError: In another thread or event loop than the system's.
    """
    check_type("trace_messages", "system", system, ActorSystem, "an ActorSystem")
    inner = system_of(system)
    topics = inner.parts.get(Topics)
    tracer = Tracer(tracer_provider, topics.messaging_system)
    check_on_loop(inner, "trace_messages")
    module = import_module("effactor_interpreters.runtime.system.metrics")  # see `extra_types`
    metrics = module.Metrics(inner, meter_provider)
    inner.trace_with(tracer)
    subscriptions = topics.subscriptions
    # Pass the tracer to a broker that is already connected. A later broker gets it on connecting.
    if subscriptions is not None:
        subscriptions.broker.carrier = inner.carrier
    listener: EventListener = metrics.listener
    return listener
