"""`find_racers`: find the workflows that a failure needs, and which of their steps race.

In a large test, a failing run differs from a passing run in hundreds of places, so comparing them
can only give a guess. Instead, we answer both questions with experiments: reruns that take the same
yield points in other orders.

1. Each workflow runs alone after all the others, and then before them. If the test fails both ways,
   the workflow is *unrelated*. If it fails one way, the workflow is a *precondition*. The remaining
   workflows are the *racing* workflows. A workflow stays where it was moved, so if ten workflows
   have the same race, two of them remain.
2. Each racing workflow is moved towards the end, and `deciding_swap` finds the swap that makes the
   test pass. If no two workflows race, we leave out each timeout in turn, to find a timeout that
   the failure needs.

Invariants:

* The experiments run under the search's conditions, so they use only orders that the user allows.
* They only affect what a report says. The failing run and its token do not change.
* We report two steps only if the failing run has them in this order, and a run has passed in which
  the later step came first.
"""

from __future__ import annotations

import gc
from collections import Counter
from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias

from effactor._internal.canonical import canonical
from effactor._internal.fields import brief
from effactor.traces._record import TraceRecord
from effactor_interpreters.fibers.parallel import branch_in
from effactor_interpreters.fibers.phrases import phrase
from effactor_interpreters.simulation.events.events import SCENARIO, short
from effactor_interpreters.simulation.reports.explain import describe_order
from effactor_interpreters.simulation.reports.facts import RacingPoints, RacingWorkflows
from effactor_interpreters.simulation.sandbox.call_sites import place
from effactor_interpreters.simulation.scenario.run import has_passed
from effactor_interpreters.simulation.shrinking.causes import Contrast, other_reply
from effactor_interpreters.simulation.shrinking.shrink import same_finding, track_workflows
from effactor_interpreters.simulation.workflows.lineage import TEST
from effactor_interpreters.simulation.workflows.steering import Plan, PlanChooser
from effactor_interpreters.simulation.workflows.swaps import Swap, deciding_swap

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from effactor_interpreters.simulation.choices.script import Chooser
    from effactor_interpreters.simulation.scenario.run import Run
    from effactor_interpreters.simulation.workflows.tracking import (
        Workflow,
        WorkflowTracker,
        YieldPoint,
    )

_MIN_WORKFLOWS: Final = 3
"""The minimum number of workflows for which we look for the ones that race.

If a run has only two workflows, both must be in the race.
"""

_POINTS_OF_ONE_ASK: Final = 2  # a workflow with one ask has two yield points: start and reply

_MAX_RUN_SIZE: Final = 500_000
"""The size of the largest run that we analyze, as its workflow count times its step count.

Analyzing a larger run would take minutes.
"""

_MAX_POSTPONED: Final = 6
"""How many workflows we try postponing, at most, to find the steps that race. This also limits how
many timeouts we try leaving out.
"""

_ENDS_OF_WAITS: Final = frozenset(("begin", "reply", "timer", "wake", "io", "sleep"))
_MESSAGES: Final = frozenset(("ask", "tell"))


class Explanation(NamedTuple):
    """The result of analyzing a race by rerunning its workflows in other orders.

    Attributes:
        records: The numbers of the trace records of the racing workflows and the test itself.
        passing: A passing run, in which the first pair of racing steps has the opposite order.
    """

    racers: RacingWorkflows
    records: frozenset[int]
    passing: Contrast


class _TrackedRun(NamedTuple):
    run: Run[Any]
    tracker: WorkflowTracker

    def records(self) -> dict[YieldPoint, list[TraceRecord]]:
        """Group the trace records by the yield point (a workflow's wait) that they follow."""
        grouped: dict[YieldPoint, list[TraceRecord]] = {}
        for record in self.run.recorded.trace:
            grouped.setdefault(self.tracker.point_of_record(record.step), []).append(record)
        return grouped


_Place: TypeAlias = Literal["first", "last", "unknown"]
"""Whether a workflow must run before or after all others for the test to fail.

It is "unknown" if we could only try one of the two positions.
"""

_Swap: TypeAlias = "Swap[YieldPoint, _TrackedRun]"


def find_racers(
    failing: Run[Any], repeat: Callable[[Chooser], Run[Any]], run: Callable[[Chooser], Run[Any]]
) -> Explanation | None:
    """Explain the race behind a failure, if it has one and at least three workflows ran.

    Args:
        repeat: Runs the scenario under the failing run's conditions, which may be stricter than the
            search's.
        run: Runs the scenario under the search's conditions.
    """
    for tracker in filter(_may_have_unrelated, track_workflows(failing, repeat)):
        if len({point.workflow for point in tracker.points}) * failing.steps > _MAX_RUN_SIZE:
            continue
        orders = (tuple(tracker.order_of_effects(by_first=each)) for each in (False, True))
        for order in dict.fromkeys(orders):
            experiments = _Experiments(_TrackedRun(failing, tracker), order, run)
            if experiments.repeats_failure:
                if explanation := experiments.explain():
                    return explanation
                break
    return None


def _may_have_unrelated(tracker: WorkflowTracker) -> bool:
    """Return whether a run has enough workflows that some could be unrelated to the race.

    That takes three or more workflows, not counting the asks with which the test sets itself up.
    """
    concurrency = tracker.lineages.concurrency()
    at_once = 1 + max(concurrency[depth] for depth in range(tracker.depth + 1))
    # Count how often each workflow waits, so that we can ignore workflows that make just one ask.
    # Do not count task wake-ups, because a single ask to a persistent actor causes several
    # wake-ups.
    points = (point for point in tracker.points if point.wait.what != "wake")
    lengths = Counter(point.workflow[:1] for point in points if point.workflow != TEST)
    long_ones = sum(length > _POINTS_OF_ONE_ASK for length in lengths.values())
    return max(at_once, long_ones) >= _MIN_WORKFLOWS


class _Experiments:
    """Reruns a failing run with its workflows interleaved in other orders."""

    def __init__(
        self, original: _TrackedRun, order: Sequence[YieldPoint], run: Callable[[Chooser], Run[Any]]
    ) -> None:
        self._original = original
        self._run = run
        self._order = order
        happened = set(original.tracker.points)
        self._places = {point: n for n, point in enumerate(self._order) if point in happened}
        # The failing rerun whose order the next experiment starts from.
        self._failing = self._run_in_order(self._order)
        # Start with the workflow that finished last, since moving it to the end changes the least.
        workflows = dict.fromkeys(point.workflow for point in reversed(self._order))
        self._workflows = [workflow for workflow in workflows if workflow != TEST]
        self._unrelated: set[Workflow] = set()
        self._one_way: dict[Workflow, _Place] = {}

    @property
    def repeats_failure(self) -> bool:
        return self._fails(self._failing)

    def explain(self) -> Explanation | None:
        # Find the workflows that are unrelated to the failure. Check each workflow twice, because
        # it may turn out to be unrelated only after we have ruled out another workflow.
        for workflow in self._workflows * 2:
            if workflow not in self._unrelated:
                self._run_alone(workflow)
        involved = [each for each in self._workflows if each not in self._unrelated]
        racers = [each for each in involved if each not in self._one_way]
        # Choose the workflows that we will try to postpone, normally the `racers`. That list is
        # empty if the test fails even when the workflows run sequentially. In that case, use all
        # workflows whose order affects the result (`involved`).
        moved = (racers or involved)[:_MAX_POSTPONED]
        # Limit how far we postpone a racing workflow. Suppose that A and B race, and the test fails
        # only if C runs after both. Moving A past C would make the test pass, and we would wrongly
        # report a race between A and C.
        passed = racers if len(racers) > 1 else [TEST, *self._workflows]
        end = 1 + max((n for n, p in enumerate(self._order) if p.workflow in passed), default=0)
        swaps = list(filter(None, (self._swap_of(workflow, end) for workflow in moved)))
        swaps = swaps or self._needed_timeout()
        if not swaps:
            return None
        return self._explanation(set(racers), swaps)

    def _run_in_order(self, order: Sequence[YieldPoint]) -> _TrackedRun:
        gc.collect(0)  # the caller has disabled automatic garbage collection
        steering = PlanChooser(Plan.in_order(order), self._original.tracker.depth)
        return _TrackedRun(self._run(steering), steering.tracker)

    def _fails(self, experiment: _TrackedRun) -> bool:
        """Return whether a rerun failed in the same way and on the same line as the original."""
        error = experiment.run.error
        original = self._original.run.error
        if error is None or original is None:
            return False
        return same_finding(error, original) and place(error) == place(original)

    def _run_alone(self, workflow: Workflow) -> None:
        """Find out whether the failure depends on when *workflow* runs.

        We run it once after all other workflows, and once before them. If one of these orders still
        fails, later experiments start from that order.
        """
        own = [point for point in self._order if point.workflow == workflow]
        others = [point for point in self._order if point.workflow != workflow]
        as_last = self._run_in_order([*others, *own])
        as_first = self._run_in_order([*own, *others])
        self._one_way.pop(workflow, None)
        if self._fails(as_last) and self._fails(as_first):
            self._unrelated.add(workflow)
        elif self._fails(as_last):
            self._one_way[workflow] = (
                "last" if self._followed_order(others, as_first) else "unknown"
            )
        elif self._fails(as_first):
            self._one_way[workflow] = (
                "first" if self._followed_order(others, as_last) else "unknown"
            )
        self._failing = next(filter(self._fails, (as_last, as_first)), self._failing)
        self._order = self._failing.tracker.order_of_effects()

    def _followed_order(self, order: Sequence[YieldPoint], experiment: _TrackedRun) -> bool:
        """Return whether a rerun resumed its workflows in the planned *order*.

        We stop comparing once a workflow takes a different code path, and ignore workflows that are
        known not to affect the failure. If the rerun did not follow the plan, its passing proves
        nothing. For example, we can't make the last branch of a `gather` start before the others.
        """
        suspects = {point.workflow for point in order} - self._unrelated - {TEST}
        planned = [point for point in order if point.workflow in suspects]
        taken = [point for point in experiment.tracker.points if point.workflow in suspects]
        for wanted, point in zip(planned, taken, strict=False):
            if wanted != point:
                return (
                    wanted.workflow == point.workflow or wanted not in taken or point not in planned
                )
        return True

    def _swap_of(self, workflow: Workflow, end: int) -> _Swap | None:
        """Find a step of *workflow* that we can postpone to make the test pass.

        We reorder only the run's first *end* yield points (the places where a workflow can be
        paused).
        """
        own = {point for point in self._order if point.workflow == workflow}
        swap = deciding_swap(
            self._order[:end],
            own,
            self._failing,
            lambda order: self._run_in_order([*order, *self._order[end:]]),
            lambda each: has_passed(each.run),
        )
        if swap is None or not self._fails(swap.failing):
            return None
        # Check that the passing run really had the swapped order. A lock, for example, may have
        # prevented that.
        pair = {swap.earlier, swap.later}
        if next((p for p in swap.passing.tracker.points if p in pair), None) != swap.later:
            return None
        earlier = self._in_original(swap.earlier, swap.failing)
        later = self._in_original(swap.later, swap.failing)
        if earlier is None or later is None or self._places[earlier] > self._places[later]:
            return None
        return replace(swap, earlier=earlier, later=later)

    def _needed_timeout(self) -> list[_Swap]:
        """Find a timeout that causes the failure, by rerunning without each timeout in turn.

        Return a list with one `Swap`, or an empty list if there is no such timeout. A `Swap`
        normally holds two racing steps. Here it holds the timeout twice.
        """
        timeouts = [point for point in self._order if point.is_timeout and point in self._places]
        for timeout in timeouts[:_MAX_POSTPONED]:
            experiment = self._run_in_order([point for point in self._order if point != timeout])
            if has_passed(experiment.run):
                return [Swap(timeout, timeout, self._failing, experiment)]
        return []

    def _in_original(self, point: YieldPoint, experiment: _TrackedRun) -> YieldPoint | None:
        """Return the original run's yield point that corresponds to *point* in *experiment*.

        A yield point is a place where a workflow waits. We cannot just count them, because one run
        might take extra steps, for example after a cache miss. So two yield points correspond if
        the workflow's next wait is the same after both.
        """
        following = experiment.tracker.led_to.get(point)
        causes = (
            cause for cause, next_ in self._original.tracker.led_to.items() if next_ == following
        )
        found = next(causes, point)
        return found if found in self._places else None

    # ------------------------------------------------------------ building the explanation

    def _explanation(self, racers: set[Workflow], swaps: Sequence[_Swap]) -> Explanation:
        # Each swap is a pair of steps whose order decides the failure. Choose the pair that the
        # report leads with: the latest check-then-act race, which is the most informative kind, or
        # else the latest pair.
        swaps = sorted(swaps, key=lambda swap: -self._places[swap.later])
        main = next((swap for swap in swaps if self._find_check(swap, swaps)), swaps[0])
        opening = self._find_check(main, swaps)
        pairs = [self._racing(main)]
        named = {main.earlier.workflow, main.later.workflow}
        for swap in swaps:
            parties = {swap.earlier.workflow, swap.later.workflow}
            if not racers.isdisjoint(parties - named):
                pairs.append(self._racing(swap))
                named |= parties
        racing = (racers | named) - {TEST}
        related = (each for each in self._workflows if any(_is_related(each, r) for r in racing))
        shown = frozenset((TEST, *racing, *related))
        needed_first = self._names("first", shown)
        needed_last = self._names("last", shown)
        records = self._original.records()
        found = RacingWorkflows(
            depth=self._original.tracker.depth,
            workflows=shown,
            pairs=tuple(pairs),
            events=(self._event_of(main.earlier), self._event_of(main.later)),
            opening=None if opening is None else self._racing(opening),
            needed_first=needed_first,
            needed_last=needed_last,
            unrelated=len(self._unrelated - shown),
            undecided=len(self._names("unknown", shown)),
        )
        numbers = (r.step for point in records if point.workflow in shown for r in records[point])
        passing = Contrast(tuple(_contrast(main, pairs[0], records)), main.passing.run.token)
        return Explanation(found, frozenset(numbers), passing)

    def _find_check(self, swap: _Swap, swaps: Sequence[_Swap]) -> _Swap | None:
        """Find the "check" of a check-then-act race whose "act" is in *swap*.

        Return the item of *swaps* that contains the check, or None if there is no such item.
        """
        own = (each for each in swaps if each.earlier.workflow == swap.later.workflow)
        limit = self._places[swap.earlier]
        return next((each for each in own if self._places[each.earlier] < limit), None)

    def _racing(self, swap: _Swap) -> RacingPoints:
        tracker = self._original.tracker
        return RacingPoints(
            tracker.with_consequences(swap.earlier), tracker.with_consequences(swap.later)
        )

    def _event_of(self, point: YieldPoint) -> TraceRecord:
        """Return the trace record that best represents a yield point in a report.

        That is the first thing that the workflow does after resuming, or else the resumption
        itself.
        """
        records = self._original.records().get(point, [])
        effects = (
            record for record in records if point.is_timeout or record.kind not in _ENDS_OF_WAITS
        )
        # If the trace has no record for this point, create one. The trace omits a task's wake-up
        # when nothing else could have run instead.
        path = next(step.source for step in self._original.tracker.steps if step.point == point)
        return next(chain(effects, records), TraceRecord(0, "wake", path, path, None))

    def _names(self, place: _Place, shown: frozenset[Workflow]) -> tuple[str, ...]:
        """Return the names of the workflows that must run at *place* for the test to fail.

        *place* is a position such as "first" or "last". The names are in starting order. Workflows
        in *shown* are left out.
        """
        workflows = dict.fromkeys(
            point.workflow for point in self._original.tracker.order_of_effects()
        )
        needed = (each for each in workflows if self._one_way.get(each) == place)
        return tuple(_name_of(each, self._original) for each in needed if each not in shown)


def _is_related(one: Workflow, other: Workflow) -> bool:
    """Return whether one of the two workflows is an ancestor of the other."""
    return one[: len(other)] == other[: len(one)]


def _name_of(workflow: Workflow, tracked: _TrackedRun) -> str:
    """Return a workflow's name as diagrams show it: the name of its first program or task."""
    steps = [step for step in tracked.tracker.steps if step.point.workflow == workflow]
    records = [r for p, group in tracked.records().items() if p.workflow == workflow for r in group]
    if records and records[0].kind == "tell" and records[0].source == steps[0].source == SCENARIO:
        return f"{brief(records[0].subject)} from {short(SCENARIO)}"
    clients = tracked.run.clients
    paths = [*(step.source for step in steps[:1]), *(record.source for record in records)]
    names = (clients.get(path, path) for path in paths)
    name = short(next((each for each in names if each != SCENARIO), workflow[-1]))
    branch = branch_in(steps[0].key) if steps else ""
    return f"{branch} of {name}" if branch else name


def _contrast(
    swap: _Swap, pair: RacingPoints, records: dict[YieldPoint, list[TraceRecord]]
) -> Iterator[str]:
    """Describe how the passing run differs, if the race is between two messages to one actor."""
    earlier, later = (
        {r.target: r for point in points for r in records.get(point, ()) if r.kind in _MESSAGES}
        for points in pair
    )
    actor = next((target for target in earlier if target in later), None)
    if actor is None or swap.earlier == swap.later:
        return
    yield phrase("if ", describe_order(later[actor], earlier[actor]))
    # Look for a reply that differs between the passing run and the failing rerun. These two runs
    # differ only in the order of the racing steps. The original failing run would be a worse
    # baseline, because it also orders unrelated workflows differently.
    failing = swap.failing.records()
    for point, (reply, *_) in swap.passing.records().items():
        is_racing = point.workflow in {swap.earlier.workflow, swap.later.workflow}
        if is_racing and reply.kind == "reply" and point in failing and point in records:
            original = records[point][0]
            values = [canonical(each.subject) for each in (original, failing[point][0], reply)]
            if values[0] == values[1] != values[2]:
                yield other_reply(original, reply)
                return
