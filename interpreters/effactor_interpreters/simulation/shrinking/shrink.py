"""Shrink a failing run: to the fewest faults, then deviations, then steps.

Delta debugging (Zeller, Hildebrandt, "Simplifying and Isolating Failure-Inducing Input",
2002) over faults and deviations; what is taken out is replaced by the default, never by a
random choice. Then the events are brought nearer to the default order (`reorder`), after which
more may be left out. The runs that are left in the budget go into a search through all tapes with
fewer deviations.
"""

from __future__ import annotations

from dataclasses import replace
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from effactor.errors import Violation
from effactor_interpreters.simulation.choices.script import Script
from effactor_interpreters.simulation.choices.script_chooser import Retracing
from effactor_interpreters.simulation.shrinking.reorder import Noting, Reordering
from effactor_interpreters.simulation.strategies.systematic import Deviations

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor_interpreters.simulation.choices.script import Mode
    from effactor_interpreters.simulation.choices.tape import Chooser
    from effactor_interpreters.simulation.scenario.run import Run

RERUNS: Final = 300
"""Runs that shrinking may take."""

STEPS: Final = 300_000
"""Events that may happen in all of these runs: each run of a livelock has 10,000."""


def same_finding(one: BaseException | None, other: BaseException | None) -> bool:
    """Tell whether two errors are the same finding.

    Args:
        one: An error, or None.
    """
    if type(one) is not type(other):
        return False
    if isinstance(one, Violation) and isinstance(other, Violation):
        return one.name == other.name
    return True


def shrink(
    failing: Run[Any],
    repeat: Callable[[Script, Mode], Run[Any]],
    run: Callable[[Chooser], Run[Any]],
    steer: Callable[[Chooser, Script], Run[Any]],
    *,
    budget: int = RERUNS,
    deadline: float | None = None,
) -> tuple[Run[Any], int]:
    """Find a smaller run that fails in the same way."""
    shrinking = _Shrinking(failing, repeat, run, steer, budget, deadline)
    if not shrinking.attempt(Script()):
        shrinking.take_out_faults()
        shrinking.take_out_deviations()
        while shrinking.reorder():
            shrinking.take_out_deviations()
        shrinking.search()
        shrinking.lower_indices()
    return shrinking.best, shrinking.taken


class _Shrinking:
    """The smallest failing run so far, and how many runs it took to find it."""

    def __init__(
        self,
        failing: Run[Any],
        repeat: Callable[[Script, Mode], Run[Any]],
        run: Callable[[Chooser], Run[Any]],
        steer: Callable[[Chooser, Script], Run[Any]],
        budget: int,
        deadline: float | None,
    ) -> None:
        self.best = failing
        self._repeat = repeat
        self._run = run
        self._steer = steer
        self.taken: int = 0
        self._steps = 0  # in all of them
        self._budget = budget
        self._deadline = deadline

    @property
    def left(self) -> int:
        """How many runs may still be tried."""
        is_late = self._deadline is not None and perf_counter() >= self._deadline
        return 0 if is_late or self._steps >= STEPS else self._budget - self.taken

    def attempt(self, script: Script) -> bool:
        """Try a script: at its places, and where these have moved, by the events' identity."""
        if self.left <= 0:
            return False
        self.taken += 1
        run = self._repeat(script, "places")
        if self._accept(run):
            return True
        if not run.misaligned or self.left <= 0:
            return False
        self.taken += 1
        return self._accept(self._repeat(script, "guided"))

    def _accept(self, run: Run[Any]) -> bool:
        self._steps += run.steps
        if not same_finding(run.error, self.best.error) or _size(run) >= _size(self.best):
            return False
        self.best = run
        return True

    @property
    def _script(self) -> Script:
        return self.best.recorded.script.without_plan()

    def take_out_faults(self) -> None:
        """Leave out all faults, or one after another."""
        if not self._script.faults or self.attempt(replace(self._script, faults=())):
            return
        self._take_out(lambda script: script.faults, lambda s, kept: replace(s, faults=kept))

    def take_out_deviations(self) -> None:
        """Leave out deviations, many at a time first."""
        self._take_out(
            lambda script: script.deviations, lambda s, kept: replace(s, deviations=kept)
        )

    def _take_out(
        self,
        items_of: Callable[[Script], Sequence[Any]],
        with_items: Callable[[Script, tuple[Any, ...]], Script],
    ) -> None:
        chunk = max(1, len(items_of(self._script)) // 2)
        while self.left > 0:
            script = self._script
            items = tuple(items_of(script))
            removed = False
            # From the end: late deviations often only follow from an early one.
            for start in range(max(0, len(items) - chunk), -chunk, -chunk):
                kept = items[: max(0, start)] + items[max(0, start) + chunk :]
                if len(kept) < len(items) and self.attempt(with_items(script, kept)):
                    removed = True
                    break
            if removed:
                chunk = min(chunk, max(1, len(items_of(self._script))))
            elif chunk > 1:
                chunk //= 2
            else:
                break

    def reorder(self) -> bool:
        """Bring the events nearer to the default order; tell whether that made the run smaller."""
        script = self._script
        if len(script.deviations) < 2 or self.left < 3:  # noqa: PLR2004 - the runs it takes
            return False
        self.taken += 3
        noting = Noting(Retracing(script, "places"))
        self._steer(noting, script)
        before = self.best
        for removing in (True, False):
            self._accept(self._steer(Reordering(noting.events, removing=removing), script))
        return self.best is not before

    def search(self) -> None:
        """Try all tapes with one deviation or fault, then two, as far as that would be less."""
        tapes = Deviations(0)
        while self.left > 0 and not tapes.done:
            if (tapes.bound or 0) + 2 > sum(_size(self.best)[:2]):
                return  # the tapes that come now are no shorter than the best run
            self.taken += 1
            run = self._run(tapes.propose().chooser)
            tapes.observe(run.recorded)
            # The rest of a level is no shorter, but there may be a fault less in it.
            if self._accept(run) and not self._script.faults:
                return

    def lower_indices(self) -> None:
        """Take earlier options, where the run still fails."""
        for number, deviation in enumerate(self._script.deviations):
            for smaller in range(1, deviation.index):
                deviations = list(self._script.deviations)
                if number >= len(deviations):
                    return
                deviations[number] = replace(deviation, index=smaller, event=0)
                if self.attempt(replace(self._script, deviations=tuple(deviations))):
                    break


def _size(run: Run[Any]) -> tuple[int, int, int, int]:
    script = run.recorded.script.without_plan()
    indices = sum(deviation.index for deviation in script.deviations)
    return len(script.faults), len(script.deviations), run.steps, indices
