"""The data for pytest's output: progress, findings, and counts of `sometimes` conditions.

`worlds()` records its counts here, and must work without pytest. So this module does not import
pytest.
"""

from collections import Counter
from collections.abc import Callable, Collection, Generator, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from time import perf_counter
from typing import Any, Final

from effactor_interpreters.current_test import UnusedFake, Warnings
from effactor_interpreters.testing.regressions import SavedToken

_MAX_NAMED_TIMERS: Final = 3  # the maximum number of timers that the summary lists by name


@dataclass
class Finding:
    """The results of running one test under many schedules.

    Attributes:
        hits: How often each `sometimes` condition was true, by name.
        notes: Messages to print at the end of the session, whether or not the test passes.
        failed: The replay tokens of failures, which should be saved.
        fixed: Saved tokens with which the test no longer fails.
        story: The failure report, or "" if the test passed.
        out_of_reach: The timers that were too long to fire in any run; see `Verdict`.
        unused_fakes: The warning for each fake that the test has not used; see `UnusedFake`.
        used_fakes: The fakes that it has used.
        schedules: How many different schedules a search without a failure has tried, or else 0.
        is_exhausted: Whether those were all the schedules that the test's assumptions allow.
    """

    hits: dict[str, int] = field(default_factory=dict[str, int])
    notes: list[str] = field(default_factory=list[str])
    failed: list[SavedToken] = field(default_factory=list[SavedToken])
    fixed: list[SavedToken] = field(default_factory=list[SavedToken])
    story: str = ""
    out_of_reach: dict[str, float] = field(default_factory=dict[str, float])
    unused_fakes: dict[str, str] = field(default_factory=dict[str, str])
    used_fakes: list[str] = field(default_factory=list[str])
    schedules: int = 0
    is_exhausted: bool = False

    def add_warnings(self, test: str, warnings: Warnings) -> None:
        """Take over the warnings of the test with the id *test*."""
        self.used_fakes += [each.fake for each in warnings.refuted if isinstance(each, UnusedFake)]
        for warning in warnings:
            if isinstance(warning, UnusedFake):
                self.unused_fakes.setdefault(warning.fake, f"{test}: {warning}")
            else:
                self.notes.append(f"{test}: {warning}")


def finding_of(data: Mapping[str, Any]) -> Finding:
    """Rebuild a `Finding` from the plain dict that is attached to a test report."""
    failed = [SavedToken(**each) for each in data["failed"]]
    fixed = [SavedToken(**each) for each in data["fixed"]]
    return replace(Finding(**data), failed=failed, fixed=fixed)


def unused_fakes(findings: Mapping[str, Finding]) -> list[str]:
    """Return one warning for each fake that none of these tests has used."""
    used = {fake for finding in findings.values() for fake in finding.used_fakes}
    warnings: dict[str, str] = {}
    for test in sorted(findings):  # with pytest-xdist, the tests end in any order
        for fake, warning in findings[test].unused_fakes.items():
            warnings.setdefault(fake, warning)
    return [warning for fake, warning in warnings.items() if fake not in used]


def describe_schedules(findings: Collection[Finding]) -> str:
    """Say how many schedules the searches of one or more passing tests have tried."""
    counts = [finding.schedules for finding in findings]
    total = sum(counts)
    text = "1 schedule" if total == 1 else f"{total:,} schedules"
    if all(finding.is_exhausted for finding in findings):
        return f"{text} (all schedules tried)"
    if min(counts) < max(counts):
        return f"{text} ({min(counts):,} to {max(counts):,} each)"
    if len(counts) > 1:
        return f"{text} ({counts[0]:,} each)"
    return text


def out_of_reach(findings: Mapping[str, Finding]) -> Iterator[str]:
    """Yield a summary line about timers that were too long to fire in any run, if there are any.

    *findings* maps test ids to their findings. The line names only the shortest timers.
    """
    timers = sorted(
        (delay, name, test)
        for test, finding in findings.items()
        for name, delay in finding.out_of_reach.items()
    )
    if names := list(dict.fromkeys(name for _, name, _ in timers)):
        delay, _, test = timers[0]
        more = (
            f" and {len(names) - _MAX_NAMED_TIMERS:,} more"
            if len(names) > _MAX_NAMED_TIMERS
            else ""
        )
        yield (
            f"timers out of reach: {', '.join(names[:_MAX_NAMED_TIMERS])}{more}; max_delay={delay} "
            f"reaches the shortest in {test} (--effactor-max-delay)"
        )


@dataclass
class WorldCounts:
    """The totals of all calls of `world.run` in one test.

    Attributes:
        hits: How often each `sometimes` condition was true, by name.
        schedules: The sum of the different schedules that each passing call has tried.
    """

    hits: Counter[str] = field(default_factory=Counter[str])
    schedules: int = 0


_counts: ContextVar[WorldCounts | None] = ContextVar("hits", default=None)
"""The totals of the current test. `collect_counts` sets this variable, and `record_hits` and
`record_schedules` add to it.
"""


@contextmanager
def collect_counts() -> Generator[WorldCounts]:
    """Yield an object that sums up the counts recorded during the block."""
    counts = WorldCounts()
    token = _counts.set(counts)
    try:
        yield counts
    finally:
        _counts.reset(token)


def record_hits(hits: Mapping[str, int]) -> None:
    """Add one run's `sometimes` counts to the test's totals, if inside `collect_counts()`."""
    if (counts := _counts.get()) is not None:
        counts.hits.update(hits)


def record_schedules(schedules: int) -> None:
    """Add schedules that have passed to the test's totals, if inside `collect_counts()`."""
    if (counts := _counts.get()) is not None:
        counts.schedules += schedules


QUIET_PERIOD: Final = 3.0
"""How many seconds a search runs before the first progress line is shown."""

_BAR_WIDTH: Final = 20  # characters

_UPDATE_INTERVALS: Final = {True: 0.5, False: 10.0}
"""Seconds between progress updates, keyed by whether the output is a terminal. On a terminal, each
update overwrites the previous line.
"""


@dataclass
class ProgressLine:
    """A callback for `explore(progress=)` that prints how many runs have finished.

    Args:
        schedules: The maximum number of runs. None for a crash sweep, whose total is not known in
            advance.
        clock: Returns the current time in seconds.
        least: For a crash sweep, a lower bound on the total. Each run may reveal more crash points
            to try.
    """

    write: Callable[[str], object]
    test: str
    schedules: int | None
    live: bool
    clock: Callable[[], float] = perf_counter
    least: int = 0

    def __post_init__(self) -> None:
        self._began = self.clock()
        self._next = self._began + QUIET_PERIOD
        self._width = 0

    def __call__(self, runs: int, _steps: int) -> None:
        """Print the progress, unless the previous update was too recent."""
        now = self.clock()
        if now < self._next:
            return
        self._next = now + _UPDATE_INTERVALS[self.live]
        speed = runs / (now - self._began)
        if self.schedules is None:
            total = max(self.least, runs)
            bar = ("#" * (_BAR_WIDTH * runs // total)).ljust(_BAR_WIDTH, "-")
            done = f"[{bar}] {runs:,} of at least {total:,} runs"
        else:
            done = f"{runs:,} of {self.schedules:,} schedules"
        line = f"{self.test}: {done}, {speed:,.0f}/s"
        if self.live:
            self.write("\r" + line.ljust(self._width))
        else:
            self.write(("" if self._width else "\n") + line + "\n")
        self._width = len(line)

    def end(self) -> None:
        """Erase the progress line from the terminal."""
        if self.live and self._width:
            self.write("\r" + " " * self._width + "\r")
