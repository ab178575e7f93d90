"""`trace_messages` makes an OpenTelemetry span for each message that is handled."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from typing import Any

import pytest
from common import NoStock
from opentelemetry import baggage, context
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from worlds import World, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Message,
    Middleware,
    SendOptions,
    free_ask,
    handler,
    pool,
)
from effactor.errors import MessageDropped
from effactor.interpreters import trace_messages
from effactor.programs import stash, unstash_all


class Traced:
    """A tracer provider, and the spans that it made."""

    def __init__(self) -> None:
        self._spans = InMemorySpanExporter()
        self.provider = TracerProvider()
        self.provider.add_span_processor(SimpleSpanProcessor(self._spans))
        self.tracer = self.provider.get_tracer("test")

    def tree(self) -> list[str]:
        """Return `name of the span < name of its parent`, in the order of their ends."""
        done = self._spans.get_finished_spans()
        names = {span.context.span_id: span.name for span in done if span.context is not None}
        return [
            span.name + (f" < {names.get(span.parent.span_id, 'another')}" if span.parent else "")
            for span in done
        ]

    def statuses(self) -> list[tuple[str, str | None, int]]:
        """Return the status of each span, and how many exceptions it has."""
        done = self._spans.get_finished_spans()
        return [(s.status.status_code.name, s.status.description, len(s.events)) for s in done]


@dataclass(frozen=True)
class Take(Message[int, NoStock]):
    item: str


@dataclass(frozen=True)
class Order(Message[int]):
    item: str


class Stock(Actor[Take]):
    @handler
    def take(self, message: Take) -> int:
        if message.item == "":
            raise NoStock
        if message.item == "?":
            msg = "no such item"
            raise ValueError(msg)
        return 1


class Shop(Actor[Order]):
    def __init__(self, stock: ActorRef[Take], traced: Traced) -> None:
        self.stock = stock
        self.traced = traced

    @handler
    async def order(self, message: Order) -> int:
        with self.traced.tracer.start_as_current_span("look up the price"):
            await asyncio.sleep(0.1)
        return await self.stock.ask(Take(message.item))


async def shop_of(system: ActorSystem, traced: Traced) -> ActorRef[Order]:
    stock = await system.spawn(pool(Stock, 2), "stock")
    return await system.spawn(lambda: Shop(stock, traced), "shop")


ORDERED = ["look up the price < handle Order", "handle Take < handle Order"]


def test_a_span_has_that_of_its_sender_as_parent(world: World) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> None:
        trace_messages(system, traced.provider)
        shop = await shop_of(system, traced)
        with traced.tracer.start_as_current_span("request"):
            await shop.ask(Order("tea"))
            await system.run_free(free_ask(shop, Order("tea")))
        await shop.ask(Order("tea"))

    world.run(body)
    within = [*ORDERED, "handle Order < request"]
    assert traced.tree() == [*within, *within, "request", *ORDERED, "handle Order"]


def test_concurrent_messages_have_their_own_parents(world: World) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> None:
        trace_messages(system, traced.provider)
        shop = await shop_of(system, traced)

        async def request(number: int) -> None:
            with traced.tracer.start_as_current_span(f"request {number}"):
                await shop.ask(Order("tea"))

        await asyncio.gather(*(request(number) for number in range(3)))

    world.run(body)
    orders = sorted(line for line in traced.tree() if line.startswith("handle Order"))
    assert orders == [f"handle Order < request {number}" for number in range(3)]


def test_a_failure_is_an_error_unless_the_message_declares_it(world: World) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> None:
        trace_messages(system, traced.provider)
        stock = await system.spawn(Stock)
        for item in ("", "?", "tea"):
            await asyncio.gather(stock.ask(Take(item)), return_exceptions=True)

    world.run(body)
    assert traced.statuses() == [
        ("UNSET", None, 1),
        ("ERROR", "no such item", 1),
        ("UNSET", None, 0),
    ]


class Later(Actor[str]):
    """Stashes what comes before `open`, and says which span is current when it stops."""

    def __init__(self, traced: Traced) -> None:
        self.traced = traced
        self.is_open = False

    @handler
    def receive(self, message: str) -> Any:
        if message == "open":
            self.is_open = True
            return unstash_all()
        return message if self.is_open else stash()

    def on_stopped(self) -> None:
        self.traced.tracer.start_span("stop").end()


class Strict(Middleware):
    async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
        return ctx.drop("no") if message == "bad" else await next_fn(ctx, message)


def test_a_message_has_one_span_also_if_it_was_stashed_or_dropped(world: World) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> None:
        trace_messages(system, traced.provider)
        later = await system.spawn(lambda: Later(traced), middlewares=[Strict()])
        asked = later.ask_nowait("early")
        await asyncio.sleep(1)
        await later.ask("open")
        assert await asked == "early"
        with pytest.raises(MessageDropped):
            await later.ask("bad")
        await later.ask("good")
        await later.stop()
        await later.join()

    world.run(body)
    assert traced.tree() == ["handle str"] * 4 + ["stop"]
    assert [status == "ERROR" for status, *_ in traced.statuses()] == [False, False, True] + [
        False
    ] * 2


class Reader(Actor[str]):
    @handler
    def receive(self, message: str) -> Any:
        return baggage.get_baggage(message)


def test_a_trace_goes_on_from_headers_and_with_its_baggage(world: World) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> list[Any]:
        reader = await system.spawn(Reader)
        headers = {"traceparent": f"00-{1:032x}-{2:016x}-01", "baggage": "user=ada"}
        with trace_messages(system, traced.provider):
            first = await reader.ask("user", options=SendOptions(headers=headers))
            token = context.attach(baggage.set_baggage("user", "bob"))
            second = await reader.ask("user")
            context.detach(token)
            third = await reader.ask("user")
        return [first, second, third, await reader.ask("user")]

    assert world.run(body) == ["ada", "bob", None, None]
    assert traced.tree() == ["handle str < another", "handle str", "handle str"]


@in_one_world
async def test_what_cannot_be_traced_is_refused(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    given: Any = "shop"
    with pytest.raises(TypeError, match="system must be an ActorSystem, got 'shop'"):
        trace_messages(given)
    monkeypatch.setitem(sys.modules, "opentelemetry.trace", None)
    with pytest.raises(ModuleNotFoundError, match=r"pip install 'effactor\[otel\]'"):
        trace_messages(system)
