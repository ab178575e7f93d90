"""Report on a pytest session: progress, findings, saved tokens and the summary.

Hypothesis makes these worlds inside of the test, and they know nothing of pytest.
"""

from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

import pytest

from effactor_interpreters.testing.regressions import Entry, as_data, change, from_data

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Mapping


@dataclass(slots=True)
class Finding:
    """What the exploration of one test found.

    Attributes:
        hits: How often each `sometimes` was true, by name.
        notes: What the session must tell at its end, whether the test passes or not.
        failed: Tokens to keep.
        fixed: Kept tokens that do not fail any more.
        story: The failure in one screen; empty if there was none.
    """

    hits: dict[str, int] = field(default_factory=dict[str, int])
    notes: list[str] = field(default_factory=list[str])
    failed: list[Entry] = field(default_factory=list[Entry])
    fixed: list[Entry] = field(default_factory=list[Entry])
    story: str = ""

    def as_data(self) -> dict[str, Any]:
        """Put it into what a report can carry from one process to another."""
        return {
            "hits": self.hits,
            "notes": self.notes,
            "failed": as_data(self.failed),
            "fixed": as_data(self.fixed),
        }


def finding_of(data: Mapping[str, Any]) -> Finding:
    """Take a finding out of a report."""
    return Finding(
        dict(data["hits"]),
        list(data["notes"]),
        from_data(data["failed"]),
        from_data(data["fixed"]),
    )


_counts: ContextVar[dict[str, int] | None] = ContextVar("effactor_hits", default=None)


@contextmanager
def collected() -> Generator[dict[str, int]]:
    """Collect what is noted meanwhile."""
    counts: dict[str, int] = {}
    token = _counts.set(counts)
    try:
        yield counts
    finally:
        _counts.reset(token)


def note(hits: Mapping[str, int]) -> None:
    """Add those of one run, if anybody collects them."""
    counts = _counts.get()
    if counts is not None:
        for name, count in hits.items():
            counts[name] = counts.get(name, 0) + count


PATIENCE: Final = 3.0
"""Seconds of silence."""

_EVERY: Final = {True: 0.5, False: 10.0}
"""Seconds between two lines, by whether it is a terminal, where a line replaces the last."""


class Progress:
    """Says how far an exploration has come; a callable for `explore(progress=)`.

    Args:
        schedules: How many there will be at most.
        clock: Tells the seconds.
    """

    def __init__(
        self,
        write: Callable[[str], object],
        test: str,
        schedules: int,
        *,
        live: bool,
        clock: Callable[[], float] = perf_counter,
    ) -> None:
        self._write = write
        self._test = test
        self._schedules = schedules
        self._live = live
        self._clock = clock
        self._began = clock()
        self._next = self._began + PATIENCE
        self._width = 0

    def __call__(self, runs: int, _steps: int) -> None:
        """Write a line if it is time to."""
        now = self._clock()
        if now < self._next:
            return
        self._next = now + _EVERY[self._live]
        speed = runs / (now - self._began)
        line = f"{self._test}: {runs:,} of {self._schedules:,} schedules, {speed:,.0f}/s"
        if self._live:
            self._write("\r" + line.ljust(self._width))
        else:
            self._write(("" if self._width else "\n") + line + "\n")
        self._width = len(line)

    def end(self) -> None:
        """Wipe the line away."""
        if self._live and self._width:
            self._write("\r" + " " * self._width + "\r")


class Told:
    """Collects the findings that reports carry.

    Only the process that talks to the user has one: the workers of pytest-xdist send their
    reports there, so it alone writes files.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._hits: dict[str, int] = {}
        self._notes: list[str] = []
        self._never: list[str] = []

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Take what a test has found."""
        data: Any = getattr(report, "effactor_finding", None)
        if data is None:
            return
        finding = finding_of(data)
        self._notes += finding.notes
        if report.passed:
            for name, count in finding.hits.items():
                self._hits[name] = self._hits.get(name, 0) + count
        self._keep(report, finding)

    def _keep(self, report: pytest.TestReport, finding: Finding) -> None:
        if not finding.failed and not finding.fixed:
            return
        test_file = self._config.rootpath / report.nodeid.partition("::")[0]
        forget = self._config.getoption("effactor_forget_fixed")
        drop = finding.fixed if forget else []
        try:
            change(test_file, add=finding.failed, drop=drop)
        except OSError as error:
            self._notes.append(f"{report.nodeid}: its tokens cannot be saved: {error}")
            return
        self._notes += [f"{entry.test}: deleted the token {entry.shown}" for entry in drop]
        if finding.fixed and not forget:
            self._notes.append("to delete such tokens, run: pytest --effactor-forget-fixed")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Fail a session in which a `sometimes` was never true."""
        stopped = session.shouldstop or session.shouldfail
        self._never = [] if stopped else [name for name, count in self._hits.items() if not count]
        if self._never and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        reporter = self._config.pluginmanager.get_plugin("terminalreporter")
        if reporter is not None:
            for name in self._never:
                reporter.stats.setdefault("error", []).append(_never(name))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Tell the notes."""
        if self._notes:
            terminalreporter.section("effactor", yellow=True)
            for note in dict.fromkeys(self._notes):
                terminalreporter.write_line(note, yellow=True)


def _never(name: str) -> pytest.TestReport:
    said = (
        f"{name!r} must happen sometimes, but it did not happen in any schedule of this session; "
        "the tests may miss this case, or need more schedules"
    )
    return pytest.TestReport(
        nodeid=f"effactor: never {name!r}",
        location=("", None, f"the session: never {name!r}"),
        keywords={},
        outcome="failed",
        longrepr=said,
        when="teardown",
    )
