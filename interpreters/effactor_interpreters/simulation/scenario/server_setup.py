"""Prepare the real servers for a run: claim them for the campaign, call `reset`, and listen.

Invariants:

* The library sends no statement or command that changes a user's data, but for the expiry of keys
  in Redis. Only `reset` does.
* Each run begins at the real time, just after `reset`. So nothing that the servers, `reset` or a
  fixture have written before lies in its future.
* Two searches never use one database at the same time, whether in one process or in several: each
  would see the other's rows, and report failures that no schedule explains.

Rejected: one time for all runs of a search, kept in its tokens. Postgres's clock would be minutes
ahead in the last run, and months ahead in the replay of a saved token.
"""

from __future__ import annotations

import asyncio
import socket
import time
from contextlib import suppress
from inspect import isawaitable
from typing import TYPE_CHECKING, Final

from effactor_interpreters.simulation.drivers.installation import patch_drivers
from effactor_interpreters.simulation.drivers.pools import with_own_pools
from effactor_interpreters.simulation.sandbox.guard import current_campaign, outside_simulation
from effactor_interpreters.simulation.servers.postgres import (
    PostgresServer,
    PostgresWatcher,
    PostgresWatchers,
)
from effactor_interpreters.simulation.servers.redis import RedisServer, RedisWatcher

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import ExitStack

    from effactor_interpreters.simulation.choices.servers import (
        RealServers,
        ServerAddress,
        ServerUrl,
    )
    from effactor_interpreters.simulation.servers.connections import OpenConnections
    from effactor_interpreters.simulation.servers.links import RealServer, ServerLink
    from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld

_watchers: Final[dict[ServerUrl, PostgresWatcher | RedisWatcher]] = {}
"""Those of the databases that this process has claimed."""


def prepare(servers: RealServers) -> None:
    """Do what comes before each run, within `guarded()`.

    Raises:
        ConnectionError: If a server cannot be used.
        Exception: What `reset` raises.
    """
    if servers.urls:
        claim(servers, current_campaign().closing)
    patch_drivers(current_campaign().patches)
    if servers.reset is not None:
        call_reset(servers.reset)
        patch_drivers(current_campaign().patches)  # it may have imported one


def claim(servers: RealServers, closing: ExitStack) -> None:
    """Keep other searches from the databases, until *closing* ends.

    Raises:
        ConnectionError: If a server cannot be used.
    """
    for url in servers.urls:
        if not any(_is_same_database(url, claimed) for claimed in _watchers):
            with outside_simulation():
                _claim(url, closing)


def _is_same_database(one: ServerUrl, other: ServerUrl) -> bool:
    return one.endpoint == other.endpoint and one.database == other.database


def _claim(url: ServerUrl, closing: ExitStack) -> None:
    watcher = PostgresWatcher(url) if url.kind == "Postgres" else RedisWatcher(url)
    try:
        watcher.open()
    except BaseException as error:
        watcher.close()
        if isinstance(error, BlockingIOError):
            raise ConnectionError(
                f"another search is using this database of {url.name}; give each process a "
                "database of its own, or run these tests in one process (pytest -n 0)"
            ) from None
        if isinstance(error, OSError):
            raise ConnectionError(f"the simulation cannot use {url.name}: {error}") from None
        raise
    _watchers[url] = watcher
    closing.callback(lambda: _watchers.pop(url).close())


def call_reset(reset: Callable[[], object]) -> None:
    """Call the user's function outside of any simulation; one with `async def` in its own loop."""
    with outside_simulation():
        try:
            result = reset()
            if isawaitable(result):
                # With a factory, the runner leaves the thread's current loop as it is.
                with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
                    runner.run(with_own_pools(result))
        except Exception as error:
            error.add_note("reset raised this before a run, outside of the simulation")
            raise


def set_clock(world: SimulatedWorld) -> None:
    """Let a run that shares data with the outside begin at the real time."""
    if world.conditions.servers:
        world.clocks.began = time.time_ns() // 1000 * 1000  # `datetime` has microseconds


def listen(world: SimulatedWorld) -> None:
    """Let the addresses of the servers lead to them, in the network of a run that begins."""
    servers: dict[ServerAddress, RealServer[ServerLink]] = {}
    for url in world.conditions.servers.urls:
        watcher = next(_watchers[each] for each in _watchers if _is_same_database(url, each))
        if isinstance(watcher, PostgresWatcher):
            world.connections.state(PostgresWatchers).watchers.append(watcher)
        if url.endpoint not in servers:
            servers[url.endpoint] = _server_for(world.connections, url, watcher)
        server = servers[url.endpoint]
        if isinstance(server, RedisServer) and isinstance(watcher, RedisWatcher):
            server.let_keys_expire(watcher)
        for address in _resolved(url.address):
            world.loop().open_network().outside[address] = server.connect


def remarks(world: SimulatedWorld) -> list[str]:
    """Say what the report of a failed run should add about its servers."""
    network = world.loop().network
    if network is None or not network.refused:
        return world.connections.remarks()
    remark = (
        f"Nothing in the simulation listened at {', '.join(network.refused)}, and no packet leaves "
        "it: name a real Postgres or Redis in servers=[url], or start a server inside of the test, "
        "as with asyncio.start_server(handler, host, port)."
    )
    return [remark, *world.connections.remarks()]


def _server_for(
    connections: OpenConnections, url: ServerUrl, watcher: PostgresWatcher | RedisWatcher
) -> RealServer[ServerLink]:
    if isinstance(watcher, PostgresWatcher):
        return PostgresServer(connections, url, watcher)
    return RedisServer(connections, url, watcher)


def _resolved(address: ServerAddress) -> list[ServerAddress]:
    """List the addresses that a name has in the simulated network, for IPv4 and IPv6."""
    if isinstance(address, str):
        return [address]
    host, port = address
    resolved: list[ServerAddress] = []
    for family in (socket.AF_INET, socket.AF_INET6):
        with suppress(socket.gaierror):  # a number has only one of them
            resolved.append((str(socket.getaddrinfo(host, port, family)[0][4][0]), port))
    return resolved
