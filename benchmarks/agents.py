"""Agents beside the actors that they are: what a task, a child, a chunk and a run cost.

Nobody follows the runs, as in most programs; `observing` has what listeners cost.
"""

from __future__ import annotations

import gc
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from statistics import median, quantiles
from typing import Any

from typing_extensions import override

from benchmarks.actors import Awaited, Get
from benchmarks.ephemerals import Boss, gathered
from benchmarks.measuring import MICRO, Case, Effort, Row, compare, overhead, speedup
from effactor.agents import AgentActor, AgentSystem, Task
from effactor.flow import agent

TOPIC = "agents"


class Same(AgentActor[int, int]):
    """Answers what it is given."""

    @override
    async def execute(self, input: int) -> int:
        return input


class Count(AgentActor[int, list[int]]):
    """Streams numbers."""

    @override
    async def execute(self, input: int) -> AsyncIterator[int]:
        for number in range(input):
            yield number


async def rows(effort: Effort) -> list[Row]:
    async with AgentSystem() as agents:
        flow = agent(Same)
        task = Task(1)
        ref = await agents.spawn(Same)

        async def followed() -> None:
            async for _ in agents.run(Same, 1):
                pass

        return [
            await _ask(effort, agents),
            *await _latency(effort, "ref.ask(Task(1))", None, lambda: ref.ask(task)),
            *await _children(effort, agents),
            await _chunks(effort, agents),
            *await _latency(effort, "run(Agent, 1)", 50, lambda: agents.run(Same, 1)),
            *await _latency(effort, "run(Agent, 1), with its events", None, followed),
            *await _latency(effort, "run_flow(flow, 1)", 20, lambda: agents.run_flow(flow, 1)),
        ]


async def _ask(effort: Effort, agents: AgentSystem) -> Row:
    of_agent = (await agents.actor_system.spawn(Same)).ask
    of_actor = (await agents.actor_system.spawn(Awaited)).ask
    task = Task(1)
    get = Get(1)
    times = effort.times(20_000)

    async def asks(ask: Callable[[Any], Awaitable[Any]], message: object) -> None:
        for _ in range(times):
            await ask(message)

    comparison = await compare(
        effort,
        Case("agent", times, partial(asks, of_agent, task)),
        Case("actor", times, partial(asks, of_actor, get)),
    )
    return overhead(TOPIC, "an ask, against that of an actor", comparison, "agent", "actor", 4)


async def _children(effort: Effort, agents: AgentSystem) -> list[Row]:
    boss = await agents.actor_system.spawn(Boss)
    made: list[Row] = []
    several: dict[str, tuple[int, Callable[[Boss], Awaitable[Any]]]] = {
        "context.sequence of 50": (50, lambda it: it.context.sequence([(Same, Task(1))] * 50)),
        "context.traverse of 100": (100, lambda it: it.context.traverse([1] * 100, Same)),
    }
    for what, (size, ours) in several.items():
        rounds = effort.times(2_000 // size)

        async def repeated(
            it: Boss, ours: Callable[[Boss], Awaitable[Any]] = ours, rounds: int = rounds
        ) -> None:
            for _ in range(rounds):
                await ours(it)

        async def classics(size: int = size, rounds: int = rounds) -> None:
            for _ in range(rounds):
                await gathered(Get(1), size)

        comparison = await compare(
            effort,
            Case("ours", rounds * size, partial(boss.ask, repeated)),
            Case("classic", rounds * size, classics),
        )
        made += [
            speedup(TOPIC, f"{what}, against a task each", comparison, "ours", "classic", 1),
            await _a_second(
                effort, "...", 150_000, "agents/s", rounds * size, partial(boss.ask, repeated)
            ),
        ]
    return made


async def _chunks(effort: Effort, agents: AgentSystem) -> Row:
    counting = await agents.actor_system.spawn(Count)
    size = effort.times(20_000)

    async def streamed() -> None:
        async for _ in counting.ask_stream(Task(size)):
            pass

    return await _a_second(effort, "ask_stream", 250_000, "chunks/s", size, streamed)


async def _a_second(
    effort: Effort, what: str, aim: int, unit: str, size: int, run: Callable[[], Awaitable[object]]
) -> Row:
    """Count how many of *size* things a run makes in a second of CPU time."""
    samples: list[float] = []
    for _ in range(effort.repetitions):
        gc.collect()
        begin = time.process_time()
        await run()
        samples.append(size / (time.process_time() - begin))
    return Row(TOPIC, what, median(samples), unit, "", aim)


async def _latency(
    effort: Effort, what: str, most: float | None, run: Callable[[], Awaitable[object]]
) -> list[Row]:
    samples: list[float] = []
    for _ in range(effort.times(20) * 1_000):
        begin = time.perf_counter()
        await run()
        samples.append(time.perf_counter() - begin)
    cuts = quantiles(samples, n=100)
    return [
        Row(TOPIC, f"p50 of {what}", cuts[49] * MICRO, "us", "", most, at_least=False),
        Row(TOPIC, f"p99 of {what}", cuts[98] * MICRO, "us", ""),
    ]
