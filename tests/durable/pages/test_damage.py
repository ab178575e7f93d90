"""Damaged or forged rows, and extreme values: other runs continue, and each view still answers."""

import asyncio
import json
import random
import sqlite3
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import cache, partial
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from effort import SEED
from lives import DAY, Book, Note, as_main, engine_of, outsider, process, waits
from pydantic import TypeAdapter
from sample_rounds import run_rounds, sync
from ui_clients import mounted
from waiting import until
from wrong_values import FORGED_JSON, OF_ANY_TYPE, wrong_values

from effactor import Do, free_ask, free_call, free_sleep, free_wait_for_signal, program, virtual
from effactor.cli._main import main
from effactor.coordination import Limit
from effactor.durable import Durable, RunStatus
from effactor.errors import RunStuck
from effactor.interpreters import simulate
from effactor.programs import checkpoint, free_progress, free_run_child
from effactor_interpreters.durable.machine.held_exceptions import HeldException
from effactor_interpreters.durable.sql import run_ownership
from effactor_interpreters.storage.schema import creation_script
from effactor_interpreters.storage.transactions import (
    Row,
    Transaction,
    execute,
    execute_many,
    for_sqlite,
)

pytestmark = pytest.mark.process


async def pay() -> str:
    return await checkpoint("pay", str, "paid")


@program
def child() -> Do[str, Any]:
    return (yield from free_wait_for_signal("go", str))


@program
def order() -> Do[str, Any]:
    """It has a row in each table, and an event of each common kind."""
    yield from free_progress({"paid": 1})
    yield from free_call(pay)
    yield from free_ask(virtual(Book, "b"), Note("a"))
    yield from free_wait_for_signal("never").timeout(1).attempt()
    yield from free_sleep(1)
    yield from free_run_child(child(), id="child")
    approval = free_wait_for_signal("go").timeout(36_500 * DAY)
    return (yield from Limit("orders", 1).with_permit(approval))


PROGRAMS = [order, child]
# The rows that are damaged, by their table.
ROWS = {
    "runs": "id = 'damaged'",
    "events": "run = 'damaged' AND n > 0",
    "inbox": "run = 'damaged'",
    "checkpoints": "true",
    "children": "true",
    "limits": "true",
    "tickets": "true",
    "actors": "true",
    "progress": "true",
}
VIEWS = (
    "./",
    "./?id=d",
    "run?id=damaged",
    "run?id=child",
    "signal?id=damaged",
    "cancel?id=damaged",
)
OTHER_VIEWS = ("actors", "limits", "replicas")


class Table(NamedTuple):
    name: str
    columns: list[str]
    types: list[str]
    rows: Sequence[Row]


def _read_tables() -> Transaction[list[Table]]:
    tables: list[Table] = []
    for name in ROWS:
        columns = yield from execute(f"SELECT name, type FROM pragma_table_info('{name}')")  # noqa: S608
        rows = yield from execute(f"SELECT * FROM {name}")  # noqa: S608
        names = [column[0] for column in columns]
        tables.append(Table(name, names, [column[1].lower() for column in columns], rows))
    return tables


@cache
def tables() -> list[Table]:
    """Return those of two runs that are due, "damaged" and "healthy", and of an ended "child"."""

    async def scenario() -> list[Table]:
        async with process(*PROGRAMS) as durable:
            await durable.start(order(), id="damaged")
            await durable.start(child(), id="healthy")
            await asyncio.sleep(60)
            await durable.signal("child", "go", "now")
            await asyncio.sleep(60)
        async with outsider() as web:
            for run in ("damaged", "healthy"):
                await web.signal(run, "go", "now")
            return await engine_of(web).database.read(_read_tables)

    filled = simulate(scenario).value
    assert filled is not None
    return filled


class Damage(NamedTuple):
    table: str
    column: str
    value: str  # as SQL
    rows: str = ""  # by default those of `ROWS`

    def statement(self) -> str:
        change = f"{self.column} = {self.value}"
        return f"UPDATE effactor_{self.table} SET {change} WHERE {self.rows or ROWS[self.table]}"  # noqa: S608


_FORGED_EXCEPTION = json.dumps(dict.fromkeys(HeldException._fields, 1))


def damages(where: str) -> list[Damage]:
    """List the wrong values of each column. Those of a primary key would only make another row."""
    return [
        Damage(table.name, column, value)
        for table in tables()
        for column, kind in zip(table.columns, table.types, strict=True)
        if column not in {"id", "run", "n", "work", "path", "child"}
        if (table.name, column) not in {("limits", "name"), ("actors", "name")}
        for value in wrong_values(where, kind)
        if value != "NULL" or column not in {"first_epoch", "format"}  # the database refuses it
        if (column, value) != ("wake", "NULL")  # it means that only a signal wakes the run
        # Any text there is the name of another signal, so the run rightly keeps waiting.
        if (table.name, column) != ("inbox", "key") or not value.startswith("'")
    ]


async def fill(where: str, damage: Damage) -> None:
    def replace_all() -> Transaction[None]:
        overriding = "OVERRIDING SYSTEM VALUE" if "://" in where else ""
        for name, columns, types, rows in tables():
            yield from execute(f"DELETE FROM effactor_{name}")  # noqa: S608
            values = [
                tuple(bool(v) if t == "boolean" else v for v, t in zip(row, types, strict=True))
                for row in rows
            ]
            parameters = ", ".join(f"${n + 1}" for n in range(len(columns)))
            sql = f"INSERT INTO effactor_{name} {overriding} VALUES ({parameters})"  # noqa: S608
            yield from execute_many(sql, values)

    async with outsider(path=where) as web:
        await engine_of(web).database.write(replace_all)
        await engine_of(web).database.write(partial(execute, damage.statement()))


async def read_all_views(where: str) -> None:
    async with outsider(*PROGRAMS, path=where) as durable, mounted(durable) as web:
        for path in (*VIEWS, *OTHER_VIEWS):
            assert (await web.get(path)).status_code == 200
        TypeAdapter(list[RunStatus]).dump_json(await durable.runs())
        repr(await durable.history("damaged"))
        await durable.check()
        await engine_of(durable).limit_waits()


def run_all_commands(where: str) -> None:
    assert main(["runs", "list", where, "--json"]) == 0
    for name in ("text", "json", "mermaid"):
        assert main(["runs", "show", where, "damaged", "--format", name]) == 0
    assert main(["runs", "result", where, "damaged"]) in {0, 1}


async def perform(where: str) -> str:
    """Let a replica end the healthy run; return the state at which the damaged one rests."""
    async with process(*PROGRAMS, path=where) as durable:
        assert await durable.result("healthy") == "now"

        async def rests() -> bool:
            return (await durable.status("damaged")).state != "running"

        await until(rests)
        with suppress(RunStuck):  # it waits while a replica tries a stuck run again
            await durable.result("damaged")
        return (await durable.status("damaged")).state


async def terminate(where: str) -> None:
    async with outsider(path=where) as web:
        await web.terminate("damaged")
        assert (await web.status("damaged")).state == "cancelled"


def try_damage(where: str, damage: Damage) -> str:
    """Return the state of the damaged run; nothing for a row that it shares with other runs."""
    tables()  # a simulation needs a thread without an event loop
    asyncio.run(fill(where, damage))
    asyncio.run(read_all_views(where))
    run_all_commands(where)
    if damage.table not in {"runs", "events", "inbox", "checkpoints"}:
        return ""
    state = asyncio.run(perform(where))
    if state == "stuck":
        asyncio.run(read_all_views(where))
        asyncio.run(terminate(where))
    return state


ON_BOTH = {
    Damage("runs", "difference", "'x'"): "stuck",
    Damage("runs", "exception", f"'{_FORGED_EXCEPTION}'"): "succeeded",
    Damage("runs", "started", "NULL"): "stuck",
    Damage("runs", "epoch", "NULL"): "succeeded",
    Damage("runs", "epoch", str(2**63 - 1)): "succeeded",
    Damage("runs", "state", "'x'"): "succeeded",
    Damage("events", "at", "1e300"): "stuck",
    Damage("events", "is_settled", "NULL"): "stuck",
    Damage("events", "waits", "'[1]'"): "succeeded",
    Damage("inbox", "kind", "'x'"): "stuck",
}
ON_SQLITE = {
    Damage("runs", "wake", "'x'"): "succeeded",
    Damage("progress", "latest", "CAST(x'ff' AS text)"): "",
    Damage("runs", "crashes", "NULL"): "stuck",
    Damage("runs", "inbox_count", "NULL"): "stuck",
    Damage("events", "reaction", f"'{FORGED_JSON[2]}'"): "stuck",
    Damage("inbox", "n", "'x'"): "stuck",
    Damage("limits", "size", "0"): "",
}


@pytest.mark.parametrize("damage", ON_BOTH, ids=lambda damage: " ".join(damage[:3]))
def test_a_damaged_row_stops_only_its_own_run_and_fails_no_view(where: str, damage: Damage) -> None:
    assert try_damage(where, damage) == ON_BOTH[damage]


@pytest.mark.parametrize("damage", ON_SQLITE, ids=lambda damage: " ".join(damage)[:30])
def test_so_does_a_damaged_row_of_a_file(tmp_path: Path, damage: Damage) -> None:
    assert try_damage(str(tmp_path / "shop.db"), damage) == ON_SQLITE[damage]


@pytest.mark.campaign
def test_no_wrong_value_in_any_column_stops_another_run_or_fails_a_view(where: str) -> None:
    for damage in random.Random(SEED).sample(damages(where), 60):
        try:
            assert try_damage(where, damage) in {"stuck", "succeeded", ""}
        except Exception as error:
            error.add_note(damage.statement()[:200])
            raise


_COLUMNS_OF_ROUNDS_AND_WORKERS = {
    "rounds": {
        "text": ["program", "call", "digest", "body", "failure"],
        "bigint": ["ended", "failed"],
        "float8": ["failed_at"],
    },
    "runs": {"text": ["next_round"], "bigint": ["first_generation", "first_epoch"]},
    "replicas": {"text": ["programs", "only_programs"]},
}
_WRONG_VALUES = {"text": ["'x'"], "bigint": ["-1", str(2**63 - 1)], "float8": ["1e300", "'NaN'"]}


@pytest.mark.parametrize("table", _COLUMNS_OF_ROUNDS_AND_WORKERS)
def test_a_damaged_column_of_rounds_or_workers_fails_no_view(where: str, table: str) -> None:
    async def write(sql: str) -> None:
        async with outsider(path=where) as web:
            await engine_of(web).database.write(partial(execute, sql))

    async def prepare() -> None:
        async with process(sync, path=where) as durable:
            await run_rounds(durable, "child", "offline")
            await run_rounds(durable, "damaged", "offline")
            await durable.signal("damaged", "wanted", "wait", start=sync())
        await write(
            "INSERT INTO effactor_replicas VALUES ('other', 1e11, 'sync child', 'child', 6)"
        )

    asyncio.run(prepare())
    of_any_type = () if "://" in where else OF_ANY_TYPE[1:]
    # The counts come last, because a view shows a failure only while its count is readable.
    for kind in "text", "float8", "bigint":
        for value in "NULL", *of_any_type, *_WRONG_VALUES[kind]:
            columns = _COLUMNS_OF_ROUNDS_AND_WORKERS[table].get(kind, [])
            changes = [
                f"{each} = {value}" for each in columns if (each, value) != ("first_epoch", "NULL")
            ]
            if changes:
                asyncio.run(write(f"UPDATE effactor_{table} SET {', '.join(changes)}"))  # noqa: S608
                asyncio.run(read_all_views(where))
                run_all_commands(where)


def test_a_time_to_wake_before_all_times_stops_only_its_run(where: str) -> None:
    assert try_damage(where, Damage("runs", "wake", "-1e300")) == "stuck"


def test_the_reason_names_the_damaged_column(tmp_path: Path) -> None:
    async def reasons() -> dict[str, str]:
        await fill(file, Damage("runs", "generation", "'x'"))
        await perform(file)
        async with outsider(path=file) as web:
            return {run.id: run.reason for run in await web.runs("stuck")}

    file = str(tmp_path / "shop.db")
    tables()
    assert asyncio.run(reasons()) == {
        "damaged": "its row is damaged, in generation; restore the row, or terminate the run"
    }


def test_a_run_without_events_has_a_page(tmp_path: Path) -> None:
    damage = Damage("events", "run", "'other'", "run = 'damaged'")
    assert try_damage(str(tmp_path / "shop.db"), damage) == "stuck"


async def test_a_child_ends_although_the_row_of_its_parent_is_damaged(where: str) -> None:
    parent = as_main(free_run_child(child(), id="child"))
    async with process(parent, child, path=where) as durable:
        await durable.start(parent(), id="damaged")
        await waits(durable, "child", "signal 'go'")
    damage = Damage("runs", "inbox_count", "NULL")
    async with outsider(path=where) as web:
        await engine_of(web).database.write(partial(execute, damage.statement()))
    async with process(parent, child, path=where) as durable:
        await durable.signal("child", "go", "now")
        assert await durable.result("child") == "now"


def test_a_joining_replica_finds_damaged_rows_without_reading_all_runs() -> None:
    statements = (run_ownership._MARK_UNKNOWN_STATES, run_ownership._WAKE_WITHOUT_TIME)
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript(for_sqlite(creation_script()))
        for sql in statements:
            plan = database.execute(f"EXPLAIN QUERY PLAN {for_sqlite(sql)}", {"1": 0}).fetchall()
            assert "SCAN" not in str(plan)


def _huge_integer(seed: int) -> dict[str, str]:
    return {"$int": hex(random.Random(seed).getrandbits(1_900_000))}


# Each makes stored JSON of at most 1 MiB.
EXTREME: dict[str, Any] = {
    "an integer": lambda: _huge_integer(1),
    "a fraction": lambda: {"$Fraction": [_huge_integer(1), _huge_integer(2)]},
    "keys with one hash": lambda: {"$set": [n * (2**61 - 1) for n in range(40_000)]},
    "many parts": lambda: [[[0] * 25] * 100] * 100,
    "deep parts": lambda: json.loads("[" * 600 + "]" * 600),
}


@pytest.mark.parametrize("name", EXTREME)
def test_no_stored_value_makes_a_view_fail_or_take_seconds(name: str, tmp_path: Path) -> None:
    async def slowest_view() -> float:
        await fill(file, Damage("progress", "latest", f"'{json.dumps(EXTREME[name]())}'"))
        seconds: list[float] = []
        async with outsider(path=file) as durable, mounted(durable) as web:
            await web.get("run?id=child")  # loads the templates
            for view in (partial(web.get, "run?id=damaged"), partial(as_json, durable)):
                began = time.process_time()
                await view()
                seconds.append(time.process_time() - began)
        return max(seconds)

    async def as_json(durable: Durable) -> bytes:
        return TypeAdapter(RunStatus).dump_json(await durable.status("damaged"))

    file = str(tmp_path / "shop.db")
    tables()
    assert asyncio.run(slowest_view()) < 2  # seconds of processor time
    assert main(["runs", "show", file, "damaged", "--json"]) == 0
