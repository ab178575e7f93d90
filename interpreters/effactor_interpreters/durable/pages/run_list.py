"""The list of runs: stuck runs first, and newest first within each state.

A search by the beginning of an id does not count its matches.
"""

from functools import partial
from typing import Final, NamedTuple

from effactor_interpreters.durable.pages.causes import LIST_COLUMNS, RunInList, read_runs
from effactor_interpreters.durable.pages.queries import PAGE_SIZE, select
from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.sql import id_search
from effactor_interpreters.durable.sql.routing import WITH_QUEUES
from effactor_interpreters.durable.sql.statuses import AS_CHILDREN_BEGAN
from effactor_interpreters.runtime.system.run_status import State
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.transactions import Transaction, execute

STATES: Final = ("stuck", "failed", "running", "succeeded", "cancelled")
"""The states, in the order in which the list shows them."""

_COUNT: Final = "SELECT program, state, count(*) FROM effactor_runs GROUP BY program, state"
# A page begins after the child $3, or with the first child if $3 is empty.
_READ_CHILDREN: Final = f"""
    SELECT child FROM effactor_children JOIN effactor_runs ON id = child
    WHERE parent = $1 AND $2 IN ('', state) AND ($3 = '' OR ({AS_CHILDREN_BEGAN}) > (
        SELECT {AS_CHILDREN_BEGAN} FROM effactor_children JOIN effactor_runs ON id = child
        WHERE child = $3
    ))
    ORDER BY {AS_CHILDREN_BEGAN} LIMIT {PAGE_SIZE + 1}
"""  # noqa: S608 - of constants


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


async def count_runs(database: Database, program: str) -> dict[str, int]:
    """Count the runs of *program*, or all runs, in each state. The query reads only an index."""
    by_state: dict[str, int] = dict.fromkeys(STATES, 0)
    for row in await select(database, _COUNT):
        count = readable(RunCount(*row))
        if program in {"", count.program}:
            by_state[count.state] += count.runs
    return by_state


async def read_programs(database: Database) -> list[str]:
    """List the programs that have runs, without reading all runs."""
    rows = await select(database, f"{WITH_QUEUES} SELECT queue FROM queues")  # noqa: S608 - of constants
    return sorted(str(program) for [program] in rows)


async def read_page(database: Database, selection: RunSelection) -> list[RunInList]:
    """Read a page, and the first run of the next page if there is one."""
    if selection.prefix:
        return await database.read(partial(_read_by_id, selection))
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
    return await database.read(partial(read_runs, sql, ids))


async def read_children(database: Database, parent: str, state: str, after: str) -> list[RunInList]:
    """Read a page of a run's children as they began, and the first child of the next page.

    An empty *state* matches all children.
    """
    ids = [child for [child] in await select(database, _READ_CHILDREN, parent, state, after)]
    runs = {run.id: run for run in await read_listed(database, ids)}
    return [runs[child] for child in ids if child in runs]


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
    values = (state, selection.program, after.started, after.id)
    return await database.read(partial(read_runs, sql, *values))


def _read_by_id(selection: RunSelection) -> Transaction[list[RunInList]]:
    """Read a page of the runs whose ids start with the prefix, in the order of the ids."""
    by_filters = partial(id_search.ids_of, selection.state, selection.program)
    in_order = partial(_first_with_prefix, selection)
    ids = yield from id_search.narrow(in_order, [by_filters], PAGE_SIZE + 1)
    previous = "" if selection.after is None else selection.after.id
    wanted = sorted(run for run in ids if run.startswith(selection.prefix) and run > previous)
    sql = f"SELECT {LIST_COLUMNS} FROM effactor_runs WHERE id {{IN $1}} ORDER BY id"  # noqa: S608 - of constants
    return (yield from read_runs(sql, wanted[: PAGE_SIZE + 1]))


def _first_with_prefix(
    selection: RunSelection, limit: int
) -> Transaction[list[id_search.Candidate]]:
    sql = """
        SELECT id, $3 IN ('', state) AND $4 IN ('', program) FROM effactor_runs
        WHERE id >= $1 AND id <> $2 ORDER BY id LIMIT $5
    """
    previous = "" if selection.after is None else selection.after.id
    first = max(selection.prefix, previous)
    rows = yield from execute(sql, first, previous, selection.state, selection.program, limit)
    candidates = [id_search.Candidate(str(run), bool(matches)) for run, matches in rows]
    return [each for each in candidates if each.id.startswith(selection.prefix)]
