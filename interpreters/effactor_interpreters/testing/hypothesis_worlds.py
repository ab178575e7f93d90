"""`worlds()`: simulations for Hypothesis, which searches for schedules and data together.

Hypothesis shrinks each drawn number towards 0, and a schedule of zeros is the default order of
events. So shrinking removes the reorderings that a failure does not need.

This module reads two private attributes of Hypothesis, which can go when it has public equivalents.
Without `BuildContext.is_final`, the failing schedule is not printed. Without `draw_times`,
simulations count against the test's deadline. See `control.py` and `core.py` in
https://github.com/HypothesisWorks/hypothesis
"""

import sys
from collections.abc import Callable, Coroutine, Generator, Iterable, Sequence
from math import fsum
from random import Random
from time import perf_counter
from typing import Any, Final, NamedTuple, overload, override

from hypothesis import control, note
from hypothesis import strategies as st
from hypothesis.errors import HypothesisException, StopTest

from effactor._internal.arguments import Duration, to_seconds
from effactor._internal.context_managers import contextmanager
from effactor._internal.reader.usages import drops_result
from effactor.faults._budget import Faults
from effactor.programs._program import Program
from effactor.programs._structure import require_program
from effactor_interpreters.current_test import (
    Complaint,
    complain_later,
    current_terminal,
    report_warnings,
)
from effactor_interpreters.simulation.choices.conditions import (
    DEFAULT_CONDITIONS,
    JITTER,
    MAX_DELAY,
    Conditions,
    TaskOrder,
)
from effactor_interpreters.simulation.choices.script import Chooser
from effactor_interpreters.simulation.choices.servers import NO_SERVERS
from effactor_interpreters.simulation.events.events import SimulatedEvent
from effactor_interpreters.simulation.events.in_flight import Delivery
from effactor_interpreters.simulation.exploration.announcing import AnalysisLines
from effactor_interpreters.simulation.exploration.explore import failure_of, failure_with_racers
from effactor_interpreters.simulation.exploration.replay import replay_checked
from effactor_interpreters.simulation.exploration.search_loop import schedule_hash, search
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.reports.explain import text_report
from effactor_interpreters.simulation.sandbox.call_sites import call_site
from effactor_interpreters.simulation.sandbox.debugger import DebuggerQuit
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import (
    as_scenario,
    check_count,
    scenario_name,
)
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Scenario, SimulatedRun
from effactor_interpreters.simulation.scenario.simulation import Simulation
from effactor_interpreters.simulation.strategies.pos import Priorities
from effactor_interpreters.testing.session_summary import record_hits, record_schedules

MAX_DRAWS: Final = 2000
"""The maximum number of choices that one run draws from Hypothesis.

We need a maximum because Hypothesis limits the size of an example. The rest of the run uses the
default order of events.
"""

_DEVIATION_ODDS: Final = 8
_FAULT_ODDS: Final = 16
_PRIORITIES: Final = 256


class Numbers:
    """Draws random integers from Hypothesis. After `MAX_DRAWS` draws, it always returns 0."""

    def __init__(self, source: Random) -> None:
        self._draw = source.randrange
        self._left = MAX_DRAWS

    def below(self, limit: int) -> int:
        """Return an integer in `range(limit)`. *limit* must be at least 1."""
        if self._left <= 0:
            return 0
        self._left -= 1
        return self._draw(limit)


STRATEGIES: Final = ("portfolio", "deviations", "pos", "random")
"""The valid values for the `strategy` argument of `worlds()`."""


def chooser_of(strategy: str, numbers: Numbers) -> Chooser:
    """Return the function that picks the next event at each step of a simulated run.

    The strategy "portfolio" selects one of the other strategies at random.
    """
    if strategy == "portfolio":
        strategy = STRATEGIES[1 + numbers.below(len(STRATEGIES) - 1)]
    priorities = Priorities("")
    priorities.uniform = lambda: numbers.below(_PRIORITIES) / _PRIORITIES

    def inner(position: int, options: Sequence[SimulatedEvent]) -> int:
        if strategy == "pos":
            return priorities(position, options)
        # Pick a random option. With the strategy "deviations", bias the choice so that the default
        # event (index 0) wins at least 7 times out of 8.
        width = len(options)
        odds = _DEVIATION_ODDS if strategy == "deviations" else 1
        return max(0, numbers.below(odds * width) - (odds - 1) * width)

    def choose(position: int, options: Sequence[SimulatedEvent]) -> int:
        """Occasionally pick a fault, if one is available. Otherwise, let the strategy pick."""
        # `options` lists the regular events first, and then the faults.
        regular = sum(not event.is_fault for event in options)
        if regular < len(options) and numbers.below(_FAULT_ODDS) == _FAULT_ODDS - 1:
            return regular + numbers.below(len(options) - regular)
        return inner(position, options[:regular]) if regular > 1 else 0

    return choose


SCHEDULES: Final = 10
"""The default number of schedules to try for each Hypothesis example."""

_SEEDS: Final = 1 << 16
_RUNS: Final = "effactor:runs"


class _Examples:
    """What the examples that one call of `worlds()` has made have found together."""

    def __init__(self, line: str) -> None:
        self._line = line
        self._analysis: AnalysisLines | None = None

    def check_faults(self, run: SimulatedRun[Any], *, had_chance: bool) -> None:
        """Fail the test at its end, unless a fault could happen in one of its examples."""
        conditions = run.recorded.conditions
        if not conditions.kinds:
            return
        text = f"worlds() at {self._line}: {run.recorded.error_of_impossible_faults()}"

        def report() -> None:
            __tracebackhide__ = True
            raise AssertionError(text)

        complaint = complain_later(report, key=text)
        if had_chance:
            complaint.cancel()

    def announce(self, scenario: object, failing: SimulatedRun[Any]) -> None:
        """Begin to time the analysis when a failing example ends, unless it catches the error."""

        def on_end_of_example() -> None:
            if self._analysis is None and sys.exception() is failing.error:
                self._analysis = AnalysisLines(scenario, failing, "an example")

        if control.currently_in_test_context():
            control.cleanup(on_end_of_example)

    def on_rerun(self) -> None:
        """Show the progress of shrinking, if the running test has had a failure."""
        if self._analysis is not None and self._analysis.terminal != current_terminal():
            self._analysis = None  # it belongs to an earlier test with the same strategy
        if self._analysis is not None:
            self._analysis.on_rerun()

    def end_analysis(self) -> None:
        self._analysis = None


class _WorldSettings(NamedTuple):
    """The settings with which a `World` chooses its schedules.

    *source* supplies random choices from Hypothesis. If it is None, the world replays the tokens
    that were passed to `World(...)`. *unused* fails the test unless one of its examples runs the
    world. *examples* is shared by all worlds of one strategy.
    """

    source: Random | None = None
    strategy: str = "portfolio"
    schedules: int = 1
    max_steps: int = MAX_STEPS
    conditions: Conditions = DEFAULT_CONDITIONS
    unused: Complaint | None = None
    examples: _Examples | None = None


class World:
    """A simulation whose schedule Hypothesis chooses.

    `worlds()` creates it for `@given`. For `@example`, create it from the tokens that a failure has
    printed: the first run replays the first token, and so on. Further runs use the default order.

    Args:
        tokens: Tokens of its runs, in order.
    """

    def __init__(self, *tokens: str) -> None:
        self._given = tokens
        self._settings = _WorldSettings()
        self._ran: list[str] = []
        self._context: object = None

    # The overloads overlap, because the result type `A` could itself be a coroutine. Type checkers
    # use the first overload that matches.
    @overload
    def run[A](
        self, scenario: Program[A, Any] | Callable[[Simulation], Coroutine[Any, Any, A]]
    ) -> A: ...
    @overload
    def run[A](self, scenario: Callable[[], Coroutine[Any, Any, A]]) -> A: ...
    @overload
    def run[A](self, scenario: Callable[[Simulation], A]) -> A: ...
    def run(self, scenario: Program[Any, Any] | Scenario) -> Any:
        """Run a program or a scenario in a new simulation.

        For the minimal failing example, the schedule is reduced once more, to the fewest deviations
        from the default order. It is printed with its token.

        Args:
            scenario: A program, or a function with `def` or `async def`. If the function has the
                argument `sim`, this is the `Simulation`.

        Returns:
            The result. Exceptions are raised.
        """
        scenario = as_scenario("world.run", scenario)
        if self._settings.unused is not None:
            self._settings.unused.cancel()
        source = self._settings.source
        examples = self._settings.examples
        if examples is not None:
            examples.on_rerun()
        with _outside_the_deadline(), _guarded_example():
            run = self._search(scenario, Numbers(source)) if source else self._replay(scenario)
        record_hits(run.hits)
        report_warnings(run.recorded.warnings, run.recorded.refuted_warnings)
        final = getattr(_build_context(), "is_final", False)
        if run.error is None:
            record_schedules(1)
            self._ran.append(run.token)
            # `sys._getframe` is documented: https://docs.python.org/3/library/sys.html#sys._getframe
            caller = sys._getframe(1)
            if run.value is False and not isinstance(scenario, Program) and drops_result(caller):
                ignored = f"the scenario has returned False, and {call_site()} ignores that"
                report_warnings([f'{ignored}; write "assert" in place of its "return"'])
            if final:
                note(f"\n{scenario_name(scenario)}: no failure in the schedule of {run.token}\n")
            return run.value
        error = run.error
        if isinstance(error, StopTest | HypothesisException):
            # Hypothesis uses these exceptions for control flow, for example in `assume`.
            raise error
        trials = self._trials(scenario).with_step_budget(run)
        if examples is not None and not final:
            examples.announce(scenario, run)
        if examples is not None and final:
            trials.budget.on_rerun = examples.on_rerun
            # The other half of the budget is for finding the cause.
            with trials.budget.share(0.5), _guarded_example():
                run = trials.shrink_failure(run, run.seed).run
            error = error if run.error is None else run.error
        self._ran.append(run.token)
        if final:
            with _outside_the_deadline(), _guarded_example():
                note(f"\n{self._failure_report(trials, run)}\n")
            if examples is not None:
                examples.end_analysis()
        raise error

    def run_all[A](self, programs: Iterable[Program[A, Any]]) -> list[A]:
        """Run programs concurrently in a new simulation, until all have ended.

        Args:
            programs: The programs.

        Returns:
            Their results, in the order of the programs. If programs failed, the first failure in
            that order is raised.
        """
        listed = [
            require_program("world.run_all", f"programs[{index}]", program)
            for index, program in enumerate(programs)
        ]

        def run_all(sim: Simulation) -> list[A]:
            return sim.run_all(listed)

        return self.run(run_all)

    def _trials(self, scenario: Any, seed: int = 0) -> Trials:
        return Trials(scenario, seed, self._settings.max_steps, self._settings.conditions)

    def _replay(self, scenario: Any) -> SimulatedRun[Any]:
        context = _build_context()
        if context is not self._context:
            # Hypothesis has started a new execution of the example, so replay the given tokens from
            # the beginning.
            self._context = context
            self._ran = []
        if len(self._ran) < len(self._given):
            token = self._given[len(self._ran)]
            return replay_checked(scenario, token, "strict", MAX_STEPS, NO_SERVERS, is_warm=False)
        return self._trials(scenario).in_default_order()

    def _search(self, scenario: Any, numbers: Numbers) -> SimulatedRun[Any]:
        """Return a failing run, or else the first run. Call this within `guarded()`."""
        trials = self._trials(scenario, numbers.below(_SEEDS))
        first = trials.run_once(chooser_of(self._settings.strategy, numbers), 0)
        examples = self._settings.examples
        assert examples is not None
        examples.check_faults(first, had_chance=first.recorded.had_chance_of_fault)
        if first.error is not None:
            return first
        # Try more schedules, for which Hypothesis draws only the seed. This helps shrinking:
        # smaller data may fail only under a different schedule, and Hypothesis is bad at
        # changing the data and the schedule together.
        plan = trials.plan("portfolio")
        found = search(plan, trials, self._settings.schedules - 1)
        examples.check_faults(first, had_chance=found.had_chance_of_fault)
        record_hits(found.hits)
        report_warnings(found.warnings, found.warnings.refuted)
        if found.failing is not None:
            return found.failing
        record_schedules(len(found.seen - {schedule_hash(first)}))  # `run` counts the first one
        return first

    def _failure_report(self, trials: Trials, run: SimulatedRun[Any]) -> str:
        # When replaying a token, skip the analysis that reruns the scenario. The user may be in a
        # debugger, and expects a single run.
        if self._settings.source is None:
            failure = failure_of(run, trials.scenario)
        else:
            failure = failure_with_racers(run, trials)
        tokens = ", ".join(repr(token) for token in self._ran)
        example = f"  replay:  @example(..., world=World({tokens}))"
        # Leave the exception out of the text, because Hypothesis prints it.
        story = text_report(failure, origin="shrunk").story
        return f"{story}\n{example}"

    @override
    def __repr__(self) -> str:
        if self._settings.source is None:
            return f"World({', '.join(repr(token) for token in self._given)})"
        return "<World chosen by Hypothesis>"


@contextmanager
def _guarded_example() -> Generator[None]:
    """Like `guarded()`, but raise a `KeyboardInterrupt` if the user quits the debugger.

    Hypothesis would take the debugger's own exception for a failure, and shrink the example.
    """
    with guarded():
        try:
            yield
        except DebuggerQuit as raised:
            interrupt = raised
        else:
            return
    raise interrupt


def _build_context() -> object:
    return control.current_build_context() if control.currently_in_test_context() else None


@contextmanager
def _outside_the_deadline() -> Generator[None]:
    """Exclude the time spent in this block from Hypothesis's deadline.

    The deadline is meant for the test's own code, not for simulating many schedules on a machine
    that may be busy. Hypothesis does not count the time spent drawing data, so we record the
    block's duration as drawing time.
    """
    data = getattr(_build_context(), "data", None)
    times: dict[str, float] = getattr(data, "draw_times", {})
    drawn = fsum(times.values())
    began = perf_counter()
    try:
        yield
    finally:
        drawn = fsum(times.values()) - drawn
        times[_RUNS] = times.get(_RUNS, 0.0) + perf_counter() - began - drawn


def worlds(
    *,
    schedules: int = SCHEDULES,
    strategy: str = "portfolio",
    faults: Faults | None = None,
    delivery: Delivery = "local",
    order: TaskOrder = "any",
    max_delay: Duration = MAX_DELAY,
    max_steps: int = MAX_STEPS,
) -> st.SearchStrategy[World]:
    """Return a Hypothesis strategy for simulations, for `@given`.

    Hypothesis makes all choices in the simulation. So it searches for schedules as it does for
    data, reduces both together, stores them in its database, and reproduces them with
    `@reproduce_failure`. Under pytest, a test fails if none of its examples runs the world.

    Args:
        schedules: Number of schedules for each run, at least 1. Hypothesis chooses the first one.
            The others are the first schedules of `explore`, with a seed that Hypothesis draws.
        strategy: How to choose schedules: `"random"` makes each choice at random, `"deviations"`
            rarely leaves the default order, `"pos"` gives random priorities to events, and
            `"portfolio"` uses one of these for each run.
        faults: The faults to inject. Under pytest, the test fails if none of them can happen in any
            example.
        delivery: The order of messages, see `explore`.
        order: The order of ready tasks and callbacks: `"any"`, or exactly that of `"asyncio"`.
        max_delay: The limit on the total delay of sleeps, packets, messages and replies, in
            seconds. See `explore`.
        max_steps: Number of steps after which a run continues in production's order. If it has
            not ended after as many steps again, it is a livelock.

    Returns:
        A strategy for `World`.

    Raises:
        ValueError: If an argument is out of range.
    """
    check_count("worlds", "schedules", schedules)
    check_count("worlds", "max_steps", max_steps)
    if strategy not in STRATEGIES:
        known = ", ".join(STRATEGIES)
        raise ValueError(
            f"worlds: strategy must be one of {known}, got {strategy!r}; the other strategies of "
            "explore cannot be combined with Hypothesis"
        )
    max_delay = to_seconds(max_delay)
    given = Conditions(delivery, faults, JITTER, order, max_delay)
    conditions = given.checked("worlds")

    line = call_site()
    examples = _Examples(line)

    def report_unused() -> None:
        __tracebackhide__ = True
        raise AssertionError(
            f"the test never runs the world of worlds() at {line}, so it has tried no schedule; "
            "write world.run(scenario)"
        )

    @st.composite
    def drawn(draw: st.DrawFn) -> World:
        with guarded():
            # The first `guarded()` is slow, because it looks for everything that it must patch. Pay
            # that cost while drawing, so that the first example does not exceed Hypothesis's
            # deadline.
            source = draw(st.randoms(use_true_random=False))
        unused = complain_later(report_unused, key=line)
        world = World()
        world._settings = _WorldSettings(
            source, strategy, schedules, max_steps, conditions, unused, examples
        )
        return world

    return drawn()
