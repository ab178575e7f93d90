"""Published libraries run unchanged as nodes, under restarts and partitions.

PySyncObj is Raft on TCP, with a thread for each node. kademlia is a hash table on UDP and asyncio.
Each test asserts only what its library promises. The gate tries a few orders, the campaign more.
"""

import asyncio
import gc
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from importlib import import_module
from itertools import combinations
from pathlib import Path
from tempfile import mkdtemp
from typing import Any, Final

import pytest
from effort import SEED, scaled

from effactor import Actor, ActorStopped
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore

pytestmark = pytest.mark.process  # `make test` collects this file without these libraries

HOST: Final = "127.0.0.1"
PORTS: Final = {"a": 8001, "b": 8002, "c": 8003}
FAULTS_END: Final = 6


def restarts_and_partitions(*, lasting: float) -> Faults:
    paths = [f"/{name}" for name in PORTS]
    return Faults(
        2, restart=True, partition=True, lasting=lasting, heal=paths, heal_after=FAULTS_END
    )


class RaftNode(Actor[str]):
    """Appends each message to a replicated list, and replies whether that was committed."""

    def __init__(self, name: str, folder: Path) -> None:
        library: Any = import_module("pysyncobj")
        self.refusal: type[Exception] = library.SyncObjException
        self.log: Any = import_module("pysyncobj.batteries").ReplList()
        peers = [f"{HOST}:{port}" for other, port in PORTS.items() if other != name]
        settings = library.SyncObjConf(journalFile=str(folder / name), connectionRetryTime=1)
        self.raft = library.SyncObj(f"{HOST}:{PORTS[name]}", peers, settings, consumers=[self.log])

    async def on_receive(self, message: str) -> bool:
        try:
            await asyncio.to_thread(self.log.append, message, sync=True, timeout=3)
        except self.refusal:
            return False
        return True


@pytest.mark.filterwarnings("ignore:unclosed file:ResourceWarning")  # a crash closes no journal
@pytest.mark.parametrize("schedules", [4, pytest.param(30, marks=pytest.mark.campaign)])
def test_the_nodes_of_pysyncobj_agree_and_keep_what_they_have_committed(
    schedules: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Importing the library replaces this function with one for Windows. Later tests need it back.
    monkeypatch.setattr(socket, "inet_ntop", socket.inet_ntop)

    async def scenario(sim: Simulation) -> None:
        folder = Path(mkdtemp(dir=tmp_path))
        nodes = [await sim.system.spawn(partial(RaftNode, name, folder), name) for name in PORTS]

        def logs() -> list[list[str]]:
            return [sim.actor(node).log.rawData() for node in nodes]

        def logs_agree() -> bool:
            pairs = combinations(logs(), 2)
            return all(one[: len(other)] == other[: len(one)] for one, other in pairs)

        sim.always(logs_agree)
        committed: set[str] = set()
        for node in nodes:
            with suppress(ActorStopped):
                if await node.ask(node.path):
                    committed.add(node.path)
        await asyncio.sleep(FAULTS_END)
        while not await nodes[0].ask("last"):  # noqa: ASYNC110 - a retry
            await asyncio.sleep(1)
        while not all("last" in log for log in logs()):  # noqa: ASYNC110 - no event tells it
            await asyncio.sleep(1)
        for log in logs():
            assert committed <= set(log)

    faults = restarts_and_partitions(lasting=3)
    verdict = explore(scenario, scaled(schedules), SEED, faults=faults, max_steps=30_000)
    gc.collect()  # while the warning is ignored
    assert verdict.ok, verdict
    assert verdict.injected, verdict


Call = Callable[[Any], Awaitable[Any]]


class HashTableNode(Actor[Call]):
    """Runs each message as a function of its server."""

    def __init__(self, name: str) -> None:
        self.port = PORTS[name]
        self.server: Any = import_module("kademlia.network").Server(node_id=name.encode() * 20)

    async def on_started(self) -> None:
        await self.server.listen(self.port, HOST)

    async def on_receive(self, message: Call) -> Any:
        return await message(self.server)


async def join(server: Any) -> None:
    _, own_port = server.transport.get_extra_info("sockname")
    await server.bootstrap([(HOST, port) for port in PORTS.values() if port != own_port])


@pytest.mark.filterwarnings(
    "ignore:'asyncio.iscoroutinefunction':DeprecationWarning:rpcudp.protocol"
)
@pytest.mark.parametrize("schedules", [5, pytest.param(100, marks=pytest.mark.campaign)])
def test_the_nodes_of_kademlia_find_a_new_value_after_they_have_joined_again(
    schedules: int,
) -> None:
    async def scenario(sim: Simulation) -> None:
        nodes = [await sim.system.spawn(partial(HashTableNode, name), name) for name in PORTS]
        for node in nodes:
            with suppress(ActorStopped):
                await node.ask(join)
        for node in nodes:
            with suppress(ActorStopped):
                assert await node.ask(lambda server: server.get("new")) is None
        await asyncio.sleep(FAULTS_END + 10)  # then the last request has timed out, too
        for node in nodes:
            await node.ask(join)
        assert await nodes[0].ask(lambda server: server.set("new", "value"))
        for node in nodes:
            assert await node.ask(lambda server: server.get("new")) == "value"

    faults = restarts_and_partitions(lasting=FAULTS_END)
    verdict = explore(scenario, scaled(schedules), SEED, faults=faults)
    assert verdict.ok, verdict
    assert verdict.injected, verdict
