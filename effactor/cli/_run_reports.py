"""The work of `effactor runs list`, `show`, `result` and `progress`, which only read."""

import shlex
from functools import partial
from typing import Final, NamedTuple

from effactor._internal.arguments import import_optional
from effactor._internal.fields import fields
from effactor._internal.quoting import one_line, quoted
from effactor.cli import _console as console
from effactor.cli._ages import time_in
from effactor.cli._console import (
    FAILURE,
    MAX_LINE_WIDTH,
    SUCCESS,
    document,
    print_result,
)
from effactor.cli._journal_view import (
    JournalLine,
    line_of_checkpoint,
    line_of_inbox_item,
    line_of_mark,
    lines_of_events,
    trace_of_journal,
)
from effactor.cli._run_databases import StoredRuns, run_on_database
from effactor.errors import RunStuck
from effactor_interpreters.durable.interpreter import listed_status
from effactor_interpreters.durable.pages.one_run import (
    read_run,
    read_stuck_descendants,
)
from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.records.events import JournalEvent, is_success
from effactor_interpreters.durable.sql import routing
from effactor_interpreters.durable.sql.statuses import Relatives
from effactor_interpreters.runtime.system.run_status import (
    ProgressEntry,
    RunStatus,
    State,
    check_progress_position,
)
from effactor_interpreters.storage.values import shown

_SHOWN_CHECKPOINTS: Final = 200
_FIELDS_OF_ROUNDS: Final = (
    "rounds",
    "waiting_signals",
    "failed_rounds",
    "last_failure",
    "last_failure_at",
)


class _Listing(NamedTuple):
    """The data for `effactor runs list`: the runs, and the workflows that lack a live worker."""

    statuses: list[RunStatus]
    without_worker: list[str]


def list_runs(
    database: str,
    *,
    state: State | None,
    program: str | None,
    prefix: str | None,
    since: str | None,
    after: str | None,
    limit: int,
    as_json: bool,
) -> None:
    start = None if since is None else time_in(since)

    async def read_page(stored: StoredRuns) -> _Listing:
        previous = None if after is None else await listed_status(stored.durable, after)
        # Fetch one extra run, to find out whether there is another page.
        statuses = await stored.durable.runs(
            state,
            program=program,
            prefix=prefix or "",
            since=start,
            after=previous,
            limit=limit + 1,
        )
        if state not in {None, "running"}:
            return _Listing(statuses, [])
        counts = await stored.engine.database.read(routing.runs_without_worker)
        return _Listing(statuses, list(counts))

    statuses, without_worker = run_on_database(database, read_page)
    page = statuses[:limit]
    footer = [routing.no_worker_reason(name) for name in without_worker]
    lines: list[str] = []
    for run in page:
        lines.append(f"{run.changed:%F %T}  {run.state:9}  {run.id:20}  {run.program}")
        lines += [f"  {note}" for note in _notes_on_rounds(run)]
        if run.state == "running" and run.reason and run.reason not in footer:
            lines.append(f"  {run.reason}")
    lines = lines or ["no runs"]
    lines += footer
    data = [dict(fields(status) or ()) for status in page]
    print_result(data, *lines, as_json=as_json)
    if len(statuses) > limit:
        console.error(f"more runs follow; add --after {shlex.quote(page[-1].id)}, or a filter")


def _notes_on_rounds(status: RunStatus) -> list[str]:
    if not status.rounds:
        return []
    summary = f"round {status.rounds:,}"
    if status.waiting_signals:
        summary += f"; waiting signals: {status.waiting_signals:,}"
        if status.state not in {"running", "stuck"}:
            summary += ", until a signal with start= begins the next round"
    if not status.failed_rounds:
        return [summary]
    when = "" if status.last_failure_at is None else f" at {status.last_failure_at:%F %T}"
    failures = f"failed rounds: {status.failed_rounds:,}; the last{when}: {status.last_failure}"
    return [summary, failures]


class _History(NamedTuple):
    """The data that `effactor runs show` displays for one run."""

    status: RunStatus
    inbox: list[JournalLine]
    events: list[JournalEvent]
    relatives: Relatives
    checkpoints: list[JournalLine]
    checkpoint_count: int
    marks: list[JournalLine]
    stuck_descendants: str


async def _read_history(run: str, stored: StoredRuns) -> _History:
    status = await stored.durable.status(run)
    # Read the pending signals (the inbox) before the events. If a worker moves a signal into the
    # journal between the two reads, we then see it twice rather than not at all.
    inbox = [line_of_inbox_item(readable(item)) for item in await stored.engine.inbox(run)]
    page = await stored.engine.events(run)
    relatives = await stored.engine.relatives(run)
    latest = await stored.engine.latest_checkpoints(run, _SHOWN_CHECKPOINTS)
    checkpoints = [line_of_checkpoint(readable(each)) for each in latest.checkpoints]
    events = [readable(event) for event in page.events]
    latest_marks = await stored.engine.latest_marks(run, len(events))
    marks = [line_of_mark(each) for each in latest_marks]
    stuck = await read_stuck_descendants(stored.engine.database, run, status.state)
    return _History(status, inbox, events, relatives, checkpoints, latest.total, marks, stuck)


def _journal_texts(history: _History, events: list[JournalLine]) -> list[str]:
    """Return the journal's lines, with each step's checkpoints just before the step's result.

    Checkpoints of unfinished steps come last.
    """
    by_step: dict[str, list[str]] = {}
    for line in history.checkpoints:
        by_step.setdefault(line.key, []).append(f"{'':5}  {line.at:%F %T}    {line.text}")
    texts: list[str] = []
    for number, line in enumerate(events):
        if line.kind == "step":
            texts += by_step.pop(line.key, [])
        texts.append(f"{number:5}  {line.at:%F %T}  {line.text}")
    for of_step in by_step.values():
        texts += of_step
    if history.checkpoint_count > len(history.checkpoints):
        omitted = history.checkpoint_count - len(history.checkpoints)
        texts.append(f"{omitted:,} earlier checkpoints are not shown")
    return texts


def _notes_on_relatives(relatives: Relatives) -> list[str]:
    notes = [] if relatives.parent is None else [f"started by {quoted(relatives.parent)}"]
    if relatives.children:
        counts = (f"{number:,} {state}" for state, number in relatives.child_counts.items())
        notes.append(f"children: {', '.join(counts)}")
        notes += [f"  {child.state:9}  {child.id}" for child in relatives.children]
    return notes


def _notes_on(history: _History) -> list[str]:
    status = history.status
    notes = _notes_on_rounds(status)
    notes += _notes_on_relatives(history.relatives)
    notes += [f"at {line.at:%F %T}: {line.text}" for line in history.marks]
    notes += [f"waits for {wait}" for wait in status.waits]
    notes += [f"pending since {line.at:%F %T}: {line.text}" for line in history.inbox]
    if status.unread_signals:
        notes.append(f"unread signals: {', '.join(map(quoted, status.unread_signals))}")
    # Print a string without quotes. It may be the text form of a progress value that we could not
    # decode, because this command does not import the value's class.
    if isinstance(status.progress, str):
        notes.append(f"progress: {status.progress}")
    elif status.progress is not None:
        notes.append(f"progress: {quoted(status.progress, MAX_LINE_WIDTH)}")
    if status.limits:
        notes.append(f"permits: {', '.join(map(quoted, status.limits))}")
    if status.step:
        notes += [f"step: {status.step}", f"key: {status.step_key}"]
    notes += status.traceback.splitlines()
    reason = history.stuck_descendants or status.reason
    notes.append(f"{status.state}: {reason}" if reason else status.state)
    return notes


def show(database: str, run: str, format_name: str, *, as_json: bool) -> None:
    as_json = as_json or format_name == "json"
    if format_name == "html" and not as_json:
        document(run_on_database(database, partial(_timeline_page, run)))
        return
    history = run_on_database(database, partial(_read_history, run))
    notes = _notes_on(history)
    if as_json or format_name == "text":
        event_lines = lines_of_events(history.events, history.status.unread_signals)
        data = dict(fields(history.status) or ())
        data |= history.relatives._asdict()
        data["events"] = event_lines
        data["inbox"] = history.inbox
        data["checkpoints"] = history.checkpoints
        data["marks"] = history.marks
        print_result(data, *_journal_texts(history, event_lines), *notes, as_json=as_json)
    else:
        document(trace_of_journal(run, history.events, notes).to_mermaid())


async def _timeline_page(run: str, stored: StoredRuns) -> str:
    import_optional("--format html", "jinja2", "jinja2", "ui")
    from effactor_interpreters.durable.pages.rendering import render, style_sheet

    await stored.durable.status(run)  # raises the usual error if the run does not exist
    view = await read_run(stored.engine.database, run, stored.engine.now())
    return render("file", has_server=False, view=view, now=view.now, style=style_sheet())


class _Result(NamedTuple):
    """The data that `effactor runs result` displays.

    Attributes:
        result: The run's result or error as text, or None if the run has not ended.
        reason: Why the run cannot make progress, or "". Either the run or a descendant may be stuck
            or lack a worker.
    """

    status: RunStatus
    result: str | None
    reason: str


async def _read_result(run: str, stored: StoredRuns) -> _Result:
    status = await stored.durable.status(run)
    # Read the result only if the status says that the run has ended. Otherwise, a run that ends
    # between the two reads would be shown as "running" with a result.
    while status.state not in {"running", "stuck"}:
        body = await stored.engine.exit_body(run)
        latest = await stored.durable.status(run)
        # Use the result only if no new run has started under the same id meanwhile. Otherwise the
        # result might belong to the new run, so we read again.
        if latest.rounds == status.rounds:
            return _Result(status, None if body is None else shown(body), "")
        status = latest
    stuck = await read_stuck_descendants(stored.engine.database, run, status.state)
    reason = stuck or status.reason or await _read_missing_workers(run, stored)
    return _Result(status, None, reason)


async def _read_missing_workers(run: str, stored: StoredRuns) -> str:
    """Return a warning if the run waits for descendants that have no live worker, else ""."""
    query = partial(routing.awaited_programs_without_worker, run)
    programs = await stored.engine.database.read(query)
    if not programs:
        return ""
    return f"it waits for a child run, and {routing.no_worker_reason(' or '.join(programs))}"


def result(database: str, run: str, *, as_json: bool) -> int:
    found = run_on_database(database, partial(_read_result, run))
    status = found.status
    text = found.result or f"no result yet: the run is {status.state}"
    if found.reason:
        text += f": {found.reason}"
    data = {"id": run, "state": status.state, "result": found.result, "reason": found.reason}
    data |= {name: getattr(status, name) for name in _FIELDS_OF_ROUNDS}
    print_result(data, *text.splitlines(), as_json=as_json)
    if not as_json:
        for note in _notes_on_rounds(status):
            console.error(one_line(note, MAX_LINE_WIDTH))
    return SUCCESS if status.state == "succeeded" else FAILURE


def progress(database: str, run: str, after: int, *, as_json: bool) -> int:
    try:
        return run_on_database(database, partial(_follow_progress, run, after, as_json=as_json))
    # Ctrl-C and a closed pipe are normal ways to stop following a log, so we print no error.
    except KeyboardInterrupt:
        return console.INTERRUPTED
    except BrokenPipeError:
        console.discard_output()
        return console.WRONG_INPUT


async def _follow_progress(run: str, after: int, stored: StoredRuns, *, as_json: bool) -> int:
    check_progress_position(run, after)
    await stored.durable.status(run)  # raises the usual error if the run does not exist
    # We avoid `Durable.read_progress`. It re-raises a failed run's exception, which we could
    # mistake for an error in this command.
    since = stored.engine.suspensions
    try:
        while isinstance(answer := await stored.engine.next_progress(run, after, since), list):
            for entry in answer:
                print_result(entry._asdict(), _line_of_entry(entry), as_json=as_json)
            after = answer[-1].number
    except RunStuck as stuck:
        console.error(one_line(str(stuck), MAX_LINE_WIDTH))
        return FAILURE
    if is_success(answer):
        return SUCCESS
    console.error(one_line(f"the run has not succeeded: {shown(answer)}", MAX_LINE_WIDTH))
    return FAILURE


def _line_of_entry(entry: ProgressEntry) -> str:
    writer = entry.key or "workflow"
    if entry.is_first:
        writer += " (new attempt)"
    return f"{entry.number:5}  {writer}  {quoted(entry.value, MAX_LINE_WIDTH)}"
