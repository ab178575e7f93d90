"""`TraceRecord`, one event of a trace, and its description in words."""

from dataclasses import dataclass, field, replace
from typing import Any, Final, Literal, override

from effactor._internal.quoting import class_of, quoted
from effactor.programs._exits import Died, Exit, FailedWith, Interrupted, Succeeded
from effactor.programs._names import format_value
from effactor.programs._operation import Operation
from effactor.programs._structure import factory_name

Kind = Literal[
    "begin",
    "ask",
    "tell",
    "publish",
    "subscribe",
    "reply",
    "failure",
    "spawn",
    "start",
    "started",
    "restart",
    "stop",
    "join",
    "watch",
    "unwatch",
    "lookup",
    "self",
    "sleep",
    "now",
    "random",
    "uuid",
    "log",
    "call",
    "perform",
    "coordinate",
    "schedule",
    "cancel",
    "timer",
    "wake",
    "io",
    "stash",
    "unstash",
    "unstashed",
    "become",
    "unbecome",
    "crash",
    "fault",
    "end",
]


@dataclass(frozen=True, slots=True)
class TraceRecord:
    """One event of a trace.

    Attributes:
        step: The number in the trace, from 1.
        kind: The kind of event. `ask` and `tell` are sent messages; `reply` and `failure` are the
            replies to asks.
        source: Path of the actor or run that acts, such as `/checkout#1`.
        target: Path of the affected actor. If there is none, as for `sleep`, it is the source; for
            `publish` it is the name of the topic.
        subject: The message, the reply, the failure, or the operation's argument: seconds for
            `sleep`, the mode for `stop`, the class or factory for `spawn`, the path for `lookup`,
            the message for `stash` and `unstashed`. For `call`, `log`, `schedule`, `become`,
            `cancel` and `coordinate` (queues, deferreds and semaphores) it is the operation
            itself; for `now`, `random`, `uuid` and `unstash` the result; for `end` the `Exit`; for
            `restart` the exception that caused it.
        time: Seconds since the start of the run, on the run's own clock.
        within: Names of the surrounding `named` programs, outermost first.
    """

    step: int
    kind: Kind
    source: str
    target: str
    subject: Any = None
    time: float = 0.0
    within: tuple[str, ...] = ()
    # In a simulation with several replicas, the replicas on which the source and the target run.
    _source_replica: str = field(default="", repr=False, compare=False)
    _target_replica: str = field(default="", repr=False, compare=False)

    @override
    def __repr__(self) -> str:
        # The repr of a factory, such as a `partial`, would show the secrets of its actor.
        subject = factory_name(self.subject) if self.kind == "spawn" else quoted(self.subject)
        return (
            f"TraceRecord(step={self.step}, kind={self.kind!r}, source={self.source!r}, "
            f"target={self.target!r}, subject={subject}, time={self.time!r}, "
            f"within={self.within!r})"
        )


def on_replica(name: str, replica: str) -> str:
    """Return a text such as "wallet on b", or just *name* if *replica* is empty."""
    return f"{name} on {replica}" if replica else name


def with_replicas_in_paths(record: TraceRecord) -> TraceRecord:
    """Return a record for display, in which each copy of an actor has a path of its own."""
    if not (record._source_replica or record._target_replica):
        return record
    return replace(
        record,
        source=on_replica(record.source, record._source_replica),
        target=on_replica(record.target, record._target_replica),
        _source_replica="",
        _target_replica="",
    )


OUTCOME_KINDS: Final = frozenset({"reply", "started", "failure"})


def is_outcome_of(before: TraceRecord | None, record: TraceRecord) -> bool:
    """Return whether *record* is the outcome of the operation right before it."""
    return (
        before is not None
        and record.kind in OUTCOME_KINDS
        and before.kind not in OUTCOME_KINDS
        and before.source == record.target
        and before.target == record.source
    )


_SENTENCES: Final[dict[Kind, str]] = {
    "ask": "ask {target} {subject}",
    "tell": "tell {target} {subject}",
    "publish": "publish {subject} to {target}",
    "reply": "replies {subject}",
    "failure": "fails with {subject}",
    "started": "reports its start",
    "restart": "restarts after {subject}",
    "lookup": "look up {target}",
    "unstashed": "handles stashed {subject}",
}


def describe_record(record: TraceRecord, width: int = 120) -> str:
    """Describe a record without naming who acts, as in "ask /shop Look()".

    A value in the description has at most *width* characters.
    """
    target = record.target
    subject = record.subject
    match record.kind:
        case kind if kind in _SENTENCES:
            return _SENTENCES[kind].format(target=target, subject=format_value(subject, width))
        case "start" | "join" | "watch" | "unwatch" | "crash":
            return f"{record.kind} {target}"
        case "spawn":
            return f"spawn {factory_name(subject)} as {target}"
        case "wake":
            return str(subject or "continues")
        case "io":
            return str(subject)
        case "stop":
            if subject in {None, "graceful"}:
                return f"stop {target}"
            return f"stop {target} ({subject})"
        case "sleep":
            return f"sleep {seconds(subject)}"
        case "fault":
            return f"fault: {subject}"
        case "end":
            return _ending(subject, width)
        case kind:
            if issubclass(class_of(subject), Operation):
                # Do not prepend `kind`, because an operation's own description already starts with
                # it.
                return format_value(subject, width)
            return kind if subject is None else f"{kind} {format_value(subject, width)}"


def seconds(value: object) -> str:
    """Format a duration, as in "1.5 s"."""
    return f"{value:g} s" if isinstance(value, int | float) else format_value(value)


def _ending(outcome: Exit[object, object] | None, width: int) -> str:
    # The last case is needed because a user-made record can hold any value, not only an `Exit`.
    match outcome:
        case Succeeded():
            return f"returns {format_value(outcome.value, width)}"
        case FailedWith():
            return f"fails with {format_value(outcome.error, width)}"
        case Died():
            return f"raises {format_value(outcome.defect, width)}"
        case Interrupted():
            return "is interrupted"
        case None:
            return "ends"
        case _:
            return f"ends with {format_value(outcome, width)}"
