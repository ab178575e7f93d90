"""What latency adds to one simulated order of a client and a node on TCP."""

import asyncio
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Final, override

from benchmarks.measuring import Effort, Row
from benchmarks.wide.timing import row
from effactor import Actor
from effactor.interpreters import Simulation, explore

_PORT: Final = 8000


async def _echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer):
        async for line in reader:
            writer.write(line)


class _Node(Actor):
    @override
    async def on_started(self) -> None:
        self._server = await asyncio.start_server(_echo, "node", _PORT)

    @override
    async def on_stopped(self) -> None:
        self._server.close()


def _one_order(size: int, latency: tuple[float, float]) -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(_Node, "node")
        reader, writer = await asyncio.open_connection("node", _PORT)
        with closing(writer):
            for _ in range(size):
                writer.write(b"ping\n")
                await reader.readline()

    verdict = explore(scenario, 1, seed=0, latency=latency)
    if verdict.failure is not None:
        raise AssertionError(verdict.failure)


async def with_latency(effort: Effort, _folder: Path) -> list[Row]:
    return [
        await row(
            effort,
            "latency",
            f"round trips, {size:,} in an order",
            partial(asyncio.to_thread, _one_order, size, (0.001, 0.02)),
            "no latency",
            partial(asyncio.to_thread, _one_order, size, (0, 0)),
        )
        for size in effort.size((2, 200), tiny=(2,))
    ]
