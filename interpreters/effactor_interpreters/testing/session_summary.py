"""What a session of pytest reports: progress, findings, and how often a `sometimes` was true.

`worlds()` notes its hits here, and must work without pytest: so this module does not import it.
"""

from __future__ import annotations

from collections import Counter
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from effactor_interpreters.testing.regressions import KeptToken

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator, Mapping


_TIMERS: Final = 3  # that the summary names


@dataclass
class Finding:
    """What the exploration of one test found.

    Attributes:
        hits: How often each `sometimes` was true, by name.
        notes: What the session must tell at its end, whether the test passes or not.
        failed: Tokens to keep.
        fixed: Kept tokens that do not fail any more.
        story: The failure in one screen; empty if there was none.
        out_of_reach: As in `Verdict`.
    """

    hits: dict[str, int] = field(default_factory=dict[str, int])
    notes: list[str] = field(default_factory=list[str])
    failed: list[KeptToken] = field(default_factory=list[KeptToken])
    fixed: list[KeptToken] = field(default_factory=list[KeptToken])
    story: str = ""
    out_of_reach: dict[str, float] = field(default_factory=dict[str, float])


def finding_of(data: Mapping[str, Any]) -> Finding:
    """Take a finding out of a report."""
    failed = [KeptToken(**each) for each in data["failed"]]
    fixed = [KeptToken(**each) for each in data["fixed"]]
    return replace(Finding(**data), failed=failed, fixed=fixed)


def out_of_reach(findings: Mapping[str, Finding]) -> Iterator[str]:
    """Name the shortest timers that no schedule of their test reached, in one line.

    Args:
        findings: By the id of their test.
    """
    timers = sorted(
        (delay, name, test)
        for test, finding in findings.items()
        for name, delay in finding.out_of_reach.items()
    )
    if names := list(dict.fromkeys(name for _, name, _ in timers)):
        delay, _, test = timers[0]
        more = f" and {len(names) - _TIMERS:,} more" if len(names) > _TIMERS else ""
        yield (
            f"timers out of reach: {', '.join(names[:_TIMERS])}{more}; max_delay={delay} "
            f"reaches the shortest in {test} (--effactor-max-delay)"
        )


_counts: ContextVar[Counter[str] | None] = ContextVar("hits", default=None)
"""The counts of the test that runs. `collected` sets it, and `note` reads it."""


@contextmanager
def collected() -> Generator[Counter[str]]:
    """Collect what is noted meanwhile."""
    counts = Counter[str]()
    token = _counts.set(counts)
    try:
        yield counts
    finally:
        _counts.reset(token)


def note(hits: Mapping[str, int]) -> None:
    """Add those of one run, if anybody collects them."""
    if (counts := _counts.get()) is not None:
        counts.update(hits)


QUIET_PERIOD: Final = 3.0
"""Seconds of silence."""

_BAR_WIDTH: Final = 20  # characters

_EVERY: Final = {True: 0.5, False: 10.0}
"""Seconds between two lines, by whether it is a terminal, where a line replaces the last."""


@dataclass
class ProgressLine:
    """Says how far an exploration has come; a callable for `explore(progress=)`.

    Args:
        schedules: How many there will be at most; None for a crash sweep, which does not know.
        clock: Tells the seconds.
        least: For a crash sweep, how many runs it is known to have. Each may suggest others.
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
        """Write a line if it is time to."""
        now = self.clock()
        if now < self._next:
            return
        self._next = now + _EVERY[self.live]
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
        """Wipe the line away."""
        if self.live and self._width:
            self.write("\r" + " " * self._width + "\r")
