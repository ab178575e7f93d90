"""The laws of flows, for flows drawn at random; and that all worlds agree about each flow."""

from collections.abc import Callable
from typing import Any

import pytest
from effort import scaled
from flow.flows import (
    DAY,
    AnyFlow,
    F,
    Hangs,
    Refuses,
    both,
    f,
    flows,
    g,
    is_even,
    refuse,
    same,
    step,
    told,
)
from hypothesis import given, settings
from hypothesis import strategies as st
from returns.result import Result, Success
from worlds import WORLDS, World

from effactor import ActorSystem
from effactor.flow import (
    Continue,
    Done,
    Flow,
    agent,
    at_least,
    broadcast,
    first_success,
    loop,
    loop_with_state,
    pure,
    race,
    zip_all,
)
from effactor.interpreters import Simulation, explore
from effactor_interpreters.runtime.system.actor_system import system_of

LIVE, QUEUED, _, SIMULATED, SIMULATED_OTHERWISE = WORLDS


def ending_of(result: Result[object, Exception]) -> str:
    return told(result.unwrap()) if isinstance(result, Success) else "failed"


def outcome(world: World, flow: AnyFlow, value: Any) -> str:
    """Run a flow and tell how it ended; nothing must be left of it."""

    async def body(system: ActorSystem) -> str:
        result = await system.run_free(flow.to_program(value).attempt())
        assert not system_of(system).cells
        return ending_of(result)

    return world.run(body)


@pytest.mark.search
@given(flows(), st.sampled_from([0, (0, 1), [0, 1]]))
def test_all_worlds_agree_about_a_flow(flow: AnyFlow, value: Any) -> None:
    live = outcome(LIVE, flow, value)
    assert live == outcome(SIMULATED, flow, value)
    assert live == outcome(SIMULATED_OTHERWISE, flow, value)
    assert live == outcome(QUEUED, flow, value)


@pytest.mark.search
@settings(max_examples=scaled(6))
@given(flows())
def test_no_order_of_events_changes_how_a_flow_ends(flow: AnyFlow) -> None:
    expected = outcome(LIVE, flow, 0)

    def scenario(sim: Simulation) -> None:
        result = sim.run(flow.to_program(0).attempt())
        assert ending_of(result) == expected
        assert not system_of(sim.system).cells

    # Messages take less than the second of these flows' timeouts.
    verdict = explore(scenario, schedules=20, max_delay=0)
    assert verdict.ok, verdict


def yes(_value: object) -> bool:
    return True


def swapped(pair: tuple[Any, Any]) -> tuple[Any, Any]:
    return pair[1], pair[0]


def value_of(answer: Any) -> Any:
    return answer.value


def always(flow: AnyFlow) -> Callable[[Any], AnyFlow]:
    return lambda _value: flow


def without_state(body: AnyFlow) -> AnyFlow:
    """Let the body of a loop pass its state on."""
    return pure(swapped).flat_map(pure(same).zip(body)).map(swapped)


Law = tuple[AnyFlow, AnyFlow]

LAWS: dict[str, Callable[[AnyFlow, AnyFlow, AnyFlow], Law]] = {
    # A category: flows are its arrows, `pure(same)` is the identity.
    "identity first": lambda a, _b, _c: (pure(same).flat_map(a), a),
    "identity last": lambda a, _b, _c: (a.flat_map(pure(same)), a),
    "flat_map is associative": lambda a, b, c: (
        a.flat_map(b).flat_map(c),
        a.flat_map(b.flat_map(c)),
    ),
    # `pure` takes functions to arrows, and `map` is a functor.
    "pure of a composition": lambda _a, _b, _c: (
        pure(f).flat_map(pure(g)),
        pure(lambda value: g(f(value))),
    ),
    "map of the identity": lambda a, _b, _c: (a.map(same), a),
    "map of a composition": lambda a, _b, _c: (a.map(f).map(g), a.map(lambda value: g(f(value)))),
    "map is flat_map of pure": lambda a, _b, _c: (a.map(f), a.flat_map(pure(f))),
    "a function may choose the flow": lambda a, b, _c: (a.flat_map(always(b)), a.flat_map(b)),
    # Failures: `fallback_to` is a monoid, whose neutral flow always fails.
    "fallback_to is associative": lambda a, b, c: (
        a.fallback_to(b).fallback_to(c),
        a.fallback_to(b.fallback_to(c)),
    ),
    "a failure has a fallback": lambda a, _b, _c: (agent(Refuses).fallback_to(a), a),
    "a failure is no fallback": lambda a, _b, _c: (a.fallback_to(agent(Refuses)), a),
    "recover does not touch answers": lambda a, b, _c: (a.recover(f).recover_with(b), a.recover(f)),
    "recover continues with the exception": lambda a, _b, _c: (
        a.flat_map(pure(refuse)).recover(g),
        pure(refuse).recover(g),
    ),
    "recover is recover_with of pure": lambda a, _b, _c: (a.recover(f), a.recover_with(pure(f))),
    "a failure is not mapped": lambda a, b, _c: (
        agent(Refuses).flat_map(a).recover_with(b),
        agent(Refuses).recover_with(b),
    ),
    "retry of none": lambda a, _b, _c: (a.retry(0), a),
    "retry of a failure that stays": lambda a, _b, _c: (a.retry(2), a),
    # At once.
    "zip is symmetric": lambda a, b, _c: (a.zip(b).map(swapped), b.zip(a)),
    "broadcast of two is zip": lambda a, b, _c: (broadcast(a, b), a.zip(b)),
    "zip_all of pairs is zip": lambda a, b, _c: (
        pure(both).flat_map(zip_all(a, b)),
        pure(both).flat_map(a.zip(b)),
    ),
    "a race with a flow that never ends": lambda a, _b, _c: (race(agent(Hangs), a), a),
    "the first success of failures and one": lambda a, _b, _c: (
        first_success(agent(Refuses), a, agent(Refuses)),
        a,
    ),
    "at least all is all": lambda a, b, _c: (
        at_least(2, a, b).map(lambda quorum: quorum.succeeded),
        broadcast(a, b),
    ),
    "at least two of a failure and a flow that never ends": lambda a, _b, _c: (
        at_least(2, agent(Hangs), agent(Refuses)).fallback_to(a),
        a,
    ),
    # What lets the output pass.
    "tap": lambda a, b, _c: (a.tap(b.recover(f)), a),
    "and_then": lambda a, _b, _c: (a.and_then(f), a),
    "notify": lambda a, b, _c: (a.notify(b), a),
    "divert_to": lambda a, b, _c: (a.divert_to(b, is_even), a),
    "filter": lambda a, _b, _c: (a.filter(yes), a),
    "guard": lambda a, _b, _c: (a.guard(pure(yes)), a),
    "timeout": lambda a, _b, _c: (a.timeout(2 * DAY), a),
    "concurrency": lambda a, _b, _c: (a.concurrency(1000), a),
    # Choices.
    "branch of anything": lambda a, b, c: (a.branch({object: b, int: c}), a.flat_map(b)),
    "branch_on of a constant": lambda a, b, c: (a.branch_on(yes, b, c), a.flat_map(b)),
    # A loop is its steps, one after another.
    "a loop unrolled once": lambda a, _b, _c: (
        loop(a.map(step), max_iter=4),
        a.map(step).branch(
            {Done: pure(value_of), Continue: pure(value_of).flat_map(loop(a.map(step), max_iter=3))}
        ),
    ),
    "a loop of one round": lambda a, _b, _c: (
        loop(a.map(step), max_iter=1),
        a.map(step).branch({Done: pure(value_of)}),
    ),
    "a loop that is done at once": lambda a, _b, _c: (loop(a.map(Done)), a),
    "a loop whose state nobody looks at": lambda a, _b, _c: (
        loop(a.map(step), max_iter=3),
        loop_with_state(without_state(a.map(step)), max_iter=3),
    ),
}


@pytest.mark.search
@pytest.mark.parametrize("law", LAWS)
@settings(max_examples=scaled(5))
@given(flows(), flows(), flows(), st.booleans())
def test_law(law: str, a: Flow[Any, Any], b: AnyFlow, c: AnyFlow, simulated: bool) -> None:
    left, right = LAWS[law](a, b, c)
    world = SIMULATED if simulated else LIVE
    assert outcome(world, left, 0) == outcome(world, right, 0)


def test_the_functions_of_these_flows_tell_each_other_apart() -> None:
    ends = {outcome(LIVE, flow, 0) for flow in (pure(f), pure(g), pure(f).map(f), agent(F))}
    assert len(ends) == 4
