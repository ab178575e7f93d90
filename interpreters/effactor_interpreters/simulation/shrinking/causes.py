"""What a failure depends on: its causal slice, and the nearest run that passes.

The failing schedule runs once more while its footprints are recorded. What the failure is
about (an actor that a property or the scenario looked at, a run that ended) was last
changed by some step. That step depends on its cause, and on the latest step of each actor, run
or coordination value that it touched; and so on, back to the beginning (Lamport, "Time,
clocks, and the ordering of events in a distributed system", 1978).
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import partial
from itertools import chain, islice
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from typing_extensions import override

from effactor._internal.canonical import canonical
from effactor._internal.fields import brief
from effactor._internal.quoting import one_line
from effactor.actors._errors import Deadlock
from effactor.programs._errors import Livelock
from effactor.programs._program import Program
from effactor.traces._snapshot import snapshot_of
from effactor_interpreters.fibers.endless_waits import waits_of
from effactor_interpreters.simulation.choices.script import Chooser, FollowingChoices, Script
from effactor_interpreters.simulation.errors import Violation
from effactor_interpreters.simulation.events.events import (
    SCENARIO,
    Beginning,
    Key,
    Return,
    SimulatedEvent,
    short,
)
from effactor_interpreters.simulation.footprints.footprint import Object, process
from effactor_interpreters.simulation.footprints.recorder import Footprints
from effactor_interpreters.simulation.reports.explain import first
from effactor_interpreters.simulation.scenario.run import has_passed, repeatable_trace
from effactor_interpreters.simulation.world.record import current_record

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

    from effactor.traces._record import TraceRecord
    from effactor.traces._trace import Trace
    from effactor_interpreters.simulation.scenario.run import Run


_SHARED: Final = frozenset(("process", "coordination", "inbox"))
"""The kinds of objects through which one step can influence a later one."""


class _FootprintsWithRecords(Footprints):
    """Footprints that know which records belong to which step, and what was looked at.

    Attributes:
        starts: Index of the first record of each step that is an event.
        looked_at: Actors that were looked at since the latest step began.
        last_reply: Index of the step whose reply has woken the scenario for the latest step; or -1.
    """

    def __init__(self) -> None:
        super().__init__()
        self.starts: dict[int, int] = {}
        self.looked_at: list[str] = []
        self.last_reply: int = -1
        self._replies: set[int] = set()  # the steps in which a reply has arrived

    @override
    def begin(self, event: SimulatedEvent, options: Sequence[SimulatedEvent]) -> None:
        record = current_record.latest()
        assert record is not None
        start = len(record.entries)
        self.looked_at.clear()
        super().begin(event, options)
        self.starts[len(self.steps) - 1] = start
        if type(event) is Return:
            self._replies.add(len(self.steps) - 1)
        cause = self.steps[-1].cause
        self.last_reply = cause if event.source == SCENARIO and cause in self._replies else -1
        if isinstance(event, Beginning) or event.source == SCENARIO:
            # The scenario acts in its own order: all steps before would count as causes.
            self.steps[-1].cause = -1


def relevant(
    failing: Run[Any], scenario: Any, rerun: Callable[[Any, Chooser], Run[Any]]
) -> tuple[int, ...]:
    """Find the records that a failure depends on.

    Returns:
        Their numbers; those of all records if the failure does not come again, or has no
        end that could depend on anything.
    """
    watching = _FootprintsWithRecords()
    chooser = FollowingChoices(failing.recorded.tape_deviations, strict=False, footprints=watching)

    def watched(sim: Any) -> Any:
        look = sim.actor

        def actor(ref: Any) -> Any:
            watching.looked_at.append(ref.path)
            return look(ref)

        sim.actor = actor
        return scenario(sim)

    again = rerun(scenario if isinstance(scenario, Program) else watched, chooser)
    everything = tuple(record.step for record in failing.trace)
    steps = watching.steps
    is_same = len(again.trace) == len(everything)
    if not (is_same and watching.starts) or isinstance(failing.error, Livelock):
        return everything
    latest = _latest_before(watching)
    found: set[int] = set()
    todo = set(_roots(failing, watching))
    todo |= {_step_of(watching, number - 1) for number in failing.recorded.deviating_steps}
    for record in failing.trace:
        if record.kind in {"crash", "fault"}:
            todo.update(_before_fault(record, watching))
        elif record.kind == "failure" and record.subject is failing.error:
            todo.add(_step_of(watching, record.step - 1))  # the step that brought it the error
    while todo:
        index = todo.pop()
        if index < 0 or index in found or not steps[index].is_chosen:
            continue  # what the scenario itself does is not of interest
        found.add(index)
        todo.add(steps[index].cause)
        todo.update(latest[index])
    # From steps to records: a step has all records up to the first of the next step. A turn in the
    # default order has none.
    begins = list(watching.starts.values())
    ends = dict(zip(watching.starts, [*begins[1:], len(everything)], strict=True))
    # What precedes the first step is the set-up of the scenario.
    kept = set(range(begins[0]))
    for index in found:
        kept.update(range(watching.starts[index], ends[index]))
    return tuple(number for number in everything if number - 1 in kept)


def _roots(failing: Run[Any], watching: _FootprintsWithRecords) -> Iterable[int]:
    """List the steps that the failure itself is about."""
    steps = watching.steps
    about: set[Object] = {process(path) for path in watching.looked_at}
    if isinstance(failing.error, Deadlock):
        who = [wait.name for wait in waits_of(failing.error)]
        written = {each for step in steps for each in step.footprint.writes if each[0] == "process"}
        about |= {each for each in written if any(name.endswith(each[1]) for name in who)}
    error = failing.error
    if isinstance(error, Violation) and error.kind == "always":
        return [max(watching.starts)]  # it was true until then
    last: list[int] = []
    if not about:
        # The scenario knows nothing but the results of the runs that have ended.
        last += [max(watching.starts), watching.last_reply]
        about = {each for step in steps if not step.is_chosen for each in step.obstacles}
    chosen = [(i, step.footprint.writes) for i, step in enumerate(steps) if step.is_chosen]
    return [*last, *(max((i for i, w in chosen if each in w), default=-1) for each in about)]


def _before_fault(fault: TraceRecord, watching: _FootprintsWithRecords) -> Iterable[int]:
    """List the latest steps, before a fault, of the actors that it hit."""
    steps = watching.steps
    at = _step_of(watching, fault.step - 1)
    for path in {fault.source, fault.target}:
        # A fault comes between two steps, and what it touches is noted with the first of them.
        earlier = (i for i in range(at, -1, -1) if process(path) in steps[i].footprint.writes)
        yield next((i for i in earlier if i < at or steps[i].target == path), -1)


def _step_of(watching: _FootprintsWithRecords, record: int) -> int:
    return max((i for i, start in watching.starts.items() if start <= record), default=-1)


def _latest_before(watching: _FootprintsWithRecords) -> list[list[int]]:
    """List for each step the latest earlier ones that changed what it touches."""
    last: dict[Object, int] = {}
    found: list[list[int]] = []
    for index, step in enumerate(watching.steps):
        footprint = step.footprint
        touched = [o for o in footprint.reads | footprint.writes if o[0] in _SHARED]
        found.append([last[each] for each in touched if each in last and each != process(SCENARIO)])
        for each in footprint.writes:
            last[each] = index
    return found


_RERUNS: Final = 40
"""So many neighbors are tried, to find one that passes."""
_WIDTH: Final = 200  # of a line, in characters
_SCHEDULING: Final = frozenset(("begin", "wake"))
_MESSAGES: Final = frozenset(("ask", "tell", "stop"))


class Contrast(NamedTuple):
    """The nearest run that passes.

    Attributes:
        lines: What is different in it, in words.
        token: Its token.
    """

    lines: tuple[str, ...]
    token: str


NO_CONTRAST: Final = Contrast((), "")


def contrast(
    failing: Run[Any],
    rerun: Callable[[Chooser, Script], Run[Any]],
    *,
    deadline: float | None = None,
) -> Contrast:
    """Say in words what would have to be different for the run to pass.

    Args:
        rerun: Runs the scenario with a chooser; and with the faults of a script, if the failing run
            repeats one.

    Returns:
        The nearest passing run: it has one deviation or fault less; or, if the failing run has
        none, it has one more, or one event is postponed in it. `NO_CONTRAST` if no such run passes,
        and for a livelock: each of its neighbors may be as long.
    """
    if isinstance(failing.error, Livelock):
        return NO_CONTRAST
    for chooser, script in chain(islice(_neighbors(failing), _RERUNS), _postponing(failing)):
        if deadline is not None and perf_counter() >= deadline:
            break
        run = rerun(chooser, script)
        if has_passed(run):
            return Contrast(tuple(_told(failing, run)), run.token)
    return NO_CONTRAST


def _neighbors(failing: Run[Any]) -> Iterator[tuple[Chooser, Script]]:
    following = partial(FollowingChoices, strict=False)
    taken = failing.recorded.tape_deviations
    script = failing.recorded.script.without_plan()
    # Faults that no script repeats are deviations of the tape.
    faults = script.faults if failing.recorded.repeats else ()
    for fault in reversed(faults):
        others = tuple(each for each in faults if each is not fault)
        yield following(taken), replace(script, faults=others)
    if not taken and not faults:
        for position, width in reversed(list(enumerate(failing.recorded.widths))):
            for index in range(1, width):
                yield following({position: index}), script
    for position in sorted(taken, reverse=True):
        yield following({p: index for p, index in taken.items() if p != position}), script


def _postponing(failing: Run[Any]) -> Iterator[tuple[Chooser, Script]]:
    """List runs in which one event of the default order comes as late as it can.

    One deviation lets only one step overtake a program that begins, which may be too little.
    """
    script = failing.recorded.script.without_plan()
    if not failing.recorded.tape_deviations and not script.faults:
        # The latest first: its run has the most in common with the failing one.
        for position in reversed(range(min(len(failing.recorded.widths), _RERUNS))):
            yield _Postponing(position), script


class _Postponing:
    """Chooses the default order, but the default at one position only when nothing else is left."""

    def __init__(self, position: int) -> None:
        self._position = position
        self._postponed: Key | None = None

    def __call__(self, position: int, options: Sequence[SimulatedEvent]) -> int:
        if position == self._position:
            self._postponed = options[0].key
        return 1 if len(options) > 1 and options[0].key == self._postponed else 0


def _told(failing: Run[Any], passing: Run[Any]) -> Iterator[str]:
    gone = Counter(_went_wrong(failing)) - Counter(_went_wrong(passing))
    if gone:
        yield f"without {' and '.join(gone)}"
    difference = _first_difference(failing, passing, lambda _: True)
    if difference is None:
        return
    here, there = difference
    if not _SCHEDULING.isdisjoint((here.kind, there.kind)):
        # Who runs first, sends first. Then the messages say more than their senders.
        messages = _first_difference(failing, passing, lambda record: record.kind in _MESSAGES)
        if messages is not None and _compete(*messages, failing.clients):
            here, there = messages
    if where := failing.recorded.cancelled_at.get(here.step):
        yield one_line(f"if {short(here.source)} is not cancelled {where}", _WIDTH)
    elif here.kind not in {"crash", "fault"}:
        yield one_line(f"if {first(there, here)}", _WIDTH)
    # The first reply that differs, of those that both runs have.
    replies = dict(_outcomes(passing.trace))
    for key, record in _outcomes(failing.trace):
        if canonical((other := replies.get(key, record)).subject) != canonical(record.subject):
            then = f"then {short(record.source)} replies {_unlike(other, record)}"
            yield f"{then} to {short(record.target)}, not {_unlike(record, other)}"
            return


def _first_difference(
    failing: Run[Any], passing: Run[Any], counts: Callable[[TraceRecord], bool]
) -> tuple[TraceRecord, TraceRecord] | None:
    """Find the first records that differ, among those that count; the failing run's first."""
    ours = filter(counts, repeatable_trace(failing))
    theirs = filter(counts, repeatable_trace(passing))
    for here, there in zip(ours, theirs, strict=False):
        if not _same(here, there):
            # With servers, the repeatable records have no values.
            return failing.trace.records[here.step - 1], passing.trace.records[there.step - 1]
    return None


def _compete(one: TraceRecord, other: TraceRecord, names: Mapping[str, str]) -> bool:
    """Tell whether two messages go to one actor, and a reader can tell them apart."""
    senders = {names.get(each.source, each.source) for each in (one, other)}
    are_distinct = len(senders) > 1 or brief(one.subject) != brief(other.subject)
    return one.target == other.target and are_distinct


def _unlike(record: TraceRecord, other: TraceRecord) -> str:
    """Write a reply, so that it shows how it differs from another one."""
    text = brief(record.subject)
    if text != brief(other.subject):
        return text
    return snapshot_of(record.subject).text(len(text), unlike=[snapshot_of(other.subject)])


def _went_wrong(run: Run[Any]) -> Iterator[str]:
    for fault in run.recorded.script.faults:
        yield f"the {fault.kind} fault at {short(fault.target)}"
    for record in run.trace:
        # What fails the run may have restarted an actor as well: that is no cause.
        if record.kind == "restart" and record.subject is not run.error:
            yield f"the restart of {short(record.target)}"


def _same(one: TraceRecord, other: TraceRecord) -> bool:
    same = (one.kind, one.source, one.target) == (other.kind, other.source, other.target)
    return same and canonical(one.subject) == canonical(other.subject)


def _outcomes(trace: Trace) -> Iterator[tuple[tuple[str, str, int], TraceRecord]]:
    count: Counter[tuple[str, str]] = Counter()
    for record in trace:
        if record.kind in {"reply", "failure"} and record.source != record.target:
            pair = (record.source, record.target)
            count[pair] += 1
            yield (*pair, count[pair]), record
