"""Only a response with the reason of a complete answer is an agent's output.

The lists below are those of the libraries and their providers; `_finish_reasons.py` has the links.
`.ci/test-floors` runs this file with the oldest releases, without the tests of durable runs.
"""

import asyncio
import json
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, get_args

import pytest
from endpoints import event, served
from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.language_models import BaseChatModel, GenericFakeChatModel
from langchain_core.language_models.fake import FakeStreamingListLLM
from langchain_core.messages import AIMessage, AIMessageChunk
from langchain_core.output_parsers import StrOutputParser
from langchain_core.outputs import ChatGeneration, ChatGenerationChunk, ChatResult
from langchain_core.runnables import RunnableLambda
from langchain_core.runnables.config import var_child_runnable_config
from lives import as_main, process

from effactor.agents import AgentSystem, LangChainModel, ModelAgent, PydanticAgent
from effactor.errors import ModelFailed
from effactor.flow import agent

TEXT = "You may cancel"
WHOLE, CUT_OFF, BROKEN_OFF = "whole", "cut off", "broken off"


def meanings(whole="", cut_off="", broken_off=""):
    groups = {WHOLE: whole, CUT_OFF: cut_off, BROKEN_OFF: broken_off}
    return {reason: meaning for meaning, reasons in groups.items() for reason in reasons.split()}


OF_PYDANTIC_AI = meanings("stop tool_call", "length content_filter", "error")
# `LangChainModel` has no tools, so a call of one is no answer.
OF_LANGCHAIN = meanings(
    "stop", "length tool_call content_filter refusal context_exceeded", "error other"
)
OF_PROVIDERS = {
    "openai": meanings("stop", "length content_filter"),
    "responses": meanings(
        "completed",
        "max_output_tokens content_filter",
        "failed cancelled incomplete max_messages steered reasoning_deadline_exceeded",
    ),
    "anthropic": meanings(
        "end_turn stop_sequence",
        "max_tokens model_context_window_exceeded refusal",
        "pause_turn compaction schema_enforcement_failed",
    ),
    "bedrock": meanings(
        "end_turn stop_sequence",
        "max_tokens model_context_window_exceeded content_filtered guardrail_intervened",
        "malformed_model_output malformed_tool_use",
    ),
    "google": meanings(
        "STOP",
        """MAX_TOKENS CONTINUATION SAFETY RECITATION BLOCKLIST PROHIBITED_CONTENT SPII IMAGE_SAFETY
        IMAGE_PROHIBITED_CONTENT IMAGE_RECITATION MODEL_ARMOR ESCALATION PUP_LIMITED_DISABLED""",
        """FINISH_REASON_UNSPECIFIED LANGUAGE OTHER MALFORMED_FUNCTION_CALL UNEXPECTED_TOOL_CALL
        TOO_MANY_TOOL_CALLS NO_IMAGE IMAGE_OTHER MALFORMED_RESPONSE MISSING_THOUGHT_SIGNATURE""",
    ),
    "cohere": meanings("COMPLETE STOP_SEQUENCE", "MAX_TOKENS", "ERROR TIMEOUT"),
    "mistral": meanings("stop", "length model_length", "error"),
    "huggingface": meanings("stop eos_token stop_sequence", "length"),
    "zai": meanings("stop", "sensitive model_context_window_exceeded", "network_error"),
    "unknown": meanings(broken_off="out_of_ink"),
}


async def meaning_of(made, broken_off):
    """Run an agent, and tell how it has ended. *broken_off* is the class of that error."""
    async with AgentSystem() as system:
        try:
            result = await system.run(made, "May I cancel?")
        except ModelFailed:
            return CUT_OFF
        except broken_off:
            return BROKEN_OFF
    assert result.output == TEXT
    return WHOLE


# ------------------------------------------------------------ LangChain


class Provider(BaseChatModel):
    """A chat model whose text is followed by a chunk for each of *endings*."""

    endings: list[dict[str, Any]]
    tool_calls: list[Any] = []  # noqa: RUF012 - pydantic copies it

    @property
    def _llm_type(self):
        return "provider"

    def _generate(self, messages, stop=None, run_manager=None, **options):
        metadata = self.endings[-1] if self.endings else {}
        message = AIMessage(TEXT, response_metadata=metadata, tool_calls=self.tool_calls)
        return ChatResult(generations=[ChatGeneration(message=message)])

    async def _astream(self, messages, stop=None, run_manager=None, **options):
        yield ChatGenerationChunk(message=AIMessageChunk(TEXT))
        for ending in self.endings:
            yield ChatGenerationChunk(message=AIMessageChunk(""), generation_info=ending)


async def meaning_in_langchain(runnable):
    return await meaning_of(partial(ModelAgent, LangChainModel(runnable)), ConnectionError)


async def meanings_in_each_chain(ending):
    streamed = Provider(endings=[ending])
    at_once = Provider(endings=[ending], disable_streaming=True)
    chains = [
        streamed,
        at_once,
        streamed | StrOutputParser(),
        at_once | StrOutputParser(),
        RunnableLambda(lambda _: AIMessage(TEXT, response_metadata=ending)),
    ]
    return {await meaning_in_langchain(chain) for chain in chains}


@pytest.mark.thorough
@pytest.mark.parametrize(("reason", "meaning"), OF_LANGCHAIN.items())
async def test_each_reason_of_langchain_has_its_meaning(reason, meaning):
    ending = {"normalized_finish_reason": reason, "finish_state": "complete"}
    assert await meanings_in_each_chain(ending) == {meaning}


@pytest.mark.thorough
@pytest.mark.parametrize("provider", OF_PROVIDERS)
async def test_each_reason_of_a_provider_has_its_meaning_in_langchain(provider):
    for reason, meaning in OF_PROVIDERS[provider].items():
        assert await meanings_in_each_chain({"finish_reason": reason}) == {meaning}, reason


@pytest.mark.parametrize(
    ("ending", "meaning"),
    [
        ({"normalized_finish_reason": "stop", "finish_state": "suspended"}, BROKEN_OFF),
        ({"normalized_finish_reason": "other", "finish_reason": "eos"}, WHOLE),
        ({"stop_reason": "pause_turn"}, BROKEN_OFF),
        ({"finishReason": "MAX_TOKENS"}, CUT_OFF),
        ({"stopReason": "max_tokens"}, CUT_OFF),
        ({"done_reason": "stop", "model": "length"}, WHOLE),
        ({"status": "incomplete", "incomplete_details": {"reason": "max_output_tokens"}}, CUT_OFF),
        ({"object": "response", "status": "failed"}, BROKEN_OFF),
        ({"object": "response", "status": "completed", "incomplete_details": None}, WHOLE),
    ],
)
async def test_a_reason_is_found_under_the_key_of_each_integration(ending, meaning):
    assert await meanings_in_each_chain(ending) == {meaning}


async def test_a_reason_that_comes_twice_counts_once():
    twice = Provider(endings=[{"finish_reason": "stop"}] * 2)
    assert await meaning_in_langchain(twice | StrOutputParser()) == WHOLE


async def test_a_stream_needs_a_reason_and_a_single_response_does_not():
    assert await meaning_in_langchain(Provider(endings=[])) == BROKEN_OFF
    assert await meaning_in_langchain(Provider(endings=[]) | StrOutputParser()) == BROKEN_OFF
    assert await meaning_in_langchain(Provider(endings=[], disable_streaming=True)) == WHOLE


async def test_the_fake_models_of_langchain_need_no_reason():
    class Derived(GenericFakeChatModel):
        pass

    assert await meaning_in_langchain(Derived(messages=iter([TEXT]))) == WHOLE
    assert await meaning_in_langchain(FakeStreamingListLLM(responses=[TEXT])) == WHOLE


async def test_half_a_response_fails_the_chain_whatever_follows_it():
    def parse(_message):
        raise ValueError("no JSON")

    half = Provider(endings=[{"finish_reason": "length"}])
    whole = Provider(endings=[{"finish_reason": "stop"}])
    assert await meaning_in_langchain(half | StrOutputParser() | whole) == CUT_OFF
    assert await meaning_in_langchain(half | RunnableLambda(parse)) == CUT_OFF


async def test_a_chain_may_use_a_tool_call_but_not_drop_it():
    call = {"name": "verdict", "args": {"text": f"{TEXT}!"}, "id": "1"}
    model = Provider(endings=[{"finish_reason": "stop"}], tool_calls=[call], disable_streaming=True)
    assert await meaning_in_langchain(model | StrOutputParser()) == CUT_OFF
    using = LangChainModel(model | RunnableLambda(lambda said: said.tool_calls[0]["args"]["text"]))
    assert [part async for part in using.stream([])] == [f"{TEXT}!"]


async def test_the_callbacks_of_an_outer_runnable_still_see_the_model():
    seen = []

    class Watcher(BaseCallbackHandler):
        def on_llm_end(self, response, **details):
            seen.append(response.generations[0][0].text)

    async def inner():
        # This is how a runnable passes its configuration to the code that it calls.
        var_child_runnable_config.set({"callbacks": [Watcher()]})
        model = LangChainModel(Provider(endings=[{"finish_reason": "stop"}]))
        return [part async for part in model.stream([])]

    await asyncio.create_task(inner())
    assert seen == [TEXT]


# ------------------------------------------------------------ pydantic-ai
# `make test` does not install it, so each test imports it.


class Streaming(PydanticAgent[str, str]):
    streams = True


class NotStreaming(PydanticAgent[str, str]):
    streams = False


@asynccontextmanager
async def chat_completions():
    from openai import AsyncOpenAI
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    async with served() as endpoint, AsyncOpenAI(base_url=endpoint.url, api_key="none") as client:
        yield endpoint, OpenAIChatModel("small", provider=OpenAIProvider(openai_client=client))


def answer_with(endpoint, reason, *, streams, text=TEXT):
    if streams:
        endpoint.kind = "text/event-stream"
        endpoint.answer = [event(text), event(None, finish_reason=reason), "data: [DONE]\n\n"]
        return
    choice = {"index": 0, "message": {"role": "assistant", "content": text}}
    head = {"id": "1", "object": "chat.completion", "created": 1, "model": "small"}
    endpoint.kind = "application/json"
    endpoint.answer = [json.dumps(head | {"choices": [choice | {"finish_reason": reason}]})]


async def meaning_in_pydantic_ai(cls, model):
    from pydantic_ai import Agent, ModelAPIError

    return await meaning_of(partial(cls, Agent(model)), ModelAPIError)


@pytest.mark.process
def test_the_lists_are_those_of_the_installed_libraries():
    from langchain_protocol import protocol
    from pydantic_ai import FinishReason

    assert set(get_args(FinishReason)) == set(OF_PYDANTIC_AI)
    assert {get_args(each)[0] for each in get_args(protocol.FinishReason)} == set(OF_LANGCHAIN)


@pytest.mark.process
@pytest.mark.parametrize(("reason", "meaning"), OF_PYDANTIC_AI.items())
async def test_each_reason_of_pydantic_ai_has_its_meaning(reason, meaning):
    from pydantic_ai import ModelResponse, TextPart
    from pydantic_ai.models.function import FunctionModel

    model = FunctionModel(lambda *_: ModelResponse([TextPart(TEXT)], finish_reason=reason))
    assert await meaning_in_pydantic_ai(NotStreaming, model) == meaning


@pytest.mark.process
@pytest.mark.parametrize("provider", OF_PROVIDERS)
async def test_each_reason_that_a_gateway_passes_on_has_its_meaning(provider):
    async with chat_completions() as (endpoint, model):
        for reason, meaning in OF_PROVIDERS[provider].items():
            answer_with(endpoint, reason, streams=True)
            assert await meaning_in_pydantic_ai(Streaming, model) == meaning, reason


@pytest.mark.process
async def test_a_server_that_sends_no_reason_works_only_without_streaming():
    from pydantic_ai.models.fallback import FallbackModel
    from pydantic_ai.models.wrapper import WrapperModel

    async with chat_completions() as (endpoint, plain):
        for model in plain, WrapperModel(FallbackModel(plain)):
            answer_with(endpoint, None, streams=True)
            assert await meaning_in_pydantic_ai(Streaming, model) == BROKEN_OFF
            answer_with(endpoint, None, streams=False)
            assert await meaning_in_pydantic_ai(NotStreaming, model) == WHOLE


@pytest.mark.process
async def test_the_fake_models_of_pydantic_ai_need_no_reason():
    from pydantic_ai.models.function import FunctionModel
    from pydantic_ai.models.test import TestModel

    async def stream(_messages, _info):
        yield TEXT

    for model in TestModel(custom_output_text=TEXT), FunctionModel(stream_function=stream):
        assert await meaning_in_pydantic_ai(Streaming, model) == WHOLE


@pytest.mark.process
@pytest.mark.parametrize(
    ("cls", "reason"),
    [(Streaming, None), (Streaming, "out_of_ink"), (NotStreaming, "error")],
)
async def test_a_durable_run_requests_a_response_again_that_was_broken_off(
    cls, reason, monkeypatch, tmp_path
):
    from pydantic_ai import Agent

    def choose_answer():
        if endpoint.requests:
            answer_with(endpoint, "stop", streams=cls.streams)
        else:
            answer_with(endpoint, reason, streams=cls.streams, text="You may")
        return "Be brief."

    main = as_main(agent(cls).to_program("May I cancel?").retry(1))
    async with chat_completions() as (endpoint, model):
        monkeypatch.setattr(cls, "agent", Agent(model, instructions=choose_answer), raising=False)
        async with process(main, path=tmp_path / "shop.db") as durable:
            assert await durable.run(main(), id="r") == TEXT
    assert len(endpoint.requests) == 2
