"""Record the HTTP requests that reach an ASGI or WSGI application, and send them again.

Every test client ends up calling its application's `__call__` method, which we wrap. So no test
client is involved when a request is resent.
"""

import asyncio
import copy
import json
import re
import sys
import zlib
from base64 import urlsafe_b64decode
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable, Iterator
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from http import HTTPStatus
from importlib import import_module
from io import BytesIO
from typing import Any, Final, NamedTuple, Protocol, TypeAlias
from urllib.parse import parse_qsl, quote

from effactor._internal.context_managers import asynccontextmanager, contextmanager
from effactor._internal.quoting import one_line
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.servers.sql_text import names_secret
from effactor_interpreters.testing.races.capture.child_process import Inherited
from effactor_interpreters.testing.races.capture.routes import (
    Match,
    Router,
    location_pattern,
    match_in_flask,
    match_in_starlette,
    parameter_names,
)
from effactor_interpreters.testing.races.comparing.outcomes import Response, leaves_of
from effactor_interpreters.testing.races.comparing.scenario import in_thread

# ------------------------------------------------------------ users
#
# `Credentials`: identify who sent a request, so that other requests can be sent as that user.
#
# Most services identify a user by a header, and that header also works in another test. A session
# cookie does not, if the session is a row in the first test's database. In that case we remember
# the username, and look the user up in the database of the test that is being raced.

_SAYS_NOTHING_OF_USER: Final = re.compile(
    r"(?:content|accept|if|sec|transfer)\b|(?:host|connection|user-agent|origin|referer)$"
    r"|.*(?:request-id|requested-with|correlation|trace|forwarded(?!-user|-email)|idempotency)"
)
# Matches base64-encoded JSON, as in a JWT or Flask's session cookie. Plain JSON starts with "eyJ".
# A long session, which Flask compresses, starts with "eJ".
_ENCODED_JSON: Final = re.compile(r"\b(?:eyJ|eJ)[\w-]+")
_USER_CLAIMS: Final = ("sub", "user_id", "_user_id", "uid", "user", "email")


class Credentials(NamedTuple):
    """The parts of a request that may identify its user.

    Attributes:
        headers: (name, value) pairs, with lower-case names.
        username: The name of the user that the web framework authenticated, if known.
        is_borrowed: Whether the credentials were taken from a different test's request.
    """

    headers: tuple[tuple[str, str], ...] = ()
    username: str = ""
    is_borrowed: bool = False

    @staticmethod
    def from_headers(headers: Iterable[tuple[str, str]]) -> Credentials:
        """Select the credentials from all headers of a request."""
        chosen = [(name, value) for name, value in headers if value and is_credential(name)]
        return Credentials(tuple(chosen))

    @property
    def user(self) -> str:
        """A string that identifies the user, or "" for an anonymous request.

        The same user can have several strings, for example after two logins. So different strings
        do not prove that the users differ.
        """
        values = " ".join(value for _, value in self.headers)
        return self.username or _claimed_user(values) or values


def is_credential(header: str) -> bool:
    """Return whether a header may identify a user. *header* is its lower-case name."""
    return _SAYS_NOTHING_OF_USER.match(header) is None


def _claimed_user(text: str) -> str:
    """Return the user id inside a JWT or session cookie in *text*, or "" if there is none.

    The token itself is a poor identifier, because it changes with each login.
    """
    for encoded in _ENCODED_JSON.findall(text):
        with suppress(ValueError, TypeError, zlib.error):
            data = urlsafe_b64decode(encoded + "==")
            claims = json.loads(zlib.decompress(data) if encoded.startswith("eJ") else data)
            for name in _USER_CLAIMS:
                if name in claims:
                    return str(claims[name])
    return ""


# ------------------------------------------------------------ requests

type _Foreign = Any
"""An object from a web framework. It is untyped, because effactor depends on no framework."""

Message: TypeAlias = dict[str, Any]  # noqa: UP040
"""An ASGI scope, an ASGI message, or a WSGI environ."""

_SAFE_METHODS: Final = frozenset(("GET", "HEAD", "OPTIONS", "TRACE"))
_NUMBER: Final = re.compile(r"-?\d{1,9}(?:\.\d+)?")
_MUTATION: Final = re.compile(r"\bmutation\b[^({]*(?:\([^)]*\))?\s*\{\s*(?:\w+\s*:\s*)?(\w+)")
# 302 and 303 are the usual answers to a form that was handled.
_MOVED: Final = frozenset(
    (HTTPStatus.MOVED_PERMANENTLY, HTTPStatus.TEMPORARY_REDIRECT, HTTPStatus.PERMANENT_REDIRECT)
)
_WIDTH: Final = 100
_NO_RESPONSE: Final = Response(int(HTTPStatus.INTERNAL_SERVER_ERROR))

_is_inside: Final = ContextVar("effactor_request", default=False)
"""True while an application handles a recorded request. It prevents a mounted sub-application from
recording the same request again. `_inside` sets it, and `should_record` reads it.
"""


class Content(NamedTuple):
    """The method, URL, body and credentials of an HTTP request."""

    method: str
    path: str
    query: str
    content_type: str
    body: bytes = b""
    credentials: Credentials = Credentials()

    def with_username(self, username: str) -> Content:
        """Return a copy whose credentials have this username. An empty username changes nothing."""
        if not username:
            return self
        return self._replace(credentials=self.credentials._replace(username=username))


Client: TypeAlias = Callable[[Content], Awaitable[Response]]  # noqa: UP040
"""A function that sends a request to the recorded application. Headers that are not part of
`Content` are taken from the original request.
"""


class SentRequest(NamedTuple):
    """A request that an application has answered.

    Attributes:
        parameters: Maps the index of each variable path segment to its parameter name.
        client: The function that resends the request in a simulation.
        module: The name of the module that defines the endpoint, or "" if it is unknown.
    """

    content: Content
    parameters: dict[int, str]
    response: Response
    client: Inherited[Client]
    module: str = ""

    @property
    def route(self) -> str:
        """The method and path template, such as `POST /carts/{id}`, plus any GraphQL mutation."""
        return self._with_names(self.parameters)

    @property
    def redirect(self) -> str:
        """Where the request has to go instead, such as `POST /carts/*/`, or ""."""
        if self.response.status_code not in _MOVED:
            return ""
        return f"{self.content.method} {self.response.location}{_mutation_in(self.content.body)}"

    @property
    def shown(self) -> str:
        """The request as reports show it. Non-numeric values are hidden, as they may be secrets."""
        segments = self.content.path.split("/")
        hidden = {
            index: name
            for index, name in self.parameters.items()
            if names_secret(name) or not _NUMBER.fullmatch(segments[index])
        }
        values = ", ".join(_numbers_in(self.content.query, self.content.body))
        return one_line(self._with_names(hidden) + (f" ({values})" if values else ""), _WIDTH)

    def _with_names(self, names: dict[int, str]) -> str:
        segments = enumerate(self.content.path.split("/"))
        path = "/".join(f"{{{names[n]}}}" if n in names else segment for n, segment in segments)
        return f"{self.content.method} {path}{_mutation_in(self.content.body)}"


class OpenRequest(Protocol):
    """A request that is being recorded."""

    def end(self, sent: SentRequest | None) -> None:
        """Finish recording the request. *sent* is None if the application raised an exception."""

    async def end_in_loop(self, sent: SentRequest | None) -> None:
        """Like `end`, but for ASGI requests, whose database connections may be async."""


class RequestListener(Protocol):
    """Is notified of each request whose HTTP method may write, such as POST or DELETE."""

    def begin(self) -> OpenRequest:
        """Start recording a request, just before the application handles it."""
        ...


class Exchange:
    """Collects a request's content and response while the application handles the request."""

    def __init__(self, content: Content, client: Client) -> None:
        self._client = Inherited(client)
        self.content = content
        self.response = _NO_RESPONSE
        self.sent: SentRequest | None = None

    def answered(self, match: Match | None) -> None:
        names = parameter_names(self.content.path, match)
        module = "" if match is None else str(getattr(match.endpoint, "__module__", ""))
        self.sent = SentRequest(self.content, names, self.response, self._client, module)


def _mutation_in(body: bytes) -> str:
    """Return "(name)" if the body is a GraphQL mutation, and "" otherwise.

    All mutations share one URL, so we need the name to treat each as a separate endpoint.
    """
    if b"mutation" in body:
        with suppress(ValueError, RecursionError, TypeError, KeyError):
            if found := _MUTATION.search(json.loads(body)["query"]):
                return f"({found[1]})"
    return ""


def _numbers_in(query: str, body: bytes) -> list[str]:
    """Format the query parameters and JSON fields as "name=value". Only numbers are shown."""
    fields = dict(parse_qsl(query))
    with suppress(ValueError, RecursionError):  # the body might not be valid JSON
        for place, value in leaves_of((), json.loads(body)):
            fields[".".join(place).replace(".[", "[")] = (
                str(value) if type(value) in {int, float} else ""
            )
    return [
        f"{name}={value if _NUMBER.fullmatch(value) and not names_secret(name) else '...'}"
        for name, value in fields.items()
        if name
    ]


@contextmanager
def _inside() -> Generator[None]:
    token = _is_inside.set(True)
    try:
        yield
    finally:
        _is_inside.reset(token)


@contextmanager
def recorded(listener: RequestListener, exchange: Exchange) -> Generator[None]:
    request = listener.begin()
    try:
        with _inside():
            yield
    finally:
        request.end(exchange.sent)


@asynccontextmanager
async def recorded_in_loop(listener: RequestListener, exchange: Exchange) -> AsyncGenerator[None]:
    request = listener.begin()
    try:
        with _inside():
            yield
    finally:
        await request.end_in_loop(exchange.sent)


def should_record(method: str) -> bool:
    return method not in _SAFE_METHODS and not _is_inside.get() and not is_simulated()


def _text(value: bytes | str) -> str:
    return value if isinstance(value, str) else value.decode("latin-1")


def _header(headers: Iterable[tuple[bytes | str, bytes | str]], name: str) -> str:
    return next((_text(value) for key, value in headers if _text(key).lower() == name), "")


def response_of(status: int, headers: Iterable[tuple[bytes | str, bytes | str]]) -> Response:
    try:
        return Response(int(status), location_pattern(_header(headers, "location")))
    except ValueError:  # the `Location` header is not a valid URL
        return Response(int(status))


# ---------------------------------------------------------------- ASGI


def content_of_scope(scope: Message) -> Content:
    content_type = _header(scope.get("headers", ()), "content-type")
    query = _text(scope.get("query_string", b""))
    headers = [(_text(name).lower(), _text(value)) for name, value in scope.get("headers", ())]
    credentials = Credentials.from_headers(headers)
    return Content(scope["method"], scope["path"], query, content_type, b"", credentials)


def copy_scope(scope: Message) -> Message:
    return {
        name: copy.copy(value) if type(value) in {dict, list} else value
        for name, value in scope.items()
    }


def scope_with(scope: Message, content: Content) -> Message:
    own = {b"content-type": content.content_type, b"content-length": str(len(content.body))}
    headers = [(name, value) for name, value in scope.get("headers", ()) if name not in own]
    if content.credentials.is_borrowed:
        headers = [each for each in headers if not is_credential(_text(each[0]).lower())]
        own |= {name.encode("latin-1"): value for name, value in content.credentials.headers}
    headers += [(name, value.encode("latin-1")) for name, value in own.items() if value]
    return copy_scope(scope) | {
        "method": content.method,
        "path": content.path,
        "raw_path": quote(content.path).encode(),
        "query_string": content.query.encode("latin-1", "replace"),
        "headers": headers,
    }


def wrap_asgi(router: Router, listener: RequestListener, real: _Foreign) -> _Foreign:
    """Wrap *real*, the ASGI application's `__call__`, so that it records requests."""

    async def call(app: _Foreign, scope: Message, receive: _Foreign, send: _Foreign) -> None:
        if scope["type"] != "http" or not should_record(scope["method"]):
            await real(app, scope, receive, send)
            return
        original = copy_scope(scope)
        exchange = Exchange(content_of_scope(scope), partial(_send_asgi, app, original))

        async def listen() -> Message:
            message: Message = await receive()
            body = exchange.content.body + message.get("body", b"")
            exchange.content = exchange.content._replace(body=body)
            return message

        async def tell(message: Message) -> None:
            if message["type"] == "http.response.start":
                exchange.response = response_of(message["status"], message.get("headers", ()))
            await send(message)

        async with recorded_in_loop(listener, exchange):
            await real(app, scope, listen, tell)
            exchange.answered(router(app, original["path"], scope))

    return call


async def _send_asgi(app: _Foreign, scope: Message, content: Content) -> Response:
    messages: list[Message] = [{"type": "http.request", "body": content.body, "more_body": False}]
    responses = [_NO_RESPONSE]
    chunks: list[bytes] = []
    is_answered = asyncio.Event()

    async def receive() -> Message:
        if messages:
            return messages.pop()
        await is_answered.wait()
        return {"type": "http.disconnect"}

    async def send(message: Message) -> None:
        if message["type"] == "http.response.start":
            responses.append(response_of(message["status"], message.get("headers", ())))
        elif message["type"] == "http.response.body":
            chunks.append(message.get("body", b""))
            if not message.get("more_body"):
                is_answered.set()

    await app(scope_with(scope, content), receive, send)
    return responses[-1].with_body(b"".join(chunks))


# ---------------------------------------------------------------- WSGI


def content_of_environ(environ: Message) -> Content:
    """Read a request from a WSGI environ. Replace the body stream, so the app can still read it."""
    body = b""
    length = str(environ.get("CONTENT_LENGTH", ""))
    if length.isdigit():
        # A test client's stream may raise this if `CONTENT_LENGTH` exceeds the real length.
        with suppress(AssertionError):
            body = environ["wsgi.input"].read(int(length))
            environ["wsgi.input"] = BytesIO(body)
    # Flask's test client accepts a path without a leading slash, so add one if it is missing.
    path = "/" + environ.get("PATH_INFO", "").removeprefix("/")
    query = environ.get("QUERY_STRING", "")
    content_type = environ.get("CONTENT_TYPE", "")
    credentials = Credentials.from_headers(_headers_in(environ))
    return Content(environ["REQUEST_METHOD"], path, query, content_type, body, credentials)


def _headers_in(environ: Message) -> Iterator[tuple[str, str]]:
    for key, value in environ.items():
        if key.startswith("HTTP_") and isinstance(value, str | bytes):
            yield key.removeprefix("HTTP_").replace("_", "-").lower(), _text(value)


def _key_in_environ(header: str) -> str:
    return "HTTP_" + header.replace("-", "_").upper()


def environ_with(environ: Message, content: Content) -> Message:
    # Drop the "werkzeug." entries. Flask's test client uses one of them to keep the request context
    # alive after the request.
    own = {name: value for name, value in environ.items() if not name.startswith("werkzeug.")}
    if content.credentials.is_borrowed:
        for name, _ in Credentials.from_headers(_headers_in(environ)).headers:
            own.pop(_key_in_environ(name), None)
        own |= {_key_in_environ(name): value for name, value in content.credentials.headers}
    return own | {
        "REQUEST_METHOD": content.method,
        "PATH_INFO": content.path,
        "QUERY_STRING": content.query,
        "CONTENT_TYPE": content.content_type,
        "CONTENT_LENGTH": str(len(content.body)),
        "wsgi.input": BytesIO(content.body),
    }


def wrap_wsgi(router: Router, listener: RequestListener, real: _Foreign) -> _Foreign:
    """Wrap *real*, the WSGI application's `__call__`, so that it records requests."""

    def call(app: _Foreign, environ: Message, start_response: _Foreign) -> object:
        if not should_record(environ["REQUEST_METHOD"]):
            return real(app, environ, start_response)
        original = dict(environ)
        client = threaded_client(partial(_send_wsgi, app, original))
        exchange = Exchange(content_of_environ(environ), client)

        def start(status: str, headers: Any, *rest: object, **options: object) -> object:
            exchange.response = response_of(int(status[:3]), headers)
            return start_response(status, headers, *rest, **options)

        with recorded(listener, exchange):
            body = real(app, environ, start)
            exchange.answered(router(app, exchange.content.path, original))
        return body

    return call


def threaded_client(send: Callable[[Content], Response]) -> Client:
    return lambda content: in_thread(partial(send, content))


def _send_wsgi(app: _Foreign, environ: Message, content: Content) -> Response:
    responses: list[Response] = []

    def start(status: str, headers: Any, *_rest: object, **_options: object) -> object:
        responses.append(response_of(int(status[:3]), headers))
        return len  # a dummy for the `write` callable that WSGI's `start_response` must return

    chunks: Iterable[bytes] = app(environ_with(environ, content), start)
    try:
        body = b"".join(chunks)
    finally:
        getattr(chunks, "close", lambda: None)()
    return responses[-1].with_body(body)


# ---------------------------------------------------------------- patching the frameworks

type EntryPoints = dict[str, Callable[[RequestListener, _Foreign], _Foreign]]
"""Maps the dotted name of an application class to the function that wraps its `__call__`."""

ENTRY_POINTS: Final[EntryPoints] = {
    "starlette.applications.Starlette": partial(wrap_asgi, match_in_starlette),
    "flask.app.Flask": partial(wrap_wsgi, match_in_flask),
}


@contextmanager
def listening(listener: RequestListener, entry_points: EntryPoints) -> Generator[None]:
    """Patch the imported web frameworks during the block, to report requests to *listener*."""
    patches = Patches()
    try:
        for path, wrap in entry_points.items():
            module, _, name = path.rpartition(".")
            if sys.modules.get(path.partition(".")[0]) is not None:
                cls = getattr(import_module(module), name)
                patches.put(cls, "__call__", wrap(listener, cls.__call__))
        yield
    finally:
        patches.undo()
