"""`TimeLimit`: enforce pytest-timeout's limit while a test runs under many schedules.

pytest-timeout raises its error in whatever code is running, and the simulator would mistake that
for a failing schedule. Its "thread" method even kills the whole process. So we cancel its timer,
and enforce the full limit ourselves from the start of the search. This is needed as long as
pytest-timeout works that way:
https://github.com/pytest-dev/pytest-timeout/blob/2.4.0/pytest_timeout.py

The search gets a quarter of the limit as its `time_limit`, and `explore` may take another quarter
to analyze a failure. These are only checked between runs, so SIGALRM interrupts a run that is
still going at the limit. The test then fails as a timeout, without a token.

Invariants:

* A timeout is never reported as a run's error, even if the test catches the interruption.
* A failure that was found before the limit is reported.
* After the search, pytest-timeout's own timer covers the teardown.
"""

import math
import signal
import sys
import threading
from collections.abc import Generator
from contextlib import ExitStack, suppress
from time import perf_counter
from types import FrameType
from typing import Final

import pytest

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.simulation.exploration.interruption import SearchInterrupted
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.testing.stash_keys import TIMEOUT_SETTINGS

_TICK: Final = 0.002
"""The seconds between repeated SIGALRM signals, once the time limit has passed."""

_TICKS_TO_FORCE: Final = 250
"""After this many SIGALRM signals, we interrupt whatever code is running.

Until then, we wait for a signal that arrives while user code is running.
"""

_GRACE_PERIOD: Final = 10.0
"""Extra seconds after the limit before pytest-timeout's "thread" method kills the process. This is
the fallback if SIGALRM cannot interrupt the test.
"""

_STUCK_FACTOR: Final = 4
"""A run counts as hanging only if it takes this many times longer than the average earlier run."""


class TimeLimit:
    """The time limit for all simulated runs of one test together.

    Attributes:
        seconds: The limit; `math.inf` if the test has none.
        has_expired: Whether the search was interrupted.
        runs: The number of completed runs.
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
    def search_seconds(self) -> float:
        """The seconds available for trying schedules: a quarter of the time limit."""
        return self.seconds / 4

    @property
    def is_stuck(self) -> bool:
        """Whether the interrupted run seems to hang.

        We assume so if it used more than half of the time limit, and took much longer than the
        average earlier run.
        """
        others = self._last_run_ended - self._began
        interrupted = self.seconds - others
        return interrupted > others and interrupted * self.runs > _STUCK_FACTOR * others

    @property
    def is_search_time_spent(self) -> bool:
        return perf_counter() - self._began >= self.search_seconds

    def check(self) -> None:
        """Raise `SearchInterrupted` if the time limit has expired.

        Call this after each run. The test may have caught the first interruption, and then the
        run's result is meaningless.
        """
        if self.has_expired:
            raise SearchInterrupted

    def count_runs(self, runs: int) -> None:
        """Record the number of completed runs, or raise if the time limit has expired.

        The search calls this before it looks at the latest run, so an interrupted run is never
        reported as a failure.
        """
        self.check()
        if runs != self.runs:
            self.runs = runs
            self._last_run_ended = perf_counter()

    @contextmanager
    def enforced(self) -> Generator[None]:
        """Interrupt the block when the time limit expires, and suppress the interruption."""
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
                later = self._settings._replace(timeout=self.seconds + _GRACE_PERIOD)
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
        # Prefer to raise while user code is running. An exception inside the simulator or pytest
        # could leave a patch or a fixture behind, and break later tests.
        is_in_users_code = frame is not None and is_user_file(frame.f_code.co_filename)
        self._ticks += 1
        if (is_in_users_code and is_simulated()) or self._ticks >= _TICKS_TO_FORCE:
            self.has_expired = True
            self._ticks = 0
            # Give cleanup code some time before interrupting again.
            signal.setitimer(signal.ITIMER_REAL, _TICK * _TICKS_TO_FORCE, _TICK)
            raise SearchInterrupted

    def _is_debugging(self) -> bool:
        if self._settings is None or self._settings.disable_debugger_detection:
            return False
        return bool(sys.modules["pytest_timeout"].is_debugging())
