"""An agent that calls other agents in each possible way, and the events that its caller sees."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

from worlds import World

from effactor import ActorSystem
from effactor.agents import AgentActor, AgentSystem, StreamEvent, StreamResult, Task


class Bakes(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        await self.emit_progress("in the oven")
        await asyncio.sleep(1)
        return f"baked {input}"


class Boils(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        await asyncio.sleep(60)
        return f"boiled {input}"


class Slices(AgentActor[str, list[str]]):
    async def execute(self, input: str) -> AsyncIterator[str]:
        for half in ("left", "right"):
            yield f"{half} {input}"


class Chef(AgentActor[str, Any]):
    """Yields what each way of calling other agents gives."""

    async def execute(self, input: str) -> AsyncIterator[Any]:
        def order() -> Task[str]:
            return Task(input=input)

        yield (await self.context.ask(Bakes, order())).output
        courses = await self.context.sequence([(Boils, order()), (Bakes, order())])
        yield [course.output for course in courses]
        sides = await self.context.traverse(["leek", "beet"], Bakes)
        yield [side.output for side in sides]
        yield (await self.context.race([(Boils, order()), (Bakes, order())])).output
        baked, boiled = await self.context.zip((Bakes, order()), (Boils, order()))
        yield baked.output, boiled.output
        async for item in self.context.stream(Slices, order()):
            match item:
                case StreamEvent(event=event) if event.type == "task_chunk":
                    yield event.data
                case StreamResult(result=result):
                    yield result.output
                case _:
                    pass


async def test_a_run_has_an_event_for_its_start_its_progress_and_its_end(world: World) -> None:
    agents = AgentSystem(ActorSystem("kitchen"))
    events = [(each.type, each.agent_path, each.data) async for each in agents.run(Bakes, "pear")]
    await agents.shutdown()
    assert events == [
        ("task_started", "/run-1", "pear"),
        ("task_progress", "/run-1", "in the oven"),
        ("task_completed", "/run-1", "baked pear"),
    ]


async def test_the_hooks_of_an_agent_run_around_the_task_of_a_run(world: World) -> None:
    log: list[str] = []

    class Fries(AgentActor[str, None]):
        async def on_started(self) -> None:
            log.append("gas on")

        async def execute(self, input: str) -> None:
            log.append(input)

        async def on_stopped(self) -> None:
            log.append("gas off")

    async with AgentSystem() as agents:
        await agents.run(Fries, "egg")
        assert log == ["gas on", "egg", "gas off"]


async def test_each_way_to_call_agents_gives_their_outputs(system: ActorSystem) -> None:
    result = await AgentSystem(system).run(Chef, "pear")
    assert result.output == [
        "baked pear",
        ["boiled pear", "baked pear"],
        ["baked leek", "baked beet"],
        "baked pear",
        ("baked pear", "boiled pear"),
        "left pear",
        "right pear",
        ["left pear", "right pear"],
    ]


async def test_a_run_has_the_events_of_all_agents_that_it_calls(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Chef, "pear")
    events = [event async for event in run]
    types = [event.type for event in events]
    assert types.count("task_progress") == 6  # one for each call of `Bakes`
    assert types.count("task_cancelled") == 1  # the loser of the race
    assert {event.parent_task_id for event in events} == {None, events[0].task_id}
    assert events[-1].data == run.result.output


async def test_a_spawned_agent_streams_its_events_and_then_its_result(system: ActorSystem) -> None:
    baker = await AgentSystem(system).spawn(Bakes, "baker")
    seen: list[str] = []
    async for item in baker.ask_stream(Task(input="plum")):
        match item:
            case StreamEvent(event=event):
                seen.append(event.type)
            case StreamResult(result=result):
                seen.append(result.output)
    assert seen == ["task_started", "task_progress", "task_completed", "baked plum"]
    assert (await baker.ask(Task("fig"))).output == "baked fig"
