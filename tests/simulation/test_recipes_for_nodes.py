"""The page on clusters gives these recipes in words."""

import asyncio
from contextlib import closing
from functools import partial
from importlib.util import find_spec, module_from_spec
from pathlib import Path
from tempfile import mkdtemp
from threading import Thread
from typing import Any, Final
from xmlrpc.client import ServerProxy
from xmlrpc.server import SimpleXMLRPCServer

import pytest
from fragments import define, file_of

from effactor import Actor, ActorRef, ActorStopped, AskTimeout
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate

NAMES: Final = ("a", "b", "c")

VISITS: Final = """
import asyncio

visits = 0

async def count(reader, writer):
    global visits
    visits += 1
    writer.close()

async def main():
    server = await asyncio.start_server(count, "127.0.0.1", 8001)
    await server.serve_forever()
"""


@pytest.mark.search
def test_the_store_survives_all_faults_if_it_continues_with_its_highest_version(
    tmp_path: Path,
) -> None:
    highest = 'max((entry["version"] for entry in self.entries.values()), default=0)'
    source = file_of("simulation/clusters.md", "store.py")
    make_store = define(source.replace("self.version = 0", f"self.version = {highest}"))["Store"]

    class Node(Actor[str]):
        def __init__(self, name: str, folder: Path) -> None:
            peers = [other for other in NAMES if other != name]
            self.store = make_store(peers, folder / f"{name}.json")

        async def on_started(self) -> None:
            await self.store.start()

        async def on_receive(self, message: str) -> None:
            await self.store.set("door", message)

    async def write(node: ActorRef[Any], value: str) -> None:
        while True:
            try:
                await node.ask(value, timeout=5)
            except ActorStopped, AskTimeout:
                await asyncio.sleep(1)
            else:
                return

    async def scenario(sim: Simulation) -> None:
        folder = Path(mkdtemp(dir=tmp_path))
        nodes = [await sim.system.spawn(partial(Node, name, folder), name) for name in NAMES]
        await write(nodes[0], "open")
        await write(nodes[0], "shut")
        await asyncio.sleep(30)
        assert [sim.actor(node).store.get("door") for node in nodes] == ["shut"] * 3

    kinds: dict[str, Any] = dict.fromkeys(("restart", "crash", "pause", "partition"), True)
    faults = Faults(3, **kinds, lasting=3, heal=["/a", "/b", "/c"], heal_after=10)
    verdict = explore(scenario, schedules=50, faults=faults, latency=(0.001, 0.02))
    assert verdict.ok, str(verdict)
    assert all(verdict.injected[kind] for kind in kinds)


def test_a_restart_resets_the_globals_of_a_copied_module(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "visits.py").write_text(VISITS, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)

    class Node(Actor[Any]):
        def __init__(self) -> None:
            spec = find_spec("visits")
            assert spec is not None
            assert spec.loader is not None
            self.module = module_from_spec(spec)
            spec.loader.exec_module(self.module)

        async def on_started(self) -> None:
            self.task = asyncio.create_task(self.module.main())

    async def scenario(sim: Simulation) -> tuple[int, int]:
        node = await sim.system.spawn(Node)
        await asyncio.sleep(1)
        reader, writer = await asyncio.open_connection("127.0.0.1", 8001)
        with closing(writer):
            await reader.read()
        before = sim.actor(node).module.visits
        sim.restart(node)
        await asyncio.sleep(1)
        return before, sim.actor(node).module.visits

    assert simulate(scenario).value == (1, 0)


def test_a_node_calls_the_threaded_server_of_another_with_a_blocking_client() -> None:
    class Node(Actor[int]):
        def __init__(self, port: int) -> None:
            server = SimpleXMLRPCServer(("127.0.0.1", port), logRequests=False)
            server.register_function(lambda: port, "port")
            Thread(target=server.serve_forever).start()

        async def on_receive(self, message: int) -> object:
            return await asyncio.to_thread(ServerProxy(f"http://127.0.0.1:{message}").port)

    async def scenario(sim: Simulation) -> object:
        first = await sim.system.spawn(partial(Node, 8001), "a")
        await sim.system.spawn(partial(Node, 8002), "b")
        return await first.ask(8002)

    assert simulate(scenario).value == 8002
