"""A table holds what a restart would read, and no version of the code loses what another stored."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator
from copy import deepcopy
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from functools import cached_property
from operator import delitem
from typing import Any, Final

import pytest
from stream_agents.held_commits import stored_entries
from waiting import eventually, until
from worlds import World, in_one_world

from effactor.brokers import MemoryBroker
from effactor.errors import ActorStopped, Undecodable, Unencodable
from effactor.interpreters import Simulation, simulate
from effactor.stream_agents import App, Record, StreamT, hopping, tumbling
from effactor.topics._changelog import Changelog

CHANGELOG: Final = Changelog("shop-values-changelog", 1)


class Color(StrEnum):
    RED = "red"


async def test_a_table_holds_what_a_restart_would_read(world: World) -> None:
    """And shares no object with the agent."""
    app = App("shop")
    plain = app.Table("plain")
    colors = app.Table("colors", type=Color)
    windowed = app.Table("windowed", default=list[int], windows=tumbling(1e9))
    mine: list[Any] = ["red"]
    values = [defaultdict[str, int](int), Color.RED, [Color.RED], mine]
    read: list[Any] = []

    @app.agent(name="stores")
    async def stores(stream: StreamT[int | None]) -> AsyncIterator[None]:
        async for number in stream:
            if number is None:
                read.extend([plain["a"], colors["a"], *windowed.windows("a").values()])
            else:
                plain["a"] = values[number]
                colors["a"] = Color.RED
                windowed["a"] += [1]
            yield

    async with app.test_context():
        for number in (0, 1, 2):
            with pytest.raises(RuntimeError, match=r"'plain'.*would arrive as.*annotate it as"):
                await stores.ask(number)
        await stores.ask(3)
        await asyncio.sleep(0.01)
        mine.append(2)
        await stores.ask(None)
    items, color, window = read
    assert items == ["red"]
    assert type(items[0]) is str
    assert type(color) is Color
    assert window == [1]


@in_one_world
async def test_a_counter_may_be_negative_or_get_a_fraction(world: World) -> None:
    app = App("shop")
    sums: Any = app.Table("sums", default=int)

    @app.agent(name="adds")
    async def adds(stream: StreamT[float]) -> AsyncIterator[float]:
        async for amount in stream:
            sums["a"] += amount
            yield sums["a"]

    async with app:
        assert [await adds.ask(amount) for amount in (-2, 0.5, 3, 0)] == [-2, -1.5, 1.5, 1.5]


def append_to_copy(table: Any) -> None:
    copies = table.windows("a")
    copies[min(copies)].append(2)


def replace_a_copy(table: Any) -> None:
    copies = table.windows("a")
    copies[min(copies)] = list(copies[min(copies)])


def assign_to_a_window(table: Any) -> None:
    for start in table["a"]:
        table["a"][start] = [2]


def assign_another_window(table: Any) -> None:
    values = table["a"]
    table["a"] = type(values)({datetime(1999, 1, 1, tzinfo=UTC): [2]})


@in_one_world
@pytest.mark.parametrize(
    ("write", "words"),
    [
        (append_to_copy, "windows.key. was changed"),
        (assign_to_a_window, "would not be stored"),
        (assign_another_window, "not in the window from 1999"),
        (lambda table: table.windows("a").clear(), "windows.key. was changed"),
        (replace_a_copy, "windows.key. was changed"),
        (lambda table: table["a"].popitem(), "would not be stored"),
        (lambda table: setattr(table["a"], "cents", 5), "attribute 'cents' would not be stored"),
        (lambda table: delitem(table, "a"), "cannot be deleted"),
    ],
)
async def test_a_write_that_would_have_no_effect_fails_its_event(
    world: World, write: Any, words: str
) -> None:
    app = App("shop")
    table = app.Table("windowed", default=list[int], windows=hopping(2e9, 1e9))

    @app.agent(name="writes", tables=[table])
    async def writes(stream: StreamT[bool]) -> AsyncIterator[None]:
        async for is_wrong in stream:
            table["a"] += [1]
            assert deepcopy(table["a"]) == table.windows("a")
            if is_wrong:
                write(table)
            yield

    async def values_of_windows() -> list[object]:
        snapshot = await table.snapshot()
        return list(snapshot.get("a", {}).values())

    async with app:
        await writes.ask(value=False)
        with pytest.raises((RuntimeError, TypeError, ValueError), match=words):
            await writes.ask(value=True)
        await writes.ask(value=False)
        await eventually(values_of_windows, [[1, 1], [1, 1]])


@in_one_world
async def test_a_table_without_a_default_has_no_value_for_a_new_key(world: World) -> None:
    app = App("shop")
    names = app.Table("names", type=str)

    @app.agent(name="reads", tables=[names])
    async def reads(stream: StreamT[str]) -> AsyncIterator[str]:
        async for key in stream:
            yield names[key]

    async with app:
        with pytest.raises(KeyError, match="a"):
            await reads.ask("a")


@in_one_world
async def test_no_agent_changes_the_windows_of_a_replica(world: World) -> None:
    app = App("shop")
    table = app.GlobalTable("windowed", default=list[int], windows=tumbling(1e9))

    @app.agent(name="owns", tables=[table])
    async def owns(stream: StreamT[int]) -> None:
        async for number in stream:
            table["a"] += [number]

    @app.agent(name="reads")
    async def reads(stream: StreamT[int]) -> None:
        async for _ in stream:
            append_to_copy(table)

    async with app:
        await owns.cast(1)
        await until(lambda: "a" in table)
        with pytest.raises(RuntimeError, match=r"windows.key. was changed"):
            await reads.ask(0)


@dataclass
class Visit:
    who: str = None  # type: ignore[assignment]


@in_one_world
async def test_a_default_need_not_be_valid_before_it_is_filled_in(world: World) -> None:
    app = App("shop")
    visits = app.Table("visits", default=Visit)

    @app.agent(name="notes")
    async def notes(stream: StreamT[str | int]) -> AsyncIterator[None]:
        async for who in stream:
            assert visits["only read"].who is None
            visits["a"].who = who
            yield

    async with app:
        with pytest.raises(RuntimeError, match="cannot be encoded"):
            await notes.ask(5)  # it is as invalid as the default, but it is a change
        await notes.ask("Ada")
        await eventually(visits.snapshot, {"a": Visit("Ada")})


class Line(Record):
    item: str


class Cart(Record):
    lines: list[Line]


@dataclass
class Basket:
    items: int = 0

    @cached_property
    def cached(self) -> int:
        return self.items


@in_one_world
@pytest.mark.parametrize("assigns", [False, True])
async def test_an_attribute_that_is_no_field_fails_its_event(world: World, assigns: bool) -> None:
    app = App("shop")
    baskets = app.Table("baskets", default=Basket)

    @app.agent(name="sets")
    async def sets(stream: StreamT[str]) -> AsyncIterator[int]:
        async for name in stream:
            before = baskets["a"].cached
            setattr(baskets["a"], name, 5)
            if assigns:
                baskets["a"] = baskets["a"]
            yield before

    async with app:
        for _ in ("a default", "a stored value"):
            with pytest.raises(RuntimeError, match="its attribute 'itmes'"):
                await sets.ask("itmes")
            with pytest.raises(RuntimeError, match="its attribute '_private'"):
                await sets.ask("_private")
            await sets.ask("items")
        assert await sets.ask("items") == 5


def test_an_attribute_that_fails_one_attempt_does_not_fail_the_next() -> None:
    app = App("shop", broker=MemoryBroker(encode=True))
    names = app.topic("names", value_type=str, partitions=1)
    baskets = app.Table("baskets", default=Basket)
    mistakes = ["itmes"]

    @app.agent(names, max_attempts=3)
    async def adds(stream: StreamT[str]) -> None:
        async for name in stream:
            basket = baskets["a"]
            basket.items += 1
            if name == "second" and mistakes:
                setattr(basket, mistakes.pop(), 1)
            baskets["a"] = basket

    async def scenario(sim: Simulation) -> object:
        sim.allow(Unencodable)
        async with app:
            sends = [names.send(value=name, key="a") for name in ("first", "second", "third")]
            await asyncio.gather(*sends)
            await asyncio.sleep(60)
            return await baskets.snapshot()

    assert simulate(scenario).value == {"a": Basket(3)}


async def shop_with(data: bytes, value_type: Any, new: Any) -> tuple[App, MemoryBroker]:
    """Return an app in whose table another version has stored a value, and its broker."""
    broker = MemoryBroker()
    app = App("shop", broker=broker)
    values = app.Table("values", type=value_type)

    @app.agent(name="uses")
    async def uses(stream: StreamT[str]) -> AsyncIterator[None]:
        async for step in stream:
            if step == "read and ignore errors":
                try:
                    values["a"]
                except Undecodable:
                    pass
            elif step == "append":
                values["a"].lines.append(Line("tea"))
            elif step == "delete":
                del values["a"]
            else:
                values["a"] = new
            yield

    async with app:
        await uses.ask("assign")
    store = broker._backend.prepare_entry(CHANGELOG, 0, None, "a", data)
    store()
    return app, broker


def ignore_errors_of_tasks() -> None:
    asyncio.get_running_loop().set_exception_handler(lambda _loop, _context: None)


@in_one_world
@pytest.mark.parametrize(
    ("data", "value_type", "step", "reason"),
    [
        (b"1", str, "read and ignore errors", "type="),
        (b"1", str, "assign", "type="),
        (b"1", str, "delete", "type="),
        (b'"a","b"', str, "assign", "it is not one value"),
        (b'{"lines":[],"coupon":"x"}', Cart, "assign", "no field 'coupon'"),
        (b'{"lines":[{"item":"tea","count":2}]}', Cart, "assign", "no field 'count'"),
        (b'{"lines":[],"coupon":"x"}', Cart, "append", "no field 'coupon'"),
        (b'{"lines":[],"is_open":false}', Cart, "assign", "no field 'is_open'"),
        (b'{"lines":[],"credit":0}', Cart, "assign", "no field 'credit'"),
    ],
)
async def test_a_value_that_is_not_read_whole_ends_the_agent_and_is_kept(
    world: World, data: bytes, value_type: Any, step: str, reason: str
) -> None:
    ignore_errors_of_tasks()
    app, broker = await shop_with(data, value_type, "new" if value_type is str else Cart([]))
    async with app:
        with pytest.raises(ActorStopped, match=f"table 'values'.*{reason}"):
            await app.agents["uses"].ask(step)
    assert await stored_entries(broker._backend, CHANGELOG.name) == {"a": data}
    assert await broker.dead_letters() == []


@in_one_world
async def test_a_value_is_replaced_if_its_unknown_fields_are_empty(world: World) -> None:
    data = b'{"lines":[],"coupon":null,"notes":[],"name":""}'
    app, broker = await shop_with(data, Cart, Cart([Line("tea")]))
    async with app:
        await app.agents["uses"].ask("assign")
    assert await stored_entries(broker._backend, CHANGELOG.name) == {
        "a": b'{"lines":[{"item":"tea"}]}'
    }
