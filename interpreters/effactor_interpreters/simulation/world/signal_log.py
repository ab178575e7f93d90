"""`SignalLog`: the signals and inbox messages of a run, for the diagrams of a failure.

They are kept beside the trace, so they change neither a digest nor a replay token.

A diagram gets an arrow when something is sent, and a note when a wait begins or receives. The
sender of a signal does not know who will receive it, or on which replica. So we direct each arrow
only at the end, when we know its receipt. The arrow of a dead letter points to a column of its
inbox.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple, final, override

from effactor._internal.canonical import canonical
from effactor._internal.quoting import quoted_name
from effactor.programs._names import brief
from effactor.programs._signals import Signal, is_reserved
from effactor.traces._record import TraceRecord


class Moment(NamedTuple):
    """When something has happened: after the trace's record *step*, and at *seconds*."""

    step: int
    seconds: float


class Words(str):
    """A label that a diagram shows in place of a message. Its `repr` has no quotes."""

    __slots__ = ()

    @override
    def __repr__(self) -> str:
        return str(self)


@final
@dataclass(frozen=True, slots=True)
class Receipt:
    """The subject of the note that a wait has received *value*. An inbox has no *signal_name*."""

    signal_name: str | None
    value: object

    def text(self, width: int) -> str:
        """Describe the receipt, with at most *width* characters of the value."""
        if self.signal_name is None:
            return f"receives {brief(self.value, width)}"
        value = "" if self.value is None else f": {brief(self.value, width)}"
        return f"receives signal {quoted_name(self.signal_name)}{value}"

    @override
    def __str__(self) -> str:
        return self.text(60)


@final
@dataclass(frozen=True, slots=True)
class Unhandled:
    """The subject of the arrow for a message that has become a dead letter of an inbox."""

    message: object

    def in_words(self, width: int) -> Words:
        return Words(f"{brief(self.message, width)} unhandled")


class Route(NamedTuple):
    """Where a signal or an inbox message waits for its receiver.

    Attributes:
        run: The id of a run, or "" for the inboxes in memory and the signals that name no run.
        name: The name of the signal. Each inbox has a reserved name.
    """

    run: str
    name: str


@dataclass(eq=False, slots=True)
class _Sending:
    moment: Moment
    sender: str
    target: str
    route: Route
    subject: object
    item: object  # the object that was sent


@dataclass(eq=False, slots=True)
class _Waiting:
    moment: Moment
    receiver: str
    wait: Signal[Any]

    def in_words(self) -> Words:
        article = "a " if self.wait.is_of_inbox else ""
        return Words(f"waits for {article}{self.wait.describe()}")


@dataclass(eq=False, slots=True)
class _Receiving:
    moment: Moment
    receiver: str
    route: Route
    receipt: Receipt
    item: object  # the object that was sent, or what a durable run has made of it


@dataclass(eq=False, slots=True)
class _Loss(_Sending):
    """A message for an inbox has become a dead letter. *target* is the column of that inbox."""


@final
class SignalLog:
    """What was sent to the waits of a run's programs, and what they have received.

    Attributes:
        inbox_waits: The open waits of durable runs in their inboxes, by run id and position.
        run_paths: The column of each durable run, on the replica where it has last waited.
    """

    def __init__(self, now: Callable[[], Moment | None]) -> None:
        """*now* returns None once the simulated run has ended."""
        self.inbox_waits: dict[tuple[str, str], Signal[Any]] = {}
        self.run_paths: dict[str, str] = {}
        self._now = now
        self._entries: list[_Sending | _Waiting | _Receiving] = []

    def __len__(self) -> int:
        return len(self._entries)

    def truncate(self, length: int) -> None:
        """Forget all but the first *length* entries."""
        del self._entries[length:]

    def on_sent(
        self, sender: str, target: str, route: Route, subject: object, item: object
    ) -> None:
        """Add an arrow that says *subject*. It points to *target* if no wait receives *item*."""
        if (moment := self._now()) is not None:
            self._entries.append(_Sending(moment, sender, target, route, subject, item))

    def on_waiting(self, receiver: str, wait: Signal[Any]) -> None:
        """Add the note that *receiver* begins to wait."""
        if (moment := self._now()) is not None:
            self._entries.append(_Waiting(moment, receiver, wait))

    def on_received(
        self, receiver: str, run: str, wait: Signal[Any], item: object, value: object
    ) -> None:
        """Add the note that *wait* has received *value*, which is the converted *item*."""
        if (moment := self._now()) is not None:
            receipt = Receipt(None if wait.is_of_inbox else wait.name, value)
            self._entries.append(_Receiving(moment, receiver, Route(run, wait.name), receipt, item))

    def on_lost(self, sender: str, inbox: str, route: Route, message: object) -> None:
        """Let the arrow of a dead letter point to *inbox*. If it has no arrow, add one."""
        if (moment := self._now()) is not None:
            self._entries.append(_Loss(moment, sender, inbox, route, message, message))

    def on_given_back(self, route: Route, item: object) -> None:
        """Remove the note for a wait in memory that was interrupted before it could continue."""
        for entry in reversed(self._entries):
            if isinstance(entry, _Receiving) and entry.route == route and entry.item is item:
                self._entries.remove(entry)
                return

    def records(self) -> tuple[TraceRecord, ...]:
        """Return the arrows and notes. The `step` of each is that of the trace record before it."""
        ends = self._ends()
        paired = set(ends.values())
        records: list[TraceRecord] = []
        for entry in self._entries:
            step, time = entry.moment
            if not isinstance(entry, _Sending):
                note = entry.receipt if isinstance(entry, _Receiving) else entry.in_words()
                records.append(TraceRecord(step, "io", entry.receiver, entry.receiver, note, time))
            elif entry not in paired:
                end = ends.get(entry, entry)
                subject = Unhandled(entry.subject) if isinstance(end, _Loss) else entry.subject
                target = end.receiver if isinstance(end, _Receiving) else end.target
                if end is entry and not isinstance(end, _Loss):
                    target = self.run_paths.get(entry.route.run, target)
                records.append(TraceRecord(step, "tell", entry.sender, target, subject, time))
        return tuple(records)

    def _ends(self) -> dict[_Sending, _Receiving | _Loss]:
        """Pair each receipt and each dead letter with the oldest sending that it may come from."""
        ends: dict[_Sending, _Receiving | _Loss] = {}
        unread: dict[Route, list[_Sending]] = {}
        for entry in self._entries:
            if isinstance(entry, _Waiting):
                continue
            waiting = unread.setdefault(entry.route, [])
            if not isinstance(entry, _Receiving | _Loss):
                waiting.append(entry)
                continue
            fitting = (each for each in waiting if _may_be_same(each, entry))
            if (sending := next(fitting, None)) is not None:
                waiting.remove(sending)
                ends[sending] = entry
        return ends


def _may_be_same(sending: _Sending, end: _Receiving | _Loss) -> bool:
    if not sending.route.run:
        return sending.item is end.item
    # A durable run gets a copy. That of a signal may be converted, so there only the order counts.
    return not is_reserved(sending.route.name) or canonical(sending.item) == canonical(end.item)
