"""`Site`: what all routes of the web UI share: the user, the frame of a page, and posted forms.

Invariants:

* Only the style sheet is served before `allow` has returned a user for "view".
* Only a POST from the page's own origin changes anything.
* Each response has `HEADERS`, which forbid scripts, other hosts and framing.
"""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from hashlib import blake2b
from pathlib import PurePath
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias, final
from urllib.parse import parse_qsl

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from effactor._internal.input_limits import is_too_long_as_key
from effactor._internal.quoting import Redact, quoted, redact_with
from effactor._internal.shown_errors import get_logger
from effactor_interpreters.durable.pages.one_run import NoSuchRun
from effactor_interpreters.durable.pages.rendering import render, style_sheet
from effactor_interpreters.durable.pages.replicas import has_workflows, read_replicas
from effactor_interpreters.durable.records.formats import RunTooNew
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.urls import is_url

if TYPE_CHECKING:
    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.durable.sql.engine import SqlEngine

Action: TypeAlias = Literal[  # noqa: UP040
    "view", "signal", "resume", "fail", "cancel", "terminate", "retry", "discard"
]
type Allow = Callable[[Request, Action], Awaitable[str | None] | str | None]
type Form = list[tuple[str, str]]
type _Endpoint = Callable[[Request], Awaitable[Response]]

HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'self'; img-src data:; form-action 'self'; "
        "frame-ancestors 'none'; base-uri 'none'"
    ),
    "Cache-Control": "no-store",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
}
LOG: Final = get_logger("effactor.ui")
LARGEST_NUMBER: Final = 2**31 - 1
_LONGEST_FORM: Final = 4 << 20  # the maximum size of a submitted form, in bytes
_REMEMBERED_FORMS: Final = 100


def error_page(status: int, text: str) -> Response:
    return HTMLResponse(render("error", text=text), status, HEADERS)


def style_sheet_response() -> Response:
    return Response(style_sheet(), headers=HEADERS, media_type="text/css")


@final
class Site:
    """The `Durable` that the pages show, and who may see and change it."""

    def __init__(
        self, durable: Durable, engine: SqlEngine, allow: Allow, redact: Redact | None
    ) -> None:
        self.durable: Final = durable
        self.engine: Final = engine
        self.database: Final = engine.database
        self._allow = allow
        self._redact = redact

    def view(self, path: str, endpoint: _Endpoint) -> Route:
        """Return the route of a page that only reads."""
        return Route(path, self._guarded(endpoint))

    def form(self, path: str, endpoint: _Endpoint) -> Route:
        """Return the route of a form: GET asks for a confirmation, and POST acts."""
        return Route(path, self._guarded(endpoint), methods=["GET", "POST"])

    def _guarded(self, endpoint: _Endpoint) -> _Endpoint:
        async def answer(request: Request) -> Response:
            await self.require(request, "view")
            if not all(map(_can_be_searched, request.query_params.values())):
                raise unreadable_address()
            with redact_with(self._redact):
                try:
                    await self._admit_committed_calls(request.query_params.get("id", ""))
                    return await endpoint(request)
                except NoSuchRun as error:
                    return error_page(404, str(error))
                except (StoreFailed, RunTooNew) as error:
                    return error_page(503, str(error))

        return answer

    async def _admit_committed_calls(self, run: str) -> None:
        """Let a page show what users have committed, for its *run* or else for all runs."""
        if run:
            await self.engine.admitter.admit(run)
        else:
            await self.engine.admitter.admit_all()

    async def user(self, request: Request, action: Action) -> str | None:
        """Return the name of the user, or None if the user may not take *action*."""
        answer = self._allow(request, action)
        return _name_of_user(await answer if inspect.isawaitable(answer) else answer)

    async def require(self, request: Request, action: Action) -> str:
        """Like `user`, but refuse the request instead of returning None."""
        user = await self.user(request, action)
        if user is None:
            objects = "messages" if action in {"retry", "discard"} else "runs"
            raise HTTPException(403, f"you may not {action} these {objects}")
        return user

    async def page(self, template: str, status: int = 200, **values: object) -> Response:
        """Render a template inside the frame that all pages have."""
        path = self.database.path
        text = render(
            template,
            has_server=True,
            template_name=template,
            database=path if is_url(path) else PurePath(path).name,
            replicas=await read_replicas(self.database),
            has_workflows=await has_workflows(self.database),
            now=self.engine.now(),
            **values,
        )
        return HTMLResponse(text, status, HEADERS)


class Submission[T](NamedTuple):
    """What a form has done. If it is a repetition, *outcome* is that of its first submission."""

    outcome: T
    is_repetition: bool


@final
class PostedForms[T]:
    """Acts on posted forms one at a time, and only once if a form arrives again."""

    def __init__(self) -> None:
        # We hold this lock from checking that an object is unchanged until the action is stored.
        self._lock = asyncio.Lock()
        self._outcomes: dict[bytes, T] = {}  # of the latest forms, by a hash of the form

    async def act_once(
        self, request: Request, user: str, act: Callable[[Form], Awaitable[T]]
    ) -> Submission[T]:
        """Call *act* on the form of *request*. If *act* raises, the form can be sent again."""
        if not _is_from_own_origin(request):
            raise HTTPException(403, "this request comes from another site")
        form = await _form_of(request)
        digest = blake2b(repr((user, str(request.url), form)).encode()).digest()
        async with self._lock:
            if digest in self._outcomes:
                return Submission(self._outcomes[digest], is_repetition=True)
            outcome = await act(form)
            self._outcomes[digest] = outcome
            if len(self._outcomes) > _REMEMBERED_FORMS:
                del self._outcomes[next(iter(self._outcomes))]
        return Submission(outcome, is_repetition=False)


def _name_of_user(answer: object) -> str | None:
    """Validate the result of the user's `allow` function, and return the user name or None.

    We reject True, because it would grant access without giving us a name for the log.
    """
    if not answer:
        return None
    if not isinstance(answer, str):
        raise TypeError(
            f"ui: allow must return the name of the user, or None to refuse, got {quoted(answer)}"
        )
    return answer


def _is_from_own_origin(request: Request) -> bool:
    site = request.headers.get("sec-fetch-site")
    if site is not None:
        return site == "same-origin"
    # Fall back to `Origin`, because browsers send `Sec-Fetch-Site` only to HTTPS and localhost.
    return request.headers.get("origin") == f"{request.url.scheme}://{request.url.netloc}"


async def _form_of(request: Request) -> Form:
    body = bytearray()
    async for chunk in request.stream():
        body += chunk
        if len(body) > _LONGEST_FORM:
            raise HTTPException(413, "this form is too long")
    return parse_qsl(body.decode(errors="replace"), keep_blank_values=True)


def _can_be_searched(parameter: str) -> bool:
    # The longest text in our own links is the id of an actor, which is a key.
    return "\0" not in parameter and not is_too_long_as_key(parameter)


def unreadable_address() -> HTTPException:
    return HTTPException(400, "this URL has an invalid parameter")


def number_in(request: Request, name: str) -> int | None:
    if name not in request.query_params:
        return None
    try:
        return min(max(int(request.query_params[name]), 0), LARGEST_NUMBER)
    except ValueError:
        raise unreadable_address() from None
