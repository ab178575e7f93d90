"""When a fault must come for a test to fail, and whether a rerun has it at the same moment.

Most failures with a fault have no race. What explains them is the *window*: the stretch of the run
into which the fault must fall. We describe a moment by *landmarks*, the steps in which the fault's
target sends or receives something, in which something is sent to it, or in which its timers fire.

`fault_window` moves the last fault past one landmark after the other, in both directions. Up to the
fault, such a rerun repeats the run without this fault, so we take the landmarks from that run.
Unlike the failing run, it also shows the messages that the fault destroys. We move no
planned fault, and no fault of a single message or call, such as `drop`.

Invariants:

* An edge of the window names a landmark only if a rerun has passed with all the faults, and with
  the last fault directly before or after that landmark.
* A rerun in another order says something about a race only if it `has_same_faults`. Otherwise the
  new order may merely have pushed a fault out of its window.

Rejected: moving a fault by the number of its target's events, and naming the event afterwards. The
wake-ups of tasks count as events, so the name often belonged to a moment that no rerun had tried.
"""

import sys
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final, Literal, NamedTuple

from effactor.programs._names import brief
from effactor.traces._record import TraceRecord
from effactor_interpreters.fibers.diagnosis.phrases import phrase
from effactor_interpreters.simulation.choices.script import RecordedFault, Script, unnumbered
from effactor_interpreters.simulation.events.events import creating_step, mention
from effactor_interpreters.simulation.events.packets import News, Packet, Transfer, transfer_of
from effactor_interpreters.simulation.events.replica_paths import ReplicaPath
from effactor_interpreters.simulation.faults.events import (
    FAULT_NOUNS,
    NetworkPartition,
    UnplannedFault,
)
from effactor_interpreters.simulation.reports.explain import describe_event
from effactor_interpreters.simulation.reports.facts import WindowEdge
from effactor_interpreters.simulation.reports.nodes import as_arrow
from effactor_interpreters.simulation.reports.readable_names import render
from effactor_interpreters.simulation.scenario.recording import RecordedChoices
from effactor_interpreters.simulation.scenario.run import SimulatedRun, has_passed

_MESSAGES: Final = frozenset(("ask", "tell", "reply", "failure", "stop"))

_MAX_FURTHER_MOMENTS: Final = 12
"""How many moments beyond an edge we try, to see whether the test fails there again."""


class _Landmark(NamedTuple):
    """A step by which a report can describe the moment of a fault.

    Attributes:
        step: The number of the step, from 1.
        record: The record of the timer, or of the arrival of the message.
        is_sending: Whether the step sends the message, which arrives in a later step.
    """

    step: int
    record: TraceRecord
    is_sending: bool

    def describe(self) -> str:
        record = self.record
        if not self.is_sending:
            return describe_event(record)
        if transfer_of(record.subject):
            packet: Packet = record.subject
            return packet.describe_sending()
        source = mention(record.source)
        target = mention(record.target)
        if record.kind == "stop":
            return phrase(source, " asks ", target, " to stop")
        what = f"the {record.kind} " if record.kind in {"reply", "failure"} else ""
        return phrase(source, f" sends {what}{brief(record.subject)} to ", target)


def _landmarks(run: RecordedChoices, fault: RecordedFault) -> list[_Landmark]:
    """Return the landmarks for *fault* in order. Within a step, the step's event comes first."""
    steps = run.taken_steps
    records = run.trace.records
    events_before = [step.events_before for step in steps]
    ends = [*(step.records_before for step in steps[1:]), len(records)]
    found: list[_Landmark] = []
    for step, end in zip(steps, ends, strict=False):
        if step.records_before == end:
            continue  # the trace omits most wake-ups
        record = records[step.records_before]
        if not _concerns(fault, as_arrow(record), run):
            continue
        if transfer := transfer_of(record.subject):
            found += _landmarks_of_packet(step.number, record, transfer)
            continue
        is_message = record.kind in _MESSAGES
        if is_message or record.kind == "timer":
            found.append(_Landmark(step.number, record, is_sending=False))
        sender = creating_step(step.event, events_before)
        if is_message and sender >= 0:
            found.append(_Landmark(steps[sender].number, record, is_sending=True))
    return sorted(found, key=lambda each: (each.step, each.is_sending))


def _landmarks_of_packet(step: int, record: TraceRecord, transfer: Transfer) -> list[_Landmark]:
    if transfer.is_routine:
        return []
    sending = _Landmark(transfer.sent_in, record, is_sending=True)
    if transfer.news is not News.DATA:
        return [sending]  # the kernel handles the others, so their arrival changes little
    return [sending, _Landmark(step, record, is_sending=False)]


def _concerns(fault: RecordedFault, record: TraceRecord, run: RecordedChoices) -> bool:
    """Return whether it can matter if *fault* comes before or after the event of *record*."""
    source = run.nodes.get(record.source, record.source)
    target = run.nodes.get(record.target, record.target)
    if fault.kind == "partition":
        return NetworkPartition.read(fault.detail).cuts(source, target)
    if fault.kind in {"kill_replica", "pause_replica"}:
        on_replicas = (path for path in (record.source, record.target) if type(path) is ReplicaPath)
        return any(path.replica.name == fault.target for path in on_replicas)
    return any(f"{path}/".startswith(f"{fault.target}/") for path in (source, target))


def _has_moment(fault: RecordedFault) -> bool:
    """Return whether a fault could come at any step, unlike the loss of a certain message."""
    return fault.kind in FAULT_NOUNS and fault.place in {"step", "before effect", "after effect"}


def _steps_before(fault: UnplannedFault, run: RecordedChoices) -> int:
    """Return how many steps had begun when *fault* happened."""
    if fault.event.fault.place == "step":
        return fault.event.fault.at
    return _step_of_record(fault.step, run)


def _steps_until_started(path: str, run: RecordedChoices) -> int:
    """Return after how many steps an actor's spawn has returned. An earlier crash would fail it."""
    notices = (each.step for each in run.trace if each.kind == "started" and each.source == path)
    return _step_of_record(next(notices, 0), run)


def _step_of_record(number: int, run: RecordedChoices) -> int:
    return max((each.number for each in run.taken_steps if each.records_before < number), default=0)


# ---------------------------------------------------------------- holding the faults fixed


def has_same_faults(rerun: RecordedChoices, original: RecordedChoices) -> bool:
    """Return whether a rerun has the faults of *original*, each after the same landmarks."""
    return _fault_counts(rerun) == _fault_counts(original) and _moments(rerun) == _moments(original)


def _fault_counts(run: RecordedChoices) -> Counter[Hashable]:
    return Counter((fault.kind, fault.target, fault.detail) for fault in run.script.faults)


def _moments(run: RecordedChoices) -> list[Counter[Hashable]]:
    """For each fault that has a moment, count what had happened to its target by then.

    We ignore the order and the values, because a race before the fault may change both.
    """
    moments: list[Counter[Hashable]] = []
    for unplanned in run.unplanned_faults:
        fault = unplanned.event.fault
        if not _has_moment(fault):
            continue
        steps = _steps_before(unplanned, run)
        past = [each for each in _landmarks(run, fault) if each.step <= steps]
        # A message that a restart destroys never arrives, so it is only among the dead letters.
        lost = (each for each in run.dead_letters if each.step == unplanned.step)
        past += [_Landmark(steps, record, is_sending=True) for record in lost]
        moments.append(Counter(map(_shape_of, past)))
    return moments


def _shape_of(landmark: _Landmark) -> Hashable:
    record = as_arrow(landmark.record)
    return landmark.is_sending, record.kind, unnumbered(record.source), unnumbered(record.target)


# ---------------------------------------------------------------- moving the last fault


def fault_window(
    failing: SimulatedRun[Any], rerun: Callable[[Script], SimulatedRun[Any]]
) -> Iterator[WindowEdge]:
    """Yield the nearest earlier and the nearest later moment at which the last fault is harmless.

    Args:
        rerun: Runs a script. It injects each fault at exactly its step, and applies each deviation
            wherever its events occur.
    """
    recorded = failing.recorded
    if not _has_moment(recorded.unplanned_faults[-1].event.fault):
        return
    mover = _FaultMover(failing, rerun)
    yield from mover.edge("before")
    yield from mover.edge("after")


_Side = Literal["before", "after"]


class _Trial(NamedTuple):
    """The result of a rerun. If it lacked a fault, it has neither passed nor failed."""

    passing_token: str
    has_failed: bool


class _FaultMover:
    """Reruns a failing run with its last fault at other moments."""

    def __init__(
        self, failing: SimulatedRun[Any], rerun: Callable[[Script], SimulatedRun[Any]]
    ) -> None:
        self._failing = failing.recorded
        self._rerun = rerun
        self._trials: dict[int, _Trial] = {}
        *earlier, last = self._failing.unplanned_faults
        self._fault = last.event.fault
        self._moment = _steps_before(last, self._failing)
        self._is_one_of_several = any(each.event.fault.kind == self._fault.kind for each in earlier)
        # The other faults keep their steps only if the run is the same up to them.
        fixed = [_steps_before(each, self._failing) for each in earlier]
        self._earliest = max([*fixed, _steps_until_started(self._fault.target, self._failing)])
        script = self._failing.script.without_plan()
        others = tuple(each for each in script.faults if each is not self._fault)
        self._without_fault = replace(script, faults=others)
        # A run without any fault in its script would not record its steps.
        self._model = self._run_with_fault_after(sys.maxsize).recorded
        self._landmarks = _landmarks(self._model, self._fault)

    def _run_with_fault_after(self, steps: int) -> SimulatedRun[Any]:
        faults = (*self._without_fault.faults, replace(self._fault, place="step", at=steps))
        return self._rerun(replace(self._without_fault, faults=faults))

    def _try_moment(self, steps: int) -> _Trial:
        """Inject the fault after *steps* steps."""
        if steps not in self._trials:
            run = self._run_with_fault_after(steps)
            has_faults = _fault_counts(run.recorded) == _fault_counts(self._failing)
            token = run.token if has_faults and has_passed(run) else ""
            self._trials[steps] = _Trial(token, has_failed=has_faults and run.error is not None)
        return self._trials[steps]

    def edge(self, side: _Side) -> Iterator[WindowEdge]:
        """Yield the edge of the window on one side, if there is one."""
        by_moment: dict[int, _Landmark] = {}
        for landmark in self._landmarks:
            by_moment.setdefault(landmark.step - (side == "before"), landmark)
        if side == "before":
            moments = [
                each for each in reversed(by_moment) if self._earliest <= each < self._moment
            ]
        else:
            # No fault comes after the last step.
            moments = [each for each in by_moment if self._moment < each < self._model.steps]
        nearest = _first_true(moments, lambda each: bool(self._try_moment(each).passing_token))
        if nearest is None:
            return
        fault = ("the last " if self._is_one_of_several else "the ") + FAULT_NOUNS[self._fault.kind]
        landmark = by_moment[moments[nearest]]
        event = _told_apart(landmark, self._landmarks, self._model)
        text = f"if {fault} comes {side} {event}"
        if any(self._try_moment(each).has_failed for each in _spread(moments[nearest + 1 :])):
            text += f" (but not at every {'earlier' if side == 'before' else 'later'} moment)"
        token = self._try_moment(moments[nearest]).passing_token
        yield WindowEdge(text, token, self._failing_record(landmark), is_earlier=side == "before")

    def _failing_record(self, landmark: _Landmark) -> int:
        """Return the number of *landmark*'s record in the failing run, or 0 if it is not there."""
        text = landmark.describe()
        in_model = [each for each in self._landmarks if each.describe() == text]
        in_failing = [
            each for each in _landmarks(self._failing, self._fault) if each.describe() == text
        ]
        if landmark.step <= self._moment:
            # Up to the fault, the two runs take the same steps.
            return next((each.record.step for each in in_failing if each.step == landmark.step), 0)
        later_in_model = (each for each in in_model if each.step > self._moment)
        later_in_failing = (each for each in in_failing if each.step > self._moment)
        twins = zip(later_in_model, later_in_failing, strict=False)
        return next((twin.record.step for each, twin in twins if each is landmark), 0)


def _first_true(moments: Sequence[int], passes: Callable[[int], bool]) -> int | None:
    """Return the index of a moment that *passes* while its predecessor does not, or None.

    We try the first few moments one by one, and then in growing strides.
    """
    failed = -1
    while failed < len(moments) - 1:
        tried = min(failed + 1 + max(0, failed) // 3, len(moments) - 1)
        if passes(moments[tried]):
            return bisect_left(moments, x=True, lo=failed + 1, hi=tried, key=passes)
        failed = tried
    return None


def _spread(moments: Sequence[int]) -> Sequence[int]:
    """Return a few of *moments* at even distances, including the first and the last."""
    if len(moments) <= _MAX_FURTHER_MOMENTS:
        return moments
    gaps = _MAX_FURTHER_MOMENTS - 1
    return [moments[number * (len(moments) - 1) // gaps] for number in range(gaps + 1)]


def _told_apart(landmark: _Landmark, landmarks: Sequence[_Landmark], run: RecordedChoices) -> str:
    """Describe *landmark*. If other landmarks read the same, say which of them it is.

    The landmark may not be in the failing run, so its tasks get their names from *run*.
    """
    text = landmark.describe()
    alike = [each for each in landmarks if each.describe() == text]
    named = render(text, run.shown_names)
    if len(alike) == 1:
        return named
    number = next(number for number, each in enumerate(alike, 1) if each is landmark)
    return f"{named} for the {_ordinal(number)} time"


def _ordinal(number: int) -> str:
    is_teen = number % 100 in {11, 12, 13}
    suffix = "th" if is_teen else {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{suffix}"
