"""The log of an engine as JSON, and its spans through OpenTelemetry."""

import json
import logging
from typing import Any

import pytest
from compat.autogen.agents import ONE, Fail, Note, Quick, Recorder, run
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind
from worlds import World, in_one_of_each

from effactor.compat.autogen import (
    EVENT_LOGGER_NAME,
    AgentConstructionExceptionEvent,
    AgentId,
    LocalAgentEngine,
    MessageChannel,
    MessageEvent,
    MessageHandlerExceptionEvent,
    MessageSerializer,
    TopicSubscription,
)

pytestmark = in_one_of_each

NEWS = MessageChannel("news", "k")


def logged(caplog: pytest.LogCaptureFixture) -> list[dict[str, str | None]]:
    records = (record for record in caplog.records if record.name == EVENT_LOGGER_NAME)
    return [json.loads(record.getMessage()) for record in records]


async def talk(kind: type[Quick], **options: Any) -> None:
    """Send a message, and publish one."""
    engine = LocalAgentEngine(**options)
    await kind.register(engine, "one", lambda: kind([]))
    await engine.subscribe(TopicSubscription("news", "one"))
    engine.start()
    await engine.send_message(Note("a"), ONE, sender=AgentId("two", "k"))
    await engine.publish_message(Note("b"), NEWS)
    await engine.stop_when_idle()


def test_the_log_tells_of_each_message(world: World, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, EVENT_LOGGER_NAME)
    run(world, lambda: talk(Recorder))
    assert isinstance(caplog.records[0].msg, MessageEvent)
    fields = ("kind", "delivery_stage", "payload", "sender", "receiver", "type")
    assert [tuple(record[name] for name in fields) for record in logged(caplog)] == [
        (f"MessageKind.{kind}", f"DeliveryStage.{stage}", payload, sender, receiver, "Message")
        for kind, stage, payload, sender, receiver in (
            ("DIRECT", "SEND", '{"text": "a"}', "two/k", "one/default"),
            ("DIRECT", "DELIVER", '{"text": "a"}', "two/k", "one/default"),
            ("RESPOND", "SEND", '"A"', "one/default", "two/k"),
            ("RESPOND", "DELIVER", '"A"', "one/default", "two/k"),
            ("PUBLISH", "SEND", '{"text": "b"}', None, "news/k"),
            ("PUBLISH", "DELIVER", '{"text": "b"}', None, "one/k"),
        )
    ]


def test_the_log_tells_of_failures(world: World, caplog: pytest.LogCaptureFixture) -> None:
    def broken() -> Recorder:
        msg = "no connection"
        raise OSError(msg)

    async def body() -> None:
        engine = LocalAgentEngine()
        await Recorder.register(engine, "one", lambda: Recorder([]))
        await Recorder.register(engine, "two", broken)
        engine.start()
        with pytest.raises(ValueError, match="one/default"):
            await engine.send_message(Fail(), ONE)
        with pytest.raises(OSError, match="no connection"):
            await engine.get("two", lazy=False)
        await engine.stop()

    caplog.set_level(logging.INFO, EVENT_LOGGER_NAME)
    run(world, body)
    told = logged(caplog)
    kinds = [type(record.msg) for record in caplog.records if record.name == EVENT_LOGGER_NAME]
    assert kinds[-2:] == [MessageHandlerExceptionEvent, AgentConstructionExceptionEvent]
    assert told[-2:] == [
        {
            "payload": '{"error": "ValueError"}',
            "handling_agent": "one/default",
            "exception": "ValueError: one/default",
            "type": "MessageHandlerException",
        },
        {
            "agent_id": "two/default",
            "exception": "OSError: no connection",
            "type": "AgentConstructionException",
        },
    ]


class Short:
    """Writes notes, but none that is empty."""

    type_name = "Note"

    def serialize(self, message: Note) -> bytes:
        return message.text[:1].encode() or bytes(-1)


def test_a_class_has_one_serializer_for_the_log(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body() -> None:
        engine = LocalAgentEngine()
        await Recorder.register(engine, "one", lambda: Recorder([]))
        short: MessageSerializer[Note] = Short()
        engine.register_msg_serializer(short)
        engine.register_msg_serializer([short])
        with pytest.raises(ValueError, match="'Note' already has a serializer"):
            engine.register_msg_serializer(Short())
        engine.start()
        for text in ("long", ""):
            await engine.send_message(Note(text), ONE)
        await engine.stop()

    caplog.set_level(logging.INFO, EVENT_LOGGER_NAME)
    run(world, body)
    told = logged(caplog)
    assert [record["payload"] for record in told if record["kind"] == "MessageKind.DIRECT"] == [
        "l",
        "l",
        "Message could not be serialized",
        "Message could not be serialized",
    ]


@pytest.mark.parametrize("kind", [Recorder, Quick])
def test_spans_follow_each_message(world: World, kind: type[Quick]) -> None:
    exporter = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    run(world, lambda: talk(kind, tracer_provider=provider))
    spans = exporter.get_finished_spans()
    by_id = {span.context.span_id: span for span in spans if span.context is not None}

    def told(span: ReadableSpan) -> tuple[Any, ...]:
        parent = None if span.parent is None else by_id[span.parent.span_id].name.split()[1]
        attributes = dict(span.attributes or {})
        kind = attributes["messaging.message.type"]
        return span.name, span.kind, parent, attributes["messaging.operation"], kind

    producer = SpanKind.PRODUCER
    consumer = SpanKind.CONSUMER
    assert sorted(map(told, spans), key=str) == sorted(
        [
            ("effactor create one.(default)-A", producer, None, "create", "Note"),
            ("effactor send one.(default)-A", producer, "create", "publish", "Note"),
            ("effactor process one.(default)-A", consumer, "send", "process", "Note"),
            ("effactor ack two.(k)-A", consumer, "create", "receive", "str"),
            ("effactor create news.(k)-T", producer, None, "create", "Note"),
            ("effactor publish news.(k)-T", producer, "create", "publish", "Note"),
            ("effactor process one.(k)-A", consumer, "publish", "process", "Note"),
        ],
        key=str,
    )
    assert len({span.context.trace_id for span in spans if span.context is not None}) == 2
