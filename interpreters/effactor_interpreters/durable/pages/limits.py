"""The limits that are in use: who holds their permits, and who has waited longest."""

from typing import Final, NamedTuple

from effactor_interpreters.durable.pages.queries import PAGE_SIZE, select
from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.sql.statuses import ChildRun
from effactor_interpreters.storage.database import Database

_LISTED_HOLDERS: Final = 8
# An application may have one limit per user, so we list only the limits with the longest queues.
_READ_LIMITS: Final = f"""
    SELECT name, size, per, holding, waiting, count(*) OVER () FROM effactor_limits
    ORDER BY waiting DESC, holding DESC, name LIMIT {PAGE_SIZE}
"""  # noqa: S608 - of constants
_READ_HOLDERS: Final = f"""
    SELECT id, state, sum(CASE WHEN state = 'stuck' THEN 1 ELSE 0 END) OVER ()
    FROM effactor_tickets JOIN effactor_runs ON id = run
    WHERE limit_name = $1 AND usable_at IS NOT NULL
    ORDER BY state <> 'stuck', taken LIMIT {_LISTED_HOLDERS}
"""  # noqa: S608 - of constants
_READ_FIRST_IN_LINE: Final = """
    SELECT run, taken FROM effactor_tickets WHERE limit_name = $1 AND usable_at IS NULL
    ORDER BY n LIMIT 1
"""


class _LimitRow(NamedTuple):
    name: str
    size: int
    per: float
    holding: int
    waiting: int
    total: int


class LongestWait(NamedTuple):
    """The run at the head of a limit's queue, and the time at which it joined the queue."""

    run: str
    since: float


class ListedLimit(NamedTuple):
    """A limit, as the page shows it.

    *holding* counts the permits in use. *holders* lists a few of the runs that hold them, stuck
    runs first.
    """

    name: str
    size: int
    per: float
    holding: int
    waiting: int
    holders: list[ChildRun]
    held_by_stuck_runs: int
    longest_wait: LongestWait | None


class LimitList(NamedTuple):
    """The busiest limits, and how many are in use."""

    limits: list[ListedLimit]
    total: int


async def read_limits(database: Database) -> LimitList:
    """Read the limits with the longest queues."""
    rows = await select(database, _READ_LIMITS)
    limits: list[ListedLimit] = []
    for row in rows:
        name, size, per, holding, waiting, _total = readable(_LimitRow(*row))
        holder_rows = await select(database, _READ_HOLDERS, name)
        holders = [readable(ChildRun(run, state)) for run, state, _stuck in holder_rows]
        stuck = int(holder_rows[0][-1]) if holder_rows else 0
        line = await select(database, _READ_FIRST_IN_LINE, name)
        longest_wait = readable(LongestWait(*line[0])) if line else None
        limits.append(ListedLimit(name, size, per, holding, waiting, holders, stuck, longest_wait))
    return LimitList(limits, rows[0][-1] if rows else 0)
