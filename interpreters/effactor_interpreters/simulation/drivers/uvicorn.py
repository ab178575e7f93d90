"""Stop an idle uvicorn server from polling, so that virtual time can skip ahead.

uvicorn wakes up ten times per second to check whether it should exit, and to keep its `Date` header
current. A simulated day would take two million steps. With our patches, it wakes up only when
`should_exit` is set, and the header is computed on demand. They can go when `main_loop` no longer
polls:
https://github.com/Kludex/uvicorn/blob/0.58.0/uvicorn/server.py
"""

import asyncio
import time
from email.utils import formatdate
from typing import TYPE_CHECKING, Final

from effactor_interpreters.simulation.servers.connections import current_connections

if TYPE_CHECKING:
    from effactor_interpreters.simulation.drivers.pools import Foreign
    from effactor_interpreters.simulation.internals.patches import Patches

_CHANGED: Final = "effactor_should_exit_changed"


def install(patches: Patches, uvicorn_server: Foreign) -> None:
    """Replace uvicorn's polling loop, unless the server's configuration depends on the polling."""
    real_main_loop = uvicorn_server.Server.main_loop

    async def main_loop(_connections: object, server: Foreign) -> None:
        if server.config.limit_max_requests or server.config.callback_notify:
            await real_main_loop(server)
            return
        changed = asyncio.Event()
        server.__dict__[_CHANGED] = changed
        while not await server.on_tick(0):
            await changed.wait()
            changed.clear()

    patches.put_inside(current_connections, uvicorn_server.Server, "main_loop", main_loop)
    patches.put(uvicorn_server.Server, "should_exit", property(_should_exit, _set_should_exit))
    patches.put(uvicorn_server.ServerState, "default_headers", property(_headers, _set_headers))


def _should_exit(server: Foreign) -> object:
    return server.__dict__["should_exit"]


def _set_should_exit(server: Foreign, value: object) -> None:
    server.__dict__["should_exit"] = value
    if _CHANGED in server.__dict__:
        server.__dict__[_CHANGED].set()


def _headers(state: Foreign) -> list[tuple[bytes, bytes]]:
    date = formatdate(time.time(), usegmt=True).encode()
    headers: list[tuple[bytes, bytes]] = state.__dict__["default_headers"]
    return [(name, date if name == b"date" else value) for name, value in headers]


def _set_headers(state: Foreign, headers: object) -> None:
    state.__dict__["default_headers"] = headers
