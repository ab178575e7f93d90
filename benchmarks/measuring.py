"""How the benchmarks measure: CPU time, alternatives interleaved, medians of ratios.

On a shared machine the absolute numbers move with the load, the ratio of two
samples taken right after each other hardly does. So every repetition takes one
sample of each alternative, and what is judged is the median of the repetitions'
ratios.

A target guards against a regression. It is a *baseline*, a figure that was measured,
with the margin for that kind of figure. README.md names the few targets that are fixed limits.
"""

import argparse
import gc
import time
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Any, Final

# A figure may be worse than its baseline by this factor.
COUNT_MARGIN: Final = 1.1
RATIO_MARGIN: Final = 1.5
MEMORY_MARGIN: Final = 1.5
TIME_MARGIN: Final = 3  # the speed of our machine varies that much from day to day

MICRO: Final = 1e6
_ALIKE: Final = 1.2  # up to this factor between rounds, their median says enough


@dataclass(frozen=True, slots=True)
class Effort:
    """How long to measure.

    Attributes:
        repetitions: Samples of each alternative.
        scale: Factor on the sizes of the samples.
        is_tiny: Whether the run only shows that the benchmark works. Its figures mean nothing.
    """

    repetitions: int
    scale: float
    is_tiny: bool = False

    def times(self, size: int) -> int:
        """Scale the size of a sample."""
        return max(1, round(size * self.scale))

    def size[Size](self, usual: Size, *, tiny: Size) -> Size:
        """Choose a size on which the figure depends, so that a quick run must not scale it."""
        return tiny if self.is_tiny else usual


FULL: Final = Effort(repetitions=9, scale=1.0)
QUICK: Final = Effort(repetitions=5, scale=0.2)
TINY: Final = Effort(repetitions=1, scale=0.001, is_tiny=True)


def add_effort(parser: argparse.ArgumentParser) -> None:
    """Give a command the options that set `effort`."""
    parser.set_defaults(effort=FULL)
    choice = parser.add_mutually_exclusive_group()
    for option, effort, meaning in (
        ("--quick", QUICK, "take fewer and smaller samples"),
        ("--tiny", TINY, "only show that the benchmark works; the figures mean nothing"),
    ):
        choice.add_argument(option, dest="effort", action="store_const", const=effort, help=meaning)


@dataclass(frozen=True, slots=True)
class Case:
    """One alternative.

    Attributes:
        name: Tells it from the others of its comparison.
        operations: How many operations one run makes.
        run: Makes them.
        handled: Returns how many messages its actors have handled so far; None if
            each operation answers, so that a lost one would be noticed.
    """

    name: str
    operations: int
    run: Callable[[], Coroutine[Any, Any, object]]
    handled: Callable[[], Awaitable[int]] | None = None


@dataclass(frozen=True, slots=True)
class Comparison:
    """The samples of several cases.

    Attributes:
        samples: CPU seconds for each operation, by case, in the order of repetitions.
        lost: Messages that were not handled once and only once, by those cases that
            count them.
    """

    samples: dict[str, list[float]]
    lost: dict[str, int]

    def seconds(self, name: str) -> float:
        """Return the median time of one operation."""
        return median(self.samples[name])

    def medians(self) -> dict[str, float]:
        """Return the median time of one operation, by case."""
        return {name: self.seconds(name) for name in self.samples}

    def ratio(self, slower: str, faster: str) -> float:
        """Return how many times longer *slower* takes than *faster*."""
        return median(self._ratios(slower, faster))

    def spread(self, slower: str, faster: str) -> str:
        """Give the range of `ratio`, to append to a detail; empty unless it is over a fifth."""
        ratios = self._ratios(slower, faster)
        if max(ratios) <= min(ratios) * _ALIKE:
            return ""
        return f"; rounds from {min(ratios):.3g} to {max(ratios):.3g}"

    def _ratios(self, slower: str, faster: str) -> list[float]:
        return [a / b for a, b in zip(self.samples[slower], self.samples[faster], strict=True)]


async def compare(
    effort: Effort, *cases: Case, clock: Callable[[], float] = time.process_time
) -> Comparison:
    """Measure cases side by side.

    Args:
        effort: How long.
        cases: The alternatives.
        clock: What is read before and after a run.

    Returns:
        Their samples, without those of a first repetition that warms up.
    """
    samples: dict[str, list[float]] = {case.name: [] for case in cases}
    lost = {case.name: 0 for case in cases if case.handled is not None}
    for repetition in range(effort.repetitions + 1):
        for case in cases:
            gc.collect()
            before = 0 if case.handled is None else await case.handled()
            begin = clock()
            await case.run()
            elapsed = clock() - begin
            if case.handled is not None:
                handled = await case.handled() - before
                lost[case.name] += abs(case.operations - handled)
            if repetition:
                samples[case.name].append(elapsed / case.operations)
    return Comparison(samples, lost)


@dataclass(frozen=True, slots=True)
class Target:
    """The bound that a figure must keep."""

    bound: float
    is_lower_bound: bool

    def is_met_by(self, value: float) -> bool:
        return value >= self.bound if self.is_lower_bound else value <= self.bound


def at_least(baseline: float, margin: float = 1) -> Target:
    """Let a figure fall below *baseline* by no more than the factor *margin*."""
    return Target(baseline / margin, is_lower_bound=True)


def at_most(baseline: float, margin: float = 1) -> Target:
    """Let a figure exceed *baseline* by no more than the factor *margin*."""
    return Target(baseline * margin, is_lower_bound=False)


@dataclass(frozen=True, slots=True)
class Row:
    """One line of the table.

    Attributes:
        topic: The module it comes from.
        what: What was measured.
        value: The result.
        unit: Its unit.
        detail: Where it comes from, such as both absolute times.
        target: The bound that the value must keep; None if it has none.
        lost: Messages that were not handled once and only once, on either side; None if
            every operation answers.
    """

    topic: str
    what: str
    value: float
    unit: str
    detail: str
    target: Target | None = None
    lost: int | None = None

    @property
    def ok(self) -> bool:
        """Whether nothing was lost and the target is met; true if there is none."""
        if self.lost:
            return False
        return self.target is None or self.target.is_met_by(self.value)


def exit_status(rows: Sequence[Row], effort: Effort) -> int:
    """Return 1 if a row misses its target. The figures of a tiny run are not judged."""
    return 0 if effort.is_tiny or all(row.ok for row in rows) else 1


def speedup(
    topic: str,
    what: str,
    comparison: Comparison,
    ours: str,
    classic: str,
    baseline: float | None = None,
) -> Row:
    """Make the row that says how many times faster *ours* is than *classic*."""
    detail = f"{micros(comparison, ours)} against {micros(comparison, classic)}"
    detail += comparison.spread(classic, ours)
    value = comparison.ratio(classic, ours)
    target = None if baseline is None else at_least(baseline, RATIO_MARGIN)
    return Row(topic, what, value, "x", detail, target, lost=_lost(comparison, ours, classic))


def overhead(
    topic: str,
    what: str,
    comparison: Comparison,
    ours: str,
    bare: str,
    baseline: float | None = None,
) -> Row:
    """Make the row that says how many times longer *ours* takes than *bare*."""
    detail = f"{micros(comparison, ours)} against {micros(comparison, bare)}"
    detail += comparison.spread(ours, bare)
    value = comparison.ratio(ours, bare)
    target = None if baseline is None else at_most(baseline, RATIO_MARGIN)
    lost = _lost(comparison, ours, bare)
    return Row(topic, what, value, "x as long", detail, target, lost=lost)


def _lost(comparison: Comparison, *names: str) -> int | None:
    counted = [comparison.lost[name] for name in names if name in comparison.lost]
    return sum(counted) if counted else None


def micros(comparison: Comparison, name: str) -> str:
    """Write the time of one operation."""
    return f"{comparison.seconds(name) * MICRO:.3g} us"


def _rounded(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def table(rows: Sequence[Row]) -> str:
    """Write rows as plain text, grouped by topic.

    Args:
        rows: The rows, those of one topic together.

    Returns:
        The lines.
    """
    lines: list[str] = []
    topic = ""
    for row in rows:
        if row.topic != topic:
            topic = row.topic
            lines += ["", topic] if lines else [topic]
        bound = "" if row.ok else "MISS"
        if row.target is not None:
            sign = ">=" if row.target.is_lower_bound else "<="
            bound = f"{sign} {_rounded(row.target.bound)} {'ok' if row.ok else 'MISS'}"
        loss = "" if row.lost is None else f"; loss: {row.lost}"
        result = f"{_rounded(row.value)}{'' if row.unit == 'x' else ' '}{row.unit}"
        lines.append(f"  {row.what:<58} {result:>18}  {bound:<14} {row.detail}{loss}".rstrip())
    return "\n".join(lines)
