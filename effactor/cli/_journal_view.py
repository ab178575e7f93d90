"""The journal of a durable run as lines and as a diagram, for `effactor runs show`."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final, Literal, NamedTuple

from typing_extensions import override

from effactor.errors import Undecodable
from effactor.traces import Trace, TraceRecord
from effactor_interpreters.durable.damage import is_time, reaction_in
from effactor_interpreters.durable.events import (
    PERMIT_SIGNAL,
    RESUMED,
    SUCCEEDED,
    JournalEvent,
    is_success,
)
from effactor_interpreters.durable.run_steps import TAKE_PERMIT, signal_text, ticket_in
from effactor_interpreters.durable.sql.inbox import InboxItem
from effactor_interpreters.durable.sql.marks import Mark
from effactor_interpreters.storage.checkpoints import ShownCheckpoint
from effactor_interpreters.storage.values import shown


class JournalLine(NamedTuple):
    """An event, or an item of the inbox, for readers. `--json` prints these fields."""

    at: datetime
    kind: str
    key: str
    text: str
    value: str


def _line_of_event(event: JournalEvent, step_name: str) -> JournalLine:
    """Describe an event of the journal."""
    what = event.key if event.kind == "end" else event.what
    if event.is_resumed_step and is_success(event.body):
        what += ", rejected and set aside by resume"
    elif event.is_resumed_step:
        what += ", set aside by resume"
    elif event.kind == "continued" and event.detail == RESUMED:
        what += " in a cleanup, set aside by resume"
    # The text of a start already contains its arguments.
    body = "" if event.kind == "start" else event.body
    value = _value(event.key, body)
    if step_name.startswith(TAKE_PERMIT) and event.detail == SUCCEEDED:
        with suppress(Undecodable, AttributeError, TypeError):  # a damaged journal is shown, too
            value = _permit_text(ticket_in(body).usable_at)
    return _line(event.at, event.kind, event.key, what, value)


def _value(key: str, body: str) -> str:
    """Show the value of an event or item. That of a permit's signal is a time."""
    if key.startswith(PERMIT_SIGNAL):
        with suppress(ValueError):
            return _permit_text(float(body))
    return shown(body) if body else ""


def _permit_text(usable_at: float | None) -> str:
    if usable_at is None:
        return "waits in line"
    if not usable_at:
        return "granted"
    if not is_time(usable_at):
        return "granted, with a damaged time"
    return f"granted, usable from {datetime.fromtimestamp(usable_at, UTC):%F %T} UTC"


def _step_names(events: list[JournalEvent]) -> Iterator[str]:
    """Yield the name of each event's step; empty for other events."""
    # The name of a step is stored with the earlier event that began the step.
    by_position: dict[str, str] = {}
    for event in events:
        yield by_position.get(event.key, "") if event.kind == "step" else ""
        for step in reaction_in(event.reaction).begun.values():
            by_position[step.position] = step.name


def lines_of_events(events: list[JournalEvent], unread: Container[str] = ()) -> list[JournalLine]:
    """Describe the events of a journal, and mark the signals that no wait has received.

    Args:
        unread: The names of the run's unread signals.
    """
    received: set[int] = set()
    reasons: dict[str, str] = {}  # by the number of the signal's event
    for event in events:
        reaction = reaction_in(event.reaction)
        reasons |= reaction.set_aside
        received.update(reaction.received.values())
    lines: list[JournalLine] = []
    for event, step_name in zip(events, _step_names(events), strict=True):
        reason = reasons.get(str(event.number))
        shown_event = event
        if reason is not None:
            shown_event = event._replace(
                kind="set aside", what=f"{event.what}, set aside: {reason}"
            )
        elif event.kind == "signal" and event.key in unread and event.number not in received:
            shown_event = event._replace(what=f"{event.what}, unread")
        lines.append(_line_of_event(shown_event, step_name))
    return lines


def line_of_inbox_item(item: InboxItem) -> JournalLine:
    """Describe a signal or a cancellation that no owner has taken yet."""
    what = signal_text(item.key) if item.kind == "signal" else item.kind
    return _line(item.at, item.kind, item.key, what, _value(item.key, item.body))


def line_of_checkpoint(checkpoint: ShownCheckpoint) -> JournalLine:
    """Describe a checkpoint. Its key is the position of its step."""
    value = "a long value" if checkpoint.body is None else shown(checkpoint.body)
    what = f"checkpoint {checkpoint.name}"
    return _line(checkpoint.at, "checkpoint", checkpoint.step, what, value)


def line_of_mark(mark: Mark) -> JournalLine:
    """Describe a takeover or a repeated step."""
    return _line(mark.at, mark.kind, mark.position, f"{mark.kind} {mark.what}", "")


def _line(at: float, kind: str, key: str, what: str, value: str) -> JournalLine:
    # The further lines are the notes of an exception, which each attempt of a step would repeat.
    summary = value if kind == "end" else value.partition("\n")[0]
    text = f"{what} -> {summary}" if value else what
    return JournalLine(datetime.fromtimestamp(at, UTC), kind, key, text, value)


def trace_of_journal(run: str, events: list[JournalEvent], notes: list[str]) -> Trace:
    """Make a trace that draws the events of a run as a sequence diagram, with notes at its end."""
    rows = list(_diagram_rows(run, events))
    rows += [_DiagramRow("io", run, run, note) for note in notes]
    records = [
        TraceRecord(number, row.kind, row.source, row.target, _UnquotedText(row.subject))
        for number, row in enumerate(rows, 1)
    ]
    return Trace(tuple(records))


class _UnquotedText(str):
    """A text without quotes in its repr. A trace shows the repr of each subject."""

    __slots__ = ()

    @override
    def __repr__(self) -> str:
        return str(self)


class _DiagramRow(NamedTuple):
    """An arrow of a sequence diagram. One from the run to itself is drawn as a note."""

    kind: Literal["ask", "tell", "reply", "failure", "io"]
    source: str
    target: str
    subject: str


# The name of a step that sends a message has the verb, the receiver and the class of the message.
# Only the receiver may contain spaces.
_SENDING_STEP: Final = re.compile(r"(?P<verb>ask|tell) (?P<receiver>a new \S+|.+(?= \S+$)).*")


def _diagram_rows(run: str, events: list[JournalEvent]) -> Iterator[_DiagramRow]:
    """Yield arrows for asks and tells, and notes for all other events."""
    for event, line, name in zip(events, lines_of_events(events), _step_names(events), strict=True):
        sending = _SENDING_STEP.fullmatch(name)
        if sending is None:
            yield _DiagramRow("io", run, run, line.text)
        else:
            verb, receiver = sending.groups()
            message = event.what.removeprefix(f"{verb} {receiver} ")
            yield _DiagramRow("ask" if verb == "ask" else "tell", run, receiver, message)
            has_succeeded = event.detail == SUCCEEDED
            yield _DiagramRow("reply" if has_succeeded else "failure", receiver, run, line.value)
