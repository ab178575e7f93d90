"""Limits for schedules: `while_` and `up_to`."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor.schedules._combining import called_on
from effactor.schedules._schedule import Decision, Schedule

if TYPE_CHECKING:
    from collections.abc import Callable


@dataclass(frozen=True, slots=True)
class While(Schedule[Any]):
    """Like *source*, but it ends when *predicate* returns false."""

    source: Schedule[Any]
    predicate: Callable[[Any], bool]

    @property
    @override
    def needs_time(self) -> bool:
        return self.source.needs_time

    @property
    @override
    def needs_chance(self) -> bool:
        return self.source.needs_chance

    @property
    @override
    def needs_input(self) -> bool:
        return True

    @override
    def begin(self) -> Any:
        return self.source.begin()

    @override
    def decide(self, state: Any, given: Any, elapsed: float, chance: float) -> Decision | None:
        if not self.predicate(given):
            return None
        return self.source.decide(state, given, elapsed, chance)

    @override
    def __repr__(self) -> str:
        name = getattr(self.predicate, "__qualname__", None) or repr(self.predicate)
        return f"{called_on(self.source)}.while_({name.replace('<locals>.', '')})"


@dataclass(frozen=True, slots=True)
class UpTo(Schedule[Any]):
    """Like *source*, but no run starts later than *seconds* after the start."""

    source: Schedule[Any]
    seconds: float

    @property
    @override
    def needs_time(self) -> bool:
        return True

    @property
    @override
    def needs_chance(self) -> bool:
        return self.source.needs_chance

    @property
    @override
    def needs_input(self) -> bool:
        return self.source.needs_input

    @override
    def begin(self) -> Any:
        return self.source.begin()

    @override
    def decide(self, state: Any, given: Any, elapsed: float, chance: float) -> Decision | None:
        decision = self.source.decide(state, given, elapsed, chance)
        if decision is None:
            return None
        begins = elapsed + decision.delay
        # Three times 0.1 is more than 0.3 for a computer, and not for anybody else.
        in_time = begins <= self.seconds or math.isclose(begins, self.seconds)
        return decision if in_time else None

    @override
    def __repr__(self) -> str:
        return f"{called_on(self.source)}.up_to({self.seconds!r})"
