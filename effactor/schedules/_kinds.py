"""The kinds of schedules: `recurs`, `spaced`, `fixed`, `exponential`, and their combinations.

`a & (b & c)` is stored as `a & b & c`, so that the operators are exactly associative. With nested
parts, rounding of times could make a difference.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from typing_extensions import override

from effactor._arguments import Duration, count, in_seconds, number
from effactor.schedules._schedule import Decision, Schedule, a_schedule

if TYPE_CHECKING:
    from collections.abc import Callable

LONGEST: Final = 1e9
"""Seconds, about 32 years: a delay that grows without a cap grows no further."""

SHORTEST: Final = 1e-6
"""Seconds: the shortest interval that the clock of programs (`free_now`) can measure."""

# A fraction of an interval. Times are sums of delays, so rounding leaves them a little before or
# after the multiple of the interval that they were meant to reach.
_TOLERANCE: Final = 1e-6


@dataclass(frozen=True, slots=True)
class Recurs(Schedule[object]):
    """Continue *n* times. The state counts down."""

    n: int

    @override
    def begin(self) -> int:
        return self.n

    @override
    def decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision | None:
        return Decision(0.0, state - 1) if state else None

    @override
    def __repr__(self) -> str:
        return f"recurs({self.n})"


@dataclass(frozen=True, slots=True)
class Spaced(Schedule[object]):
    """Continue after a constant delay. The state does not change."""

    seconds: float

    @override
    def decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision:
        return Decision(float(self.seconds), state)

    @override
    def __repr__(self) -> str:
        return f"spaced({self.seconds!r})"


@dataclass(frozen=True, slots=True)
class Fixed(Schedule[object]):
    """Continue at the multiples of an interval. The state is the last multiple."""

    seconds: float

    @property
    @override
    def needs_time(self) -> bool:
        return True

    @override
    def decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision:
        passed = elapsed / self.seconds
        # In an `|`, another schedule may have started a round before the last multiple was
        # reached. Then that multiple stays the target.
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
    """Continue after delays that grow by a factor. The state counts them."""

    base: float
    factor: float
    cap: float | None
    jitter: float

    @property
    @override
    def needs_chance(self) -> bool:
        return self.jitter > 0

    @override
    def decide(self, state: int, given: object, elapsed: float, chance: float) -> Decision:
        cap = float(max(self.base, LONGEST) if self.cap is None else self.cap)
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
    return Fixed(in_seconds("fixed", "seconds", seconds, least=SHORTEST))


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


@dataclass(frozen=True, slots=True)
class Combined(Schedule[Any]):
    """Base of schedules made of others.

    Attributes:
        parts: The schedules. Those of `&`, `|` and `then` never have the class of the whole.
    """

    parts: tuple[Schedule[Any], ...]

    @property
    @override
    def needs_time(self) -> bool:
        return any(part.needs_time for part in self.parts)

    @property
    @override
    def needs_chance(self) -> bool:
        return any(part.needs_chance for part in self.parts)

    @property
    @override
    def needs_input(self) -> bool:
        return any(part.needs_input for part in self.parts)

    @override
    def begin(self) -> Any:
        return self.parts[0].begin()


@dataclass(frozen=True, slots=True)
class AllOf(Combined):
    """Continue while all parts continue, after the longest delay."""

    @override
    def begin(self) -> tuple[Any, ...]:
        return tuple(part.begin() for part in self.parts)

    @override
    def decide(
        self, state: tuple[Any, ...], given: object, elapsed: float, chance: float
    ) -> Decision | None:
        decisions = [
            part.decide(part_state, given, elapsed, chance)
            for part, part_state in zip(self.parts, state, strict=True)
        ]
        # All parts decide before any is looked at. So a predicate that raises does so in `a & b`
        # and in `b & a` alike.
        continuing = [decision for decision in decisions if decision is not None]
        if len(continuing) < len(decisions):
            return None
        delay = max(decision.delay for decision in continuing)
        return Decision(delay, tuple(decision.state for decision in continuing))

    @override
    def __repr__(self) -> str:
        return " & ".join(
            f"({part!r})" if isinstance(part, AnyOf) else repr(part) for part in self.parts
        )


class _ActivePart(NamedTuple):
    """A part of a combined schedule that has not ended."""

    position: int  # among the parts
    state: object
    began: float = 0.0  # seconds after the beginning of the whole schedule


@dataclass(frozen=True, slots=True)
class AnyOf(Combined):
    """Continue while one part continues, after the shortest delay.

    A part that has ended is not asked again. The state lists the parts that have not ended.
    """

    @override
    def begin(self) -> tuple[_ActivePart, ...]:
        return tuple(_ActivePart(index, part.begin()) for index, part in enumerate(self.parts))

    @override
    def decide(
        self, state: tuple[_ActivePart, ...], given: object, elapsed: float, chance: float
    ) -> Decision | None:
        delays: list[float] = []
        continuing: list[_ActivePart] = []
        for active in state:
            decision = self.parts[active.position].decide(active.state, given, elapsed, chance)
            if decision is not None:
                delays.append(decision.delay)
                continuing.append(_ActivePart(active.position, decision.state))
        if not continuing:
            return None
        return Decision(min(delays), tuple(continuing))

    @override
    def __repr__(self) -> str:
        return " | ".join(map(repr, self.parts))


@dataclass(frozen=True, slots=True)
class InTurn(Combined):
    """Follow one part after the other. The state is the part whose turn it is."""

    @override
    def begin(self) -> _ActivePart:
        return _ActivePart(0, self.parts[0].begin())

    @override
    def decide(
        self, state: _ActivePart, given: object, elapsed: float, chance: float
    ) -> Decision | None:
        active = state
        while True:
            part = self.parts[active.position]
            decision = part.decide(active.state, given, elapsed - active.began, chance)
            if decision is not None:
                return Decision(decision.delay, active._replace(state=decision.state))
            position = active.position + 1
            if position == len(self.parts):
                return None
            active = _ActivePart(position, self.parts[position].begin(), began=elapsed)

    @override
    def __repr__(self) -> str:
        first, *following = self.parts
        return called_on(first) + "".join(f".then({part!r})" for part in following)


def called_on(schedule: Schedule[Any]) -> str:
    """Write a schedule so that a method can be called on it."""
    return f"({schedule!r})" if isinstance(schedule, AllOf | AnyOf) else repr(schedule)


def combined(
    cls: type[Combined],
    one: Schedule[Any],
    other: object,
    where: str,
    argument: str = "the right side",
) -> Schedule[Any]:
    """Make one schedule of two."""
    following = a_schedule(where, argument, other)
    left = one.parts if isinstance(one, cls) else (one,)
    right = following.parts if isinstance(following, cls) else (following,)
    return cls(left + right)


@dataclass(frozen=True, slots=True)
class While(Combined):
    """Like its one part, but it ends when *predicate* returns false."""

    predicate: Callable[[Any], bool]

    @property
    @override
    def needs_input(self) -> bool:
        return True

    @override
    def decide(self, state: Any, given: object, elapsed: float, chance: float) -> Decision | None:
        if not self.predicate(given):
            return None
        return self.parts[0].decide(state, given, elapsed, chance)

    @override
    def __repr__(self) -> str:
        name = getattr(self.predicate, "__qualname__", None) or repr(self.predicate)
        return f"{called_on(self.parts[0])}.while_({name.replace('<locals>.', '')})"


@dataclass(frozen=True, slots=True)
class UpTo(Combined):
    """Like its one part, but no run starts later than *seconds* after the start."""

    seconds: float

    @property
    @override
    def needs_time(self) -> bool:
        return True

    @override
    def decide(self, state: Any, given: object, elapsed: float, chance: float) -> Decision | None:
        decision = self.parts[0].decide(state, given, elapsed, chance)
        if decision is None:
            return None
        begins = elapsed + decision.delay
        # With floats, three times 0.1 is a little more than 0.3.
        in_time = begins <= self.seconds or math.isclose(begins, self.seconds)
        return decision if in_time else None

    @override
    def __repr__(self) -> str:
        return f"{called_on(self.parts[0])}.up_to({self.seconds!r})"
