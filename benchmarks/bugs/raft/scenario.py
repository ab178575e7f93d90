"""The test: three servers run for some seconds, while it restarts and isolates them at random.

The test causes the faults itself, because simloop and detangle do not choose any. So all
simulators get the same faults, with the same probabilities.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from typing import Final, Protocol

from benchmarks.bugs.raft.safety import Safety
from benchmarks.bugs.raft.server import Address, Bug, Disk, Server, Uniform

type Main = Callable[[], Coroutine[None, None, None]]

NAMES: Final = ("a", "b", "c")
LATENCY: Final = (0.005, 0.05)
SECONDS: Final = 4
BETWEEN_FAULTS: Final = (0.0, 0.25)


class Cluster(Protocol):
    """The machines and the network of one simulator."""

    addresses: Mapping[str, Address]
    uniform: Uniform

    async def start(self, name: str, main: Main) -> None: ...

    async def restart(self, name: str) -> None:
        """Kill the server's process, so that its connections end, and start it again at once."""

    def isolate(self, name: str) -> None: ...

    def heal(self) -> None: ...


async def start_servers(cluster: Cluster, bug: Bug | None) -> Safety:
    safety = Safety()

    async def main(name: str, disk: Disk) -> None:
        await Server(name, cluster.addresses, disk, safety, cluster.uniform, bug).main()

    for name in NAMES:
        await cluster.start(name, partial(main, name, Disk()))
    return safety


async def stays_safe(cluster: Cluster, bug: Bug | None) -> None:
    safety = await start_servers(cluster, bug)
    loop = asyncio.get_running_loop()
    end = loop.time() + SECONDS
    isolated = None
    while loop.time() < end:
        await asyncio.sleep(cluster.uniform(*BETWEEN_FAULTS))
        assert not safety.violations, safety.violations[0]
        leader = safety.newest_leader
        if leader is not None and leader != isolated and cluster.uniform(0, 1) < 0.5:
            isolated = leader
            cluster.heal()
            cluster.isolate(isolated)
        elif cluster.uniform(0, 1) < 0.5:
            others = [name for name in NAMES if name != isolated]
            await cluster.restart(others[int(cluster.uniform(0, len(others)))])
