"""Prepare the real servers for a run: reserve them, call `reset`, and make them reachable.

Invariants:

* The library never changes the user's data, except to expire keys in Redis. Resetting the data is
  left to `reset`.
* Each run begins at the real time, just after `reset`. So nothing that the servers, `reset` or a
  fixture have written before lies in its future.
* Two searches never use one database at the same time, whether in one process or in several: each
  would see the other's rows, and report failures that no schedule explains.

Rejected: one time for all runs of a search, kept in its tokens. Postgres's clock would be minutes
ahead in the last run, and months ahead in the replay of a saved token.
"""

import asyncio
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from inspect import isawaitable
from typing import TYPE_CHECKING, Final

from effactor_interpreters.fibers.diagnosis.exception_notes import add_note
from effactor_interpreters.simulation.choices.servers import (
    RealServers,
    ServerAddress,
    ServerUrl,
)
from effactor_interpreters.simulation.drivers.installation import patch_drivers
from effactor_interpreters.simulation.drivers.pools import with_own_pools
from effactor_interpreters.simulation.sandbox.guard import current_campaign, outside_simulation
from effactor_interpreters.simulation.servers.connections import OpenConnections
from effactor_interpreters.simulation.servers.postgres import (
    PostgresServer,
    PostgresWatcher,
    PostgresWatchers,
)
from effactor_interpreters.simulation.servers.proxies import RealServer, ServerProxy
from effactor_interpreters.simulation.servers.redis import RedisServer, RedisWatcher

if TYPE_CHECKING:
    from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld

_watchers: Final[dict[ServerUrl, PostgresWatcher | RedisWatcher]] = {}
"""Our own monitoring connection to each database that this process has reserved."""


def prepare(servers: RealServers) -> None:
    """Reserve the databases, patch the drivers and call `reset`.

    Call this before each run, within `guarded()`. Exceptions from `reset` propagate.

    Raises:
        ConnectionError: If a server cannot be used.
    """
    if servers.urls:
        claim(servers, current_campaign().closing)
    patch_drivers(current_campaign().patches)
    if servers.reset is not None:
        call_reset(servers.reset)
        patch_drivers(current_campaign().patches)  # `reset` may have imported another driver


def claim(servers: RealServers, closing: ExitStack) -> None:
    """Reserve the databases until *closing* exits, so that no other search can use them.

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
    """Call *reset* outside of any simulation. An async *reset* gets its own event loop."""
    with outside_simulation():
        try:
            result = reset()
            if isawaitable(result):
                # Passing `loop_factory` keeps the runner from replacing the thread's current event
                # loop.
                with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
                    runner.run(with_own_pools(result))
        except Exception as error:
            add_note(error, "reset raised this before a run, outside of the simulation")
            raise


def set_clock(world: SimulatedWorld) -> None:
    """Start the virtual clock at the real time if the run uses real servers or `reset`.

    Otherwise it starts in 2000, unless freezegun or time-machine has set a date.
    """
    if world.conditions.servers:
        world.clocks.began = time.time_ns() // 1000 * 1000  # round to `datetime`'s precision
    elif (date := current_campaign().begins_at) is not None:
        world.clocks.began = date


def listen(world: SimulatedWorld) -> None:
    """Route the servers' addresses in a new run's simulated network to the real servers."""
    servers: dict[ServerAddress, RealServer[ServerProxy]] = {}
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
    """Return notes about servers and refused addresses, for a failed run's report."""
    network = world.loop().network
    if network is None:
        return world.connections.remarks()
    notes: list[str] = []
    addresses = network.addresses
    if in_use := dict.fromkeys(addresses.in_use.values()):
        notes.append(
            f"A socket could not bind to {', '.join(in_use)}: address already in use. Nodes "
            "share the loopback interface, so they need different ports there. If each binds to "
            "0.0.0.0, they can share a port, and are reached by the names of their actors."
        )
    refused = addresses.refused.items()
    if unserved := [label for label, each in refused if not addresses.has_had_listener(each)]:
        notes.append(
            f"Nothing in the simulation listened at {', '.join(unserved)}, and no packet leaves "
            "it: name a real Postgres or Redis in servers=[url], or start a server inside of the "
            "test, as with asyncio.start_server(handler, host, port)."
        )
    return [*notes, *world.connections.remarks()]


def _server_for(
    connections: OpenConnections, url: ServerUrl, watcher: PostgresWatcher | RedisWatcher
) -> RealServer[ServerProxy]:
    if isinstance(watcher, PostgresWatcher):
        return PostgresServer(connections, url, watcher)
    return RedisServer(connections, url, watcher)


def _resolved(address: ServerAddress) -> list[ServerAddress]:
    """Resolve a host name to its IPv4 and IPv6 addresses in the simulated network."""
    if isinstance(address, str):
        return [address]
    host, port = address
    resolved: list[ServerAddress] = []
    for family in (socket.AF_INET, socket.AF_INET6):
        with suppress(socket.gaierror):  # a numeric address resolves in only one family
            resolved.append((str(socket.getaddrinfo(host, port, family)[0][4][0]), port))
    return resolved
