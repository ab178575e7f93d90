"""A fault that is planned with `at=` waits until its actor has started."""

import asyncio
from collections.abc import Callable
from functools import partial

import pytest

from effactor import Actor, free_now, free_sleep
from effactor.faults import Fault, Faults, clock, crash, partition, pause, restart, slow
from effactor.interpreters import Simulation, explore, replay, simulate

KINDS = [restart, pause, crash, slow, partial(clock, skew=60)]


class Plain(Actor[str]):
    def on_receive(self, message: str) -> None:
        pass


class Ticking(Plain):
    def on_started(self) -> None:
        self.context.every(0.2, "tick")


class Recovering(Plain):
    async def on_started(self) -> None:
        await asyncio.sleep(2)


def times_of_faults(scenario: Callable[[Simulation], object], *plan: Fault) -> list[float]:
    """Return the moments at which faults began or ended, and check that the run replays."""
    run = simulate(scenario, faults=Faults(plan=plan), jitter=0)
    assert run.error is None
    assert replay(scenario, run.token).digest == run.digest
    return sorted({each.time for each in run.records if each.kind in {"fault", "crash"}})


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(("actor", "started"), [(Recovering, 5), (Plain, 3)])
@pytest.mark.parametrize("at", [1, 3])
def test_the_fault_waits_for_the_spawn_and_for_on_started(
    kind: Callable[..., Fault], actor: type[Plain], started: float, at: float
) -> None:
    def scenario(sim: Simulation) -> None:
        sim.advance(3)
        sim.spawn(actor, "node")
        sim.advance(1)

    assert times_of_faults(scenario, kind("/node", at=at)) == [started]


@pytest.mark.parametrize("kind", KINDS)
def test_the_fault_waits_until_a_restarted_actor_has_started_again(
    kind: Callable[..., Fault],
) -> None:
    def scenario(sim: Simulation) -> None:
        sim.spawn(Recovering, "node")
        sim.advance(8)

    assert times_of_faults(scenario, restart("/node", at=3), kind("/node", at=4)) == [3, 5]


def test_a_pause_that_has_waited_lasts_its_whole_time() -> None:
    def scenario(sim: Simulation) -> float:
        node = sim.spawn(Recovering, "node")
        sim.run(node.free_ask("ping"))
        return sim.run(free_now()).second

    plan = pause("/node", at=1, lasting=4)
    assert simulate(scenario, faults=Faults(plan=plan)).value == 6


def test_a_partition_and_the_pause_of_a_run_need_no_actor() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(free_sleep(3).named("nap"))

    plan = partition(["/a"], ["/b"], at=1), pause("/nap#1", at=2, lasting=0.5)
    assert times_of_faults(scenario, *plan) == [1, 2]


def test_a_run_replays_although_the_actor_never_starts() -> None:
    def scenario(sim: Simulation) -> None:
        sim.spawn(Plain, "plain")
        sim.advance(3)

    assert times_of_faults(scenario, crash("/nobody", at=1), crash("/plain", at=2)) == [2]


@pytest.mark.search
@pytest.mark.parametrize("kind", [restart, crash, partial(pause, lasting=None)])
def test_no_order_lets_the_fault_fail_the_spawn(kind: Callable[..., Fault]) -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Ticking, "node")
        await asyncio.sleep(1)

    verdict = explore(scenario, 40, faults=Faults(plan=kind("/node", at=0.5)))
    assert verdict.ok, verdict
    assert list(verdict.injected.values()) == [verdict.runs]
