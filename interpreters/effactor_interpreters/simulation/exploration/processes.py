"""`search_in_processes`: share the schedules of one search among forked processes.

This process makes the first run, which fills the caches, and then forks its helpers. Each helper
has a strategy with a seed of its own, and sends the statistics of each run. The processes take
turns in one numbering of the schedules, and we count the runs in that order. A helper may be ahead
of the count, but what it has found does not exist for the verdict until its turn has come.

A failing run cannot be sent, because its exception and its trace may hold any object. So a helper
sends only the run's choices. We end all helpers, and repeat that run here, where it is analyzed.

Invariants:

* The verdict does not depend on which process is quicker, unless a time limit ends the search.
* A failure that cannot be repeated here is `NonDeterminism`, and never a pass.
* Only the strategy of this process says which schedules have all been tried.

Rejected: one strategy that proposes for all processes. It learns from each run before it proposes
the next, so the processes would wait for each other.
"""

import os
import warnings
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from itertools import cycle
from typing import Final, NamedTuple, override

from effactor._internal.annotated_text import plain_text
from effactor._internal.quoting import quoted
from effactor.programs._names import format_value
from effactor_interpreters.current_test import UnusedFake
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import FollowingChoices
from effactor_interpreters.simulation.errors import EscapedEffect, NonDeterminism
from effactor_interpreters.simulation.exploration.helper_process import HelperProcess
from effactor_interpreters.simulation.exploration.search_loop import (
    FailedRun,
    RunStatistics,
    ScheduleRunner,
    SearchOutcome,
)
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.scenario.arguments import check_count
from effactor_interpreters.simulation.strategies.strategy import Strategy

MAX_PROCESSES: Final = 256
"""A larger number is probably meant for `schedules`, and would exhaust the machine."""

_SEED_DISTANCE: Final = 1 << 40
"""The distance between the seeds of two processes. Each run adds its number to the seed."""

_SHARED_STATE: Final = (
    "the processes of the search share a file, or a run depends on earlier runs; let each run "
    "create its own files and state, or use one process"
)


def check_processes(where: str, processes: int, conditions: Conditions) -> None:
    """Raise `ValueError` unless a search under *conditions* can use this many processes."""
    check_count(where, "processes", processes)
    if processes > MAX_PROCESSES:
        raise ValueError(
            f"{where}: processes must be at most {MAX_PROCESSES}, got {quoted(processes)}"
        )
    if processes > 1 and (reason := why_one_process(conditions)):
        raise ValueError(f"{where}: processes must be 1, got {processes}, because {reason}")


def why_one_process(conditions: Conditions) -> str:
    """Return why a search under *conditions* cannot use several processes, or else ""."""
    if conditions.servers:
        return "with servers or reset, simultaneous runs would change each other's data"
    return "" if hasattr(os, "fork") else "this system has no os.fork"


def search_in_processes(
    plan: Strategy,
    trials: Trials,
    schedules: int,
    deadline: float | None,
    *,
    processes: int,
    progress: Callable[[int, int], object] | None,
) -> SearchOutcome:
    """Like `search`, in up to this many *processes*.

    Raises:
        ChildProcessError: If a process cannot be started, or is lost.
    """
    with ExitStack() as ending:
        runner = _SharingRunner(plan, trials, schedules, processes, ending)
        found = runner.search(schedules, deadline, progress)
        found.processes += len(runner.helpers)
        if found.failing is None:
            for helper in runner.helpers:
                helper.check_alive()
        return found


class _Failure(NamedTuple):
    """What we need of a `FailedRun` to repeat it in another process.

    Attributes:
        error: The run's error in words.
    """

    deviations: dict[int, int]
    draw: int
    error: str
    unstable: NonDeterminism | None

    @staticmethod
    def of(failed: FailedRun) -> _Failure:
        unstable = failed.unstable
        assert not isinstance(unstable, EscapedEffect)  # only the first run is watched for clocks
        if unstable is not None:
            texts = unstable.expected, unstable.found, unstable.where, unstable.likely
            unstable = NonDeterminism(*map(plain_text, texts))
        deviations = failed.run.recorded.logged_deviations
        return _Failure(deviations, failed.draw, format_value(failed.run.error), unstable)


class _PythonWarning(NamedTuple):
    """The arguments of `warnings.showwarning`."""

    message: str
    category: type[Warning]
    filename: str
    lineno: int

    @staticmethod
    def of(caught: warnings.WarningMessage) -> _PythonWarning:
        # The class itself may be local to a function, and then it cannot be pickled.
        category = next(each for each in caught.category.__mro__ if each.__module__ == "builtins")
        return _PythonWarning(str(caught.message), category, caught.filename, caught.lineno)


class _Report(NamedTuple):
    """A helper's message about one run."""

    statistics: RunStatistics
    failure: _Failure | None
    warnings: list[_PythonWarning]


class _SharingRunner(ScheduleRunner):
    """Takes turns with the helpers, which it starts as soon as the strategy can be split."""

    def __init__(
        self, plan: Strategy, trials: Trials, schedules: int, processes: int, ending: ExitStack
    ) -> None:
        super().__init__(plan, trials)
        self.helpers: list[HelperProcess[_Report]] = []
        self._schedules = schedules
        self._processes = processes
        self._ending = ending
        self._turns: Iterator[HelperProcess[_Report] | None] = cycle([None])  # None is our turn

    @override
    def run_next(self, on_run: Callable[[RunStatistics], None]) -> FailedRun | None:
        if self._runs and not self.helpers:
            self._start_helpers()
        helper = next(self._turns)
        if helper is None:
            failed = super().run_next(on_run)
            # The helpers may have caused this failure, so we repeat it without them.
            return self._repeat(_Failure.of(failed)) if failed and self.helpers else failed
        report = helper.receive()
        for warning in report.warnings:
            warnings.showwarning(*warning)  # the helper has applied the filters
        on_run(report.statistics)
        return None if report.failure is None else self._repeat(report.failure)

    def _start_helpers(self) -> None:
        left = self._schedules - self._runs
        processes = min(self._processes, left)
        if processes == 1:
            return
        seeds = [self._trials.seed + number * _SEED_DISTANCE for number in range(1, processes)]
        for number, plan in enumerate(self._plan.split(seeds), 1):
            runner = ScheduleRunner(plan, self._trials, draw_offset=number * _SEED_DISTANCE)
            runs = len(range(number, left, processes))
            self.helpers.append(HelperProcess(_reports(runner, runs), self._ending))
        self._turns = cycle([None, *self.helpers])

    def _repeat(self, failure: _Failure) -> FailedRun:
        """End the helpers, and make the failing run again."""
        self._ending.close()
        chooser = FollowingChoices(failure.deviations, strict=True)
        run = self._trials.run_once(chooser, failure.draw)
        unstable = failure.unstable
        if unstable is not None:
            unstable.add_note(f"it may also be that {_SHARED_STATE}")
        elif run.error is None:
            raised = f"it raised {failure.error}"
            unstable = NonDeterminism(raised, "it passed", "the end of the run", _SHARED_STATE)
        return FailedRun(run, failure.draw, unstable)


def _reports(runner: ScheduleRunner, runs: int) -> Iterator[_Report]:
    """Make the runs of a helper, up to its first failure."""
    statistics: list[RunStatistics] = []
    shown: set[_PythonWarning] = set()
    with warnings.catch_warnings(record=True) as caught:
        # Each strategy learns from a first run in the default order, which is counted already.
        failed = runner.run_next(statistics.append)
        for _ in range(runs):
            failed = failed or runner.run_next(statistics.append)
            distinct = dict.fromkeys(map(_PythonWarning.of, caught))
            new = [warning for warning in distinct if warning not in shown]
            shown.update(new)
            failure = None if failed is None else _Failure.of(failed)
            yield _Report(_picklable(statistics[-1]), failure, new)
            if failed is not None:
                return
            statistics.clear()
            caught.clear()


def _picklable(statistics: RunStatistics) -> RunStatistics:
    """Replace the texts that may refer to objects of the run, or have a class of the user."""
    return statistics._replace(
        hits={plain_text(name): count for name, count in statistics.hits.items()},
        warnings=[
            text if isinstance(text, UnusedFake) else plain_text(text)
            for text in statistics.warnings
        ],
        refuted_warnings=list(map(plain_text, statistics.refuted_warnings)),
        # The verdict needs the class of a timer's label, but none of its attributes.
        needed=[
            ((type(what)(plain_text(what)), plain_text(source), lasts), delay)
            for (what, source, lasts), delay in statistics.needed
        ],
    )
