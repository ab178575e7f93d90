"""`ChatCompletions`: a client for language models with an OpenAI-compatible HTTP endpoint.

Most model servers have such an endpoint: vLLM, llama.cpp, Ollama, LM Studio, and the servers of the
vendors. They stream a response as server-sent events. These are parsed here, because httpx-sse does
not bound what it keeps, and takes a byte order mark for a part of the first line.
"""

from __future__ import annotations

import json
import re
from asyncio import sleep
from base64 import b64encode
from codecs import BOM_UTF8
from dataclasses import dataclass, field
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from effactor._arguments import imported, seconds
from effactor._quoting import one_line
from effactor.errors import ModelFailed

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
    from ssl import SSLContext

    import httpx

    from effactor.agents._models import ChatMessage


class ServerSentEvents:
    """Takes the bytes of a stream in chunks of any size, and returns the data of its events."""

    def __init__(self) -> None:
        self._line: bytearray = bytearray()  # what has come of the line that has not ended
        self._data: bytearray = bytearray()  # of the event that has not ended
        self._is_new: bool = True
        self._is_after_return: bool = False

    @property
    def pending(self) -> int:
        """How many bytes are kept of the event that has not ended."""
        return len(self._line) + len(self._data)

    def feed(self, chunk: bytes) -> Iterator[str]:
        """Take the next bytes of the stream, and yield the data of the events that they end."""
        if self._is_after_return:
            chunk = chunk.removeprefix(b"\n")  # the second half of the end of a line
        self._is_after_return = chunk.endswith(b"\r")
        # Only the chunk is searched: a long line in many chunks must not take quadratic time.
        *lines, rest = chunk.replace(b"\r\n", b"\n").replace(b"\r", b"\n").split(b"\n")
        if lines:
            lines[0] = bytes(self._line) + lines[0]
            self._line.clear()
            if self._is_new:
                lines[0] = lines[0].removeprefix(BOM_UTF8)
                self._is_new = False
        self._line += rest
        for line in lines:
            if line:
                field, _, value = line.partition(b":")
                if field == b"data":
                    self._data += value.removeprefix(b" ") + b"\n"
            elif self._data:
                yield self._data[:-1].decode(errors="replace")
                self._data.clear()


_OK: Final = 200
_MOVED: Final = "change url to the new address; the API key is not sent to a redirect"
_ADVICE: Final = {
    **dict.fromkeys((301, 302, 307, 308), _MOVED),
    400: "check the name of the model and the parameters",
    401: "use a valid api_key",
    403: "use an api_key that has access to this model",
    404: "check the URL and the name of the model",
    429: "send fewer requests, or let the agent retry, with retries = exponential(1) & recurs(5)",
}

# In bytes. An event has one part of an answer: usually one token, in 300 bytes.
_LARGEST_REFUSAL: Final = 2**16
_LARGEST_EVENT: Final = 2**20
_LARGEST_ANSWER: Final = 2**25

_COMPATIBLE: Final = "check that the endpoint is OpenAI-compatible"
_EMPTY: Final = "the response has neither text nor a finish_reason", _COMPATIBLE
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
    **dict.fromkeys(("length", "max_tokens"), _AT_LIMIT),
    **dict.fromkeys(("tool_calls", "function_call", "tool_use"), _FOR_TOOL),
    **dict.fromkeys(("content_filter", "guardrail_intervened", "safety"), _FILTERED),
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
            raise BadAnswer("the response is too long for a language model", "check the URL")
        await sleep(0)  # thousands of small chunks may be there already: others have their turn
    if "[DONE]" in events.feed(b"\n\n"):  # some servers leave out the empty line after it
        if says:
            return
        raise BadAnswer(*_EMPTY)
    kind = response.headers.get("content-type", "of unknown type")
    reason = f"the response ({kind}) ended without [DONE], so it may be incomplete"
    if data is None and beginning:
        reason += f"; the response is: {_reason_in(beginning.decode(errors='replace'))}"
    advice = "check the log of the server, and whether the server supports streaming"
    raise BadAnswer(reason, advice)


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
        raise BadAnswer(reason, _COMPATIBLE) from None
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


_QUOTED: Final = 300  # characters of a reason, which may be a server's words
_ESCAPED: Final = re.compile(r"\\(?:u00([2-7][0-9a-fA-F])|/)")  # as some write + and / in JSON


@dataclass(frozen=True)
class ChatCompletions:
    """A language model at an OpenAI-compatible endpoint, with streamed responses.

    `ChatCompletions("http://localhost:11434/v1", "llama3")`. It needs `effactor[http]`.

    The API key, and a password in the URL, never appear in errors, logs or reprs.

    Attributes:
        url: Base URL of the API, without `/chat/completions`. It may contain a user and a password.
        model: Name of the model on the server.
        api_key: The API key; None if the server needs none.
        timeout: Seconds without any data from the server after which a request fails. For the time
            of a whole task, use `time_limit` of the agent.
        parameters: Further fields of the request, such as `{"temperature": 0}`.
        endpoint: URL of the requests, without user and password.
    """

    url: str = field(repr=False)
    model: str
    api_key: str | None = field(default=None, repr=False, kw_only=True)
    timeout: float = field(default=60.0, kw_only=True)
    parameters: Mapping[str, Any] = field(default_factory=dict[str, Any], repr=False, kw_only=True)
    endpoint: str = field(init=False)

    def __post_init__(self) -> None:
        """Check the attributes."""
        object.__setattr__(self, "endpoint", _endpoint(self.url))
        seconds("ChatCompletions", "timeout", self.timeout)
        key: Any = self.api_key
        if key is None:
            return
        if not isinstance(key, str):
            kind = type(key).__name__  # not the value, which is a secret
            raise TypeError(f"ChatCompletions: api_key must be a string, got a {kind}")
        key = key.strip()  # one that was read from a file ends in a newline
        if not (key.isascii() and key.isprintable()):
            raise ValueError(
                "ChatCompletions: api_key must have only printable ASCII characters; check that "
                "the key was copied correctly"
            )
        object.__setattr__(self, "api_key", key)

    async def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        """Send a conversation to the model, and stream its response.

        Args:
            messages: The conversation.

        Yields:
            The parts of the response.

        Raises:
            ModelFailed: If the server cannot be reached, refuses the request, or interrupts the
                response; or if the response is invalid, too long or incomplete, or calls a tool.
        """
        http = _httpx()
        request = {
            **self.parameters,
            "model": self.model,
            "messages": [{"role": each.role, "content": each.content} for each in messages],
            "stream": True,
        }
        headers = {"Accept-Encoding": "identity"}  # a few compressed bytes can stand for gigabytes
        if proof := self._authorization():
            headers["Authorization"] = proof
        try:
            # A client for each answer: one that stays would belong to one event loop.
            async with (
                http.AsyncClient(timeout=self.timeout, verify=_trusted()) as client,
                client.stream("POST", self.endpoint, json=request, headers=headers) as response,
            ):
                async for text in parts_of(response):
                    yield text
                return
        except http.TimeoutException:
            reason = f"no response for {self.timeout:g} seconds"
            problem = reason, "check whether the server is busy, or increase timeout", None
        except http.InvalidURL:
            reason = "a redirect, or a proxy in the environment variables, has an invalid URL"
            problem = reason, "see HTTP_PROXY, HTTPS_PROXY and ALL_PROXY", None
        except http.HTTPError as error:
            reason = f"{type(error).__name__}: {error}"
            problem = reason, "check that the server runs at this address", None
        except BadAnswer as error:
            problem = error.args
        reason, advice, status = problem
        # Not within `except`: httpx's error would be its context, and has the request with the key.
        raise ModelFailed(self.endpoint, self._without_secrets(reason), advice, status)

    def _authorization(self) -> str:
        url = _httpx().URL(self.url)
        if url.userinfo:
            return f"Basic {b64encode(f'{url.username}:{url.password}'.encode()).decode()}"
        return f"Bearer {self.api_key}" if self.api_key else ""

    def _without_secrets(self, text: str) -> str:
        """Take out what a server may repeat of the request, and shorten the rest to one line."""
        text = _ESCAPED.sub(lambda found: chr(int(found[1] or "2f", 16)), text)
        for secret in (self._authorization().partition(" ")[2], _httpx().URL(self.url).password):
            if secret:
                text = text.replace(secret, "***")
        return one_line(text, _QUOTED)


def _endpoint(url: str) -> str:
    """Return where requests go, without user and password, or refuse a URL that cannot work."""
    http = _httpx()
    try:
        given = http.URL(url)
    except http.InvalidURL:
        given = http.URL()
    if given.scheme in {"http", "https"} and given.host and "?" not in url and "#" not in url:
        return f"{str(given.copy_with(userinfo=b'')).rstrip('/')}/chat/completions"
    # What comes before an @ may be a password, and what comes after a ? a key.
    shown = url.rpartition("@")[2].partition("?")[0]
    raise ValueError(
        f"ChatCompletions: url must begin with http:// or https://, got {shown!r}; "
        "write one such as 'http://localhost:11434/v1', without ? and #"
    )


def _httpx() -> Any:
    return imported("ChatCompletions", "httpx", "HTTPX", "http")


@cache
def _trusted() -> SSLContext:
    """Load the certificates once: it takes longer than a request."""
    context: SSLContext = _httpx().create_ssl_context()
    return context
