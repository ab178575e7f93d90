"""A failure names the race on a variable, and the lines of its steps."""

import asyncio
import linecache
import re
import sys
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import pytest

from benchmarks.bugs.actorbugs import atomicity
from effactor import Actor, Do, actormethod, free_ask, program
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.simulation.reports.observer import StepObserver, VariableUse


def cause_of(scenario: Callable[[Simulation], Any]) -> list[str]:
    """List the lines `cause` and `lines` of a report, with lines of code for their numbers."""
    failure = explore(scenario, 500).failure
    assert failure is not None
    file = sys.modules[scenario.__module__].__file__
    assert file is not None

    def code(found: re.Match[str]) -> str:
        return f"`{linecache.getline(file, int(found[1])).strip()}`"

    said = re.findall(r"^  (?:cause|lines): +(.*)$", failure.explain(400), flags=re.MULTILINE)
    return [re.sub(r"\w+\.py:(\d+)", code, line) for line in said]


def uses_in(scenario: Callable[[Simulation], Any]) -> list[str]:
    """Name the variable of each use."""
    with StepObserver() as observer:
        assert simulate(scenario).ok
    uses = [use for entry in observer.entries.values() for use in entry.uses]
    return [use.place.text for use in uses if isinstance(use, VariableUse)]


async def both(first: Awaitable[object], second: Callable[[], Awaitable[object]]) -> None:
    """Run two things at once; in the default order the first is over when the second begins."""

    async def later() -> None:
        for _ in range(2):
            await asyncio.sleep(0)
        await second()

    await asyncio.gather(first, later())


class Table:
    """A fake database."""

    def __init__(self, **rows: int) -> None:
        self.rows = rows

    async def get(self, key: str) -> int:
        await asyncio.sleep(0)
        return self.rows[key]

    async def put(self, key: str, value: int) -> None:
        await asyncio.sleep(0)
        self.rows[key] = value


async def lost_update(_: Simulation) -> None:
    table = Table(balance=100)

    async def pay(amount: int) -> None:
        balance = await table.get("balance")
        await table.put("balance", balance - amount)

    await both(pay(30), lambda: pay(50))
    assert table.rows["balance"] == 20


async def lost_count(_: Simulation) -> None:
    count = 0

    async def one() -> int:
        await asyncio.sleep(0)
        return 1

    async def add() -> None:
        nonlocal count
        count += await one()

    await both(add(), add)
    assert count == 2


async def closed_meanwhile(_: Simulation) -> None:
    class Client:
        line: list[str] | None

        def __init__(self) -> None:
            self.line = []

        async def send(self) -> None:
            if self.line is not None:
                await asyncio.sleep(0)
                self.line.append("hello")

        async def close(self) -> None:
            self.line = None

    client = Client()
    await both(client.send(), client.close)


async def double_load(_: Simulation) -> None:
    cache: dict[str, int] = {}
    loaded: list[str] = []

    async def load() -> None:
        if "page" not in cache:
            loaded.append("page")
            await asyncio.sleep(0)
            cache["page"] = 1

    await both(load(), load)
    assert loaded == ["page"]


class Till(Actor[str], reentrant=True):
    def __init__(self) -> None:
        self.sales = 0

    async def on_receive(self, message: str) -> None:
        sales = self.sales
        await asyncio.sleep(0)
        self.sales = sales + 1


def lost_sale(sim: Simulation) -> None:
    till = sim.spawn(Till, "till")
    sim.run_all([free_ask(till, "sell"), free_ask(till, "sell")])
    assert sim.actor(till).sales == 2


@pytest.mark.search
@pytest.mark.parametrize(
    ("scenario", "race", "lines"),
    [
        (
            lost_update,
            (
                "read Table.rows['balance'] from later#1 came between "
                "read Table.rows['balance'] and write Table.rows['balance'] from pay#1"
            ),
            (
                'pay#1 at `balance = await table.get("balance")` and '
                '`await table.put("balance", balance - amount)`, '
                'later#1 at `balance = await table.get("balance")`'
            ),
        ),
        (
            lost_count,
            "read count from later#1 came between read count and write count from add#1",
            "add#1 at `count += await one()`, later#1 at `count += await one()`",
        ),
        (
            closed_meanwhile,
            (
                "write Client.line from later#1 came between "
                "read Client.line and read Client.line from send#1"
            ),
            (
                "send#1 at `if self.line is not None:` and "
                '`self.line.append("hello")`, '
                "later#1 at `self.line = None`"
            ),
        ),
        (
            double_load,
            (
                "read cache['page'] from later#1 came between "
                "read cache['page'] and write cache['page'] from load#1"
            ),
            (
                'load#1 at `if "page" not in cache:` and '
                '`cache["page"] = 1`, '
                'later#1 at `if "page" not in cache:`'
            ),
        ),
        (
            lost_sale,
            (
                "read Till.sales from till for ask#2 came between "
                "read Till.sales and write Till.sales from till for ask#1"
            ),
            (
                "till for ask#1 at `sales = self.sales` and "
                "`self.sales = sales + 1`, "
                "till for ask#2 at `sales = self.sales`"
            ),
        ),
        (
            atomicity.lost_update,
            "Read() from increment#2 came between Read() and Write(1) from increment#1",
            (
                "increment#1 at `n = yield from free_ask(counter, Read())` and "
                "`yield from free_ask(counter, Write(n + 1))`, "
                "increment#2 at `n = yield from free_ask(counter, Read())`"
            ),
        ),
        (
            atomicity.bank_server,
            "Read() from bank for ask#2 came between Read() and Write(20) from bank for ask#1",
            (
                "bank for ask#1 at `balance = await self.database.ask(Read())` and "
                "`await self.database.ask(Write(balance - message.amount))`, "
                "bank for ask#2 at `balance = await self.database.ask(Read())`"
            ),
        ),
    ],
)
def test_the_race_is_named_once_and_with_its_lines(
    scenario: Callable[[Simulation], Any], race: str, lines: str
) -> None:
    assert cause_of(scenario) == [race, lines]


async def late(_: Simulation) -> None:
    """Two tasks lose an update to a statistic; the failure is about who comes first."""
    table, order = Table(hits=0), list[str]()

    async def visit(name: str) -> None:
        await table.put("hits", await table.get("hits") + 1)
        order.append(name)

    await both(visit("ann"), lambda: visit("ben"))
    assert table.rows["hits"] in {1, 2}
    assert order == ["ann", "ben"]


@pytest.mark.search
def test_a_lost_update_that_does_no_harm_is_not_named() -> None:
    assert cause_of(late) == ["write order from later#1 came before write order from visit#1"]


@pytest.mark.search
def test_steps_that_share_nothing_visible_are_named_if_their_order_decides() -> None:
    [cause] = cause_of(atomicity.register_race)
    assert cause.startswith("get_or_create#2: look up ")
    assert " before get_or_create#1 " in cause


def test_two_calls_of_a_function_do_not_share_its_variables() -> None:
    async def count_to(end: int) -> int:
        count = 0

        def add() -> None:
            nonlocal count
            count += 1

        for _ in range(end):
            add()
        return count

    async def scenario(_: Simulation, calls: int) -> None:
        for _call in range(calls):
            await count_to(2)

    once = uses_in(partial(scenario, calls=1)).count("count")
    assert once > 0
    assert uses_in(partial(scenario, calls=2)).count("count") == once


@pytest.mark.search
def test_another_tracer_continues_afterwards() -> None:
    def trace(*_: object) -> None: ...

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        assert not explore(lost_update).ok
        assert sys.gettrace() is trace
    finally:
        sys.settrace(before)


def test_to_trace_runs_no_code_of_the_users() -> None:
    calls: list[str] = []

    class Shelf:
        @property
        def books(self) -> dict[str, int]:
            calls.append("books")
            return {"Emma": 1}

    async def scenario(_: Simulation) -> None:
        shelf = Shelf()
        total = shelf.books["Emma"] + len(shelf.books)
        assert total == 2

    assert uses_in(scenario)
    assert calls == ["books"] * 2


class Counter(Actor[Any]):
    count = 0

    @actormethod
    def get(self) -> int:
        return self.count

    @actormethod
    def put(self, count: int) -> None:
        self.count = count


@pytest.mark.thorough
def test_the_lines_of_retried_asks_are_those_of_the_workflow() -> None:
    @program
    def increment(counter: Any) -> Do[None, Any]:
        count = yield from free_ask(counter, Counter.get()).retry(3)
        yield from free_ask(counter, Counter.put(count + 1)).retry(3)

    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter)
        sim.run_all([increment(counter), increment(counter)])
        assert sim.actor(counter).count == 2

    _, lines = cause_of(scenario)
    assert "Counter.get()" in lines
    assert "Counter.put(count + 1)" in lines
