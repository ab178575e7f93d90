"""Actors with `dispatcher="thread"`: the time of an ask, and the memory of many idle actors."""

from __future__ import annotations

import asyncio
import gc
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final

from benchmarks.actors import CountingBlocking, Get, Handled, PlainState
from benchmarks.asks import one_by_one
from benchmarks.durable import in_a_loop, in_a_process
from benchmarks.measuring import Case, Effort, Row, at_most, compare, overhead
from benchmarks.memory import resident
from effactor import ActorSystem

TOPIC = "blocking"

ASK_BASELINE: Final = 1.4
ACTORS: Final = 3_000
MAX_BYTES: Final = 30_000


async def rows(effort: Effort) -> list[Row]:
    ask = await ask_row(effort)
    memory: Row = in_a_process(in_a_loop, _memory_row, effort.size(ACTORS, tiny=30))
    return [ask, memory]


async def ask_row(effort: Effort) -> Row:
    """Compare an ask with the bare trip to a thread and back, which it cannot avoid."""
    asks = effort.times(2000)
    loop = asyncio.get_running_loop()
    with ThreadPoolExecutor(1) as executor:
        in_executor = partial(loop.run_in_executor, executor, PlainState().get)
        async with ActorSystem(TOPIC) as system:
            ref = await system.spawn(CountingBlocking)
            measured = await compare(
                effort,
                Case("actor", asks, partial(one_by_one, ref.ask, Get(1), asks)),
                Case("executor", asks, partial(one_by_one, in_executor, Get(1), asks)),
            )
    what = "an ask, against run_in_executor"
    return overhead(TOPIC, what, measured, "actor", "executor", ASK_BASELINE)


async def _memory_row(count: int) -> Row:
    """Measure the resident set, because tracemalloc does not see the stack of a thread."""
    async with ActorSystem(TOPIC) as system:
        first = await system.spawn(CountingBlocking)
        await first.ask(Get(1))
        gc.collect()
        before = resident()
        refs = [await system.spawn(CountingBlocking) for _ in range(count)]
        for ref in refs:
            await ref.ask(Get(1))
        gc.collect()
        after = resident()
        # Now all of them work at the same time.
        handled = await asyncio.gather(*[ref.ask(Handled()) for ref in refs])
    return Row(
        TOPIC,
        "an idle actor, with its thread and the user's object",
        (after - before) / count,
        "bytes",
        f"of the resident set; {count:,} actors",
        at_most(MAX_BYTES),
        lost=sum(abs(each - 1) for each in handled),
    )
