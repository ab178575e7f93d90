"""`shown_analysis`: print a failure as soon as it is found, and the progress of its analysis.

Shrinking a failure and finding its cause can take a hundred times as long as the search. Without
these lines that looks like a hang, and a user who presses Ctrl-C would lose the failure.

Rejected: a line that overwrites itself. It would fight with the progress bars of pytest and of the
command, and a log of CI would not show it.
"""

from __future__ import annotations

from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.context_managers import contextmanager
from effactor._internal.output_encoding import encodable
from effactor._internal.quoting import error_text
from effactor_interpreters.current_test import Terminal, current_terminal
from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.simulation.scenario.arguments import scenario_name

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor_interpreters.simulation.exploration.trials import Trials
    from effactor_interpreters.simulation.scenario.run import SimulatedRun

FIRST_PROGRESS: Final = 2.0
"""Seconds from the start of an analysis to its first line of progress."""

PROGRESS_INTERVAL: Final = 4.0
"""Seconds between two lines of progress."""

_ERROR_WIDTH: Final = 200


class AnalysisLines:
    """Writes the lines about one failure, each when it is due.

    Args:
        schedule: The failing run in words, such as `schedule 3`.
    """

    def __init__(self, scenario: object, failing: SimulatedRun[Any], schedule: str) -> None:
        assert failing.error is not None
        self.terminal: Terminal = current_terminal()
        self._name = scenario_name(scenario)
        self._is_failure = not isinstance(failing.error, self.terminal.no_failures)
        self._unwritten = [
            f"{schedule} fails with {error_text(failing.error, _ERROR_WIDTH)}",
            f"analyzing the failure, whose token is {failing.token}",
        ]
        self._began = perf_counter()
        self._next_progress = FIRST_PROGRESS
        self._reruns = 0

    def on_rerun(self) -> None:
        self._reruns += 1
        self.write_due_lines()

    def write_due_lines(self) -> None:
        seconds = perf_counter() - self._began
        if not self._is_failure or seconds < self.terminal.quiet_period:
            return
        lines = self._unwritten
        self._unwritten = []
        if seconds >= self._next_progress and self._reruns:
            self._next_progress = seconds + PROGRESS_INTERVAL
            lines.append(
                f"still analyzing, after {plural(self._reruns, 'rerun')} in {seconds:.0f} s"
            )
        for line in lines:
            self.terminal.write_line(encodable(f"{self._name}: {line}"))


@contextmanager
def shown_analysis(trials: Trials, failing: SimulatedRun[Any], schedule: str) -> Generator[None]:
    """Announce *failing*, and count the reruns that the block charges to the budget of *trials*."""
    lines = AnalysisLines(trials.scenario, failing, schedule)
    lines.write_due_lines()
    trials.budget.on_rerun = lines.on_rerun
    try:
        yield
    finally:
        trials.budget.on_rerun = None
