"""Find cron schedules: runs that have started a `free_cron` in one of their first events.

Schedules are long-lived, so we look for them among the oldest runs of each program and state.

Rejected: a table of schedules, which would need a migration of each existing database; and
searching all unfinished runs, of which there may be hundreds of thousands.
"""

from typing import Final, NamedTuple

from effactor_interpreters.durable.pages.one_run import RunRow, open_waits, read_record
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.records.damage import is_time, reaction_in, readable
from effactor_interpreters.durable.records.events import CRON
from effactor_interpreters.durable.sql.statuses import ChildRun
from effactor_interpreters.storage.database import Database

SEARCHED_RUNS: Final = 20
"""How many of the oldest runs we examine for each program and state."""

_FIRST_EVENTS: Final = 10
_FEW_JOBS: Final = 2_000
# This query skips from one program name to the next in the index. `SELECT DISTINCT` would read
# every run.
# The recursion can be removed once Postgres has loose index scans.
# https://wiki.postgresql.org/wiki/Loose_indexscan
_PROGRAMS: Final = """
    WITH RECURSIVE programs (name) AS (
        SELECT min(program) FROM effactor_runs
        UNION ALL
        SELECT (SELECT min(program) FROM effactor_runs WHERE program > name)
        FROM programs WHERE name IS NOT NULL
    )
    SELECT name FROM programs WHERE name IS NOT NULL
"""
_FIND: Final = f"""
    SELECT id, (
        SELECT reaction FROM effactor_events
        WHERE run = id AND n < {_FIRST_EVENTS} AND reaction LIKE '%"arguments":{{"{CRON}":%'
        ORDER BY n DESC LIMIT 1
    )
    FROM effactor_runs WHERE program = $1 AND state = $2 ORDER BY started, id LIMIT {SEARCHED_RUNS}
"""  # noqa: S608 - of constants
# Reads some of a schedule's jobs, which are its child runs. We use a subquery instead of a join.
# With a join, Postgres would scan all runs, newest first, and compare each run with each job. We
# can use a join once the planner stops preferring that ordered index scan.
# https://www.postgresql.org/docs/11/indexes-ordering.html
_SOME_JOBS: Final = """
    SELECT (SELECT started FROM effactor_runs WHERE id = child), child
    FROM effactor_children WHERE parent = $1 LIMIT $2
"""
# Finds a schedule's latest job by scanning all runs, newest first. We use this only if the schedule
# has many jobs, because the scan then reaches one of them soon.
_LATEST_OF_MANY_JOBS: Final = """
    SELECT started, id FROM effactor_runs
    WHERE (SELECT parent FROM effactor_children WHERE child = id) = $1
    ORDER BY started DESC LIMIT 1
"""


class ListedSchedule(NamedTuple):
    """A schedule's cron expression and time zone, its next due time, and its latest job."""

    record: RunRow
    cron: str
    due: float | None
    last_job: ChildRun | None


async def read_schedules(database: Database) -> list[ListedSchedule]:
    """Find the schedules that are running, are stuck or have failed."""
    schedules: list[ListedSchedule] = []
    for (program,) in await select(database, _PROGRAMS):
        for state in ("failed", "running", "stuck"):
            for run, reaction in await select(database, _FIND, program, state):
                if cron := _cron_in(reaction):
                    schedules.append(await _read_schedule(database, run, cron))
    return schedules


def _cron_in(reaction: str | None) -> str:
    for entry in reaction_in(reaction or "{}").begun.values():
        if entry.kind == "sleep" and entry.arguments:
            return entry.arguments.get(CRON, "")
    return ""


async def _read_schedule(database: Database, run: str, cron: str) -> ListedSchedule:
    record = await read_record(database, run)
    waits = open_waits(record.waits)
    # Show the next job's due time only if no job is running. During a job, the pending timer would
    # be that job's timeout.
    is_idle = all(wait.kind == "timer" for wait in waits)
    due = min((wait.due for wait in waits if wait.due and is_idle), default=None)
    return ListedSchedule(record, cron, due, await _read_last_job(database, run))


async def _read_last_job(database: Database, schedule: str) -> ChildRun | None:
    jobs = await select(database, _SOME_JOBS, schedule, _FEW_JOBS)
    if len(jobs) == _FEW_JOBS:
        jobs = await select(database, _LATEST_OF_MANY_JOBS, schedule)
    _started, job = max(
        ((started if is_time(started) else 0, str(job)) for started, job in jobs), default=(0, "")
    )
    rows = await select(database, "SELECT id, state FROM effactor_runs WHERE id = $1", job)
    return readable(ChildRun(*rows[0])) if rows else None
