"""Each table has one owner, which `App.start` finds without running the code of agents."""

from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from functools import partial, wraps
from types import ModuleType
from typing import Any

import pytest
from waiting import eventually
from worlds import World, in_one_world

from effactor.brokers import MemoryBroker
from effactor.stream_agents import App, StreamT, tumbling

pytestmark = in_one_world


@dataclass(slots=True)
class Service:
    totals: Any

    @property
    def table(self) -> Any:
        return self.totals

    def add(self, key: str) -> None:
        self.table[key] += 1

    def __call__(self, key: str) -> None:
        self.add(key)

    @property
    def never(self) -> None:
        raise AssertionError("the search has run a property")


def add_to(table: Any, key: str) -> object:
    table[key] += 1
    return table[key]


def ways_to_add(totals: Any) -> dict[str, Callable[[str], object]]:
    service = Service(totals)
    module: Any = ModuleType("tables")
    module.totals = totals
    by_name = {"totals": totals}

    def by_default(key: str, table: Any = totals) -> None:
        table[key] += 1

    @wraps(by_default)
    def decorated(key: str) -> None:
        by_default(key)

    return {
        "argument": lambda key: add_to(totals, key),
        "slot": lambda key: add_to(service.totals, key) if key else service.never,
        "method and property": service.add,
        "callable object": service,
        "module": lambda key: add_to(module.totals, key),
        "dict": lambda key: add_to(by_name["totals"], key),
        "partial": partial(add_to, totals),
        "default and decorator": decorated,
        "inner function": lambda key: [add_to(totals, each) for each in key],
    }


@pytest.mark.parametrize("way", ways_to_add(None))
async def test_the_owner_is_the_agent_whose_code_leads_to_the_table(world: World, way: str) -> None:
    app = App("shop")
    totals = app.Table("totals", default=int)
    add = ways_to_add(totals)[way]

    @app.agent(name="adds")
    async def adds(stream: StreamT[str]) -> AsyncIterator[None]:
        async for key in stream:
            add(key)
            yield

    @app.agent(name="reports")
    async def reports(stream: StreamT[str]) -> AsyncIterator[Any]:
        async for key in stream:
            await adds.ask(key)
            yield await totals.snapshot()

    async with app:
        assert await reports.ask("a") == {"a": 1}


async def test_the_tables_of_on_window_close_belong_to_the_agent_of_the_windows(
    world: World,
) -> None:
    app = App("shop")
    totals = app.Table("totals", default=int)
    views = app.Table(
        "views",
        default=int,
        windows=tumbling(60, time=int),
        on_window_close=lambda key, _start, _count: add_to(totals, key[0]),
    )

    @app.agent(app.topic("views", partitions=4), name="counts", tables=[views])
    async def counts(stream: StreamT[int]) -> None:
        async for event in stream.events():
            views[event.key, "home"] += 1

    async with app:
        for key, second in (("a", 0), ("a", 60), ("a", 61)):
            await counts.cast(second, key=key)
        await eventually(totals.snapshot, {"a": 1})


@pytest.mark.parametrize("is_listed", [True, False])
async def test_the_owner_must_list_a_global_table_that_others_read(
    world: World, *, is_listed: bool
) -> None:
    app = App("shop")
    rates = app.GlobalTable("rates")

    @app.agent(name="reads")
    async def reads(stream: StreamT[str]) -> AsyncIterator[Any]:
        async for key in stream:
            yield rates.get(key)

    def update(key: str) -> None:
        rates.update({key: 2})

    @app.agent(name="writes", tables=[rates] if is_listed else [])
    async def writes(stream: StreamT[str]) -> AsyncIterator[None]:
        async for key in stream:
            update(key)
            yield

    if not is_listed:
        with pytest.raises(ValueError, match=r"use it; write @app.agent\(..., tables=\[rates\]\)"):
            await app.start()
        return
    async with app:
        await writes.ask("EUR")
        assert await reads.ask("EUR") == 2


async def test_a_table_that_is_not_global_has_no_reader_beside_its_writer(world: World) -> None:
    app = App("shop")
    rates = app.Table("rates")

    @app.agent(name="reads")
    async def reads(stream: StreamT[str]) -> AsyncIterator[Any]:
        async for key in stream:
            yield rates[key]

    @app.agent(name="writes")
    async def writes(stream: StreamT[str]) -> None:
        async for key in stream:
            rates[key] = 2

    with pytest.raises(ValueError, match="'reads' and 'writes' use it"):
        await app.start()


@pytest.mark.parametrize(
    ("agents", "error"),
    [
        ([], r"none uses it.*tables="),
        ([{"name": "a"}, {"name": "b"}], r"'a' and 'b' use it.*app.topic\(a, b\).*GlobalTable"),
        ([{"name": "a", "concurrency": 2}], r"'a', which has concurrency=2"),
    ],
    ids=["none", "two", "concurrency"],
)
async def test_the_start_refuses_a_table_without_one_owner(
    world: World, agents: list[Any], error: str
) -> None:
    app = App("shop")
    totals = app.Table("totals", default=int)

    async def adds(stream: StreamT[str]) -> None:
        async for key in stream:
            add_to(totals, key)

    for options in agents:
        app.agent(**options)(adds)
    with pytest.raises(ValueError, match=error):
        await app.start()


async def test_events_before_group_by_cannot_use_tables(
    world: World,
) -> None:
    app = App("shop", broker=MemoryBroker())
    grouped_totals = app.Table("grouped", default=int)

    @app.agent(name="groups")
    async def groups(stream: StreamT[str]) -> None:
        async for _ in stream.map(lambda key: grouped_totals[key]).group_by():
            pass

    async with app:
        with pytest.raises(RuntimeError, match="after its last group_by"):
            await groups.ask("a")


async def test_wrong_arguments_about_tables_are_refused(world: World) -> None:
    app = App("shop")
    totals = app.Table("totals", partitions=2)
    agent: Any = app.agent
    for wrong in (totals, "totals", ["totals"]):
        with pytest.raises(TypeError, match="tables must be"):
            agent(tables=wrong)
    with pytest.raises(ValueError, match=r"must belong to <App shop>, but <Table totals>"):
        agent(tables=[App("other").Table("totals")])
    with pytest.raises(ValueError, match="partitions must be"):
        app.Table("none", partitions=0)

    @app.agent(tables=[totals, app.Table("counts", partitions=3)])
    async def adds(_: StreamT[str]) -> None:
        pass

    with pytest.raises(ValueError, match=r"'counts' has 3 partitions, but another table .* has 2"):
        await app.start()
