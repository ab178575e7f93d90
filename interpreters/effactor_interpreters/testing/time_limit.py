"""`TimeLimit`: the limit of pytest-timeout, while a test is explored.

pytest-timeout raises its error wherever the code is, and the simulator would take that for the
failure of a schedule; its method "thread" ends the whole process. So the search gets the limit
anew, and the plugin enforces it. A quarter is the budget of the search, and `explore` takes as much
again to reduce a failure. Budgets are checked between runs, so an alarm at the limit itself
interrupts a long run.

Invariants:

* The limit is never the error of a run, even if the test catches the interruption.
* A failure that was found before the limit is reported.
* After the search, pytest-timeout watches the teardown.
"""

from __future__ import annotations

import math
import signal
import sys
import threading
from contextlib import ExitStack, contextmanager, suppress
from time import perf_counter
from typing import TYPE_CHECKING, Final

from effactor_interpreters.fibers.source_lines import is_users
from effactor_interpreters.simulation.exploration.interruption import SearchInterrupted
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.testing.options import TIMEOUT_SETTINGS

if TYPE_CHECKING:
    from collections.abc import Generator
    from types import FrameType

    import pytest

_TICK: Final = 0.002
"""Seconds between two alarms after the limit."""

_TICKS_TO_FORCE: Final = 250
"""Alarms after which any code is interrupted, and not only the user's."""

_GRACE_PERIOD: Final = 10.0
"""Seconds after the limit at which the method "thread" ends a process that no alarm reaches."""

_STUCK_FACTOR: Final = 4
"""A run counts as stuck if it takes so many times as long as the runs before it."""


class TimeLimit:
    """The time that the search of one test may take.

    Attributes:
        seconds: The limit; `math.inf` if the test has none.
        has_expired: Whether the search was interrupted.
        runs: Number of the schedules that ran to their end.
    """

    def __init__(self, item: pytest.Item) -> None:
        self._item = item
        self._settings = item.stash.get(TIMEOUT_SETTINGS, None)
        self.seconds: float = math.inf if self._settings is None else self._settings.timeout
        self.has_expired: bool = False
        self.runs: int = 0
        self._ticks = 0
        self._began = perf_counter()
        self._last_run_ended = self._began

    @property
    def budget(self) -> float:
        """Seconds for the schedules."""
        return self.seconds / 4

    @property
    def is_stuck(self) -> bool:
        """Whether the interrupted run took most of the time, and much longer than the others."""
        others = self._last_run_ended - self._began
        interrupted = self.seconds - others
        return interrupted > others and interrupted * self.runs > _STUCK_FACTOR * others

    @property
    def is_budget_spent(self) -> bool:
        """Whether the schedules have taken their share of the limit."""
        return perf_counter() - self._began >= self.budget

    def check(self) -> None:
        """Call this after a run. If that has caught the interruption, its result means nothing."""
        if self.has_expired:
            raise SearchInterrupted

    def count_runs(self, runs: int) -> None:
        """Take the progress of the search, before that looks at the result of the latest run."""
        self.check()
        if runs != self.runs:
            self.runs = runs
            self._last_run_ended = perf_counter()

    @contextmanager
    def enforced(self) -> Generator[None]:
        """End the block at the limit, without an error."""
        if self._settings is None:
            yield
            return
        item = self._item
        hooks = item.config.hook
        has_alarm = (
            sys.platform != "win32" and threading.current_thread() is threading.main_thread()
        )
        with ExitStack() as undo:
            hooks.pytest_timeout_cancel_timer(item=item)
            undo.callback(hooks.pytest_timeout_set_timer, item=item, settings=self._settings)
            if self._settings.method == "thread" or not has_alarm:
                later = self._settings._replace(timeout=self.seconds + _GRACE_PERIOD)  # pyright: ignore[reportPrivateUsage] - of a named tuple
                hooks.pytest_timeout_set_timer(item=item, settings=later)
                undo.callback(hooks.pytest_timeout_cancel_timer, item=item)
            if has_alarm:
                earlier_handler = signal.signal(signal.SIGALRM, self._on_alarm)
                undo.callback(signal.signal, signal.SIGALRM, earlier_handler)
                undo.callback(signal.setitimer, signal.ITIMER_REAL, 0)
                signal.setitimer(signal.ITIMER_REAL, self.seconds, _TICK)
            with suppress(SearchInterrupted):
                yield

    def _on_alarm(self, _signal: int, frame: FrameType | None) -> None:
        if self._is_debugging():
            signal.setitimer(signal.ITIMER_REAL, 0)
            return
        # An exception between two lines of the simulator or of pytest could leave a patch or a
        # fixture behind, and break later tests. So the alarm waits for a line of the user's.
        is_in_users_code = frame is not None and is_users(frame.f_code.co_filename)
        self._ticks += 1
        if (is_in_users_code and is_simulated()) or self._ticks >= _TICKS_TO_FORCE:
            self.has_expired = True
            self._ticks = 0
            # The cleanup gets time before the next interruption.
            signal.setitimer(signal.ITIMER_REAL, _TICK * _TICKS_TO_FORCE, _TICK)
            raise SearchInterrupted

    def _is_debugging(self) -> bool:
        if self._settings is None or self._settings.disable_debugger_detection:
            return False
        return bool(sys.modules["pytest_timeout"].is_debugging())
