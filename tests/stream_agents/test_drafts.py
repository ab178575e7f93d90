"""The events of a batch share a draft. Each sees a dict with the changes of those that counted."""

import asyncio
from collections.abc import Callable, MutableMapping
from copy import deepcopy
from itertools import product
from operator import setitem
from typing import Any, Final

import pytest
from effort import scaled
from hypothesis import given, settings
from hypothesis import strategies as st

from effactor.brokers import MemoryBroker
from effactor.interpreters import Simulation, simulate
from effactor.stream_agents import App, Record, StreamT, hopping, tumbling

KEYS: Final = ["a", "1", 1]
UNENCODABLE: Final[Any] = [object()]


class Edit(Record):
    """An event: operations with the index of their key, and how it fails after them, if at all."""

    number: int
    operations: list[tuple[str, int]]
    fault: str


def apply(edit: Edit, table: MutableMapping[Any, list[int]]) -> list[object]:
    """Change a table or a dict, and return what could be seen of it."""
    seen: list[object] = []
    for operation, index in edit.operations:
        key = KEYS[index]
        if operation == "assign":
            table[key] = [edit.number]
        elif operation == "append":
            table.setdefault(key, []).append(edit.number)
        elif operation == "delete":
            table.pop(key, None)
        elif operation == "list":
            seen.append(sorted(map(repr, table)))
        seen.append((len(table), deepcopy(table.get(key))))
    return seen


_OPERATIONS: Final = st.tuples(
    st.sampled_from(["assign", "append", "delete", "list"]), st.integers(0, len(KEYS) - 1)
)
_FAULTS: Final = st.sampled_from(["", "", "", "raises", "unencodable"])


@pytest.mark.search
@settings(max_examples=scaled(25), deadline=None)
@given(
    st.lists(st.tuples(st.lists(_OPERATIONS, max_size=4), _FAULTS), min_size=4, max_size=12),
    st.sampled_from([0, 3]),
    st.sampled_from([None, 1000]),
)
def test_a_failed_event_leaves_no_trace_between_good_ones(
    plan: list[Any], size: int, expires: int | None
) -> None:
    edits = [Edit(number, *parts) for number, parts in enumerate(plan)]
    expected: dict[Any, list[int]] = {}
    expected_views = {edit.number: apply(edit, expected) for edit in edits if not edit.fault}
    views: dict[int, list[object]] = {}
    broker = MemoryBroker(encode=True)
    app = App("shop", broker=broker)
    table = app.Table("lists", default=list[int], expires=expires)

    @app.agent(name="edits", tables=[table], max_attempts=1)
    async def agent(stream: StreamT[Edit]) -> None:
        async for unit in stream.batch(size, within=1) if size else stream.map(lambda it: [it]):
            for edit in unit:
                views[edit.number] = apply(edit, table)
                assert edit.fault != "raises"
                if edit.fault:
                    table["bad"] = UNENCODABLE

    async def scenario(sim: Simulation) -> None:
        sim.allow(Exception)
        for edit in edits:
            await agent.cast(edit)
        async with app:
            await asyncio.sleep(10)
            assert await table.snapshot() == expected
        assert len(await broker.dead_letters()) == len(edits) - len(expected_views)

    run = simulate(scenario)
    if run.error is not None:
        raise run.error
    assert {number: views[number] for number in expected_views} == expected_views


class DictWithDefault(dict[int, list[int]]):
    """What a table is to be: a dict to which the default of a key is added when it is changed."""

    def __missing__(self, key: int) -> list[int]:
        table = self

        class Default(list[int]):
            def append(self, item: int) -> None:
                table[key] = [item]

        return Default()


USES: Final[dict[str, Callable[[Any, int], object]]] = {
    "read": lambda table, key: list(table[key]),
    "append": lambda table, key: table[key].append(1),
    "assign": lambda table, key: setitem(table, key, [2]),
    "remove": lambda table, key: table.pop(key, None),
    "contains": lambda table, key: key in table,
    "count": lambda table, _: len(table),
    "list": lambda table, _: sorted(table),
}


@pytest.mark.parametrize("before", ["remove", "assign"])
def test_any_three_uses_of_a_key_in_one_event_do_what_they_do_to_a_dict(before: str) -> None:
    events = [each for uses in product(USES, repeat=3) for each in ([before], uses, ["remove"])]
    # The last event of each three shows what the uses have left.
    model = DictWithDefault()
    expected = [repr(USES[name](model, 0)) for uses in events for name in uses]
    seen: list[str] = []
    app = App("shop", broker=MemoryBroker())
    table = app.Table("lists", default=list[int])

    @app.agent(name="uses", tables=[table], max_attempts=1)
    async def agent(stream: StreamT[list[str]]) -> None:
        async for uses in stream:
            seen.extend(repr(USES[name](table, 0)) for name in uses)

    async def scenario() -> None:
        for uses in events:  # before the start, so that many are in one batch
            await agent.cast(list(uses))
        async with app:
            await asyncio.sleep(10)

    run = simulate(scenario)
    if run.error is not None:
        raise run.error
    assert seen == expected


def test_another_order_of_a_dict_is_a_change_and_a_change_that_is_undone_is_none() -> None:
    app = App("shop", broker=MemoryBroker())
    viewed = app.Table("viewed", default=dict[str, int])
    sizes: list[int] = []

    @app.agent(name="views", tables=[viewed])
    async def agent(stream: StreamT[str]) -> None:
        async for item in stream:
            viewed["ann"].pop(item, None)
            viewed["ann"][item] = 1
            viewed["bob"][item] = UNENCODABLE
            sizes.append(sum(1 for _ in viewed))
            viewed["bob"].clear()

    async def scenario() -> None:
        async with app:
            for item in "aba":
                await agent.cast(item)
            await asyncio.sleep(10)
            assert repr(await viewed.snapshot()) == "{'ann': {'b': 1, 'a': 1}}"

    run = simulate(scenario)
    if run.error is not None:
        raise run.error
    assert sizes == [2, 2, 2]


def test_an_event_that_does_not_use_a_table_moves_its_time_if_it_has_one() -> None:
    app = App("shop", broker=MemoryBroker())
    closed: list[int] = []
    errors = app.Table(
        "errors",
        default=int,
        windows=tumbling(60, time=float),
        on_window_close=lambda _key, _start, count: closed.append(count),
    )

    @app.agent(name="counts", tables=[errors], max_attempts=1)
    async def agent(stream: StreamT[str]) -> None:
        async for time in stream.filter(lambda time: time != "130"):
            if time in {"1", "2", "70"}:
                errors["site"] += 1

    async def scenario() -> None:
        async with app:
            for times, counts in (
                (["1", "2", "no time", "9e10", "59"], []),
                (["60"], [2]),
                (["70", "130"], [2]),
                (["120"], [2, 1]),
            ):
                for time in times:
                    await agent.cast(time)
                await asyncio.sleep(10)
                assert closed == counts

    run = simulate(scenario)
    if run.error is not None:
        raise run.error


def test_a_source_whose_events_change_nothing_does_not_hold_a_window_open() -> None:
    app = App("shop", broker=MemoryBroker())
    minutes = tumbling(60, time=float)
    errors = app.Table("errors", default=int, windows=minutes)
    seen: list[int] = []

    @app.agent(app.topic("times", value_type=int, partitions=2), name="counts", tables=[errors])
    async def agent(stream: StreamT[int]) -> None:
        async for time in stream.group_by(lambda _: "site", name="site"):
            if time == 1:
                errors["site"] += 1
            seen.append(int("site" in errors))

    async def scenario() -> None:
        async with app:
            await asyncio.sleep(5)  # until it has counted its sources
            for time, partition in (1, 0), (2, 1), (70, 1), (71, 0), (72, 0):
                await agent.cast(time, partition=partition)
                await asyncio.sleep(0.1)

    run = simulate(scenario, max_delay=0)
    if run.error is not None:
        raise run.error
    assert seen == [1, 1, 1, 1, 0]


def test_a_default_that_one_event_has_read_is_no_value_for_the_next() -> None:
    app = App("shop", broker=MemoryBroker())
    carts = app.Table("carts", default=list[int])
    seen: list[tuple[bool, list[int]]] = []

    @app.agent(name="visits", tables=[carts], max_attempts=1)
    async def agent(stream: StreamT[int]) -> None:
        async for _ in stream:
            has_cart = "ann" in carts
            seen.append((has_cart, carts["ann"]))

    async def scenario() -> None:
        for visit in range(3):  # before the start, so that they are in one batch
            await agent.cast(visit, key="ann")
        async with app:
            await asyncio.sleep(10)

    run = simulate(scenario)
    if run.error is not None:
        raise run.error
    assert seen == [(False, [])] * 3


@pytest.mark.parametrize(("size", "step"), [(3, 3), (4, 2), (5, 3)])
def test_the_windows_of_an_event_do_not_depend_on_the_previous_event(size: int, step: int) -> None:
    times = [time for pair in product(range(10, 15), repeat=2) for time in pair]
    found: list[list[float]] = []
    app = App("shop")
    table = app.Table("counts", default=int, windows=hopping(size, step, time=float, late=100))

    @app.agent(name="count", tables=[table])
    async def agent(stream: StreamT[int]) -> None:
        async for _ in stream:
            starts = [start.timestamp() for start in table["a"]]
            found.append(starts)

    async def scenario(_: Simulation) -> None:
        async with app:
            for time in times:
                await agent.cast(time, key="a")
            await asyncio.sleep(1)

    assert simulate(scenario).error is None
    assert found == [[at for at in range(0, time + 1, step) if time < at + size] for time in times]
