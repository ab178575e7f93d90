"""Combine and limit schedules: `a & b`, `a | b`, `a.then(b)`, `while_` and `up_to`.

`a & (b & c)` is stored as `a & b & c`, so that the operators are exactly associative. With nested
parts, rounding of times could make a difference.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor.schedules._schedule import Decision, Schedule, a_schedule

if TYPE_CHECKING:
    from collections.abc import Callable


@dataclass(frozen=True, slots=True)
class Combined(Schedule[Any]):
    """Base of schedules made of others.

    Attributes:
        parts: The schedules. Those of `&`, `|` and `then` are never of this very class.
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


@dataclass(frozen=True, slots=True)
class Both(Combined):
    """Continue while all parts continue, after the longest delay."""

    @override
    def begin(self) -> tuple[Any, ...]:
        return tuple(part.begin() for part in self.parts)

    @override
    def decide(
        self, state: tuple[Any, ...], given: Any, elapsed: float, chance: float
    ) -> Decision | None:
        decisions = [
            part.decide(of_part, given, elapsed, chance)
            for part, of_part in zip(self.parts, state, strict=True)
        ]
        # All are asked first, so that a predicate which raises does so in either order.
        going_on = [decision for decision in decisions if decision is not None]
        if len(going_on) < len(decisions):
            return None
        delay = max(decision.delay for decision in going_on)
        return Decision(delay, tuple(decision.state for decision in going_on))

    @override
    def __repr__(self) -> str:
        return " & ".join(
            f"({part!r})" if isinstance(part, Either) else repr(part) for part in self.parts
        )


@dataclass(frozen=True, slots=True)
class Either(Combined):
    """Continue while one part continues, after the shortest delay.

    A part that is over stays so. The state has the number and the state of each part
    that is not.
    """

    @override
    def begin(self) -> tuple[tuple[int, Any], ...]:
        return tuple((number, part.begin()) for number, part in enumerate(self.parts))

    @override
    def decide(
        self, state: tuple[tuple[int, Any], ...], given: Any, elapsed: float, chance: float
    ) -> Decision | None:
        delays: list[float] = []
        following: list[tuple[int, Any]] = []
        for number, of_part in state:
            decision = self.parts[number].decide(of_part, given, elapsed, chance)
            if decision is not None:
                delays.append(decision.delay)
                following.append((number, decision.state))
        return Decision(min(delays), tuple(following)) if delays else None

    @override
    def __repr__(self) -> str:
        return " | ".join(map(repr, self.parts))


@dataclass(frozen=True, slots=True)
class InTurn(Combined):
    """Follow one part after the other.

    The state has the number of the part whose turn it is, its state, and how many
    seconds after the beginning of the whole it began.
    """

    @override
    def begin(self) -> tuple[int, Any, float]:
        return 0, self.parts[0].begin(), 0.0

    @override
    def decide(
        self, state: tuple[int, Any, float], given: Any, elapsed: float, chance: float
    ) -> Decision | None:
        number, of_part, began = state
        while True:
            part = self.parts[number]
            decision = part.decide(of_part, given, elapsed - began, chance)
            if decision is not None:
                return Decision(decision.delay, (number, decision.state, began))
            number += 1
            if number == len(self.parts):
                return None
            of_part, began = self.parts[number].begin(), elapsed

    @override
    def __repr__(self) -> str:
        first, *following = self.parts
        return called_on(first) + "".join(f".then({part!r})" for part in following)


def called_on(schedule: Schedule[Any]) -> str:
    """Write a schedule so that a method can be called on it."""
    return f"({schedule!r})" if isinstance(schedule, Both | Either) else repr(schedule)


def combined(
    cls: type[Combined],
    one: Schedule[Any],
    other: Any,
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
    def begin(self) -> Any:
        return self.parts[0].begin()

    @override
    def decide(self, state: Any, given: Any, elapsed: float, chance: float) -> Decision | None:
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
    def begin(self) -> Any:
        return self.parts[0].begin()

    @override
    def decide(self, state: Any, given: Any, elapsed: float, chance: float) -> Decision | None:
        decision = self.parts[0].decide(state, given, elapsed, chance)
        if decision is None:
            return None
        begins = elapsed + decision.delay
        # Three times 0.1 is more than 0.3 for a computer, and not for anybody else.
        in_time = begins <= self.seconds or math.isclose(begins, self.seconds)
        return decision if in_time else None

    @override
    def __repr__(self) -> str:
        return f"{called_on(self.parts[0])}.up_to({self.seconds!r})"
