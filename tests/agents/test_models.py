"""Agents let language models answer: their own."""

import pickle
from collections.abc import AsyncIterator, Sequence
from functools import partial
from typing import Any

import pytest

from effactor import ActorSystem
from effactor.agents import AgentSystem, ChatMessage, ModelAgent

seen: list[Any] = []


class Echo:
    """Says what it was told, word by word."""

    async def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        seen.extend(messages)
        try:
            for word in messages[-1].content.split():
                yield word + " "
        finally:
            seen.append("closed")


class Parrot(ModelAgent):
    """An agent with a model."""

    model = Echo()
    system_prompt = "Be a parrot."


@pytest.fixture(autouse=True)
def _nothing_seen() -> None:
    seen.clear()


async def test_a_model_gets_both_texts_and_its_answer_comes_in_chunks_and_as_a_whole(
    system: ActorSystem,
) -> None:
    run = AgentSystem(system).run(Parrot, "a b")
    told = [(event.type, event.data) async for event in run]
    assert told == [
        ("task_started", "a b"),
        ("task_chunk", "a "),
        ("task_chunk", "b "),
        ("task_completed", "a b "),
    ]
    assert seen == [ChatMessage("system", "Be a parrot."), ChatMessage("user", "a b"), "closed"]


async def test_an_agent_may_have_a_model_of_its_own_and_no_system_prompt(
    system: ActorSystem,
) -> None:
    result = await AgentSystem(system).run(partial(ModelAgent, Echo()), "a")
    assert result.output == "a "
    assert seen == [ChatMessage("user", "a"), "closed"]


async def test_leaving_the_run_closes_the_answer_of_the_model(system: ActorSystem) -> None:
    async with AgentSystem(system).run(Parrot, "a " * 1000, credits=2) as run:
        async for event in run:
            if event.type == "task_chunk":
                break
    assert seen[-1] == "closed"


def test_what_is_no_model_is_refused_when_the_agent_is_made() -> None:
    with pytest.raises(TypeError, match=r"ModelAgent: model must have .* got None; set it in the"):
        ModelAgent()
    kind: Any = Echo
    with pytest.raises(TypeError, match=r"create the agent with partial\(Parrot, model\)"):
        Parrot(kind)


def test_messages_that_no_model_understands_are_refused() -> None:
    wrong: Any = "bot"
    with pytest.raises(ValueError, match='role must be "system", "user" or "assistant", got'):
        ChatMessage(wrong, "a")
    wrong = None
    with pytest.raises(TypeError, match="content must be a string, got None"):
        ChatMessage("user", wrong)
    assert pickle.loads(pickle.dumps(ChatMessage("user", "a"))) == ChatMessage("user", "a")
