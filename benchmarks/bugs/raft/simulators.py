"""The test of `scenario` in each simulator, as a function that its search takes."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from importlib import import_module
from typing import Protocol

from benchmarks.bugs.clusters.nodes import Node
from benchmarks.bugs.raft.scenario import LATENCY, NAMES, Main, stays_safe
from benchmarks.bugs.raft.server import Address, Bug, Uniform
from effactor import ActorRef
from effactor.interpreters import Simulation

type Spawn = Callable[[str, Coroutine[None, None, None]], asyncio.Task[None]]


def _others(name: str) -> list[str]:
    return [other for other in NAMES if other != name]


class Actors:
    """A cluster in effactor, where each server runs in an actor."""

    def __init__(self, sim: Simulation) -> None:
        self.sim = sim
        self.addresses: Mapping[str, Address] = {
            name: ("127.0.0.1", 7000 + number) for number, name in enumerate(NAMES)
        }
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
        self.addresses: Mapping[str, Address] = {name: (name, 7000) for name in NAMES}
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
    network.set_defaults(latency=LATENCY)
    hosts = {name: network.host(name) for name in NAMES}
    uniform = simloop.sim.random.uniform
    await stays_safe(Hosts(network, lambda name, main: hosts[name].create_task(main), uniform), bug)


async def in_detangle(bug: Bug | None) -> None:
    detangle = import_module("detangle")
    network = detangle.network()
    cluster = Hosts(network, lambda name, main: detangle.spawn(main, host=name), random.uniform)
    await stays_safe(cluster, bug)
