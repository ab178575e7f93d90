"""Read the responses of OpenAI-compatible endpoints: parts of a text, or the reason of an error."""

from __future__ import annotations

import json
from asyncio import sleep
from typing import TYPE_CHECKING, Any, Final

from effactor.agents._server_sent_events import ServerSentEvents

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import httpx

_OK: Final = 200
_MOVED: Final = "change url to the new address; the API key is not sent to a redirect"
_ADVICE: Final = {
    301: _MOVED,
    302: _MOVED,
    307: _MOVED,
    308: _MOVED,
    400: "check the name of the model and the parameters",
    401: "use a valid api_key",
    403: "use an api_key that has access to this model",
    404: "check the URL and the name of the model",
    429: "send fewer requests, or let the agent retry, with retries = exponential(1) & recurs(5)",
}

# In bytes. An event has one part of an answer: usually one token, in 300 bytes.
_LARGEST_REFUSAL: Final = 2**16
_EMPTY: Final = (
    "the response has neither text nor a finish_reason",
    "check that the endpoint is OpenAI-compatible",
)
_LARGEST_EVENT: Final = 2**20
_LARGEST_ANSWER: Final = 2**25

_AT_LIMIT: Final = (
    "the response reached the limit of tokens",
    "ask for a shorter response, or allow more tokens",
)
_FOR_TOOL: Final = (
    "the model called a tool instead of replying",
    "do not offer tools to the model, because ChatCompletions does not call them",
)
_FILTERED: Final = "a content filter stopped the response", "change the request"
INCOMPLETE: Final[dict[Any, tuple[str, str]]] = {
    "length": _AT_LIMIT,
    "max_tokens": _AT_LIMIT,
    "tool_calls": _FOR_TOOL,
    "function_call": _FOR_TOOL,
    "tool_use": _FOR_TOOL,
    "content_filter": _FILTERED,
    "guardrail_intervened": _FILTERED,
    "safety": _FILTERED,
    "refusal": ("the model refused the request", "change the request"),
}
"""What happened, and what to do, for each `finish_reason` of an answer that is not whole."""

# OpenAI says "stop"; the others are what some servers say instead.
_COMPLETE: Final = frozenset({"", "stop", "stop_sequence", "end_turn", "eos", "eos_token"})


class BadAnswer(Exception):
    """Says why an answer is none, or not whole; `ChatCompletions` makes a `ModelFailed` of it.

    Attributes:
        args: What happened, perhaps in the server's words; what to do next; and the HTTP status,
            None if it was fine.
    """

    def __init__(self, reason: str, advice: str, status: int | None = None) -> None:
        super().__init__(reason, advice, status)


async def parts_of(response: httpx.Response) -> AsyncIterator[str]:
    """Read an answer."""
    if response.status_code != _OK:
        raise await _refusal(response)
    if response.headers.get("content-encoding", "identity") != "identity":
        reason = "the response is compressed, although the request forbids compression"
        raise BadAnswer(reason, "check the settings of the server or its proxy")
    events, beginning, size, data = ServerSentEvents(), b"", 0, None
    says = ""  # a text, or why there is none
    async for chunk in response.aiter_raw():
        for data in events.feed(chunk):
            if data.strip() == "[DONE]":
                if says:
                    return
                raise BadAnswer(*_EMPTY)
            text, ending = _part_of(data)
            says = says or text or ending
            if text:
                yield text
        beginning = beginning or chunk
        size += len(chunk)
        if size > _LARGEST_ANSWER or events.pending > _LARGEST_EVENT:
            reason = "the response is too long for a language model"
            raise BadAnswer(reason, "check the URL")
        await sleep(0)  # thousands of small chunks may be there already: others have their turn
    if "[DONE]" in events.feed(b"\n\n"):  # some servers leave out the empty line after it
        if says:
            return
        raise BadAnswer(*_EMPTY)
    kind = response.headers.get("content-type", "of unknown type")
    reason = f"the response ({kind}) ended without [DONE], so it may be incomplete"
    if data is None and beginning:
        reason += f"; the response is: {_reason_in(beginning.decode(errors='replace'))}"
    raise BadAnswer(
        reason, "check the log of the server, and whether the server supports streaming"
    )


async def _refusal(response: httpx.Response) -> BadAnswer:
    body = bytearray()
    async for chunk in response.aiter_raw():
        body += chunk
        if len(body) > _LARGEST_REFUSAL:
            break
        await sleep(0)
    status = response.status_code
    advice = _ADVICE.get(status, "check the log of the server, or try again later")
    reason = f"HTTP status {status}: {_reason_in(body.decode(errors='replace'))}"
    return BadAnswer(reason, advice, status)


def _part_of(data: str) -> tuple[str, str]:
    """Return the text and the `finish_reason` of an event; some have neither."""
    try:
        event: Any = json.loads(data)
        if event.get("error"):
            reason = f"the response was interrupted: {_reason_in(data)}"
            raise BadAnswer(reason, "check the log of the server, or try again")
        choices: Any = _typed(list, event["choices"])
        choice: Any = choices[0] if choices else {}
        delta: Any = _typed(dict, choice.get("delta"))
        text: str = _typed(str, delta.get("content"))
        text.encode()  # fails for half of a character, which could be neither printed nor sent
        ending: str = _typed(str, choice.get("finish_reason"))
    except (ValueError, TypeError, LookupError, AttributeError, RecursionError):
        reason = f"an event of the response is not a chat completion chunk: '{data}'"
        raise BadAnswer(reason, "check that the endpoint is OpenAI-compatible") from None
    if delta.get("tool_calls") or delta.get("function_call"):
        ending = "tool_calls"  # some servers say "stop" all the same
    elif delta.get("refusal"):
        ending = "refusal"
    if ending.lower() not in _COMPLETE:
        other = f"the response ended with the finish_reason '{ending}'", "see the log of the server"
        raise BadAnswer(*INCOMPLETE.get(ending.lower(), other))
    return text, ending


def _typed(kind: type[Any], value: Any) -> Any:
    """Return a value of JSON, or an empty one for null."""
    if value is None:
        return kind()
    if not isinstance(value, kind):
        raise TypeError
    return value


def _reason_in(answer: str) -> str:
    """Find the reason in an answer that tells of an error: JSON of one form or another, or not."""
    error: Any = None
    try:
        error = json.loads(answer)["error"]
        error = error["message"]
    except (ValueError, TypeError, LookupError, RecursionError):
        pass  # then it is as exact as it gets
    return error if error and isinstance(error, str) else answer.strip() or "no details"
