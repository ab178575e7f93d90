"""Larger tests, on which `benchmarks.simulator` measures the speed of the default search."""

import asyncio
import random
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from typing import Final

from benchmarks.bugs.clusters.nodes import Endpoint, Words, start
from benchmarks.searches import Test
from effactor import Actor, ActorRef, Do, Message, free_ask, handler, program
from effactor.errors import AskFailed
from effactor.faults import Faults
from effactor.interpreters import Simulation

PROGRAMS_PER_SHOP: Final = 5


@dataclass(frozen=True, slots=True)
class Count(Message[int]):
    pass


class Shop(Actor[Count]):
    @handler
    def count(self, _message: Count) -> int:
        return 1


@program
def counting(shop: ActorRef[Count], asks: int) -> Do[None, AskFailed]:
    for _ in range(asks):
        yield from free_ask(shop, Count())


def asking(programs: int, asks: int) -> Callable[[Simulation], None]:
    """Return a test in which each of the programs asks one of several shops."""

    def scenario(sim: Simulation) -> None:
        shops = [sim.spawn(Shop) for _ in range(programs // PROGRAMS_PER_SHOP)]
        sim.run_all([counting(shops[n % len(shops)], asks) for n in range(programs)])

    return scenario


def sharing_a_lock(tasks: int, rounds: int) -> Test:
    """Return a test in plain asyncio, whose tasks share a lock and a queue."""

    async def test() -> None:
        lock = asyncio.Lock()
        queue: asyncio.Queue[int] = asyncio.Queue()

        async def work() -> None:
            for number in range(rounds):
                async with lock:
                    await asyncio.sleep(0)
                await queue.put(number)
                await asyncio.sleep(0)
                await queue.get()

        await asyncio.gather(*[work() for _ in range(tasks)])

    return test


def sleeping(tasks: int, rounds: int) -> Test:
    """Return a test in plain asyncio, whose tasks sleep under a timeout."""

    async def work(seconds: float) -> None:
        for _ in range(rounds):
            async with asyncio.timeout(60):
                await asyncio.sleep(seconds)

    async def test() -> None:
        await asyncio.gather(*[work(0.1 + number / 100) for number in range(tasks)])

    return test


PORTS: Final = (7001, 7002, 7003, 7004, 7005)
HEARTBEAT: Final = 0.5
RAFT_FAULTS: Final = Faults(3, restart=True, partition=True, drop=True, duplicate=True, lasting=2)


@dataclass(slots=True)
class RaftNode:
    """The election and the heartbeats of Raft. The fields survive a restart, like a disk."""

    port: int
    leaders: dict[int, set[int]]
    term: int = 0
    voted_for: int = 0

    async def main(self) -> None:
        votes: set[int] = set()
        deadline = _election_deadline()
        with closing(await Endpoint.bind(self.port)) as endpoint:
            while True:
                words = await endpoint.receive(deadline - time.monotonic())
                if words:
                    if self._on_datagram(endpoint, words, votes):
                        deadline = _election_deadline()
                    if _is_majority(votes):
                        deadline = min(deadline, time.monotonic() + HEARTBEAT)
                elif _is_majority(votes):
                    self.leaders.setdefault(self.term, set()).add(self.port)
                    self._broadcast(endpoint, "APPEND")
                    deadline = time.monotonic() + HEARTBEAT
                else:
                    self.term += 1
                    self.voted_for = self.port
                    votes = {self.port}
                    self._broadcast(endpoint, "ELECT")
                    deadline = _election_deadline()

    def _on_datagram(self, endpoint: Endpoint, words: Words, votes: set[int]) -> bool:
        """Handle a message, and return whether it puts off this node's next election."""
        kind = words[0]
        term, sender = map(int, words[1:])
        if term > self.term:
            self.term = term
            self.voted_for = 0
            votes.clear()
        if term < self.term:
            return False
        if kind == "ELECT" and self.voted_for in {0, sender}:
            self.voted_for = sender
            endpoint.send(sender, "VOTE", term, self.port)
            return True
        if kind == "VOTE":
            votes.add(sender)
        elif kind == "APPEND":
            endpoint.send(sender, "APPENDED", term, self.port)
        return kind == "APPEND"

    def _broadcast(self, endpoint: Endpoint, kind: str) -> None:
        for port in PORTS:
            if port != self.port:
                endpoint.send(port, kind, self.term, self.port)


def _is_majority(votes: set[int]) -> bool:
    return 2 * len(votes) > len(PORTS)


def _election_deadline() -> float:
    return time.monotonic() + 1 + random.random()


def raft(sim: Simulation) -> None:
    leaders: dict[int, set[int]] = {}
    for port in PORTS:
        start(sim, f"node{port}", RaftNode(port, leaders).main)
    sim.advance(8)
    assert all(len(ports) == 1 for ports in leaders.values()), "a term has two leaders"
