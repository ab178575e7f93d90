"""How a run ends, whoever waits for it, in every world."""

import asyncio
import gc
import warnings
from contextlib import suppress
from typing import Any

import pytest
from worlds import World

from effactor import Actor, ActorRef, ActorSystem
from effactor.agents import AgentActor, AgentRun, AgentSystem, Assignment, Task, TaskResult
from effactor.errors import AskTimeout


class Slow(AgentActor[float, float]):
    """Sleeps."""

    async def execute(self, input: float) -> float:
        await asyncio.sleep(input)
        return input


class Impatient(AgentActor[list[str], None]):
    """Waits too little for another, and takes its time to end."""

    log: list[str]

    async def execute(self, input: list[str]) -> None:
        self.log = input
        slow = await self.context.spawn(Slow, "slow")
        await slow.ask(Task(100.0), timeout=1)

    async def on_stopped(self) -> None:
        await asyncio.sleep(1)
        self.log.append("ended well")


class Streaming(AgentActor[list[str], None]):
    """Takes what an impatient one tells."""

    async def execute(self, input: list[str]) -> None:
        async for _ in self.context.stream(Impatient, Task(input)):
            pass


@pytest.mark.parametrize("agent", [Impatient, Streaming])
async def test_an_agent_whose_own_ask_took_too_long_ends_as_after_any_failure(
    system: ActorSystem, agent: type[AgentActor[list[str], None]]
) -> None:
    log, seen = list[str](), list[tuple[str, str]]()

    async def read() -> None:
        async for event in AgentSystem(system).run(agent, log, "it"):
            seen.append((event.agent_path.rpartition("/")[2], event.type))

    with pytest.raises(AskTimeout, match="slow did not reply"):
        await read()
    assert log == ["ended well"]
    assert ("slow", "task_cancelled") in seen


@pytest.mark.parametrize("how", ["abort", "timeout"])
async def test_a_task_that_was_told_to_be_completed_has_its_result(
    system: ActorSystem, how: str
) -> None:
    run = AgentSystem(system).run(Slow, 1.0, credits=1, timeout=5 if how == "timeout" else None)
    types = [(await anext(run)).type]
    await asyncio.sleep(10)  # it has no room for another event meanwhile
    if how == "abort":
        await run.abort()
    types += [event.type async for event in run]
    assert types == ["task_started", "task_completed"]
    assert run.result.output == 1.0


class Wrapping(AgentActor[str, str]):
    """Says why it fails."""

    async def execute(self, input: str) -> str:
        raise ValueError(input) from KeyError("cause")


def test_the_cause_of_a_failure_is_told_to_everybody_who_awaits_the_run(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        run = AgentSystem(system).run(Wrapping, "no")

        async def wait() -> TaskResult[str]:
            return await run

        return await asyncio.gather(wait(), wait(), return_exceptions=True)

    assert [str(error.__cause__) for error in world.run(body)] == ["'cause'"] * 2


async def test_whoever_iterates_in_vain_does_not_stop_a_run_that_is_awaited(
    system: ActorSystem,
) -> None:
    run = AgentSystem(system).run(Slow, 10.0)

    async def wait() -> float:
        return (await run).output

    async def read() -> None:
        async for _ in run:
            pass

    output, error = await asyncio.gather(wait(), read(), return_exceptions=True)
    assert output == 10.0
    assert "without awaiting it" in str(error)


class Echo(Actor[Any]):
    """Is no agent."""

    async def on_receive(self, message: Any) -> Any:
        return message


async def test_what_no_agent_answers_is_no_result(system: ActorSystem) -> None:
    agents = AgentSystem(system)
    with pytest.raises(TypeError, match="must reply with a TaskResult, got Task"):
        await agents.run(lambda: Echo(), 1)  # noqa: PLW0108 - a class would be refused at once
    run: AgentRun[Any] = agents.run(lambda: Echo(), 1)  # noqa: PLW0108
    with pytest.raises(TypeError, match="derive it from AgentActor"):
        await anext(run)


def test_a_run_that_no_loop_can_begin_was_wanted_all_the_same() -> None:
    agents = AgentSystem()

    async def once() -> None:
        async with agents:
            await agents.run(Slow, 0.0)

    async def again() -> None:
        await agents.run(Slow, 0.0)

    asyncio.run(once())
    with warnings.catch_warnings(record=True) as said:
        with pytest.raises(RuntimeError, match="event loop"):
            asyncio.run(again())
        gc.collect()
    assert said == []


class Hasty(AgentActor[ActorRef[Assignment[float, float]], None]):
    """Asks another, and does not wait for the answer."""

    async def execute(self, input: ActorRef[Assignment[float, float]]) -> None:
        with suppress(AskTimeout):
            await input.ask(Task(10.0), timeout=1)


async def test_a_run_does_not_wait_for_the_end_of_a_task_that_continues_without_it(
    system: ActorSystem,
) -> None:
    slow = await system.spawn(Slow, "slow")
    run = AgentSystem(system).run(Hasty, slow, "it")
    seen = [(event.agent_path, event.type) async for event in run]
    assert seen == [
        ("/it", "task_started"),
        ("/slow", "task_started"),
        ("/it", "task_completed"),
    ]
