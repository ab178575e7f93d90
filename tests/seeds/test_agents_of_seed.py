"""The section "Agent Layer" of everything-is-an-actor's README runs with other imports only."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING, Any

from foreign_code import blocks, run, run_awaiting

import effactor
import effactor.agents
from effactor.agents import AgentActor, AgentSystem, Task

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import pytest

QUICK_START, RESEARCH, TOKENS, ORCHESTRATOR, EVENTS = blocks(Path(__file__).with_name("agents.txt"))


class Web:
    """What the code calls `aiohttp`, and the session that it makes."""

    def __init__(self) -> None:
        self.closed = False

    def ClientSession(self) -> Web:  # noqa: N802 - the name there
        return self

    async def get(self, address: str) -> list[str]:
        return [f"found by {address}"]

    async def close(self) -> None:
        self.closed = True


class Model:
    """What the code calls `openai`."""

    async def stream(self, prompt: str) -> AsyncIterator[str]:
        for word in ("all", "about", prompt):
            yield word


class Repeats(AgentActor[str, str]):
    """An agent that is done at once."""

    async def execute(self, input: str) -> str:
        return f"re: {input}"


class Waits(AgentActor[str, str]):
    """An agent that is never done, and says when it has begun."""

    def __init__(self, begun: asyncio.Event) -> None:
        self.begun = begun

    async def execute(self, input: str) -> str:
        self.begun.set()
        return await asyncio.Future[str]()


class Overtakes(Waits):
    """An agent that is done once the other has begun."""

    async def execute(self, input: str) -> str:
        await self.begun.wait()
        return f"first: {input}"


async def names_of(*codes: str) -> dict[str, Any]:
    """Return what *codes* define, and what they presuppose."""
    begun = asyncio.Event()
    names: dict[str, Any] = {
        **{name: getattr(effactor.agents, name) for name in effactor.agents.__all__},
        "ActorSystem": effactor.ActorSystem,
        "Any": Any,
        "__name__": "seed",
        "SearchAgent": Repeats,
        "FactCheckAgent": Repeats,
        "FastAgent": lambda: Overtakes(begun),
        "SlowAgent": lambda: Waits(begun),
        "openai": Model(),
        "aiohttp": Web(),
        "user_query": "actors",
    }
    for code in codes:
        await run_awaiting(code, names)
    return names


def test_the_quick_start_prints_every_event(capsys: pytest.CaptureFixture[str]) -> None:
    run(QUICK_START, "everything_is_an_actor")
    assert capsys.readouterr().out.splitlines() == [
        "task_started /run-1 Long document...",
        "task_progress /run-1 summarizing...",
        "task_completed /run-1 Summary: Long document......",
    ]


async def test_an_agent_opens_and_closes_what_its_tasks_need() -> None:
    names = await names_of(RESEARCH)
    async with AgentSystem() as system:
        result = await system.run(names["ResearchAgent"], "actors")
        assert result.output == ["found by /search?q=actors"]
        assert names["aiohttp"].closed


async def test_each_yield_is_a_chunk_at_once() -> None:
    names = await names_of(TOKENS)
    async with AgentSystem() as system:
        events = [event async for event in system.run(names["LLMAgent"], "actors")]
    chunks = [event.data for event in events if event.type == "task_chunk"]
    assert chunks == ["all", "about", "actors"]
    assert events[-1].data == chunks


async def test_an_orchestrator_uses_all_six_primitives() -> None:
    summary = QUICK_START.split("\n\n")[1]
    names = await names_of(summary, TOKENS, ORCHESTRATOR)
    async with AgentSystem() as system:
        run = system.run(names["OrchestratorAgent"], "actors")
        events = [event async for event in run]
        assert run.result.output == ["all", "about", "actors"]
    assert [event.type for event in events].count("task_cancelled") == 1  # who lost the race
    ends = [event.data for event in events if event.type == "task_completed"]
    assert ends.count("re: actors") == 1 + 2 + 2  # by ask, sequence and zip
    assert ends.count("first: actors") == 1
    assert [end for end in ends if "doc" in end] == [f"Summary: doc{n}..." for n in (1, 2, 3)]
    (root,) = {event.task_id for event in events if event.parent_task_id is None}
    assert {event.parent_task_id for event in events} == {None, root}


async def test_events_are_streamed_from_a_run_and_from_a_ref(
    capsys: pytest.CaptureFixture[str],
) -> None:
    summary = QUICK_START.split("\n\n")[1]
    names = await names_of(summary, TOKENS, ORCHESTRATOR, EVENTS)
    assert capsys.readouterr().out.splitlines() == [
        *["summarizing..."] * 3,
        "task_started document...",
        "task_progress summarizing...",
        "task_completed Summary: document......",
        "Summary: document......",
    ]
    assert (await names["ref"].ask(Task("more"))).output == "Summary: more..."
    await names["system"].shutdown()
