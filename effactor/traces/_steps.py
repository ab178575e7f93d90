"""`DiagramStep`: one row of a sequence diagram, and how the records of a trace become such rows.

A diagram has fewer rows than a trace has records. That a task begins or continues is not drawn, and
an ask is one row with its reply, unless time passes between them.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias

from effactor._internal.quoting import class_of
from effactor.programs import Call
from effactor.programs._names import name_of_function
from effactor.traces._formats import ARROWS, label
from effactor.traces._record import TraceRecord, sentence
from effactor.traces._snapshot import ValueChange, ValueSnapshot, snapshot_of, words

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Sequence

OUTSIDE: Final = "outside"
"""The lane of the functions that `free_call` calls."""

StepKind: TypeAlias = Literal[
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

StepDetail: TypeAlias = Literal["", "timeout", "deadlock", "reply", "held"]
"""What a step is besides its kind.

A timer may be a `timeout`. A note may say that a database has found a `deadlock`. A wait may be for
a `reply` of its target, or for something that is `held` by its target.
"""


class SourceLine(NamedTuple):
    """A line of the user's code.

    Attributes:
        place: Where it is, such as `bank.py:12`.
        file: The whole path of its file.
        endpoint: If it sends a statement for an endpoint that is another function, the line there.
    """

    place: str
    text: str
    file: str = ""
    endpoint: SourceLine | None = None


@dataclass(slots=True, eq=False)
class DiagramStep:
    """One row of a sequence diagram.

    Attributes:
        source: The lane of who acts.
        target: The lane at which its arrow ends; the source, if it has none.
        time: Seconds since the start of the run.
        record: The number of its record in the trace; 0 if it has none.
        shape: What identifies it in another run, in which its values may differ.
        branch: Which branch of its source has sent it, such as `branch 2`; empty for none.
        client: For whom its source has acted, if that has overlapping handlers; else empty.
        resource: The actor or variable that it uses; empty if it cannot conflict with others.
        places: Where its variable is in memory, because those of two objects may have one name.
        stack: For the use of a variable, the places of the user's calls, the outermost first.
        is_failure: Whether its reply is a failure.
        is_late: Whether it was still on its way when a timer fired.
        number: Its number among the steps that explain a failure; 0 if it is not one of them.
        point: The yield point that has led to it, if the simulator knows which workflows race.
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

    def shares_resource(self, other: DiagramStep) -> bool:
        """Tell whether another step of its run uses the same actor or variable."""
        is_elsewhere = bool(self.places) and self.places.isdisjoint(other.places)
        return self.resource == other.resource and not is_elsewhere


class StepKey(NamedTuple):
    """Finds a step in another run. *occurrence* counts the steps that are equal otherwise."""

    kind: StepKind
    source: str
    target: str
    shape: str
    branch: str
    client: str
    occurrence: int


KeyedSteps: TypeAlias = dict[StepKey, DiagramStep]
"""The steps of a run, in their order."""


def keyed(steps: Iterable[DiagramStep]) -> KeyedSteps:
    """Give each step of a run its key."""
    counts: Counter[StepKey] = Counter()
    found: KeyedSteps = {}
    for step in steps:
        shape = step.shape or step.label.head
        key = StepKey(step.kind, step.source, step.target, shape, step.branch, step.client, 0)
        counts[key] += 1
        found[key._replace(occurrence=counts[key])] = step
    return found


def lane_of(path: str) -> str:
    """Write a path as the name of a lane."""
    return "the test" if path == "/scenario" else path.removeprefix("/").removeprefix("virtual/")


class StepList:
    """Collects the steps of one run, record by record."""

    def __init__(self, name_of: Callable[[str], str] = lane_of) -> None:
        """*name_of* returns the lane of a path."""
        self.steps: list[DiagramStep] = []
        self._name_of = name_of
        self._unanswered: dict[tuple[str, str], list[DiagramStep]] = {}  # by the two paths
        self._mergeable: set[DiagramStep] = set()  # the asks since the latest timer or crash

    def add(self, record: TraceRecord, value: ValueSnapshot | None = None) -> DiagramStep | None:
        """Add a record; *value* is its subject, as that was at its time.

        Returns:
            Its step; None if it has none of its own.
        """
        if record.kind in {"begin", "wake"}:
            return None
        step = self._step_of(record, value or snapshot_of(record.subject))
        if step.kind == "reply" and self._merge(record, step):
            return None
        if step.kind == "ask":
            self._unanswered.setdefault((record.source, record.target), []).append(step)
            self._mergeable.add(step)
        if step.kind in {"timer", "crash"}:
            self._mergeable.clear()
        self.steps.append(step)
        return step

    def _merge(self, record: TraceRecord, reply: DiagramStep) -> bool:
        """Put a reply into the row of its ask, if that is certain and no time has passed."""
        asks = self._unanswered.pop((record.target, record.source), [])
        asks = [ask for ask in asks if ask in self._mergeable and ask.time == reply.time]
        if len(asks) != 1:
            # Replies to several asks may arrive in any order, so none is matched with its ask.
            self._unanswered[record.target, record.source] = asks * 2
            return False
        asks[0].reply = reply.label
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
                step.label = words(f"{target} crashes")
            case kind if kind in ARROWS and source != target:
                step.kind = "tell"
                step.label = value if kind == "publish" else words(label(record))
            case kind:
                step.kind = "timer" if kind == "timer" else "note"
                step.target = source
                step.label = words(sentence(record))
        return step


def snapshot_of_call(call: Call[object]) -> ValueSnapshot:
    """Make the label of a call."""
    parts = {f"[{index}]": snapshot_of(value) for index, value in enumerate(call.args)}
    parts |= {f".{name}": snapshot_of(value) for name, value in dict(call.kwargs).items()}
    return ValueSnapshot(f"{name_of_function(call.function)}(", parts, ")")


def steps_of(records: Sequence[TraceRecord]) -> list[DiagramStep]:
    """Make the steps of a trace."""
    steps = StepList()
    for record in records:
        steps.add(record)
    return steps.steps
