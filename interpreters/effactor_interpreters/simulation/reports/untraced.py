"""Add to a diagram what is not in the trace: dead letters, late ones, and who waits in a deadlock.

None of them is an event: a message to a stopped actor is never sent, and an ask that would close a
circle of waits is taken back at once. So the trace, and with it the digest of a run, is without
them. But a failure may be about nothing else.
"""

from __future__ import annotations

import re
from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from typing_extensions import override

from effactor.errors import Deadlock
from effactor.traces._record import TraceRecord
from effactor.traces._trace import Trace
from effactor.traces._wording import brief
from effactor_interpreters.simulation.events.events import short

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from effactor_interpreters.simulation.exploration.explore import Failure


# The sentences of `Deadlock.waiting`: the error holds texts only, so that it can be pickled.
_WAITS: Final = re.compile(r"/[^/ ]+(/\S+) waits for /[^/ ]+(/\S+) \((\w+)\)")


class _Words:
    """Stands for a message in a diagram, with words of its own."""

    def __init__(self, text: str) -> None:
        self._text = text

    @override
    def __repr__(self) -> str:
        return self._text


def with_untraced(
    drawn: Sequence[TraceRecord],
    dead_letters: Iterable[TraceRecord],
    late: Iterable[TraceRecord],
    error: BaseException,
) -> tuple[TraceRecord, ...]:
    """Add dead letters and waits to the records of a diagram.

    Args:
        dead_letters: The dead letters; each has the number of the latest record before it.
        late: Messages that a timer has beaten; each has the number of the timer's record.

    Returns:
        The records, with the added ones in their places: these have numbers below 0.
    """
    after: dict[int, list[TraceRecord]] = {}
    for letter in dead_letters:
        after.setdefault(letter.step, []).append(letter)
    beaten = {message.step: message for message in late}
    found: list[TraceRecord] = []
    added = 0
    for record in drawn:
        found.append(record)
        if record.step in beaten:
            added += 1
            message = beaten[record.step]
            words = _Words(f"late {brief(message.subject)}")
            found.append(replace(message, step=-added, subject=words, time=record.time))
        for letter in after.get(record.step, ()):
            words = _Words(f"{brief(letter.subject)} unhandled")
            if record.kind in {"tell", "unstashed"} and record.subject is letter.subject:
                found[-1] = replace(record, subject=words)  # it arrived, but too late
            else:
                added += 1
                found.append(replace(letter, step=-added, subject=words))
    if isinstance(error, Deadlock) and error.cycle:
        # Before somebody receives this error, which ends the circle.
        told = (i for i, r in enumerate(found) if r.kind == "failure" and r.subject is error)
        at = next(told, len(found))
        found[at:at] = _circle(error, found[at - 1].time if at else 0.0, added)
    return tuple(found)


def _circle(error: Deadlock, at: float, added: int) -> Iterator[TraceRecord]:
    """Draw who waits for whose reply."""
    waits = filter(None, map(_WAITS.fullmatch, error.waiting))
    for number, found in enumerate(waits, added + 1):
        who, whom, what = found.groups()
        yield TraceRecord(-number, "tell", who, whom, _Words(f"waits ({what})"), at)


def with_clients(failure: Failure) -> Failure:
    """Name the tasks and programs of a failure as people know them.

    Returns:
        The same failure for people to read; its paths are not those of a replay.
    """
    names = failure.clients
    if not names:
        return failure

    paths = "|".join(re.escape(path[1:]) for path in names)

    def name(found: re.Match[str]) -> str:
        path = names[f"/{found[2]}"]
        return path if found[1] else short(path)

    def named(texts: Iterable[str]) -> tuple[str, ...]:
        return tuple(re.sub(rf"(?<!\w)(/?)({paths})(?![\w/])", name, text) for text in texts)

    error = failure.error
    if isinstance(error, Deadlock):
        error = copy(error)
        error.waiting = named(error.waiting)
    return replace(
        failure,
        error=error,
        deviations=named(failure.deviations),
        passing=named(failure.passing),
        conflict=named([failure.conflict])[0],
        trace=Trace(renamed(failure.trace, names)),
        dead_letters=renamed(failure.dead_letters, names),
        late=renamed(failure.late, names),
    )


def renamed(records: Iterable[TraceRecord], names: Mapping[str, str]) -> tuple[TraceRecord, ...]:
    """Put the names of clients into records, in place of paths."""
    return tuple(
        replace(r, source=names.get(r.source, r.source), target=names.get(r.target, r.target))
        for r in records
    )
