"""Shrink a failing run: to the fewest faults, then no delay, then the fewest deviations and steps.

Delta debugging (Zeller, Hildebrandt, "Simplifying and Isolating Failure-Inducing Input",
2002) over faults and deviations; what is taken out is replaced by the default, never by a
random choice. Then the events are brought nearer to the default order (`reorder`), after which
more may be left out. The runs that are left in the budget go into a search through all tapes with
fewer deviations.

Actors share nothing, so the outcome of a run depends only on the order in which each actor receives
its messages. How the steps of several actors interleave makes no difference, and a strategy that
draws at random changes it everywhere. Of the equivalent orders, the one with the fewest changes is
the easiest to read: Jalbert, Sen, "A Trace Simplification Technique for Effective Debugging of
Concurrent Programs", FSE 2010.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, replace
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final, Literal

from effactor.errors import Violation
from effactor_interpreters.simulation.choices.script import (
    Chooser,
    Moment,
    Retracing,
    Script,
    Watching,
)
from effactor_interpreters.simulation.strategies.deviations import Deviations

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor_interpreters.simulation.events.events import Key, SimulatedEvent
    from effactor_interpreters.simulation.scenario.run import Run


class Reordering:
    """Chooses the default, as long as each actor receives the same events as in an earlier run.

    Args:
        removing: What to choose where the default would come too early for its receiver: True for
            the event that has to happen before it, False for the first option that does not come
            too early. Neither is always better.
    """

    sees_all: bool = True

    def __init__(self, events: Sequence[SimulatedEvent], *, removing: bool) -> None:
        self._events = events
        self._removing = removing
        self._numbers: dict[Key, int] = {event.key: n for n, event in enumerate(events)}
        self._left: dict[str, deque[int]] = {}  # by receiver: what it has yet to receive
        for number, event in enumerate(events):
            self._left.setdefault(event.target, deque()).append(number)

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Take the default, if its receiver had nothing else first."""
        timely: dict[int, int] = {}  # index of the option, by the event's number
        for index, event in enumerate(options):
            left = self._left.get(event.target)
            if left and left[0] == self._numbers.get(event.key):
                timely[left[0]] = index
        if not timely:
            return 0  # it has become another run
        number = next(iter(timely))
        if timely[number] and self._removing:
            number = self._in_the_way(options[0], timely, number)
        self._left[self._events[number].target].popleft()
        return timely[number]

    def _in_the_way(self, default: SimulatedEvent, timely: dict[int, int], otherwise: int) -> int:
        """Find the option that must happen first, so that the default comes in its order."""
        left = self._left.get(default.target)
        while left:
            number = left[0]
            if number in timely:
                return number
            cause = -self._events[number].order[0] - 1  # steps are counted from 1
            if cause < 0:
                break
            left = self._left[self._events[cause].target]
            if left and left[0] > cause:
                break  # it came about, and waits for something else
        return otherwise


RERUNS: Final = 300
"""Runs that shrinking may take."""

STEPS: Final = 300_000
"""Events that may happen in all of these runs: each run of a livelock has 10,000."""


def same_finding(one: BaseException | None, other: BaseException | None) -> bool:
    """Tell whether two errors are the same finding.

    Args:
        one: An error, or None.
    """
    if isinstance(one, Violation) and isinstance(other, Violation):
        return one.name == other.name
    return type(one) is type(other)


def shrink(
    failing: Run[Any],
    repeat: Callable[[Retracing], Run[Any]],
    run: Callable[[Chooser], Run[Any]],
    steer: Callable[[Chooser, Script], Run[Any]],
    *,
    deadline: float | None = None,
) -> tuple[Run[Any], int]:
    """Find a smaller run that fails in the same way."""
    shrinking = _Shrinking(failing, repeat, run, steer, deadline)
    if not shrinking.attempt(Script()):
        if shrinking.script.faults and not shrinking.attempt(replace(shrinking.script, faults=())):
            shrinking.take_out("faults")
        shrinking.take_out("deviations")
        while shrinking.reorder():
            shrinking.take_out("deviations")
        shrinking.search()
        shrinking.lower_indices()
    return shrinking.best, shrinking.taken


@dataclass(slots=True, eq=False)
class _Shrinking:
    """The smallest failing run so far, and how many runs it took to find it."""

    best: Run[Any]
    repeat: Callable[[Retracing], Run[Any]]
    run: Callable[[Chooser], Run[Any]]
    steer: Callable[[Chooser, Script], Run[Any]]
    deadline: float | None
    taken: int = 0
    steps: int = 0  # in all of them

    @property
    def left(self) -> int:
        """How many runs may still be tried."""
        is_late = self.deadline is not None and perf_counter() >= self.deadline
        return 0 if is_late or self.steps >= STEPS else RERUNS - self.taken

    def attempt(self, script: Script) -> bool:
        """Try a script: at its places, and where these have moved, by the events' identity."""
        if self.left <= 0:
            return False
        self.taken += 1
        run = self.repeat(Retracing(script, "places"))
        if self._accept(run):
            return True
        if not run.misaligned or self.left <= 0:
            return False
        self.taken += 1
        return self._accept(self.repeat(Retracing(script, "guided")))

    def _accept(self, run: Run[Any]) -> bool:
        self.steps += run.steps
        if not same_finding(run.error, self.best.error) or _size(run) >= _size(self.best):
            return False
        self.best = run
        return True

    @property
    def script(self) -> Script:
        return self.best.recorded.script.without_plan()

    def take_out(self, part: Literal["faults", "deviations"]) -> None:
        """Leave out faults or deviations, many at a time first."""
        chunk = max(1, len(getattr(self.script, part)) // 2)
        while self.left > 0:
            script = self.script
            items = getattr(script, part)
            # From the end: late deviations often only follow from an early one.
            for start in range(max(0, len(items) - chunk), -chunk, -chunk):
                kept = items[: max(0, start)] + items[max(0, start) + chunk :]
                if len(kept) < len(items) and self.attempt(replace(script, **{part: kept})):
                    chunk = min(chunk, max(1, len(getattr(self.script, part))))
                    break
            else:
                if not (chunk := chunk // 2):
                    return

    def reorder(self) -> bool:
        """Bring the events nearer to the default order; tell whether that made the run smaller."""
        script = self.script
        if len(script.deviations) < 2 or self.left < 3:  # noqa: PLR2004 - the runs it takes
            return False
        self.taken += 3
        moments: list[Moment] = []
        self.steer(Watching(script, "places", moments.append), script)
        before, events = self.best, [each.options[each.taken] for each in moments]
        for removing in (True, False):
            self._accept(self.steer(Reordering(events, removing=removing), script))
        return self.best is not before

    def search(self) -> None:
        """Try all tapes with one deviation or fault, then two, as far as that would be less."""
        tapes = Deviations(0)
        while self.left > 0 and not tapes.done:
            if (tapes.bound or 0) + 2 > len(self.script.faults) + len(self.script.deviations):
                return  # the tapes that come now are no shorter than the best run
            self.taken += 1
            run = self.run(tapes.propose().chooser)
            tapes.observe(run.recorded)
            # The rest of a level is no shorter, but there may be a fault less in it.
            if self._accept(run) and not self.script.faults:
                return

    def lower_indices(self) -> None:
        """Take earlier options, where the run still fails."""
        for number, deviation in enumerate(self.script.deviations):
            for smaller in range(1, deviation.index):
                deviations = list(self.script.deviations)
                if number >= len(deviations):
                    return
                deviations[number] = replace(deviation, index=smaller, event=0)
                if self.attempt(replace(self.script, deviations=tuple(deviations))):
                    break


def _size(run: Run[Any]) -> tuple[int, bool, int, int, int]:
    script = run.recorded.script.without_plan()
    indices = sum(deviation.index for deviation in script.deviations)
    return len(script.faults), run.recorded.has_delayed, len(script.deviations), run.steps, indices
