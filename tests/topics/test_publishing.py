"""Publishing to actors and loops that have subscribed, live and simulated."""

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from itertools import chain
from typing import Any

import pytest
from worlds import World, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    FailedWith,
    MemoryMailbox,
    Message,
    Succeeded,
    handler,
    pool,
    program,
)
from effactor.actors import Directive, OneForOneStrategy
from effactor.brokers import MemoryBroker
from effactor.errors import ActorStopped, HandlerFailed, MessageDropped
from effactor.topics import (
    Prefix,
    Subscription,
    Topic,
    free_publish,
    free_publish_gather,
    free_subscribe,
    free_unsubscribe,
    topic,
)
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics import subscriptions
from effactor_interpreters.runtime.topics.system_topics import topics_of


@dataclass(frozen=True)
class Price:
    value: int


@dataclass(frozen=True)
class Seen(Message[list[int]]):
    """Ask for the prices that came."""


prices = topic("shop.prices", Price)
others = topic("shop.others", Price)


class Screen(Actor[Any]):
    """Keeps the prices that it was told."""

    def __init__(self) -> None:
        self.seen: list[int] = []

    @handler
    def price(self, price: Price) -> None:
        self.seen.append(price.value)

    @handler
    def all(self, _: Seen) -> list[int]:
        return self.seen


class Declared(Screen):
    @handler(topic=prices)
    def declared(self, price: Price) -> None:
        self.price(price)


class Chosen(Screen):
    def subscriptions(self) -> Iterable[Topic[Any] | Subscription[Any]]:
        return [prices, Subscription(Prefix("shop."))]


async def seen_by(*refs: ActorRef[Any]) -> list[list[int]]:
    """Ask what came, when nothing is under way any more: time passes only then."""
    await asyncio.sleep(1)
    return [await ref.ask(Seen()) for ref in refs]


async def publish(system: ActorSystem, *values: int) -> None:
    for value in values:
        await system.publish(prices, Price(value))


@pytest.mark.parametrize("kind", [Declared, Chosen])
async def test_an_actor_receives_each_message_once_and_in_order(
    system: ActorSystem, kind: type[Screen]
) -> None:
    await publish(system, 1)
    ref = await system.spawn(kind)
    await publish(system, 2, 3)
    await system.publish(others, Price(4))
    assert await seen_by(ref) == [[2, 3] if kind is Declared else [2, 3, 4]]


async def test_a_pool_subscribes_to_the_topics_of_its_workers_as_one_actor(
    system: ActorSystem,
) -> None:
    await system.spawn(pool(Declared, 2), "screens")
    await publish(system, 1, 2, 3)
    workers = [await system.get_actor(f"/screens/{number}") for number in (1, 2)]
    assert sorted(chain(*await seen_by(*workers))) == [1, 2, 3]


async def test_subscriptions_begin_and_end(system: ActorSystem) -> None:
    ref = await system.spawn(Screen)
    for value, change in enumerate((free_subscribe, free_subscribe, free_unsubscribe)):
        await system.run_free(change(prices, ref))
        await publish(system, value)
    await system.run_free(free_unsubscribe(prices, ref))
    assert await seen_by(ref) == [[0, 1]]


class Relay(Screen):
    """Publishes what it is asked for."""

    @handler
    @program
    def relay(self, value: int) -> Do[None]:
        yield from free_publish(prices, Price(value))

    @handler
    async def repeat(self, value: str) -> None:
        await self.context.system.publish(prices, Price(int(value)))


@pytest.mark.parametrize("how", [{}, {"concurrency": 2}])
@pytest.mark.parametrize("own", [False, True])
async def test_a_publisher_receives_its_own_messages_only_if_it_says_so(
    system: ActorSystem, how: Any, *, own: bool
) -> None:
    relay = await system.spawn(Relay, **how)
    other = await system.spawn(Declared)
    await system.run_free(free_subscribe(Subscription(prices, own=own), relay))
    for way in (1, "1"):
        await relay.ask(way)
        await asyncio.sleep(1)  # messages of two senders may come in any order
    await publish(system, 2)
    assert await seen_by(relay, other) == [[1, 1, 2] if own else [2], [1, 1, 2]]


class Failing(Declared):
    def price(self, price: Price) -> None:
        raise ZeroDivisionError


def test_one_failing_subscriber_starves_no_other(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        await system.spawn(Failing)
        ref = await system.spawn(Declared)
        await publish(system, 1, 2)
        await asyncio.sleep(1)  # the next sender is another
        outcomes = await system.run_free(free_publish_gather(prices, Price(3)))
        return outcomes, *await seen_by(ref)

    outcomes, seen = world.run(body)
    assert [type(outcome) for outcome in outcomes] == [FailedWith, Succeeded]
    assert type(outcomes[0].error) is HandlerFailed
    assert seen == [1, 2, 3]


class Slow(Actor[Price]):
    """Logs its starts, restarts and prices. Each handler takes ten seconds."""

    def __init__(self, log: list[object]) -> None:
        self.log = log

    def on_started(self) -> None:
        self.log.append("started")

    def on_restart(self, error: BaseException) -> None:
        self.log.append(type(error))

    @handler(topic=prices)
    async def price(self, price: Price) -> None:
        self.log.append(price.value)
        await asyncio.sleep(10)


async def publish_slowly(system: ActorSystem, *values: int) -> None:
    for value in values:
        await asyncio.wait_for(publish(system, value), 0.5)
        await asyncio.sleep(0.1)


def lost_by(system: ActorSystem) -> list[int]:
    return [dead_letter.message.value for dead_letter in system.dead_letters]


@pytest.mark.parametrize(
    ("overflow", "handled", "lost"), [("block", [0, 1, 2, 3], []), ("reject", [0, 1], [2, 3])]
)
def test_a_full_mailbox_follows_its_overflow_and_holds_up_no_publisher(
    world: World, overflow: Any, handled: list[int], lost: list[int]
) -> None:
    async def body(system: ActorSystem) -> None:
        log: list[object] = []
        await system.spawn(lambda: Slow(log), mailbox=MemoryMailbox(1, overflow=overflow))
        other = await system.spawn(Declared)
        await publish_slowly(system, 0, 1, 2, 3)
        assert await seen_by(other) == [[0, 1, 2, 3]]
        await asyncio.sleep(60)
        assert log == ["started", *handled]
        assert lost_by(system) == lost

    world.run(body)


async def test_a_message_that_waits_for_room_is_a_dead_letter_if_its_actor_stops(
    system: ActorSystem,
) -> None:
    slow = await system.spawn(lambda: Slow([]), mailbox=MemoryMailbox(1))
    await publish_slowly(system, 0, 1, 2)
    await slow.stop("after_current")
    await slow.join()
    assert sorted(lost_by(system)) == [1, 2]


async def overrun_twice(system: ActorSystem, slow: Any, **options: Any) -> None:
    await system.spawn(slow, **options)
    for first in 0, 10:
        await publish_slowly(system, *range(first, first + 4))
        await asyncio.sleep(25)
        await publish(system, first + 4)  # there is room again, but it comes after the gap
        await asyncio.sleep(60)
    await publish_slowly(system, 20)
    assert lost_by(system) == [3, 4, 13, 14]


RESTARTS = [MessageDropped, "started"]
WITH_TWO_GAPS = ["started", 0, 1, 2, *RESTARTS, 10, 11, 12, *RESTARTS, 20]


# In a simulation, messages that are under way wait in no mailbox.
@in_one_world
def test_a_slow_actor_fails_at_each_gap(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(subscriptions, "MAX_QUEUED_MESSAGES", 2)
    log: list[object] = []
    world.run(lambda system: overrun_twice(system, partial(Slow, log)))
    assert log == WITH_TWO_GAPS


@in_one_world
def test_so_does_a_pool(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(subscriptions, "MAX_QUEUED_MESSAGES", 2)
    log: list[object] = []

    async def body(system: ActorSystem) -> None:
        await system.spawn(pool(partial(Slow, log), 1))
        await publish_slowly(system, 0, 1, 2, 3)
        await asyncio.sleep(60)
        await publish_slowly(system, 4)

    world.run(body)
    assert log[:4] == ["started", 0, 1, 2]
    assert log[-2:] == ["started", 4]


def test_so_does_one_whose_line_for_room_is_full(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(subscriptions, "MAX_QUEUED_MESSAGES", 1)
    log: list[object] = []
    world.run(lambda system: overrun_twice(system, partial(Slow, log), mailbox=MemoryMailbox(1)))
    assert log == WITH_TWO_GAPS


@in_one_world
def test_a_supervisor_may_resume_an_actor_at_a_gap(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(subscriptions, "MAX_QUEUED_MESSAGES", 2)
    log: list[object] = []

    async def body(_system: ActorSystem) -> None:
        strategy = OneForOneStrategy(decider={MessageDropped: Directive.RESUME})
        async with ActorSystem(strategy=strategy) as system:
            await overrun_twice(system, partial(Slow, log))
            await asyncio.sleep(60)

    world.run(body)
    assert log == ["started", 0, 1, 2, 10, 11, 12, 20]


async def test_a_loop_receives_what_comes_until_the_system_ends(system: ActorSystem) -> None:
    await publish(system, 0)
    received = system.messages(prices, capacity=2)
    await publish(system, 1, 2)
    shutdown = asyncio.create_task(system.shutdown())
    seen = [price.value async for price in received]
    await shutdown
    assert seen == [1, 2]


async def test_a_slow_loop_raises_at_its_gap(system: ActorSystem) -> None:
    loop = system.messages(prices, capacity=2)
    seen: list[int] = []

    async def read() -> None:
        async for price in loop:
            seen.append(price.value)
            if price.value == 0:
                await publish(system, 1, 2, 3, 4)
            elif price.value == 1:
                await publish(system, -1)  # there is room again, but it comes after the gap

    reading = asyncio.create_task(read())
    await asyncio.sleep(1)
    await publish(system, 0)
    with pytest.raises(MessageDropped, match="too slow") as caught:
        await reading
    assert seen == [0, 1, 2]
    assert caught.value.message == Price(3)


async def test_a_loop_raises_the_error_of_its_filter(system: ActorSystem) -> None:
    failing: Subscription[Price] = Subscription(lambda name: bool({"a": 1}[name]))
    loop = system.messages(failing)
    await publish(system, 1)
    with pytest.raises(KeyError):
        await anext(aiter(loop))


@pytest.mark.parametrize("left", ["break", "closed", "forgotten"])
async def test_to_leave_a_loop_ends_its_subscription(system: ActorSystem, left: str) -> None:
    received = system.messages(prices, capacity=1)
    if left == "break":
        await publish(system, 1)
        async for _ in received:
            break
    elif left == "closed":
        async with received:
            pass
    del received
    await publish(system, 2, 3)
    assert list(system.dead_letters) == []
    assert topics_of(system_of(system)).route(prices.name) == ()


async def test_a_loop_that_nobody_keeps_waits_for_its_first_message(system: ActorSystem) -> None:
    first = asyncio.ensure_future(anext(aiter(system.messages(prices))))
    await publish(system, 1)
    assert (await first).value == 1
    assert topics_of(system_of(system)).route(prices.name) == ()


def test_an_envelope_says_what_was_published_where(world: World) -> None:
    class Curious(Actor[Price]):
        @handler(topic=prices)
        def price(self, price: Price) -> None:
            envelope = self.context.message
            found.append((envelope.kind, dict(envelope.headers), envelope.sender))

    async def body(system: ActorSystem) -> None:
        await system.spawn(Curious)
        await system.publish(prices, Price(1), key="tea")
        await asyncio.sleep(1)

    found: list[Any] = []
    world.run(body)
    assert found == [("publish", {"topic": "shop.prices", "key": "tea"}, None)]


async def test_what_consumer_groups_have_not_handled_at_the_end_is_a_dead_letter(
    world: World,
) -> None:
    async with ActorSystem("shop") as system:
        system.messages(Subscription(prices, group="billing"))
        await publish(system, 1)
    assert [(dead_letter.target, dead_letter.message) for dead_letter in system.dead_letters] == [
        ("shop.prices", Price(1))
    ]


def test_two_systems_hear_each_other_over_one_broker(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        broker = MemoryBroker()
        async with (
            ActorSystem("one", broker=broker) as one,
            ActorSystem("two", broker=broker) as two,
        ):
            ref = await two.spawn(Declared)
            await publish(one, 1)
            return await seen_by(ref)

    assert world.run(body) == [[1]]


def test_a_subscription_whose_function_fails_ends_and_starves_no_other(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    def fails(name: str) -> bool:
        raise ZeroDivisionError(name)

    async def body(system: ActorSystem) -> Any:
        broken = await system.spawn(Screen)
        sound = await system.spawn(Declared)
        await system.run_free(free_subscribe(Subscription(fails), broken))
        await publish(system, 1, 2)
        return await seen_by(broken, sound)

    assert world.run(body) == [[], [1, 2]]
    assert caplog.text.count("failed for the topic shop.prices; its subscription was removed") == 1


def test_what_a_handler_publishes_while_the_system_drains_still_arrives(world: World) -> None:
    class Late(Actor[str]):
        @handler
        async def publish(self, _: str) -> None:
            await asyncio.sleep(1)
            await self.context.system.publish(prices, Price(7))

    seen: list[int] = []

    class Keeps(Actor[Price]):
        @handler(topic=prices)
        def price(self, price: Price) -> None:
            seen.append(price.value)

    async def body(system: ActorSystem) -> None:
        await system.spawn(Keeps)
        await (await system.spawn(Late)).tell("now")
        await system.shutdown()
        with pytest.raises(ActorStopped, match="has been shut down; it cannot publish messages"):
            await publish(system, 8)
        assert [price async for price in system.messages(prices)] == []

    world.run(body)
    assert seen == [7]
