"""`TokenGate`: restricts the web UI to whoever has the URL that `effactor ui` has printed.

Other users of the machine can connect to a port on 127.0.0.1, so we require a token. Another site
can make a browser connect to that port under the site's own host name (DNS rebinding), so we refuse
unknown host names.

The token is the first part of each path. All links are relative, so they keep it, and our
`Referrer-Policy` keeps it from other origins.

Rejected: a cookie. Browsers send it to all ports of a host, and so to other users' servers:
https://www.rfc-editor.org/rfc/rfc6265#section-8.5
"""

import hmac
import secrets
from typing import TYPE_CHECKING, Final, final

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Mount, Router

from effactor_interpreters.durable.pages.site import error_page, style_sheet_response

if TYPE_CHECKING:
    from starlette.types import ASGIApp, Receive, Scope, Send

HOST: Final = "127.0.0.1"


@final
class TokenGate:
    """ASGI middleware that checks the access token and the host name.

    Attributes:
        address: The URL to open. Its path is the token.
    """

    def __init__(self, app: ASGIApp, port: int) -> None:
        self._token = secrets.token_urlsafe(24)
        self._app = Router([Mount(f"/{self._token}", app)])
        self.address: Final = f"http://{HOST}:{port}/{self._token}/"

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        answer = self._own_answer(Request(scope)) or self._app
        await answer(scope, receive, send)

    def _own_answer(self, request: Request) -> Response | None:
        # We ignore the port, because an SSH tunnel may change it.
        if request.headers.get("host", "").partition(":")[0] not in {HOST, "localhost"}:
            return error_page(403, f"this page answers only as {HOST} or localhost")
        path: str = request.scope["path"]
        if self._is_token(path.removeprefix("/").partition("/")[0]):
            return None
        if path.endswith("/ui.css"):  # for the page with the refusal
            return style_sheet_response()
        return error_page(403, "open the whole address that effactor ui has printed at its start")

    def _is_token(self, text: str) -> bool:
        return hmac.compare_digest(text.encode(errors="replace"), self._token.encode())
