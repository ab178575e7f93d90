"""The promises of every broker, as in docs/actors/publish-and-subscribe.md, live and simulated.

A new broker joins `BROKERS`. A real server is there in the live world alone; the model of one is in
all. What subscribers without a group may rely on is the same with each broker, and has most of its
tests in test_publishing.py.

| line | tests here | tests there |
|---|---|---|
| order | without_a_group, each_message | receives_each_message_once |
| loss | members_are_gone, a_member_dies, fails_each_time | begin_and_end |
| duplicates | without_a_group, a_member_dies, its_lease | receives_each_message_once |
| back-pressure | a_full_partition | a_full_mailbox, without_a_bound |
| failures | fails_each_time, other_members_go_on | one_failing_subscriber |
"""

from __future__ import annotations

import asyncio
import re
from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import pytest
from redis_servers import RedisServer, VirtualTime, new_prefix
from worlds import WORLDS, marks_of

from effactor import Actor, ActorSystem, MemoryMailbox, handler, pool
from effactor.interpreters import MemoryBroker, RedisBroker, RedisModel
from effactor.topics import Encoded, Subscription, free_subscribe, free_unsubscribe, topic
from effactor_interpreters.brokers.memory import GroupMember
from effactor_interpreters.runtime.system.actor_system import system_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from worlds import World

    from effactor.topics import Broker

BROKERS: Final[dict[str, Callable[[RedisServer], Broker]]] = {
    "memory": lambda _: MemoryBroker(),
    "encoded": lambda _: MemoryBroker(encode=True),
    "redis": lambda server: RedisBroker(VirtualTime(server), prefix=new_prefix()),
    "redis-model": lambda _: RedisBroker(RedisModel(), patience=60),  # fewer steps in an hour
}


@dataclass(frozen=True)
class Order:
    customer: str
    number: int


@dataclass(frozen=True)
class Refund:
    number: int


orders = topic("orders", Order, key=lambda order: order.customer, partitions=3)
billing = Subscription(orders, group="billing", tries=3, lease=30)


class Clerk(Actor[Order]):
    """Handles orders for a consumer group, and says which one begins and ends."""

    def __init__(self, log: list[Any], seconds: float = 0, *, fails: int | None = None) -> None:
        self.log = log
        self.seconds = seconds
        self.fails = fails

    def subscriptions(self) -> Iterable[Subscription[Any]]:
        return [billing]

    @handler
    async def handle(self, order: Order) -> None:
        name = self.context.self_ref.name
        self.log.append(("begins", name, order.customer, order.number))
        await asyncio.sleep(self.seconds)
        if order.number == self.fails:
            raise ZeroDivisionError
        self.log.append(("ends", name, order.customer, order.number))


@pytest.fixture(
    params=[
        pytest.param(
            (world, name),
            id=f"{world.name}-{name}",
            marks=pytest.mark.slow if name == "redis" else marks_of(world),
        )
        for world in WORLDS
        for name in BROKERS
        if name != "redis" or world.name == "live"
    ]
)
def run(request: pytest.FixtureRequest) -> Callable[[Callable[..., Any]], Any]:
    """Run a scenario with a system that has the broker."""
    world, name = request.param
    server: Any = request.getfixturevalue("redis_server") if name == "redis" else None

    def with_broker(scenario: Callable[[ActorSystem], Any]) -> Any:
        async def body(_: ActorSystem) -> Any:
            async with ActorSystem("shop", broker=BROKERS[name](server)) as system:
                return await scenario(system)

        return world.run(body)

    return with_broker


async def send(system: ActorSystem, *numbers: int, customers: str = "abdg") -> None:
    for number in numbers:
        for customer in customers:
            await system.publish(orders, Order(customer, number))


def ended(log: list[Any]) -> dict[str, list[int]]:
    """List the numbers of the orders that were handled, by customer."""
    numbers: defaultdict[str, list[int]] = defaultdict(list)
    for what, _, customer, number in log:
        if what == "ends":
            numbers[customer].append(number)
    return dict(numbers)


ALL: Final = {customer: [1, 2, 3] for customer in "abdg"}


def test_without_a_group_each_subscriber_receives_all_messages_once_and_in_order(run: Any) -> None:
    async def scenario(system: ActorSystem) -> Any:
        loops = [system.messages(orders) for _ in range(2)]
        await send(system, 1, 2, 3, customers="ab")
        await asyncio.sleep(1)
        await system.shutdown()
        return [[(order.number, order.customer) async for order in loop] for loop in loops]

    assert run(scenario) == [[(number, customer) for number in (1, 2, 3) for customer in "ab"]] * 2


@pytest.mark.parametrize("members", [1, 2, 5])
def test_each_message_goes_to_one_member_and_those_of_a_key_in_order(
    run: Any, members: int
) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> None:
        for _ in range(members):
            await system.spawn(lambda: Clerk(log, seconds=1))
        await send(system, 1, 2, 3)
        await asyncio.sleep(60)

    run(scenario)
    assert ended(log) == ALL
    partitions = {orders.partition_of(customer) for customer in "abdg"}
    assert len({name for _, name, _, _ in log}) == min(members, len(partitions))


def test_messages_wait_for_a_group_whose_members_are_gone(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> None:
        await send(system, 0)  # before the group exists
        first = await system.spawn(lambda: Clerk(log))
        await send(system, 1)
        await asyncio.sleep(1)
        await first.stop()
        await first.join()
        await send(system, 2, 3)
        await system.spawn(lambda: Clerk(log))
        await asyncio.sleep(1)

    run(scenario)
    assert ended(log) == ALL


def test_what_was_not_acknowledged_when_a_member_dies_comes_again(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> None:
        first = await system.spawn(lambda: Clerk(log, seconds=5), "first")
        await send(system, 1, customers="a")
        await asyncio.sleep(1)
        await first.stop("now")
        await system.spawn(lambda: Clerk(log), "second")
        await asyncio.sleep(1)

    run(scenario)
    assert log == [
        ("begins", "first", "a", 1),
        ("begins", "second", "a", 1),
        ("ends", "second", "a", 1),
    ]


@pytest.mark.parametrize("mode", ["graceful", "current"])
def test_a_member_that_stops_between_messages_leaves_none_to_be_handled_twice(
    run: Any, mode: Any
) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> None:
        first = await system.spawn(lambda: Clerk(log, seconds=0.01), "first")
        await send(system, *range(10), customers="a")
        await asyncio.sleep(0.055)
        await system.spawn(lambda: Clerk(log), "second")
        await first.stop(mode)
        await asyncio.sleep(1)

    run(scenario)
    assert ended(log) == {"a": list(range(10))}
    assert {name for _, name, *_ in log} == {"first", "second"}


def test_a_message_that_fails_each_time_is_a_dead_letter_and_holds_up_no_other(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> Any:
        await system.spawn(lambda: Clerk(log, fails=2), "clerk")
        await send(system, 1, 2, 3, customers="a")
        await asyncio.sleep(60)
        return [(letter.target, letter.message, letter.reason) for letter in system.dead_letters]

    ((target, message, reason),) = run(scenario)
    assert (target, message) == ("/shop/clerk", Order("a", 2))
    name = rf"orders/{orders.partition_of('a')}/\d+"
    assert re.fullmatch(rf"{name} failed 3 times, the last time with ZeroDivisionError\(\)", reason)
    assert [number for what, _, _, number in log if what == "begins"] == [1, 2, 2, 2, 3]
    assert ended(log) == {"a": [1, 3]}


def test_other_members_go_on_while_a_message_fails(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> dict[str, list[int]]:
        for _ in range(2):
            await system.spawn(lambda: Clerk(log, fails=2))
        await send(system, 2, customers="a")
        await send(system, 1)
        await asyncio.sleep(0.05)  # before the second try
        return ended(log)

    others = [each for each in "abdg" if orders.partition_of(each) != orders.partition_of("a")]
    assert run(scenario) == {customer: [1] for customer in others}


def test_a_message_that_ends_whoever_handles_it_is_a_dead_letter_at_last(run: Any) -> None:
    log: list[Any] = []

    class Mortal(Clerk):
        @handler
        async def handle(self, order: Order) -> None:
            log.append(order.number)
            if order.number == 2:
                await self.stop_self("now")
                await asyncio.sleep(1)

    async def scenario(system: ActorSystem) -> list[Any]:
        await system.spawn(lambda: Mortal(log))
        await send(system, 1, 2, 3, customers="a")
        for _ in range(3):
            await asyncio.sleep(1)
            await system.spawn(lambda: Mortal(log))
        await asyncio.sleep(1)
        return [letter.reason for letter in system.dead_letters]

    (reason,) = run(scenario)
    name = rf"orders/{orders.partition_of('a')}/\d+"
    assert re.fullmatch(
        rf"3 members of billing received {name}, and none of them handled it", reason
    )
    assert log == [1, 2, 2, 2, 3]


def test_a_message_that_takes_too_long_in_each_loop_is_a_dead_letter_at_last(run: Any) -> None:
    async def scenario(system: ActorSystem) -> Any:
        seen: list[int] = []

        async def loops() -> None:
            async for order in system.messages(billing):
                seen.append(order.number)
                await asyncio.sleep(40 if order.number == 2 else 0)

        tasks = [asyncio.create_task(loops()) for _ in range(2)]
        await asyncio.sleep(1)
        await send(system, 1, 2, 3, customers="a")
        await asyncio.sleep(300)
        await system.shutdown()
        await asyncio.gather(*tasks)
        return seen, [letter.message.number for letter in system.dead_letters]

    seen, dead = run(scenario)
    assert (seen.count(2), seen[-1], dead) == (3, 3, [2])


def test_who_takes_longer_than_its_lease_does_not_keep_the_message(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> Any:
        await system.spawn(lambda: Clerk(log, seconds=100), "slow")
        await send(system, 1, customers="a")
        await asyncio.sleep(1)
        await system.spawn(lambda: Clerk(log), "quick")
        await asyncio.sleep(200)
        return list(system.dead_letters)

    assert run(scenario) == []
    assert [(what, who) for what, who, *_ in log] == [
        ("begins", "slow"),
        ("begins", "quick"),
        ("ends", "quick"),
        ("ends", "slow"),
    ]


def test_a_database_can_refuse_who_has_lost_its_lease(run: Any) -> None:
    written: list[tuple[str, int]] = []

    class Writer(Actor[Order]):
        seconds = 100.0

        def subscriptions(self) -> Iterable[Subscription[Any]]:
            return [billing]

        async def on_receive(self, message: Order) -> None:
            seconds, Writer.seconds = Writer.seconds, 0
            await asyncio.sleep(seconds)
            written.append((self.context.self_ref.name, self.context.message.headers["lease"]))

    async def scenario(system: ActorSystem) -> None:
        await system.spawn(Writer, "slow")
        await send(system, 1, customers="a")
        await asyncio.sleep(1)
        await system.spawn(Writer, "quick")
        await asyncio.sleep(200)

    run(scenario)
    (quick, new), (slow, old) = written
    assert (quick, slow) == ("quick", "slow")
    assert new > old


@pytest.mark.parametrize("kind", ["overlapping", "pool"])
def test_a_member_may_handle_several_partitions_at_once(run: Any, kind: str) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> list[Any]:
        clerk = partial(Clerk, log, seconds=10)
        await (
            system.spawn(pool(clerk, 3)) if kind == "pool" else system.spawn(clerk, concurrency=3)
        )
        await send(system, 1)
        await asyncio.sleep(5)
        return [what for what, *_ in log]

    assert run(scenario) == ["begins"] * 3


def test_a_pool_takes_no_more_messages_than_it_has_workers(run: Any) -> None:
    log: list[Any] = []
    many = topic("many", Order, key=lambda order: order.number, partitions=10)

    class Worker(Clerk):
        def subscriptions(self) -> Iterable[Subscription[Any]]:
            return [Subscription(many, group="billing", lease=60)]

    async def scenario(system: ActorSystem) -> None:
        await system.spawn(pool(partial(Worker, log, seconds=25), 2))
        for number in range(20):
            await system.publish(many, Order("a", number))
        await asyncio.sleep(3600)

    run(scenario)
    assert sorted(ended(log)["a"]) == list(range(20))


def test_a_short_lease_is_the_handlers_alone(run: Any) -> None:
    log: list[Any] = []

    class Uneven(Clerk):
        @handler
        async def handle(self, order: Order) -> None:
            self.seconds = 4.96 if order.number % 2 else 0.04
            await super().handle(order)

    async def scenario(system: ActorSystem) -> None:
        quick = Subscription(orders, group="quick", lease=5)
        for _ in range(2):
            ref = await system.spawn(lambda: Uneven(log))
            await system.run_free(free_unsubscribe(billing, ref))
            await system.run_free(free_subscribe(quick, ref))
        await send(system, 0, 1, 2, 3, customers="a")
        await asyncio.sleep(60)

    run(scenario)
    assert ended(log) == {"a": [0, 1, 2, 3]}


def test_a_full_mailbox_is_no_failed_try(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> list[Any]:
        clerk = partial(Clerk, log, seconds=20)
        ref = await system.spawn(clerk, mailbox=MemoryMailbox(1, "reject"))
        for _ in range(2):  # one is handled, and one waits
            ref.tell_nowait(Order("told", 1))
            await asyncio.sleep(1)
        await send(system, 1, customers="a")
        await asyncio.sleep(60)
        return list(system.dead_letters)

    assert run(scenario) == []
    assert ended(log)["a"] == [1]


def test_a_member_goes_on_after_its_broker_has_failed(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    log: list[Any] = []
    take = GroupMember.take
    failures = [ConnectionError("gone")]

    def failing(member: GroupMember, *, ahead: bool) -> Any:
        if failures:
            raise failures.pop()
        return take(member, ahead=ahead)

    async def body(system: ActorSystem) -> None:
        monkeypatch.setattr(GroupMember, "take", failing)
        await system.spawn(lambda: Clerk(log))
        await send(system, 1, customers="a")
        await asyncio.sleep(5)

    world.run(body)
    assert ended(log) == {"a": [1]}


def test_a_loop_of_a_group_acknowledges_when_it_asks_for_the_next_message(run: Any) -> None:
    async def scenario(system: ActorSystem) -> Any:
        seen: list[int] = []
        received = system.messages(billing)
        await send(system, 1, 2, 3, customers="a")
        async for order in received:
            seen.append(order.number)
            if order.number == 2:
                break
        del received
        async for order in system.messages(billing):
            seen.append(order.number)
            if order.number == 3:
                return seen
        return None

    assert run(scenario) == [1, 2, 2, 3]


def test_a_compact_topic_keeps_the_last_message_of_each_key(run: Any) -> None:
    stock = topic("stock", Order | None, compact=True)

    async def scenario(system: ActorSystem) -> Any:
        received = system.messages(stock)
        for key, order in (("a", 1), ("b", 2), ("a", 3), ("b", None), ("c", 4), (7, 5)):
            message = None if order is None else Order(str(key), order)
            await system.publish(stock, message, key=key)
        broker: Any = system_of(system).topics.broker
        kept = await broker.latest(stock)
        with pytest.raises(ValueError, match="compact, so each message needs a key: publish with"):
            await system.publish(stock, Order("d", 6))
        await system.shutdown()
        assert len([message async for message in received]) == 6
        return {
            key: stock.codec.decode(message) if isinstance(message, Encoded) else message
            for key, message in kept.items()
        }

    assert run(scenario) == {"a": Order("a", 3), "c": Order("c", 4), 7: Order("7", 5)}


def test_a_full_partition_loses_its_oldest_message_if_that_is_chosen(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        async with ActorSystem(
            "shop", broker=MemoryBroker(capacity=2, overflow="drop_oldest")
        ) as system:
            async with system.messages(billing):
                pass
            await send(system, 1, 2, 3, customers="a")
            letters = [(letter.target, letter.message) for letter in system.dead_letters]
            received = aiter(system.messages(billing))
            return letters, [(await anext(received)).number for _ in range(2)]

    assert world.run(body) == ([("orders", Order("a", 1))], [2, 3])


def test_any_lost_message_is_a_dead_letter_even_a_zero(world: World) -> None:
    numbers = Subscription(topic("numbers", int), group="any")

    async def body(_: ActorSystem) -> Any:
        async with ActorSystem(
            "shop", broker=MemoryBroker(capacity=1, overflow="drop_oldest")
        ) as system:
            system.messages(numbers)
            for number in range(2):
                await system.publish(topic("numbers", int), number)
            return [letter.message for letter in system.dead_letters]

    assert world.run(body) == [0]


@pytest.mark.parametrize("asks", [True, False])
def test_a_loop_that_a_shutdown_ends_leaves_its_group(world: World, *, asks: bool) -> None:
    async def body(_: ActorSystem) -> Any:
        broker = MemoryBroker()
        async with ActorSystem("two", broker=broker) as two:
            async with ActorSystem("one", broker=broker) as one:
                ended = one.messages(billing)
                loop = aiter(ended)
                await send(two, 1, 2, customers="a")
                assert (await anext(loop)).number == 1
            if asks:
                assert [order async for order in loop] == []
            else:
                del loop, ended
            received = aiter(two.messages(billing))
            return (await asyncio.wait_for(anext(received), 1)).number

    assert world.run(body) == (2 if asks else 1)


def test_two_tasks_cannot_wait_for_the_messages_of_one_loop(run: Any) -> None:
    async def scenario(system: ActorSystem) -> None:
        received = aiter(system.messages(billing))
        first = asyncio.ensure_future(anext(received))
        await asyncio.sleep(1)
        with pytest.raises(RuntimeError, match=r"another task already waits"):
            await anext(received)
        await send(system, 1, customers="a")
        assert (await first).number == 1

    run(scenario)


@pytest.mark.parametrize("group", [None, "old"])
@pytest.mark.parametrize("rule", ["dead_letter", "skip", "stop"])
def test_a_message_that_cannot_be_decoded_follows_the_rule(
    world: World, group: str | None, rule: Any
) -> None:
    newer = topic("orders", Order | Refund)
    older = topic("orders", Order)

    async def body(_: ActorSystem) -> Any:
        async with ActorSystem("shop", broker=MemoryBroker(encode=True)) as system:
            received = system.messages(Subscription(older, group=group, undecodable=rule))
            for message in (Refund(1), Order("a", 2)):
                await system.publish(newer, message)
            task = asyncio.create_task(system.shutdown())
            seen = [message async for message in received]
            await task
            return seen, [letter.target for letter in system.dead_letters]

    where = "orders" if group is None else "orders as old"
    assert world.run(body) == (
        [] if rule == "stop" else [Order("a", 2)],
        [] if rule == "skip" else [where],
    )


@pytest.mark.parametrize("publishes", [False, True])
def test_all_must_say_the_same_number_of_partitions(run: Any, *, publishes: bool) -> None:
    async def scenario(system: ActorSystem) -> None:
        other = topic("orders", Order, partitions=2)
        received = system.messages(billing)
        if publishes:
            await system.publish(other, Order("a", 1))
        loop = aiter(system.messages(Subscription(other, group="other")))
        await anext(loop)
        await received.aclose()

    with pytest.raises(ValueError, match="'orders' has 3 partitions, not 2; use the same number"):
        run(scenario)
