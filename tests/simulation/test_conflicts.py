"""A failure names the conflict behind it; where the cause is not clear, it names none."""

from __future__ import annotations

import asyncio
import linecache
import re
import sys
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from benchmarks.actorbugs import atomicity
from effactor.interpreters import explore, simulate
from effactor_interpreters.simulation.reports.accesses import Accesses

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.interpreters import Simulation


def conflict(scenario: Callable[[Simulation], Any]) -> str:
    """Find the failure of a scenario; in its conflict, write lines of code for their numbers."""
    failure = explore(scenario, 500).failure
    assert failure is not None
    folder = sys.modules[scenario.__module__].__file__
    assert folder is not None

    def code(found: re.Match[str]) -> str:
        path = re.sub(r"[^/]+$", found[1], folder)
        return f"`{linecache.getline(path, int(found[2])).strip()}`"

    assert failure.conflict in " ".join(failure.explain().split())
    return re.sub(r"(\w+\.py):(\d+)", code, failure.conflict)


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


@pytest.mark.search
@pytest.mark.parametrize(
    ("scenario", "expected"),
    [
        (
            lost_update,
            (
                "both read Table.rows['balance'] before either wrote it: "
                'pay#1 at `balance = await table.get("balance")`, '
                'later#1 at `balance = await table.get("balance")`'
            ),
        ),
        (
            lost_count,
            (
                "both read count before either wrote it: "
                "add#1 at `count += await one()`, later#1 at `count += await one()`"
            ),
        ),
        (
            closed_meanwhile,
            (
                "send#1 read Client.line at `if self.line is not None:` and used it at "
                '`self.line.append("hello")`; later#1 changed it in between, at `await second()`'
            ),
        ),
        (
            double_load,
            (
                "both read cache['page'] before either wrote it: "
                'load#1 at `if "page" not in cache:`, later#1 at `if "page" not in cache:`'
            ),
        ),
        (
            atomicity.lost_update,
            (
                "both read Cell.value before either wrote it: "
                "increment#1 at `n = yield from free_ask(counter, Read())`, "
                "increment#2 at `n = yield from free_ask(counter, Read())`"
            ),
        ),
        (
            atomicity.bank_server,
            (
                "both read Cell.value before either wrote it: "
                "bank for Withdraw(5) at `balance = await self.database.ask(Read())`, "
                "bank for Withdraw(10) at `balance = await self.database.ask(Read())`"
            ),
        ),
    ],
)
def test_the_conflict_is_named_with_the_callers_lines(
    scenario: Callable[[Simulation], Any], expected: str
) -> None:
    assert conflict(scenario) == expected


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
@pytest.mark.parametrize("scenario", [late, atomicity.register_race])
def test_no_conflict_is_named_that_is_not_the_cause(scenario: Callable[[Simulation], Any]) -> None:
    assert not conflict(scenario)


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

    def places(calls: int) -> set[str]:
        with Accesses() as accesses:
            assert simulate(partial(scenario, calls=calls)).ok
        return {used[0].place.text for used in accesses.by_place()}

    assert "count" in places(1)
    assert "count" not in places(2)


@pytest.mark.search
def test_another_tracer_continues_afterwards() -> None:
    def trace(*_: object) -> None: ...

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        explore(lost_update)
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

    async def scenario(_: Simulation) -> int:
        shelf = Shelf()
        return shelf.books["Emma"] + len(shelf.books)

    with Accesses() as accesses:
        assert simulate(scenario).value == 2
    assert accesses.by_place()
    assert calls == ["books"] * 2
