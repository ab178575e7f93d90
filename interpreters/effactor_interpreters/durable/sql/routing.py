"""Which replica takes the runs of which workflow, when some replicas have `only=`.

Each workflow has its own queue. A replica's row lists the workflows that it knows, and the
workflows in its `only=`. A replica takes a run in three cases:

* It has no `only=`.
* Its `only=` names the workflow.
* No replica knows the workflow, as after a rename. Each replica then refuses the run, so that the
  run is stuck, and does not wait for a worker that will never come.

Invariant: the queries for one workflow never read another workflow's runs, so a backlog slows no
other queue.
"""

from collections.abc import Collection
from typing import Final, NamedTuple

from effactor_interpreters.durable.records.damage import is_time
from effactor_interpreters.durable.sql.run_formats import is_readable_by
from effactor_interpreters.storage.transactions import Transaction, execute, execute_many

UNINDEXED_STATE: Final = "state || ''"
"""A run's state, for a statement that finds a running run by its id.

If Postgres has its statistics from a moment when no run was running, it may prefer the index of
states to the primary key, and read the whole backlog.
"""


class Workflows(NamedTuple):
    """The workflow names that a replica knows, and the subset that it runs (None for all)."""

    known: Collection[str] = ()
    only: Collection[str] | None = None

    def as_columns(self) -> tuple[str, str | None]:
        """Return the columns `programs` and `only_programs` of the replica's row."""
        return " ".join(self.known), None if self.only is None else " ".join(self.only)


ALL_WORKFLOWS: Final = Workflows()


def _lists(column: str, program: str) -> str:
    # We avoid LIKE, because it treats `_` as a wildcard, and ignores case in SQLite.
    return f"{{POSITION}}(' ' || {column} || ' ', ' ' || {program} || ' ') > 0"


def workers_of(program: str) -> str:
    """Return a query for the names of the replicas that take the runs of a workflow.

    *program* is an SQL expression for the workflow's name. Further conditions can follow with AND.
    """
    return f"""
        SELECT name FROM effactor_replicas WHERE (
            only_programs IS NULL OR {_lists("only_programs", program)} OR NOT EXISTS (
                SELECT 1 FROM effactor_replicas AS other WHERE {_lists("other.programs", program)}
            )
        )
    """  # noqa: S608 - of constants


def lacks_worker(program: str) -> str:
    """Return an SQL condition that is true if no live replica runs the workflow *program*."""
    return f"NOT EXISTS ({workers_of(program)} AND expires > {{NOW}})"


WORKERS_OF_RUN: Final = f"{workers_of('program')} AND {is_readable_by('latest_format')}"
"""An SQL subquery that selects the replicas that can take a run.

The run is the current row of the outer query. A replica qualifies if it runs that workflow and can
read the run's format.
"""

RUN_LACKS_WORKER: Final = f"NOT EXISTS ({WORKERS_OF_RUN} AND expires > {{NOW}})"
"""An SQL condition that is true if no live replica can take the run."""


def in_queue(program: str, *, is_new: bool) -> str:
    """Return an SQL condition for the unclaimed runs of a workflow.

    *is_new* selects either the runs that have never started, or the runs that have.
    """
    # The CASE expression matches the index `effactor_runs_queued`. With a plain comparison,
    # Postgres could choose the index that all workflows share, and scan other workflows' backlogs.
    # We need this for as long as Postgres has no index hints.
    # https://www.postgresql.org/docs/11/indexes-ordering.html
    return f"""
        program = {program} AND owner IS NULL AND wake IS NOT NULL
        AND CASE WHEN epoch > first_epoch THEN 0 ELSE 1 END = {is_new:d}
    """


def first_wake_where(condition: str) -> str:
    """Return an SQL expression for the earliest wake-up time of the runs that meet *condition*."""
    return f"""(
        SELECT wake FROM effactor_runs WHERE {condition} AND wake IS NOT NULL ORDER BY wake LIMIT 1
    )"""  # noqa: S608 - of constants


# This query skips from one program name to the next in an index. `SELECT DISTINCT program` would
# read every run.
# The recursion can be removed once Postgres has loose index scans.
# https://wiki.postgresql.org/wiki/Loose_indexscan
WITH_QUEUES: Final = """
    WITH RECURSIVE names (queue) AS (
        SELECT min(program) FROM effactor_runs
        UNION ALL
        SELECT (SELECT min(program) FROM effactor_runs WHERE program > queue) FROM names
        WHERE queue IS NOT NULL
    ), queues AS (SELECT queue FROM names WHERE queue IS NOT NULL)
"""
"""A WITH clause that defines `queues(queue)`: the names of all workflows that have runs."""

_BEGUN_IN_QUEUE: Final = in_queue("queue", is_new=False)
_READ_DUE: Final = f"""
    {WITH_QUEUES}
    SELECT queue, {first_wake_where(f"{_BEGUN_IN_QUEUE} AND wake > 0")},
        {first_wake_where(in_queue("queue", is_new=True))},
        {first_wake_where(_BEGUN_IN_QUEUE)} <= 0
    FROM queues
"""  # noqa: S608 - of constants
_READ_WITHOUT_WORKER: Final = f"""
    {WITH_QUEUES} SELECT queue FROM queues WHERE {lacks_worker("queue")}
"""  # noqa: S608 - of constants


class DueRuns(NamedTuple):
    """A summary of one workflow's unclaimed runs.

    Attributes:
        first_wake: The earliest due time; None if no run has a due time.
        has_freed: Whether a departed replica has left runs behind. They are due immediately, and do
            not count for *first_wake*.
    """

    first_wake: float | None
    has_freed: bool


def due_runs() -> Transaction[dict[str, DueRuns]]:
    """Summarize the unclaimed runs of each workflow, in one statement that uses only indexes."""
    due: dict[str, DueRuns] = {}
    for program, begun_wake, new_wake, has_freed in (yield from execute(_READ_DUE)):
        wakes = [wake for wake in (begun_wake, new_wake) if is_time(wake)]
        due[str(program)] = DueRuns(min(wakes, default=None), bool(has_freed))
    return due


def runs_without_worker() -> Transaction[dict[str, int]]:
    """For each workflow without a live worker, count its running runs. Omit counts of zero."""
    programs = [str(program) for [program] in (yield from execute(_READ_WITHOUT_WORKER))]
    sql = """
        SELECT program, count(*) FROM effactor_runs WHERE program {IN $1} AND state = 'running'
        GROUP BY program ORDER BY program
    """
    rows = (yield from execute(sql, programs)) if programs else ()
    return {program: int(runs) for program, runs in rows}


def program_without_worker(run: str) -> Transaction[str | None]:
    """Return the run's workflow name if the run is running but has no live worker; else None."""
    sql = f"""
        SELECT program FROM effactor_runs
        WHERE id = $1 AND {UNINDEXED_STATE} = 'running' AND {RUN_LACKS_WORKER}
    """  # noqa: S608 - of constants
    rows = yield from execute(sql, run)
    return str(rows[0][0]) if rows else None


def awaited_programs_without_worker(run: str) -> Transaction[list[str]]:
    """List the workflows that the run's awaited descendants need, but that no live worker runs."""
    # We read one generation at a time. For a recursive query, Postgres scans all children and all
    # runs as soon as some parent has many children.
    read_children = """
        SELECT child, (SELECT program FROM effactor_runs WHERE id = child AND state = 'running')
        FROM effactor_children WHERE parent {IN $1} AND is_awaited = true
    """
    programs: dict[str, str | None] = {}
    parents = [run]
    while parents:
        rows = yield from execute(read_children, parents)
        parents = [child for child, _ in rows if child not in programs]
        programs.update((child, program) for child, program in rows)
    needed = sorted({program for program in programs.values() if isinstance(program, str)})
    sql = f"""
        SELECT program FROM (SELECT CAST($1 AS text) AS program) AS needed
        WHERE {lacks_worker("program")}
    """  # noqa: S608 - of constants
    rows = yield from execute_many(sql, [(program,) for program in needed])
    return [str(program) for [program] in rows]


def workers_of_run(run: str) -> Transaction[set[str]]:
    """Return the names of the replicas that are eligible to claim *run*."""
    sql = f"""
        SELECT name FROM effactor_runs CROSS JOIN effactor_replicas AS replica
        WHERE id = $1 AND name IN ({WORKERS_OF_RUN})
    """  # noqa: S608 - of constants
    rows = yield from execute(sql, run)
    return {name for [name] in rows}


def no_worker_reason(program: str) -> str:
    return f"no worker for {program} is alive; start one"
