"""`EventAttempt`: one attempt at handling an event, which buffers its sends until it succeeds.

Each attempt puts a new object in the context variable `CURRENT_ATTEMPT`. So a task that is started
during an event stays tied to that event. If it were tied to later events, their failure would
discard what the task sends. After an attempt has failed, its tasks get an error when they send,
because the next attempt will send the same messages again.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextvars import ContextVar
from typing import Any, Final

from effactor.stream_agents._records.batches import Position
from effactor.topics._broker import Output
from effactor.topics._metadata import NO_METADATA, MessageMetadata
from effactor.topics._topic import Key, Topic
from effactor_interpreters.fibers.context.spans import CurrentSpan
from effactor_interpreters.fibers.context.topic_spans import in_publish_span
from effactor_interpreters.runtime.interface.services import Services

CURRENT_ATTEMPT: Final[ContextVar[EventAttempt | None]] = ContextVar(
    "effactor_handled", default=None
)
"""The current task's attempt at handling an event. Tasks that it creates inherit the attempt.

Table operations and sends read this variable to find the event that they belong to.
"""


class EventAttempt:
    """One attempt at handling an event, or a list of events from `stream.batch`.

    Agents with tables use the subclass `Changes`.

    Attributes:
        system: The app's actor system.
        group: The name of the consumer group.
        number: The consumer's sequence number for the event, or for the last event in the list.
        listed: The positions of the events in the list. Empty for a single event.
        is_tick: Whether this is an internal message that only removes expired entries.
        is_over: Whether the attempt has committed or failed.
        has_failed: Whether the attempt was rolled back.
        is_filtered: Whether `stream.filter` has dropped the event.
        outputs: The messages to publish when the event is acknowledged.
        traced_sends: In a simulation, the functions that add *outputs* to the trace.
        span: The OpenTelemetry span, or None.
    """

    listed: Sequence[Position] = ()
    traced_sends: Sequence[Callable[[], None]] = ()
    is_tick: bool = False
    has_failed: bool = False
    is_filtered: bool = False
    span: CurrentSpan | None = None

    def __init__(self, system: Services, group: str, number: int) -> None:
        """Create the attempt, and make it the current attempt of the calling task."""
        self.system: Final = system
        self.group: Final = group
        self.number: Final = number
        self.is_over: bool = False
        self.outputs: list[Output] = []
        CURRENT_ATTEMPT.set(self)

    @property
    def is_list(self) -> bool:
        """Whether this attempt covers more than one event."""
        return len(self.listed) > 1

    def check(self) -> None:
        """Raise any error that `commit` would raise now, without committing."""

    def commit(self) -> None:
        """Apply the attempt's effects. If this raises, nothing was applied.

        If `is_over` is still False afterwards, the caller must await `finish` and commit again.
        """
        self.is_over = True

    async def finish(self) -> None:
        """Do the async work needed before a commit: call `on_window_close` for closing windows."""

    def roll_back(self) -> None:
        """Mark the attempt as failed, so that none of its effects are applied."""
        self.is_over = self.has_failed = True


def active_attempt() -> EventAttempt | None:
    """Return the attempt that is in progress in the current task, or None."""
    event = CURRENT_ATTEMPT.get()
    return None if event is None or event.is_over else event


async def send(
    system: Services,
    topic: Topic[Any],
    message: Any,
    key: Key | None,
    partition: int | None = None,
    metadata: MessageMetadata = NO_METADATA,
) -> None:
    """Publish a message. Inside an agent, defer it until the current event is acknowledged.

    To forward an event with its timestamp and headers, pass `Batch._metadata_of()` as *metadata*.
    """
    if system.count_send():
        await system.let_others_run()
    broker = system.groups.broker
    event = active_attempt()
    key = topic._key_of(message, key)
    last = CURRENT_ATTEMPT.get()
    if last is not None and last.has_failed:
        what = f"nothing is sent to {topic.name}: the event that started this task has failed"
        text = f"{what}; start a lasting task with @app.task"
        system.log.warning(text)
        raise RuntimeError(text)

    def publish() -> Awaitable[object] | None:
        if event is None or event.system.groups.broker is not broker:
            waits = broker.publish(topic, message, key, None, partition, metadata)
            if system.stream_observer is not None:
                system.stream_observer.prepare_send(topic.name, message)()
            return waits
        event.outputs.append(Output(broker.prepare(topic, message, key, partition, metadata)))
        if system.stream_observer is not None:
            trace = system.stream_observer.prepare_send(topic.name, message)
            event.traced_sends = [*event.traced_sends, trace]
        return None

    tracer = system.carrier.tracer
    waits = publish() if tracer is None else in_publish_span(tracer, topic.name, publish)
    if waits is not None:
        await waits
