"""The table of checkpoints: the outcomes of calls inside steps.

With the SQL engine, it is in the same database as the runs. With Temporal, it is in the database
given by `store=`.
"""

from typing import Final, NamedTuple, Self

from effactor_interpreters.storage.transactions import Transaction, execute

COLUMNS: Final = "run, work, path, within, name, step, at, n, body"
FIRST_WRITE_WINS: Final = """
    ON CONFLICT (run, work, path) DO UPDATE SET at = stored.at
    RETURNING CASE WHEN body = $9 THEN NULL ELSE body END
"""
"""The ON CONFLICT clause that keeps an existing checkpoint instead of overwriting it. The INSERT
then returns the stored body if it differs from the new body, and otherwise NULL.
"""

_INSERT: Final = f"""
    INSERT INTO effactor_checkpoints AS stored ({COLUMNS})
    VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9) {FIRST_WRITE_WINS}
"""  # noqa: S608 - only constants are interpolated
# The column `within` ends with this character if the checkpoint `comes_first`. No path contains it.
_FIRST: Final = ">"
RESUMED_STOPS: Final = "resumed stops"
"""The `work` of the rows that record a `resume` before a new checkpoint. Their path is the stop."""

_LONGEST_SHOWN: Final = 10_000  # The maximum length of a checkpoint body that we load for display.
_READ_LATEST: Final = """
    SELECT step, at, name, CASE WHEN length(body) <= $3 THEN body END, count(*) OVER ()
    FROM effactor_checkpoints WHERE run = $1 ORDER BY at DESC, n DESC LIMIT $2
"""


class CheckpointRow(NamedTuple):
    """A stored checkpoint, without its run id. `CheckpointId` explains the other fields.

    Attributes:
        within: The result of `ListedCheckpoint.within_column`.
        step: The position of its step.
        at: When it was stored, in seconds since 1970.
        number: Orders the checkpoints of one step or message that have the same timestamp.
        body: The encoded result or exception.
    """

    work: str
    path: str
    within: str
    name: str
    step: str
    at: float
    number: int
    body: str


class ListedCheckpoint(NamedTuple):
    """Identifies a stored checkpoint, without loading its outcome.

    Attributes:
        begun: The paths of other calls that had begun, and had no result, when it was stored.
            `CheckpointId` explains the other fields.
    """

    path: str
    within: str
    name: str
    comes_first: bool
    scope: str
    handles: str
    begun: list[str]

    def within_column(self) -> str:
        """Encode all fields but the path and the name. Only format 7 has the last three."""
        within = self.within + _FIRST if self.comes_first else self.within
        return " ".join([within, self.scope, self.handles, *self.begun]).rstrip()

    @classmethod
    def of_columns(cls, path: str, within_column: str, name: str) -> Self:
        within, scope, handles, *begun = f"{within_column}  ".split(" ")
        comes_first = within.endswith(_FIRST)
        within = within.removesuffix(_FIRST)
        return cls(path, within, name, comes_first, scope, handles, list(filter(None, begun)))


class ShownCheckpoint(NamedTuple):
    """A checkpoint as shown to users. `body` is None if it is too long to show."""

    step: str
    at: float
    name: str
    body: str | None


class LatestCheckpoints(NamedTuple):
    """A run's most recent checkpoints, oldest first, and its total number of checkpoints."""

    checkpoints: list[ShownCheckpoint]
    total: int


def list_of_work(run: str, work: str) -> Transaction[list[ListedCheckpoint]]:
    """List the checkpoints of a step or message, in the order in which they were stored."""
    sql = """
        SELECT path, within, name FROM effactor_checkpoints WHERE run = $1 AND work = $2
        ORDER BY at, n
    """
    rows = yield from execute(sql, run, work)
    return [ListedCheckpoint.of_columns(*row) for row in rows]


def list_of_steps(
    run: str, steps: list[str], since: float
) -> Transaction[list[tuple[str, ListedCheckpoint]]]:
    """List the checkpoints of the steps at these positions, each with its `work`."""
    sql = """
        SELECT work, path, within, name FROM effactor_checkpoints
        WHERE run = $1 AND step {IN $2} AND at >= $3 AND work <> $4 ORDER BY at, n
    """
    rows = yield from execute(sql, run, steps, since, RESUMED_STOPS)
    return [(work, ListedCheckpoint.of_columns(*columns)) for work, *columns in rows]


def read_body(run: str, work: str, path: str) -> Transaction[str | None]:
    """Return a checkpoint's encoded outcome, or None if it is not stored."""
    sql = "SELECT body FROM effactor_checkpoints WHERE run = $1 AND work = $2 AND path = $3"
    rows = yield from execute(sql, run, work, path)
    return rows[0][0] if rows else None


def insert(run: str, row: CheckpointRow) -> Transaction[str]:
    """Store a checkpoint unless it already exists, and return whichever body is now stored."""
    [[earlier]] = yield from execute(_INSERT, run, *row)
    return earlier or row.body


def record_resume(run: str, step: str, stop: str, now: float) -> Transaction[None]:
    """Let the step at the position *step* pass *stop*, at which an operator has resumed its run."""
    name = "resumed before a new call"
    yield from insert(
        run, CheckpointRow(RESUMED_STOPS, stop, "", name, step, now, 0, '{"$ok":null}')
    )


def delete(run: str, work: str, path: str) -> Transaction[None]:
    """Delete one checkpoint."""
    sql = "DELETE FROM effactor_checkpoints WHERE run = $1 AND work = $2 AND path = $3"
    yield from execute(sql, run, work, path)


def delete_of_runs(runs: list[str]) -> Transaction[None]:
    """Delete all checkpoints of these runs."""
    yield from execute("DELETE FROM effactor_checkpoints WHERE run {IN $1}", runs)


def idle_runs(prefix: str, before: float) -> Transaction[list[str]]:
    """List the run ids with *prefix* that have stored no checkpoint after the time *before*."""
    sql = """
        SELECT run FROM effactor_checkpoints WHERE substr(run, 1, $1) = $2
        GROUP BY run HAVING max(at) <= $3
    """
    return [run for [run] in (yield from execute(sql, len(prefix), prefix, before))]


def read_latest(run: str, limit: int) -> Transaction[LatestCheckpoints]:
    """Read the latest checkpoints of a run."""
    rows = yield from execute(_READ_LATEST, run, limit, _LONGEST_SHOWN)
    checkpoints = [ShownCheckpoint(*columns) for *columns, _total in reversed(rows)]
    return LatestCheckpoints(checkpoints, total=rows[0][-1] if rows else 0)
