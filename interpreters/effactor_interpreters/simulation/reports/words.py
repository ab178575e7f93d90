"""Words for single facts of a report: how a choice differed, and where an error was raised."""

from __future__ import annotations

import traceback
from pathlib import Path
from typing import TYPE_CHECKING, Final

from effactor.traces._wording import brief, sentence
from effactor_interpreters.simulation.events.events import Delivery, Firing, Return, short
from effactor_interpreters.simulation.events.timers import ending
from effactor_interpreters.simulation.sandbox.guard import is_machinery, is_users

if TYPE_CHECKING:
    from effactor.traces._record import TraceRecord
    from effactor_interpreters.simulation.events.events import Event

EARLY: Final = ": the timer fired before a message arrived"
"""How the words for a timer end that fired before a message that was under way."""

EARLIER: Final = ": the timer fired before other work finished"
"""How they end if it was a sleep or a task."""


def in_words(_step: int, event: Event, default: Event) -> str:
    """Say how one choice differed from the default order.

    Returns:
        Text such as `inventory received Look('tea') from checkout#2 before
        Take('tea') from checkout#1`.
    """
    if isinstance(event, Firing) and isinstance(default, Delivery | Return):
        return f"{event.describe()} before {default.describe()}{EARLY}"
    if isinstance(event, Firing) and event.is_early and not event.timer.is_sleep:
        return f"{event.describe()} before {default.describe()}{EARLIER}"
    same = event.target == default.target
    if same and isinstance(event, Delivery) and isinstance(default, Delivery):
        return f"{event.describe()} before {default.what} from {short(default.source)}"
    return f"{event.describe()} before {default.describe()}"


def first(record: TraceRecord, other: TraceRecord) -> str:
    """Say that one event happens before another one."""
    if (record.kind, record.source, record.target) == (other.kind, other.source, other.target):
        return f"{_happening(record)}, not {brief(other.subject)}"
    return f"{_happening(record)} before {_happening(other)}"


def _happening(record: TraceRecord) -> str:
    source, target, subject = short(record.source), short(record.target), brief(record.subject)
    match record.kind:
        case "begin":
            return f"{target} begins"
        case "wake":
            return f"{target} continues"
        case "timer":
            return ending(record.subject, source)
        case "ask" | "tell":
            return f"{target} receives {subject} from {source}"
        case "reply" if record.source != record.target:
            return f"{target} receives the reply {subject} from {source}"
        case "failure" if record.source != record.target:
            return f"{target} receives the failure {subject} from {source}"
        case "started":
            return f"{target} is notified that {source} has started"
        case "unstashed":
            return f"{target} unstashes {subject}"
        case _:
            return f"{source}: {sentence(record)}"


def place(error: BaseException) -> str:
    """Say in which line of the user's code an exception was raised.

    Returns:
        File, line and its text; empty if no line of the user's had a part in it.
    """
    frames = traceback.extract_tb(error.__traceback__)[::-1]
    others = [frame for frame in frames if not is_machinery(frame.filename)]
    own = [frame for frame in others if is_users(frame.filename)]
    for frame in own or others:
        return f"{Path(frame.filename).name}:{frame.lineno}: {frame.line}"
    return ""
