"""A run continues in production's order before it counts as a livelock."""

import asyncio
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

import pytest

from effactor import Actor, ActorRef, Do, free_ask, free_call, free_sleep, program
from effactor.errors import AskFailed, Livelock, Violation
from effactor.interpreters import SimulatedRun, Simulation, explore, replay, simulate
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Chooser, default
from effactor_interpreters.simulation.events.events import SimulatedEvent
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Setup


class Flag(Actor[str]):
    is_set = False

    def on_receive(self, message: str) -> bool:
        self.is_set |= message == "set"
        return self.is_set


@program
def poller(flag: ActorRef[str], timeout: float | None = None) -> Do[None, AskFailed]:
    while not (yield from free_ask(flag, "get", timeout=timeout)):
        pass


@program
def setter(flag: ActorRef[str], asks: int = 2, sleeps: Sequence[float] = ()) -> Do[None, AskFailed]:
    for seconds in sleeps:
        yield from free_sleep(seconds)
    for _ in range(asks):
        yield from free_ask(flag, "get")
    yield from free_ask(flag, "set")


def pollers_first(sim: Simulation) -> None:
    flag = sim.spawn(Flag)
    sim.run_all([poller(flag), poller(flag), poller(flag), setter(flag)])


def run_with(
    chooser: Chooser, scenario: Callable[[Simulation], object], max_steps: int = MAX_STEPS
) -> SimulatedRun[Any]:
    with guarded():
        return Setup(scenario, 0, max_steps, Conditions()).run(chooser)


# ------------------------------------------------------------ before max_steps


def test_the_default_order_ends_each_starvation_long_before_max_steps() -> None:
    def twice(sim: Simulation) -> None:
        pollers_first(sim)
        pollers_first(sim)

    run = run_with(default, twice)
    assert run.error is None
    assert run.steps < 2000
    assert not run.recorded.left_out


@pytest.mark.thorough
def test_a_chooser_can_hold_a_workflow_back_until_max_steps_and_no_longer() -> None:
    def never_the_setter(_position: int, options: Sequence[SimulatedEvent]) -> int:
        return next(index for index, event in enumerate(options) if "setter" not in event.source)

    run = run_with(never_the_setter, pollers_first, max_steps=2000)
    assert run.error is None
    assert run.steps > 2000


@pytest.mark.thorough
def test_the_workflows_of_a_large_test_still_run_one_after_the_other_by_default() -> None:
    def scenario(sim: Simulation) -> None:
        flag = sim.spawn(Flag)
        sim.run_all([setter(flag, asks=100) for _ in range(10)])

    askers = [each.source for each in run_with(default, scenario).trace if each.kind == "ask"]
    assert len(askers) == 1010
    assert askers == sorted(askers, key=askers.index)


# ------------------------------------------------------------ verdicts


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["portfolio", "random", "pos", "deviations", "exhaustive"])
def test_polling_passes_with_each_strategy(strategy: str) -> None:
    assert explore(pollers_first, 10, strategy=strategy).ok


def forty_steps(sim: Simulation) -> None:
    sim.run(setter(sim.spawn(Flag), asks=18))


def test_a_run_that_ends_in_overtime_is_no_proof_and_the_verdict_names_max_steps() -> None:
    verdict = explore(forty_steps, strategy="exhaustive", max_steps=30)
    assert verdict.ok
    assert not verdict.exhausted
    assert "after max_steps; if the test is long, raise it" in str(verdict)


def test_a_run_that_is_longer_than_its_overtime_is_told_to_raise_max_steps() -> None:
    failure = explore(forty_steps, max_steps=15).failure
    assert failure is not None
    assert isinstance(failure.error, Livelock)
    assert "raise max_steps" in failure.explain()


def fails_after_a_race_and_polling(sim: Simulation) -> None:
    first = sim.spawn(Flag)
    was_set, _ = sim.run_all([free_ask(first, "get"), free_ask(first, "set")])
    flag = sim.spawn(Flag)
    sim.always(lambda: not (was_set and sim.actor(flag).is_set))
    sim.run_all([poller(flag), setter(flag, sleeps=[5])])


@pytest.mark.process
def test_a_failure_in_overtime_is_shrunk_and_replays_in_another_process() -> None:
    failure = explore(fails_after_a_race_and_polling, strategy="random", max_steps=300).failure
    assert failure is not None
    assert isinstance(failure.error, Violation)
    assert len(failure.deviations) == 1
    run = replay(fails_after_a_race_and_polling, failure.token, max_steps=300)
    assert isinstance(run.error, Violation)
    code = (
        "from simulation.test_production_order import *\n"
        f"print(replay(fails_after_a_race_and_polling, {failure.token!r}, max_steps=300).digest)"
    )
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path), "PYTHONHASHSEED": "7"}
    output = subprocess.check_output([sys.executable, "-c", code], env=environment, text=True)
    assert output.strip() == run.digest


@pytest.mark.thorough
@pytest.mark.parametrize("backoff", [0, 0.1])
def test_tasks_that_retry_in_lockstep_are_a_livelock(backoff: float) -> None:
    async def take_both(first: asyncio.Lock, second: asyncio.Lock) -> None:
        has_both = False
        while not has_both:
            async with first:
                await asyncio.sleep(backoff)
                has_both = not second.locked()
                await asyncio.sleep(backoff)

    async def scenario(_sim: Simulation) -> None:
        one = asyncio.Lock()
        other = asyncio.Lock()
        await asyncio.gather(take_both(one, other), take_both(other, one))

    assert isinstance(run_with(default, scenario, max_steps=1000).error, Livelock)


# ------------------------------------------------------------ time


@pytest.mark.thorough
def test_sleeps_end_beside_a_poller_whose_own_timeouts_do_not_expire() -> None:
    def scenario(sim: Simulation) -> None:
        flag = sim.spawn(Flag)
        sim.run_all([poller(flag, timeout=1), setter(flag, sleeps=[2, 2])])

    assert simulate(scenario, max_steps=1000).error is None


def test_a_timeout_ends_a_loop_that_polls_in_vain() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(poller(sim.spawn(Flag)).timeout(5))

    assert isinstance(simulate(scenario, max_steps=300).error, TimeoutError)


def test_work_that_is_a_little_too_long_ends_before_its_timeout() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(setter(sim.spawn(Flag), asks=700).timeout(5))

    assert simulate(scenario, max_steps=1000).error is None


@pytest.mark.thorough
def test_advance_returns_beside_a_poller() -> None:
    class Waiter(Actor[ActorRef[str]]):
        async def on_receive(self, message: ActorRef[str]) -> None:
            while not await message.ask("get"):
                pass

    def scenario(sim: Simulation) -> None:
        flag = sim.spawn(Flag)
        sim.spawn(Waiter).tell_nowait(flag)
        sim.advance(1)
        sim.advance(1)
        sim.run(setter(flag))

    assert simulate(scenario, max_steps=1000).error is None


@pytest.mark.thorough
def test_a_sleep_ends_beside_a_program_that_never_waits() -> None:
    def scenario(sim: Simulation) -> None:
        flag = sim.spawn(Flag)
        actor = sim.actor(flag)

        @program
        def spin() -> Do[None]:
            while not (yield from free_call(lambda: actor.is_set)):
                pass

        sim.run_all([spin(), setter(flag, sleeps=[1])])

    assert simulate(scenario, max_steps=2000).error is None


@pytest.mark.thorough
@pytest.mark.parametrize("max_steps", [200, MAX_STEPS])
def test_a_sleep_ends_beside_polling_threads_while_the_loop_is_blocked(max_steps: int) -> None:
    def scenario(_sim: Simulation) -> None:
        lock = threading.Lock()
        results: list[int] = []

        def poll() -> None:
            while True:
                with lock:
                    if results:
                        return

        def work() -> None:
            time.sleep(0.01)
            with lock:
                results.append(1)

        threads = [threading.Thread(target=target) for target in (poll, poll, work)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    assert run_with(default, scenario, max_steps).error is None
