"""`EventAttempt`: the event that a task handles, and what waits for its success.

Each event has an object of its own in the context variable `HANDLED`. So a task that the event
starts knows this event, and not a later one, whose failure would discard what the task sends.
After a failed attempt, its tasks get an error when they send: the next attempt sends the same
again.
"""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final

from effactor.topics._broker import Output
from effactor.topics._metadata import NO_METADATA, MessageMetadata
from effactor_interpreters.fibers.topic_spans import in_publish_span

if TYPE_CHECKING:
    from collections.abc import Awaitable, Sequence

    from effactor.stream_agents._records.batches import Position
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.fibers.spans import CurrentSpan
    from effactor_interpreters.runtime.interface.services import Services


HANDLED: Final[ContextVar[EventAttempt | None]] = ContextVar("effactor_handled", default=None)
"""The latest unit that this task has received, or the one within which it was started.

Each attempt sets it. Tables and sends read it, to find the attempt that they belong to.
"""


class EventAttempt:
    """One attempt at a unit: an event or a list of them. If it may use tables, it is a `Changes`.

    Attributes:
        system: That of its app.
        group: The group of the consumer that has taken it.
        number: That of its last event in that consumer.
        listed: Where the events of its list are; empty if it is no list.
        is_over: Whether it has counted or failed.
        has_failed: Whether it was forgotten.
        is_filtered: Whether a step has left it out.
        outputs: What is published with its acknowledgement.
        span: Its span of OpenTelemetry, or None.
    """

    listed: Sequence[Position] = ()
    has_failed: bool = False
    is_filtered: bool = False
    span: CurrentSpan | None = None

    def __init__(self, system: Services, group: str, number: int) -> None:
        """From now on, this task handles it."""
        self.system: Final = system
        self.group: Final = group
        self.number: Final = number
        self.is_over: bool = False
        self.outputs: list[Output] = []
        HANDLED.set(self)

    @property
    def is_list(self) -> bool:
        """Whether it stands for several events."""
        return len(self.listed) > 1

    def check(self) -> None:
        """Raise what `count` would raise now."""

    def count(self) -> None:
        """Let it take effect. If this raises, nothing has; if it is not over, `finish` it."""
        self.is_over = True

    async def finish(self) -> None:
        """Do what is left of it after the agent's function: report the windows that it closes."""

    def forget(self) -> None:
        """Let nothing of it take effect."""
        self.is_over = self.has_failed = True


def agents_event() -> EventAttempt | None:
    """Return the event of an agent that this task handles; None if it handles none."""
    event = HANDLED.get()
    return None if event is None or event.is_over else event


async def send(
    system: Services,
    topic: Topic[Any],
    message: Any,
    key: Key | None,
    partition: int | None = None,
    metadata: MessageMetadata = NO_METADATA,
) -> None:
    """Publish with the acknowledgement of the agent's event that this task handles, or else now.

    To send an event on with its timestamp and its headers, pass the result of `Batch.metadata_of`.
    """
    if system.count_send():
        await system.let_others_run()
    broker = system.groups.broker
    event = agents_event()
    key = topic.key_of(message, key)
    last = HANDLED.get()
    if last is not None and last.has_failed:
        what = f"nothing is sent to {topic.name}: the event that started this task has failed"
        text = f"{what}; start a lasting task with @app.task"
        system.log.warning(text)
        raise RuntimeError(text)

    def publish() -> Awaitable[object] | None:
        if event is None or event.system.groups.broker is not broker:
            return broker.publish(topic, message, key, None, partition, metadata)
        event.outputs.append(Output(broker.prepare(topic, message, key, partition, metadata)))
        return None

    tracer = system.carrier.tracer
    waits = publish() if tracer is None else in_publish_span(tracer, topic.name, publish)
    if waits is not None:
        await waits
