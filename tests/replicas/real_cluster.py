"""Three replicas as real processes, on Postgres, behind PgBouncer or on a shared SQLite file."""

import asyncio
import itertools
import json
import os
import pickle
import signal
import sys
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncGenerator, Awaitable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Final, Literal

from faulty_network import FaultyNetwork
from pgbouncer_node import behind_pgbouncer
from replicas.application import Ask, Tell
from replicas.crashing_postgres import CrashingPostgres
from replicas.drawing import REPLICAS, Fault
from replicas.history import Event, HistoryFile, Killed
from waiting import until

type Engine = Literal["postgres", "pgbouncer", "sqlite"]


_CUTS: Final = 10  # a single cut would seldom fall between a statement and its answer


async def _python(*arguments: str) -> Process:
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    return await asyncio.create_subprocess_exec(
        sys.executable, "-m", *arguments, stdin=PIPE, stdout=PIPE, env=environment
    )


class ReplicaProcess:
    """Controls one process of replica_process.py."""

    def __init__(self, name: str, url: str, process: Process) -> None:
        self.name = name
        self.url = url
        self._process = process
        self._is_killed = False
        self._numbers = itertools.count()
        self._ended: set[int] = set()
        self._reading = asyncio.create_task(self._read())

    async def _read(self) -> None:
        assert self._process.stdout is not None
        async for line in self._process.stdout:
            self._ended.add(int(line))

    async def send(self, *requests: Ask | Tell) -> None:
        assert self._process.stdin is not None
        number = next(self._numbers)
        self._process.stdin.write(f"{number} {pickle.dumps(requests).hex()}\n".encode())
        await until(lambda: number in self._ended or self._reading.done())
        assert number in self._ended or self._is_killed, f"{self.name} has ended by itself"

    def pause(self) -> None:
        self._process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self._process.send_signal(signal.SIGCONT)

    async def kill(self) -> None:
        self._is_killed = True
        if self._process.returncode is None:
            self._process.kill()
        await self._process.wait()
        await self._reading


class RealCluster:
    """Each replica reaches a server through a network of its own.

    Attributes:
        store: The file, or the URL that leads directly to Postgres.
    """

    def __init__(
        self, store: str, postgres: CrashingPostgres, folder: Path, exits: AsyncExitStack
    ) -> None:
        self.store = store
        self.postgres = postgres
        self.folder = folder
        self.processes: dict[int, ReplicaProcess] = {}
        self.networks: dict[int, FaultyNetwork] = {}
        self._exits = exits
        self._history = HistoryFile(folder / "history")
        self._restarting = asyncio.Lock()  # a replica cannot start while Postgres is down

    async def start(self, replica: int, name: str, url: str) -> None:
        started = await _python("replicas.replica_process", name, url, str(self._history.path))
        process = ReplicaProcess(name, url, started)
        self._exits.push_async_callback(process.kill)
        self.processes[replica] = process
        await process.send()

    def history(self) -> list[Event]:
        return self._history.read()

    async def send(self, replica: int, *requests: Ask | Tell) -> None:
        await self.processes[replica].send(*requests)

    async def inject(self, fault: Fault) -> None:
        victim = self.processes[fault.replica]
        match fault.kind:
            case "kill":
                async with self._restarting:
                    await victim.kill()
                    self._history.append(Killed(victim.name))
                    await self.start(fault.replica, f"{victim.name}-next", victim.url)
            case "pause":
                victim.pause()
                await asyncio.sleep(fault.seconds)
                victim.resume()
            case "cut":
                network = self.networks[fault.replica]
                for _ in range(_CUTS):
                    network.cut()
                    await asyncio.sleep(0.1)
                    network.hold_answer("UPDATE 1").lose()
                    await asyncio.sleep(0.1)
            case "partition":
                self.networks[fault.replica].split()
                await asyncio.sleep(fault.seconds)
                self.networks[fault.replica].heal()
            case "crash":
                await self.crash_postgres()

    async def crash_postgres(self) -> None:
        async with self._restarting:
            await _polled(asyncio.to_thread(self.postgres.crash))

    async def is_outbox_empty(self) -> bool:
        command = await _python("effactor", "outbox", "list", self.store, "--json")
        output, _ = await _polled(command.communicate())
        return not json.loads(output)


async def _polled[T](work: Awaitable[T]) -> T:
    """Wait by polling, since a test's loop counts as hanging after ten seconds without an event."""
    future = asyncio.ensure_future(work)
    await until(future.done)
    return future.result()


@asynccontextmanager
async def open_cluster(
    engine: Engine, postgres: CrashingPostgres, folder: Path, *, size: int = len(REPLICAS)
) -> AsyncGenerator[RealCluster]:
    async with AsyncExitStack() as exits:
        store = str(folder / "store.db") if engine == "sqlite" else postgres.node.new_database()
        cluster = RealCluster(store, postgres, folder, exits)
        if engine == "pgbouncer":
            store = exits.enter_context(behind_pgbouncer(postgres.node, store, folder))
        async with asyncio.TaskGroup() as starts:
            for replica in range(size):
                url = store
                if engine != "sqlite":
                    cluster.networks[replica] = FaultyNetwork(store)
                    url = await exits.enter_async_context(cluster.networks[replica].open())
                starts.create_task(cluster.start(replica, f"r{replica}", url))
        yield cluster
