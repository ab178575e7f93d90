"""Models behind HTTP endpoints: what is asked, what comes back, and each way to go wrong.

The endpoint is a server in this process, on the loopback interface.
"""

from __future__ import annotations

import asyncio
import gzip
import pickle
import re
import sys
from base64 import b64encode
from functools import partial
from typing import Any

import pytest
from endpoints import STREAMED, event, served

import effactor.agents._chat_completions as answers
from effactor.agents import AgentSystem, ChatCompletions, ChatMessage, ModelAgent
from effactor.errors import ModelFailed

HELLO = [ChatMessage("system", "Be kind."), ChatMessage("user", "Grüße")]


async def answer(model: ChatCompletions) -> list[str]:
    return [text async for text in model.stream(HELLO)]


async def failure(model: ChatCompletions) -> ModelFailed:
    with pytest.raises(ModelFailed) as caught:
        await answer(model)
    assert str(pickle.loads(pickle.dumps(caught.value))) == str(caught.value)
    return caught.value


async def test_the_conversation_goes_there_and_the_answer_comes_in_parts() -> None:
    usage = 'data: {"choices": [], "usage": {"total_tokens": 9}}\n\n'
    parts = (": busy\n\n", event(""), event("Hel"), event("lö"), event(None), usage)
    async with served(*parts, "data: [DONE]\n\n") as endpoint:
        model = ChatCompletions(
            endpoint.url + "/", "small", api_key="secret", parameters={"temperature": 0}
        )
        assert await answer(model) == ["Hel", "lö"]
    (head, request) = endpoint.requests[0]
    assert head.startswith("post /v1/chat/completions ")
    assert "authorization: bearer secret" in head
    assert request == {
        "temperature": 0,
        "model": "small",
        "messages": [
            {"role": "system", "content": "Be kind."},
            {"role": "user", "content": "Grüße"},
        ],
        "stream": True,
    }
    assert "secret" not in repr(model)


async def test_a_part_is_there_before_the_next_one_is_sent() -> None:
    async with served(event("a"), None, event("b"), "data: [DONE]") as endpoint:
        parts = ChatCompletions(endpoint.url, "small").stream(HELLO)
        assert await anext(parts) == "a"
        endpoint.more.set()
        assert [text async for text in parts] == ["b"]
    assert "authorization" not in endpoint.requests[0][0]


@pytest.mark.parametrize(
    ("status", "body", "words"),
    [
        ("429 Slow Down", '{"error": {"message": "too many"}}', "too many; send fewer requests, "),
        ("401 No", '{"error": "bad key"}', "bad key; use a valid api_key"),
        ("404 No", "<h1>nothing</h1>", "<h1>nothing</h1>; check the URL and the name"),
        (
            "307 Moved",
            "",
            "no details; change url to the new address; the API key is not sent",
        ),
        ("503 No", "", "no details; check the log of the server, or try again later"),
    ],
)
async def test_a_refusal_names_the_endpoint_the_status_and_what_to_do(
    status: str, body: str, words: str
) -> None:
    async with served(body, status=status, kind="application/json") as endpoint:
        error = await failure(ChatCompletions(endpoint.url, "small"))
    code = int(status[:3])
    assert str(error).startswith(f"{endpoint.url}/chat/completions: HTTP status {code}: {words}")
    assert error.status == code


@pytest.mark.parametrize(
    ("parts", "words"),
    [
        ([event("a"), event(None, finish_reason="length")], "reached the limit of tokens"),
        ([event("a", finish_reason="content_filter")], "a content filter stopped"),
        ([event("a", finish_reason="abort")], "ended with the finish_reason 'abort'"),
        ([event(None, finish_reason="tool_calls")], "called a tool instead of replying"),
        ([event(None, delta={"tool_calls": [{}]}, finish_reason="stop")], "called a tool"),
        (
            ['{"error": {"message": "no GPU"}}'],
            r"without \[DONE\], .*; the response is: no GPU; check the log",
        ),
        ([event("a")], r"the response \(text/event-stream\) ended without \[DONE\]"),
        (['{"choices": []}'], r"ended without \[DONE\]"),
        ([event(None, delta={"refusal": "I"}), event(None, finish_reason="stop")], "refused the"),
        (
            [event(None, message={"content": "a"}), "data: [DONE]\n\n"],
            "neither text nor a finish",
        ),
        (["data: [DONE]"], "neither text nor a finish"),
        (["data: {oops\n\n"], "is not a chat completion chunk: '{oops'; check that the endpoint"),
        (["data: [1]\n\n"], "is not a chat completion chunk"),
        (["data: " + "[" * 100_000 + "\n\n"], "is not a chat completion chunk"),
        (
            ['data: {"choices": [], "created": ' + "9" * 10_000 + "}\n\n"],
            "is not a chat completion",
        ),
        (['data: {"choices": {}}\n\n'], "is not a chat completion chunk"),
        ([event(None, delta=[])], "is not a chat completion chunk"),
        ([event(None, delta={"content": 0})], "is not a chat completion chunk"),
        ([event("\ud800")], "is not a chat completion chunk"),
        ([event(None, finish_reason=1)], "is not a chat completion chunk"),
        (["data: " + "x" * 2**21], "too long"),
        ([f"data: {'x' * 100}\n" * 2**14], "too long"),
        (['data: {"error": {"message": "out of memory"}}\n\n'], "interrupted: out of memory"),
    ],
)
async def test_a_broken_answer_is_no_answer(parts: list[str], words: str) -> None:
    async with served(*parts) as endpoint:
        error = await failure(ChatCompletions(endpoint.url, "small"))
    assert re.search(words, str(error))
    assert len(str(error)) < 500


async def test_an_answer_without_an_end_is_left(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(answers, "_LARGEST_ANSWER", 2**17)
    async with served(*[": I am busy\n" * 2**12] * 9, None) as endpoint:
        assert "too long" in str(await failure(ChatCompletions(endpoint.url, "small")))
    async with served("x" * 70_000, None, status="500 No") as endpoint:
        assert "status 500: xxx" in str(await failure(ChatCompletions(endpoint.url, "small")))


async def test_nothing_is_decompressed() -> None:
    bomb = gzip.compress(b"data: " + b"x" * 2**20)
    async with served(bomb, kind=f"{STREAMED}\r\nContent-Encoding: gzip") as endpoint:
        assert "is compressed" in str(await failure(ChatCompletions(endpoint.url, "small")))
    assert "accept-encoding: identity" in endpoint.requests[0][0]


async def test_others_have_their_turn_between_the_chunks_of_an_answer() -> None:
    turns = 0

    async def others() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    chunks = "1\r\n:\r\n" * 1000
    async with served(chunks, kind=f"{STREAMED}\r\nTransfer-Encoding: chunked") as endpoint:
        running = asyncio.create_task(others())
        await failure(ChatCompletions(endpoint.url, "small"))
        running.cancel()
    assert turns > 1000


KEY = "sk-SECRET"


@pytest.mark.parametrize("status", ["200 OK", "400 No"])
@pytest.mark.parametrize("user", ["", f"ada:{KEY}%2B%2F@"])
async def test_what_a_server_repeats_of_the_request_has_no_secret(
    caplog: pytest.LogCaptureFixture, status: str, user: str
) -> None:
    caplog.set_level(0)
    key = f"{KEY}+/"
    encoded = b64encode(f"ada:{key}".encode()).decode()
    said = f"{key} {encoded if user else key}{'.' * 300}"
    said = f'data: {{"why": "{said}", "error": 1}}\n\n'.replace("/", "\\/").replace("+", "\\u002B")
    async with served(said, status=status) as endpoint:
        url = endpoint.url.replace("//", f"//{user}")
        model = ChatCompletions(url, "small", api_key=None if user else f"{key}\n")
        error = await failure(model)
    sent = f"authorization: basic {encoded}" if user else f"authorization: bearer {key}"
    assert f"\r\n{sent.lower()}\r\n" in endpoint.requests[0][0]
    assert '"*** ***...' in str(error)
    assert f"{endpoint.url}/chat/completions" in repr(model)
    for text in (repr(error), repr(model), caplog.text):
        assert KEY not in text
        assert encoded not in text


async def test_a_proxy_without_a_valid_url_is_named_and_not_shown(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("http_proxy", f"http://ada:{KEY}/@localhost:80")
    error = await failure(ChatCompletions("http://example", "small"))
    assert "a redirect, or a proxy in the environment variables, has an invalid URL" in str(error)


async def test_no_other_error_stands_behind_the_failure() -> None:
    """It would have the request, and the request the key."""
    async with served() as endpoint:
        pass
    for url in (endpoint.url, f"http://ada:{KEY}@[::1]:1"):
        error = await failure(ChatCompletions(url, "small", api_key=KEY))
        assert (error.__cause__, error.__context__) == (None, None)
        assert KEY not in str(error)


async def test_an_endpoint_that_falls_silent_is_left() -> None:
    async with served(event("a"), None) as endpoint:
        error = await failure(ChatCompletions(endpoint.url, "small", timeout=0.01))
        assert "no response for 0.01 seconds" in str(error)


async def test_where_nobody_listens_the_error_says_so() -> None:
    async with served() as endpoint:
        pass
    error = await failure(ChatCompletions(endpoint.url, "small"))
    assert "ConnectError" in str(error)
    assert str(error).endswith("check that the server runs at this address")


async def test_an_agent_that_is_interrupted_hangs_up() -> None:
    async with served(event("a"), None) as endpoint, AgentSystem() as system:
        agent = partial(ModelAgent, ChatCompletions(endpoint.url, "small"))
        async with system.run(agent, "Hello") as run:
            async for told in run:
                if told.type == "task_chunk":
                    break
        await endpoint.left.wait()


def test_what_can_never_work_is_refused_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    for url, shown in {
        "localhost:80": "localhost:80",
        "http://": "http://",
        f"http://ada:se/{KEY}@localhost/v1": "localhost/v1",
        f"http://localhost/v1?key={KEY}": "http://localhost/v1",
    }.items():
        words = f"url must begin with http:// or https://, got '{shown}'; write one"
        with pytest.raises(ValueError, match=re.escape(words)):
            ChatCompletions(url, "small")
    wrong: Any
    for wrong in (f"{KEY}\n1", f"{KEY}é", KEY.encode()):
        with pytest.raises((ValueError, TypeError), match="api_key must") as caught:
            ChatCompletions("http://localhost", "small", api_key=wrong)
        assert KEY not in str(caught.value)
    wrong = "1"
    with pytest.raises(TypeError, match="timeout must be a number of seconds"):
        ChatCompletions("http://localhost", "small", timeout=wrong)
    monkeypatch.setitem(sys.modules, "httpx", None)
    with pytest.raises(ModuleNotFoundError, match=r"pip install 'effactor\[http\]'"):
        ChatCompletions("http://localhost", "small")
