"""`ChatCompletions`: a client for language models with an OpenAI-compatible HTTP endpoint.

Most model servers have such an endpoint: vLLM, llama.cpp, Ollama, LM Studio, and the servers of the
vendors.
"""

from __future__ import annotations

import re
from base64 import b64encode
from dataclasses import dataclass, field
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from effactor._arguments import seconds
from effactor._quoting import one_line
from effactor.agents._answers import BadAnswer, parts_of
from effactor.errors import ModelFailed

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence
    from ssl import SSLContext

    from effactor.agents._models import ChatMessage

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
            raise TypeError(
                f"ChatCompletions: api_key must be a string, got a {type(key).__name__}"
            )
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
        try:
            # A client for each answer: one that stays would belong to one event loop.
            async with (
                http.AsyncClient(timeout=self.timeout, verify=_trusted()) as client,
                client.stream(
                    "POST", self.endpoint, json=request, headers=self._headers()
                ) as response,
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

    def _headers(self) -> dict[str, str]:
        # Not compressed: a few bytes could stand for gigabytes.
        headers = {"Accept-Encoding": "identity"}
        if proof := self._authorization():
            headers["Authorization"] = proof
        return headers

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
    try:
        import httpx
    except ModuleNotFoundError:
        raise ModuleNotFoundError(
            "ChatCompletions needs HTTPX: pip install 'effactor[http]'", name="httpx"
        ) from None
    return httpx


@cache
def _trusted() -> SSLContext:
    """Load the certificates once: it takes longer than a request."""
    context: SSLContext = _httpx().create_ssl_context()
    return context
