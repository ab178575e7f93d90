"""Shrink a failing run: to the fewest faults, then no delay, then the fewest deviations and steps.

Delta debugging (Zeller, Hildebrandt, "Simplifying and Isolating Failure-Inducing Input",
2002) over faults and deviations; what is taken out is replaced by the default, never by a
random choice. Then the events are brought nearer to the default order (`reorder`), after which
more may be left out. A smaller run may also have quite other deviations, so some hundred runs go
into a search through all tapes with fewer of them.

Invariant: no single fault or deviation can be removed from the result, unless the time ended
first. Then the result says so, and a few more runs make sure that its last deviation is needed.

Actors share nothing, so the outcome of a run depends only on the order in which each actor receives
its messages. How the steps of several actors interleave makes no difference, and a strategy that
draws at random changes it everywhere. Of the equivalent orders, the one with the fewest changes is
the easiest to read: Jalbert, Sen, "A Trace Simplification Technique for Effective Debugging of
Concurrent Programs", FSE 2010.
"""

from __future__ import annotations

import gc
from collections import deque
from dataclasses import dataclass, field, replace
from itertools import pairwise, product
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

from effactor.programs._errors import Livelock
from effactor_interpreters.simulation.choices.script import (
    Chooser,
    FollowingChoices,
    Moment,
    Retracing,
    Script,
    Watching,
)
from effactor_interpreters.simulation.errors import Violation
from effactor_interpreters.simulation.strategies.deviations import Deviations
from effactor_interpreters.simulation.workflows.steering import KeepingOrder, Tracking

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from effactor_interpreters.simulation.events.events import Key, SimulatedEvent
    from effactor_interpreters.simulation.scenario.run import Run
    from effactor_interpreters.simulation.workflows.tracking import WorkflowTracker, YieldPoint


class Reordering:
    """Chooses the default, as long as each actor receives the same events as in an earlier run.

    Args:
        removing: What to choose where the default would come too early for its receiver: True for
            the event that has to happen before it, False for the first option that does not come
            too early. Neither is always better.
        keeps_sending: Whether messages to one actor are also sent in their earlier order. Without
            a network, they arrive as they are sent.
    """

    sees_all: bool = True

    def __init__(
        self, events: Sequence[SimulatedEvent], *, removing: bool, keeps_sending: bool
    ) -> None:
        self._events = events
        self._removing = removing
        self._numbers: dict[Key, int] = {event.key: n for n, event in enumerate(events)}
        self._left: dict[str, deque[int]] = {}  # by receiver: what it has yet to receive
        for number, event in enumerate(events):
            self._left.setdefault(event.target, deque()).append(number)
        self._done: set[int] = set()
        self._earlier_senders: dict[int, set[int]] = {}  # by the number of an event that sends
        for received in self._left.values() if keeps_sending else ():
            for earlier, later in pairwise(map(self._cause_of, received)):
                if 0 <= earlier < later:
                    self._earlier_senders.setdefault(later, set()).add(earlier)

    def _cause_of(self, number: int) -> int:
        """Return the number of the event that has brought one about; below 0 if there is none."""
        # `order` begins with the negated step of the cause.
        return -self._events[number].order[0] - 1  # steps are counted from 1

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Take the default, if its receiver had nothing else first."""
        timely: dict[int, int] = {}  # index of the option, by the event's number
        for index, event in enumerate(options):
            left = self._left.get(event.target)
            is_next = left and left[0] == self._numbers.get(event.key)
            if left and is_next and self._done.issuperset(self._earlier_senders.get(left[0], ())):
                timely[left[0]] = index
        if not timely:
            return 0  # it has become another run
        number = next(iter(timely))
        # Its index is not 0, so the default would come too early.
        if timely[number] and self._removing:
            number = self._in_the_way(options[0], timely, number)
        self._left[self._events[number].target].popleft()
        self._done.add(number)
        return timely[number]

    def _in_the_way(self, default: SimulatedEvent, timely: dict[int, int], otherwise: int) -> int:
        """Find the option that must happen first, so that the default comes in its order."""
        left = self._left.get(default.target)
        while left:
            number = left[0]
            if number in timely:
                return number
            needed = {self._cause_of(number), *self._earlier_senders.get(number, ())} - self._done
            missing = [each for each in needed if each >= 0]
            if not missing:
                break  # it came about, and waits for something else
            left = self._left[self._events[min(missing)].target]
        return otherwise


SECONDS: Final = 60
"""For how long a failure is shrunk at most, if the search has no time limit of its own."""

STEPS: Final = 300_000
"""Events that may happen in all runs that are livelocks, of which each has 10,000. This stands for
some seconds, and is the same on each machine."""

SEARCHED: Final = 300
"""After so many runs, no other tapes are searched for a smaller failure."""

_SEARCHED_STEPS: Final = 30_000
"""The same, in steps of all these runs."""

_MANY_DEVIATIONS: Final = 8
"""With more, it is quicker to look for a simpler run than to remove the deviations."""

_MANY_CHOICES: Final = 20
"""With more, the search through all tapes may not come to the end of those with one deviation."""

_RUNS_BETWEEN_COLLECTIONS: Final = 20


class Shrinkage(NamedTuple):
    """The result of shrinking.

    Attributes:
        run: The smallest run found that fails in the same way.
        reruns: How many runs it took.
        is_cut_short: Whether the time ended while something might still be removed.
    """

    run: Run[Any]
    reruns: int
    is_cut_short: bool


def same_finding(one: BaseException | None, other: BaseException | None) -> bool:
    """Tell whether two errors are the same finding.

    Args:
        one: An error, or None.
    """
    if isinstance(one, Violation) and isinstance(other, Violation):
        return one.name == other.name
    return type(one) is type(other)


def track_workflows(
    failing: Run[Any], repeat: Callable[[Chooser], Run[Any]]
) -> Iterator[WorkflowTracker]:
    """Repeat a run for each depth at which workflows compete, the busiest depth first.

    Faults and cancellations are placed by the number of a step, so a run that has any cannot be
    repeated in another order, and gets no tracker. Nor does a livelock, whose runs are long.
    """
    made = failing.recorded
    if made.script.faults or made.cancelled_at or isinstance(failing.error, Livelock):
        return

    def track(depth: int) -> WorkflowTracker:
        tracking = Tracking(Retracing(failing.recorded.script, "places"), depth)
        repeat(tracking)
        return tracking.tracker

    top = track(1)
    rivals = top.lineages.rivals()
    for depth in sorted(rivals, key=lambda each: (-rivals[each], each)):
        yield top if depth == 1 else track(depth)


def shrink(
    failing: Run[Any],
    repeat: Callable[[Retracing], Run[Any]],
    run: Callable[[Chooser], Run[Any]],
    steer: Callable[[Chooser, Script], Run[Any]],
    *,
    deadline: float | None = None,
) -> Shrinkage:
    """Find a smaller run that fails in the same way.

    Args:
        repeat: Runs the scenario by a script.
        run: Runs it with a chooser, which also chooses the faults.
        steer: Runs it with a chooser, and with the faults of a script.
        deadline: When to stop, by `perf_counter`; None for after `SECONDS`.
    """
    if deadline is None:
        deadline = perf_counter() + SECONDS
    shrinking = _Shrinking(failing, repeat, run, steer, deadline)
    # If the default order fails in the same way, there is nothing to remove.
    if not shrinking.attempt(Script()):
        if shrinking.script.faults:
            shrinking.attempt(replace(shrinking.script, faults=()))
        if len(shrinking.script.deviations) > _MANY_DEVIATIONS:
            shrinking.free_yield_points()
        if len(shrinking.script.deviations) > _MANY_DEVIATIONS:
            shrinking.hold_back_each()
        shrinking.minimize()
        shrinking.hold_back_each()
        shrinking.search()
        shrinking.lower_indices()
        # The three passes above may have found another run, from which more can be removed.
        shrinking.minimize()
        # `minimize` has run out of time.
        if shrinking.minimal is not shrinking.best:
            shrinking.cut_tail()
    script = shrinking.script
    may_be_smaller = bool(script.faults or script.deviations)
    is_cut_short = may_be_smaller and shrinking.minimal is not shrinking.best
    return Shrinkage(shrinking.best, shrinking.taken, is_cut_short)


@dataclass(slots=True, eq=False)
class _Shrinking:
    """The smallest failing run so far, and how many runs it took to find it.

    Attributes:
        minimal: The latest run of which it is known that nothing can be removed.
        steps: Events in all runs that were livelocks.
        tried: The scripts that were run.
        reordered: The scripts whose events were reordered.
        default_choices: How many choices the run in the default order has.
        has_held_back: Whether each of these was tried by itself.
    """

    best: Run[Any]
    repeat: Callable[[Retracing], Run[Any]]
    run: Callable[[Chooser], Run[Any]]
    steer: Callable[[Chooser, Script], Run[Any]]
    deadline: float
    minimal: Run[Any] | None = None
    taken: int = 0
    steps: int = 0
    tried: set[Script] = field(default_factory=set[Script])
    reordered: set[Script] = field(default_factory=set[Script])
    default_choices: int = 0
    has_held_back: bool = False

    @property
    def has_time(self) -> bool:
        """Whether another run may be tried."""
        return self.steps < STEPS and perf_counter() < self.deadline

    @property
    def _searched_runs(self) -> int:
        """How many runs may go into a search for another failure; fewer if the runs are long."""
        return min(SEARCHED, _SEARCHED_STEPS // max(1, self.best.steps))

    def attempt(self, script: Script) -> bool:
        """Try a script: at its places, and where these have moved, by the events' identity."""
        if script in self.tried or not self.has_time:
            return False
        self.tried.add(script)
        run = self.repeat(Retracing(script, "places"))
        # The default order, which `shrink` tries first.
        if script == Script():
            self.default_choices = len(run.recorded.widths)
        if self._accept(run):
            return True
        if not run.misaligned or not self.has_time:
            return False
        return self._accept(self.repeat(Retracing(script, "guided")))

    def _count(self, run: Run[Any]) -> None:
        self.taken += 1
        if isinstance(run.error, Livelock):
            self.steps += run.steps
        if self.taken % _RUNS_BETWEEN_COLLECTIONS == 0:
            gc.collect(1)  # the caller has switched automatic collection off

    def _accept(self, run: Run[Any]) -> bool:
        self._count(run)
        if not same_finding(run.error, self.best.error) or _size(run) >= _size(self.best):
            return False
        self.best = run
        return True

    def minimize(self) -> None:
        """Remove faults and deviations until none can be removed."""
        while self.has_time and self.minimal is not self.best:
            before = self.best
            self.take_out("faults")
            self.take_out("deviations")
            if self.best is before and self.has_time:
                self.minimal = before
            self.reorder()

    def free_yield_points(self) -> None:
        """Keep the order of as few yield points as possible, and the default order for the rest.

        A deviation is found by its position, so in a large run, most of the later ones lose their
        meaning when one is removed. Yield points keep theirs.
        """
        if not self.has_time:
            return
        tracker = next(track_workflows(self.best, lambda each: self.steer(each, Script())), None)
        if tracker is None:
            return
        order = tracker.order_of_effects()

        def fails_with(points: Sequence[YieldPoint]) -> bool:
            kept = set(points)
            chooser = KeepingOrder([point for point in order if point in kept], tracker.depth)
            run = self.steer(chooser, Script())
            self._accept(run)
            return same_finding(run.error, self.best.error)

        # Sorted by workflow, so that a chunk frees whole workflows.
        points = sorted(order, key=lambda point: point.workflow)
        chunk = len(points) if fails_with(points) else 0
        while chunk > 1:
            chunk = (chunk + 1) // 2
            for start in reversed(range(0, len(points), chunk)):
                fewer = points[:start] + points[start + chunk :]
                if self.has_time and fails_with(fewer):
                    points = fewer

    def hold_back_each(self) -> None:
        """Try the default order with one event held back, for each of its choices."""
        is_needed = len(self.script.deviations) > 1 and self.default_choices > _MANY_CHOICES
        if self.has_held_back or self.script.faults or not is_needed:
            return
        self.has_held_back = True
        # Most runs that this tries pass, so it leaves half of the time for removing deviations.
        until = (perf_counter() + self.deadline) / 2
        moments: list[Moment] = []
        self._count(self.steer(Watching(Script(), "places", moments.append), Script()))
        choices = [each for each in moments if len(each.options) > 1]
        # Where option 1 is only a variant of the default, it holds nothing back.
        positions = [each.position for each in choices if not each.options[1].is_another_way]
        for position in positions[: self._searched_runs]:
            if not self.has_time or perf_counter() >= until:
                return
            if self._accept(self.steer(FollowingChoices({position: 1}, strict=False), Script())):
                return

    @property
    def script(self) -> Script:
        return self.best.recorded.script.without_plan()

    def take_out(self, part: Literal["faults", "deviations"]) -> None:
        """Leave out faults or deviations, many at a time first."""
        chunk = max(1, len(getattr(self.script, part)) // 2)
        while self.has_time:
            script = self.script
            items = getattr(script, part)
            # From the end: late deviations often only follow from an early one.
            # The last start may be negative: it stands for the chunk at the beginning.
            for start in range(max(0, len(items) - chunk), -chunk, -chunk):
                kept = items[: max(0, start)] + items[max(0, start) + chunk :]
                if len(kept) < len(items) and self.attempt(replace(script, **{part: kept})):
                    chunk = min(chunk, max(1, len(getattr(self.script, part))))
                    break
            else:
                if not (chunk := chunk // 2):
                    return

    def reorder(self) -> None:
        """Bring the events nearer to the default order."""
        script = self.script
        if len(script.deviations) <= 1 or script in self.reordered or not self.has_time:
            return
        self.reordered.add(script)
        moments: list[Moment] = []
        self._count(self.steer(Watching(script, "places", moments.append), script))
        events = [each.options[each.taken] for each in moments]
        for keeps_sending, removing in product((True, False), repeat=2):
            reordering = Reordering(events, removing=removing, keeps_sending=keeps_sending)
            self._accept(self.steer(reordering, script))

    def search(self) -> None:
        """Try all tapes with one deviation or fault, then two, as far as that would be less."""
        tapes = Deviations(0)
        while self.has_time and self.taken < self._searched_runs and not tapes.done:
            # All tapes of the length `bound` have been tried, so the next have `bound` + 1.
            if (tapes.bound or 0) + 2 > len(self.script.faults) + len(self.script.deviations):
                return  # the tapes that come now are no shorter than the best run
            run = self.run(tapes.propose().chooser)
            tapes.observe(run.recorded)
            # The rest of a level is no shorter, but there may be a fault less in it.
            if self._accept(run) and not self.script.faults:
                return

    def cut_tail(self) -> None:
        """Keep only the first deviations, up to one without which the failure is gone.

        This binary search does not end with the time: the report needs that deviation as the cause.
        """
        script = self.script
        if isinstance(self.best.error, Livelock):
            return  # its runs are long, and its report has no cause
        too_few = -1
        enough = len(script.deviations)
        while enough - too_few > 1:
            middle = (too_few + enough) // 2
            shorter = replace(script, deviations=script.deviations[:middle])
            run = self.repeat(Retracing(shorter, "places"))
            self._count(run)
            if same_finding(run.error, self.best.error):
                # Not through `_accept`: whatever its size, the last deviation must be a needed one.
                self.best = run
                enough = middle
            else:
                too_few = middle

    def lower_indices(self) -> None:
        """Take earlier options, where the run still fails."""
        last_run = self.taken + self._searched_runs
        for number, deviation in enumerate(self.script.deviations):
            for smaller in range(1, deviation.index):
                deviations = list(self.script.deviations)
                # A run that was accepted meanwhile may have fewer deviations.
                if number >= len(deviations) or self.taken >= last_run:
                    return
                # With its identity, `Retracing` would take the same event, whatever the index.
                deviations[number] = replace(deviation, index=smaller, event=0)
                if self.attempt(replace(self.script, deviations=tuple(deviations))):
                    break


def _size(run: Run[Any]) -> tuple[int, bool, int, int, int]:
    """Rank failing runs: what comes first in the tuple matters most."""
    script = run.recorded.script.without_plan()
    indices = sum(deviation.index for deviation in script.deviations)
    return len(script.faults), run.recorded.has_delayed, len(script.deviations), run.steps, indices
