"""`DiagramStep`: one row of a sequence diagram, and the conversion of trace records to rows.

A diagram has fewer rows than its trace has records. We do not draw the start or resumption of a
task. An ask shares a row with its reply, unless time passes between them.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal, NamedTuple

from effactor._internal.quoting import class_of
from effactor.programs import Call, Died, FailedWith
from effactor.programs._names import name_of_function
from effactor.traces._formats import ARROWS, label
from effactor.traces._record import TraceRecord, describe_record
from effactor.traces._snapshot import ValueChange, ValueSnapshot, snapshot_of, snapshot_of_text

OUTSIDE: Final = "outside"
"""The name of the diagram participant that represents all `free_call` functions."""

FULL_WIDTH: Final = 400
"""About how many characters of a value the legend of a diagram shows."""

type StepKind = Literal[
    "ask",
    "tell",
    "reply",
    "call",
    "read",
    "write",
    "statement",
    "wait",
    "timer",
    "note",
    "crash",
    "acquire",
    "release",
]

type StepDetail = Literal["", "timeout", "deadlock", "reply", "held", "data"]
"""Refines a step's kind.

* `timeout`: the timer is a timeout.
* `deadlock`: the note reports that a database has detected a deadlock.
* `reply`: the step waits for a reply from its target.
* `held`: the step waits for something that its target holds, such as a lock.
* `data`: the tell is a packet with data, and not the start or the end of a connection.
"""


class SourceLine(NamedTuple):
    """A line of the user's code.

    Attributes:
        file: The file's full path.
        endpoint: If this line sends an SQL statement from a helper function, the line in the web
            endpoint that led to the call.
    """

    file: str
    number: int | None
    text: str
    endpoint: SourceLine | None = None

    @property
    def place(self) -> str:
        """The short location, such as `bank.py:12`."""
        return f"{Path(self.file).name}:{self.number}"


@dataclass(slots=True, eq=False)
class DiagramStep:
    """One row of a sequence diagram.

    Attributes:
        source: The participant that acts.
        target: The participant that the arrow points to. Equal to `source` if there is no arrow.
        time: Seconds since the start of the run.
        record: The number of the step's trace record, or 0 if it has none.
        reply_record: The number of the record of the reply that shares this row, or 0.
        shape: A description without concrete values, used to find the same step in another run.
        branch: The source's concurrent branch that took the step, such as `branch 2`, or "".
        client: If the source has concurrent handlers, the participant on whose behalf it acted.
        resource: The actor or variable that the step uses. Empty if no conflict is possible.
        places: The variable's identity in memory, because two objects can have attributes with the
            same name.
        stack: For a variable access, the locations of the user's calls, outermost first.
        is_failure: Whether the reply or the note is a failure.
        is_late: Whether the message was still in transit when a timer fired.
        number: The step's number in the explanation of a failure, or 0 if it is not part of it.
        point: The yield point that led to the step, if the simulator knows which workflows race.
        follows: For a variable access, the number of the latest trace record before it.
        is_routine: Whether the step is part of a heartbeat's tick that the diagram collapses.
    """

    kind: StepKind
    source: str
    target: str
    label: ValueSnapshot
    time: float = 0.0
    record: int = 0
    shape: str = ""
    branch: str = ""
    client: str = ""
    detail: StepDetail = ""
    resource: str = ""
    places: frozenset[Hashable] = frozenset()
    line: SourceLine | None = None
    stack: tuple[str, ...] = ()
    reply: ValueSnapshot | None = None
    is_failure: bool = False
    is_late: bool = False
    changes: list[ValueChange] = field(default_factory=list[ValueChange])
    number: int = 0
    remark: str = ""
    point: Hashable = None
    follows: int = 0
    is_routine: bool = False
    reply_record: int = 0

    def shares_resource(self, other: DiagramStep) -> bool:
        """Return whether *other*, a step of the same run, uses the same actor or variable."""
        is_elsewhere = bool(self.places) and self.places.isdisjoint(other.places)
        return self.resource == other.resource and not is_elsewhere


class StepKey(NamedTuple):
    """Identifies a step across runs.

    *occurrence* numbers the steps whose other fields are equal.
    """

    kind: StepKind
    source: str
    target: str
    shape: str
    branch: str
    client: str
    occurrence: int


type KeyedSteps = dict[StepKey, DiagramStep]
"""A run's steps in order, by the keys that match them with the steps of another run."""


def index_steps(steps: Iterable[DiagramStep]) -> KeyedSteps:
    """Index a run's steps by `StepKey`, so that they can be matched with another run's steps."""
    counts: Counter[StepKey] = Counter()
    found: KeyedSteps = {}
    for step in steps:
        shape = step.shape or step.label.head
        key = StepKey(step.kind, step.source, step.target, shape, step.branch, step.client, 0)
        counts[key] += 1
        found[key._replace(occurrence=counts[key])] = step
    return found


def lane_of(path: str) -> str:
    """Convert an actor's path to the name that the diagram shows for it."""
    return "the test" if path == "/scenario" else path.removeprefix("/").removeprefix("virtual/")


class StepList:
    """Converts one run's trace records to diagram steps, one record at a time."""

    def __init__(self, name_of: Callable[[str], str] = lane_of) -> None:
        """*name_of* converts an actor's path to its name in the diagram."""
        self.steps: list[DiagramStep] = []
        self._name_of = name_of
        # The asks that have no reply yet, keyed by the sender's and the receiver's path and lane.
        self._unanswered: dict[tuple[str, ...], list[DiagramStep]] = {}
        # The asks that may still be merged with their reply into one row. A timer or a crash clears
        # this set, because it must be drawn between the ask and the reply.
        self._mergeable: set[DiagramStep] = set()

    def add(self, record: TraceRecord, value: ValueSnapshot | None = None) -> DiagramStep | None:
        """Add a record, and return its new row, or None if it does not get its own row.

        *value* is a snapshot of `record.subject` from the time of the event.
        """
        if record.kind in {"begin", "wake"}:
            return None
        step = self._step_of(record, value or snapshot_of(record.subject))
        if step.kind == "reply" and self._merge(record, step):
            return None
        if step.kind == "ask":
            parties = (record.source, record.target, step.source, step.target)
            self._unanswered.setdefault(parties, []).append(step)
            self._mergeable.add(step)
        if step.kind in {"timer", "crash"}:
            self._mergeable.clear()
        self.steps.append(step)
        return step

    def _merge(self, record: TraceRecord, reply: DiagramStep) -> bool:
        """Try to put a reply into the same row as its ask, and return whether that worked.

        We do so only if exactly one ask matches, and no time has passed since that ask.
        """
        parties = (record.target, record.source, reply.target, reply.source)
        asks = self._unanswered.pop(parties, [])
        asks = [ask for ask in asks if ask in self._mergeable and ask.time == reply.time]
        if len(asks) != 1:
            # If several asks are pending, we cannot know which of them this reply answers. The same
            # goes for the following replies. So we leave two asks in the list, which makes those
            # replies take this branch too.
            self._unanswered[parties] = asks[:2]
            return False
        asks[0].reply = reply.label
        asks[0].reply_record = reply.record
        asks[0].is_failure = reply.is_failure
        return True

    def _step_of(self, record: TraceRecord, value: ValueSnapshot) -> DiagramStep:
        source = self._name_of(record.source)
        target = self._name_of(record.target)
        step = DiagramStep("note", source, target, value, record.time, record.step)
        match record.kind:
            case "ask" | "tell" if source != target:
                step.kind = "ask" if record.kind == "ask" else "tell"
                step.resource = target
            case "reply" | "failure" if source != target:
                step.kind = "reply"
                step.shape = "reply"
                step.is_failure = record.kind == "failure"
            case "call" if issubclass(class_of(record.subject), Call):
                step.kind = "call"
                step.target = OUTSIDE
                step.label = snapshot_of_call(record.subject)
            case "crash":
                step.kind = "crash"
                step.source = target
                step.label = snapshot_of_text(f"{target} crashes")
            case kind if kind in ARROWS and source != target:
                step.kind = "tell"
                step.label = value if kind == "publish" else snapshot_of_text(label(record))
            case kind:
                step.kind = "timer" if kind == "timer" else "note"
                step.target = source
                step.label = snapshot_of_text(describe_record(record, FULL_WIDTH))
                has_failed = kind == "end" and class_of(record.subject) in {FailedWith, Died}
                step.is_failure = has_failed or kind == "failure"
        return step


def snapshot_of_call(call: Call[object]) -> ValueSnapshot:
    """Return the diagram label for a `free_call`, such as `charge('ada', 5)`."""
    parts = {f"[{index}]": snapshot_of(value) for index, value in enumerate(call.args)}
    parts |= {f".{name}": snapshot_of(value) for name, value in dict(call.kwargs).items()}
    return ValueSnapshot(f"{name_of_function(call.function)}(", parts, ")")


def steps_of(records: Sequence[TraceRecord]) -> list[DiagramStep]:
    """Convert trace records to the rows of a diagram."""
    steps = StepList()
    for record in records:
        steps.add(record)
    return steps.steps
