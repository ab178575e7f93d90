"""What the broker in memory promises beyond test_all_brokers.py, live and simulated.

What subscribers without a group may rely on has most of its tests in test_publishing.py.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import pytest
from heartbeats import without_heartbeats
from worlds import WORLDS, World, marks_of

from effactor import Actor, ActorSystem, MemoryMailbox, handler, pool
from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable
from effactor.topics import Broker, Subscription, free_subscribe, free_unsubscribe, topic
from effactor_interpreters.brokers.memory import GroupMember

BROKERS: Final[dict[str, Callable[[], Broker]]] = {
    "memory": MemoryBroker,
    "encoded": lambda: MemoryBroker(encode=True),
}


@dataclass(frozen=True)
class Order:
    customer: str
    number: int


@dataclass(frozen=True)
class Refund:
    number: int


orders = topic("orders", Order, key=lambda order: order.customer, partitions=3)
billing = Subscription(orders, group="billing", max_attempts=3, lease=30)


class Clerk(Actor[Order]):
    """Handles orders for a consumer group, and says which one begins and ends."""

    def __init__(self, log: list[Any], seconds: float = 0) -> None:
        self.log = log
        self.seconds = seconds

    def subscriptions(self) -> Iterable[Subscription[Any]]:
        return [billing]

    @handler
    async def handle(self, order: Order) -> None:
        name = self.context.self_ref.name
        self.log.append(("begins", name, order.customer, order.number))
        await asyncio.sleep(self.seconds)
        self.log.append(("ends", name, order.customer, order.number))


@pytest.fixture(
    params=[
        pytest.param(
            (world, name),
            id=f"{world.name}-{name}",
            marks=marks_of(world),
        )
        for world in WORLDS
        for name in BROKERS
    ]
)
def run(request: pytest.FixtureRequest) -> Callable[[Callable[..., Any]], Any]:
    """Run a scenario with a system that has the broker."""
    world, name = request.param

    def with_broker(scenario: Callable[[ActorSystem], Any]) -> Any:
        async def body(_: ActorSystem) -> Any:
            async with ActorSystem("shop", broker=BROKERS[name]()) as system:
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


def test_without_a_group_messages_are_in_order_also_across_partitions(run: Any) -> None:
    async def scenario(system: ActorSystem) -> Any:
        loops = [system.messages(orders) for _ in range(2)]
        await send(system, 1, 2, 3, customers="ab")
        await asyncio.sleep(1)
        await system.shutdown()
        return [[(order.number, order.customer) async for order in loop] for loop in loops]

    assert run(scenario) == [[(number, customer) for number in (1, 2, 3) for customer in "ab"]] * 2


def test_a_loop_keeps_a_message_that_takes_longer_than_the_lease(run: Any) -> None:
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
        return seen, [dead_letter.message.number for dead_letter in system.dead_letters]

    seen, dead = run(scenario)
    assert seen == [1, 2, 3]
    assert dead == []


@pytest.mark.parametrize("members", [1, 2])
def test_a_handler_keeps_a_message_that_takes_longer_than_the_lease(run: Any, members: int) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> list[Any]:
        for _ in range(members):
            await system.spawn(partial(Clerk, log, seconds=100))
        await send(system, 1, 2, customers="a")
        await asyncio.sleep(1000)
        return list(system.dead_letters)

    assert run(scenario) == []
    assert ended(log) == {"a": [1, 2]}


def test_a_member_that_joins_takes_no_message_from_a_running_handler(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> None:
        await system.spawn(partial(Clerk, log, seconds=100), concurrency=3)
        await send(system, 1)
        await asyncio.sleep(1)
        for _ in range(2):  # the first member now has more than its share
            await system.spawn(partial(Clerk, log))
        await asyncio.sleep(1000)

    run(scenario)
    assert ended(log) == {customer: [1] for customer in "abdg"}


def test_a_member_without_heartbeats_loses_its_message(run: Any) -> None:
    log: list[Any] = []

    async def scenario(system: ActorSystem) -> None:
        await system.spawn(partial(Clerk, log, seconds=100), "silent")
        await send(system, 1, customers="a")
        await asyncio.sleep(1)
        await system.spawn(partial(Clerk, log), "other")
        await asyncio.sleep(1000)

    with without_heartbeats():
        run(scenario)
    assert [name for what, name, *_ in log if what == "ends"] == ["other", "silent"]


@pytest.mark.search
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


@pytest.mark.search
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


def test_a_member_continues_after_its_broker_has_failed(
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


def test_a_full_partition_loses_its_oldest_message_if_that_is_chosen(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        async with ActorSystem(
            "shop", broker=MemoryBroker(capacity=2, overflow="drop_oldest")
        ) as system:
            async with system.messages(billing):
                pass
            await send(system, 1, 2, 3, customers="a")
            dead_letters = [
                (dead_letter.target, dead_letter.message) for dead_letter in system.dead_letters
            ]
            received = aiter(system.messages(billing))
            return dead_letters, [(await anext(received)).number for _ in range(2)]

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
            return [dead_letter.message for dead_letter in system.dead_letters]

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
            seen: list[Order] = []
            is_gap = rule == "stop" and group is None
            with pytest.raises(Undecodable) if is_gap else nullcontext():
                seen = [message async for message in received]
            await task
            return seen, [dead_letter.target for dead_letter in system.dead_letters]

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
