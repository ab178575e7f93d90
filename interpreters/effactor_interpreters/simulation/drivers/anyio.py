"""anyio has one pool of workers for the process, from 4.17 on. Each run gets a pool of its own.

The idle workers of that pool are real threads, or those of an earlier run. How a worker runs in the
simulation is in `sandbox.threads.pools`.

anyio's backend is a private module. `install` checks the names that a release with such a pool must
have.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor._internal.private_names import Defined, PrivateNames
from effactor_interpreters.simulation.servers.connections import current_connections

if TYPE_CHECKING:
    from effactor_interpreters.simulation.drivers.pools import Foreign
    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.servers.connections import OpenConnections

_ANYIO: Final = PrivateNames(
    "the simulator",
    "anyio",
    Defined("anyio._backends._asyncio:WorkerThreadPool", "submit"),
    Defined("anyio._backends._asyncio:WorkerThread", "_run_job"),
)


class _PoolOfRun:
    def __init__(self, _connections: OpenConnections) -> None:
        self.pool: Foreign = None

    def end(self) -> None:
        self.pool = None


def install(patches: Patches, backend: Foreign) -> None:
    """Send the calls of a run to its own pool."""
    pool_class = getattr(backend, "WorkerThreadPool", None)
    if pool_class is None:
        return  # an earlier release, whose workers belong to their event loop
    _ANYIO.check()
    real_submit = pool_class.submit

    def submit(connections: OpenConnections, _pool: Foreign, *args: object) -> object:
        own = connections.state(_PoolOfRun)
        own.pool = own.pool or pool_class()
        return real_submit(own.pool, *args)

    patches.put_inside(current_connections, pool_class, "submit", submit)
