"""A stream of OpenAI's Responses API that ends before its last event is requested again.

`.ci/test-floors` runs the first test with the oldest pydantic-ai, which does not mark that end.
"""

import json
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from endpoints import Endpoint, served
from lives import as_main, process

from effactor.agents import AgentSystem, PydanticAgent
from effactor.errors import ModelFailed, RunStuck
from effactor.flow import agent

# `make test` does not install pydantic-ai, so each test imports it.
pytestmark = pytest.mark.process

ENDED_EARLY = "small: the stream has ended before the response was complete"


def event(kind: str, **fields: object) -> str:
    return f"data: {json.dumps({'type': f'response.{kind}', **fields})}\n\n"


def status_event(kind: str, status: str, **more: object) -> str:
    head = {"id": "r", "object": "response", "created_at": 1, "model": "small", "output": []}
    return event(kind, response={**head, "status": status, **more})


def text_event(text: str) -> str:
    return event("output_text.delta", delta=text, item_id="i", output_index=0, content_index=0)


CALL = {"type": "function_call", "id": "f", "call_id": "c", "name": "cancel", "arguments": "{}"}
HALF_A_TEXT = [status_event("created", "in_progress"), text_event("You may cancel")]
HALF_WITH_A_CALL = [*HALF_A_TEXT, event("output_item.added", item=CALL, output_index=1)]
WHOLE = [*HALF_A_TEXT, text_event(" within 14 days."), status_event("completed", "completed")]
ANSWER = "You may cancel within 14 days."

each_half = pytest.mark.parametrize("half", [HALF_A_TEXT, HALF_WITH_A_CALL], ids=["text", "call"])


class Helpdesk(PydanticAgent[str, str]):
    streams = True


class RetryingHelpdesk(Helpdesk):
    retries = 1


@asynccontextmanager
async def answering(first: list[str], patch: pytest.MonkeyPatch) -> AsyncGenerator[Endpoint]:
    """Give `Helpdesk` a server that answers with *first*, and afterwards with the whole answer."""
    from openai import AsyncOpenAI
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIResponsesModel
    from pydantic_ai.providers.openai import OpenAIProvider

    def cancel() -> None:
        raise AssertionError("a tool of half a response has run")

    def choose_answer() -> str:
        endpoint.answer = [*WHOLE] if endpoint.requests else [*first]
        return "Be brief."

    async with served() as endpoint, AsyncOpenAI(base_url=endpoint.url, api_key="none") as client:
        model = OpenAIResponsesModel("small", provider=OpenAIProvider(openai_client=client))
        theirs = Agent[Any, str](model, tools=[cancel], instructions=choose_answer)
        patch.setattr(Helpdesk, "agent", theirs, raising=False)
        yield endpoint


async def test_half_a_text_is_retried(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with answering(HALF_A_TEXT, monkeypatch), AgentSystem() as system:
        result = await system.run(RetryingHelpdesk, "May I cancel?")
    assert result.output == ANSWER


@each_half
async def test_without_retries_the_task_fails_and_no_tool_runs(
    half: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    from pydantic_ai import ModelAPIError

    async with answering(half, monkeypatch), AgentSystem() as system:
        with pytest.raises(ModelAPIError, match=ENDED_EARLY):
            await system.run(Helpdesk, "May I cancel?")


@each_half
@pytest.mark.parametrize("how", ["retries", "retry", "resume"])
async def test_a_durable_run_stores_only_the_whole_answer(
    how: str, half: list[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    asking = agent(RetryingHelpdesk if how == "retries" else Helpdesk).to_program("May I cancel?")
    main = as_main(asking.retry(1) if how == "retry" else asking)
    async with (
        answering(half, monkeypatch) as endpoint,
        process(main, path=tmp_path / "shop.db") as durable,
    ):
        await durable.start(main(), id="r")
        if how == "resume":
            with pytest.raises(RunStuck, match=ENDED_EARLY):
                await durable.result("r")
            await durable.resume("r")
        assert await durable.result("r") == ANSWER
    assert len(endpoint.requests) == 2


async def test_an_answer_at_the_limit_of_tokens_is_still_not_retried(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    details = {"reason": "max_output_tokens"}
    cut_off = [*HALF_A_TEXT, status_event("incomplete", "incomplete", incomplete_details=details)]
    async with answering(cut_off, monkeypatch) as endpoint, AgentSystem() as system:
        with pytest.raises(ModelFailed, match="limit of tokens"):
            await system.run(RetryingHelpdesk, "May I cancel?")
    assert len(endpoint.requests) == 1
