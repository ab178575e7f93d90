"""Run a scenario live, and look for its history among all orders of the simulator.

The search is `exhaustive`, but it leaves a run as soon as its history differs from the live one. So
it ends soon, and if it ends without that history, no order of the simulator has it.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override
from worlds import FakeClockLoop

from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.handling.thread_calls import ThreadCalls, thread_calls_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.run import MAX_STEPS
from effactor_interpreters.simulation.strategies.dpor import Redundant

if TYPE_CHECKING:
    from collections.abc import Sequence

    from simulation.interchange.steps import Scenario

    from effactor_interpreters.simulation.choices.script import Chooser

TICKS: Final = {"all": 0.0, "many": 0.0007, "few": 0.003, "no": 0.003}
"""By how many direct calls there is time for: the seconds between two reads of the clock.

The time slices end by that clock, and so do the batches of an actor and of the run queue.
"""

_MOST_RUNS: Final = 20_000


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


@dataclass
class _WhileEqual:
    """Chooses as another chooser does, while the history is the beginning of the wanted one."""

    wanted: list[str]
    chooser: Chooser | None = None
    history: list[str] = field(default_factory=list[str])

    def __call__(self, position: int, options: Sequence[Any]) -> int:
        if self.history != self.wanted[: len(self.history)] or self.history == self.wanted:
            raise Redundant
        assert self.chooser is not None
        return self.chooser(position, options)


def _equal_entries(one: list[str], other: list[str]) -> int:
    pairs = enumerate(zip(one, other, strict=False))
    return next((number for number, (a, b) in pairs if a != b), min(len(one), len(other)))


def assert_simulated(scenario: Scenario, wanted: list[str], conditions: Conditions) -> int:
    """Fail unless some order of the simulator has this history; return the runs that it took."""
    guide = _WhileEqual(wanted)

    async def play() -> None:
        await scenario.play(scenario.make_system(), guide.history)

    trials = Trials(lambda _sim: play(), 0, MAX_STEPS, conditions)
    search = trials.plan("exhaustive")
    nearest: list[str] = []
    runs = 0
    with guarded():
        while not search.done and runs < _MOST_RUNS:
            guide.chooser, draw = search.propose()
            guide.history = []
            search.observe(trials.once(guide, draw).recorded)
            runs += 1
            if guide.history == wanted:
                return runs
            nearest = max(nearest, guide.history, key=lambda each: _equal_entries(each, wanted))
    equal = _equal_entries(nearest, wanted)
    tried = "any order" if search.done else f"the first {runs:,} orders"
    raise AssertionError(
        f"after {wanted[:equal]}, production continues with {wanted[equal:]}, but not {tried} of "
        f"the simulator; the nearest continues with {nearest[equal:]}"
    )
