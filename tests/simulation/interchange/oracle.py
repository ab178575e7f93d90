"""Run a scenario live, and look for its history among all orders of the simulator.

The search tries the same orders as `exhaustive`, but it leaves a run as soon as its history differs
from the live one. So it ends soon, and if it ends without that history, no order has it.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from itertools import count
from typing import TYPE_CHECKING, Final, NamedTuple

from typing_extensions import override
from worlds import FakeClockLoop

from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.handling.thread_calls import ThreadCalls, thread_calls_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Setup
from effactor_interpreters.simulation.strategies.dpor import Redundant

if TYPE_CHECKING:
    from collections.abc import Sequence

    from simulation.interchange.steps import Scenario


TICKS: Final = {"all": 0.0, "many": 0.0007, "few": 0.003, "no": 0.003}
"""By how many direct calls there is time for: the seconds between two reads of the clock.

The time slices end by that clock, and so do the batches of an actor and of the run queue.
"""

_MOST_RUNS: Final = 20_000
_DEPTH_FIRST_RUNS: Final = 60


class _LoopThatWaitsForThreads(FakeClockLoop):
    """Its clock does not jump while a call of `free_thread` has not returned."""

    calls: ThreadCalls | None = None

    @override
    def _run_once(self) -> None:
        if self.calls is not None and self.calls._unfinished:
            self.call_soon(int)
        super()._run_once()


def live_history(scenario: Scenario, direct_calls: str) -> list[str]:
    history: list[str] = []
    loop = _LoopThatWaitsForThreads()

    async def main() -> None:
        world = LiveWorld()
        world.clock = count(step=TICKS[direct_calls]).__next__
        public = scenario.make_system(world=world)
        system = system_of(public)
        system.bind()
        if direct_calls == "no":
            system.time_slice.disable()
        loop.calls = thread_calls_of(system)
        await scenario.play(public, history)

    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        runner.run(main())
    return history


Deviations = dict[int, int]
"""The choices of an order that are not the default, by their positions."""


@dataclass
class _WhileEqual:
    """Follows deviations, while the history is the beginning of the wanted one."""

    wanted: list[str]
    deviations: Deviations
    history: list[str] = field(default_factory=list[str])

    def __call__(self, position: int, _options: Sequence[object]) -> int:
        if self.history != self.wanted[: len(self.history)] or self.history == self.wanted:
            raise Redundant
        return self.deviations.get(position, 0)


class _Untried(NamedTuple):
    """An order, and how many entries of the history were right in the one that it departs from."""

    equal_entries: int
    deviations: Deviations


def _take_next(untried: list[_Untried], runs: int) -> Deviations:
    """Search depth first. But the wrong choice may be an early one, so also try simple orders."""
    if runs < _DEPTH_FIRST_RUNS or runs % 2:
        return untried.pop().deviations
    simplest = min(untried, key=lambda each: (len(each.deviations), -each.equal_entries))
    untried.remove(simplest)
    return simplest.deviations


def _equal_entries(one: list[str], other: list[str]) -> int:
    pairs = enumerate(zip(one, other, strict=False))
    return next((number for number, (a, b) in pairs if a != b), min(len(one), len(other)))


def _choices_of(scenario: Scenario, guide: _WhileEqual, conditions: Conditions) -> list[int]:
    """Run one order, and return the number of options at each of its choices."""

    async def play(_sim: object) -> None:
        await scenario.play(scenario.make_system(), guide.history)

    return Setup(play, 0, MAX_STEPS, conditions).run(guide).recorded.widths


def assert_simulated(scenario: Scenario, wanted: list[str], conditions: Conditions) -> int:
    """Fail unless some order of the simulator has this history; return the runs that it took."""
    untried = [_Untried(0, {})]
    nearest: list[str] = []
    runs = 0
    with guarded():
        while untried and runs < _MOST_RUNS:
            runs += 1
            guide = _WhileEqual(wanted, _take_next(untried, runs))
            widths = _choices_of(scenario, guide, conditions)
            if guide.history == wanted:
                return runs
            equal = _equal_entries(guide.history, wanted)
            if equal >= _equal_entries(nearest, wanted):
                nearest = guide.history
            for position in range(max(guide.deviations, default=-1) + 1, len(widths)):
                others = reversed(range(1, widths[position]))
                untried += [_Untried(equal, guide.deviations | {position: n}) for n in others]
    equal = _equal_entries(nearest, wanted)
    tried = f"the first {runs:,} orders" if untried else "any order"
    raise AssertionError(
        f"after {wanted[:equal]}, production continues with {wanted[equal:]}, but not {tried} of "
        f"the simulator; the nearest continues with {nearest[equal:]}"
    )
