"""What is wrong with a topic or subscription is refused where it is written."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from worlds import World

from effactor import Actor, ActorRef, ActorSystem, handler
from effactor.brokers import MemoryBroker
from effactor.interpreters import dry_run
from effactor.stream_agents import App
from effactor.topics import (
    Prefix,
    Subscription,
    free_publish,
    free_publish_gather,
    free_subscribe,
    route,
    topic,
)


@dataclass(frozen=True)
class Placed:
    id: int


@dataclass(frozen=True)
class Cancelled:
    id: int


orders = topic("orders", Placed | Cancelled)
placed = topic("placed", Placed, key=lambda order: order.id)


def anything(value: object) -> Any:
    """Hide a type from type checkers: these arguments are wrong on purpose."""
    return value


def declare(subscribed: Any) -> type[Actor[Any]]:
    class Audit(Actor[Any]):
        @handler(topic=subscribed)
        def hear(self, message: Placed) -> None: ...

    return Audit


@pytest.mark.parametrize(
    ("wrong", "error", "words"),
    [
        (lambda: topic("", Placed), ValueError, "name must be 1 to 249 letters, digits or any of"),
        (lambda: topic("a b", Placed), ValueError, "got 'a b'"),
        (lambda: topic("a", anything("x")), TypeError, "'x' is not a message class"),
        (lambda: topic("a", Placed, partitions=0), ValueError, "partitions must be a whole number"),
        (
            lambda: topic("a", Placed, key=anything("id")),
            TypeError,
            "key must be a function of a message",
        ),
        (lambda: topic("a", Placed, codec=anything(1)), TypeError, "codec must be a Codec, got 1"),
        (
            lambda: free_publish(placed, anything(Cancelled(1))),
            TypeError,
            "topic 'placed' has messages of Placed, got Cancelled(id=1)",
        ),
        (
            lambda: free_publish(placed, Placed(1), key=anything(1.5)),
            TypeError,
            "a key must be a string or an integer, got 1.5",
        ),
        (
            lambda: free_publish(anything("orders"), Placed(1)),
            TypeError,
            "topic must be a Topic, got 'orders'; write topic('orders', MessageType)",
        ),
        (
            lambda: free_publish(anything(App("shop").topic("orders")), Placed(1)),
            TypeError,
            "got <topic orders>; for the topic of an App, call its send(value=...)",
        ),
        (lambda: free_publish_gather(placed, Placed(1), timeout=-1), ValueError, "timeout must be"),
        (
            lambda: free_subscribe(anything("orders")),
            TypeError,
            "expected a Topic or a Subscription, got 'orders'",
        ),
        (lambda: free_subscribe(orders, anything("/a")), TypeError, "ref must be an ActorRef"),
        (
            lambda: Subscription(anything("orders")),
            TypeError,
            "write topic('orders', ...) or Prefix('orders')",
        ),
        (
            lambda: Subscription(Prefix("o"), group="a"),
            TypeError,
            "group 'a' requires a single Topic",
        ),
        (lambda: Subscription(orders, group=""), ValueError, "group must be a non-empty"),
        (
            lambda: Subscription(orders, group="a", own=True),
            ValueError,
            "own=True cannot be used with a group",
        ),
        (lambda: Subscription(anything(int)), TypeError, "must be a Topic, a Prefix or a function"),
        (lambda: Prefix(anything(3)), TypeError, "Prefix: text must be a string, got 3"),
        (lambda: Subscription(orders, lease=0), ValueError, "lease must be a finite number"),
        (
            lambda: Subscription(orders, max_attempts=0),
            ValueError,
            "max_attempts must be a whole number >= 1",
        ),
        (
            lambda: Subscription(orders, undecodable=anything("drop")),
            ValueError,
            """undecodable must be "dead_letter", "skip" or "stop", got 'drop'""",
        ),
        (
            lambda: declare(orders),
            TypeError,
            "hear does not handle Cancelled, which is a message of the topic 'orders'",
        ),
        (lambda: declare("placed"), TypeError, "@handler: topic must be a Topic such as topic(na"),
        (
            lambda: ActorSystem(broker=anything(MemoryBroker)),
            TypeError,
            "or a Postgres URL, got <class 'effactor.brokers.MemoryBroker'>; write MemoryBro",
        ),
    ],
)
def test_wrong_input_is_refused_at_once(
    wrong: Callable[[], object], error: type[Exception], words: str
) -> None:
    with pytest.raises(error, match=re.escape(words)):
        wrong()


def test_a_program_subscribes_actors_that_live(world: World) -> None:
    async def run(system: ActorSystem, ref: ActorRef[Any] | None) -> None:
        await system.run_free(free_subscribe(orders, ref))

    with pytest.raises(RuntimeError, match=r"name the actor, as in free_subscribe\(topic, ref\)"):
        world.run(lambda system: run(system, None))
    with pytest.raises(Exception, match="/nobody does not exist"):
        world.run(lambda system: run(system, ActorRef.at("/nobody")))


class Deaf(Actor[int]):
    @handler
    def hear(self, number: int) -> None: ...


class Single(Deaf):
    def subscriptions(self) -> Any:
        return placed


async def spawn_single(system: ActorSystem) -> None:
    await system.spawn(Single)


async def hear_orders(system: ActorSystem) -> None:
    await _subscribe_deaf(system, placed)


async def hear_two_types(system: ActorSystem) -> None:
    await _subscribe_deaf(system, topic("numbers", int), topic("numbers", str))


async def _subscribe_deaf(system: ActorSystem, *topics: Any) -> None:
    ref = await system.spawn(Deaf, "deaf")
    for wanted in topics:
        await system.run_free(free_subscribe(wanted, ref))


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        (spawn_single, "Single.subscriptions must return a list of topics, got Topic"),
        (
            hear_orders,
            "/sim/deaf has no handler for Placed, a message type of the topic 'placed'",
        ),
        (
            hear_two_types,
            "topic 'numbers' is declared with int elsewhere in this system, and with str here",
        ),
    ],
)
def test_a_subscription_that_cannot_work_is_refused(
    world: World, wrong: Callable[[ActorSystem], Awaitable[None]], words: str
) -> None:
    with pytest.raises(TypeError, match=re.escape(words)):
        world.run(wrong)


def test_a_broker_in_memory_connects_systems_of_one_loop() -> None:
    broker = MemoryBroker()

    async def use() -> ActorSystem:
        system = ActorSystem(broker=broker)
        system.messages(placed)
        return system

    async def use_briefly(system: ActorSystem) -> None:
        async with system:
            system.messages(placed)

    with asyncio.Runner() as one, asyncio.Runner() as other:
        system = one.run(use())
        refused = ActorSystem(broker=broker)
        with pytest.raises(RuntimeError, match="can be used in only one event loop"):
            other.run(use_briefly(refused))
        assert "closing" in repr(refused)  # or it warns when the garbage collector finds it
        one.run(system.shutdown())
    asyncio.run(use_briefly(ActorSystem(broker=broker)))


def test_a_dry_run_publishes_nothing_and_says_so() -> None:
    program = free_publish(orders, Placed(1)).then(free_subscribe(Subscription(orders, "audit")))
    trace = str(dry_run(program.then(free_publish_gather(orders, Cancelled(1)))))
    assert "publish Placed(id=1) to orders" in trace
    assert "subscribe to orders" in trace
    assert trace.endswith("returns []")


subscriptions = st.lists(
    st.tuples(
        st.builds(
            Subscription,
            st.sampled_from([topic("a", int), topic("ab", int), Prefix("a"), Prefix("")]),
            own=st.booleans(),
        ),
        st.integers(0, 3),
    )
)


@pytest.mark.search
@given(subscriptions, st.sampled_from(["a", "ab", "b"]), st.integers(0, 3))
def test_routing_finds_each_subscriber_once_and_in_order(
    wanted: list[tuple[Subscription[Any], int]], name: str, sender: int
) -> None:
    found = route(wanted, name, sender)
    matching = [(s, who) for s, who in wanted if s._matches(name)]
    assert set(found) == {who for s, who in matching if who != sender or s.own}
    assert len(set(found)) == len(found)
    firsts = [who for s, who in matching if who != sender or s.own]
    assert list(found) == sorted(found, key=firsts.index)


@given(st.text() | st.integers(), st.integers(1, 9))
def test_a_key_always_has_the_same_partition(key: str | int, partitions: int) -> None:
    one, other = (topic(name, int, partitions=partitions) for name in ("a", "b"))
    assert one._partition_of(key) == other._partition_of(key) < partitions
