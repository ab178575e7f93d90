"""Agents change tables: what an event changes counts once, when it is handled."""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from enum import StrEnum
from typing import TYPE_CHECKING, Any

import msgspec
import pytest
from worlds import Simulated

from effactor.errors import Undecodable
from effactor.interpreters import MemoryBroker, RedisBroker, RedisModel
from effactor.stream_agents import App, Record, StreamT, hopping, tumbling
from effactor.topics import topic

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from worlds import World

    from effactor import ActorSystem


class Transfer(Record):
    account: str
    amount: int


def test_an_event_counts_once_and_only_if_it_is_handled(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, attempts = App("bank"), Counter[int]()
        sums = app.Table("sums", default=int)

        @app.agent(app.topic("transfers", value_type=Transfer), name="books", max_attempts=5)
        async def books(stream: StreamT[Transfer]) -> AsyncIterator[int]:
            async for transfer in stream:
                sums[transfer.account] += transfer.amount
                attempts[transfer.amount] += 1
                if transfer.amount == 20 or attempts[3] in (1, 2):
                    raise ValueError(transfer)
                yield sums[transfer.account]

        async with app:
            for amount in (1, 2, 3, 20, 4):
                await books.cast(Transfer("a", amount))
            sum_of_all = await books.ask(Transfer("a", 0))
            return attempts, sum_of_all, dict(sums)

    assert world.run(body) == ({1: 1, 2: 1, 3: 3, 20: 5, 4: 1, 0: 1}, 10, {"a": 10})


def test_an_event_sees_what_those_before_it_have_changed(world: World) -> None:
    """Also with a broker that is a server, which takes a moment for each message."""

    async def body(_: ActorSystem) -> Any:
        app = App("bank")
        sums = app.Table("sums", default=int)

        @app.agent(name="books")
        async def books(stream: StreamT[int]) -> None:
            async for amount in stream:
                sums["a"] += amount

        async with app:
            broker: Any = app.connected().system.groups.broker
            publish = broker.publish

            async def later(*message: Any) -> None:
                await asyncio.sleep(0.01)
                publish(*message)

            broker.publish = later
            await asyncio.gather(*[books.cast(1) for _ in range(10)])
            await asyncio.sleep(1)
            return dict(sums)

    assert world.run(body) == {"a": 10}


async def test_an_agent_with_concurrency_only_reads_tables(world: World) -> None:
    app = App("bank")
    sums = app.Table("sums", default=int)

    lists = app.Table("lists", default=list[int])

    @app.agent(name="reads", concurrency=2)
    async def reads(stream: StreamT[Any]) -> AsyncIterator[int]:
        async for value in stream:
            if value == 1:
                sums.update(a=1)
            if value == 2:
                lists["a"].append(value)
            yield sums["a"]

    with pytest.raises(ValueError, match=r"a change of <Table sums>.*concurrency=1"):

        @app.agent(concurrency=2)
        async def visible(stream: StreamT[Any]) -> None:
            async for value in stream:
                sums[value] += 1

    async with app:
        assert await reads.ask(0) == 0
        for value in (1, 2):
            with pytest.raises(RuntimeError, match=r"concurrency=2 can only read.*=1"):
                await reads.ask(value)


class Basket(msgspec.Struct):
    items: int = 0


class Opaque:
    items = 0


def test_any_value_can_be_changed_in_place(world: World) -> None:
    """Whether or not its class has a hash; if the change could not be seen, that is an error."""

    async def body(_: ActorSystem) -> Any:
        app = App("shop")
        baskets, pairs = (
            app.Table("baskets", default=Basket),
            app.Table("pairs", default=pair, type=tuple[list[int], int]),
        )
        opaque = app.Table("opaque", default=Opaque)

        @app.agent(name="shops")
        async def shops(stream: StreamT[int]) -> None:
            async for value in stream:
                baskets["a"].items += value
                pairs["a"][0].append(value)
                if value < 0:
                    opaque["a"].items += 1

        async with app:
            for value in (1, 2):
                await shops.cast(value)
            with pytest.raises(TypeError, match=r"table 'opaque': .* use a Record"):
                await shops.ask(-1)
            return baskets["a"].items, pairs["a"]

    def pair() -> tuple[list[int], int]:
        return [], 0

    assert world.run(body) == (3, ([1, 2], 0))


def test_a_table_is_used_like_a_dict(world: World) -> None:
    """`get`, `pop` and `setdefault` return their own default, and not that of the table."""

    async def body(_: ActorSystem) -> Any:
        app = App("dicts")
        counts = app.Table("counts", default=int)

        @app.agent(name="uses")
        async def uses(stream: StreamT[str]) -> AsyncIterator[Any]:
            async for key in stream:
                had = counts.get(key), counts.get(key, 5), counts.pop(key, 6)
                yield [*had, counts.setdefault(key, 7), counts.pop(key), counts.setdefault(key, 8)]

        async with app:
            return await uses.ask("a"), await uses.ask("a"), dict(counts)

    assert world.run(body) == ([None, 5, 6, 7, 7, 8], [8, 8, 8, 7, 7, 8], {"a": 8})


def test_a_change_of_windows_changes_each_of_them(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("windows")
        counts = app.Table("counts", default=int, windows=hopping(10, 5, time=int))

        @app.agent(name="counts")
        async def changes(stream: StreamT[int]) -> AsyncIterator[list[int]]:
            async for _ in stream:
                counts["a"] += 5
                counts["a"] -= 2
                counts["a"] *= 4
                yield list(counts["a"].values())

        async with app:
            return await changes.ask(0)

    assert world.run(body) == [12, 12]


def test_whoever_only_reads_a_table_does_not_change_it(world: World) -> None:
    """Neither values that could be changed in place, nor the windows that are open."""

    async def body(_: ActorSystem) -> Any:
        app = App("bank")
        minutes = tumbling(60, time="at")
        recent = app.Table("recent", default=list[int], windows=minutes)
        counts = app.Table("counts", default=int, windows=minutes)

        @app.agent(name="books")
        async def books(stream: StreamT[dict[str, int]]) -> AsyncIterator[int]:
            async for event in stream:
                counts["a"] += 1
                for amounts in recent["a"].values():
                    amounts.append(event["amount"])
                yield len(counts.windows("a"))

        @app.agent(name="reads", concurrency=2)
        async def reads(stream: StreamT[dict[str, int]]) -> AsyncIterator[Any]:
            async for _ in stream:
                yield [*counts["a"].values(), *recent["a"].values(), *recent["b"].values()]

        async with app:
            await books.ask({"at": 0, "amount": 5})
            seen = await reads.ask({"at": 1}, partition=0)
            await reads.ask({"at": 1000}, partition=0)
            await books.ask({"at": 2, "amount": 6})
            await asyncio.sleep(10)
            assert not app.connected().actor_system.dead_letters
            return seen, *recent.windows("a").values(), *counts.windows("a").values()

    assert world.run(body) == ([1, [5], []], [5, 6], 2)


def test_a_key_is_there_once_it_has_been_set(world: World) -> None:
    """Also if it is set to the default; and not if that has only been read."""

    async def body(_: ActorSystem) -> Any:
        app = App("bank")
        carts = app.Table("carts", default=list[str])

        @app.agent(name="shop")
        async def shop(stream: StreamT[str]) -> AsyncIterator[Any]:
            async for name in stream:
                if name == "new":
                    carts[name] = ["tea"]
                    del carts[name]
                    carts[name].append("cake")
                if name == "empty":
                    carts[name] = []
                yield carts[name], list(carts)

        async with app:
            return [await shop.ask(name) for name in ("old", "new", "empty", "old")], dict(carts)

    replies, kept = world.run(body)
    assert replies == [
        ([], []),
        (["cake"], ["new"]),
        ([], ["new", "empty"]),
        ([], ["new", "empty"]),
    ]
    assert kept == {"new": ["cake"], "empty": []}


def test_each_reading_in_an_event_gives_the_same_values(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("bank")
        recent = app.Table("recent", default=list[int], windows=tumbling(1e9))

        @app.agent(name="books")
        async def books(stream: StreamT[int]) -> AsyncIterator[Any]:
            async for amount in stream:
                (first,) = recent["a"].values()
                first.append(amount)
                (second,) = recent["a"].values()
                second.append(-amount)
                yield first

        async with app:
            return await books.ask(1), list(recent.windows("a").values())

    assert world.run(body) == ([1, -1], [[1, -1]])


def test_windows_close_after_a_restart_too(world: World) -> None:
    """Though the times of the first run were much later."""

    async def body(_: ActorSystem) -> Any:
        app = App("bank")
        counts = app.Table("counts", default=int, windows=tumbling(60, time="at"))

        @app.agent(name="books")
        async def books(stream: StreamT[dict[str, Any]]) -> AsyncIterator[list[Any]]:
            async for event in stream:
                counts[event["key"]] += 1
                yield []

        async with app:
            await books.ask({"key": "a", "at": 9e8})
        async with app:
            for key, at in (("b", 0), ("c", 100), ("d", 200)):
                await books.ask({"key": key, "at": at})
            changelog = topic("bank-counts-windows-changelog", object)
            return list(await app.connected().system.groups.broker.latest(changelog))

    assert world.run(body) == ["open 0", "1970-01-01T00:03:00.000000+00:00/d"]


@pytest.mark.parametrize("slow", [False, True])
def test_an_event_whose_changes_the_broker_refuses_comes_again(world: World, *, slow: bool) -> None:
    async def body(_: ActorSystem) -> Any:
        app, failures = App("bank"), [1, 2]
        sums = app.Table("sums", default=int)

        @app.agent(name="books")
        async def books(stream: StreamT[int]) -> None:
            async for amount in stream:
                sums["a"] += amount
                sums["b"] += amount

        async with app:
            broker: Any = app.connected().system.groups.broker
            publish = broker.publish

            def fails(*message: Any) -> None:
                if message[2] == "b" and failures and failures.pop():
                    raise ConnectionError
                publish(*message)

            async def fails_later(*message: Any) -> None:
                await asyncio.sleep(0.01)
                fails(*message)

            broker.publish = fails_later if slow else fails
            for amount in (1, 10, 100):
                await books.cast(amount)
            await asyncio.sleep(10)
            return dict(sums)

    assert world.run(body) == {"a": 111, "b": 111}


def test_what_the_broker_does_not_have_yet_is_not_overwritten(world: World) -> None:
    """One agent reads two streams, and each waits for the broker on its own."""

    async def body(_: ActorSystem) -> Any:
        app = App("bank")
        sums = app.Table("sums", default=int)
        more = app.topic("more")

        @app.agent(name="books")
        async def books(stream: StreamT[int]) -> None:
            async for amount in stream & more.stream():
                sums["a"] += amount

        async with app:
            broker: Any = app.connected().system.groups.broker
            publish, last = broker.publish, [asyncio.ensure_future(asyncio.sleep(0))]

            async def later(before: asyncio.Future[None], *message: Any) -> None:
                await before  # a server takes messages in order
                await asyncio.sleep(0.01)
                publish(*message)

            def begin(*message: Any) -> asyncio.Future[None]:
                last[0] = asyncio.ensure_future(later(last[0], *message))
                return last[0]

            broker.publish = begin
            await asyncio.sleep(0.1)
            for _time in range(10):
                await asyncio.gather(books.cast(1), more.send(value=100))
            await asyncio.sleep(1)
            return dict(sums)

    assert world.run(body) == {"a": 1010}


async def test_events_of_two_partitions_cannot_change_one_key(world: World) -> None:
    app = App("bank")
    sums = app.Table("sums", default=int)

    @app.agent(app.topic("amounts", partitions=2), name="books")
    async def books(stream: StreamT[int]) -> AsyncIterator[None]:
        async for amount in stream:
            sums["a"] += amount
            yield

    async with app:
        await books.ask(1, partition=0)
        with pytest.raises(ValueError, match=r"partitions 0 and 1 change the key 'a'.*group_by"):
            await books.ask(1, partition=1)


def bank(broker: Any, *agents: str) -> Any:
    """Return an app whose agents add the amounts of their topics to one key, and its table."""
    app = App("bank", broker=broker)
    sums = app.Table("sums", default=int)

    async def books(stream: StreamT[int]) -> None:
        async for amount in stream:
            sums["a"] += amount

    for names in agents:
        app.agent(app.topic(*names), name=names)(books)
    return app, sums


@pytest.mark.parametrize("agents", [["xy"], ["x", "y"]], ids=["two topics", "two agents"])
def test_two_origins_in_one_worker_reach_the_changelog_in_order(agents: list[str]) -> None:
    async def body(_: ActorSystem) -> int:
        app, sums = bank(RedisBroker(RedisModel()), *agents)
        async with app:
            for _time in range(40):
                await asyncio.gather(*(app.topic(name).send(value=1) for name in "xy"))
            await asyncio.sleep(5)
        async with app:
            return int(sums["a"])

    assert [Simulated(seed).run(body) for seed in range(3)] == [80] * 3


def test_two_origins_in_two_workers_are_reported(caplog: pytest.LogCaptureFixture) -> None:
    async def body(_: ActorSystem) -> None:
        broker = MemoryBroker()
        (first, _x), (second, _y) = bank(broker, "x"), bank(broker, "y")
        async with first, second:
            for name in "xyy":
                await first.topic(name).send(value=1)
                await asyncio.sleep(1)

    Simulated(0).run(body)
    (line,) = [each.getMessage() for each in caplog.records if each.levelname == "ERROR"]
    assert all(part in line for part in ("'sums'", "bank-x from x", "bank-y from y", "group_by"))


def test_a_worker_that_wakes_from_a_pause_reports_no_failure(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def body(_: ActorSystem) -> Any:
        broker, pauses = MemoryBroker(), [100]

        def worker() -> Any:
            app = App("bank", broker=broker, lease=5)
            sums = app.Table("sums", default=int)

            @app.agent(app.topic("x"), name="books")
            async def books(stream: StreamT[int]) -> None:
                async for amount in stream:
                    sums["a"] += amount
                    await asyncio.sleep(pauses.pop() if pauses else 0)

            return app, sums

        (first, one), (second, other) = worker(), worker()
        async with first, second:
            await first.topic("x").send(value=1)
            await asyncio.sleep(200)
            return one["a"], other["a"]

    assert Simulated(0).run(body) == (1, 1)
    assert "another agent" not in caplog.text


class Color(StrEnum):
    RED = "red"


async def test_a_table_holds_what_a_restart_would_read(world: World) -> None:
    """And shares no object with the agent."""
    app, mine = App("shop"), list[Any]()
    plain, colors = app.Table("plain"), app.Table("colors", type=Color)
    windowed = app.Table("windowed", default=list[int], windows=tumbling(1e9))
    values = [defaultdict[str, int](int), Color.RED, mine]

    @app.agent(name="stores")
    async def stores(stream: StreamT[int]) -> AsyncIterator[None]:
        async for number in stream:
            plain["a"], colors["a"] = values[number], "red"
            windowed["a"] += [1]
            yield

    async with app.test_context():
        for number in (0, 1):
            with pytest.raises(RuntimeError, match=r"'plain'.*after a restart.*type="):
                await stores.ask(number)
        mine.append(Color.RED)
        await stores.ask(2)
        await asyncio.sleep(0.01)
        for each in (mine, *windowed.windows("a").values()):
            each.append(2)
        assert (plain["a"], *windowed.windows("a").values()) == (["red"], [1])
        assert (type(plain["a"][0]), type(colors["a"])) == (str, Color)


async def test_stored_values_of_another_type_name_the_table(world: World) -> None:
    broker = MemoryBroker()
    before, _ = bank(broker, "x")
    async with before:
        await before.topic("x").send(value=1)
        await asyncio.sleep(0.01)
    app = App("bank", broker=broker)
    app.Table("sums", type=str)
    with pytest.raises(Undecodable, match=r"table 'sums'.*type="):
        await app.start()
