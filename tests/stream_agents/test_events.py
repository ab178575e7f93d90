"""Events of agents: what is acknowledged has been handled, and what fails comes again."""

import asyncio
from collections.abc import AsyncIterator
from functools import partial
from typing import Any, NamedTuple

import pytest
from effort import SEED, scaled
from heartbeats import without_heartbeats
from waiting import until
from worlds import World

from effactor import ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import MessageDropped
from effactor.interpreters import Simulation, explore
from effactor.stream_agents import App, Event, Record, StreamT

# These tests take minutes of virtual time, in which each look is a step.
at_last = partial(until, seconds=10_000, interval=0.1)


class Transfer(Record):
    account: str
    amount: int


class Named(NamedTuple):
    account: str
    amount: int


def test_an_event_whose_handler_failed_comes_again(world: World) -> None:
    async def body(_: ActorSystem) -> list[int]:
        app, got = App("retries"), list[int]()

        @app.agent(name="flaky")
        async def flaky(stream: StreamT[int]) -> None:
            async for value in stream:
                got.append(value)
                if value == 2 and got.count(2) < 3:
                    raise ValueError(value)

        async with app:
            for value in (1, 2, 3):
                await flaky.cast(value)
            await at_last(lambda: 3 in got)
        return got

    assert world.run(body) == [1, 2, 2, 2, 3]


def test_an_event_that_fails_each_time_is_a_dead_letter(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, got = App("poison"), list[int]()

        @app.agent(name="flaky", max_attempts=5)
        async def flaky(stream: StreamT[int]) -> None:
            async for value in stream:
                got.append(value)
                if value == 2:
                    raise ValueError(value)

        async with app:
            for value in (1, 2, 3):
                await flaky.cast(value)
            await at_last(lambda: 3 in got)
            return got, [
                dead_letter.message for dead_letter in app._connected().actor_system.dead_letters
            ]

    assert world.run(body) == ([1, 2, 2, 2, 2, 2, 3], [2])


@pytest.mark.parametrize("sends", ["group_by", "through"])
def test_an_event_that_fails_before_it_is_sent_on_is_like_any_other(
    world: World, sends: str
) -> None:
    async def body(_: ActorSystem) -> Any:
        app, attempts, got = App("ways"), list[int](), list[int]()
        other = app.topic("other")

        def inverse(number: int) -> int:
            attempts.append(number)
            return 12 // number

        @app.agent(name="divides", max_attempts=5)
        async def divides(stream: StreamT[int]) -> AsyncIterator[int]:
            made = stream.map(inverse)
            grouped = made.group_by(abs) if sends == "group_by" else made.through(other)
            async for number in grouped:
                got.append(number)
                yield number

        async with app:
            for number in (3, 0, 2):
                await divides.cast(number)
            with pytest.raises(ZeroDivisionError):
                await divides.ask(0)
            assert await divides.ask(6) == 2
            return (
                attempts,
                got,
                [dead_letter.message for dead_letter in app._connected().actor_system.dead_letters],
            )

    assert world.run(body) == ([3, *[0] * 5, 2, 0, 6], [4, 6, 2], [0, 0])


def test_an_agent_outlives_what_it_awaits(world: World) -> None:
    """What is cancelled is a task of others, and not the agent."""

    async def body(_: ActorSystem) -> Any:
        app, attempts = App("waits"), list[int]()

        @app.agent(name="waits")
        async def waits(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream:
                attempts.append(value)
                if len(attempts) == 1:
                    job = asyncio.create_task(asyncio.sleep(5))
                    asyncio.get_running_loop().call_later(1, job.cancel)
                    await job
                yield value

        async with app:
            await waits.cast(1)
            return await waits.ask(2), attempts

    assert world.run(body) == (2, [1, 1, 2])


def test_no_event_is_taken_for_the_end_of_a_stream(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, names = App("names"), {1: "one", 2: "two"}

        def name(number: int) -> str:
            return next(name for known, name in names.items() if known == number)

        @app.agent(name="names")
        async def named(stream: StreamT[int]) -> AsyncIterator[str]:
            async for each in stream.map(name):
                yield each

        async with app:
            return await asyncio.gather(*map(named.ask, (1, 3, 2)), return_exceptions=True)

    one, error, two = world.run(body)
    assert (one, two) == ("one", "two")
    assert "StopIteration" in str(error)


def test_apps_with_equal_agents_get_all_events_each(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        broker, got = MemoryBroker(), list[tuple[str, int]]()

        def service(name: str) -> App:
            app = App(name, broker=broker)

            @app.agent(app.topic("orders"), name="process")
            async def process(stream: StreamT[int]) -> None:
                async for order in stream.group_by(abs):
                    got.append((name, order))

            return app

        async with service("billing") as billing, service("audit"):
            for order in range(3):
                await billing.topic("orders").send(value=order)
            await at_last(lambda: len(got) == 6)
        return sorted(got)

    assert world.run(body) == [(name, order) for name in ("audit", "billing") for order in range(3)]


def test_what_a_stopped_worker_has_not_handled_goes_to_another(world: World) -> None:
    async def body(_: ActorSystem) -> list[Any]:
        broker, got = MemoryBroker(), list[Any]()

        def worker(name: str) -> App:
            app = App("bank", broker=broker)

            @app.agent(name="books")
            async def books(stream: StreamT[int]) -> None:
                async for value in stream:
                    if name == "first" and value == 2:
                        await asyncio.Future[None]()
                    got.append((name, value))

            return app

        first, second = worker("first"), worker("second")
        await first.start()
        for value in (1, 2, 3):
            await first.agents["books"].cast(value)
        await at_last(lambda: got)
        async with second:
            await first.stop(timeout=0.1)
            await at_last(lambda: len(got) == 3)
        return got

    assert world.run(body) == [("first", 1), ("second", 2), ("second", 3)]


@pytest.mark.search
@without_heartbeats()
def test_a_silent_worker_loses_a_slow_event_but_no_fast_ones(world: World) -> None:
    """A worker has an event for 60 seconds; each that it has handled gives it more time."""

    async def body(_: ActorSystem) -> list[Any]:
        broker, got = MemoryBroker(), list[Any]()

        def worker(name: str) -> App:
            app = App("bank", broker=broker)
            counts = app.Table("counts", default=int)

            @app.agent(name="books")
            async def books(stream: StreamT[int]) -> None:
                async for number in stream:
                    got.append((name, number))
                    if len(got) == 1:
                        await asyncio.sleep(70)
                        raise ValueError(name)
                    await asyncio.sleep(2)
                    counts["a"] += 1

            return app

        first = worker("first")
        await first.start()
        await first.agents["books"].cast(0)
        await at_last(lambda: got)
        async with worker("second"):
            await at_last(lambda: len(got) == 2)
            for _time in range(50):
                await first.agents["books"].cast(1)
            await at_last(lambda: len(got) >= 52)
            await asyncio.sleep(100)
            await first.stop()
        return got

    got = world.run(body)
    assert got[:2] == [("first", 0), ("second", 0)]
    assert len(got) == 52
    assert len(set(got[2:])) == 1


def test_an_event_that_kills_its_workers_is_dead_lettered(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        broker, got, dead_letters = MemoryBroker(), list[int](), list[Any]()
        for number in range(5):
            app = App("bank", broker=broker)

            @app.agent(name="books", max_attempts=5)
            async def books(stream: StreamT[int], number: int = number) -> None:
                async for _ in stream:
                    got.append(number)
                    if number < 4:
                        await asyncio.Future[None]()
                    raise ValueError(number)

            await app.start()
            if not number:
                await books.cast(1)
            while len(got) <= number:  # noqa: ASYNC110 - it is the app that changes it
                await asyncio.sleep(0.1)
            await asyncio.sleep(0.1)
            dead_letters = [
                dead_letter.message for dead_letter in app._connected().actor_system.dead_letters
            ]
            await app.stop(timeout=0)
        return got, dead_letters

    assert world.run(body) == ([0, 1, 2, 3, 4], [1])


@pytest.mark.parametrize("concurrency", [1, 3])
def test_a_worker_keeps_an_event_that_takes_longer_than_its_lease(
    world: World, concurrency: int
) -> None:
    async def body(_: ActorSystem) -> list[int]:
        broker = MemoryBroker()
        got: list[int] = []

        def worker() -> App:
            app = App("bank", broker=broker)

            @app.agent(name="books", concurrency=concurrency)
            async def books(stream: StreamT[int]) -> None:
                async for seconds in stream:
                    got.append(seconds)
                    await asyncio.sleep(seconds)

            return app

        async with worker() as first, worker():
            for seconds in (100, 200, 1):
                await first.agents["books"].cast(seconds, key="a")
            await asyncio.sleep(1000)
        return got

    assert world.run(body) == [100, 200, 1]


@without_heartbeats()
def test_an_app_says_how_long_a_worker_may_be_silent(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        broker, got = MemoryBroker(), list[int]()

        def worker() -> App:
            app = App("bank", broker=broker, lease=200)
            counts = app.Table("counts", default=int)

            @app.agent(name="books")
            async def books(stream: StreamT[int]) -> AsyncIterator[int]:
                async for seconds in stream:
                    got.append(seconds)
                    await asyncio.sleep(seconds)
                    counts["a"] += 1
                    yield counts["a"]

            return app

        async with worker() as first, worker():
            books = first.agents["books"]
            replies = [await books.ask(100, timeout=1000)]
            await asyncio.sleep(1000)
            replies.append(await books.ask(10, timeout=1000))
            await asyncio.sleep(1000)
            await books.ask(250, timeout=1000)
            await asyncio.sleep(1)
            return replies, got[:3]

    assert world.run(body) == ([1, 2], [100, 10, 250])


@without_heartbeats()
def test_an_event_that_silences_each_worker_for_its_lease_is_dead_lettered(world: World) -> None:
    """Otherwise two workers would hand it to each other forever, and nothing behind it came."""

    async def body(_: ActorSystem) -> Any:
        broker, got = MemoryBroker(), list[int]()

        def worker() -> App:
            app = App("bank", broker=broker)

            @app.agent(name="books", max_attempts=5)
            async def books(stream: StreamT[int]) -> None:
                async for seconds in stream:
                    got.append(seconds)
                    await asyncio.sleep(seconds)

            return app

        async with worker() as first, worker() as second:
            for seconds in (100, 100, 1):
                await first.agents["books"].cast(seconds)
            await asyncio.sleep(1000)
            dead_letters = [
                dead_letter.message
                for app in (first, second)
                for dead_letter in app._connected().actor_system.dead_letters
            ]
        return got, dead_letters

    assert world.run(body) == ([100] * 10 + [1], [100, 100])


def test_no_event_that_cannot_be_read_comes_again(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        broker = MemoryBroker(encode=True)
        wrong, right = App("wrong", broker=broker), App("right", broker=broker)

        @right.agent(right.topic("numbers", value_type=int), name="reads")
        async def reads(stream: StreamT[int]) -> None:
            async for _ in stream:
                pass

        async with right:
            await wrong.topic("numbers", value_type=str).send(value="one")
            await asyncio.sleep(1)
            await wrong.stop()
            return list(broker._backend.unacknowledged()), len(
                right._connected().actor_system.dead_letters
            )

    assert world.run(body) == ([], 1)


def test_no_topic_of_several_waits_for_the_others(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, got = App("news"), list[int]()
        both, second = app.topic("first", "second"), app.topic("second")

        @app.agent(both, name="reads")
        async def reads(stream: StreamT[int]) -> None:
            async for value in stream:
                got.append(value)

        async with app:
            for _time in range(250):
                await both.send(value=0)
                await second.send(value=1)
            await at_last(lambda: len(got) == 500)
        return got

    assert 1 in world.run(body)[:250]


def test_events_of_an_account_are_brought_together(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        broker, got = MemoryBroker(), list[tuple[int, str, int]]()

        def worker(number: int) -> App:
            app = App("bank", broker=broker)

            @app.agent(app.topic("transfers", value_type=Transfer, partitions=4), name="books")
            async def books(stream: StreamT[Transfer]) -> AsyncIterator[int]:
                big = stream.filter(lambda transfer: transfer.amount >= 0)
                async for transfer in big.group_by(Transfer.account):
                    await asyncio.sleep(0)
                    got.append((number, transfer.account, transfer.amount))
                    yield transfer.amount

            return app

        async with worker(1) as app, worker(2):
            transfers = [Transfer(account, amount) for amount in range(5) for account in "abcdef"]
            for transfer in transfers:
                assert await app.agents["books"].ask(transfer) == transfer.amount
            with pytest.raises(MessageDropped, match="filtered out the event"):
                await app.agents["books"].ask(Transfer("a", -1))
        return got

    got = world.run(body)
    assert len(got) == 30
    assert {number for number, *_ in got} == {1, 2}
    for account in "abcdef":
        mine = [(number, amount) for number, name, amount in got if name == account]
        assert mine == [(mine[0][0], amount) for amount in range(5)]


@pytest.mark.parametrize("event", [Transfer("a", 1), Named("a", 1), {"account": "a"}])
def test_events_are_grouped_by_the_name_of_a_field(world: World, event: Any) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("bank")
        kind: type[Any] = event.__class__

        @app.agent(app.topic("events", value_type=kind), name="books")
        async def books(stream: StreamT[Any]) -> AsyncIterator[Any]:
            async for each in stream.group_by("account").events():
                yield each.key

        async with app:
            return await books.ask(event)

    assert world.run(body) == "a"


def test_an_agent_continues_with_what_comes_through_another_topic(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, attempts = App("bank"), list[int]()
        other, third = app.topic("other"), app.topic("third")

        @app.agent(name="twice")
        async def twice(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream.map(lambda value: value * 2).through(other):
                attempts.append(value)
                if attempts == [4]:
                    raise ValueError(value)  # it is called again, and so is `through`
                if value == 6:
                    stream.through(third)
                yield value

        async with app:
            await twice.cast(2)
            assert await twice.ask(5) == 10
            with pytest.raises(RuntimeError, match="the events already go to other"):
                await twice.ask(3)
        return attempts

    assert world.run(body) == [4, 4, 10, 6]


def test_sinks_get_what_is_yielded_one_after_another(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, got = App("sinks"), list[Any]()
        log = app.topic("log")

        async def slow(value: int) -> None:
            await asyncio.sleep(1)
            got.append(("slow", value))

        @app.agent(name="other")
        async def other(stream: StreamT[int]) -> None:
            async for value in stream:
                got.append(("agent", value))

        @app.agent(log, name="logs")
        async def logs(stream: StreamT[int]) -> None:
            async for value in stream:
                got.append(("topic", value))

        def quick(value: int) -> str:
            got.append(("function", value))
            return "what a sink returns means nothing"

        sinks: list[Any] = [quick, slow, other, log]

        @app.agent(name="source", sink=sinks)
        async def source(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream:
                yield value * 10

        async with app:
            await source.cast(1)
            await source.cast(2)
            await at_last(lambda: len(got) == 8)
        return got

    got = world.run(body)
    assert [each for each in got if each[0] in ("function", "slow")] == [
        ("function", 10),
        ("slow", 10),
        ("function", 20),
        ("slow", 20),
    ]
    assert [each for each in got if each[0] == "agent"] == [("agent", 10), ("agent", 20)]
    assert [each for each in got if each[0] == "topic"] == [("topic", 10), ("topic", 20)]


def test_a_reply_can_go_to_another_agent(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, got = App("replies"), list[int]()

        @app.agent(name="double")
        async def double(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream:
                yield value * 2

        @app.agent(name="hears")
        async def hears(stream: StreamT[int]) -> None:
            async for value in stream:
                got.append(value)

        async with app:
            await double.send(value=4, reply_to=hears)
            assert await double.ask(5, reply_to=hears, correlation_id="x") == 10
            await at_last(lambda: len(got) == 2)
        return got

    assert world.run(body) == [8, 10]


async def test_an_agent_replies_beside_another_topic(world: World) -> None:
    """The backchannel of Faust's guide."""
    app = App("backchannel")
    numbers = app.topic("numbers")

    @app.agent(app.topic("questions", "numbers"), name="sums")
    async def sums(stream: StreamT[Any]) -> AsyncIterator[int]:
        total = 0
        async for event in stream.events():
            if event.topic == "questions":
                yield total
            else:
                total += int(event.value)

    clock = asyncio.get_running_loop().time
    async with app:
        assert await sums.ask("total?") == 0
        for number in range(5):
            await numbers.send(value=number)
        while True:
            total = await sums.ask("total?")
            if total == 10:
                break
            await asyncio.sleep(0)
        began = clock()
    assert clock() - began < 1
    assert total == 10


def test_each_event_of_a_batch_can_have_its_reply(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("batches")

        @app.agent(name="doubles")
        async def doubles(stream: StreamT[int]) -> None:
            async for events in stream.events().batch(3):
                for event in events:
                    assert isinstance(event, Event)
                    await event.reply((event.value * 2, event.key))

        async with app:
            return await doubles.kvjoin([("a", 1), ("b", 2), ("c", 3)])

    assert world.run(body) == [(2, "a"), (4, "b"), (6, "c")]


@pytest.mark.parametrize("step", ["group_by", "through"])
def test_an_agent_with_concurrency_sends_no_events_on(world: World, step: str) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("many")

        @app.agent(concurrency=2, name="groups")
        async def groups(stream: StreamT[Transfer]) -> None:
            argument = Transfer.account if step == "group_by" else app.topic("next")
            async for _ in getattr(stream.filter(bool), step)(argument):
                pass

        reported: list[dict[str, Any]] = []
        asyncio.get_running_loop().set_exception_handler(lambda _, it: reported.append(it))
        async with app:
            await at_last(lambda: len(reported) == 2)
            return str(app._connected().ended)

    assert f"{step}: many-groups handles 2 events concurrently" in world.run(body)


@pytest.mark.search
def test_order_is_kept_and_nothing_lost_in_any_schedule() -> None:
    """Members fail and leave in the midst of their events."""

    async def scenario(sim: Simulation) -> None:
        sim.allow(ValueError)
        broker, got = MemoryBroker(), dict[str, list[int]](a=[], b=[])
        failing = {("a", 1), ("b", 2)}

        def worker() -> App:
            app = App("bank", broker=broker)

            @app.agent(app.topic("transfers", value_type=Transfer, partitions=2), name="books")
            async def books(stream: StreamT[Transfer]) -> None:
                async for transfer in stream:
                    failure = transfer.account, transfer.amount
                    if failure in failing:
                        failing.remove(failure)
                        raise ValueError(failure)
                    await asyncio.sleep(0)
                    if transfer.amount not in got[transfer.account]:  # at least once
                        got[transfer.account].append(transfer.amount)

            return app

        first, second = worker(), worker()
        await first.start()
        await second.start()
        for amount in range(4):
            for account in "ab":
                transfer = Transfer(account, amount)
                await first.agents["books"].cast(transfer, key=account)
        await asyncio.sleep(0)
        await second.stop(timeout=1)
        await at_last(lambda: sum(map(len, got.values())) == 8)
        await first.stop()
        assert got == {"a": [0, 1, 2, 3], "b": [0, 1, 2, 3]}

    verdict = explore(scenario, scaled(100), seed=SEED, max_delay=100)
    assert verdict.ok, verdict
