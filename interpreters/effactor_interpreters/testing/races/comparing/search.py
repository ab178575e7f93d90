"""`RaceSearch`: search for a concurrent outcome that no sequential order of operations has.

Invariant: a finding is reported only if more serial runs confirm it. Two runs can agree by chance,
as when a database's clock has a resolution of one second. Also, a rate limiter may only start to
refuse requests in later runs.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise, permutations
from typing import TYPE_CHECKING, Any, Final

from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import FollowingChoices, default
from effactor_interpreters.simulation.errors import NotComparable
from effactor_interpreters.simulation.exploration.search_loop import SearchOutcome, search
from effactor_interpreters.simulation.exploration.trials import Trials, without_gc
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Setup, SimulatedRun
from effactor_interpreters.simulation.scenario.simulation import Simulation
from effactor_interpreters.simulation.strategies.strategy import Strategy
from effactor_interpreters.testing.races.comparing.errors import RaceFound
from effactor_interpreters.testing.races.comparing.outcomes import Outcome
from effactor_interpreters.testing.races.comparing.serial_outcomes import (
    SerialOutcomes,
    check_restored,
)
from effactor_interpreters.testing.races.comparing.statement_orders import StatementOrders

if TYPE_CHECKING:
    from effactor_interpreters.testing.races.comparing.scenario import RaceScenario

type Order = tuple[int, ...]

CONFIRMATIONS: Final = 3
"""How many extra times each serial order runs to confirm a finding."""


class SerialRunFailed(Exception):
    """The sequential runs failed or were inconsistent. `run.error` gives the reason."""

    def __init__(self, run: SimulatedRun[Any]) -> None:
        super().__init__()
        self.run: SimulatedRun[Any] = run


class RaceSearch:
    """Searches for a race between some operations. Use it within `guarded()`.

    Args:
        audited_share: The fraction of schedules that run twice, to check for determinism.

    Attributes:
        trials: Runs the operations concurrently. A run raises `RaceFound` if it shows a race.
        serial: The outcomes of the serial runs. Set by `run_serial_orders`.
        orders: The permutations in which the operations run sequentially.
        listed: The findings that do not fail a run, keyed by their message.
        counts: How many runs showed each finding in `listed`.
    """

    def __init__(
        self,
        scenario: RaceScenario,
        conditions: Conditions,
        seed: int,
        audited_share: float,
    ) -> None:
        everyone = tuple(range(scenario.count))
        self.orders: list[Order] = [everyone] if scenario.are_alike else [*permutations(everyone)]
        self.listed: dict[str, RaceFound] = {}
        self.counts: Counter[str] = Counter()
        self._scenario = scenario
        self._runs: dict[Order, list[SimulatedRun[list[Outcome]]]] = {}
        self._failing_kinds = {"data", "error", "response"}

        def explore_races(sim: Simulation) -> None:
            self._check_outcome(scenario.run(sim, [everyone], 0)[-1])

        concurrent = as_scenario("explore_races", explore_races)
        self.trials: Trials = Trials(concurrent, seed, MAX_STEPS, conditions, audited_share)

    def _check_outcome(self, outcome: Outcome) -> None:
        race = self.serial.race_in(outcome)
        if race is None:
            return
        # Functions often wrap requests, whose answers may differ for harmless reasons, as when two
        # of them delete one row. The result of a program is what its caller relies on.
        is_tolerated = race.kind == "response" and not self._scenario.has_program
        if race.kind in self._failing_kinds and not is_tolerated:
            raise race
        self.listed.setdefault(str(race), race)
        self.counts[str(race)] += 1

    # ------------------------------------------------------------ sequential runs

    def run_in_order(self, order: Order, variant: int) -> SimulatedRun[list[Outcome]]:
        """Run the operations sequentially in *order*, without saving the outcome for comparison."""

        def explore_races(sim: Simulation) -> list[Outcome]:
            return self._scenario.run(sim, [[index] for index in order], variant)

        trials = self.trials
        setup = Setup(explore_races, trials.seed + variant, trials.max_steps, trials.conditions)
        with without_gc():
            return setup.run(default)

    def run_serial_orders(self, times: int = 2) -> None:
        """Run each serial order *times* more times, and update `self.serial` with the outcomes.

        Raises:
            SerialRunFailed: If a run fails, or if the runs are not comparable.
        """
        outcomes: list[Outcome] = []
        for _ in range(times):
            for order in self.orders:
                runs = self._runs.setdefault(order, [])
                run = self.run_in_order(order, len(runs))
                if run.error is not None:
                    raise SerialRunFailed(run)
                runs.append(run)
                outcomes.append(run.value[-1])
        variants = [
            beginning
            for runs in self._runs.values()
            for beginning in zip(*(run.value for run in runs), strict=True)
        ]
        try:
            for earlier, later in pairwise(outcomes):
                check_restored(earlier, later)
            self.serial: SerialOutcomes = SerialOutcomes(
                variants, are_alike=self._scenario.are_alike
            )
        except NotComparable as error:
            run = self._runs[self.orders[0]][-1]
            run.error = error
            raise SerialRunFailed(run) from None

    def statement_orders(self) -> StatementOrders:
        """Create the strategy that reorders SQL statements. Call `run_serial_orders` first."""
        runs = [each[-1] for each in self._runs.values()]
        tables = {name for run in runs for outcome in run.value for name in outcome.after}
        return StatementOrders(
            [run.recorded.trace for run in runs], tables, are_alike=self._scenario.are_alike
        )

    # ------------------------------------------------------------ concurrent runs

    def search(
        self, plans: Sequence[Strategy], schedules: int, deadline: float | None
    ) -> SearchOutcome:
        """Try the schedules that *plans* propose, and stop at the first race that corrupts data.

        Returns:
            The search result. A race that only causes an error or wrong results is returned if no
            race corrupts data.

        Raises:
            SerialRunFailed: If the serial runs turn out not to be comparable.
        """
        runs = 0
        found = SearchOutcome()
        lesser: SearchOutcome | None = None
        lesser_kind = ""
        for plan in plans:
            while runs < schedules and not plan.done:
                earlier = found.warnings
                found = search(plan, self.trials, schedules - runs, deadline)
                found.warnings.add(earlier, earlier.refuted)
                runs += found.runs
                error = None if found.failing is None else found.failing.error
                if found.failing is None:
                    break
                if not isinstance(error, RaceFound):
                    return replace(found, runs=runs)
                if not self._is_confirmed(found):
                    found = replace(found, failing=None)
                elif error.kind == "data":
                    # From now on, only wrong data fails a run. Otherwise shrinking could turn this
                    # race into a less serious kind.
                    self._failing_kinds = {"data"}
                    return replace(found, runs=runs)
                else:
                    lesser = replace(found, runs=runs)
                    lesser_kind = error.kind
                    self._failing_kinds = {"data"}
        if lesser is not None:
            self._failing_kinds = {lesser_kind}
            return lesser
        if self.listed:
            # Check that serial runs still behave the same. A rate limiter may have started to
            # reject all requests, which would make the search meaningless.
            self.run_serial_orders(1)
        return replace(found, runs=runs)

    def _is_confirmed(self, found: SearchOutcome) -> bool:
        failing = found.failing
        assert failing is not None
        assert isinstance(failing.error, RaceFound)
        self.run_serial_orders(CONFIRMATIONS)
        chooser = FollowingChoices(failing.recorded.logged_deviations, strict=False)
        with without_gc():
            again = self.trials.run_once(chooser, found.draw).error
        return isinstance(again, RaceFound) and again.kind == failing.error.kind
