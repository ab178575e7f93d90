"""Following a flow changes nothing: all of it is executed, once, and each task has its events."""

from typing import Any

import pytest
from effort import scaled
from flow.flows import AnyFlow, flows, told
from flow.workers import Job, log
from hypothesis import given, settings
from worlds import World, in_one_of_each

from effactor import ActorSystem
from effactor.agents import AgentSystem, TaskEvent
from effactor.flow import (
    Done,
    Flow,
    agent,
    at_least,
    broadcast,
    loop_with_state,
    pure,
    race,
    zip_all,
)

ENDS = {"task_completed", "task_failed", "task_cancelled"}


def follow(world: World, flow: Flow[Any, Any], value: Any) -> tuple[list[TaskEvent], str]:
    """Return all events of a flow, and how it ended."""

    async def body(system: ActorSystem) -> tuple[list[TaskEvent], str]:
        run = AgentSystem(system).run_flow_stream(flow, value)
        events: list[TaskEvent] = []
        try:
            async for event in run:
                events.append(event)  # noqa: PERF401 - a failure must not lose them
        except Exception:
            return events, "failed"
        return events, told(run.result.output)

    return world.run(body)


def unfollowed(world: World, flow: AnyFlow, value: Any) -> str:
    async def body(system: ActorSystem) -> str:
        try:
            return told(await AgentSystem(system).run_flow(flow, value))
        except Exception:
            return "failed"

    return world.run(body)


@pytest.mark.search
@in_one_of_each
@settings(max_examples=scaled(20))
@given(flow=flows())
def test_each_task_of_a_followed_flow_has_one_start_and_one_end(
    world: World, flow: AnyFlow
) -> None:
    events, outcome = follow(world, flow, 0)
    assert outcome == unfollowed(world, flow, 0)
    assert [event.sequence for event in events] == list(range(1, len(events) + 1))
    starts = [event.task_id for event in events if event.type == "task_started"]
    ends = [event.task_id for event in events if event.type in ENDS]
    assert len(set(starts)) == len(starts)
    assert sorted(starts) == sorted(ends)
    root, *others = starts
    assert {event.parent_task_id for event in events if event.task_id in others} <= {root}


def test_every_node_is_executed_when_the_flow_is_followed(world: World) -> None:
    a = agent(Job("a"))
    b = agent(Job("b"))

    def done(given: tuple[Any, Any]) -> tuple[Done[Any], Any]:
        value, state = given
        return Done(value), state

    flow: AnyFlow = (
        a.zip(b)
        .flat_map(zip_all(a, b))
        .flat_map(race(a, a))
        .branch({str: a})
        .branch_on(bool, b, a)
        .filter(bool)
        .and_then(log.append)
        .divert_to(b, bool)
        .flat_map(at_least(1, a, b))
        .flat_map(loop_with_state(pure(done)))
        .flat_map(broadcast(a, b))
    )
    log.clear()
    events, _ = follow(world, flow, "x")
    starts = [event for event in events if event.type == "task_started"]
    started_agents = len(starts) - 1  # the whole flow is a task, too
    assert started_agents == len([line for line in log if line.endswith(" begins")])
    assert 12 <= started_agents <= 13  # the loser of the race may not have begun
