"""Passing tests with 40 to 200 orders, which a search should try about once each."""

import asyncio
from typing import Final

from benchmarks.bugs.actorbugs import Scenario
from effactor import Actor, free_ask, free_tell
from effactor.interpreters import Simulation


class Counter(Actor[int]):
    total = 0

    def on_receive(self, message: int) -> int:
        self.total += message
        return self.total


def two_askers(sim: Simulation) -> None:
    counter = sim.spawn(Counter, "counter")
    twice = free_ask(counter, 1).then(free_ask(counter, 1))
    assert max(sim.run_all([twice, twice])) == 4


def three_tellers(sim: Simulation) -> None:
    counters = [sim.spawn(Counter, name) for name in ("left", "middle", "right")]
    sim.run_all([free_tell(counter, 1) for counter in counters])
    sim.settle()
    assert [sim.actor(counter).total for counter in counters] == [1, 1, 1]


async def three_tasks() -> None:
    finished: list[int] = []

    async def finish(number: int) -> None:
        await asyncio.sleep(0)
        finished.append(number)

    await asyncio.gather(finish(0), finish(1), finish(2))
    assert sorted(finished) == [0, 1, 2]


SMALL_TESTS: Final[tuple[Scenario, ...]] = (two_askers, three_tellers, three_tasks)
