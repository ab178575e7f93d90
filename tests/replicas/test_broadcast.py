"""`ActorSystem(broker=postgres_url)` does the same on a server and in the simulator."""

import asyncio
import logging
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Coroutine, Generator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from contextvars import ContextVar
from logging.handlers import BufferingHandler
from typing import Any

import pydantic
import pytest
from lives import simulated
from waiting import eventually

from effactor import Actor, ActorSystem, handler, virtual
from effactor.brokers import MemoryBroker
from effactor.durable import Durable
from effactor.errors import StoreFailed, Unencodable
from effactor.interpreters import Simulation, explore
from effactor.topics import Prefix, Subscription, free_publish, free_subscribe, topic

URL = "postgresql://ada:secret@db/shop"
USER: ContextVar[str] = ContextVar("user", default="nobody")
numbers = topic("live.numbers", int)
texts = topic("live.texts", str)


def on_both(
    test: Callable[[str], Coroutine[Any, Any, None]],
) -> Callable[[str, pytest.FixtureRequest], None]:
    """Run a test, whose one argument is a URL, in the simulator and on Postgres."""

    def run(kind: str, request: pytest.FixtureRequest) -> None:
        if kind == "simulated":
            simulated(test)(URL)
        else:
            asyncio.run(test(request.getfixturevalue("postgres_url")))

    kinds = ["simulated", pytest.param("postgres", marks=pytest.mark.process)]
    return pytest.mark.parametrize("kind", kinds)(run)


@asynccontextmanager
async def systems(
    count: int, broker: str, store: str | None = None
) -> AsyncGenerator[list[ActorSystem]]:
    async with AsyncExitStack() as stack:
        yield [
            await stack.enter_async_context(ActorSystem(broker=broker, store=store))
            for _ in range(count)
        ]


async def take[M](messages: AsyncIterable[M], count: int) -> list[M]:
    taken: list[M] = []
    async for message in messages:
        taken.append(message)
        if len(taken) == count:
            break
    return taken


@contextmanager
def logged_warnings() -> Generator[list[logging.LogRecord]]:
    collector = BufferingHandler(1000)
    collector.setLevel(logging.WARNING)
    logging.getLogger("effactor").addHandler(collector)
    try:
        yield collector.buffer
    finally:
        logging.getLogger("effactor").removeHandler(collector)


class Display(Actor[Any]):
    def __init__(self, shown: list[int]) -> None:
        self.shown = shown

    @handler(topic=numbers)
    def show(self, number: int) -> None:
        self.shown.append(number)

    @handler
    async def announce(self, text: str) -> None:
        await self.context.system.publish(numbers, int(text))


class Counter(Actor[int], persistent="broadcast-counter"):
    count = 0

    def save_state(self) -> int:
        return self.count

    def load_state(self, state: int) -> None:
        self.count = state

    @handler
    async def add(self, amount: int) -> None:
        self.count += amount
        await self.context.system.publish(numbers, self.count)


class Total(Counter, persistent="broadcast-total"):
    def subscriptions(self) -> list[Subscription[int]]:
        return [Subscription(numbers)]


# ------------------------------------------------------------ delivery


@on_both
async def test_loops_and_actors_get_concurrent_publishes_in_the_order_of_the_calls(
    url: str,
) -> None:
    called: list[int] = []
    shown: list[int] = []
    async with systems(2, url) as (first, second):
        own = first.messages(numbers)
        other = second.messages(numbers)
        await second.spawn(lambda: Display(shown))

        async def publish(start: int) -> None:
            for number in range(start, start + 5):
                called.append(number)
                await first.publish(numbers, number)

        await asyncio.gather(*map(publish, range(0, 30, 5)))
        assert await take(own, 30) == called
        assert await take(other, 30) == called
        await eventually(lambda: shown, called)


@on_both
async def test_all_subscribers_see_the_same_order_of_two_publishers(url: str) -> None:
    async with systems(2, url) as replicas:
        first, second = (system.messages(numbers) for system in replicas)
        await asyncio.gather(*(replicas[n % 2].publish(numbers, n) for n in range(10)))
        assert await take(first, 10) == await take(second, 10)


@pytest.mark.thorough
@on_both
async def test_a_persistent_actor_is_heard_in_its_order_from_any_replica(url: str) -> None:
    async with systems(3, url, store=url) as replicas:
        loops = [system.messages(numbers) for system in replicas]

        async def count(system: ActorSystem) -> None:
            for _ in range(6):
                await system.ask(virtual(Counter, "a"), 1)

        await asyncio.gather(*map(count, replicas))
        for loop in loops:
            assert await take(loop, 18) == list(range(1, 19))


@on_both
async def test_large_equal_and_odd_messages_arrive_unchanged(url: str) -> None:
    sent = ["x" * 1_000_000, "same", "same", "", "a\nb\0'\\", "é😀" * 9000, "x" * 7900]
    async with systems(2, url) as (first, second):
        loop = second.messages(texts)
        await asyncio.gather(*(first.publish(texts, text) for text in sent))
        assert sorted(await take(loop, len(sent))) == sorted(sent)


@pytest.mark.thorough
@on_both
async def test_the_largest_message_arrives_and_a_larger_message_is_refused(url: str) -> None:
    largest = "x" * ((15 << 20) - 200)
    async with systems(1, url) as (system,):
        loop = system.messages(texts)
        with pytest.raises(Unencodable, match="15 MiB; store the data"):
            await system.publish(texts, largest + "x" * 200)
        await asyncio.gather(system.publish(texts, "y" * 99_000), system.publish(texts, largest))
        assert sorted(map(len, await take(loop, 2))) == [99_000, len(largest)]


@on_both
async def test_schemas_do_not_hear_each_other_even_if_their_names_are_long(url: str) -> None:
    schema = f"{url}?schema={'s' * 62}"
    async with systems(2, f"{schema}a") as (first, second), systems(1, f"{schema}b") as (other,):
        loop = second.messages(numbers)
        await other.publish(numbers, 1)
        await first.publish(numbers, 2)
        assert await take(loop, 1) == [2]


@on_both
async def test_a_url_of_sqlalchemy_names_the_same_broker(url: str) -> None:
    with_driver = url.replace("postgresql:", "postgresql+psycopg:") + "?connect_timeout=5"
    async with ActorSystem(broker=url) as first, ActorSystem(broker=with_driver) as second:
        loop = second.messages(Subscription(Prefix("live.")))
        await first.run_free(free_publish(numbers, 1))
        assert await take(loop, 1) == [1]


@on_both
async def test_an_actor_does_not_hear_itself_but_its_namesake_elsewhere_does(url: str) -> None:
    here: list[int] = []
    there: list[int] = []
    async with systems(2, url) as (first, second):
        display = await first.spawn(lambda: Display(here), "display")
        await second.spawn(lambda: Display(there), "display")
        await display.ask("1")
        await first.publish(numbers, 2)
        await eventually(lambda: there, [1, 2])
    assert here == [2]


@on_both
async def test_the_key_reaches_all_and_context_variables_stay_in_the_process(url: str) -> None:
    seen: list[tuple[str, object]] = []

    class Audit(Actor[int]):
        @handler(topic=numbers)
        def note(self, _number: int) -> None:
            seen.append((USER.get(), self.context.message.headers["key"]))

    async with (
        ActorSystem(broker=url, propagate=[USER]) as first,
        ActorSystem(broker=url, propagate=[USER]) as second,
    ):
        await first.spawn(Audit)
        await second.spawn(Audit)
        USER.set("ada")
        await first.publish(numbers, 1, key=7)
        await eventually(lambda: sorted(seen), [("ada", 7), ("nobody", 7)])


@on_both
async def test_a_system_works_without_async_with(url: str) -> None:
    system = ActorSystem(broker=url)
    loop = system.messages(numbers)
    await system.publish(numbers, 1)
    await system.shutdown()
    assert [number async for number in loop] == [1]


@on_both
async def test_a_shutdown_sends_what_a_persistent_actor_has_published(url: str) -> None:
    async with ActorSystem(broker=url) as watcher:
        loop = watcher.messages(numbers)
        async with ActorSystem(store=url, broker=url) as script:
            await script.ask(virtual(Counter, "a"), 5)
        assert await take(loop, 1) == [5]


# ------------------------------------------------------------ refusals and warnings


@on_both
async def test_a_message_that_cannot_be_encoded_fails_its_publisher(url: str) -> None:
    async with ActorSystem(broker=url) as system:
        with pytest.raises(Unencodable):
            await system.publish(topic("things", object), object())


@on_both
async def test_a_group_is_refused_with_advice(url: str) -> None:
    billing = Subscription(numbers, group="billing")
    async with ActorSystem(broker=url) as system:
        with pytest.raises(ValueError, match=r"group 'billing'.*KafkaBroker"):
            system.messages(billing)
        display = await system.spawn(lambda: Display([]))
        with pytest.raises(ValueError, match=r"group 'billing'.*KafkaBroker"):
            await system.run_free(free_subscribe(billing, display))


@on_both
async def test_a_persistent_subscriber_is_refused_with_the_code_to_write(url: str) -> None:
    async with ActorSystem(store=url, broker=url) as system:
        for _ in range(2):
            with pytest.raises(TypeError, match=r"system.tell\(virtual\(Total, id\), message\)"):
                await system.ask(virtual(Total, "may"), 0)
        with pytest.raises(TypeError, match="Total cannot subscribe without a group"):
            await system.spawn(Total, "total")
        counter = await system.spawn(Counter, "counter")
        with pytest.raises(TypeError, match="Counter cannot subscribe without a group"):
            await system.run_free(free_subscribe(numbers, counter))


@pytest.mark.thorough
@simulated
async def test_a_persistent_subscriber_on_a_host_is_refused_too() -> None:
    async with ActorSystem(store=URL, broker=URL) as system:
        with pytest.raises(TypeError, match="Total cannot subscribe without a group"):
            await system.spawn(Total, "total", dispatcher="process")


@on_both
async def test_a_store_on_postgres_needs_a_broker_for_each_subscription(url: str) -> None:
    advice = r"ActorSystem\(store=url, broker=url\)"
    async with ActorSystem(store=url) as system:
        await system.publish(numbers, 1)
        with pytest.raises(ValueError, match=advice):
            await system.spawn(lambda: Display([]))
        with pytest.raises(ValueError, match=advice) as caught:
            system.messages(texts)
        await system.messages(Subscription(texts, group="readers")).aclose()
    assert "@" not in str(caught.value)


@simulated
async def test_a_durable_on_postgres_needs_a_broker_whichever_comes_first() -> None:
    async with ActorSystem() as system:
        async with system.messages(texts):
            with pytest.raises(ValueError, match="needs a broker="):
                async with Durable(system, URL, []):
                    pass
        async with Durable(system, URL, []):
            with pytest.raises(ValueError, match="needs a broker="):
                system.messages(texts)


@simulated
async def test_no_other_store_or_broker_is_refused() -> None:
    cases: list[tuple[str | None, MemoryBroker | str | None]] = [
        (URL, MemoryBroker()),
        (URL, URL),
        ("shop.db", None),
        (None, None),
    ]
    for store, broker in cases:
        with logged_warnings() as records:
            async with ActorSystem(store=store, broker=broker) as system:
                await system.spawn(lambda: Display([]))
        assert not records


@pytest.mark.parametrize(
    ("broker", "advice"),
    [
        ("kafka://ada:secret@host", r"write KafkaBroker\(url\)"),
        ("redis://ada:secret@host", "Redis cannot be the broker"),
        ("shop.db", "with SQLite leave out broker="),
        ("host=db password=secret", "must be a URL such as"),
        ("postgresql://ada:secret@x@db/shop", "broker must be a URL such as"),
        (f"{URL}?schema=a.b", "schema in the URL must be"),
    ],
)
@simulated
async def test_a_wrong_url_is_refused_and_not_shown(broker: str, advice: str) -> None:
    with pytest.raises(ValueError, match=advice) as raised:
        ActorSystem(broker=broker)
    assert "secret" not in str(raised.value)


# ------------------------------------------------------------ the simulator's faults


@pytest.mark.explore(schedules=10)
async def test_the_system_of_a_test_can_have_the_broker(sim: Simulation) -> None:
    sim.system = ActorSystem(broker=URL)
    loop = sim.system.messages(numbers)
    async with ActorSystem(broker=URL) as other:
        await other.publish(numbers, 1)
    assert await take(loop, 1) == [1]


@pytest.mark.thorough
@pytest.mark.explore(schedules=10)
async def test_a_paused_system_stops_nobody_and_catches_up(sim: Simulation) -> None:
    async with systems(2, URL, store=URL) as (first, second):
        reading = asyncio.create_task(take(second.messages(numbers), 2))
        sim.pause_replica(second)
        await first.publish(numbers, 1)
        await first.publish(numbers, 2)
        await asyncio.sleep(10)
        assert not reading.done()
        sim.resume_replica(second)
        assert await reading == [1, 2]


@pytest.mark.thorough
@pytest.mark.explore(schedules=10)
async def test_a_kill_ends_the_loops_and_publishes_of_its_clients(sim: Simulation) -> None:
    async with systems(2, URL, store=URL) as (first, second):
        surviving = first.messages(numbers)
        reading = asyncio.create_task(take(second.messages(numbers), 1))
        sim.pause_replica(second)
        publishing = asyncio.create_task(second.publish(numbers, 1))
        await asyncio.sleep(10)
        sim.kill_replica(second)
        with pytest.raises(StoreFailed, match="the system has ended"):
            await publishing
        await first.publish(numbers, 2)
        assert await reading == []
        assert await take(surviving, 1) == [2]


@pytest.mark.thorough
def test_a_search_finds_that_another_system_hears_a_message_later() -> None:
    async def expects_no_delay() -> None:
        async with systems(2, URL) as (first, second):
            await first.publish(numbers, 1)
            loop = second.messages(numbers)
            await first.publish(numbers, 2)
            assert await take(loop, 1) == [2], "heard an earlier message"

    failure = explore(expects_no_delay, 50, seed=0).failure
    assert failure is not None
    assert "heard an earlier message" in str(failure.error)


class Change(pydantic.BaseModel):
    city: str | None = None
    phone: str | None = None


@on_both
async def test_a_model_keeps_its_set_fields(url: str) -> None:
    changes = topic("live.changes", Change)
    async with systems(2, url) as (sender, receiver):
        received = receiver.messages(changes)
        await sender.publish(changes, Change(city="Lyon"))
        [change] = await take(received, 1)
    assert change.model_fields_set == {"city"}
