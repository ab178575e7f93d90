"""LangChain's runnables are models: chat models, and chains that end in a text."""

import inspect
import sys
from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import pytest
from langchain_core.language_models import FakeListChatModel
from langchain_core.messages import AIMessage, HumanMessage, SystemMessage
from langchain_core.output_parsers import StrOutputParser
from langchain_core.runnables import RunnableLambda

from effactor.agents import AgentSystem, LangChainModel, ModelAgent
from effactor.errors import ModelFailed


class Kind(ModelAgent):
    """An agent with standing instructions."""

    system_prompt = "Be kind."


async def follow(runnable: Any) -> tuple[list[str], str]:
    async with AgentSystem() as system:
        run = system.run(partial(Kind, LangChainModel(runnable)), "Hello")
        chunks = [event.data async for event in run if event.type == "task_chunk"]
        return chunks, run.result.output


async def test_a_chat_model_answers_in_chunks() -> None:
    chat = FakeListChatModel(responses=["Hi!"])
    assert await follow(chat) == (["H", "i", "!"], "Hi!")
    assert await follow(chat | StrOutputParser()) == (["H", "i", "!"], "Hi!")


async def test_a_function_gets_langchains_messages() -> None:
    seen: list[Any] = []

    def answer(messages: Any) -> AIMessage:
        seen.extend(messages)
        return AIMessage([{"type": "text", "text": "Hi"}, {"type": "text", "text": "!"}])

    assert await follow(RunnableLambda(answer)) == (["Hi!"], "Hi!")
    assert seen == [SystemMessage("Be kind."), HumanMessage("Hello")]


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        (AIMessage("", tool_calls=[{"name": "f", "args": {}, "id": "1"}]), "called a tool"),
        (
            AIMessage("Hi", response_metadata={"done_reason": "length"}),
            "reached the limit of tokens",
        ),
        (
            AIMessage("Hi", response_metadata={"stop_reason": "max_tokens", "usage": {}}),
            "limit of tokens",
        ),
        (AIMessage("", response_metadata={"stop_reason": "tool_use"}), "called a tool"),
        (AIMessage("", response_metadata={"finish_reason": "SAFETY"}), "a content filter stopped"),
        (
            AIMessage("", invalid_tool_calls=[{"name": "f", "args": "{", "id": "1", "error": "?"}]),
            "called a tool",
        ),
    ],
)
async def test_an_answer_that_is_not_whole_is_a_failure(answer: AIMessage, words: str) -> None:
    with pytest.raises(ModelFailed, match=f"RunnableLambda: .*{words}"):
        await follow(RunnableLambda(lambda _messages: answer))


def test_a_key_that_a_runnable_has_is_not_shown() -> None:
    chat = FakeListChatModel(responses=[]).bind(api_key="sk-SECRET")
    assert repr(LangChainModel(chat)) == "LangChainModel(name='FakeListChatModel')"


async def test_what_it_raises_is_the_failure_of_the_task() -> None:
    def fail(_messages: Any) -> str:
        raise ConnectionError("gone")

    with pytest.raises(ConnectionError, match="gone"):
        await follow(RunnableLambda(fail))


async def test_an_answer_that_is_no_text_is_refused() -> None:
    with pytest.raises(TypeError, match=r"got 3; add StrOutputParser\(\)"):
        await follow(RunnableLambda(lambda _messages: 3))


async def test_a_stream_is_closed_as_soon_as_its_answer_is_refused() -> None:
    async def numbers() -> AsyncIterator[int]:
        yield 3

    stream = numbers()

    class Counting(RunnableLambda):
        def astream(self, *_: Any, **__: Any) -> AsyncIterator[int]:
            return stream

    with pytest.raises(TypeError, match="got 3"):
        await follow(Counting(len))
    assert inspect.getasyncgenstate(stream) == inspect.AGEN_CLOSED


def test_what_is_no_runnable_is_refused_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    wrong: Any = len
    with pytest.raises(TypeError, match=r"write RunnableLambda\(function\)"):
        LangChainModel(wrong)
    monkeypatch.setitem(sys.modules, "langchain_core.runnables", None)
    with pytest.raises(ModuleNotFoundError, match=r"install effactor with its extra `langchain`"):
        LangChainModel(wrong)
