"""Code that waits with `asyncio.sleep(0)` ends in a simulation as it does live."""

# ruff: noqa: ASYNC110 - what is advised against is what is tested

import asyncio
import itertools
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from racing_scenarios import Counter, Get, Set

from effactor import Actor, free_ask, free_sleep, free_stop, free_tell, handler, pure, race
from effactor.coordination import Semaphore
from effactor.errors import Deadlock, Livelock
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.runtime.system.actor_system import system_of


class Cell(Actor[Get | Set]):
    """Answers once it has something, which it waits for without letting time pass."""

    def __init__(self, source: Cell | None = None) -> None:
        self.n = 0
        self.source = source or self

    @handler
    async def get(self, message: Get) -> int:
        while self.source.n == 0:
            await asyncio.sleep(0)
        return self.source.n

    @handler
    def set(self, message: Set) -> None:
        self.n = message.n


class One(Actor[Get]):
    @handler
    def get(self, message: Get) -> int:
        return 1


async def until_it_is_done(sim: Simulation) -> int:
    one = await sim.system.spawn(One)
    task = asyncio.create_task(one.ask(Get()))
    while not task.done():
        await asyncio.sleep(0)
    return task.result()


async def for_some_turns(sim: Simulation) -> int:
    one = await sim.system.spawn(One)
    task = asyncio.create_task(one.ask(Get(), timeout=5))
    for _ in range(10):
        await asyncio.sleep(0)
    return task.result()


async def for_a_timer(sim: Simulation) -> int:
    task = asyncio.create_task(asyncio.sleep(3, 1))
    while not task.done():
        await asyncio.sleep(0)
    return task.result()


@pytest.mark.search
@pytest.mark.parametrize("scenario", [until_it_is_done, for_some_turns, for_a_timer])
def test_a_scenario_that_spins_sees_what_happens_meanwhile(
    scenario: Callable[[Simulation], Awaitable[int]],
) -> None:
    answers: list[int] = []

    async def counted(sim: Simulation) -> None:
        answers.append(await scenario(sim))

    verdict = explore(counted, 50, max_delay=0)
    assert verdict.failure is None
    assert set(answers) == {1}


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["portfolio", "exhaustive"])
def test_a_handler_that_spins_sees_what_others_do(strategy: str) -> None:
    def scenario(sim: Simulation) -> None:
        source = sim.spawn(Cell, "source")
        waiting = sim.spawn(lambda: Cell(sim.actor(source)), "waiting")
        assert sim.run_all([free_ask(waiting, Get()), free_ask(source, Set(7))]) == [7, None]

    assert explore(scenario, 50, strategy=strategy).failure is None


@pytest.mark.thorough
def test_a_livelock_names_who_spins() -> None:
    async def spin() -> None:
        while True:
            await asyncio.sleep(0)

    async def two(_: Simulation) -> None:
        await asyncio.gather(spin(), spin())

    async def counting(_: Simulation) -> None:
        for _turn in itertools.count():
            await asyncio.sleep(0)

    error = simulate(two).error
    assert isinstance(error, Livelock)
    assert sorted(who.partition(" ")[0] for who in error.busiest) == ["/spin#1", "/spin#2"]
    assert "virtual time never advances" in str(error)
    assert "busiest: /scenario" in str(simulate(counting).error)


def test_an_actor_that_pauses_does_not_spin() -> None:
    def scenario(sim: Simulation) -> bool:
        source = sim.spawn(Cell, "source")
        waiting = sim.spawn(lambda: Cell(sim.actor(source)), "waiting")
        task = system_of(sim.system).loop.create_task(waiting.ask(Get()))
        sim.advance(1)
        sim.pause(waiting)
        sim.run(free_ask(source, Set(7)))
        sim.advance(1)
        paused = not task.done()
        sim.resume(waiting)
        sim.advance(1)
        return paused and task.result() == 7

    assert simulate(scenario).value


@pytest.mark.search
def test_a_long_program_does_not_wait_for_an_actor_that_pauses() -> None:
    began = asyncio.Event()
    long = pure(0)
    for n in range(9000):  # more than a program may do before others run
        long = long.then(pure(n))

    class Pausing(Actor[Get]):
        @handler
        async def get(self, message: Get) -> int:
            began.set()
            await asyncio.sleep(0)
            await asyncio.sleep(0)
            return 1

    async def run(sim: Simulation) -> int:
        await began.wait()
        return await sim.system.run_free(long)

    def scenario(sim: Simulation) -> list[int | None]:
        began.clear()
        ref = sim.spawn(Pausing)
        system_of(sim.system).loop.create_task(ref.ask(Get()))
        task = system_of(sim.system).loop.create_task(run(sim))
        sim.run(pure(0))
        sim.run(pure(0))  # now the handler is ready, and *long* is to resume after it
        sim.pause(ref)
        sim.advance(0)
        results = [task.result(), sim.run(race(long, free_sleep(1)))]
        sim.resume(ref)
        return results

    assert simulate(scenario).value == [8999, 8999]


class Overlapping(Actor[Get]):
    """Loses updates where its handlers overlap, which they can at one place alone."""

    def __init__(self) -> None:
        self.n = 0

    @handler
    async def get(self, message: Get) -> int:
        before = self.n
        await asyncio.sleep(0)
        self.n = before + 1
        return self.n


@pytest.mark.search
def test_handlers_that_overlap_race_where_one_sleeps_for_no_time() -> None:
    def outcomes(strategy: str) -> set[int]:
        seen: set[int] = set()

        def scenario(sim: Simulation) -> None:
            ref = sim.spawn(Overlapping, reentrant=True)
            sim.run_all([free_ask(ref, Get()) for _ in range(2)])
            seen.add(sim.actor(ref).n)

        assert explore(scenario, 5000, strategy=strategy, delivery="network").runs < 5000
        return seen

    assert outcomes("deviations") == outcomes("exhaustive") == {1, 2}


@pytest.mark.search
def test_a_handler_that_is_cancelled_while_it_sleeps_for_no_time_does_not_resume() -> None:
    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Overlapping, reentrant=True)
        sim.run_all([free_tell(ref, Get()), free_stop(ref, "now")])
        sim.settle()

    assert explore(scenario, 200).ok


@pytest.mark.parametrize("spins", [free_ask, free_tell])
def test_whoever_spins_in_vain_is_named_and_told_what_to_do(spins: Any) -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(spins(sim.spawn(Cell, "cell"), Get()))

    error = simulate(scenario).error
    assert isinstance(error, Livelock)
    assert "/cell (waits in a loop with asyncio.sleep(0)" in str(error)
    assert "await asyncio.sleep(0.01)" in str(error)


def test_a_deadlock_is_named_though_somebody_spins_until_it_ends() -> None:
    first, second = Semaphore(1, name="first"), Semaphore(1, name="second")

    async def scenario(sim: Simulation) -> None:
        both = [
            one.with_permit(free_sleep(1).then(other.with_permit(pure(0))))
            for one, other in ((first, second), (second, first))
        ]
        tasks = [asyncio.create_task(sim.system.run_free(each)) for each in both]
        while not all(task.done() for task in tasks):
            await asyncio.sleep(0)

    error = simulate(scenario).error
    assert isinstance(error, Deadlock)
    assert error.cycle


def test_a_task_that_spins_in_the_background_is_nobodys_concern() -> None:
    async def scenario(sim: Simulation) -> float:
        async def spin() -> None:
            while True:
                await asyncio.sleep(0)

        task = asyncio.create_task(spin())
        await asyncio.sleep(3)
        assert not task.done()
        return asyncio.get_running_loop().time()

    assert simulate(scenario).value == 3


@pytest.mark.search
def test_both_complete_searches_come_to_the_same_outcomes_of_code_that_spins() -> None:
    def outcomes(strategy: str) -> set[int]:
        seen: set[int] = set()

        async def scenario(sim: Simulation) -> None:
            total = await sim.system.spawn(Counter)

            async def add_one() -> None:
                await total.tell(Set(await total.ask(Get()) + 1))

            task = asyncio.create_task(add_one())
            while not task.done():
                await asyncio.sleep(0)
            await total.tell(Set(10))
            seen.add(await total.ask(Get()))

        assert explore(scenario, 5000, strategy=strategy, delivery="network").runs < 5000
        return seen

    found = outcomes("deviations")
    assert len(found) > 1
    assert found == outcomes("exhaustive")
