"""The promises of every broker, as in docs/messaging/topics.md.

A new broker joins `BROKERS`. Kafka runs by the real clock, so these scenarios wait for conditions.
What only the broker in memory promises, or what needs a virtual clock, is in
test_memory_broker.py and test_dead_letters.py.
"""

import asyncio
import re
from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from functools import partial
from itertools import repeat
from typing import Any, Final

import pytest
from heartbeats import without_heartbeats
from kafka_servers import new_name
from waiting import until
from worlds import WORLDS, marks_of

from effactor import Actor, ActorSystem, handler, pool
from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.schedules import spaced
from effactor.topics import Broker, Encoded, Subscription, Topic, topic
from effactor.topics._broker import Batch, Member, Output

BROKERS: Final = ["memory", "encoded", "kafka"]
SERVERS: Final = {"kafka": "kafka_server"}
CUSTOMERS: Final = "abcdg"  # on each broker, they are in all three partitions


@dataclass(frozen=True)
class Order:
    customer: str
    number: int


@dataclass(frozen=True)
class Refund:
    number: int


@dataclass
class Shop:
    """Processes over one broker, a topic and a group, and what their handlers have seen."""

    connect: Callable[[], Broker]
    stack: AsyncExitStack
    name: str
    log: list[tuple[str, str, str, int]] = field(default_factory=list[Any])
    contexts: list[Any] = field(default_factory=list[Any])

    def __post_init__(self) -> None:
        self.orders = topic(self.name, Order, key=lambda order: order.customer, partitions=3)

    def group(self, **rules: Any) -> Subscription[Any]:
        ours: dict[str, Any] = {
            "group": f"{self.name}-billing",
            "max_attempts": 3,
            "pause": spaced(0.01),
        }
        return Subscription(self.orders, **ours | rules)

    async def process(self) -> tuple[ActorSystem, Broker]:
        broker = self.connect()
        return await self.stack.enter_async_context(ActorSystem("shop", broker=broker)), broker

    def clerk(self, work: Callable[..., Awaitable[Any]] | None = None, **rules: Any) -> Any:
        """Return an actor of the group, which awaits `work(order, actor)` for each order."""
        shop = self

        class Clerk(Actor[Order]):
            def subscriptions(self) -> list[Subscription[Any]]:
                return [shop.group(**rules)]

            @handler
            async def handle(self, order: Order) -> None:
                name = self.context.self_ref.name
                shop.log.append(("begins", name, order.customer, order.number))
                shop.contexts.append(self.context.message)
                if work is not None:
                    await work(order, self)
                shop.log.append(("ends", name, order.customer, order.number))

        return Clerk

    async def send(self, system: ActorSystem, *numbers: int, customers: str = CUSTOMERS) -> None:
        for number in numbers:
            for customer in customers:
                await system.publish(self.orders, Order(customer, number))

    def numbers(self, what: str = "ends") -> dict[str, list[int]]:
        """List the numbers of the orders that were handled, by customer."""
        numbers: defaultdict[str, list[int]] = defaultdict(list)
        for _, _, customer, number in (line for line in self.log if line[0] == what):
            numbers[customer].append(number)
        return dict(numbers)

    async def is_left(self, broker: Broker) -> None:
        while (await broker.groups(self.name))[0].members:  # noqa: ASYNC110
            await asyncio.sleep(0.05)

    async def handled(self, count: int) -> dict[str, list[int]]:
        await until(lambda: sum(map(len, self.numbers().values())) >= count)
        return self.numbers()


@pytest.fixture(
    params=[
        pytest.param(
            (world, name),
            id=f"{world.name}-{name}",
            marks=pytest.mark.process if name in SERVERS else marks_of(world),
        )
        for world in WORLDS
        for name in BROKERS
        if name not in SERVERS or world.name == "live"
    ]
)
def run(request: pytest.FixtureRequest) -> Callable[[Callable[[Shop], Any]], None]:
    """Run a scenario with a `Shop`."""
    world, name = request.param
    server: Any = request.getfixturevalue(SERVERS[name]) if name in SERVERS else None

    async def body(scenario: Callable[[Shop], Any], _: object = None) -> None:
        connect: Callable[[], Broker]
        if name == "kafka":
            connect = partial(KafkaBroker, server.address, start="now")  # as the others do
        else:
            connect = repeat(MemoryBroker(encode=name == "encoded")).__next__
        async with AsyncExitStack() as stack:
            await scenario(Shop(connect, stack, new_name() if name == "kafka" else "orders"))

    if name == "kafka":
        return lambda scenario: asyncio.run(body(scenario))
    return lambda scenario: world.run(partial(body, scenario))


ALL: Final = {customer: [1, 2, 3] for customer in CUSTOMERS}


async def forever(*_: object) -> None:
    await asyncio.Event().wait()


def test_without_a_group_each_subscriber_receives_new_messages_once_and_in_order(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        system, _ = await shop.process()
        await shop.send(system, 0)
        loops = [aiter(system.messages(shop.orders)) for _ in range(2)]
        await shop.send(system, 1, 2, 3)
        for loop in loops:
            got = [await anext(loop) for _ in range(15)]
            assert {c: [it.number for it in got if it.customer == c] for c in CUSTOMERS} == ALL
        await system.shutdown()
        assert [order for loop in loops async for order in loop] == []

    run(scenario)


@pytest.mark.parametrize("members", [1, 2, 5])
def test_each_message_goes_to_one_member_and_those_of_a_key_in_order(
    run: Any, members: int
) -> None:
    async def scenario(shop: Shop) -> None:
        async def work(*_: object) -> None:
            await until(lambda: len({name for _, name, *_ in shop.log}) >= min(members, 3))

        system, _ = await shop.process()
        for _ in range(members):
            await system.spawn(shop.clerk(work))
        await shop.send(system, 1, 2, 3)
        assert await shop.handled(15) == ALL == shop.numbers("begins")

    run(scenario)


def test_messages_wait_for_a_group_whose_members_are_gone(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        system, _ = await shop.process()
        await shop.send(system, 0)  # before the group exists
        (first, _), (_, broker) = await shop.process(), await shop.process()
        await first.spawn(shop.clerk())
        await shop.send(first, 1)
        await shop.handled(5)
        await first.shutdown()
        await shop.send(system, 2, 3)
        await shop.is_left(broker)
        (group,) = await broker.groups(shop.name)
        alone = await broker.group(shop.name, group.name)
        assert alone is not None
        assert alone.behind == group.behind
        assert await broker.group(shop.name, "other") is None
        assert (group.name, group.members, sum(group.behind)) == (shop.group().group, 0, 10)
        await system.spawn(shop.clerk())
        assert await shop.handled(15) == ALL
        with pytest.raises(ValueError, match="has members"):
            await broker.remove_group(shop.name, group.name)
        await system.shutdown()
        await shop.is_left(broker)
        await broker.remove_group(shop.name, group.name)
        assert await broker.groups(shop.name) == []
        with pytest.raises(LookupError, match="has no group"):
            await broker.remove_group(shop.name, group.name)

    run(scenario)


def test_what_was_not_acknowledged_when_a_member_dies_comes_again(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        (one, _), (other, _) = await shop.process(), await shop.process()
        first = await one.spawn(shop.clerk(forever), "first")
        await shop.send(one, 1, customers="a")
        await until(lambda: shop.log)
        await first.stop("now")
        await other.spawn(shop.clerk(), "second")
        await shop.handled(1)
        begun = [("begins", "first"), ("begins", "second"), ("ends", "second")]
        assert [line[:2] for line in shop.log] == begun
        assert shop.contexts[0].id == shop.contexts[1].id

    run(scenario)


@pytest.mark.search
@pytest.mark.parametrize("mode", ["graceful", "after_current"])
def test_a_member_that_stops_between_messages_leaves_none_to_be_handled_twice(
    run: Any, mode: Any
) -> None:
    async def scenario(shop: Shop) -> None:
        system, _ = await shop.process()
        first = await system.spawn(shop.clerk(lambda *_: asyncio.sleep(0.1)), "first")
        await shop.send(system, *range(50), customers="a")
        await shop.handled(2)
        await system.spawn(shop.clerk(), "second")
        await first.stop(mode)
        await until(lambda: shop.log[-1] == ("ends", "second", "a", 49))
        assert shop.numbers() == {"a": list(range(50))}

    run(scenario)


def test_a_message_that_fails_each_time_is_kept_and_sent_again_to_its_group_alone(run: Any) -> None:
    failing = {2, 3}

    async def work(order: Order, _: object) -> None:
        if order.number in failing:
            raise ZeroDivisionError

    async def scenario(shop: Shop) -> None:
        (system, _), (_, tool) = await shop.process(), await shop.process()
        await system.spawn(shop.clerk(work), "clerk")
        others = [system.messages(shop.group(group=f"{shop.name}-2")), system.messages(shop.orders)]
        await shop.send(system, 1, 2, 3, 4, customers="a")
        assert await shop.handled(2) == {"a": [1, 4]}
        assert shop.numbers("begins") == {"a": [1, 2, 2, 2, 3, 3, 3, 4]}
        logged = next(iter(system.dead_letters))
        assert (logged.target, logged.message) == ("/shop/clerk", Order("a", 2))
        reason = rf"{shop.name}/\d/\d+ failed 3 times, the last time with ZeroDivisionError\(\)"
        assert re.fullmatch(reason, logged.reason)

        while len(dead_letters := await tool.dead_letters(shop.name)) < 2:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        two, three = dead_letters
        assert (two.topic, two.group, two.key) == (shop.name, shop.group().group, "a")
        assert (two.id, two.reason) == (shop.contexts[1].id, logged.reason)
        assert two in await tool.dead_letters()
        assert await tool.dead_letters("other") == await tool.dead_letters(group="other") == []
        failing.clear()
        assert [await tool.resend(two), await tool.resend(two)] == [True, False]
        assert [await tool.drop(three), await tool.drop(three)] == [True, False]
        await shop.send(system, 5, customers="a")
        assert await shop.handled(4) == {"a": [1, 4, 2, 5]}
        assert (shop.contexts[-2].id, await tool.dead_letters(shop.name)) == (two.id, [])
        for loop in map(aiter, others):
            assert [(await anext(loop)).number for _ in range(5)] == [1, 2, 3, 4, 5]

    run(scenario)


def test_a_message_of_an_unknown_type_is_kept_and_stays_if_its_group_is_gone(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        (system, _), (_, tool) = await shop.process(), await shop.process()
        await system.spawn(shop.clerk())
        await system.publish(topic(shop.name, Refund, partitions=3), Refund(7), key="a")
        await shop.send(system, 1, customers="a")
        await shop.handled(1)
        await system.shutdown()
        await shop.is_left(tool)
        (dead_letter,) = await tool.dead_letters(shop.name)
        assert dead_letter.message == Refund(7) or dead_letter.message.data == b'{"number":7}'
        await tool.remove_group(shop.name, dead_letter.group)
        with pytest.raises(LookupError, match="has no group"):
            await tool.resend(dead_letter)
        assert await tool.dead_letters(shop.name) == [dead_letter]

    run(scenario)


@pytest.mark.search
def test_other_members_continue_while_a_message_fails(run: Any) -> None:
    async def work(order: Order, _: object) -> None:
        if order.number == 2:
            raise ZeroDivisionError

    async def scenario(shop: Shop) -> None:
        system, broker = await shop.process()
        for _ in range(2):
            await system.spawn(shop.clerk(work, pause=spaced(1000)))
        for number in (2, 1, 0):
            if waits := broker._backend.publish(shop.orders, Order("a", number), "a", None, number):
                await waits
            await until(lambda: shop.log)
        assert sorted((await shop.handled(2))["a"]) == [0, 1]

    run(scenario)


def test_a_message_that_ends_whoever_handles_it_is_a_dead_letter_at_last(run: Any) -> None:
    async def work(order: Order, actor: Actor[Order]) -> None:
        if order.number == 2:
            await actor.stop_self("now")
            await forever()

    async def scenario(shop: Shop) -> None:
        system, broker = await shop.process()
        ref = await system.spawn(shop.clerk(work))
        await shop.send(system, 1, 2, 3, customers="a")
        for _ in range(3):
            await ref.join()
            await shop.is_left(broker)
            ref = await system.spawn(shop.clerk(work))
        await shop.handled(2)
        (dead_letter,) = system.dead_letters
        assert re.fullmatch(
            r"3 members of \S+ received \S+, and none of them .*", dead_letter.reason
        )
        assert shop.numbers("begins") == {"a": [1, 2, 2, 2, 3]}

    run(scenario)


def test_who_takes_longer_than_its_lease_keeps_the_message(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        system, _ = await shop.process()
        await system.spawn(shop.clerk(lambda *_: asyncio.sleep(2.5), lease=1), "slow")
        await shop.send(system, 1, customers="a")
        await until(lambda: shop.log)
        await system.spawn(shop.clerk(), "quick")
        await shop.handled(1)
        assert [line[:2] for line in shop.log] == [("begins", "slow"), ("ends", "slow")]

    run(scenario)


@without_heartbeats()
def test_who_is_silent_for_its_lease_loses_the_message_to_another_member(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        system, _ = await shop.process()
        await system.spawn(shop.clerk(lambda *_: shop.handled(1), lease=1, pause=spaced(9)), "slow")
        await shop.send(system, 1, customers="a")
        await until(lambda: shop.log)
        await system.spawn(shop.clerk(), "quick")
        await shop.handled(2)
        order = [("begins", "slow"), ("begins", "quick"), ("ends", "quick"), ("ends", "slow")]
        assert [line[:2] for line in shop.log[:4]] == order
        assert not system.dead_letters

    run(scenario)


@pytest.mark.parametrize("kind", ["overlapping", "pool"])
def test_a_member_may_handle_several_partitions_at_once(run: Any, kind: str) -> None:
    async def scenario(shop: Shop) -> None:
        system, _ = await shop.process()
        clerk = shop.clerk(lambda *_: until(lambda: len(shop.log) >= 3))
        await (
            system.spawn(pool(clerk, 3)) if kind == "pool" else system.spawn(clerk, concurrency=3)
        )
        await shop.send(system, 1)
        await shop.handled(5)
        assert [what for what, *_ in shop.log[:4]] == ["begins"] * 3 + ["ends"]

    run(scenario)


def test_a_loop_of_a_group_acknowledges_when_it_asks_for_the_next_message(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        system, _ = await shop.process()
        seen: list[int] = []
        for last in (2, 3):
            async with system.messages(shop.group()) as received:
                await shop.send(system, *((1, 2, 3) if last == 2 else ()), customers="a")
                async for order in received:
                    seen.append(order.number)
                    if order.number == last:
                        break
        assert seen == [1, 2, 2, 3]

    run(scenario)


def test_a_compact_topic_keeps_the_last_message_of_each_key(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        stock: Topic[Any] = topic(shop.name, Order | None, compact=True)
        system, broker = await shop.process()
        received = system.messages(stock)
        for key, order in (("a", 1), ("b", 2), ("a", 3), ("b", None), ("c", 4), (7, 5)):
            await system.publish(stock, order and Order(str(key), order), key=key)
        with pytest.raises(ValueError, match="compact, so each message needs a key: publish with"):
            await system.publish(stock, Order("d", 6))
        await system.shutdown()
        assert len([message async for message in received]) == 6
        _, broker = await shop.process()
        kept = {
            key: stock.codec.decode(message) if isinstance(message, Encoded) else message
            for key, message in (await broker._backend.latest(stock)).items()
        }
        assert kept == {"a": Order("a", 3), "c": Order("c", 4), 7: Order("7", 5)}

    run(scenario)


async def taken(member: Member) -> Batch:
    batches: list[Batch | None] = [None]
    await until(lambda: batches.__setitem__(0, member.take()) or batches[0])
    assert batches[0] is not None
    return batches[0]


def test_outputs_are_published_with_an_acknowledgement_or_not_at_all(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        (system, broker), results = await shop.process(), dict[str, bool]()
        bills = topic(f"{shop.name}-bills", str)
        received = aiter(system.messages(bills))
        late = broker._backend.join(shop.group(lease=0.5), lambda: None)
        await shop.send(system, 1, customers="a")
        lost = await taken(late)
        member = broker._backend.join(shop.group(), lambda: None)
        for who, batch, bill in ((late, lost, "late"), (member, await taken(member), "in time")):
            done = partial(results.__setitem__, bill)
            who.acknowledge(batch, 1, [Output(broker._backend.prepare(bills, bill, None), done)])
        await until(lambda: len(results) == 2)
        assert results == {"in time": True, "late": False}
        assert await anext(received) == "in time"
        late.leave()
        member.leave()

    run(scenario)


def test_a_temporary_group_begins_now_and_leaves_nothing(run: Any) -> None:
    async def scenario(shop: Shop) -> None:
        system, broker = await shop.process()
        await shop.send(system, 0, customers="a")
        member = broker._backend.join(shop.group(), lambda: None, temporary=True)
        await shop.send(system, 1, customers="a")
        batch = await taken(member)
        ((message, key),) = batch.messages
        order = shop.orders._decode(message) if isinstance(message, Encoded) else message
        assert (order, key) == (Order("a", 1), "a")
        member.acknowledge(batch, 1)
        member.leave()
        await system.shutdown()
        assert await (await shop.process())[1].groups(shop.name) == []

    run(scenario)
