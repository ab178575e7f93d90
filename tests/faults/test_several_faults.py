"""Faults can happen together, and "all schedules tried" covers each of their combinations."""

import asyncio
import time
from contextlib import AsyncExitStack
from itertools import combinations
from typing import Any

import pytest
from faults.brute_force import LASTING, Outcome, Receipt, outcomes

from effactor import Actor, ActorRef, ActorSystem, Do, free_sleep, program
from effactor.durable import Durable
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay
from effactor_interpreters.simulation.stepping.simulated_world import running_world

pytestmark = pytest.mark.search

KINDS = ("drop", "duplicate", "reorder", "delay", "pause", "crash", "restart")


def received_in(sim: Simulation, receivers: str) -> Outcome:
    """Run the test that `brute_force` models."""
    received: list[Receipt] = []
    start = time.monotonic()

    class Node(Actor[int]):
        def on_receive(self, message: int) -> None:
            name = self.context.self_ref.name
            received.append(Receipt(round(time.monotonic() - start), name, message))
            if name == "a":
                nodes["b"].tell_nowait(message)

    nodes: dict[str, ActorRef[int]] = {name: sim.spawn(Node, name) for name in "ab"}
    for message, name in enumerate(receivers):
        nodes[name].tell_nowait(message)
    sim.advance(5 * LASTING)
    return tuple(received)


def searched(receivers: str, faults: Faults, *, is_proof: bool = True) -> set[Outcome]:
    found: set[Outcome] = set()

    def test(sim: Simulation) -> None:
        found.add(received_in(sim, receivers))

    options: dict[str, Any] = {"strategy": "exhaustive", "max_delay": 0, "delivery": "network"}
    verdict = explore(test, 100_000, faults=faults, **options)
    assert verdict.ok, verdict
    assert verdict.runs < 100_000
    assert verdict.exhausted == is_proof
    return found


def in_campaign(*values: object) -> Any:
    return pytest.param(*values, marks=pytest.mark.campaign)


@pytest.mark.parametrize(
    ("receivers", "kinds", "budget"),
    [
        *[("ab", kind, 2) for kind in KINDS if kind != "reorder"],
        ("ab", "drop", 3),
        ("bbb", "reorder", 3),
        ("aa", "restart", 1),
        ("aa", "duplicate", 1),
        *[in_campaign("aab", kind, 2) for kind in KINDS],
        *[in_campaign("ab", kind, 3) for kind in KINDS if kind not in {"drop", "reorder"}],
        *[in_campaign("ab", " ".join(pair), 2) for pair in combinations(KINDS, 2)],
        in_campaign("aa", "drop reorder restart", 3),
    ],
)
def test_a_search_has_exactly_the_outcomes_of_brute_force(
    receivers: str, kinds: str, budget: int
) -> None:
    allowed: dict[str, Any] = dict.fromkeys(kinds.split(), True)
    # Neither the search nor the model makes a second copy of a message.
    is_proof = "duplicate" not in allowed or budget == 1
    found = searched(receivers, Faults(budget, lasting=LASTING, **allowed), is_proof=is_proof)
    assert found == outcomes(receivers, kinds.split(), budget)


def one_message_is_on_time(sim: Simulation) -> None:
    assert any(receipt.time == 0 for receipt in received_in(sim, "ab"))


@pytest.mark.parametrize("strategy", ["portfolio", "random", "pos", "deviations"])
def test_each_strategy_loses_two_messages_of_one_step(strategy: str) -> None:
    verdict = explore(one_message_is_on_time, faults=Faults(2, drop=True), strategy=strategy)
    assert verdict.failure is not None
    assert len(verdict.failure.deviations) == 2
    assert isinstance(replay(one_message_is_on_time, verdict.failure.token).error, AssertionError)


def test_a_second_partition_can_follow_the_first() -> None:
    found = searched("b", Faults(2, partition=True, lasting=LASTING))
    assert {receipt.time for (receipt,) in found} == {0, LASTING, 2 * LASTING}


def test_a_fault_that_was_not_recoverable_is_offered_when_an_actor_is_back() -> None:
    class Node(Actor[str]):
        def on_receive(self, message: str) -> None:
            handled.append(message)

    handled: list[str] = []

    async def test(sim: Simulation) -> None:
        handled.clear()
        a, b, c = [await sim.system.spawn(Node, name) for name in "abc"]
        sim.pause(a)
        b.tell_nowait("only")
        await c.ask("other")
        sim.resume(a)
        await asyncio.sleep(1)
        assert "only" in handled

    faults = Faults(drop="/b", recoverable=lambda situation: not situation.down)
    failure = explore(test, faults=faults, strategy="exhaustive", max_delay=0).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)


def test_a_fault_that_was_not_recoverable_is_offered_when_a_pause_has_run_out() -> None:
    class Node(Actor[str]):
        def on_receive(self, message: str) -> str:
            return message

    async def test(sim: Simulation) -> None:
        a, b = [await sim.system.spawn(Node, name) for name in "ab"]
        b.tell_nowait("only")
        world = running_world()
        options = world.under_way.ready(None)
        world.injector.state.paused[a.path] = None
        assert not world.injector.offers(options)
        world.injector.state.paused.clear()
        assert [each.fault_kind for each in world.injector.offers(options)] == ["drop"]

    faults = Faults(drop="/b", recoverable=lambda situation: not situation.down)
    verdict = explore(test, 1, faults=faults)
    assert verdict.ok, verdict


@program
def nap() -> Do[None, Any]:
    yield from free_sleep(1)


@pytest.mark.parametrize("kind", ["kill_replica", "pause_replica"])
def test_two_replicas_can_fail_at_one_moment(kind: str) -> None:
    steps_of_faults: list[list[int]] = []

    async def test(sim: Simulation) -> None:
        async with AsyncExitStack() as stack:
            with sim.no_faults():
                for name in "abc":
                    system = await stack.enter_async_context(ActorSystem(name))
                    await system.spawn(Idle)
                    await stack.enter_async_context(Durable(system, "postgresql://db/naps", [nap]))
                    await asyncio.sleep(0.01)
            await asyncio.sleep(0.01)
            steps_of_faults.append([fault.at for fault in running_world().fault_history.taken])
            with sim.no_faults():
                await stack.aclose()

    class Idle(Actor[str]):
        def on_receive(self, message: str) -> None:
            pass

    allowed: dict[str, Any] = {kind: ["a", "b"]}
    verdict = explore(test, 12, faults=Faults(2, **allowed), strategy="random", max_delay=0)
    assert verdict.ok, verdict
    assert any(len(steps) == 2 and steps[0] == steps[1] for steps in steps_of_faults)
