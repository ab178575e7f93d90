"""`Trials`: run, repeat, audit and shrink the schedules of one exploration, all in the same way."""

from __future__ import annotations

from dataclasses import dataclass
from time import perf_counter
from typing import TYPE_CHECKING, Any

from effactor.errors import Livelock
from effactor_interpreters.simulation.choices.conditions import CALM, Conditions
from effactor_interpreters.simulation.choices.tape import Following
from effactor_interpreters.simulation.exploration.audit import difference, is_due
from effactor_interpreters.simulation.exploration.search import without_gc
from effactor_interpreters.simulation.reports.conflicts import conflict_of
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.run import Run, repeat, run_once, sampled
from effactor_interpreters.simulation.shrinking.nearest_pass import contrast
from effactor_interpreters.simulation.shrinking.shrink import shrink
from effactor_interpreters.simulation.shrinking.slice import relevant

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.errors import NonDeterminism
    from effactor.programs._program import Program
    from effactor_interpreters.simulation.choices.script import Mode, Script
    from effactor_interpreters.simulation.choices.tape import Chooser
    from effactor_interpreters.simulation.choices.token import TimeMode
    from effactor_interpreters.simulation.scenario.simulation import Simulation


@dataclass(frozen=True, slots=True)
class Trials:
    """How the schedules of one exploration are run; can be sent to other processes.

    Attributes:
        scenario: The scenario.
        seed: Seed of the programs' own randomness; each schedule adds its draw.
        time: When timers may fire.
        max_steps: Steps after which a run is a livelock.
        conditions: The network, and what may go wrong.
        share: Share of the runs that are run a second time.
    """

    scenario: Program[Any, Any] | Callable[[Simulation], Any]
    seed: int
    time: TimeMode
    max_steps: int
    conditions: Conditions = CALM
    share: float = 0.0

    def once(self, chooser: Chooser, draw: int) -> Run[Any]:
        """Run one schedule, within `guarded()`."""
        if getattr(chooser, "draws", False):
            chooser = sampled(chooser, self.conditions, f"{self.seed}:{draw}")
        return run_once(
            self.scenario,
            chooser,
            seed=self.seed + draw,
            time=self.time,
            max_steps=self.max_steps,
            conditions=self.conditions,
        )

    def repeated(self, choices: dict[int, int], draw: int) -> Run[Any]:
        """Run the schedule that another process has run."""
        with guarded():
            return self.once(Following(choices, strict=True), draw)

    def audited(self, number: int, run: Run[Any], draw: int) -> NonDeterminism | None:
        """Run a schedule a second time, if it is one that is to be audited.

        Args:
            number: The schedule's number, from 1.

        Returns:
            What was different; None if nothing was.
        """
        return self._compared(run, draw) if is_due(self.share, number) else None

    def difference(self, run: Run[Any], draw: int) -> NonDeterminism | None:
        """Run a schedule a second time.

        Returns:
            What was different; None if nothing was.
        """
        with guarded():
            return self._compared(run, draw)

    def _compared(self, run: Run[Any], draw: int) -> NonDeterminism | None:
        chooser = Following(run.recorded.tape_deviations, strict=True)
        return difference(run, lambda: self._as_it_was(run, draw, self.scenario, chooser))

    def _as_it_was(self, earlier: Run[Any], draw: int, scenario: Any, chooser: Chooser) -> Run[Any]:
        """Run a scenario under the conditions of an earlier run, and with its faults."""
        repeats = earlier.recorded.repeats
        return run_once(
            scenario,
            chooser,
            seed=self.seed + draw,
            time=self.time,
            max_steps=self.max_steps,
            conditions=self.conditions.without_choice() if repeats else self.conditions,
            script=earlier.recorded.script.without_plan() if repeats else None,
            mode="places",
        )

    def shrunk(
        self, failing: Run[Any], draw: int, deadline: float | None = None
    ) -> tuple[Run[Any], int, tuple[int, ...], tuple[tuple[str, ...], str], str]:
        """Shrink a failing run, and find out what the failure depends on.

        Returns:
            The smallest run found that fails in the same way; how many runs it took to find
            it; the numbers of the records that the failure depends on; what is different in
            the nearest run that passes, with its token; and the conflict that made it fail, if
            that is known.
        """

        def again(script: Script, mode: Mode) -> Run[Any]:
            return repeat(
                self.scenario,
                script,
                mode,
                seed=self.seed + draw,
                time=self.time,
                max_steps=self.max_steps,
                conditions=self.conditions.without_choice(),
            )

        def steer(chooser: Chooser, script: Script) -> Run[Any]:
            run = run_once(
                self.scenario,
                chooser,
                seed=self.seed + draw,
                time=self.time,
                max_steps=self.max_steps,
                conditions=self.conditions.without_choice(),
                script=script,
                mode="places",
            )
            run.recorded.repeats = True
            return run

        with guarded(), without_gc():
            best, reruns = shrink(
                failing,
                again,
                lambda chooser: self.once(chooser, draw),
                steer,
                deadline=deadline,
            )
            flaw = self._compared(best, draw) if self.share else None
            if flaw is not None and best.error is not None:
                best.error.add_note(f"Some runs of this schedule do not fail like this: {flaw}")

            def watched(scenario: Any, chooser: Chooser) -> Run[Any]:
                return self._as_it_was(best, draw, scenario, chooser)

            needed = relevant(best, self.scenario, watched)
            if best.recorded.script.faults:
                went_wrong = (r.step for r in best.trace if r.kind in {"crash", "fault"})
                needed = tuple(sorted({*needed, *went_wrong}))

            def neighbour(deviations: dict[int, int], script: Script) -> Run[Any]:
                chooser = Following(deviations, strict=False)
                if best.recorded.repeats:
                    return steer(chooser, script)
                return watched(self.scenario, chooser)

            passing = contrast(best, neighbour, deadline=deadline)
            conflict = ""
            in_time = deadline is None or perf_counter() < deadline
            if in_time and not isinstance(best.error, Livelock):  # whose runs are long
                conflict = conflict_of(best, lambda chooser: watched(self.scenario, chooser))
        return best, reruns, needed, passing, conflict
