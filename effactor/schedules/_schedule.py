"""`Schedule`: decides after each run whether to run again, and after which delay.

The operators follow ZIO and the `retry` package of Mark Hopkins and Edward Kmett. A schedule is a
pure function: the interpreter passes the time and a random number to each decision. So delays can
be listed without waiting.

`a & (b & c)` is stored as `a & b & c`, so that the operators are exactly associative. With nested
parts, rounding of times could make a difference.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import repeat
from typing import Any, Final, Generic, NamedTuple, TypeVar, overload, override

from effactor._internal.arguments import (
    Duration,
    bad_argument,
    check_callable,
    check_not_async,
    count,
    in_seconds,
    number,
)
from effactor._internal.predicates import holds
from effactor._internal.quoting import quoted

In_contra = TypeVar("In_contra", contravariant=True)

_MAX_LISTED_DELAYS: Final = 1000
"""Without a `limit`, `Schedule.delays` raises an error if there are more delays than this."""


class Decision(NamedTuple):
    """A schedule's decision to continue.

    Attributes:
        delay: Seconds to wait before the next run, at least 0.
        state: The state for the next decision.
    """

    delay: float
    state: Any


class Schedule(Generic[In_contra]):  # noqa: UP046
    """Decides after each run whether to run again, and after which delay.

    In `retry` the schedule gets the failures, in `repeat` the results. `In` is their type. Most
    schedules ignore them and have the type `Schedule[object]`. Schedules are immutable, and each
    use starts from the beginning.

    Combine schedules with `a & b`, `a | b`, `a.then(b)`, `a.while_(predicate)` and
    `a.up_to(seconds)`. `delays()` lists the delays.
    """

    __slots__ = ()

    # ------------------------------------------------------------ for interpreters

    # A kind of schedule is a frozen subclass that defines `_begin` and `_decide`. It overrides the
    # three properties if its decisions depend on the time, a random number or the input.

    @property
    def _needs_time(self) -> bool:
        """Whether decisions depend on `elapsed`."""
        return False

    @property
    def _needs_chance(self) -> bool:
        """Whether decisions depend on `chance`."""
        return False

    @property
    def _needs_input(self) -> bool:
        """Whether decisions depend on `given`."""
        return False

    def _begin(self) -> Any:
        """Return the initial state.

        Returns:
            The state; 0, unless a subclass defines another.
        """
        return 0

    def _decide(
        self, state: Any, given: In_contra, elapsed: float, chance: float
    ) -> Decision | None:
        """Decide after a run whether to continue, and when.

        Args:
            state: The state from `_begin` or from the last decision.
            given: The failure or result of the run.
            elapsed: Seconds since the start of the first run. Any value if `_needs_time` is false.
            chance: A random number, at least 0 and below 1. Any value if `_needs_chance` is false.

        Returns:
            The delay and the next state, or None to end.
        """
        raise NotImplementedError

    # ------------------------------------------------------------ combining schedules

    # The input type of `a & b` should be the narrower of the two input types. But type checkers fix
    # the type variable from `self` before they look at the argument. So each method has an extra
    # overload for `self: Schedule[object]`, and `__rand__` and `__ror__` cover a narrower right
    # operand.

    @overload
    def __and__[In](self: Schedule[object], other: Schedule[In]) -> Schedule[In]: ...
    @overload
    def __and__[In](self: Schedule[In], other: Schedule[In]) -> Schedule[In]: ...
    def __and__(self, other: Schedule[Any]) -> Schedule[Any]:
        """Continue while both schedules continue, after the longer delay."""
        return combine(AllOf, self, other, "&")

    def __rand__[In](self: Schedule[In], other: Schedule[In]) -> Schedule[In]:
        """Let type checkers infer `other & self` when *self* has the narrower input type."""
        return require_schedule("&", "the left side", other) & self

    @overload
    def __or__[In](self: Schedule[object], other: Schedule[In]) -> Schedule[In]: ...
    @overload
    def __or__[In](self: Schedule[In], other: Schedule[In]) -> Schedule[In]: ...
    def __or__(self, other: Schedule[Any]) -> Schedule[Any]:
        """Continue as long as either schedule continues. If both do, use the shorter delay."""
        return combine(AnyOf, self, other, "|")

    def __ror__[In](self: Schedule[In], other: Schedule[In]) -> Schedule[In]:
        """Let type checkers infer `other | self` when *self* has the narrower input type."""
        return require_schedule("|", "the left side", other) | self

    @overload
    def then[In](self: Schedule[object], following: Schedule[In]) -> Schedule[In]: ...
    @overload
    def then[In](self: Schedule[In], following: Schedule[In]) -> Schedule[In]: ...
    def then(self, following: Schedule[Any]) -> Schedule[Any]:
        """Follow this schedule until it ends, then *following*.

        Args:
            following: The next schedule. Its times count from the end of this schedule.

        Returns:
            The combined schedule.
        """
        return combine(InTurn, self, following, "then", "following")

    @overload
    def while_[In](self: Schedule[object], predicate: Callable[[In], bool]) -> Schedule[In]: ...
    @overload
    def while_[In](self: Schedule[In], predicate: Callable[[In], bool]) -> Schedule[In]: ...
    def while_(self, predicate: Callable[[Any], bool]) -> Schedule[Any]:
        """Continue only while *predicate* returns true.

        Args:
            predicate: Called with each failure (for `retry`) or result (for `repeat`). The schedule
                ends at the first false. An exception is a defect.

        Returns:
            The limited schedule.

        Raises:
            TypeError: If *predicate* cannot be called, or is a coroutine function.
        """
        check_callable("while_", "predicate", predicate, "a function that returns a bool")
        check_not_async("while_", "predicate", predicate)
        return While((self,), predicate)

    def up_to(self, seconds: Duration) -> Schedule[In_contra]:
        """Continue only if the next run starts at most *seconds* after the start of the first run.

        Args:
            seconds: The time limit, at least 0.

        Returns:
            The limited schedule.

        Raises:
            ValueError: If it is negative or not finite.
        """
        return UpTo((self,), in_seconds("up_to", "seconds", seconds))

    # ------------------------------------------------------------ inspecting a schedule

    def delays[In](
        self: Schedule[In],
        limit: int | None = None,
        *,
        inputs: Iterable[In] | None = None,
        chance: float | Iterable[float] | None = None,
        durations: Duration | Iterable[Duration] = 0.0,
    ) -> list[float]:
        """List the delays without waiting.

        The list ends with the schedule, or with the shortest of *inputs*, *chance* and *durations*.

        Args:
            limit: The maximum number of delays. None lists all, up to 1,000.
            inputs: The failure or result of each run; required with `while_`.
            chance: Random numbers from 0 to 1, one for each delay, or one for all; required with a
                jitter. 0.0 gives the longest delays.
            durations: The duration of each run in seconds, or one number for all.

        Returns:
            The delays in seconds.

        Raises:
            ValueError: If there are too many delays, if *inputs* or *chance* are missing, or if a
                number is out of range.
        """
        if limit is not None:
            count("delays", "limit", limit, 0)
        if inputs is None and self._needs_input:
            raise ValueError(f"delays: {self!r} depends on its inputs: set inputs=[...]")
        if chance is None and self._needs_chance:
            raise ValueError(f"delays: {self!r} has a jitter: set chance=0.5, or a list of numbers")
        listed: list[float] = []
        state = self._begin()
        elapsed = 0.0
        given_inputs: Iterable[Any] = repeat(None) if inputs is None else inputs
        rounds = zip(
            repeat(None) if limit is None else range(limit),
            given_inputs,
            _for_each_run(0.0 if chance is None else chance),
            _for_each_run(durations),
            strict=False,
        )
        for _, given, chance_now, duration in rounds:
            drawn = number("delays", "chance", chance_now, kind="number", most=1)
            elapsed += in_seconds("delays", "durations", duration)
            decision = self._decide(state, given, elapsed, drawn)
            if decision is None:
                break
            if limit is None and len(listed) == _MAX_LISTED_DELAYS:
                raise ValueError(
                    f"delays: {self!r} has more than {_MAX_LISTED_DELAYS} delays: limit the "
                    "number, as in delays(10)"
                )
            listed.append(decision.delay)
            elapsed += decision.delay
            state = decision.state
        return listed

    def __bool__(self) -> bool:
        """Raise TypeError, because `a and b` would silently be `b`."""
        raise TypeError(
            "a Schedule has no truth value: write a & b or a | b instead of a and b or a or b"
        )


def require_schedule(
    where: str, argument: str, value: object, kind: str = "a Schedule"
) -> Schedule[Any]:
    """Check that *value* is a `Schedule`, and return it."""
    if isinstance(value, Schedule):
        return value  # pyright: ignore[reportUnknownVariableType] - its input type is erased
    hint = ""
    if isinstance(value, int) and not isinstance(value, bool):
        hint = f"; write recurs({value})"
    elif callable(value):
        hint = "; call it: it is a function that returns a schedule"
    raise bad_argument(TypeError, where, f"{argument} must be {kind}, got {quoted(value)}{hint}")


def _for_each_run(value: object) -> Iterable[Any]:
    """Return *value* if it is an iterable of numbers. Otherwise repeat it endlessly."""
    if isinstance(value, Iterable) and not isinstance(value, str | bytes):
        return value  # pyright: ignore[reportUnknownVariableType]
    return repeat(value)


@dataclass(frozen=True, slots=True)
class Combined(Schedule[Any]):
    """Base class of schedules that wrap or combine other schedules.

    Attributes:
        parts: The inner schedules. Nested uses of one operator are flattened, so `a & (b & c)` has
            three parts.
    """

    parts: tuple[Schedule[Any], ...]

    @property
    @override
    def _needs_time(self) -> bool:
        return any(part._needs_time for part in self.parts)

    @property
    @override
    def _needs_chance(self) -> bool:
        return any(part._needs_chance for part in self.parts)

    @property
    @override
    def _needs_input(self) -> bool:
        return any(part._needs_input for part in self.parts)

    @override
    def _begin(self) -> Any:
        return self.parts[0]._begin()


@dataclass(frozen=True, slots=True)
class AllOf(Combined):
    """`a & b`: continue while all schedules continue, and wait for the longest of their delays."""

    @override
    def _begin(self) -> tuple[Any, ...]:
        return tuple(part._begin() for part in self.parts)

    @override
    def _decide(
        self, state: tuple[Any, ...], given: object, elapsed: float, chance: float
    ) -> Decision | None:
        decisions = [
            part._decide(part_state, given, elapsed, chance)
            for part, part_state in zip(self.parts, state, strict=True)
        ]
        # We do not short-circuit, so that `a & b` and `b & a` behave the same even if a predicate
        # raises.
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
    """The state of one still-active schedule within `a | b` or `a.then(b)`."""

    position: int  # the index into the combined schedule's `parts`
    state: object
    began: float = 0.0  # when this part started, in seconds since the combined schedule started


@dataclass(frozen=True, slots=True)
class AnyOf(Combined):
    """`a | b`: continue while any schedule continues, and wait for the shortest delay.

    A schedule that has ended is not consulted again. The state lists the remaining schedules.
    """

    @override
    def _begin(self) -> tuple[_ActivePart, ...]:
        return tuple(_ActivePart(index, part._begin()) for index, part in enumerate(self.parts))

    @override
    def _decide(
        self, state: tuple[_ActivePart, ...], given: object, elapsed: float, chance: float
    ) -> Decision | None:
        delays: list[float] = []
        continuing: list[_ActivePart] = []
        for active in state:
            decision = self.parts[active.position]._decide(active.state, given, elapsed, chance)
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
    """`a.then(b)`: follow each schedule until it ends. The state tracks the current schedule."""

    @override
    def _begin(self) -> _ActivePart:
        return _ActivePart(0, self.parts[0]._begin())

    @override
    def _decide(
        self, state: _ActivePart, given: object, elapsed: float, chance: float
    ) -> Decision | None:
        active = state
        while True:
            part = self.parts[active.position]
            decision = part._decide(active.state, given, elapsed - active.began, chance)
            if decision is not None:
                return Decision(decision.delay, active._replace(state=decision.state))
            position = active.position + 1
            if position == len(self.parts):
                return None
            active = _ActivePart(position, self.parts[position]._begin(), began=elapsed)

    @override
    def __repr__(self) -> str:
        first, *following = self.parts
        return parenthesized(first) + "".join(f".then({part!r})" for part in following)


def parenthesized(schedule: Schedule[Any]) -> str:
    """Return a schedule's repr, in parentheses if a `.method()` after it would need them."""
    return f"({schedule!r})" if isinstance(schedule, AllOf | AnyOf) else repr(schedule)


def combine(
    cls: type[Combined],
    one: Schedule[Any],
    other: object,
    where: str,
    argument: str = "the right side",
) -> Schedule[Any]:
    """Combine two schedules with the operator class *cls*, flattening nested uses of it."""
    following = require_schedule(where, argument, other)
    left = one.parts if isinstance(one, cls) else (one,)
    right = following.parts if isinstance(following, cls) else (following,)
    return cls(left + right)


@dataclass(frozen=True, slots=True)
class While(Combined):
    """`a.while_(predicate)`: follow `a`, but end as soon as *predicate* returns false."""

    predicate: Callable[[Any], bool]

    @property
    @override
    def _needs_input(self) -> bool:
        return True

    @override
    def _decide(self, state: Any, given: object, elapsed: float, chance: float) -> Decision | None:
        advice = "get the answer inside the program that is repeated"
        durable_advice = (
            "unfinished durable runs have taken it for true, so put that change behind free_patched"
        )
        if not holds("while_", self.predicate(given), advice, durable_advice):
            return None
        return self.parts[0]._decide(state, given, elapsed, chance)

    @override
    def __repr__(self) -> str:
        name = getattr(self.predicate, "__qualname__", None) or repr(self.predicate)
        return f"{parenthesized(self.parts[0])}.while_({name.replace('<locals>.', '')})"


@dataclass(frozen=True, slots=True)
class UpTo(Combined):
    """`a.up_to(seconds)`: follow `a`, but end if the next run would start after the time limit."""

    seconds: float

    @property
    @override
    def _needs_time(self) -> bool:
        return True

    @override
    def _decide(self, state: Any, given: object, elapsed: float, chance: float) -> Decision | None:
        decision = self.parts[0]._decide(state, given, elapsed, chance)
        if decision is None:
            return None
        begins = elapsed + decision.delay
        # Allow for rounding errors: three delays of 0.1 add up to slightly more than 0.3.
        in_time = begins <= self.seconds or math.isclose(begins, self.seconds)
        return decision if in_time else None

    @override
    def __repr__(self) -> str:
        return f"{parenthesized(self.parts[0])}.up_to({self.seconds!r})"
