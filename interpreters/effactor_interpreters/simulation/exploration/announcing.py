"""`shown_analysis`: tell the waiting user of a failure whose analysis is slow.

Shrinking a failure and finding its cause can take a hundred times as long as the search. Without
these lines that looks like a hang.

Outside of pytest, the lines would mix with the output of the user's own script. So there the
analysis must also have many steps, which does not depend on the machine: see `Terminal`.

Shrinking changes the token. So the token of the original run is printed only after Ctrl-C, when no
report will follow.

Rejected: a line that overwrites itself. It would fight with the progress bars of pytest and of the
command, and a log of CI would not show it.
"""

from collections.abc import Generator
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.context_managers import contextmanager
from effactor._internal.output_encoding import encodable
from effactor._internal.quoting import one_line, text_for_report
from effactor_interpreters.current_test import Terminal, current_terminal
from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.simulation.exploration.interruption import SearchInterrupted
from effactor_interpreters.simulation.scenario.arguments import scenario_name

if TYPE_CHECKING:
    from effactor_interpreters.simulation.exploration.trials import Trials
    from effactor_interpreters.simulation.scenario.run import SimulatedRun

QUIET_PERIOD: Final = 1.0
"""For how many seconds an analysis shows nothing."""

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
        self._failing = failing
        self._notice = f"{schedule} fails with {_first_line_of(failing.error)}"
        self._is_announced = False
        self._began = perf_counter()
        self._next_line = QUIET_PERIOD
        self._reruns = 0

    def on_rerun(self) -> None:
        self._reruns += 1
        if self._reruns * self._failing.steps < self.terminal.quiet_steps:
            return
        seconds = perf_counter() - self._began
        if seconds >= self._next_line:
            self._next_line = seconds + PROGRESS_INTERVAL
            self._write(
                f"still analyzing, after {plural(self._reruns, 'rerun')} in {seconds:.0f} s"
            )

    def on_interrupt(self) -> None:
        self._write(f"the analysis was interrupted; the failure's token is {self._failing.token}")

    def _write(self, line: str) -> None:
        """Write *line*. The first line comes after a notice of the failure."""
        if not self._is_failure:
            return
        lines = [line] if self._is_announced else [self._notice, line]
        self._is_announced = True
        self.terminal.write_line(encodable("\n".join(f"{self._name}: {each}" for each in lines)))


def _first_line_of(error: BaseException) -> str:
    name = type(error).__name__
    message = text_for_report(error).strip().partition("\n")[0]
    return one_line(f"{name}: {message}" if message else name, _ERROR_WIDTH)


@contextmanager
def shown_analysis(trials: Trials, failing: SimulatedRun[Any], schedule: str) -> Generator[None]:
    """Announce *failing* if the block is slow, and count the reruns that it charges to *trials*."""
    lines = AnalysisLines(trials.scenario, failing, schedule)
    trials.budget.on_rerun = lines.on_rerun
    try:
        yield
    except KeyboardInterrupt as interrupt:
        if not isinstance(interrupt, SearchInterrupted):  # after that, a report follows
            lines.on_interrupt()
        raise
    finally:
        trials.budget.on_rerun = None
