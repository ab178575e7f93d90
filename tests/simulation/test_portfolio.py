"""The default search fits its mix of strategies to the test, and enumerates a tiny test."""

import asyncio
import random
from collections import Counter
from contextlib import suppress
from itertools import count
from typing import Any

import pytest
from effort import SEED, sample, seeds
from simulation.generated import MAX_DELAY, generated

from benchmarks.bugs.heartbeats.small_tests import SMALL_TESTS, two_askers
from effactor import Actor, ActorRef, free_ask, free_tell
from effactor.errors import NonDeterminism
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore
from effactor.programs import every
from effactor_interpreters.simulation.choices.script import UniformRandom
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.workflows.steering import PlanChooser

pytestmark = pytest.mark.search


def turns_of(test: Any, after: int = 0, **conditions: Any) -> Counter[str]:
    """Count how many of ten runs pause, stall or walk randomly, *after* so many other runs."""
    trials = Trials(as_scenario("explore", test), 0, 10_000).with_conditions(**conditions)
    portfolio = trials.plan("portfolio")
    turns: Counter[str] = Counter()
    with guarded():
        for number in range(after + 10):
            if number == after:
                turns.clear()
            chooser, draw = portfolio.propose()
            run = trials.run_once(chooser, draw)
            assert run.ok, run.error
            portfolio.observe(run.recorded)
            turns["pause"] += isinstance(chooser, PlanChooser)
            turns["stall"] += hasattr(chooser, "has_stalled")
            turns["walk"] += isinstance(chooser, UniformRandom)
    return +turns


class Node(Actor[str]):
    def on_receive(self, message: str) -> None:
        if message == "every":
            self.context.every(0.01, "tick")
        elif message == "again":
            self.context.schedule_once(0.01, "again")


async def with_every(_sim: Simulation, node: ActorRef[str]) -> None:
    await node.ask("every")


async def with_chain_of_timers(_sim: Simulation, node: ActorRef[str]) -> None:
    await node.ask("again")


async def with_program(sim: Simulation, node: ActorRef[str]) -> None:
    await sim.system.run_free(every(0.01, free_tell(node, "tick")))


async def with_task(_sim: Simulation, node: ActorRef[str]) -> None:
    while True:
        await asyncio.sleep(random.uniform(0.009, 0.011))
        await node.tell("tick")


@pytest.mark.parametrize("beat", [with_every, with_chain_of_timers, with_program, with_task])
def test_periodic_ticks_do_not_make_a_test_large(beat: Any) -> None:
    async def test(sim: Simulation) -> None:
        nodes = [await sim.system.spawn(Node) for _ in range(3)]
        tasks = [asyncio.create_task(beat(sim, node)) for node in nodes]
        await asyncio.sleep(0.305)
        for task in tasks:
            task.cancel()

    assert turns_of(test) == {"stall": 5, "pause": 2}


@pytest.mark.parametrize(
    ("seconds", "turns"), [(0.02, {"stall": 1, "pause": 7}), (1, {"stall": 5, "pause": 2})]
)
def test_a_loop_that_ends_is_a_heartbeat_only_if_no_pause_can_outlast_it(
    seconds: float, turns: dict[str, int]
) -> None:
    async def test(sim: Simulation) -> None:
        node = await sim.system.spawn(Node)

        async def work() -> None:
            for _ in range(10):
                await asyncio.sleep(seconds)
                await node.ask("step")

        await asyncio.gather(*(work() for _ in range(4)))

    assert turns_of(test) == turns
    assert turns_of(test, max_delay=60) == {"stall": 1, "pause": 7}


def test_a_large_test_stays_large_beside_a_heartbeat() -> None:
    def test(sim: Simulation) -> None:
        node = sim.spawn(Node)
        sim.run(free_ask(node, "every"))
        sim.advance(0.3)
        sim.run_all([free_ask(node, "step") for _ in range(40)])

    assert turns_of(test) == {"stall": 3, "pause": 5}


def eight_askers(sim: Simulation) -> None:
    node = sim.spawn(Node)
    sim.run_all([free_ask(node, "step") for _ in range(8)])


def test_pos_gets_the_turn_after_a_stall_that_has_repeated_a_schedule() -> None:
    assert turns_of(two_askers) == {"stall": 1, "pause": 5}


def test_only_a_test_without_messages_has_random_walks() -> None:
    async def beat() -> None:
        for _ in range(20):
            await asyncio.sleep(1)

    async def without_messages() -> None:
        await asyncio.gather(*(beat() for _ in range(4)))

    assert turns_of(without_messages) == {"walk": 2, "pause": 5}
    assert turns_of(eight_askers) == {"stall": 2, "pause": 5}


def test_a_small_test_that_is_not_tiny_gets_more_stalls_once_its_pauses_are_tried() -> None:
    assert turns_of(eight_askers, after=200) == {"stall": 4, "pause": 1}


# ------------------------------------------------------------ tiny tests


@pytest.mark.parametrize("scenario", SMALL_TESTS)
def test_a_tiny_test_repeats_at_most_ten_schedules(scenario: Any) -> None:
    verdict = explore(scenario)
    assert verdict.exhausted
    assert verdict.distinct == explore(scenario, strategy="exhaustive").runs
    assert verdict.runs <= verdict.distinct + 10


def test_the_enumeration_of_a_generated_test_leaves_out_no_schedule() -> None:
    compared = 0
    for seed in range(SEED, SEED + sample(gate=10, campaign=25)):
        outcomes: set[Any] = set()
        verdict = explore(generated(seed, outcomes, clients=2), 120, seed, max_delay=MAX_DELAY)
        if not verdict.ok or verdict.runs == 120:
            continue
        all_outcomes: set[Any] = set()
        scenario = generated(seed, all_outcomes, clients=2)
        proof = explore(scenario, 120, strategy="exhaustive", max_delay=MAX_DELAY)
        assert (verdict.distinct, verdict.exhausted) == (proof.runs, proof.exhausted), seed
        assert outcomes == all_outcomes, seed
        compared += 1
    assert compared


@pytest.mark.parametrize("seed", seeds(3))
def test_the_enumeration_leaves_out_no_fault(seed: int) -> None:
    def test(sim: Simulation) -> None:
        node = sim.spawn(Node)
        for _ in range(3):
            with suppress(Exception):
                sim.run(free_ask(node, "step"))

    faults = Faults(2, drop=True, crash=True)
    verdict = explore(test, seed=seed, faults=faults)
    assert verdict.exhausted
    assert verdict.distinct == explore(test, strategy="exhaustive", faults=faults).runs


def test_a_test_that_draws_numbers_is_not_enumerated() -> None:
    numbers: set[float] = set()

    def test(sim: Simulation) -> None:
        numbers.add(random.random())
        two_askers(sim)

    assert not explore(test, 100).exhausted
    assert len(numbers) > 80


def test_an_enumerated_test_is_still_checked_for_nondeterminism() -> None:
    runs = count()

    def test(sim: Simulation) -> int:
        two_askers(sim)
        return min(max(30, next(runs)), 60)

    failure = explore(test).failure
    assert failure is not None
    assert isinstance(failure.error, NonDeterminism)
