"""Run a script in the simulator, with an actor for each node."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from simulation.against_linux.peers import STYLES, Observation, Peer, Step
from simulation.against_linux.scripts import NODES, OTHER, History, Script

from effactor import Actor, ActorRef
from effactor.interpreters import Simulation, simulate

_HOSTS: Final = dict.fromkeys(NODES, "127.0.0.1")
_UNTIL_QUIET: Final = 1.0  # seconds; a whole script stays below the 127 seconds of a connect


class _Node(Actor):
    def __init__(self, new_peer: Callable[[], Peer]) -> None:
        self._peer = new_peer()

    async def on_started(self) -> None:
        await self._peer.open()

    def on_receive(self, message: tuple[int, Step]) -> None:
        self._peer.begin(*message)


async def _perform(
    sim: Simulation, nodes: dict[str, ActorRef[Any]], number: int, step: Step
) -> None:
    node = nodes[step.node]
    match step.verb:
        case "crash" | "restart" | "pause" | "resume":
            getattr(sim, step.verb)(node)
        case "partition" | "mute":
            sim.partition([node], [nodes[OTHER[step.node]]], one_way=step.verb == "mute")
        case "heal":
            sim.heal()
        case _:
            await node.ask((number, step))
    await asyncio.sleep(_UNTIL_QUIET)


def run_in_simulator(script: Script, seed: int) -> History:
    """Return what the nodes observe in one random order. With an odd seed, packets may be late."""
    history: History = []

    async def scenario(sim: Simulation) -> None:
        observations: list[Observation] = []
        nodes: dict[str, ActorRef[Any]] = {}
        for name, style in script.styles.items():
            new_peer = partial(STYLES[style], name, _HOSTS, observations.append)
            nodes[name] = await sim.system.spawn(partial(_Node, new_peer), name)
        for number, step in enumerate(script.steps):
            await _perform(sim, nodes, number, step)
            history.append(sorted(observations))
            observations.clear()

    run = simulate(scenario, seed, max_delay=0.5 * (seed % 2))
    if run.error is not None:
        raise run.error
    return history
