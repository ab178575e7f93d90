"""Streams against chained async generators; their memory; stream agents against those of Faust.

faust-streaming conflicts with dbos, so `make bench` installs it in the environment of the peers.
Its row is measured there, both sides in one process.
"""

from __future__ import annotations

import asyncio
import gc
import json
import subprocess
import sys
import sysconfig
from collections.abc import AsyncIterator, Callable
from dataclasses import asdict
from functools import partial
from importlib import import_module
from operator import add
from pathlib import Path
from runpy import run_path
from typing import Any

from benchmarks.measuring import Case, Effort, Row, compare, overhead, speedup
from benchmarks.memory import resident
from effactor import ActorSystem
from effactor.stream_agents import App
from effactor.streams import Stream, received, stream_of
from effactor.topics import topic

TOPIC = "streams"

numbers = topic("numbers", int)

EVENTS = 1_000_000

ROOT = Path(__file__).parents[1]
# The peers have no effactor. This environment has, and is searched after theirs.
AMONG_PEERS = """
import site, sys
site.addsitedir(sys.argv[1])
from benchmarks.streams import print_row_of_faust
print_row_of_faust(int(sys.argv[2]), float(sys.argv[3]))
"""


async def counted(number: int) -> AsyncIterator[int]:
    for item in range(number):
        yield item


async def mapped(function: Callable[[int], int], items: AsyncIterator[int]) -> AsyncIterator[int]:
    async for item in items:
        yield function(item)


async def filtered(keeps: Callable[[int], bool], items: AsyncIterator[int]) -> AsyncIterator[int]:
    async for item in items:
        if keeps(item):
            yield item


def double(item: int) -> int:
    return item * 2


def is_kept(item: int) -> bool:
    return item % 3 > 0


async def rows(effort: Effort) -> list[Row]:
    """Measure map, filter and fold over 100,000 items, and the memory of a million events."""
    size = effort.times(100_000)

    async def chained() -> None:
        total = 0
        async for item in filtered(is_kept, mapped(double, counted(size))):
            total = add(total, item)

    async def folded(source: Callable[[], Stream[int]]) -> None:
        async with ActorSystem("streams") as system:
            await system.run_free(source().map(double).filter(is_kept).fold(add, 0))

    measured = await compare(
        effort,
        Case("generators", size, chained),
        Case("items", size, partial(folded, lambda: stream_of(range(size)))),
        Case("ahead", size, partial(folded, lambda: stream_of(counted(size), ahead=1000))),
        Case("plain", size, partial(folded, lambda: stream_of(counted(size)))),
    )
    what = "map, filter and fold over"
    return [
        overhead(TOPIC, f"{what} a range", measured, "items", "generators", 1.5),
        overhead(TOPIC, f"{what} an async generator, ahead", measured, "ahead", "generators", 1.5),
        overhead(TOPIC, f"{what} an async generator", measured, "plain", "generators"),
        *against_faust(effort),
        await growth(effort.times(EVENTS)),
    ]


def against_faust(effort: Effort) -> list[Row]:
    """Run `agents_in_memory` with the Python that has faust-streaming."""
    python = run_path(str(ROOT / "tests" / "support" / "kafka_node.py"))["PEERS"]
    if not python.exists():
        print("the row of faust-streaming is left out; `make bench` sets it up", file=sys.stderr)
        return []
    packages = sysconfig.get_path("purelib")
    command = [python, "-c", AMONG_PEERS, packages, str(effort.repetitions), str(effort.scale)]
    return [Row(**json.loads(subprocess.check_output(command, cwd=ROOT, timeout=900)))]


def print_row_of_faust(repetitions: int, scale: float) -> None:
    print(json.dumps(asdict(asyncio.run(agents_in_memory(Effort(repetitions, scale))))))


async def agents_in_memory(effort: Effort) -> Row:
    """Measure how long agents take for the events that they are sent, in memory."""
    faust: Any = import_module("faust")
    theirs = faust.App("theirs", store="memory://", web_enabled=False)
    theirs.finalize()
    theirs.flow_control.resume()  # as it is once a worker has started
    handled = {"ours": 0, "theirs": 0}

    def case(name: str, defined: Callable[[Any], Any]) -> tuple[Any, Case]:
        async def count(stream: Any) -> None:
            async for _ in stream:
                handled[name] += 1

        async def number() -> int:
            return handled[name]

        async def send() -> None:
            last = handled[name] + events
            for each in range(events):
                await agent.send(value=each)  # in Faust, a little quicker than `cast`
            while handled[name] < last:  # noqa: ASYNC110 - theirs has no event
                await asyncio.sleep(0)

        agent = defined(count)
        return agent, Case(name, events, send, number)

    events = effort.times(10_000)
    app = App("ours")
    _, ours = case("ours", app.agent())
    agent, others = case("theirs", theirs.agent(theirs.channel()))
    async with app, agent:
        measured = await compare(effort, ours, others)
    return speedup(TOPIC, "events of an agent in memory", measured, "ours", "theirs", 12)


async def growth(events: int) -> Row:
    """Measure how much more memory is in use after many events than after a tenth of them."""
    used: list[int] = []
    lists = 0

    def count(_: list[int]) -> None:
        nonlocal lists
        lists += 1

    async with ActorSystem("streams") as system:
        batches = (received(numbers) & received(numbers).map(double)).batch(100)
        taking = asyncio.create_task(system.run_free(batches.to(count)))
        await asyncio.sleep(0.01)
        for number in range(1, events + 1):
            await system.publish(numbers, number)
            if number in {events // 10, events}:
                await asyncio.sleep(0.1)
                gc.collect()
                used.append(resident())
            elif not number % 1000:
                await asyncio.sleep(0)
        taking.cancel()
    detail = f"{used[0] / 1e6:.0f} MB after {events // 10:,} events"
    what = f"memory after {events:,} events of a topic, merged"
    lost = 2 * events - 100 * lists
    more = (used[1] - used[0]) / 1e6
    return Row(TOPIC, what, more, "MB more", detail, 1, at_least=False, lost=lost)
