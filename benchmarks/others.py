"""effactor and the actor libraries on PyPI that run in one process: pykka and xoscar.

Both sides ask in the same process, one right after the other; only memory is measured in processes
of their own. CPU time counts all threads, and not the time in which pykka's threads wait for each
other.
"""

import asyncio
import gc
import multiprocessing
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from importlib import import_module
from typing import Final

from benchmarks.libraries import BlockingEffactor, Effactor, EffactorWithBlockOn, Library
from benchmarks.measuring import (
    RATIO_MARGIN,
    Case,
    Effort,
    Row,
    at_least,
    compare,
    overhead,
    speedup,
)
from benchmarks.memory import resident

TOPIC = "others"

ASK_BASELINES: Final = {"pykka": None, "xoscar": 2.0}  # Pykka's time is that of waking a thread
MEMORY_BASELINES: Final = {"pykka": 45, "xoscar": 3.5}
BLOCKING_BASELINES: Final = {"ask_threadsafe": 1.6, "block_on": 1.9}

NAMES: Final = ("pykka", "xoscar")


IDLE: Final = {"effactor": 50_000, "pykka": 1_000, "xoscar": 5_000}
"""How many idle actors are measured: as many as a library can have without trouble."""

TIMEOUT: Final = 300.0
"""Seconds after which the benchmark of one library is stopped."""


def library(name: str) -> Library:
    """Make what drives a library.

    Args:
        name: `effactor`, or one of `NAMES`.
    """
    if name == "effactor":
        return Effactor()
    module = import_module(f"benchmarks.with_{name}")
    made: Library = getattr(module, name.title())()
    return made


async def rows(effort: Effort) -> list[Row]:
    made: list[Row] = []
    for name in NAMES:
        async with asyncio.timeout(TIMEOUT), Effactor() as ours, library(name) as theirs:
            made += await against(effort, ours, theirs)
    async with asyncio.timeout(TIMEOUT):
        made += await blocking_asks(effort)
    return made


async def _asks_of(effort: Effort, side: Library) -> Case:
    asks = effort.times(2000)
    actors = await side.start(1)
    return Case(side.name, asks, partial(side.ask, actors[0], asks), partial(side.handled, actors))


async def blocking_asks(effort: Effort) -> list[Row]:
    """Let a plain thread ask an actor that has a thread. pykka's `ask` is quicker than a proxy."""
    async with (
        BlockingEffactor() as threadsafe,
        EffactorWithBlockOn() as block_on,
        library("pykka") as pykka,
    ):
        cases = [await _asks_of(effort, side) for side in (threadsafe, block_on, pykka)]
        measured = await compare(effort, *cases)
    return [
        overhead(
            TOPIC,
            f"pykka: a blocking ask from a thread, by {form}",
            measured,
            ours.name,
            pykka.name,
            BLOCKING_BASELINES[form],
        )
        for form, ours in (("ask_threadsafe", threadsafe), ("block_on", block_on))
    ]


async def against(effort: Effort, ours: Library, theirs: Library) -> list[Row]:
    measured = await compare(effort, await _asks_of(effort, ours), await _asks_of(effort, theirs))
    what = f"{theirs.name}: ask one by one"
    return [
        speedup(TOPIC, what, measured, ours.name, theirs.name, ASK_BASELINES[theirs.name]),
        _memory(effort, theirs.name),
    ]


def _memory(effort: Effort, name: str) -> Row:
    with ProcessPoolExecutor(
        max_workers=1, mp_context=multiprocessing.get_context("spawn"), max_tasks_per_child=1
    ) as processes:
        ours = processes.submit(_idle, effort, "effactor").result(timeout=TIMEOUT)
        theirs = processes.submit(_idle, effort, name).result(timeout=TIMEOUT)
    target = at_least(MEMORY_BASELINES[name], RATIO_MARGIN)
    return Row(
        TOPIC,
        f"{name}: memory of an idle actor, with the user's object",
        theirs / ours,
        "x",
        f"{ours:,.0f} against {theirs:,.0f} bytes of the resident set",
        target,
    )


def _idle(effort: Effort, name: str) -> float:
    # Even a tiny run needs so many of ours that the resident set grows: the ratio divides by that.
    count = effort.size(IDLE[name], tiny=IDLE[name] // 10)
    return asyncio.run(_bytes_per_actor(name, count))


async def _bytes_per_actor(name: str, count: int) -> float:
    async with library(name) as measured:
        first = await measured.start(10)
        await measured.ask(first[0], 1)
        gc.collect()
        before = resident()
        actors = await measured.start(count)
        for actor in actors:
            await measured.ask(actor, 1)
        gc.collect()
        after = resident()
        await measured.stop([*first, *actors])
    return (after - before) / count
