"""The test: it isolates each new leader of three servers, and restarts some of them at random.

The test causes the faults itself, because simloop and detangle do not choose any. So all
simulators get the same faults, with the same probabilities.
"""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Final, Protocol

from benchmarks.bugs.raft.safety import Safety
from benchmarks.bugs.raft.server import NAMES, Bug, Disk, Server, Uniform

type Main = Callable[[], Coroutine[None, None, None]]

LATENCY: Final = (0.005, 0.05)
LEADERS: Final = 5
CHANCE_OF_RESTART: Final = 0.4


class Cluster(Protocol):
    """The machines and the network of one simulator."""

    uniform: Uniform

    async def start(self, name: str, main: Main) -> None: ...

    async def restart(self, name: str) -> None:
        """Kill the server's process, so that its connections end, and start it again at once."""

    def isolate(self, name: str) -> None: ...

    def heal(self) -> None: ...


async def start_servers(cluster: Cluster, bug: Bug | None) -> Safety:
    safety = Safety()

    async def main(name: str, disk: Disk) -> None:
        await Server(name, disk, safety, cluster.uniform, bug).main()

    for name in NAMES:
        await cluster.start(name, partial(main, name, Disk()))
    return safety


async def stays_safe(cluster: Cluster, bug: Bug | None) -> None:
    safety = await start_servers(cluster, bug)
    for _ in range(LEADERS):
        leader = await safety.next_leader()
        # Some leaders get no time to replicate, and others enough to commit.
        await asyncio.sleep(cluster.uniform(0, 0.1 if cluster.uniform(0, 1) < 0.4 else 0.6))
        cluster.heal()
        cluster.isolate(leader)
        for name in NAMES:
            if cluster.uniform(0, 1) < CHANCE_OF_RESTART:
                await cluster.restart(name)
        assert not safety.violations, safety.violations[0]
