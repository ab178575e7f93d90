"""Give each simulated run its own pool of anyio worker threads.

Since 4.17, anyio shares one pool across the process. Its idle workers are real threads, or belong
to an earlier run, so a run must not reuse them. `sandbox.threads.pools` explains how a worker runs
in the simulation.

anyio's backend is a private module, so `install` checks the names that we use. This patch can go
when anyio offers a public way to replace its pool:
https://github.com/agronholm/anyio/blob/4.17.0/src/anyio/_backends/_asyncio.py
"""

from typing import TYPE_CHECKING, Final

from effactor._internal.private_names import Defined, PrivateNames
from effactor_interpreters.simulation.servers.connections import (
    OpenConnections,
    current_connections,
)

if TYPE_CHECKING:
    from effactor_interpreters.simulation.drivers.pools import Foreign
    from effactor_interpreters.simulation.internals.patches import Patches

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
    """Redirect calls to anyio's global thread pool to the current run's own pool."""
    pool_class = getattr(backend, "WorkerThreadPool", None)
    if pool_class is None:
        return  # before anyio 4.17, each event loop has its own workers anyway
    _ANYIO.check()
    real_submit = pool_class.submit

    def submit(connections: OpenConnections, _pool: Foreign, *args: object) -> object:
        own = connections.state(_PoolOfRun)
        own.pool = own.pool or pool_class()
        return real_submit(own.pool, *args)

    patches.put_inside(current_connections, pool_class, "submit", submit)
