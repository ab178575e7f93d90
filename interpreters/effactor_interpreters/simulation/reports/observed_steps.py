"""Turn an observed run into the steps of a diagram.

A step is a message, an access to a variable that tasks share, or a database statement. Waits, late
messages, signals and dead letters become steps too, although they are not events in the trace.
"""

from collections import deque
from collections.abc import Collection, Hashable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from effactor._internal.annotated_text import plain_text
from effactor.actors._addresses import INBOX_SCHEME
from effactor.actors._errors import Deadlock
from effactor.traces._record import TraceRecord, on_replica
from effactor.traces._snapshot import changes_between, snapshot_of, snapshot_of_text
from effactor.traces._steps import (
    DiagramStep,
    KeyedSteps,
    SourceLine,
    StepKind,
    StepList,
    index_steps,
    lane_of,
)
from effactor_interpreters.fibers.diagnosis.endless_waits import waits_of
from effactor_interpreters.fibers.timer_labels import RunTimerLabel
from effactor_interpreters.simulation.choices.script import unnumbered, without_digits
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.events.packets import News, transfer_of
from effactor_interpreters.simulation.events.replica_paths import shown_replica
from effactor_interpreters.simulation.events.timers import describe_firing, is_timeout
from effactor_interpreters.simulation.reports.diagram import is_in_signal_log, path_of
from effactor_interpreters.simulation.reports.legend import FULL_WIDTH
from effactor_interpreters.simulation.reports.nodes import as_arrow, routine_records
from effactor_interpreters.simulation.reports.observer import (
    LockUse,
    ObservedEntry,
    StepObserver,
    VariableUse,
)
from effactor_interpreters.simulation.reports.readable_names import render
from effactor_interpreters.simulation.reports.statement_order import is_noise, noise_in
from effactor_interpreters.simulation.reports.ticks import heartbeats_of
from effactor_interpreters.simulation.scenario.run import SimulatedRun
from effactor_interpreters.simulation.servers.requests import DatabaseRequest, RequestOutcome
from effactor_interpreters.simulation.world.participants import DurableRunName
from effactor_interpreters.simulation.world.signal_log import Receipt, Unhandled

VARIABLES: Final = "shared variables"
_LOCKS: Final = "locks"
_SWEPT_RUN: Final = "/run"  # the `source` of the trace records that the crash sweep itself adds
_DRAWN: Final = frozenset(
    [
        "ask",
        "tell",
        "reply",
        "failure",
        "stop",
        "publish",
        "call",
        "coordinate",
        "stash",
        "unstashed",
        "timer",
        "io",
        "crash",
        "restart",
        "fault",
    ]
)


class ProcessDeath(NamedTuple):
    """A crash in a crash sweep: where it happened, and how many seconds the process was down."""

    point: str
    downtime: float


class ObservedRun(NamedTuple):
    """A run that was repeated with tracing, for a report.

    Attributes:
        error: The run's exception, or None if it passed.
        deviations: How the run differs from the default order, or from a run without a crash.
        swept_run: The id of a crash sweep's main durable run, or None outside of a sweep.
        deaths: The crashes that the sweep caused.
        repeated: The operations that ran both before and after a crash.
    """

    run: SimulatedRun[Any]
    observer: StepObserver
    error: BaseException | None
    deviations: Sequence[str]
    swept_run: str | None = None
    deaths: Sequence[ProcessDeath] = ()
    repeated: Sequence[object] = ()

    @property
    def is_swept(self) -> bool:
        return self.swept_run is not None


def steps_of_runs(runs: Sequence[ObservedRun], marked: Collection[int] = ()) -> list[KeyedSteps]:
    """Return the diagram steps of each run.

    If a variable is shared within any one run, it is drawn in the diagrams of all runs.

    Args:
        marked: The numbers of the first run's records that are drawn even if they are routine.
    """
    racing = {line for run in runs for line in _racing_lines_of_test(run)}
    uses = [_variable_uses(run, racing) for run in runs]
    pairs = list(zip(runs, uses, strict=True))
    shared = {name for run, its in pairs for name in _shared_variables(run, its).values()}
    shared = shared or {name for run in runs for name in _checked_variables(run)}
    has_locks = isinstance(runs[0].error, Deadlock)
    makers = [_StepMaker(*pair, shared, has_locks=has_locks) for pair in pairs]
    first = makers[0].steps(marked)
    others = [maker.steps() for maker in makers[1:]]
    for steps in others:
        _rename_lanes(steps, first)
    return [index_steps(steps) for steps in (first, *others)]


def _rename_lanes(steps: Sequence[DiagramStep], model: Sequence[DiagramStep]) -> None:
    """Rename the workflows in *steps* to match their names in *model*, which is another run.

    Programs are numbered in the order in which they start, and that order may differ between runs.
    """
    lanes = {(step.point, unnumbered(step.source)): step.source for step in model if step.point}
    names: dict[str, str] = {}
    for step in steps:
        if name := lanes.get((step.point, unnumbered(step.source))):
            names.setdefault(step.source, name)
    for step in steps:
        step.source = names.get(step.source, step.source)
        step.target = names.get(step.target, step.target)


def _all_uses(run: ObservedRun) -> list[VariableUse]:
    uses = (use for entry in run.observer.entries.values() for use in entry.uses)
    return [use for use in uses if isinstance(use, VariableUse)]


def _variable_uses(run: ObservedRun, racing: Collection[SourceLine] = ()) -> list[VariableUse]:
    """Return the variable accesses that may be part of a race.

    We ignore the test function's accesses, which mostly set up data and check results, unless their
    source line is in *racing*.
    """
    return [use for use in _all_uses(run) if use.path != SCENARIO or use.line in racing]


def _racing_lines_of_test(run: ObservedRun) -> set[SourceLine]:
    """Return the test function's lines that may race with a task.

    These lines run after the test's first wait, and access a variable that a task accesses later.
    """
    preparing = {id(use) for use in run.observer.entries[0].uses}
    used_later: set[Hashable] = set()
    lines: set[SourceLine] = set()
    for use in reversed(_all_uses(run)):
        if use.path != SCENARIO:
            used_later.add(_identity(use))
        elif _identity(use) in used_later and id(use) not in preparing:
            lines.add(use.line)
    return lines


def _identity(use: VariableUse) -> Hashable:
    return id(use.place.owner), use.place.key


def _shared_variables(run: ObservedRun, uses: Sequence[VariableUse]) -> dict[Hashable, str]:
    """Return the names of the variables that several tasks access and at least one writes."""
    clients = run.run._clients
    users: dict[Hashable, set[Hashable]] = {}
    written: dict[Hashable, str] = {}
    for use in () if run.is_swept else uses:
        user = (clients.get(use.path, use.path), use.client)
        users.setdefault(_identity(use), set()).add(user)
        if use.place.writes:
            written.setdefault(_identity(use), use.place.text)
    return {place: name for place, name in written.items() if len(users[place]) > 1}


def _checked_variables(run: ObservedRun) -> set[str]:
    """Return the names of the variables that the test might be checking.

    A variable counts if a task writes to it, and it belongs to an object that the test uses.
    """
    owners = {id(use.place.owner) for use in _all_uses(run) if use.path == SCENARIO}
    # Skip programs that use `free_call`, because their writes are already drawn beside the call.
    callers = {record.source for record in run.run.recorded.trace if record.kind == "call"}
    of_tasks = (use for use in _variable_uses(run) if not use.client)
    writes = (use for use in of_tasks if use.place.writes and use.path not in callers)
    return {use.place.text for use in writes if id(use.place.owner) in owners and not run.is_swept}


class _StepMaker:
    """Builds the diagram steps for one run."""

    def __init__(
        self,
        observed: ObservedRun,
        uses: Sequence[VariableUse],
        shared: Collection[str],
        *,
        has_locks: bool,
    ) -> None:
        self._observed = observed
        self._has_locks = has_locks
        self._names: Mapping[str, str] = observed.run.recorded.clients
        self._nodes = observed.run.recorded.nodes
        self._list = StepList(self._lane)
        self._calls: dict[str, DiagramStep] = {}  # each program's latest `free_call` step, by path
        self._time = 0.0
        self._latest_record = 0
        self._has_waited = False  # whether an event has happened since the last variable access
        self._uses = {id(use) for use in uses}
        named = {_identity(use): use.place.text for use in uses if use.place.text in shared}
        self._variables = named | _shared_variables(observed, uses)

    def steps(self, marked: Collection[int] = ()) -> list[DiagramStep]:
        run = self._observed.run
        entries = self._observed.observer.entries
        focus = self._observed.observer.focus
        routine = routine_records(run.recorded, heartbeats_of(run.recorded))
        noise = noise_in(run) | routine.difference(marked)
        late = {record.step: record for record in run.recorded.late}
        signals = deque(run.recorded.signals)
        self._add_uses(entries[0])
        for record in run.recorded.trace:
            while signals and signals[0].step < record.step:
                self._add_signal(signals.popleft())
            if isinstance(record.subject, Deadlock) and record.subject is self._observed.error:
                break  # the remaining records only show the error propagating
            point = None if focus is None else focus.tracker.point_of_record(record.step)
            if focus and point and not focus.includes(point):
                continue
            entry = entries.get(record.step) or ObservedEntry()
            self._time = record.time
            self._latest_record = record.step
            self._has_waited = True
            if entry.names is not None:
                self._names = entry.names
            if record.kind in _DRAWN and record.step not in noise:
                self._add_record(record, entry, point)
            if record.step in late:
                self._add_late(late[record.step])
            self._add_dead_letters(record)
            self._add_uses(entry)
        for signal in signals:
            self._add_signal(signal)
        if isinstance(self._observed.error, Deadlock):
            self._add_waits(self._observed.error)
        return self._without_idle_timers()

    def _lane(self, path: str) -> str:
        name = self._nodes.get(path) or self._names.get(path, path)
        swept_run = self._observed.swept_run
        if swept_run is not None and name == DurableRunName.of(swept_run):
            return "the run"
        return on_replica(lane_of(name), shown_replica(path))

    def _add_record(self, record: TraceRecord, entry: ObservedEntry, point: Hashable) -> None:
        is_own = self._observed.is_swept and record.source == _SWEPT_RUN
        if record.kind == "io" and (is_own or is_noise(record)):
            return
        if self._observed.is_swept and not is_own and record.kind in {"crash", "fault"}:
            # A crash sweep adds its own step, "The process dies", so don't draw the crash a second
            # time.
            return
        if transfer := transfer_of(record.subject):
            self._add_packet(as_arrow(record), transfer.news, point)
            return
        if is_in_signal_log(record):
            return
        step = self._list.add(record, entry.value)
        if step is None:
            return
        if step.resource:
            # The copies of an actor have separate lanes, but messages to them can race.
            step.resource = self._lane(plain_text(record.target))
        step.point = point
        # A node is in many lines at once, so its latest line says nothing about a fault.
        is_fault_of_node = record.kind in {"crash", "fault"} and record.target in self._nodes
        step.line = None if is_fault_of_node else entry.line
        step.branch = entry.branch
        step.client = entry.client and self._lane(entry.client)
        step.changes = list(entry.changes)
        if record.kind == "call":
            self._calls[record.source] = step
        elif record.kind == "timer":
            self._describe_timer(step, record.subject)
        elif record.kind == "restart":
            step.label = snapshot_of_text(f"restarts after {type(record.subject).__name__}")
        elif record.kind == "io":
            self._describe_io(step, record)
        elif record.kind == "crash" and is_own:
            step.label = snapshot_of_text("The process dies")
            step.source = self._list.steps[0].source if len(self._list.steps) > 1 else "the run"
            step.target = step.source

    def _add_packet(self, arrow: TraceRecord, news: News, point: Hashable) -> None:
        step = self._list.add(arrow, snapshot_of_text(arrow.subject))
        assert step is not None
        step.point = point
        step.shape = without_digits(arrow.subject)
        if news is News.DATA:
            step.detail = "data"

    def _task_in_node(self, path: str) -> str:
        """Return the name of the task or thread at *path* if it belongs to a node, or else ""."""
        if self._nodes.get(path, path) == path:
            return ""
        return lane_of(self._names.get(path, path)).rpartition("/")[2]

    def _describe_timer(self, step: DiagramStep, what: str) -> None:
        if isinstance(what, RunTimerLabel):
            step.label = snapshot_of_text(describe_firing("timer"))
            step.source = self._lane(DurableRunName.of(what.run))
            step.target = step.source
            return
        # Shorten a receiver's path as the lanes do. The label has no field for that path, because
        # asks and tells would pay for it outside of simulations too.
        step.label = snapshot_of_text(describe_firing(what).replace(" /", " "))
        if is_timeout(what):
            step.detail = "timeout"

    def _describe_io(self, step: DiagramStep, record: TraceRecord) -> None:
        subject = record.subject
        if isinstance(subject, DatabaseRequest):
            step.kind = "statement"
            step.target = lane_of(record.target)
            step.label = snapshot_of_text(subject.label)
            step.shape = subject.shape
            return
        names = self._observed.run.recorded.shown_names if self._nodes else self._names
        step.label = snapshot_of_text(render(str(subject), names))
        if not isinstance(subject, RequestOutcome):
            return
        if subject.kind == "waits":
            step.kind = "wait"
            holders = [self._lane(path) for path in subject.holders]
            if len(holders) == 1 and any(each.source == holders[0] for each in self._list.steps):
                step.target = holders[0]
        elif subject.is_deadlock:
            step.detail = "deadlock"
            self._add_closing_wait()

    def _add_closing_wait(self) -> None:
        """Add the wait that completed a database deadlock between two transactions.

        The server mostly breaks the deadlock before we see that wait, so we infer it. With more
        than two waiting transactions we add nothing, because we can't know which of them the last
        statement waited for.
        """
        steps = self._list.steps
        statements = [step for step in steps if step.kind == "statement"]
        if not statements:
            return
        last = statements[-1]
        index = steps.index(last)
        if any(step.kind == "wait" and step.source == last.source for step in steps[index:]):
            return  # we have observed it after all, as while the victim was being rolled back
        latest = {step.source: step for step in steps[:index] if step.kind in {"statement", "wait"}}
        waits = [step for step in latest.values() if step.kind == "wait"]
        behind = [step.source for step in waits if step.target == last.source]
        if len(behind) == 1 and not any(step.target in behind for step in waits):
            (holder,) = behind
            label = snapshot_of_text(f"waits for the lock of {holder}")
            wait = DiagramStep("wait", last.source, holder, label, last.time)
            wait.line = last.line
            steps.insert(index + 1, wait)

    def _add_late(self, message: TraceRecord) -> None:
        kind: StepKind = "reply" if message.kind in {"reply", "failure"} else "tell"
        source = self._lane(message.source)
        label = snapshot_of(message.subject)
        step = DiagramStep(kind, source, self._lane(message.target), label, self._time)
        step.shape = "late"
        step.is_late = True
        step.remark = "is late"
        step.line = self._observed.observer.last_line(message.source) if kind == "tell" else None
        self._list.steps.append(step)

    def _add_signal(self, record: TraceRecord) -> None:
        """Add the arrow of a signal or an inbox's message, or the note that it was received."""
        focus = self._observed.observer.focus
        point = None if focus is None else focus.tracker.point_of_record(record.step)
        if focus and point and not focus.includes(point):
            return
        source = self._lane(record.source)
        target = self._lane(record.target)
        step = DiagramStep("tell", source, target, snapshot_of(record.subject), record.time)
        if isinstance(record.subject, Receipt):
            step.label = snapshot_of_text(record.subject.text(FULL_WIDTH))
            step.shape = f"receives {record.subject.signal_name}"
        elif isinstance(record.subject, Unhandled):
            step.label = snapshot_of(record.subject.message)
            step.remark = "is not handled"
        if source == target:
            step.kind = "note"
        step.follows = record.step
        self._list.steps.append(step)

    def _add_dead_letters(self, record: TraceRecord) -> None:
        for dead_letter in self._observed.run.recorded.dead_letters:
            if dead_letter.step != record.step or dead_letter.target.startswith(INBOX_SCHEME):
                continue
            has_arrived = (
                record.kind in {"tell", "unstashed"} and record.subject is dead_letter.subject
            )
            steps = self._list.steps
            step = steps[-1] if has_arrived and steps else self._list.add(dead_letter)
            if step is not None:
                step.remark = "is not handled"

    def _add_uses(self, entry: ObservedEntry) -> None:
        for use in entry.uses:
            if isinstance(use, LockUse):
                self._add_lock(use)
            elif _identity(use) in self._variables and id(use) in self._uses:
                self._add_variable(use, self._variables[_identity(use)])
            elif use.path in self._calls and not use.client:
                self._calls[use.path].changes += changes_between(use.old, use.new, use.place.text)

    def _add_lock(self, use: LockUse) -> None:
        if self._has_locks:
            label = snapshot_of_text(f"{use.verb} {use.lock}")
            step = DiagramStep(use.verb, self._lane(use.path), _LOCKS, label, self._time)
            step.shape = use.lock
            step.line = use.line
            self._list.steps.append(step)

    def _add_variable(self, use: VariableUse, name: str) -> None:
        kind: StepKind = "write" if use.place.writes else "read"
        step = DiagramStep(
            kind, self._lane(use.path), VARIABLES, snapshot_of_text(f"{kind} {name}")
        )
        step.time = self._time
        step.client = use.client and self._lane(use.client)
        step.branch = self._task_in_node(use.path)
        step.resource = name
        step.places = frozenset([_identity(use)])
        step.line = use.line
        step.stack = use.stack
        step.point = use.point
        step.follows = self._latest_record
        step.reply = None if use.place.writes else use.old
        step.changes = list(changes_between(use.old, use.new, name))
        # Merge a read with the next access on the same line, so that `x += 1` is a single step.
        latest = self._list.steps[-1] if self._list.steps else step
        is_same = (latest.source, latest.resource, latest.line) == (step.source, name, use.line)
        has_waited = self._has_waited or latest.point != step.point
        if latest is not step and latest.kind == "read" and is_same and not has_waited:
            step.places |= self._list.steps.pop().places
        self._has_waited = False
        self._list.steps.append(step)

    def _add_waits(self, error: Deadlock) -> None:
        """Add a step for each wait in a deadlock."""
        observer = self._observed.observer
        trace = self._observed.run.recorded.trace
        for wait in waits_of(error):
            path = path_of(wait.name, trace)
            what = render(wait.what, self._names)
            if wait.reply is not None:
                what = f"the reply to {wait.reply.message}"
            if lock := observer.awaited_locks.get(path):
                what = f"the lock {lock}"
            lane = self._lane(path)
            step = DiagramStep(
                "wait", lane, lane, snapshot_of_text(f"waits for {what}"), self._time
            )
            step.line = observer.last_line(path)
            if wait.reply is not None:
                step.detail = "reply"
                step.target = self._lane(path_of(wait.reply.actor, trace))
            elif wait.holders:
                step.detail = "held"
                step.target = self._lane(path_of(wait.holders[0], trace))
                step.remark = f"held by {step.target}"
            elif any(other.source == what for other in self._list.steps):
                step.target = what  # the wait is for another task, so point the arrow at that task
            self._list.steps.append(step)

    def _without_idle_timers(self) -> list[DiagramStep]:
        """Return the diagram's steps, omitting the timers of library tasks that do nothing else."""
        steps = self._list.steps
        active = {lane for s in steps if s.kind != "timer" for lane in (s.source, s.target)}
        if self._observed.is_swept:
            active.discard(lane_of(SCENARIO))
        return [s for s in steps if s.kind != "timer" or s.source in active or s.line is not None]
