"""`RunView`: the data for the web page of a single run."""

from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from typing import Final, NamedTuple

from effactor._internal.quoting import quoted, redacted
from effactor.programs._errors import RunStuck
from effactor.programs._signals import is_reserved
from effactor_interpreters.durable.machine.held_exceptions import HeldException
from effactor_interpreters.durable.machine.journal_comparison import words_of_phrase
from effactor_interpreters.durable.pages import timeline
from effactor_interpreters.durable.pages.causes import HAS_TAKEN_CANCELLATION, STORED_REQUEST
from effactor_interpreters.durable.pages.failed_steps import (
    LastAttempt,
    of_ending_error,
    read_failed_attempts,
)
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.pages.replicas import is_alive
from effactor_interpreters.durable.pages.rounds import read_rounds
from effactor_interpreters.durable.pages.timeline import ShadedGap, TimelineRow
from effactor_interpreters.durable.pages.value_trees import ValueTree, argument_trees, stored_tree
from effactor_interpreters.durable.performing.run_steps import signal_text
from effactor_interpreters.durable.records.damage import (
    difference_in,
    is_count,
    reaction_in,
    readable,
    waits_in,
)
from effactor_interpreters.durable.records.events import (
    SUCCEEDED,
    JournalEvent,
    RunWait,
    name_in_description,
)
from effactor_interpreters.durable.records.formats import (
    RunTooNew,
)
from effactor_interpreters.durable.records.inbox_messages import is_for_inbox
from effactor_interpreters.durable.records.shown_signals import size_text
from effactor_interpreters.durable.sql import marks, statuses
from effactor_interpreters.durable.sql.journal import UNREAD, unread_names_in
from effactor_interpreters.durable.sql.progress_log import LATEST_VALUE
from effactor_interpreters.durable.sql.routing import lacks_worker
from effactor_interpreters.durable.sql.run_formats import (
    LATER_FORMAT,
)
from effactor_interpreters.durable.sql.run_ownership import REPAIRED
from effactor_interpreters.runtime.system.run_status import State
from effactor_interpreters.storage import checkpoints
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.transactions import as_text

EVENTS_PER_PAGE: Final = 200
_LONGEST_BODY: Final = 2_000  # in characters; a longer value is read only when the user opens it
# How many events before the current page we search to find where its steps started. We try the
# larger number only if the smaller one is not enough.
_SEARCH_DEPTHS: Final = (20, 500)
# How many events at the beginning of a run we always search to find where steps started. We look
# there because a large `gather` starts its steps early and finishes them much later.
_FIRST_EVENTS: Final = 20
_COMPARED_WORDS: Final = 500  # how many words we compare to highlight a code difference
_MAX_LISTED_ITEMS: Final = 20  # how many inbox items and permits the page lists at most

_READ_RUN: Final = f"""
    SELECT id, program, state, started, state_changed, generation,
        CASE WHEN reason = '{REPAIRED}' THEN '' ELSE reason END, difference, exception,
        {LATEST_VALUE}, owner, inbox_count, coalesce(n, 0), coalesce(waits, '[]'),
        coalesce(CASE WHEN state = 'failed' THEN detail END, ''), {STORED_REQUEST},
        {HAS_TAKEN_CANCELLATION}, {LATER_FORMAT}
    FROM effactor_runs LEFT JOIN effactor_events ON run = id
        AND n = (SELECT max(n) FROM effactor_events WHERE run = $1)
    WHERE id = $1
"""  # noqa: S608 - of constants
# Reads a range of events, and omits bodies longer than $4, with two exceptions. One is the event
# that the user has opened ($5). The other is a successful result that `resume` has discarded,
# because without its body we would show that step as failed.
_READ_EVENTS: Final = """
    SELECT n, at, kind, key, what,
        CASE WHEN length(body) <= $4 OR n = $5
            OR kind = 'set aside' AND substr(body, 3, 3) = '$ok' THEN body ELSE '' END,
        detail, reaction, coalesce(length(body), 0)
    FROM effactor_events WHERE run = $1 AND n >= $2 AND n <= $3 ORDER BY n
"""
_READ_REACTIONS: Final = """
    SELECT at, reaction FROM effactor_events WHERE run = $1 AND n >= $2 AND n < $3 ORDER BY n
"""
_READ_ENDS: Final = """
    SELECT n, at, kind, key, what, body, detail FROM effactor_events
    WHERE run = $1 AND (n = 0 OR n = $2 AND kind = 'end') AND n IN (0, $2) ORDER BY n
"""
_FIND_POSITION: Final = "SELECT min(n) FROM effactor_events WHERE run = $1 AND key = $2"
_FIND_ENDING_ERROR: Final = f"SELECT {of_ending_error('n')} FROM effactor_runs WHERE id = $1"  # noqa: S608 - of constants
# The outcomes of the step with the name $3 in the branch $4, up to the event $2. A resumed outcome
# is set aside.
_OUTCOMES_OF_STEP: Final = """
    FROM effactor_events WHERE run = $1 AND n <= $2 AND kind IN ('step', 'set aside')
        AND substr(what || '(', 1, length($3) + 1) = $3 || '(' AND substr(key, 1, length($4)) = $4
"""
_COUNT_FAILURES: Final = f"""
    SELECT count(*) {_OUTCOMES_OF_STEP} AND n > coalesce((
        SELECT n {_OUTCOMES_OF_STEP} AND (detail = '{SUCCEEDED}' OR substr(body, 3, 3) = '$ok')
        ORDER BY n DESC LIMIT 1
    ), 0)
"""
_READ_INBOX: Final = """
    SELECT at, kind, key, coalesce(length(body), 0)
    FROM effactor_inbox WHERE run = $1 AND n > 0 ORDER BY n LIMIT $2
"""
_READ_WITHOUT_WORKER: Final = f"""
    SELECT program FROM (
        SELECT program FROM effactor_runs WHERE id = $1 AND state IN ('running', 'stuck')
        UNION
        SELECT program FROM effactor_children JOIN effactor_runs ON id = child
        WHERE parent = $1 AND is_awaited = true
    ) AS needed WHERE {lacks_worker("program")} ORDER BY program
"""  # noqa: S608 - of constants
_READ_TICKETS: Final = """
    SELECT limit_name, usable_at IS NOT NULL FROM effactor_tickets WHERE run = $1 LIMIT $2
"""


class NoSuchRun(LookupError):
    """The requested run id is not in the database."""


class RunRow(NamedTuple):
    """A row of `effactor_runs`, plus three fields from the run's last journal event.

    Those fields are `last_number`, `waits`, and the `traceback` of a failed run. The SQL migration
    files document the columns, and `causes` explains `request` and `is_cancelling`.
    """

    id: str
    program: str
    state: State
    started: float
    state_changed: float
    generation: int
    reason: str
    difference: str
    exception: str
    progress: str | None
    owner: str | None
    inbox_count: int
    last_number: int
    waits: str
    traceback: str
    request: str
    is_cancelling: bool

    @property
    def is_unfinished(self) -> bool:
        return self.state in {"running", "stuck"}

    @property
    def held(self) -> HeldException | None:
        """The exception at which the run is stuck, or None."""
        return HeldException.loads(self.exception) if self.state == "stuck" else None


class MarkedWord(NamedTuple):
    """A word in a side-by-side diff. It is highlighted if the other side lacks it."""

    text: str
    is_marked: bool


class CodeDifference(NamedTuple):
    """Where the code no longer fits a run: what the run has done, and what the code does."""

    position: str
    stored: list[MarkedWord]
    found: list[MarkedWord]


class _InboxRow(NamedTuple):
    at: float
    kind: str
    key: str
    length: int


class _ReactionRow(NamedTuple):
    at: float
    reaction: str


class WaitingItem(NamedTuple):
    """A signal, message or cancellation that no worker has taken yet. Its value is only a size."""

    at: float
    text: str
    value: ValueTree | None


class HeldTicket(NamedTuple):
    """A permit that a run holds, or waits for."""

    limit: str
    is_held: bool


class CheckpointLine(NamedTuple):
    """A checkpoint. Its value is None if it is too long to show."""

    at: float
    name: str
    value: ValueTree | None


@dataclass(frozen=True)
class RunView:
    """One run, with timeline rows for the events from *first* to *last*.

    Attributes:
        start: The first event: the start of the run, or its latest `Again`.
        end: The last event, if the run has ended.
        failed_row: The step that the run is retrying, or whose error has failed the run.
        attempts: How often the step that the run is retrying has failed in a row; 0 if unknown.
        has_lost_worker: Whether the worker that has the run is dead.
        checkpoints: The latest checkpoints, by the position of their step.
        stuck_descendants: A message naming the stuck runs that block this run, or "".
        stuck_runs: The ids of those stuck runs.
        rounds: Statistics on all runs with this id, if `signal(..., start=)` created the run.
        without_worker: The workflows of this run or its children that have no live worker.
    """

    record: RunRow
    now: float
    start: JournalEvent
    end: JournalEvent | None
    first: int
    last: int
    axis_start: float
    rows: list[TimelineRow]
    gaps: list[ShadedGap]
    difference: CodeDifference | None
    failed_row: TimelineRow | None
    attempts: int
    has_lost_worker: bool
    inbox: list[WaitingItem]
    unread_signals: list[str]
    relatives: statuses.Relatives
    tickets: list[HeldTicket]
    checkpoints: dict[str, list[CheckpointLine]]
    omitted_checkpoints: int
    stuck_descendants: str
    stuck_runs: list[str]
    rounds: statuses.RoundsOfId | None
    without_worker: list[str]

    @property
    def arguments(self) -> list[tuple[str, ValueTree]]:
        """The run's arguments as (name, value) pairs. Positional arguments have an empty name."""
        return argument_trees(self.start.body)

    @property
    def outcome(self) -> ValueTree | None:
        """The run's result or error, if it has ended."""
        return None if self.end is None else stored_tree(self.end.body)

    @property
    def held_error(self) -> ValueTree | None:
        """The exception at which the run is stuck, if it could be stored."""
        held = self.record.held
        return stored_tree(held.body) if held is not None and held.body else None

    @property
    def is_defect(self) -> bool:
        """Whether the run has failed with an error that its program does not declare."""
        return self.end is not None and self.end.body.startswith('{"$died"')

    @property
    def progress(self) -> ValueTree | None:
        """The last value in the run's progress log."""
        return None if self.record.progress is None else stored_tree(self.record.progress)

    @property
    def waits(self) -> list[RunWait]:
        return open_waits(self.record.waits)

    def status_of_open(self, row: TimelineRow) -> str:
        """Say how a step or wait without an outcome stands."""
        if not row.is_step:
            return "waiting"
        if self.has_lost_worker:
            return "its worker is gone"
        if self.record.owner is not None:
            return "in flight"
        return "waits for a worker" if self.record.state == "running" else "no outcome yet"

    @property
    def latest_signal(self) -> TimelineRow | None:
        """The row of the last signal from a user."""
        signals = [row for row in self.rows if row.kind == "signal" and row.number]
        return signals[-1] if signals else None

    def may_be_cut(self, items: list[WaitingItem] | list[HeldTicket]) -> bool:
        """Return whether the run may have more such *items* than we have read."""
        return len(items) == _MAX_LISTED_ITEMS

    @property
    def waits_only_in_inboxes(self) -> bool:
        """Whether the run waits for a message in an inbox, and for no signal."""
        kinds = {row.kind for row in self.rows if row.is_open}
        return "message" in kinds and "signal" not in kinds


def open_waits(encoded: str | None) -> list[RunWait]:
    """Decode the `waits` column into a list of what the run is waiting for.

    The column also lists unread signals. Those are not waits, so we leave them out.
    """
    return [wait for wait in waits_in(encoded) if wait.kind != UNREAD]


async def read_record(database: Database, run: str, *, of_any_format: bool = False) -> RunRow:
    """Read the row of a run, or raise `NoSuchRun` or `RunTooNew`."""
    rows = await select(database, _READ_RUN, run)
    if not rows:
        raise no_such_run(run)
    *columns, later_format = rows[0]
    if later_format is not None and not of_any_format:
        raise RunTooNew(run, later_format)
    return readable(RunRow(*columns))


def no_such_run(run: str) -> NoSuchRun:
    return NoSuchRun(
        f"the database has no run with the id {quoted(run)}; it was never started, or was pruned"
    )


async def read_stuck_descendants(database: Database, run: str, state: State) -> str:
    """If the run is waiting only for stuck descendants, return a message that names them.

    The message is the same as in `Durable.result`. For any other run, return "".
    """
    if state != "running":
        return ""
    outcome = (await database.read(partial(statuses.outcomes, [run]))).get(run)
    error = None if outcome is None else outcome.error
    return error.reason if isinstance(error, RunStuck) else ""


async def read_run(
    database: Database, run: str, now: float, last: int | None = None, opened: int = -1
) -> RunView:
    """Read a run, or raise `NoSuchRun`.

    Args:
        last: The number of the last event to read. By default we show the event at which the run is
            stuck, or else the latest event.
        opened: The number of an event whose value we read in full, however long it is.
    """
    # Read the inbox before the events. Then we cannot miss a signal that moves from the inbox to
    # the journal in between.
    inbox = await _read_inbox(database, run)
    record = await read_record(database, run)
    end_rows = await select(database, _READ_ENDS, run, record.last_number)
    ends = [readable(JournalEvent(*row)) for row in end_rows]
    if not ends:
        await read_record(database, run)  # raises `NoSuchRun` if the run was pruned just now
        ends = [JournalEvent(0, record.started, "start")]
    end = ends[-1] if ends[-1].kind == "end" else None
    difference = _difference_of(record)
    position = "" if difference is None else difference.position
    if last is None:
        last = await _default_last(database, record, position)
    last = min(last, record.last_number)
    first = max(0, last - EVENTS_PER_PAGE + 1)
    event_rows = await select(database, _READ_EVENTS, run, first, last, _LONGEST_BODY, opened)
    events: list[JournalEvent] = []
    lengths: dict[int, int] = {}
    for *columns, length in event_rows:
        events.append(readable(JournalEvent(*columns)))
        lengths[events[-1].number] = length
    waits = open_waits(record.waits) if last == record.last_number else []

    run_marks = await database.read(partial(marks.read, run, first, last))
    unread = unread_names_in(record.waits)
    rows: list[TimelineRow] = []
    for depth in _SEARCH_DEPTHS:
        builder = timeline.TimelineBuilder(position, run_marks, lengths)
        await _read_earlier_starts(database, run, first, depth, builder)
        rows = builder.rows(events, waits, now)
        if last == record.last_number:
            builder.mark_unread(unread)
        if not builder.lacks_beginnings:
            break
    attempt = await _read_failed_attempt(database, record)
    failed_row = await _read_failed_row(database, record, attempt, rows)
    shown_rows = timeline.fold(rows)
    axis_start = min((row.began for row in rows), default=ends[0].at)
    latest = await database.read(partial(checkpoints.read_latest, run, EVENTS_PER_PAGE))
    tickets = await select(database, _READ_TICKETS, run, _MAX_LISTED_ITEMS)
    without_worker = await select(database, _READ_WITHOUT_WORKER, run)
    stuck_descendants = await read_stuck_descendants(database, run, record.state)
    return RunView(
        record=record,
        now=now,
        start=ends[0],
        end=end,
        first=first,
        last=last,
        axis_start=axis_start,
        rows=shown_rows,
        gaps=timeline.place(shown_rows, axis_start),
        difference=difference,
        failed_row=failed_row,
        attempts=0 if attempt is None else await _count_failures(database, attempt),
        has_lost_worker=record.owner is not None and not await is_alive(database, record.owner),
        inbox=inbox,
        unread_signals=[name for name in unread if not is_reserved(name)],
        relatives=await database.read(partial(statuses.relatives, run)),
        tickets=[HeldTicket(str(limit), bool(is_held)) for limit, is_held in tickets],
        checkpoints=_by_step(latest),
        omitted_checkpoints=latest.total - len(latest.checkpoints),
        stuck_descendants=stuck_descendants,
        stuck_runs=await _read_stuck_runs(database, run) if stuck_descendants else [],
        rounds=await read_rounds(database, run),
        without_worker=[str(program) for [program] in without_worker],
    )


async def _read_stuck_runs(database: Database, run: str) -> list[str]:
    errors = await database.read(partial(statuses.stuck_descendants, [run]))
    return [str(error.id) for error in errors.get(run, ())]


async def _read_inbox(database: Database, run: str) -> list[WaitingItem]:
    items: list[WaitingItem] = []
    for row in await select(database, _READ_INBOX, run, _MAX_LISTED_ITEMS):
        at, kind, key, length = readable(_InboxRow(*row))
        text = "cancellation" if kind == "cancel" else signal_text(key)
        has_value = length and (is_for_inbox(key) or not is_reserved(key))
        value = ValueTree(size_text(length)) if has_value else None
        items.append(WaitingItem(at, text, value))
    return items


async def _default_last(database: Database, record: RunRow, different_position: str) -> int:
    if different_position and record.last_number >= EVENTS_PER_PAGE:
        [[number]] = await select(database, _FIND_POSITION, record.id, as_text(different_position))
        if is_count(number):
            return max(int(number) + EVENTS_PER_PAGE // 2, EVENTS_PER_PAGE - 1)
    return record.last_number


async def _read_earlier_starts(
    database: Database, run: str, first: int, depth: int, builder: timeline.TimelineBuilder
) -> None:
    if first == 0:
        return
    recent = max(0, first - depth)
    for lowest, beyond in ((0, min(_FIRST_EVENTS, recent)), (recent, first)):
        for row in await select(database, _READ_REACTIONS, run, lowest, beyond):
            at, reaction = readable(_ReactionRow(*row))
            builder.record_starts(at, reaction_in(reaction))


def _difference_of(record: RunRow) -> CodeDifference | None:
    difference = difference_in(record.difference)
    if record.state != "stuck" or difference is None or not difference.stored:
        return None
    # Redact before we split into words, because a pattern may span several words.
    stored = words_of_phrase(redacted(difference.stored))[:_COMPARED_WORDS]
    found = words_of_phrase(redacted(difference.found))[:_COMPARED_WORDS]
    return CodeDifference(
        difference.position,
        [MarkedWord(word, word not in found) for word in stored],
        [MarkedWord(word, word not in stored) for word in found],
    )


async def _read_failed_attempt(database: Database, record: RunRow) -> LastAttempt | None:
    if record.state != "running":
        return None
    attempts = await database.read(partial(read_failed_attempts, {record.id: record.waits}))
    return attempts.get(record.id)


async def _read_failed_row(
    database: Database, record: RunRow, attempt: LastAttempt | None, rows: list[TimelineRow]
) -> TimelineRow | None:
    """Return the row of the failed *attempt*, or of the error that has ended the run."""
    number: object = None if attempt is None else attempt.number
    if record.state == "failed":
        numbers = await select(database, _FIND_ENDING_ERROR, record.id)
        number = numbers[0][0] if numbers else None
    if not is_count(number):
        return None
    if not any(row.number == number for row in rows):  # the event is on another page
        found = await select(database, _READ_EVENTS, record.id, number, number, _LONGEST_BODY, -1)
        events = [readable(JournalEvent(*columns)) for *columns, _length in found]
        rows = timeline.TimelineBuilder("", (), defaultdict(int)).rows(events, (), 0)
    return next((row for row in rows if row.number == number), None)


async def _count_failures(database: Database, attempt: LastAttempt) -> int:
    """Count how often the step of *attempt* has failed in its branch since its last success.

    The database counts, because most of the attempts may be on earlier pages. It does not count
    timeouts and child runs, so the result may be 0.
    """
    name = as_text(name_in_description(attempt.what))
    values = (attempt.run, attempt.number, name, attempt.branch)
    [[count]] = await select(database, _COUNT_FAILURES, *values)
    return int(count)


def _by_step(latest: checkpoints.LatestCheckpoints) -> dict[str, list[CheckpointLine]]:
    lines: dict[str, list[CheckpointLine]] = {}
    for step, at, name, body in map(readable, latest.checkpoints):
        value = None if body is None or len(body) > _LONGEST_BODY else stored_tree(body)
        lines.setdefault(step, []).append(CheckpointLine(at, name, value))
    return lines
