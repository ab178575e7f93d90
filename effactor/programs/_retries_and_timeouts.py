"""Programs in time: `retry`, `repeat`, `every`, `delayed`, `timeout` and `deadline`.

The engine runs time limits itself. The other nodes expand to a program with the operations `Sleep`,
and `Now` and `Random` if the schedule needs them. The state of a schedule belongs to one run.
"""

from __future__ import annotations

import itertools
from functools import partial
from typing import TYPE_CHECKING, Any, Never

from typing_extensions import override

import effactor.programs._structure as structure
from effactor._arguments import count, number
from effactor.programs._program import Always, Composite, Fail, FlatMap, Program, Pure
from effactor.programs._time_random_log import Now, Random, Sleep
from effactor.programs._typevars import A_co, E, E_co, F, F_co
from effactor.schedules._kinds import SHORTEST, fixed, recurs
from effactor.schedules._schedule import a_schedule

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from effactor.schedules._schedule import Schedule


@structure.slotted
class Retry(Composite[A_co, E_co, F_co]):
    """Run *source*, and run it again after a failure until *schedule* ends."""

    source: Program[Any, Any, Any]
    schedule: Schedule[Any]

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        attempt_numbers = itertools.count(1)

        def attempt(on_failure: Callable[[Any], Program[Any, Any, Any]]) -> Program[Any, Any, Any]:
            return RetryAttempt(self.source, on_failure, next(attempt_numbers))

        return _Rounds(self.schedule, attempt, Fail).begin()


@structure.slotted
class RetryAttempt(Program[A_co, E_co, F_co]):
    """One attempt of a retry: run *source*, and *function*'s program if it fails.

    It works like `Lash`. It is a node of its own so that the engine can note on a defect that it
    was not retried, and can give each attempt a span.
    """

    source: Program[Any, Any, Any]
    function: Callable[[Any], Program[Any, Any, Any]]
    number: int


@structure.slotted
class Repeat(Composite[A_co, E_co, F_co]):
    """Run *source*, and run it again after each result until *schedule* ends."""

    source: Program[Any, Any, Any]
    schedule: Schedule[Any]

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        return _Rounds(self.schedule, lambda ended: FlatMap(self.source, ended), Pure).begin()


@structure.slotted
class Delayed(Composite[A_co, E_co, F_co]):
    """Run *source* after some *seconds*."""

    source: Program[Any, Any, Any]
    seconds: float

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        return _after(Sleep(self.seconds), self.source)


@structure.slotted
class Every(Composite[Never, E_co, F_co]):
    """Run *source* now and then every *seconds*, without an end."""

    source: Program[Any, Any, Any]
    seconds: float

    @override
    def expand(self) -> Program[Never, E_co, F_co]:
        return Repeat(self.source, fixed(self.seconds))


@structure.slotted
class _Rounds:
    """One run of a schedule: rounds, each of which makes the next.

    What one hands to the next are arguments, so nothing here ever changes, and nothing
    of a round is left on the stack or the heap when the next begins.
    """

    schedule: Schedule[Any]
    # Makes the program of one round, which calls its argument with what the schedule is to see.
    one: Callable[[Callable[[Any], Program[Any, Any, Any]]], Program[Any, Any, Any]]
    last: Callable[[Any], Program[Any, Any, Any]]

    def begin(self) -> Program[Any, Any, Any]:
        """Note the time and run the first round."""
        if not self.schedule.needs_time:
            return self._run(self.schedule.begin(), 0.0, 0.0, None)
        return FlatMap(Now(), lambda now: self._run(self.schedule.begin(), 0.0, 0.0, now))

    def _run(
        self, state: Any, elapsed: float, delay: float, asked: datetime | None
    ) -> Program[Any, Any, Any]:
        """Run a round, then ask the schedule."""

        def ended(given: Any) -> Program[Any, Any, Any]:
            if asked is None:
                return draw(given, 0.0, None)
            # The time of day may be set back; the delay has been waited for certain.
            return FlatMap(
                Now(), lambda now: draw(given, max(delay, (now - asked).total_seconds()), now)
            )

        def draw(given: Any, passed: float, now: datetime | None) -> Program[Any, Any, Any]:
            ask = partial(self._ask, state, given, elapsed + passed, now)
            return FlatMap(Random(), ask) if self.schedule.needs_chance else ask(0.0)

        return self.one(ended)

    def _ask(
        self, state: Any, given: Any, elapsed: float, now: datetime | None, chance: float
    ) -> Program[Any, Any, Any]:
        decision = self.schedule.decide(state, given, elapsed, chance)
        if decision is None:
            return self.last(given)
        delay, following = decision
        next_round = self._run(following, elapsed, delay, now)
        return _after(Sleep(delay, is_pause=True), next_round)


def _after(sleep: Sleep, program: Program[Any, Any, Any]) -> Program[Any, Any, Any]:
    return FlatMap(sleep, Always(program)) if sleep.seconds > 0 else program


def checked_schedule(where: str, schedule: Any, argument: str = "schedule") -> Schedule[Any]:
    """Return *schedule* if it is one, and `recurs(n)` for a number."""
    if isinstance(schedule, int) and not isinstance(schedule, bool):
        return recurs(count(where, argument, schedule, 0))
    return a_schedule(where, argument, schedule, "a Schedule or a number of repetitions")


def every(seconds: float, program: Program[Any, E, F]) -> Program[Never, E, F]:
    """Run a program periodically, at a fixed rate: now, and then every *seconds*.

    If a run takes longer than the interval, the missed times are skipped.

    Args:
        seconds: The interval, at least a microsecond.
        program: The program. Its results are ignored.

    Returns:
        A program that never returns. It ends when *program* fails or raises, or by an interrupt.

    Raises:
        ValueError: If *seconds* is below a microsecond or not finite.
    """
    source = structure.a_program("every", "program", program)
    return Every(source, number("every", "seconds", seconds, least=SHORTEST))


@structure.slotted
class TimedOut(Program[A_co, E_co, F_co]):
    """Run *source*; after *seconds* interrupt it and fail with `Timeout`."""

    source: Program[Any, Any, Any]
    seconds: float


@structure.slotted
class Deadline(Program[A_co, E_co, F_co]):
    """Like `TimedOut`, but the time limit also applies to asks in forks of *source*."""

    source: Program[Any, Any, Any]
    seconds: float
