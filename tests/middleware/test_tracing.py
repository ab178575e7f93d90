"""`trace_messages` makes an OpenTelemetry span for each message, and for the parts of programs."""

import asyncio
import sys
import threading
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any, override

import pytest
from common import NoStock
from opentelemetry import baggage, context
from traced import Traced
from waiting import block_until, until
from worlds import World, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Middleware,
    SendOptions,
    fail,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_thread,
    gather,
    handler,
    pool,
    program,
    pure,
    race,
    virtual,
)
from effactor.actors import stash, unstash_all
from effactor.agents import AgentActor, AgentSystem
from effactor.errors import MessageDropped
from effactor.flow import agent
from effactor.interpreters import Simulation, simulate, trace_messages
from effactor.programs import step_cancelled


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
    asked = [*ORDERED, "handle Order < ask Order", "ask Order < request"]
    assert traced.tree() == [*within, *asked, "request", *ORDERED, "handle Order"]


def test_the_program_that_a_handler_returns_has_no_span_beside_its_message(world: World) -> None:
    traced = Traced()

    class Clerk(Actor[str]):
        def on_receive(self, message: str) -> object:
            return pure(message).map(str.upper)

    async def body(system: ActorSystem) -> None:
        trace_messages(system, traced.provider)
        clerk = await system.spawn(Clerk)
        await clerk.ask("tea")

    world.run(body)
    assert traced.tree() == ["handle str"]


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


@in_one_world
def test_the_type_of_an_error_is_the_full_name_of_its_class(world: World) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> None:
        with trace_messages(system, traced.provider):
            for each in fail(NoStock()), free_call(int, "x"), free_sleep(9).timeout(0.001):
                with pytest.raises((NoStock, ValueError, TimeoutError)):
                    await system.run_free(each)

    world.run(body)
    types = {span.attributes["error.type"] for span in traced.spans if span.events}
    assert types == {"common.NoStock", "ValueError", "effactor.errors.Timeout"}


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
        ("ERROR", "ValueError: no such item", 1),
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


def test_a_span_says_that_its_message_was_stashed_or_dropped(world: World) -> None:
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
    assert traced.tree() == ["handle str"] * 5 + ["stop"]
    fine = ("UNSET", None)
    expected = [("UNSET", "stashed"), fine, fine, ("ERROR", "failed"), fine, fine]
    assert [each[1:] for each in traced.outcomes()] == expected


class Reader(Actor[str]):
    @handler
    def receive(self, message: str) -> Any:
        return baggage.get_baggage(message)


@pytest.mark.parametrize("spell", [str.lower, str.title, str.upper])
def test_a_trace_continues_from_headers_and_with_its_baggage(world: World, spell: Any) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> list[Any]:
        reader = await system.spawn(Reader)
        headers = {spell("traceparent"): f"00-{1:032x}-{2:016x}-01", spell("baggage"): "user=ada"}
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
    with pytest.raises(ModuleNotFoundError, match=r"install effactor with its extra `otel`"):
        trace_messages(system)


# ---------------------------------------------------------------- programs


def traced_in(world: World, body: Any) -> Traced:
    """Run `body(system, traced)` inside of the span `request`."""
    traced = Traced()

    async def whole(system: ActorSystem) -> None:
        trace_messages(system, traced.provider)
        with traced.tracer.start_as_current_span("request"):
            await body(system, traced)

    world.run(whole)
    return traced


def test_each_branch_and_fork_has_its_own_parents(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem, traced: Traced) -> None:
        async def pay(name: str) -> None:
            await asyncio.sleep(1)
            traced.mark(name)

        @program
        def part(name: str) -> Do[None]:
            with traced.tracer.start_as_current_span(f"own {name}"):
                yield from free_sleep(1)
                yield from free_call(pay, name)

        @program
        def checkout() -> Do[None]:
            with traced.tracer.start_as_current_span("own"):
                fork = yield from part("f").fork()
                yield from gather([part(n).named(n) for n in "abc"], concurrency=2).named("all")
            yield from fork.join()
            traced.mark("last")

        await system.run_free(checkout())
        traced.mark("after")

    run = "request > run checkout"
    assert traced_in(world, body).paths() == [
        "request > after",
        f"{run} > last",
        *(f"{run} > own > all > {n} > own {n} > call pay > {n}" for n in "abc"),
        f"{run} > own > own f > call pay > f",
    ]
    assert not caplog.records  # such as OpenTelemetry's "Failed to detach context"


def test_each_attempt_has_a_span_and_only_defects_and_timeouts_are_errors(world: World) -> None:
    async def body(system: ActorSystem, _traced: Traced) -> None:
        attempts = iter([fail("sold out"), free_call(int, "x").refine(ValueError), pure(1)])
        await system.run_free(pure(0).bind(lambda _: next(attempts)).retry(2).named("retry"))
        await system.run_free(race(free_sleep(9).named("loser"), free_sleep(1)).named("race"))
        late = free_call(asyncio.sleep, 9).timeout(1).named("late")
        await system.run_free(late.exit())

    traced = traced_in(world, body)
    assert traced.outcomes() == [
        ("attempt", "UNSET", "failed"),
        ("call int", "ERROR", "raised"),
        ("attempt", "UNSET", "failed"),
        ("attempt", "UNSET", None),
        ("retry", "UNSET", None),
        ("loser", "UNSET", "interrupted"),
        ("race", "UNSET", None),
        ("call sleep", "UNSET", "interrupted"),
        ("late", "ERROR", "failed"),
        ("request", "UNSET", None),
    ]
    numbers = [(it.attributes or {}).get("effactor.attempt") for it in traced.spans[:4]]
    assert numbers == [1, None, 2, 3]


def test_a_thread_has_the_span_of_its_call_as_parent(world: World) -> None:
    async def body(system: ActorSystem, traced: Traced) -> None:
        def pay(name: str) -> None:
            traced.mark(name)

        await system.run_free(gather([free_thread(pay, n).named(n) for n in "ab"]).named("all"))

    assert traced_in(world, body).paths() == [f"request > all > {n} > call pay > {n}" for n in "ab"]


def test_the_span_of_a_thread_that_raises_has_the_error(world: World) -> None:
    async def body(system: ActorSystem, _traced: Traced) -> None:
        await system.run_free(free_thread(int, "x").exit())

    traced = traced_in(world, body)
    assert traced.outcomes()[0] == ("call int", "ERROR", "raised")
    assert [event.name for event in traced.first("call int").events] == ["exception"]


async def test_the_span_of_a_cancelled_thread_lasts_until_its_end() -> None:
    traced = Traced()
    has_begun = threading.Event()

    def pay() -> None:
        has_begun.set()
        block_until(step_cancelled)
        traced.mark("late")

    async with ActorSystem() as system:
        trace_messages(system, traced.provider)
        await system.run_free(race(free_thread(pay), free_call(until, has_begun.is_set)))
        assert ("call pay", "UNSET", "interrupted") in traced.outcomes()
        assert "late < call pay" in traced.tree()


class Sleeper(Actor[str]):
    @handler
    def sleep(self, _message: str) -> Any:
        return free_call(asyncio.sleep, 99).named("nap")


def test_the_spans_of_an_actor_that_is_stopped_at_once_end(world: World) -> None:
    async def body(system: ActorSystem, _traced: Traced) -> None:
        sleeper = await system.spawn(Sleeper)
        await sleeper.tell("sleep")
        await asyncio.sleep(1)
        await sleeper.stop("now")
        await sleeper.join()

    traced = traced_in(world, body)
    assert traced.paths() == ["request > handle str > nap > call sleep"]
    assert [each[1:] for each in traced.outcomes()[:3]] == [("UNSET", "interrupted")] * 3


# ---------------------------------------------------------------- kinds of actors


class Echo(Actor[Any]):
    async def on_started(self) -> None:
        await asyncio.sleep(0.1)

    @handler
    def text(self, message: str) -> str:
        return message

    @handler
    async def numbers(self, message: int) -> AsyncIterator[int]:
        for number in range(message):
            yield await self.context.run_free(free_call(abs, number))


def test_virtual_and_ephemeral_actors_and_streamed_replies_are_connected(world: World) -> None:
    async def body(system: ActorSystem, _traced: Traced) -> None:
        await system.run_free(free_ask(virtual(Echo, "a"), "hello").named("virtual"))
        await system.run_free(free_ask(Echo, "hello"))
        assert [each async for each in (await system.spawn(Echo)).ask_stream(2)] == [0, 1]

    assert traced_in(world, body).paths() == [
        "request > ask Echo > handle str",
        *["request > handle int > call abs"] * 2,
        "request > virtual > ask str > handle str",
    ]


def test_an_actor_that_schedules_itself_again_and_again_has_no_endless_trace(world: World) -> None:
    class Poller(Actor[int]):
        def on_receive(self, message: int) -> None:
            if message:
                self.context.schedule_once(1, message - 1)

    async def body(system: ActorSystem, _: Traced) -> None:
        await (await system.spawn(Poller)).ask(3)
        await asyncio.sleep(9)

    paths = traced_in(world, body).paths()
    assert paths == ["handle int", "handle int", "request > handle int > handle int"]


def test_an_actor_that_was_spawned_before_the_call_is_traced(world: World) -> None:
    traced = Traced()

    async def body(system: ActorSystem) -> None:
        with traced.tracer.start_as_current_span("start"):
            stock = await system.spawn(Stock)
            await stock.ask(Take("tea"))
        trace_messages(system, traced.provider)
        await stock.ask(Take("tea"))

    world.run(body)
    assert traced.paths() == ["handle Take", "start"]


class Length(AgentActor[str, int]):
    @override
    async def execute(self, input: str) -> int:
        return len(input)


async def test_a_flow_has_spans_for_its_agents() -> None:
    traced = Traced()
    async with ActorSystem() as system, AgentSystem(system) as agents:
        trace_messages(system, traced.provider)
        flow = agent(Length).map(str).flat_map(agent(Length))
        with traced.tracer.start_as_current_span("request"):
            assert await agents.run_flow(flow, "tea") == 1
    assert traced.paths() == ["request > flow > ask Length > handle Task"] * 2
    assert (traced.spans[0].attributes or {})["effactor.actor.type"] == "Length"


def test_a_simulation_is_traced_and_the_spans_of_a_crashed_actor_end() -> None:
    traced = Traced()

    def scenario(sim: Simulation) -> None:
        trace_messages(sim.system, traced.provider)
        sleeper = sim.spawn(Sleeper)
        sim.run(free_tell(sleeper, "sleep").then(free_sleep(1)).named("request"))
        sim.crash(sleeper)

    assert simulate(scenario).error is None
    assert traced.paths() == ["run request > request > handle str > nap > call sleep"]


async def test_a_run_with_an_id_continues_the_trace_of_its_starter(system: ActorSystem) -> None:
    traced = Traced()
    trace_messages(system, traced.provider)
    with traced.tracer.start_as_current_span("request"):
        await system.runs.start(free_sleep(1).named("ride"), id="r7")
    await system.runs.result("r7")
    assert traced.paths() == ["request > run ride > ride"]
    assert (traced.first("run ride").attributes or {})["effactor.run"] == "r7"
