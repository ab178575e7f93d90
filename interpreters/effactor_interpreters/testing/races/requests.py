"""Record requests at the boundary of an application, and send them again: ASGI and WSGI.

Each test client of Starlette, FastAPI, Flask and Django ends in one of the methods that are wrapped
here. So no client is involved when a request is sent again.
"""

# ruff: noqa: SLF001 - Django's test client has no public names for its handlers' parts

from __future__ import annotations

import asyncio
import copy
import json
import re
import sys
from collections.abc import Awaitable, Callable, Generator, Iterable, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from http import HTTPStatus
from importlib import import_module
from io import BytesIO
from typing import Any, Final, NamedTuple, Protocol, TypeAlias
from urllib.parse import parse_qsl

from effactor._quoting import one_line
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.servers.sql_text import names_secret
from effactor_interpreters.testing.races.outcomes import leaves_of
from effactor_interpreters.testing.races.scenario import in_thread

_Foreign: TypeAlias = Any
"""An object of a framework. The library depends on none of them."""

_Message: TypeAlias = dict[str, Any]
"""A scope or a message of ASGI, or the environment of WSGI."""

_SAFE_METHODS: Final = frozenset(("GET", "HEAD", "OPTIONS", "TRACE"))
_NUMBER: Final = re.compile(r"-?\d{1,9}(?:\.\d+)?")
_WIDTH: Final = 100

_is_inside: Final = ContextVar("effactor_request", default=False)
"""Whether an application is handling a request: one that is mounted in it gets the same again."""


class Response(NamedTuple):
    """All that is compared of a response. Bodies are full of ids and times."""

    status_code: int


class SentRequest(NamedTuple):
    """A request that an application has answered.

    Attributes:
        route: Its method, and its path with names in place of the parameters.
        shown: It in a report, with no values but numbers.
        send: Sends it again, in a simulation.
    """

    route: str
    shown: str
    status: int
    send: Callable[[], Awaitable[Response]]


class RequestListener(Protocol):
    """Learns of each request that may write."""

    def begin(self) -> Callable[[SentRequest | None], None]:
        """Return what to call at its end; with None if it has raised."""
        ...


class _Exchange:
    """One request, while it is handled."""

    def __init__(self, method: str, path: str, query: str) -> None:
        self.method = method
        self.path = path
        self.query = query
        self.body = b""
        self.status = int(HTTPStatus.INTERNAL_SERVER_ERROR)
        self.parameters: Mapping[str, object] | None = None  # None if no router has told them
        self.send: Callable[[], Awaitable[Response]] | None = None

    def sent(self) -> SentRequest | None:
        if self.send is None:
            return None
        segments = self.path.split("/")
        pattern = self._pattern()
        path = "/".join(
            segment if _NUMBER.fullmatch(segment) and not names_secret(name) else name
            for segment, name in zip(segments, pattern, strict=True)
        )
        values = ", ".join(_numbers_in(self.query, self.body))
        shown = one_line(f"{self.method} {path}" + (f" ({values})" if values else ""), _WIDTH)
        return SentRequest(f"{self.method} {'/'.join(pattern)}", shown, self.status, self.send)

    def _pattern(self) -> list[str]:
        left = {name: str(value) for name, value in (self.parameters or {}).items()}
        pattern: list[str] = []
        for segment in self.path.split("/"):
            name = next((name for name, value in left.items() if value == segment), None)
            if name is not None:
                del left[name]
            pattern.append(segment if name is None else f"{{{name}}}")
        if self.parameters is None or left:
            return ["{id}" if re.search(r"^\d|\d.*\d", each) else each for each in pattern]
        return pattern


def _numbers_in(query: str, body: bytes) -> list[str]:
    """List the parameters and the fields of a request, with their values if these are numbers."""
    fields = dict(parse_qsl(query))
    with suppress(ValueError, RecursionError):  # a test may send any nonsense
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
def _recorded(listener: RequestListener, exchange: _Exchange) -> Generator[None]:
    end = listener.begin()
    token = _is_inside.set(True)
    try:
        yield
    finally:
        _is_inside.reset(token)
        end(exchange.sent())


def _is_of_interest(method: str) -> bool:
    return method not in _SAFE_METHODS and not _is_inside.get() and not is_simulated()


# ---------------------------------------------------------------- ASGI


def _exchange_of_scope(scope: _Message) -> _Exchange:
    query: bytes | str = scope.get("query_string", b"")
    text = query if isinstance(query, str) else query.decode(errors="replace")
    return _Exchange(scope["method"], scope["path"], text)


def _copied(scope: _Message) -> _Message:
    return {
        name: copy.copy(value) if type(value) in {dict, list} else value
        for name, value in scope.items()
    }


def _asgi(listener: RequestListener, real: _Foreign) -> _Foreign:
    async def call(app: _Foreign, scope: _Message, receive: _Foreign, send: _Foreign) -> None:
        if scope["type"] != "http" or not _is_of_interest(scope["method"]):
            await real(app, scope, receive, send)
            return
        original = _copied(scope)
        exchange = _exchange_of_scope(scope)

        async def listen() -> _Message:
            message: _Message = await receive()
            exchange.body += message.get("body", b"")
            return message

        async def tell(message: _Message) -> None:
            exchange.status = message.get("status", exchange.status)
            await send(message)

        with _recorded(listener, exchange):
            await real(app, scope, listen, tell)
            is_django = type(app).__module__.startswith("django.")
            exchange.parameters = _in_django(exchange) if is_django else scope.get("path_params")
            exchange.send = partial(_send_asgi, app, original, exchange.body)

    return call


async def _send_asgi(app: _Foreign, scope: _Message, body: bytes) -> Response:
    messages: list[_Message] = [{"type": "http.request", "body": body, "more_body": False}]
    statuses = [int(HTTPStatus.INTERNAL_SERVER_ERROR)]
    is_answered = asyncio.Event()

    async def receive() -> _Message:
        if messages:
            return messages.pop()
        await is_answered.wait()
        return {"type": "http.disconnect"}

    async def send(message: _Message) -> None:
        if message["type"] == "http.response.start":
            statuses.append(message["status"])
        elif message["type"] == "http.response.body" and not message.get("more_body"):
            is_answered.set()

    await app(_copied(scope), receive, send)
    return Response(statuses[-1])


# ---------------------------------------------------------------- WSGI


def _exchange_of_environ(environ: _Message) -> _Exchange:
    """Read the body, and leave a copy for the application."""
    query = environ.get("QUERY_STRING", "")
    exchange = _Exchange(environ["REQUEST_METHOD"], environ.get("PATH_INFO", ""), query)
    length = str(environ.get("CONTENT_LENGTH", ""))
    if length.isdigit():
        with suppress(AssertionError):  # Django's client, if the test lies about the length
            exchange.body = environ["wsgi.input"].read(int(length))
            environ["wsgi.input"] = BytesIO(exchange.body)
    return exchange


def _fresh(environ: _Message, body: bytes) -> _Message:
    # Flask's test client keeps the context of a request alive with an entry of werkzeug.
    own = {name: value for name, value in environ.items() if not name.startswith("werkzeug.")}
    return own | {"wsgi.input": BytesIO(body)}


def _wsgi(listener: RequestListener, real: _Foreign) -> _Foreign:
    def call(app: _Foreign, environ: _Message, start_response: _Foreign) -> object:
        if not _is_of_interest(environ["REQUEST_METHOD"]):
            return real(app, environ, start_response)
        exchange = _exchange_of_environ(environ)
        original = dict(environ)

        def start(status: str, *rest: object, **options: object) -> object:
            exchange.status = int(status[:3])
            return start_response(status, *rest, **options)

        with _recorded(listener, exchange):
            body = real(app, environ, start)
            is_flask = hasattr(app, "url_map")
            exchange.parameters = _in_flask(app, original) if is_flask else _in_django(exchange)
            exchange.send = partial(_blocking, partial(_send_wsgi, app, original, exchange.body))
        return body

    return call


async def _blocking(send: Callable[[], int]) -> Response:
    return Response(await in_thread(send))


def _send_wsgi(app: _Foreign, environ: _Message, body: bytes) -> int:
    statuses: list[str] = []

    def start(status: str, *_rest: object, **_options: object) -> Callable[[bytes], object]:
        statuses.append(status)
        return len  # it stands for `write`

    chunks: Iterable[bytes] = app(_fresh(environ, body), start)
    try:
        list(chunks)
    finally:
        getattr(chunks, "close", lambda: None)()
    return int(statuses[-1][:3])


def _in_flask(app: _Foreign, environ: _Message) -> Mapping[str, object] | None:
    with suppress(Exception):  # no route matches
        parameters: Mapping[str, object] = app.url_map.bind_to_environ(environ).match()[1]
        return parameters
    return None


# ---------------------------------------------------------------- Django's test clients


def _in_django(exchange: _Exchange) -> Mapping[str, object] | None:
    with suppress(Exception):  # no route matches
        match = import_module("django.urls").resolve(exchange.path)
        # `captured_kwargs` lacks the parameters of an `include`.
        captured = {name: v for name, v in match.kwargs.items() if name not in match.extra_kwargs}
        return {"id": match.args[0]} if match.args else captured
    return None


def _own_handler(handler: _Foreign) -> _Foreign:
    """Copy a handler. That of Django REST framework holds a user, whom a view may change."""
    own = copy.copy(handler)
    if getattr(own, "_force_user", None) is not None:
        own._force_user = copy.deepcopy(own._force_user)
    return own


def _django_client(listener: RequestListener, real: _Foreign) -> _Foreign:
    def call(handler: _Foreign, environ: _Message) -> object:
        if not _is_of_interest(environ["REQUEST_METHOD"]):
            return real(handler, environ)
        exchange = _exchange_of_environ(environ)
        original = dict(environ)
        as_it_was = _own_handler(handler)

        def send() -> int:
            return int(real(_own_handler(as_it_was), _fresh(original, exchange.body)).status_code)

        with _recorded(listener, exchange):
            response = real(handler, environ)
            exchange.status = response.status_code
            exchange.parameters = _in_django(exchange)
            exchange.send = partial(_blocking, send)
        return response

    return call


def _django_async_client(listener: RequestListener, real: _Foreign) -> _Foreign:
    payload = import_module("django.test.client").FakePayload

    async def call(handler: _Foreign, scope: _Message) -> object:
        if not _is_of_interest(scope["method"]):
            return await real(handler, scope)
        exchange = _exchange_of_scope(scope)
        if "_body_file" in scope:
            exchange.body = scope["_body_file"].read()
            scope["_body_file"] = payload(exchange.body)
        original = _copied(scope)

        async def send() -> Response:
            # As under a server, each request has a thread of its own for its blocking code.
            async with import_module("asgiref.sync").ThreadSensitiveContext():
                again = _copied(original) | {"_body_file": payload(exchange.body)}
                return Response((await real(handler, again)).status_code)

        with _recorded(listener, exchange):
            response = await real(handler, scope)
            exchange.status = response.status_code
            exchange.parameters = _in_django(exchange)
            exchange.send = send
        return response

    return call


_BOUNDARIES: Final[dict[str, Callable[[RequestListener, _Foreign], _Foreign]]] = {
    "starlette.applications.Starlette": _asgi,
    "flask.app.Flask": _wsgi,
    "django.core.handlers.asgi.ASGIHandler": _asgi,
    "django.core.handlers.wsgi.WSGIHandler": _wsgi,
    "django.test.client.ClientHandler": _django_client,
    "django.test.client.AsyncClientHandler": _django_async_client,
}


@contextmanager
def listening(listener: RequestListener) -> Generator[None]:
    """Tell a listener of the requests to the applications of the frameworks that are loaded."""
    patches = Patches()
    try:
        for path, wrap in _BOUNDARIES.items():
            module, _, name = path.rpartition(".")
            if sys.modules.get(path.partition(".")[0]) is not None:
                cls = getattr(import_module(module), name)
                patches.put(cls, "__call__", wrap(listener, cls.__call__))
        yield
    finally:
        patches.undo()
