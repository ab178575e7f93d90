"""No command about one actor, one page or one message does more work beside many actors."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import pytest
from durable.database_work import WorkMeter
from shell import Shell

from effactor import ActorSystem
from effactor.cli._actor_stores import run_on_store
from effactor_interpreters.storage import actor_queries
from effactor_interpreters.storage.outbox.needs import Need
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Transaction, execute

pytestmark = pytest.mark.search

FEW: Final = 2_000
MANY: Final = 20_000
SEARCH_OF_RECEIVERS: Final = "WHERE receiver {IN"  # the only query that may read the whole outbox
COMMANDS: Final = (
    "actors list {}",
    "actors list {} cart",
    "actors list {} cart --prefix 1001 --after 100100",
    "actors list {} missing",
    "actors show {} cart 100007",
    "outbox retry {} nothing",
    "outbox discard {} nothing",
    "run nothing:do --store {}",
)

# Each number gives an actor with a timer and a message, and the row of a deleted state.
_NUMBERS: Final = """
    WITH RECURSIVE numbers (i) AS (
        SELECT 100000 + CAST($1 AS integer)
        UNION ALL SELECT i + 1 FROM numbers WHERE i < 99999 + $2
    )
"""
_NEEDS: Final = f"'{Need('virtual', 'cart').text}'"
_ACTORS: Final = "effactor_actors (name, version, state, kind, id)"
_OUTBOX: Final = "effactor_outbox (sender, receiver, version, n, id, at, needs, body)"
_TRACKS: Final = "effactor_channels (sender, receiver, needs, holder, expires)"
_ROWS: Final = (
    (_ACTORS, "'cart/' || i, 1, '0', 'cart', '' || i"),
    (_ACTORS, "'cart/gone' || i, 1, NULL, NULL, 'gone' || i"),
    (_OUTBOX, f"'cart/' || i, 'timer t', 1, 0, 'timer-' || i, 4e9, {_NEEDS}, '[]'"),
    (_OUTBOX, f"'cart/' || i, '/virtual/cart/' || (i + 1), 1, 1, '' || i, 4e9, {_NEEDS}, '[]'"),
    (_TRACKS, f"'cart/' || i, 'timer t', {_NEEDS}, '', 4e9"),
    (_TRACKS, f"'cart/' || i, '/virtual/cart/' || (i + 1), {_NEEDS}, '', 4e9"),
)


def add_actors(start: int, end: int) -> Transaction[None]:
    for table, columns in _ROWS:
        sql = f"{_NUMBERS} INSERT INTO {table} SELECT {columns} FROM numbers"  # noqa: S608
        yield from execute(sql, start, end)


def work_of(action: Callable[[], object], monkeypatch: pytest.MonkeyPatch) -> int:
    """Return the work of the costliest statement of *action*."""
    meters: dict[object, WorkMeter] = {}

    def metered(write: Any) -> Any:
        async def run(database: Any, make: Any, **_options: bool) -> Any:
            if database not in meters:
                meters[database] = WorkMeter(database)
                await meters[database].start()
            # A read is measured in a transaction too, because Postgres counts within one.
            return await write(database, lambda: meters[database].measure(make()))

        return run

    with monkeypatch.context() as patch:
        for cls in SqliteDatabase, PostgresDatabase:
            run = metered(cls.write)
            patch.setattr(cls, "read", run)
            patch.setattr(cls, "write", run)
        action()
    statements = [each for meter in meters.values() for each in meter.statements]
    return max(each.work for each in statements if SEARCH_OF_RECEIVERS not in each.sql)


def test_the_work_does_not_grow_with_the_number_of_actors(
    shell: Shell, store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def create_store() -> None:
        async with ActorSystem(store=store):
            pass

    def run(command: str) -> None:
        said = shell.effactor(*command.format(store).split())
        assert said.status == ("nothing" in command.split()), said.err

    def list_set_aside() -> None:
        run_on_store(store, actor_queries.count_set_aside)
        run_on_store(store, partial(actor_queries.read_set_aside, now=0, limit=25))

    def work_with(start: int, end: int) -> dict[str, int]:
        run_on_store(store, lambda database: database.write(partial(add_actors, start, end)))
        if "://" in store:
            analyze = partial(
                execute, "ANALYZE effactor_actors, effactor_outbox, effactor_channels"
            )
            run_on_store(store, lambda database: database.write(analyze))
        actions = {command: partial(run, command) for command in COMMANDS}
        actions["set aside"] = partial(list_set_aside)
        return {name: work_of(action, monkeypatch) for name, action in actions.items()}

    shell.write("nothing.py", "async def do(): pass")
    asyncio.run(create_store())
    few = work_with(0, FEW)
    many = work_with(FEW, MANY)
    assert few["actors list {} cart"] > 100
    assert {
        name: (few[name], work) for name, work in many.items() if work > 2 * few[name] + 50
    } == {}
