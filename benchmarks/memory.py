"""The memory of an idle actor, beside the user's object.

Every kind is measured in two processes of its own: in one tracemalloc counts what
Python allocated, in the other the system tells the resident set, which includes
what allocators lose. Each actor has a name, a registry entry and a ref, and has
handled one message.
"""

import asyncio
import gc
import multiprocessing
import os
import tracemalloc
from collections.abc import Awaitable, Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

from benchmarks.actors import Awaited, AwaitedState, Get
from benchmarks.classic import Direct
from benchmarks.measuring import COUNT_MARGIN, Effort, Row, at_most
from effactor import ActorSystem

TOPIC = "memory"

ACTORS = 100_000
FEWER = 10_000

_Start = Callable[[int], Awaitable[Any]]
"""Starts an actor with this number, lets it handle a message, and returns its ref."""


def _started_by(system: ActorSystem, actor: Callable[[], Any]) -> _Start:
    async def start(number: int) -> Any:
        ref = await system.spawn(actor, f"worker-{number}")
        await ref.ask(Get(number))
        return ref

    return start


def _started_classic(registry: dict[str, Any], actor: Callable[[], Any]) -> _Start:
    async def start(number: int) -> Any:
        registry[f"/worker-{number}"] = started = actor()
        await started.ask(Get(number))
        return started

    return start


async def _bytes_per_actor(kind: str, count: int, used: Callable[[], int]) -> float:
    system = ActorSystem("memory")
    if kind == "ours":
        user = Awaited
        start = _started_by(system, Awaited)
    else:
        user = AwaitedState
        start = _started_classic({}, lambda: Direct(AwaitedState().get))
    # What a system or a loop needs only once is there before the counting begins.
    first = await start(-1)
    objects: list[Any] = [None] * count
    refs: list[Any] = [None] * count
    gc.collect()
    before = used()
    for number in range(count):
        objects[number] = user()
    gc.collect()
    without = used()
    for number in range(count):
        refs[number] = await start(number)
    gc.collect()
    after = used()
    del first
    await system.shutdown()
    return ((after - without) - (without - before)) / count


def resident() -> int:
    """Return the bytes of this process that are in memory."""
    pages = int(Path("/proc/self/statm").read_text(encoding="ascii").split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE")


def _traced() -> int:
    return tracemalloc.get_traced_memory()[0]


def _measure(kind: str, count: int, by: str) -> float:
    if by == "tracemalloc":
        tracemalloc.start()
    return asyncio.run(_bytes_per_actor(kind, count, _traced if by == "tracemalloc" else resident))


async def rows(effort: Effort) -> list[Row]:
    count = ACTORS if effort.scale >= 1 else effort.size(FEWER, tiny=100)
    with ProcessPoolExecutor(
        max_workers=1, mp_context=multiprocessing.get_context("spawn"), max_tasks_per_child=1
    ) as processes:
        found = {
            (kind, by): processes.submit(_measure, kind, count, by).result()
            for kind in ("ours", "classic")
            for by in ("tracemalloc", "RSS")
        }
    return [
        Row(
            TOPIC,
            f"an idle actor, async def, by {by}",
            found["ours", by],
            "bytes",
            f"against {found['classic', by]:,.0f} bytes; {count:,} actors",
            at_most(450, COUNT_MARGIN),
        )
        for by in ("tracemalloc", "RSS")
    ]
