"""The list of runs: stuck runs first, and newest first within each state."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.pages.causes import LIST_COLUMNS, RunInList
from effactor_interpreters.durable.pages.queries import LAST_CHARACTER, PAGE_SIZE, select
from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.records.events import State

if TYPE_CHECKING:
    from effactor_interpreters.storage.database import Database

STATES: Final = ("stuck", "failed", "running", "succeeded", "cancelled")
"""The states, in the order in which the list shows them."""

_COUNT: Final = "SELECT program, state, count(*) FROM effactor_runs GROUP BY program, state"


class RunKey(NamedTuple):
    """A run's sort key in the list, which serves as the pagination cursor."""

    state: str
    started: float
    id: str


class RunSelection(NamedTuple):
    """The list's filters and pagination cursor. An empty filter matches everything."""

    state: str
    program: str
    prefix: str
    after: RunKey | None


class RunCount(NamedTuple):
    """How many runs of a program are in a state."""

    program: str
    state: State
    runs: int


async def count_runs(database: Database) -> list[RunCount]:
    """Count the runs of each program in each state. The query reads only an index."""
    return sorted(readable(RunCount(*row)) for row in await select(database, _COUNT))


async def read_page(database: Database, selection: RunSelection) -> list[RunInList]:
    """Read a page, and the first run of the next page if there is one."""
    if selection.prefix:
        return await _read_by_id(database, selection)
    states = (selection.state,) if selection.state else STATES
    after = selection.after
    runs: list[RunInList] = []
    for state in states:
        is_behind = after is not None and STATES.index(state) < STATES.index(after.state)
        if not is_behind and len(runs) <= PAGE_SIZE:
            runs += await _read_of_state(database, selection, state)
    return runs[: PAGE_SIZE + 1]


async def read_listed(database: Database, ids: list[str]) -> list[RunInList]:
    """Read the runs with the given ids, newest first."""
    sql = f"""
        SELECT {LIST_COLUMNS} FROM effactor_runs WHERE id {{IN $1}} ORDER BY started DESC, id DESC
    """  # noqa: S608 - of constants
    return [readable(RunInList(*row)) for row in await select(database, sql, ids)]


async def _read_of_state(
    database: Database, selection: RunSelection, state: str
) -> list[RunInList]:
    after = selection.after
    if after is None or after.state != state:
        after = RunKey(state, float("inf"), "")
    of_program = "program = $2" if selection.program else "$2 = ''"
    sql = f"""
        SELECT {LIST_COLUMNS} FROM effactor_runs
        WHERE state = $1 AND {of_program} AND (started, id) < ($3, $4)
        ORDER BY started DESC, id DESC LIMIT {PAGE_SIZE + 1}
    """  # noqa: S608 - the values are parameters
    rows = await select(database, sql, state, selection.program, after.started, after.id)
    return [readable(RunInList(*row)) for row in rows]


async def _read_by_id(database: Database, selection: RunSelection) -> list[RunInList]:
    """Read a page of the runs whose ids start with the prefix, in primary key order."""
    # We want the query planner to use the primary key. So we write the state and program filters in
    # a form that cannot use any other index. We need this for as long as SQLite and Postgres have
    # no common syntax for index hints.
    # https://www.sqlite.org/optoverview.html
    sql = f"""
        SELECT {LIST_COLUMNS} FROM effactor_runs WHERE id >= $1 AND id < $2 AND id <> $3
            AND $4 IN ('', state) AND $5 IN ('', program)
        ORDER BY id LIMIT {PAGE_SIZE + 1}
    """  # noqa: S608 - the values are parameters
    previous = "" if selection.after is None else selection.after.id
    rows = await select(
        database,
        sql,
        max(selection.prefix, previous),
        selection.prefix + LAST_CHARACTER,
        previous,
        selection.state,
        selection.program,
    )
    return [readable(RunInList(*row)) for row in rows]
