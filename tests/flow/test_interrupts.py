"""A flow that has lost a race, or is late, is interrupted at once, and nothing is left of it."""

import asyncio
import math
from typing import Any

import pytest
from effort import SEED, scaled
from flow.workers import Job, check_ends, log, run
from worlds import World

from effactor import ActorSystem
from effactor.errors import Timeout
from effactor.flow import (
    Continue,
    Done,
    Flow,
    agent,
    at_least,
    broadcast,
    first_success,
    loop,
    pure,
    race,
)
from effactor.interpreters import Simulation, explore
from effactor_interpreters.runtime.system.actor_system import system_of

a = agent(Job("a"))
one = agent(Job("one", 1))
hangs = agent(Job("hangs", math.inf))
fails = agent(Job("fails", error=ValueError("boom")))
fails_late = agent(Job("fails late", 1, ValueError("boom")))


def test_the_losers_of_a_race_are_interrupted_at_once(world: World) -> None:
    assert run(world, race(hangs, one, hangs.map(str)), least=1) == "one(x)"
    assert log[-2:] == ["hangs is interrupted"] * 2


BESIDE_A_FAILURE: dict[str, Flow[Any, Any]] = {
    "zip": hangs.zip(fails_late),
    "broadcast": broadcast(hangs, fails_late),
    "race": race(hangs, fails_late),
    "retry": broadcast(hangs.retry(3), fails_late),
    "recover": broadcast(hangs.recover(str), fails_late),
    "fallback": broadcast(hangs.fallback_to(a), fails_late),
}


@pytest.mark.parametrize("flow", BESIDE_A_FAILURE.values(), ids=BESIDE_A_FAILURE)
def test_a_failure_interrupts_what_runs_beside_it(world: World, flow: Flow[Any, Any]) -> None:
    with pytest.raises(ValueError, match="boom"):
        run(world, flow, least=1)
    assert log[-1] == "hangs is interrupted"
    assert log.count("hangs begins") == 1


def test_first_success_interrupts_those_who_have_not_answered(world: World) -> None:
    assert run(world, first_success(hangs, fails, one), least=1) == "one(x)"
    assert log[-1] == "hangs is interrupted"


def test_at_least_fails_as_soon_as_too_few_can_succeed(world: World) -> None:
    def words(error: Exception) -> str:
        return str(error)

    late = at_least(3, hangs, a, fails_late, fails)
    text = "2 of 4 programs failed, but 3 must succeed: ValueError: boom; ValueError: boom"
    assert run(world, late.recover(words), least=1) == text
    assert log[-1] == "hangs is interrupted"


def test_a_timeout_reaches_everything_inside(world: World) -> None:
    with pytest.raises(Timeout):
        run(world, a.flat_map(broadcast(one, at_least(1, hangs, a))).timeout(2), least=2)
    assert log[-1] == "hangs is interrupted"


def test_who_waits_for_a_turn_is_interrupted_too(world: World) -> None:
    with pytest.raises(Timeout):
        run(world, broadcast(hangs, hangs).concurrency(1).timeout(2), least=2)
    assert log == ["hangs begins", "hangs is interrupted"]


def test_a_cancelled_run_interrupts_the_whole_flow(world: World) -> None:
    async def body(system: ActorSystem) -> None:
        flow = a.flat_map(broadcast(hangs, hangs.notify(a)))
        running = asyncio.create_task(system.run_free(flow.to_program("x")))
        await asyncio.sleep(1)
        running.cancel()
        with pytest.raises(asyncio.CancelledError):
            await running
        assert not system_of(system).cells

    log.clear()
    world.run(body)
    assert log[-2:] == ["hangs is interrupted"] * 2


def test_nothing_recovers_from_the_cancellation_of_the_flow_itself(world: World) -> None:
    recovered: list[Exception] = []

    async def hang(_value: object) -> None:
        await asyncio.Event().wait()

    async def body(system: ActorSystem) -> None:
        flow = pure(hang).recover(recovered.append)
        running = asyncio.create_task(system.run_free(flow.to_program("x")))
        await asyncio.sleep(1)
        running.cancel()
        with pytest.raises(asyncio.CancelledError):
            await running

    world.run(body)
    assert not recovered


def goes_round(text: str) -> Continue[str] | Done[str]:
    return Continue(f"{text}.") if len(text) < 9 else Done(text)


def everything() -> Flow[Any, Any]:
    """Combine agents that answer, fail, are slow or hang in all ways."""
    return (
        first_success(hangs, fails, race(one, hangs).tap(a))
        .notify(fails)
        .divert_to(one, bool)
        .zip(at_least(2, a, fails_late, one, a).concurrency(2))
        .map(str)
        .flat_map(lambda _: a.notify(one))
        .flat_map(broadcast(hangs, fails_late).retry(1).fallback_to(a))
        .map(str)
        .flat_map(loop(pure(goes_round)))
    )


def test_all_ways_together_answer_and_leave_nothing(world: World) -> None:
    quorum = "QuorumResult(succeeded=('a(x)', 'one(x)', 'a(x)'), failed=(ValueError('boom'),))"
    assert run(world, everything(), least=3) == f"a(a(('one(x)', {quorum})))"


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["random", "pos", "deviations"])
def test_no_schedule_leaves_a_task_without_its_end(strategy: Any) -> None:
    def scenario(sim: Simulation) -> None:
        log.clear()
        sim.run(everything().to_program("x"))
        check_ends()
        assert not system_of(sim.system).cells

    verdict = explore(scenario, scaled(20), seed=SEED, strategy=strategy)
    assert verdict.ok, verdict
