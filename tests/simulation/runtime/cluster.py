"""Processes over the model of a Redis server, and what goes wrong with them."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, Final

from simulation.runtime.topics import LEASE

from effactor import ActorSystem
from effactor.interpreters import RedisBroker, RedisModel

if TYPE_CHECKING:
    from simulation.runtime.play import Play

SESSION_TIMEOUT: Final = 20 * LEASE
DELAYS: Final = 30 * (0.0,) + 3 * (0.4,) + (2 * LEASE,)
"""Seconds that a command or a reply takes: with the last, a process pauses beyond its lease."""

LOSSES: Final = ("lost command", "lost reply")
STRIKES: Final = ("server", "kill", "stop", "start", "cut off", *LOSSES)


class Process:
    """A system, and its way to the server, which can be cut off."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster = cluster
        self.is_killed = False
        self.is_cut_off = False
        self.broker = RedisBroker(self, session_timeout=SESSION_TIMEOUT)
        self.system = ActorSystem(name, broker=self.broker)
        self.clients: list[Any] = []

    def new_client(self) -> Any:
        """Connect its broker, as `RedisModel` does."""
        is_away = self.is_killed or self.is_cut_off
        self.clients.append((self.cluster.nowhere if is_away else self.cluster.server).new_client())
        return self.clients[-1]

    def _disconnect(self) -> None:
        for client in self.clients:
            client.lose()

    async def cut_off(self, seconds: float) -> None:
        """Let it run without the server for a while."""
        self.is_cut_off = True
        self._disconnect()
        await asyncio.sleep(seconds)
        self.is_cut_off = False

    async def kill(self) -> None:
        """End it without a word to the server."""
        self.is_killed = True
        self._disconnect()
        await self.system.shutdown("now")


class Cluster(ABC):
    """Processes over one server. The first one lives until the end."""

    def __init__(self, play: Play) -> None:
        self.play = play
        self.is_calm = True
        self.server = RedisModel(delay=self._delay)
        self.server.ahead = play.random.choice([0, 1000])
        self.nowhere = RedisModel()
        self.nowhere.stop()
        self.processes: list[Process] = []
        self.struck: list[str] = []

    def _delay(self) -> float:
        return 0 if self.is_calm else self.play.random.choice(DELAYS)

    @abstractmethod
    async def start(self) -> Process:
        """Start one more process with its actors."""

    async def connect(self, name: str) -> Process:
        """Start a process that has no actors yet."""
        while True:
            process = Process(self, name)
            self.processes.append(process)
            try:
                await process.system.__aenter__()
            except ConnectionError:
                self.play.seen["a start without an answer"] += 1
            else:
                return process

    async def trouble(self, strikes: tuple[str, ...]) -> None:
        """Let some of these things go wrong, one after the other."""
        random = self.play.random
        for _ in range(random.randint(0, 4)):
            await asyncio.sleep(random.choice([0, 0.01, 0.5, 2]))
            await self._strike(random.choice(strikes))

    async def _strike(self, what: str) -> None:
        server, choice = self.server, self.play.random.choice
        self.play.seen[what] += 1
        self.struck.append(what)
        if what in {"server", "server forgets"}:
            server.stop(forgets=what == "server forgets")
            await asyncio.sleep(choice([0.1, 3, 1.2 * SESSION_TIMEOUT]))
            server.start()
        elif what == "cut off":
            await choice(self.processes).cut_off(choice([3, 1.2 * SESSION_TIMEOUT]))
        elif what == "kill":
            await choice(self.processes[1:]).kill()
        elif what == "stop":
            await choice(self.processes[1:]).system.shutdown()
        elif what == "start":
            await self.start()
        else:
            server.lose_next(done=what == "lost reply")

    async def finish(self) -> None:
        """Shut all down, then judge."""
        for process in self.processes:
            await process.system.shutdown()
        await self.play.finish()
