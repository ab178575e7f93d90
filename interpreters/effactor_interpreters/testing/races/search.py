"""`RaceSearch`: run each serial order, and then search for an outcome that none of them has.

Invariant: a finding is reported only if it stands after further serial runs. Two runs can agree by
chance, as when a database's clock counts seconds, and a rate limiter can begin to refuse later.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise, permutations
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from effactor_interpreters.simulation.choices.script import FollowingChoices, default
from effactor_interpreters.simulation.errors import NotComparable
from effactor_interpreters.simulation.exploration.search_loop import SearchOutcome, search
from effactor_interpreters.simulation.exploration.trials import Trials, without_gc
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Run, Setup
from effactor_interpreters.testing.races.errors import RaceFound
from effactor_interpreters.testing.races.outcomes import Outcome
from effactor_interpreters.testing.races.serial_outcomes import SerialOutcomes, check_restored
from effactor_interpreters.testing.races.statement_orders import StatementOrders

if TYPE_CHECKING:
    from effactor_interpreters.simulation.choices.conditions import Conditions
    from effactor_interpreters.simulation.scenario.simulation import Simulation
    from effactor_interpreters.simulation.strategies.strategy import Strategy
    from effactor_interpreters.testing.races.scenario import RaceScenario

Order: TypeAlias = tuple[int, ...]

CONFIRMATIONS: Final = 3
"""So many more times each serial order runs before a finding is believed."""


class SerialRunFailed(Exception):
    """The operations cannot be raced. The error of *run* says why."""

    def __init__(self, run: Run[Any]) -> None:
        super().__init__()
        self.run: Run[Any] = run


class RaceSearch:
    """The search for one race. Use it within `guarded()`.

    Args:
        audited_share: The share of the schedules that run twice.

    Attributes:
        trials: Runs the operations at once. Such a run raises `RaceFound`.
        serial: What the serial runs have shown, after `learn`.
        orders: The serial orders, in the order in which they run.
        listed: The findings that fail no run, by their texts.
        counts: In how many runs each of them was made.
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
        self._runs: dict[Order, list[Run[list[Outcome]]]] = {}
        self._failing_kinds = {"data", "error"}

        def explore_races(sim: Simulation) -> None:
            self._judge(scenario.run(sim, [everyone], 0)[-1])

        at_once = as_scenario("explore_races", explore_races)
        self.trials: Trials = Trials(at_once, seed, MAX_STEPS, conditions, audited_share)

    def _judge(self, outcome: Outcome) -> None:
        race = self.serial.race_in(outcome)
        if race is None:
            return
        if race.kind in self._failing_kinds:
            raise race
        self.listed.setdefault(str(race), race)
        self.counts[str(race)] += 1

    # ------------------------------------------------------------ one after the other

    def run_in_order(self, order: Order, variant: int) -> Run[list[Outcome]]:
        """Run one serial order, without learning from it."""

        def explore_races(sim: Simulation) -> list[Outcome]:
            return self._scenario.run(sim, [[index] for index in order], variant)

        trials = self.trials
        setup = Setup(explore_races, trials.seed + variant, trials.max_steps, trials.conditions)
        with without_gc():
            return setup.run(default)

    def learn(self, times: int = 2) -> None:
        """Run each serial order so many more times.

        Raises:
            SerialRunFailed: If such a run fails, or if the runs are not comparable.
        """
        outcomes: list[Outcome] = []
        for _ in range(times):
            for order in self.orders:
                runs = self._runs.setdefault(order, [])
                run = self.run_in_order(order, len(runs))
                if run.error is not None:
                    raise SerialRunFailed(run)
                runs.append(run)
                assert run.value is not None
                outcomes.append(run.value[-1])
        variants = [
            beginning
            for runs in self._runs.values()
            for beginning in zip(*(run.value or () for run in runs), strict=True)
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
        """Make the strategy, after `learn`."""
        runs = [each[-1] for each in self._runs.values()]
        tables = {name for run in runs for outcome in run.value or () for name in outcome.after}
        return StatementOrders(
            [run.trace for run in runs], tables, are_alike=self._scenario.are_alike
        )

    # ------------------------------------------------------------ at once

    def search(
        self, plans: Sequence[Strategy], schedules: int, deadline: float | None
    ) -> SearchOutcome:
        """Run what some strategies propose, until a race of the kind `data` is found.

        Returns:
            What was found; a race of the kind `error` only if there is no worse one.

        Raises:
            SerialRunFailed: If the serial runs turn out not to be comparable.
        """
        runs = 0
        found = SearchOutcome()
        with_error: SearchOutcome | None = None
        for plan in plans:
            while runs < schedules and not plan.done:
                found = search(plan, self.trials, schedules - runs, deadline)
                runs += found.runs
                error = None if found.failing is None else found.failing.error
                if found.failing is None:
                    break
                if not isinstance(error, RaceFound):
                    return replace(found, runs=runs)
                if not self._is_confirmed(found):
                    found = replace(found, failing=None)
                elif error.kind == "data":
                    self._failing_kinds = {"data"}  # so that shrinking keeps the kind
                    return replace(found, runs=runs)
                else:
                    with_error = replace(found, runs=runs)
                    self._failing_kinds = {"data"}
        if with_error is not None:
            self._failing_kinds = {"error"}
            return with_error
        if self.listed:
            self.learn(1)  # a rate limiter may have refused all later runs
        return replace(found, runs=runs)

    def _is_confirmed(self, found: SearchOutcome) -> bool:
        failing = found.failing
        assert failing is not None
        assert isinstance(failing.error, RaceFound)
        self.learn(CONFIRMATIONS)
        chooser = FollowingChoices(failing.recorded.tape_deviations, strict=False)
        with without_gc():
            again = self.trials.once(chooser, found.draw).error
        return isinstance(again, RaceFound) and again.kind == failing.error.kind
