"""No flow is too deep, and no loop too long: nothing recurses."""

import functools
import pickle
import sys
from collections.abc import Callable
from typing import Any

import pytest
from flow.flows import hangs, same
from flow.workers import Job, log, run
from worlds import World, in_one_of_each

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
    pure,
    race,
)

pytestmark = pytest.mark.search

DEEP = 10_000
AnyFlow = Flow[Any, Any]


def add(n: int) -> int:
    return n + 1


def refuse(_value: object) -> Any:
    raise ValueError


def yes(_value: object) -> bool:
    return True


def none(_value: object) -> None:
    return None


SHAPES: dict[str, Callable[[AnyFlow], AnyFlow]] = {
    "map": lambda flow: flow.map(same),
    "flat_map left": lambda flow: flow.flat_map(pure(same)),
    "flat_map right": lambda flow: pure(same).flat_map(flow),
    "recover": lambda flow: flow.recover(same),
    "recover failures": lambda flow: pure(refuse).recover_with(pure(none).flat_map(flow)),
    "fallback_to": lambda flow: pure(refuse).fallback_to(flow),
    "retry": lambda flow: flow.retry(1),
    "tap": lambda flow: flow.tap(pure(same)),
    "side": lambda flow: pure(same).tap(flow),
    "filter": lambda flow: flow.filter(yes),
    "branch": lambda flow: flow.branch({object: pure(same)}),
    "branches": lambda flow: pure(same).branch({object: flow}),
    "branch_on": lambda flow: pure(same).branch_on(yes, flow, pure(same)),
    "loop": lambda flow: loop(flow.map(Done)),
    "concurrency": lambda flow: flow.concurrency(1),
    "timeout": lambda flow: flow.timeout(9),
    "zip": lambda flow: pure(same).zip(flow).map(none),
    "broadcast": lambda flow: broadcast(flow, pure(same)).map(none),
    "race": lambda flow: race(flow, pure(hangs)),
    "first_success": lambda flow: first_success(pure(refuse), flow),
    "at_least": lambda flow: at_least(1, flow, pure(refuse)).map(none),
    "notify": lambda flow: flow.notify(pure(same)),
}


def nested(shape: str, inmost: AnyFlow) -> AnyFlow:
    """Nest a flow; the usual shape ten thousand times."""
    depth = DEEP if shape == "map" else DEEP // 5
    assert sys.getrecursionlimit() < depth
    return functools.reduce(lambda flow, _: SHAPES[shape](flow), range(depth), inmost)


@pytest.mark.parametrize("shape", SHAPES)
@in_one_of_each
def test_a_deep_flow_runs(world: World, shape: str) -> None:
    run(world, nested(shape, agent(Job("a"))))
    assert log == ["a begins", "a ends"]


@pytest.mark.parametrize("shape", ["map", "flat_map right", "branches", "broadcast"])
def test_a_deep_flow_is_a_value(shape: str) -> None:
    flow = nested(shape, pure(add))
    assert flow == nested(shape, pure(add))
    assert flow != nested(shape, pure(same))
    assert hash(flow) == hash(pickle.loads(pickle.dumps(flow)))
    assert len(repr(flow)) < 2000


@in_one_of_each
async def test_a_loop_has_thousands_of_rounds(system: ActorSystem) -> None:
    def count(n: int) -> Continue[int] | Done[int]:
        return Continue(n + 1) if n < 29_999 else Done(n)

    flow = loop(pure(count), max_iter=30_000)
    assert await system.run_free(flow.to_program(0)) == 29_999


@in_one_of_each
async def test_a_flow_may_lead_to_itself_thousands_of_times(system: ActorSystem) -> None:
    def onward(n: int) -> Flow[int, int]:
        return pure(add).flat_map(onward) if n < 30_000 else pure(same)

    assert await system.run_free(onward(0).to_program(0)) == 30_000


@pytest.mark.parametrize("shape", ["map", "tap", "notify", "timeout", "broadcast"])
@in_one_of_each
def test_a_failure_finds_its_way_out_of_a_deep_flow(world: World, shape: str) -> None:
    with pytest.raises(ZeroDivisionError):
        run(world, nested(shape, agent(Job("a", error=ZeroDivisionError()))))
