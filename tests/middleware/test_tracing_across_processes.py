"""A trace continues through brokers, hosts and durable runs."""

import asyncio
import io
import subprocess
import sys
from collections.abc import Callable
from contextvars import ContextVar
from pathlib import Path
from typing import Any
from unittest.mock import ANY

import pytest
from kafka_servers import new_name
from lives import simulated
from opentelemetry import trace
from opentelemetry.sdk.trace import ReadableSpan
from opentelemetry.trace import SpanKind
from redis_servers import RedisServer
from temporal_servers import replay
from traced import Traced
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    free_call,
    free_wait_for_signal,
    gather,
    handler,
    program,
)
from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.durable import Durable
from effactor.interpreters import trace_messages
from effactor.redis import RedisMailbox
from effactor.stream_agents import App
from effactor.topics import Subscription, free_publish, free_subscribe, topic

BROKERS = ["memory", pytest.param("kafka", marks=pytest.mark.process)]


@pytest.fixture(params=BROKERS)
def connect(request: pytest.FixtureRequest) -> Callable[[], Any]:
    if request.param == "memory":
        shared = MemoryBroker()
        return lambda: shared
    server = request.getfixturevalue(f"{request.param}_server")
    return lambda: KafkaBroker(server.address)


async def test_subscribers_and_stream_agents_continue_the_trace(connect: Callable[[], Any]) -> None:
    traced = Traced()
    name = new_name()
    headers = list[Any]()
    broker = connect()
    app = App(name, broker=connect(), on_system=lambda it: trace_messages(it, traced.provider))
    orders = app.topic(f"{name}-orders", value_type=str)
    bills = app.topic(f"{name}-bills", value_type=str)

    @app.agent(orders)
    async def bill(stream: Any) -> None:
        async for order in stream.map(str.upper):
            traced.mark(order)
            await bills.send(value=order)

    class Clerk(Actor[str]):
        def subscriptions(self) -> Any:
            return [Subscription(topic(f"{name}-bills", str), group="clerks")]

        @handler
        def file(self, message: str) -> None:
            traced.mark(f"filed {message}")
            headers.append(self.context.message.headers.get("traceparent"))

    async with ActorSystem("clerks", broker=broker) as system, app:
        trace_messages(system, traced.provider)
        await system.spawn(Clerk)
        await broker.start()  # the group exists after it
        for order in "ab":
            with traced.tracer.start_as_current_span(f"request {order}"):
                await orders.send(value=order)
        await until(lambda: len(headers) == 2)
    assert traced.paths() == [
        f"request {order} > publish {name}-orders > process {name}-orders > {leaf}{order.upper()}"
        for order in "ab"
        for leaf in ("", f"publish {name}-bills > process {name}-bills > filed ")
    ]
    assert all(headers) or isinstance(broker, MemoryBroker)
    systems: dict[object, str] = {
        MemoryBroker: "effactor",
        KafkaBroker: "kafka",
    }
    for destination, group in (f"{name}-orders", bill.group), (f"{name}-bills", "clerks"):
        common = {"system": systems[type(broker)], "destination.name": destination}
        publish = traced.first(f"publish {destination}")
        assert publish.kind is SpanKind.PRODUCER
        assert messaging(publish) == common | {
            "operation.name": "publish",
            "operation.type": "send",
        }
        process = traced.first(f"process {destination}")
        assert process.kind is SpanKind.CONSUMER
        assert traced.links(process) == [publish.name]
        assert messaging(process) == common | {
            "operation.name": "process",
            "operation.type": "process",
            "consumer.group.name": group,
            "destination.partition.id": ANY,
            "message.id": ANY,
        }
    assert not traced.first("filed A").attributes


def messaging(span: ReadableSpan) -> dict[str, object]:
    attributes = (span.attributes or {}).items()
    prefix = "messaging."
    return {key.removeprefix(prefix): it for key, it in attributes if key.startswith(prefix)}


@simulated
async def test_a_trace_continues_in_each_system_of_a_broker_on_postgres() -> None:
    traced = Traced()
    news = topic("news", str)
    url = "postgresql://db/shop"

    class Reader(Actor[str]):
        @handler(topic=news)
        def read(self, message: str) -> None:
            traced.mark(message)

    async with ActorSystem(broker=url) as first, ActorSystem(broker=url) as second:
        for system in first, second:
            trace_messages(system, traced.provider)
            await system.spawn(Reader)
        await first.publish(news, "a")
        await until(lambda: [span.name for span in traced.spans].count("a") == 2)
    assert traced.paths() == ["publish news > process news > a"] * 2


async def test_a_subscriber_without_a_group_processes_what_a_program_or_a_system_publishes() -> (
    None
):
    traced = Traced()
    news = topic("news", str)

    class Reader(Actor[str]):
        @handler
        def read(self, message: str) -> None:
            traced.mark(message)

    async with ActorSystem() as system:
        trace_messages(system, traced.provider)
        await system.run_free(free_subscribe(news, await system.spawn(Reader)))
        await system.publish(news, "a")
        await system.run_free(free_publish(news, "b"))
    assert traced.paths() == ["publish news > process news > a", "publish news > process news > b"]
    assert {messaging(span)["destination.name"] for span in traced.spans if span.name[1:]} == {
        "news"
    }


async def test_the_span_of_a_list_of_events_is_linked_to_each_publication() -> None:
    traced = Traced()
    app = App("shop", on_system=lambda system: trace_messages(system, traced.provider))
    orders = app.topic("orders", value_type=int)
    lists: list[list[int]] = []

    @app.agent(orders)
    async def bill(stream: Any) -> None:
        async for numbers in stream.take(3, within=100):
            lists.append(numbers)  # noqa: PERF401

    async with app:
        for number in range(3):
            await orders.send(key="one partition", value=number)
        await until(lambda: lists)
    process = traced.first("process orders")
    assert traced.links(process) == ["publish orders"] * 3
    assert messaging(process)["batch.message_count"] == 3


class Echo(Actor[str]):
    @handler
    def echo(self, message: str) -> str:
        return message


async def test_asks_through_redis_continue_the_trace(redis_server: RedisServer) -> None:
    traced = Traced()
    async with ActorSystem("web") as web, ActorSystem("shop") as shop:
        trace_messages(web, traced.provider)
        trace_messages(shop, traced.provider)
        mailbox = RedisMailbox(redis_server.url, new_name())
        stored = await shop.spawn(Echo, mailbox=mailbox)
        far = await web.get_actor(mailbox.address)
        with traced.tracer.start_as_current_span("far"):
            await far.ask("hello")
        with traced.tracer.start_as_current_span("stored"):
            await stored.tell("hello")
        await until(lambda: len(traced.spans) == 4)
    assert traced.paths() == ["far > handle str", "stored > handle str"]


HOSTED = """
import asyncio
from opentelemetry import trace
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider
from effactor import Actor, ActorRef, ActorSystem, handler
from effactor.interpreters import trace_messages
from effactor.topics import topic

class Printer(SpanProcessor):
    def on_end(self, span):
        print(span.context.span_id, span.parent and span.parent.span_id, span.name, flush=True)

trace.set_tracer_provider(provider := TracerProvider())
provider.add_span_processor(Printer())
NEWS = topic("news", float)

class Home(Actor[int | float]):
    @handler
    def asked(self, message: int) -> None: ...
    @handler(topic=NEWS)
    def published(self, message: float) -> None: ...

class Far(Actor[ActorRef]):
    @handler
    async def work(self, home: ActorRef) -> None:
        with trace.get_tracer("test").start_as_current_span("own"):
            await self.context.system.publish(NEWS, 1.0)
            await home.ask(1)

async def main():
    async with ActorSystem() as system:
        home, far = await system.spawn(Home), await system.spawn(Far, dispatcher="process")
        trace_messages(system)
        with trace.get_tracer("test").start_as_current_span("request"):
            await far.ask(home)

if __name__ == "__main__":
    asyncio.run(main())
"""


@pytest.mark.process
def test_the_trace_goes_to_a_host_and_back(tmp_path: Path) -> None:
    script = tmp_path / "script.py"
    script.write_text(HOSTED)
    printed = subprocess.check_output([sys.executable, script], text=True, timeout=120)
    rows = [line.split(" ", 2) for line in printed.splitlines()]
    names = {number: name for number, _, name in rows}
    assert sorted((name, names.get(parent)) for _, parent, name in rows) == [
        ("handle ActorRef", "request"),
        ("handle int", "own"),
        ("own", "handle ActorRef"),
        ("process news", "publish news"),
        ("publish news", "own"),
        ("request", None),
    ]


REQUEST: ContextVar[str] = ContextVar("request", default="unset")


def reserve() -> str:
    return REQUEST.get()


def charge() -> bool:
    return trace.get_current_span().is_recording()


@program
def checkout() -> Do[Any]:
    request = yield from free_call(reserve).retry(1).named("before")
    yield from free_wait_for_signal("approved")
    return request, (yield from gather([free_call(charge)]).named("after"))


@pytest.mark.parametrize("engine", ["sqlite", pytest.param("temporal", marks=pytest.mark.process)])
async def test_a_resumed_run_continues_its_trace_and_its_replay_makes_no_spans(
    engine: str, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    traced = Traced()
    run = new_name()
    where = str(tmp_path / "shop.db")
    if engine == "temporal":
        where = request.getfixturevalue("temporal_server").new_url()
    async with ActorSystem(propagate=[REQUEST]) as system:
        trace_messages(system, traced.provider)
        async with Durable(system, where, [checkout]) as durable:
            REQUEST.set("r-1")
            with traced.tracer.start_as_current_span("request"):
                await durable.start(checkout(), id=run)
            await until(lambda: any(span.name == "before" for span in traced.spans))
            while "signal" not in str((await durable.status(run)).waits):  # noqa: ASYNC110
                await asyncio.sleep(0.01)
            text = io.StringIO()
            system.dump(text)
            assert f"the run {run!r} waits for signal approved for " in text.getvalue()
    assert ("run checkout", "UNSET", "abandoned") in traced.outcomes()
    REQUEST.set("unset")
    async with ActorSystem() as system:
        trace_messages(system, traced.provider)
        async with Durable(system, where, [checkout]) as durable:
            await durable.signal(run, "approved")
            seen, is_recording = await durable.run(checkout(), id=run)
            assert await durable.check() == {}
    if engine == "temporal":
        await replay(where, [run])
    assert seen == ("r-1" if engine == "sqlite" else "unset")
    assert is_recording == [True]
    assert traced.paths() == [
        "request > start checkout > after > call charge",
        "request > start checkout > run checkout > before > attempt > call reserve",
        "signal approved",
        "start checkout",  # of the call that has joined the run
    ]
