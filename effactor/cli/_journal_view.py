"""The journal of a durable run as lines and as a diagram, for `effactor runs show`."""

import re
from collections.abc import Container, Iterator
from contextlib import suppress
from datetime import datetime
from typing import Final, Literal, NamedTuple, override

from effactor._internal.unix_time import utc_datetime
from effactor.cli._outbox import receiver_text
from effactor.errors import Undecodable
from effactor.programs._signals import is_reserved
from effactor.traces import Trace, TraceRecord
from effactor_interpreters.durable.performing.run_steps import TAKE_PERMIT, signal_text, ticket_in
from effactor_interpreters.durable.records.damage import is_time, reaction_in
from effactor_interpreters.durable.records.events import (
    PERMIT_SIGNAL,
    RESUMED,
    SUCCEEDED,
    JournalEvent,
    is_success,
    message_in_description,
)
from effactor_interpreters.durable.records.inbox_messages import is_for_inbox
from effactor_interpreters.durable.records.shown_signals import (
    is_users_signal,
    received_body,
    size_text,
)
from effactor_interpreters.durable.sql.inbox import InboxItem
from effactor_interpreters.durable.sql.marks import Mark
from effactor_interpreters.storage.checkpoints import ShownCheckpoint
from effactor_interpreters.storage.values import shown


class JournalLine(NamedTuple):
    """One line of `effactor runs show`, such as a journal event. `--json` prints these fields."""

    at: datetime
    kind: str
    key: str
    text: str
    value: str


def _line_of_event(event: JournalEvent, step_name: str, received: str | None) -> JournalLine:
    """Format an event. *received* is the encoded value that a wait has got from it, if any."""
    what = event.key if event.kind == "end" else event.what
    if event.is_resumed_step and is_success(event.body):
        what += ", rejected and set aside by resume"
    elif event.is_resumed_step:
        what += ", set aside by resume"
    elif event.kind == "continued" and event.detail == RESUMED:
        what += " in a cleanup, set aside by resume"
    if sending := _SENDING_STEP.fullmatch(step_name):
        what = what.replace(sending["receiver"], receiver_text(sending["receiver"]), 1)
    # Skip the body of a "start" event, because its description already shows the arguments.
    body = "" if event.kind == "start" else event.body
    if not is_users_signal(event):
        value = _value(event.key, body)
    elif received is None:
        value = size_text(len(body))
    else:
        value = shown(received)
    if step_name.startswith(TAKE_PERMIT) and event.detail == SUCCEEDED:
        # Ignore a corrupt value: we must still be able to show a damaged journal.
        with suppress(Undecodable, AttributeError, TypeError):
            value = _permit_text(ticket_in(body).usable_at)
    return _line(event.at, event.kind, event.key, what, value)


def _value(key: str, body: str) -> str:
    """Format a stored value for display.

    The signal that grants a `Limit` permit is special: its value is the time from which the permit
    may be used.
    """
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
    return f"granted, usable from {utc_datetime(usable_at):%F %T} UTC"


def _step_names(events: list[JournalEvent]) -> Iterator[str]:
    """For each event, yield the name of the step that it completes, or "" if there is none."""
    # A step's name is stored only with the event that began the step. So we remember each name by
    # the step's position, and look it up when the step completes.
    by_position: dict[str, str] = {}
    for event in events:
        yield by_position.get(event.key, "") if event.kind == "step" else ""
        for step in reaction_in(event.reaction).begun.values():
            by_position[step.position] = step.name


def lines_of_events(events: list[JournalEvent], unread: Container[str] = ()) -> list[JournalLine]:
    """Format a journal's events, and label the signals that the workflow has not read.

    Args:
        unread: The names of the run's unread signals.
    """
    sent = {event.number: event.body for event in events}
    received: dict[int, str] = {}  # event number of a signal -> the value that its wait has got
    reasons: dict[str, str] = {}  # event number of a rejected signal -> why it was rejected
    waits: dict[str, str] = {}  # position of a wait -> its description
    read_by: dict[int, str] = {}  # event number of a signal -> the position of its wait
    for event in events:
        reaction = reaction_in(event.reaction)
        reasons |= reaction.set_aside
        waits |= {position: entry.text for position, entry in reaction.begun.items()}
        for position, number in reaction.received.items():
            received[number] = received_body(reaction, position, sent.get(number, ""))
            read_by[number] = position
    lines: list[JournalLine] = []
    for event, step_name in zip(events, _step_names(events), strict=True):
        reason = reasons.get(str(event.number))
        is_message = event.kind == "signal" and is_for_inbox(event.key)
        may_be_unread = is_message or (event.kind == "signal" and event.key in unread)
        shown_event = event
        if reason is not None:
            shown_event = event._replace(
                kind="set aside", what=f"{event.what}, set aside: {reason}"
            )
        elif is_message and event.number in received:
            # Only the wait knows the type of the inbox.
            shown_event = event._replace(what=waits.get(read_by[event.number], event.what))
        elif may_be_unread and event.number not in received:
            shown_event = event._replace(what=f"{event.what}, unread")
        lines.append(_line_of_event(shown_event, step_name, received.get(event.number)))
    return lines


def line_of_inbox_item(item: InboxItem) -> JournalLine:
    """Format a pending signal, message or cancellation, which no worker has picked up yet."""
    what = signal_text(item.key) if item.kind == "signal" else item.kind
    is_from_user = item.kind == "signal" and not is_reserved(item.key)
    value = size_text(len(item.body)) if is_from_user else _value(item.key, item.body)
    return _line(item.at, item.kind, item.key, what, value)


def line_of_checkpoint(checkpoint: ShownCheckpoint) -> JournalLine:
    """Format a checkpoint. The line's `key` identifies the step that saved the checkpoint."""
    value = "a long value" if checkpoint.body is None else shown(checkpoint.body)
    what = f"checkpoint {checkpoint.name}"
    return _line(checkpoint.at, "checkpoint", checkpoint.step, what, value)


def line_of_mark(mark: Mark) -> JournalLine:
    """Format a note that another worker took over the run, or that a step was repeated."""
    return _line(mark.at, mark.kind, mark.position, f"{mark.kind} {mark.what}", "")


def _line(at: float, kind: str, key: str, what: str, value: str) -> JournalLine:
    # A stored exception may have notes on further lines. Show them only for the run's final event,
    # or they would be repeated for every failed attempt of a step.
    summary = value if kind == "end" else value.partition("\n")[0]
    text = f"{what} -> {summary}" if value else what
    if is_for_inbox(key):
        # The name of the signal that carries a message is our own business.
        return JournalLine(utc_datetime(at), kind.replace("signal", "message"), "", text, value)
    return JournalLine(utc_datetime(at), kind, key, text, value)


def trace_of_journal(run: str, events: list[JournalEvent], notes: list[str]) -> Trace:
    """Convert a run's events to a `Trace`, which can be drawn as a sequence diagram.

    *notes* are added at the end of the diagram.
    """
    rows = list(_diagram_rows(run, events))
    rows += [_DiagramRow("io", run, run, note) for note in notes]
    records = [
        TraceRecord(number, row.kind, row.source, row.target, _UnquotedText(row.subject))
        for number, row in enumerate(rows, 1)
    ]
    return Trace(tuple(records))


class _UnquotedText(str):
    """A string whose repr has no quotes. Diagrams format their labels with `repr`."""

    __slots__ = ()

    @override
    def __repr__(self) -> str:
        return str(self)


class _DiagramRow(NamedTuple):
    """An arrow in a sequence diagram. An arrow from the run to itself is drawn as a note."""

    kind: Literal["ask", "tell", "reply", "failure", "io"]
    source: str
    target: str
    subject: str


# Parses the name of a step that sends a message: "<ask|tell> <receiver> <message class>". Only the
# receiver may contain spaces.
_SENDING_STEP: Final = re.compile(r"(?P<verb>ask|tell) (?P<receiver>a new \S+|.+(?= \S+$)).*")


def _diagram_rows(run: str, events: list[JournalEvent]) -> Iterator[_DiagramRow]:
    """Yield arrows for asks and tells, and notes for all other events."""
    for event, line, name in zip(events, lines_of_events(events), _step_names(events), strict=True):
        sending = _SENDING_STEP.fullmatch(name)
        if sending is None:
            yield _DiagramRow("io", run, run, line.text)
        else:
            verb, receiver = sending.groups()
            message = message_in_description(event.what, verb, receiver)
            receiver = receiver_text(receiver)
            yield _DiagramRow("ask" if verb == "ask" else "tell", run, receiver, message)
            has_succeeded = event.detail == SUCCEEDED
            yield _DiagramRow("reply" if has_succeeded else "failure", receiver, run, line.value)
