"""List the delays of a schedule without waiting: `schedule.delays()`."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import repeat
from typing import TYPE_CHECKING, Any, Final

from effactor._arguments import count, number

if TYPE_CHECKING:
    from effactor.schedules._schedule import Schedule

MOST: Final = 1000
"""Delays that are listed without a limit."""


def delays(
    schedule: Schedule[Any],
    limit: int | None,
    *,
    inputs: Iterable[Any] | None,
    chance: float | Iterable[float] | None,
    durations: float | Iterable[float],
) -> list[float]:
    """List the delays; `Schedule.delays` says what the arguments mean.

    Args:
        limit: The most to list, or None.
        inputs: What it is given, or None.
        chance: The chances, or None.
        durations: How long each round takes, in seconds.

    Returns:
        The delays in seconds.
    """
    if limit is not None:
        count("delays", "limit", limit, 0)
    if inputs is None and schedule.needs_input:
        raise ValueError(f"delays: {schedule!r} depends on its inputs: set inputs=[...]")
    if chance is None and schedule.needs_chance:
        raise ValueError(f"delays: {schedule!r} has a jitter: set chance=0.5, or a list of numbers")
    listed: list[float] = []
    state, elapsed = schedule.begin(), 0.0
    rounds = zip(
        repeat(None) if limit is None else range(limit),
        repeat(None) if inputs is None else inputs,
        _each("chance", 0.0 if chance is None else chance),
        _each("durations", durations),
        strict=False,
    )
    for _, given, chance_now, duration in rounds:
        drawn = number("delays", "chance", chance_now, kind="number", most=1)
        elapsed += number("delays", "durations", duration)
        decision = schedule.decide(state, given, elapsed, drawn)
        if decision is None:
            break
        if limit is None and len(listed) == MOST:
            raise ValueError(
                f"delays: {schedule!r} has more than {MOST} delays: limit the number, "
                "as in delays(10)"
            )
        listed.append(decision.delay)
        elapsed += decision.delay
        state = decision.state
    return listed


def _each(argument: str, value: Any) -> Iterable[Any]:
    if isinstance(value, Iterable) and not isinstance(value, str | bytes):
        return value  # pyright: ignore[reportUnknownVariableType]
    return repeat(number("delays", argument, value))
