"""Run the test of `scenario` in each simulator."""

import asyncio
import random
from collections.abc import Callable, Coroutine
from functools import partial
from importlib import import_module
from typing import Final, Protocol

from benchmarks.bugs.clusters.nodes import Node
from benchmarks.bugs.raft.scenario import LATENCY, Main, stays_safe
from benchmarks.bugs.raft.server import NAMES, Bug, Uniform
from benchmarks.searches import Search, with_detangle, with_effactor, with_simloop
from effactor import ActorRef
from effactor.interpreters import Simulation

type Spawn = Callable[[str, Coroutine[None, None, None]], asyncio.Task[None]]

SIMULATORS: Final = ("effactor", "simloop", "detangle")


def _others(name: str) -> list[str]:
    return [other for other in NAMES if other != name]


class Actors:
    """A cluster in effactor, where each server runs in an actor."""

    def __init__(self, sim: Simulation) -> None:
        self.sim = sim
        self.uniform: Uniform = random.uniform
        self.nodes: dict[str, ActorRef[None]] = {}

    async def start(self, name: str, main: Main) -> None:
        self.nodes[name] = await self.sim.system.spawn(partial(Node, main), name)

    async def restart(self, name: str) -> None:
        self.sim.restart(self.nodes[name])

    def isolate(self, name: str) -> None:
        self.sim.partition([self.nodes[name]], [self.nodes[other] for other in _others(name)])

    def heal(self) -> None:
        self.sim.heal()


class Network(Protocol):
    def partition(self, one: list[str], other: list[str], /) -> None: ...

    def heal(self) -> None: ...


class Hosts:
    """A cluster in simloop or detangle, where each server is a task on a host.

    Their `crash` is a machine that falls silent, but effactor's `restart` kills a process, whose
    peers see their connections end. Cancelling the server has that effect.
    """

    def __init__(self, network: Network, spawn: Spawn, uniform: Uniform) -> None:
        self.network = network
        self.spawn = spawn
        self.uniform = uniform
        self.mains: dict[str, Main] = {}
        self.tasks: dict[str, asyncio.Task[None]] = {}

    async def start(self, name: str, main: Main) -> None:
        self.mains[name] = main
        self.tasks[name] = self.spawn(name, main())

    async def restart(self, name: str) -> None:
        self.tasks[name].cancel()
        await asyncio.wait([self.tasks[name]])
        await self.start(name, self.mains[name])

    def isolate(self, name: str) -> None:
        self.network.partition([name], _others(name))

    def heal(self) -> None:
        self.network.heal()


async def in_effactor(bug: Bug | None, sim: Simulation) -> None:
    await stays_safe(Actors(sim), bug)


async def in_simloop(bug: Bug | None) -> None:
    simloop = import_module("simloop")
    loop = asyncio.get_running_loop()
    assert isinstance(loop, simloop.SimLoop)
    network = loop.net
    hosts = {name: network.host(name) for name in NAMES}
    uniform = simloop.sim.random.uniform
    await stays_safe(Hosts(network, lambda name, main: hosts[name].create_task(main), uniform), bug)


async def in_detangle(bug: Bug | None) -> None:
    detangle = import_module("detangle")
    network = detangle.network()
    cluster = Hosts(network, lambda name, main: detangle.spawn(main, host=name), random.uniform)
    await stays_safe(cluster, bug)


def search(simulator: str, bug: Bug | None, orders: int, seed: int) -> Search:
    """Look for a violation in one of `SIMULATORS`. Without a *bug*, there must be none."""
    if simulator == "effactor":
        return with_effactor(partial(in_effactor, bug), orders, seed, LATENCY)
    if simulator == "simloop":
        return with_simloop(partial(in_simloop, bug), orders, seed, LATENCY)
    return with_detangle(partial(in_detangle, bug), orders, seed, LATENCY)
