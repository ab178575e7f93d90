"""How `pytest --races` works with Django and Django REST framework.

Invariant: Django is never imported unless the tests have already imported it.

We use two private names of the test clients, which `private_names` checks. `_body_file` can go when
the async client has a public way to pass a body to its handler. `_force_user` can go when there is
a public way to read the user that was given to `force_authenticate`:
https://github.com/django/django/blob/5.2.20/django/test/client.py
https://github.com/encode/django-rest-framework/blob/049a39e060ab8bbd028ffaa0fb2f5104a71f400d/rest_framework/test.py

To find out whether a view or a middleware made a write, we patch `make_view_atomic`, and look for
`_do_update` on the stack. These names are not checked. They can go when Django signals the start of
a view, and marks the statements that `save` sends:
https://github.com/django/django/blob/5.2.20/django/core/handlers/base.py
https://github.com/django/django/blob/5.2.20/django/db/models/base.py
"""

import copy
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib import import_module
from typing import Final

from effactor._internal.private_names import PrivateNames, Used
from effactor_interpreters.simulation.drivers.django import CONNECTIONS
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.testing.races.capture.requests import (
    Content,
    EntryPoints,
    Exchange,
    Message,
    RequestListener,
    content_of_environ,
    content_of_scope,
    copy_scope,
    environ_with,
    recorded,
    recorded_in_loop,
    response_of,
    scope_with,
    should_record,
    threaded_client,
    wrap_asgi,
    wrap_wsgi,
)
from effactor_interpreters.testing.races.capture.routes import Match
from effactor_interpreters.testing.races.capture.shared_connections import Foreign, OpenTransaction
from effactor_interpreters.testing.races.comparing.outcomes import Response

_DJANGO_CLIENT: Final = PrivateNames(
    "effactor", "django", Used("django.test.client:AsyncClientHandler", "_body_file")
)
_REST_FRAMEWORK: Final = PrivateNames(
    "effactor",
    "djangorestframework",
    Used("rest_framework.test:ForceAuthClientHandler", "_force_user"),
)

PRIVATE_NAMES: Final = {
    "django.db": CONNECTIONS,
    "django.test.client": _DJANGO_CLIENT,
    "rest_framework.test": _REST_FRAMEWORK,
}
"""Maps a module to the private names that must exist if the tests have imported that module."""


def is_configured() -> bool:
    return "django.db" in sys.modules and bool(sys.modules["django.conf"].settings.configured)


# ---------------------------------------------------------------- database connections


def _connections() -> list[Foreign]:
    """Return this thread's Django database connections, or [] if Django is not in use."""
    if not is_configured():
        return []
    return list(sys.modules["django.db"].connections.all(initialized_only=True))


def forget_inherited_transactions() -> None:
    """In a forked child, make Django forget the `atomic` blocks that the parent has open."""
    for connection in _connections():
        connection.in_atomic_block = False


def open_transactions() -> list[OpenTransaction]:
    """Return Django's open Postgres transactions in this thread.

    Between requests, any open transaction belongs to the test.
    """
    return [
        OpenTransaction(
            each, each.settings_dict["NAME"], each.connection, partial(_is_atomic, each)
        )
        for each in _connections()
        if each.vendor == "postgresql" and each.connection is not None and _is_atomic(each)
    ]


def watch_statements(patches: Patches, on_statement: Callable[[str], None]) -> None:
    """Call *on_statement* with the SQL of each statement that Django sends, in any thread.

    The public `execute_wrapper` covers only one thread's connection. This patch can be removed if
    Django gets a global equivalent:
    https://github.com/django/django/blob/5.2.20/django/db/backends/utils.py
    """
    utilities: Foreign = sys.modules.get("django.db.backends.utils")
    if utilities is None:
        return
    real_execute = utilities.CursorWrapper.execute

    def execute(cursor: object, sql: object, params: object = None) -> object:
        on_statement(str(sql))
        return real_execute(cursor, sql, params)

    patches.put(utilities.CursorWrapper, "execute", execute)


def _is_atomic(connection: Foreign) -> bool:
    return bool(connection.in_atomic_block)


# ---------------------------------------------------------------- identifying a request's user


def username_of(user: Foreign) -> str:
    """Return a Django user's username without running a query, or "" for an anonymous user."""
    field = getattr(user.__class__, "USERNAME_FIELD", "")
    return str(getattr(user, "__dict__", {}).get(field, ""))


def load_user(username: str) -> Foreign:
    """Load a Django user. Raise `DoesNotExist` if the current database has no such user."""
    model = import_module("django.contrib.auth").get_user_model()
    return model._default_manager.get(**{model.USERNAME_FIELD: username})


def intercept_users(patches: Patches, replace: Callable[[Foreign], Foreign]) -> None:
    """Patch Django, so that each user loaded from a session is replaced by `replace(user)`.

    This is needed as long as Django has no hook for the result of `auth.get_user`, which is called
    here:
    https://github.com/django/django/blob/5.2.20/django/contrib/auth/middleware.py
    """
    auth: Foreign = sys.modules.get("django.contrib.auth")
    if auth is not None:
        real_get_user = auth.get_user

        def get_user(request: object) -> object:
            return replace(real_get_user(request))

        patches.put(auth, "get_user", get_user)
        real_aget_user = auth.aget_user  # for `request.auser()`
        # *replace* may run a query, which Django refuses on the event loop.
        replace_in_thread = import_module("asgiref.sync").sync_to_async(replace)

        async def aget_user(request: object) -> object:
            return await replace_in_thread(await real_aget_user(request))

        patches.put(auth, "aget_user", aget_user)


LAST_LOGIN: Final = "last_login"
"""The column that Django updates when a user logs in."""


def holds_sessions(table: str) -> bool:
    """Return whether Django keeps its sessions in this table, or in these Redis keys."""
    return table == "django_session" or "django.contrib.sessions" in table


# ---------------------------------------------------------------- matching URLs to routes


def _resolve(path: str) -> Match | None:
    """Look up the path in Django's URL configuration. Return None if no route matches."""
    with suppress(Exception):  # `resolve` raises if no route matches
        found = import_module("django.urls").resolve(path)
        # We cannot use `found.captured_kwargs`, which omits parameters captured by an `include()`.
        named = {name: v for name, v in found.kwargs.items() if name not in found.extra_kwargs}
        return Match({"id": found.args[0]} if found.args else named, found.route, found.func)
    return None


def _match_route(_app: object, path: str, _request: object) -> Match | None:
    return _resolve(path)


# ---------------------------------------------------------------- Django's test clients


def _copy_handler(handler: Foreign) -> Foreign:
    """Copy a test client's handler, so that requests do not affect each other.

    Django REST framework's handler holds the authenticated user object, which a view may modify.
    """
    own = copy.copy(handler)
    if getattr(own, "_force_user", None) is not None:
        own._force_user = copy.deepcopy(own._force_user)
    return own


def _response_head(response: Foreign) -> Response:
    return response_of(response.status_code, response.items())


def _full_response(response: Foreign) -> Response:
    return _response_head(response).with_body(b"" if response.streaming else response.content)


def _wrap_client(listener: RequestListener, real: Foreign) -> Foreign:
    def call(handler: Foreign, environ: Message) -> object:
        if not should_record(environ["REQUEST_METHOD"]):
            return real(handler, environ)
        original = dict(environ)
        as_it_was = _copy_handler(handler)
        forced_user = username_of(getattr(handler, "_force_user", None))

        def send(content: Content) -> Response:
            own = _copy_handler(as_it_was)
            if forced_user and content.credentials.is_borrowed:
                own._force_user = load_user(content.credentials.username)
            return _full_response(real(own, environ_with(original, content)))

        exchange = Exchange(
            content_of_environ(environ).with_username(forced_user), threaded_client(send)
        )
        with recorded(listener, exchange):
            response = real(handler, environ)
            exchange.response = _response_head(response)
            exchange.answered(_resolve(exchange.content.path))
        return response

    return call


def _wrap_async_client(listener: RequestListener, real: Foreign) -> Foreign:
    payload = import_module("django.test.client").FakePayload

    async def call(handler: Foreign, scope: Message) -> object:
        if not should_record(scope["method"]):
            return await real(handler, scope)
        original = copy_scope(scope)

        async def send(content: Content) -> Response:
            # Give each request its own thread for sync code, as it would have in production.
            async with import_module("asgiref.sync").ThreadSensitiveContext():
                again = scope_with(original, content) | {"_body_file": payload(content.body)}
                return _full_response(await real(handler, again))

        exchange = Exchange(content_of_scope(scope), send)
        if "_body_file" in scope:
            exchange.content = exchange.content._replace(body=scope["_body_file"].read())
            scope["_body_file"] = payload(exchange.content.body)
        async with recorded_in_loop(listener, exchange):
            response = await real(handler, scope)
            exchange.response = _response_head(response)
            exchange.answered(_resolve(exchange.content.path))
        return response

    return call


ENTRY_POINTS: Final[EntryPoints] = {
    "django.core.handlers.asgi.ASGIHandler": partial(wrap_asgi, _match_route),
    "django.core.handlers.wsgi.WSGIHandler": partial(wrap_wsgi, _match_route),
    "django.test.client.ClientHandler": _wrap_client,
    "django.test.client.AsyncClientHandler": _wrap_async_client,
}

# ---------------------------------------------------------------- views and middleware

BEFORE_ENDPOINT: Final = {"django.core.handlers.base": ("BaseHandler", "make_view_atomic")}
"""The method that Django calls between the last middleware and the view."""

ENDPOINT_CALLERS: Final = ("django.core.handlers.base",)
"""The modules from which Django calls views, and also each middleware's `process_view`."""

MIDDLEWARE_CALLERS: Final = ("django.core.handlers.exception", "django.utils.deprecation")
"""The modules from which Django calls middleware."""


def saves_model(module: str, function: str) -> bool:
    """Return whether this is the function in which `Model.save` updates a row."""
    return module == "django.db.models.base" and function == "_do_update"
