"""Agents change tables: what an event changes counts once, when it is handled."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Final

import msgspec
import pytest
from effort import SEED, scaled
from stream_agents.held_commits import HeldCommits, stored_entries
from worlds import Simulated, World, in_one_world

from effactor import ActorSystem
from effactor.brokers import MemoryBroker
from effactor.interpreters import Simulation, explore
from effactor.stream_agents import App, Record, StreamT, Table, hopping, tumbling

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class Transfer(Record):
    account: str
    amount: int


async def test_an_event_counts_once_and_only_if_it_is_handled(world: World) -> None:
    app = App("bank", broker=MemoryBroker())
    attempts = Counter[int]()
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
            await books.cast(Transfer("a", amount), key="a")
        assert await books.ask(Transfer("a", 0), key="a") == 10
        await asyncio.sleep(1)
        assert await sums.snapshot() == {"a": 10}
    assert attempts == {1: 1, 2: 1, 3: 3, 20: 5, 4: 1, 0: 1}


async def test_an_event_sees_what_those_before_it_have_changed(world: World) -> None:
    """Also if the broker does not have that yet, so that no other code can see it."""
    commits = HeldCommits("bank-books")
    app = App("bank", broker=commits.broker)
    sums = app.Table("sums", default=int)

    @app.agent(name="books")
    async def books(stream: StreamT[int]) -> AsyncIterator[int]:
        async for amount in stream:
            sums["a"] += amount
            yield sums["a"]

    async with app:
        commits.hold()
        assert [await books.ask(1) for _ in range(10)] == list(range(1, 11))
        await asyncio.sleep(1)
        assert await sums.snapshot() == {}
        commits.deliver()
        assert await sums.snapshot() == {"a": 10}


async def test_an_agent_with_concurrency_only_reads_tables(world: World) -> None:
    app = App("bank")
    sums = app.GlobalTable("sums", default=int)
    lists = app.GlobalTable("lists", default=list[int])

    @app.agent(name="writes", tables=[sums, lists])
    async def writes(stream: StreamT[int]) -> None:
        async for value in stream:
            sums["a"] += value
            lists["a"].append(value)

    @app.agent(name="reads", concurrency=2)
    async def reads(stream: StreamT[str]) -> AsyncIterator[Any]:
        async for change in stream:
            if change == "assign":
                sums.update(a=1)
            if change == "in place":
                lists["a"].append(0)
            yield [sums["a"], lists["a"], lists["b"]]

    @app.agent(name="adds", concurrency=2)
    async def adds(stream: StreamT[str]) -> None:
        async for key in stream:
            sums[key] += 1

    async with app:
        with pytest.raises(RuntimeError, match="'sums': only its agent, 'writes', can change it"):
            await adds.ask("a")
        await writes.cast(5)
        await asyncio.sleep(1)
        with pytest.raises(RuntimeError, match="'sums': only its agent, 'writes', can change it"):
            await reads.ask("assign")
        with pytest.raises(RuntimeError, match="'lists': a value of the replica was changed in"):
            await reads.ask("in place")
        assert await reads.ask("nothing") == [5, [5], []]


async def test_only_code_that_handles_an_event_changes_tables(world: World) -> None:
    app = App("bank")
    sums = app.GlobalTable("sums", default=int)
    tasks: list[asyncio.Task[None]] = []
    refusal = "'sums': only its agent, 'books', can change it, while handling an event"

    async def add_later() -> None:
        await asyncio.sleep(1)
        sums["a"] += 1

    @app.agent(name="books")
    async def books(stream: StreamT[int]) -> None:
        async for amount in stream:
            sums["a"] += amount
            tasks.append(asyncio.create_task(add_later()))

    with pytest.raises(RuntimeError, match="'sums' has no values before its app has started"):
        len(sums)
    async with app:
        with pytest.raises(RuntimeError, match=refusal):
            sums["a"] = 1
        await books.cast(5)
        await asyncio.sleep(0.1)
        with pytest.raises(RuntimeError, match=refusal):
            await tasks[0]
        assert sums["a"] == 5


class Basket(msgspec.Struct):
    items: int = 0


@dataclass(frozen=True)
class Shelf:
    items: list[int] = field(default_factory=list[int])


class Opaque:
    items = 0


async def test_any_value_can_be_changed_in_place(world: World) -> None:
    """Whether or not its class has a hash; if the change could not be seen, that is an error."""

    def pair() -> tuple[list[int], int]:
        return [], 0

    app = App("shop")
    baskets = app.Table("baskets", default=Basket)
    pairs = app.Table("pairs", default=pair, type=tuple[list[int], int])
    shelves = app.Table("shelves", default=Shelf)
    opaque = app.Table("opaque", default=Opaque)

    @app.agent(name="shops")
    async def shops(stream: StreamT[int]) -> None:
        async for value in stream:
            baskets["a"].items += value
            pairs["a"][0].append(value)
            shelves["a"].items.append(value)
            if value < 0:
                opaque["a"].items += 1

    async with app:
        for value in (1, 2):
            await shops.cast(value)
        with pytest.raises(RuntimeError, match=r"cannot be encoded: table 'opaque'"):
            await shops.ask(-1)
        await asyncio.sleep(1)
        assert await baskets.snapshot() == {"a": Basket(3)}
        assert await pairs.snapshot() == {"a": ([1, 2], 0)}
        assert await shelves.snapshot() == {"a": Shelf([1, 2])}


@in_one_world
async def test_keys_share_no_default_even_if_its_function_returns_one_object(world: World) -> None:
    app = App("shop")
    shared: list[str] = []
    carts = app.Table("carts", default=lambda: shared, type=list[str])

    @app.agent(name="shop")
    async def shop(stream: StreamT[str]) -> None:
        async for name in stream:
            carts[name].append(name)

    async with app:
        for name in "ab":
            await shop.cast(name)
        await asyncio.sleep(1)
        assert await carts.snapshot() == {"a": ["a"], "b": ["b"]}


async def test_a_table_is_used_like_a_dict(world: World) -> None:
    """`get`, `pop` and `setdefault` return their own default, and not that of the table."""
    app = App("dicts")
    counts = app.Table("counts", default=int)

    @app.agent(name="uses")
    async def uses(stream: StreamT[str]) -> AsyncIterator[Any]:
        async for key in stream:
            had = counts.get(key), counts.get(key, 5), counts.pop(key, 6)
            yield [*had, counts.setdefault(key, 7), counts.pop(key), counts.setdefault(key, 8)]

    async with app:
        assert await uses.ask("a") == [None, 5, 6, 7, 7, 8]
        assert await uses.ask("a") == [8, 8, 8, 7, 7, 8]
        await asyncio.sleep(1)
        assert await counts.snapshot() == {"a": 8}


async def test_reading_a_key_does_not_add_it_and_a_removed_one_is_gone(world: World) -> None:
    broker = MemoryBroker()
    app = App("bank", broker=broker)
    sums = app.Table("sums", default=int)
    lists = app.Table("lists", default=list[int])

    @app.agent(name="books")
    async def books(stream: StreamT[str]) -> AsyncIterator[None]:
        async for step in stream:
            if step == "fill":
                sums.update(a=1, b=1)
                lists.update(a=[1], b=[1])
            else:
                assert sums["c"] == 0
                assert lists["c"] == []
                assert "c" not in lists
                assert len(lists) == 2
                del sums["a"]
                assert "a" not in sums
                assert len(sums) == 1
                with pytest.raises(KeyError):
                    del sums["a"]
                sums["a"] += 7
                del sums["b"]
                assert list(sums) == ["a"]
            yield

    async with app:
        await books.ask("fill")
        await books.ask("change")
    assert await stored_entries(broker._backend, "bank-sums-changelog") == {"a": b"7"}
    assert sorted(await stored_entries(broker._backend, "bank-lists-changelog")) == ["a", "b"]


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


async def test_an_event_that_only_reads_a_table_does_not_change_it(world: World) -> None:
    """Not even values that could be changed in place."""
    app = App("bank")
    minutes = tumbling(60, time="at")
    recent = app.Table("recent", default=list[int], windows=minutes)
    counts = app.Table("counts", default=int, windows=minutes)

    @app.agent(name="books")
    async def books(stream: StreamT[dict[str, int]]) -> AsyncIterator[Any]:
        async for event in stream:
            if "amount" in event:
                counts["a"] += 1
                for amounts in recent["a"].values():
                    amounts.append(event["amount"])
            yield [*counts["a"].values(), *recent["a"].values(), *recent["b"].values()]

    async with app:
        await books.ask({"at": 0, "amount": 5})
        assert await books.ask({"at": 1}) == [1, [5], []]
        await books.ask({"at": 59})
        await books.ask({"at": 2, "amount": 6})
        await asyncio.sleep(10)
        assert not app._connected().actor_system.dead_letters
        assert await recent.snapshot() == {"a": {EPOCH: [5, 6]}}
        assert await counts.snapshot() == {"a": {EPOCH: 2}}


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
            replies = [await shop.ask(name) for name in ("old", "new", "empty", "old")]
            return replies, await carts.snapshot()

    replies, kept = world.run(body)
    assert replies == [
        ([], []),
        (["cake"], ["new"]),
        ([], ["new", "empty"]),
        ([], ["new", "empty"]),
    ]
    assert kept == {"new": ["cake"], "empty": []}


async def test_each_reading_in_an_event_gives_the_same_values(world: World) -> None:
    app = App("bank")
    recent = app.Table("recent", default=list[int], windows=hopping(2, 1, time=int))

    @app.agent(name="books")
    async def books(stream: StreamT[int]) -> AsyncIterator[Any]:
        async for _ in stream:
            first = list(recent["a"].values())
            for values in first:
                values.append(1)
            for values in recent["a"].values():
                values.append(-1)
            yield first

    async with app:
        assert await books.ask(1) == [[1, -1]] * 2
        await books.ask(1)
        await asyncio.sleep(1)
        assert list((await recent.snapshot())["a"].values()) == [[1, -1, 1, -1]] * 2


async def test_changes_in_place_keep_no_closed_window_and_say_who_is_late(world: World) -> None:
    app = App("bank")
    recent = app.Table("recent", default=list[int], windows=tumbling(10, time=int))

    @app.agent(name="books")
    async def books(stream: StreamT[int]) -> None:
        async for time in stream:
            for values in recent["a"].values():
                values.append(time)

    async with app:
        for time in (0, 10, 20, 5):
            await books.cast(time)
        await asyncio.sleep(1)
        assert await recent.snapshot() == {"a": {EPOCH + timedelta(seconds=20): [20]}}
        assert [each.message for each in app._connected().actor_system.dead_letters] == [5]


async def test_an_app_with_a_new_broker_in_memory_has_nothing_of_its_last_run(world: World) -> None:
    """So its windows close, though the times of that run were much later."""
    app = App("bank")
    counts = app.Table("counts", default=int, windows=tumbling(60, time="at"))

    @app.agent(name="books")
    async def books(stream: StreamT[dict[str, Any]]) -> AsyncIterator[None]:
        async for event in stream:
            counts[event["key"]] += 1
            yield

    async with app:
        await books.ask({"key": "a", "at": 9e8})
    async with app:
        for key, at in (("b", 0), ("c", 100), ("d", 200)):
            await books.ask({"key": key, "at": at})
        await asyncio.sleep(0.1)
        assert await counts.snapshot() == {"d": {EPOCH + timedelta(minutes=3): 1}}


@pytest.mark.parametrize("ends_epoch", [False, True])
async def test_an_event_whose_changes_the_broker_refuses_comes_again(
    world: World, *, ends_epoch: bool
) -> None:
    commits = HeldCommits("bank-books")
    app = App("bank", broker=commits.broker)
    sums = app.Table("sums", default=int)

    @app.agent(name="books", max_attempts=1)
    async def books(stream: StreamT[int]) -> None:
        async for amount in stream:
            sums["a"] += amount
            sums["b"] += amount

    async with app:
        for amount in (1, 10, 100):
            commits.hold()
            await books.cast(amount)
            await asyncio.sleep(0.1)
            commits.refuse(ends_epoch=ends_epoch)
            await asyncio.sleep(0.1)
        assert await sums.snapshot() == {"a": 111, "b": 111}


@pytest.mark.thorough
def test_the_events_of_two_topics_reach_the_changelog_in_order() -> None:
    async def body(_: ActorSystem) -> dict[str, int]:
        app = App("bank", broker=MemoryBroker(encode=True))
        sums = app.Table("sums", default=int)

        @app.agent(app.topic("x", "y"), name="books")
        async def books(stream: StreamT[int]) -> None:
            async for amount in stream.group_by():
                sums["a"] += amount

        async with app:
            for _time in range(20):
                await asyncio.gather(*(app.topic(name).send(key="a", value=1) for name in "xy"))
            await asyncio.sleep(5)
            return await sums.snapshot()

    assert [Simulated(seed).run(body) for seed in range(3)] == [{"a": 40}] * 3


@pytest.mark.search
def test_two_workers_count_each_event_once_in_any_order() -> None:
    """One of them is cancelled in the midst of an event, and the other one gets it again."""

    def worker(broker: MemoryBroker) -> tuple[App, Table[int]]:
        app = App("bank", broker=broker)
        sums = app.Table("sums", default=int)

        @app.agent(app.topic("amounts", partitions=2), name="books")
        async def books(stream: StreamT[int]) -> None:
            async for account, amount in stream.items():
                await asyncio.sleep(0.01)
                sums[account] += amount

        return app, sums

    async def scenario(_: Simulation) -> None:
        broker = MemoryBroker()
        first, _sums = worker(broker)
        second, sums = worker(broker)
        async with second:
            await first.start()
            for amount in (1, 10, 100, 1000):
                for account in "ad":  # one in each partition
                    await first.agents["books"].cast(amount, key=account)
            await asyncio.sleep(0.015)
            await first.stop(timeout=0)
            await asyncio.sleep(100)
            assert await sums.snapshot() == {"a": 1111, "d": 1111}

    verdict = explore(scenario, scaled(30), seed=SEED, max_delay=100)
    assert verdict.ok, verdict


def test_a_worker_that_wakes_from_a_pause_reports_no_failure(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def body(_: ActorSystem) -> Any:
        broker, pauses = MemoryBroker(), [100]

        def worker() -> Any:
            app = App("bank", broker=broker, lease=5)
            sums = app.GlobalTable("sums", default=int)

            @app.agent(app.topic("x"), name="books")
            async def books(stream: StreamT[int]) -> None:
                async for amount in stream:
                    sums["a"] += amount
                    await asyncio.sleep(pauses.pop() if pauses else 0)

            return app, sums

        (first, one), (second, other) = worker(), worker()
        async with first, second:
            await first.topic("x").send(key="a", value=1)
            await asyncio.sleep(200)
            return one["a"], other["a"]

    assert Simulated(0).run(body) == (1, 1)
    assert "failed" not in caplog.text


@in_one_world
async def test_a_table_is_refused_if_it_makes_no_sense(world: World) -> None:
    app = App("bank")
    sums: Any = app.Table("sums", default=int)
    recent: Any = app.Table("recent", default=int, windows=tumbling(60))
    define: Any = app.Table

    @app.agent(name="books")
    async def books(stream: StreamT[str]) -> None:
        async for wrong in stream:
            if wrong == "value":
                recent["a"] = 5
            sums[1.5] = 5

    with pytest.raises(ValueError, match="'sums': the app has a table of this name"):
        define("sums")
    with pytest.raises(TypeError, match="'x': default must be a function"):
        define("x", default=0)
    with pytest.raises(TypeError, match="'x': default must be a function"):
        define("x", windows=tumbling(60))
    async with app:
        with pytest.raises(RuntimeError, match="'x': tables are read when the app starts"):
            define("x")
        with pytest.raises(TypeError, match="has a value for each window, got 5"):
            await books.ask("value")
        with pytest.raises(TypeError, match=r"a tuple or a model, got 1\.5"):
            await books.ask("key")
