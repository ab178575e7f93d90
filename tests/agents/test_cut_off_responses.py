"""A response that was cut off is paid for once, whichever layer would retry it."""

import json
from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial
from typing import Any, override

import pytest
from endpoints import event, served

from effactor import ActorSystem, Do, Program, free_ask, program
from effactor.agents import AgentActor, AgentSystem, LangChainModel, ModelAgent, PydanticAgent, Task
from effactor.durable import Durable
from effactor.errors import ModelFailed, RunStuck
from effactor.flow import agent, first_success
from effactor.interpreters import simulate


@dataclass
class Failing:
    """A model that counts its requests, and ends each with an error."""

    error: Exception
    requests: int = 0

    async def stream(self, _messages: object, /) -> AsyncIterator[str]:
        self.requests += 1
        yield "Once upon a"
        raise self.error


def at_the_limit() -> Failing:
    return Failing(ModelFailed("small", "the response reached the limit", "allow more tokens"))


class Writer(ModelAgent):
    retries = 2


class Editor(AgentActor[str, str]):
    retries = 2

    @override
    async def execute(self, input: str, /) -> str:
        return (await self.context.ask(Writer, Task(input))).output


LAYERS: dict[str, Program[str, Exception]] = {
    "its own retries": agent(Writer).to_program("go"),
    "a parent's retries": agent(Editor).to_program("go"),
    "a flow": agent(Writer).retry(2).to_program("go"),
    "a program": agent(Writer).to_program("go").retry(2),
}


@pytest.mark.parametrize("is_durable", [False, True])
@pytest.mark.parametrize("layer", LAYERS)
def test_no_layer_retries_a_model_that_has_failed(
    layer: str, monkeypatch: pytest.MonkeyPatch, *, is_durable: bool
) -> None:
    model = at_the_limit()

    monkeypatch.setattr(Writer, "model", model)

    @program
    def write() -> Do[None, Exception]:
        yield from LAYERS[layer]

    async def durably() -> None:
        async with ActorSystem() as system, Durable(system, "runs.db", [write]) as durable:
            await durable.run(write(), id="r")

    error = simulate(durably).error if is_durable else simulate(write()).error
    assert isinstance(error, RunStuck if is_durable else ModelFailed)
    assert model.requests == 1


@pytest.mark.parametrize(("other", "requests"), [(at_the_limit().error, 1), (OSError(), 3)])
def test_a_group_is_retried_if_one_of_its_errors_may_pass(other: Exception, requests: int) -> None:
    models = [at_the_limit(), Failing(other)]
    flow = first_success(*[agent(partial(ModelAgent, model)) for model in models])
    assert not simulate(flow.retry(2).to_program("go")).ok
    assert models[0].requests == requests


def test_a_retry_of_an_ask_looks_inside_the_failure_of_the_handler() -> None:
    model = at_the_limit()
    assert not simulate(free_ask(partial(Writer, model), Task("go")).retry(2)).ok
    assert model.requests == 1


def test_a_user_can_ask_for_the_retry() -> None:
    class Stubborn(Writer):
        @override
        def can_retry(self, error: Exception, /) -> bool:
            return True

    model = at_the_limit()
    assert not simulate(
        agent(partial(Stubborn, model)).to_program("go").retry(1, on=ModelFailed)
    ).ok
    assert model.requests == 6


class StatusError(Exception):
    def __init__(self, status_code: int) -> None:
        self.status_code = status_code


class ContextOverflowError(Exception):
    is_retryable = False  # as in LangChain


@pytest.mark.parametrize(
    ("error", "requests"),
    [
        (StatusError(400), 1),
        (ContextOverflowError(), 1),
        (StatusError(408), 3),
        (StatusError(409), 3),
        (StatusError(425), 3),
        (StatusError(429), 3),
        (StatusError(503), 3),
        (ConnectionError(), 3),
    ],
)
def test_a_model_agent_retries_only_what_may_pass(error: Exception, requests: int) -> None:
    model = Failing(error)
    assert not simulate(agent(partial(Writer, model)).to_program("go")).ok
    assert model.requests == requests


@pytest.mark.process
async def test_a_response_of_langchain_at_the_limit_is_not_retried() -> None:
    from langchain_core.messages import AIMessage
    from langchain_core.runnables import RunnableLambda

    requests: list[object] = []

    def respond(messages: object) -> AIMessage:
        requests.append(messages)
        return AIMessage("Once", response_metadata={"finish_reason": "length"})

    async with AgentSystem() as system:
        with pytest.raises(ModelFailed):
            await system.run(partial(Writer, LangChainModel(RunnableLambda(respond))), "go")
    assert len(requests) == 1


@dataclass
class Book:
    title: str


def publish(title: str) -> str:
    return title


def half_a_call(name: str, arguments: str = '{"title": "Once up') -> dict[str, object]:
    function = {"name": name, "arguments": arguments}
    return {"tool_calls": [{"index": 0, "id": "1", "type": "function", "function": function}]}


MESSAGES: dict[str, dict[str, object]] = {
    "text": {"content": "Once upon a"},
    "nothing": {"content": ""},
    "JSON": {"content": '{"title": "Once up'},
    "tool call": half_a_call("publish"),
    "output call": half_a_call("final_result"),
    # Some providers drop the unfinished field, so that the JSON is valid.
    "output call without a field": half_a_call("final_result", '{"year": 1}'),
}


@pytest.mark.process
@pytest.mark.parametrize("is_streamed", [False, True])
@pytest.mark.parametrize(
    ("message", "output", "reason"),
    [
        ("text", str, "length"),
        ("text", str, "content_filter"),
        ("nothing", str, "length"),
        ("nothing", str, "content_filter"),
        ("tool call", str, "length"),
        ("text", Book, "length"),
        ("text", Book, "content_filter"),
        ("JSON", Book, "length"),
        ("output call", Book, "length"),
        ("output call without a field", Book, "length"),
    ],
)
async def test_each_response_of_pydantic_ai_that_was_cut_off_is_requested_once(
    message: str, output: type, reason: str, *, is_streamed: bool
) -> None:
    from openai import AsyncOpenAI
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    class Author(PydanticAgent[str, Any]):
        streams = is_streamed
        retries = 2

    if is_streamed:
        server = served(event(None, delta=MESSAGES[message]), event(None, finish_reason=reason))
    else:
        whole = {"role": "assistant", **MESSAGES[message]}
        choice = {"index": 0, "message": whole, "finish_reason": reason}
        head = {"id": "1", "object": "chat.completion", "created": 1, "model": "small"}
        server = served(json.dumps({**head, "choices": [choice]}), kind="application/json")
    async with (
        server as endpoint,
        AsyncOpenAI(base_url=endpoint.url, api_key="none") as client,
        AgentSystem() as system,
    ):
        model = OpenAIChatModel("small", provider=OpenAIProvider(openai_client=client))
        theirs = Agent[Any, Any](model, tools=[publish], output_type=output)
        with pytest.raises(ModelFailed, match=r"small: .*(limit of tokens|content filter)"):
            await system.run(partial(Author, theirs), "go")
    assert len(endpoint.requests) == 1


@pytest.mark.process
@pytest.mark.parametrize(
    ("status", "max_retries", "requests"),
    [("400 Bad Request", None, 1), ("503 Unavailable", None, 12), ("503 Unavailable", 0, 4)],
)
async def test_the_retries_of_the_sdk_multiply_ours(
    status: str, max_retries: int | None, requests: int
) -> None:
    from openai import DEFAULT_MAX_RETRIES, AsyncOpenAI
    from pydantic_ai import Agent, ModelHTTPError
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    class Author(PydanticAgent[str, str]):
        retries = 3

    of_sdk = DEFAULT_MAX_RETRIES if max_retries is None else max_retries
    async with (
        served("{}", status=status, kind="application/json\r\nRetry-After-Ms: 1") as endpoint,
        AsyncOpenAI(base_url=endpoint.url, api_key="none", max_retries=of_sdk) as client,
        AgentSystem() as system,
    ):
        model = OpenAIChatModel("small", provider=OpenAIProvider(openai_client=client))
        with pytest.raises(ModelHTTPError):
            await system.run(partial(Author, Agent(model)), "go")
    assert len(endpoint.requests) == requests
