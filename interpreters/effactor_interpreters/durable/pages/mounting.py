"""`ui`: the web page of a `Durable`, as an application to mount."""

from collections.abc import Awaitable, Callable
from importlib import import_module
from typing import Any, Literal

from effactor._internal.arguments import check_type, import_optional
from effactor._internal.quoting import Redact, quoted, redact_with
from effactor_interpreters.durable.interpreter import Durable, sql_engine_of


def ui(
    durable: Durable,
    *,
    allow: Callable[
        [
            Any,
            Literal["view", "signal", "resume", "fail", "cancel", "terminate", "retry", "discard"],
        ],
        Awaitable[str | None] | str | None,
    ],
    redact: Redact | None = None,
) -> Callable[..., Awaitable[None]]:
    """Make the page of `effactor ui`, to mount in FastAPI or Starlette. It needs the extra `ui`.

    The dependencies of a FastAPI app do not apply to what it mounts, so *allow* is the only guard.
    The page shows the runs of all your customers: admit only staff, not everybody who is logged in.
    Each action is logged by `effactor.ui` as a warning, with the name of its user.

    Args:
        durable: Its runs are shown. It need not be entered.
        allow: Gets Starlette's `Request` and an action, and returns the name of the user, or None
            to refuse. It may be async. It is asked for "view" at each request, and for other
            actions also to decide whether to show their buttons. "retry" and "discard" concern the
            messages of actors that were set aside.
        redact: Text to remove, such as card numbers: a regular expression, or a function that
            returns a text without it. The ids in the URLs of links stay as they are.

    Returns:
        An ASGI application. Serve it on the event loop of *durable*.

    Raises:
        ValueError: If the runs are on Temporal, or *redact* is not a valid regular expression.
    """
    check_type("ui", "durable", durable, Durable, "a Durable")
    if not callable(allow):
        raise TypeError(
            "ui: allow must be a function of a request and an action, which returns the name of "
            f"the user or None, got {quoted(allow)}"
        )
    engine = sql_engine_of("ui", durable)
    with redact_with(redact):  # fail early if *redact* is an invalid pattern
        pass
    import_optional("ui", "starlette", "starlette", "ui")
    import_optional("ui", "jinja2", "jinja2", "ui")
    site = import_module("effactor_interpreters.durable.pages.site")  # see `extra_types`
    app = import_module("effactor_interpreters.durable.pages.app")
    asgi: Callable[..., Awaitable[None]] = app.RunsApp(
        site.Site(durable, engine, allow, redact)
    ).asgi
    return asgi
