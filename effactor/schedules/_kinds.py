"""The kinds of schedules: `recurs`, `spaced`, `fixed` and `exponential`."""

import math
from dataclasses import dataclass
from typing import Any, Final, override

from effactor._internal.arguments import Duration, count, in_seconds, number
from effactor.schedules._schedule import Decision, Schedule, require_schedule

DEFAULT_MAX_DELAY: Final = 1e9
"""The default cap on exponential delays, in seconds (about 32 years)."""

MIN_INTERVAL: Final = 1e-6
"""The shortest allowed interval, in seconds. It is the resolution of `free_now`."""

# The rounding error that `fixed` tolerates, as a fraction of its interval. Elapsed times are sums
# of floats, so they fall slightly before or after the exact multiple of the interval.
_TOLERANCE: Final = 1e-6


@dataclass(frozen=True, slots=True)
class Recurs(Schedule[object]):
    """The schedule behind `recurs(n)`. Its state is the number of remaining repetitions."""

    n: int

    @override
    def _begin(self) -> int:
        return self.n

    @override
    def _decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision | None:
        return Decision(0.0, state - 1) if state else None

    @override
    def __repr__(self) -> str:
        return f"recurs({self.n})"


@dataclass(frozen=True, slots=True)
class Spaced(Schedule[object]):
    """The schedule behind `spaced`: always wait for the same delay."""

    seconds: float

    @override
    def _decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision:
        return Decision(float(self.seconds), state)

    @override
    def __repr__(self) -> str:
        return f"spaced({self.seconds!r})"


@dataclass(frozen=True, slots=True)
class Fixed(Schedule[object]):
    """The schedule behind `fixed`: run at each multiple of the interval.

    Its state is a number `n`, which means that the latest run was scheduled for `n * seconds`.
    """

    seconds: float

    @property
    @override
    def _needs_time(self) -> bool:
        return True

    @override
    def _decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision:
        passed = elapsed / self.seconds
        # The last run was scheduled for the time `state * self.seconds`. Advance `state` only if
        # that time has come. It might not have come yet in `fixed(...) | other`, where `other` can
        # trigger an earlier run.
        if passed >= state - _TOLERANCE:
            state = max(state + 1, math.ceil(passed - _TOLERANCE))
        delay = state * self.seconds - elapsed
        if delay <= self.seconds * _TOLERANCE:
            delay = 0.0
        return Decision(delay, state)

    @override
    def __repr__(self) -> str:
        return f"fixed({self.seconds!r})"


@dataclass(frozen=True, slots=True)
class Exponential(Schedule[object]):
    """The schedule behind `exponential`. Its state is the number of delays so far."""

    base: float
    factor: float
    cap: float | None
    jitter: float

    @property
    @override
    def _needs_chance(self) -> bool:
        return self.jitter > 0

    @override
    def _decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision:
        cap = float(max(self.base, DEFAULT_MAX_DELAY) if self.cap is None else self.cap)
        try:
            delay = min(cap, self.base * float(self.factor) ** state)
        except OverflowError:
            delay = cap if self.base else 0.0
        if self.jitter:
            delay *= 1.0 - self.jitter * chance
        return Decision(delay, state + 1)

    @override
    def __repr__(self) -> str:
        parts = [repr(self.base)]
        if self.factor != _DEFAULT_FACTOR:
            parts.append(f"factor={self.factor!r}")
        if self.cap is not None:
            parts.append(f"cap={self.cap!r}")
        if self.jitter:
            parts.append(f"jitter={self.jitter!r}")
        return f"exponential({', '.join(parts)})"


_DEFAULT_FACTOR: Final = 2.0


def recurs(n: int) -> Schedule[object]:
    """Create a schedule that continues *n* times, without a delay.

    Args:
        n: The maximum number of retries, at least 0. With `recurs(3)` a program runs at most four
            times.

    Returns:
        A schedule.

    Raises:
        ValueError: If it is negative.
    """
    return Recurs(count("recurs", "n", n, 0, hint="; for no limit use spaced(0)"))


def spaced(seconds: Duration) -> Schedule[object]:
    """Create a schedule with a constant delay after the end of each run.

    Args:
        seconds: The delay, at least 0.

    Returns:
        A schedule without an end. Limit it with `spaced(5) & recurs(3)` or `spaced(5).up_to(60)`.

    Raises:
        ValueError: If it is negative or not finite.
    """
    return Spaced(in_seconds("spaced", "seconds", seconds))


def fixed(seconds: Duration) -> Schedule[object]:
    """Create a schedule with a fixed rate: at multiples of *seconds* after the start.

    If a run takes longer than the interval, the missed multiples are skipped.

    Args:
        seconds: The interval, at least a microsecond.

    Returns:
        A schedule.

    Raises:
        ValueError: If it is below a microsecond or not finite.
    """
    return Fixed(in_seconds("fixed", "seconds", seconds, least=MIN_INTERVAL))


def exponential(
    base: Duration,
    factor: float = _DEFAULT_FACTOR,
    cap: Duration | None = None,
    jitter: float = 0.0,
) -> Schedule[object]:
    """Create a schedule with exponential back-off: `base`, `base * factor`, `base * factor**2` ...

    Args:
        base: The first delay in seconds, at least 0.
        factor: The factor between two delays, at least 1.
        cap: The longest delay in seconds, at least 0; None for about 32 years.
        jitter: The maximum random reduction of each delay, as a fraction from 0 to 1. So programs
            that failed together do not retry together. 1.0 is the "full jitter" of Marc Brooker,
            "Exponential Backoff and Jitter" (AWS, 2015).

    Returns:
        A schedule.

    Raises:
        ValueError: If a value is out of range.
    """
    where = "exponential"
    return Exponential(
        in_seconds(where, "base", base),
        number(where, "factor", factor, kind="number", least=1),
        None if cap is None else in_seconds(where, "cap", cap),
        number(where, "jitter", jitter, kind="number", most=1),
    )


def checked_schedule(where: str, schedule: object, argument: str = "schedule") -> Schedule[Any]:
    """Validate a schedule argument, converting an integer `n` to `recurs(n)`."""
    if isinstance(schedule, int) and not isinstance(schedule, bool):
        return recurs(count(where, argument, schedule, 0))
    return require_schedule(where, argument, schedule, "a Schedule or a number of repetitions")
