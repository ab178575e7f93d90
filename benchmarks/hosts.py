"""Actors on hosts, against `ProcessPoolExecutor` and plain Ray actors.

The work is in other processes, so these rows compare wall-clock times. A peer is measured with
`await` and with a blocking call, and the quicker counts. Ray runs in a network namespace of its
own: see tests/support/ray_cluster.py.
"""

import asyncio
import json
import multiprocessing
import os
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict
from importlib import import_module
from pathlib import Path
from runpy import run_path
from statistics import median
from typing import Any, Final, NamedTuple, override

from benchmarks.actors import Computing, Echo, Get, Plain, echo
from benchmarks.measuring import (
    MEMORY_MARGIN,
    TIME_MARGIN,
    Case,
    Comparison,
    Effort,
    Row,
    Target,
    at_most,
    compare,
    overhead,
    speedup,
)
from effactor import Actor, ActorRef, ActorSystem, pool
from effactor.hosts import ProcessHosts, RayHosts

TOPIC = "hosts"

ROOT: Final = Path(__file__).parents[1]
CLUSTER: Final = str(ROOT / "tests" / "support" / "ray_cluster.py")
AT_ONCE: Final = 100
WORK: Final = 2_000_000  # about 0.1 s
LARGE: Final = 200_000_000  # bytes


def repeated(name: str, times: int, each: int, step: Callable[[], Awaitable[object]]) -> Case:
    async def run() -> None:
        for _ in range(times):
            await step()

    return Case(name, times * each, run)


def asking(name: str, times: int, refs: list[ActorRef[Get]], message: Get) -> Case:
    """Ask all *refs* at once, so many times."""
    if len(refs) == 1:
        return repeated(name, times, 1, lambda: refs[0].ask(message))
    return repeated(
        name, times, len(refs), lambda: asyncio.gather(*(ref.ask_nowait(message) for ref in refs))
    )


def quicker(measured: Comparison) -> str:
    return min("awaited", "blocking", key=measured.seconds)


async def two_against_one(effort: Effort, engine: str, hosts: ProcessHosts | RayHosts) -> Row:
    async with ActorSystem(dispatchers={"process": hosts}) as system:
        two = await system.spawn(pool(Computing, 2), dispatcher="process")
        one = await system.spawn(pool(Computing, 1), dispatcher="process")
        work = Get(effort.size(WORK, tiny=10))
        cases = asking("two", 1, [two] * 8, work), asking("one", 1, [one] * 8, work)
        measured = await compare(effort, *cases, clock=time.perf_counter)
    what = f"a pool of two that compute, against one, {engine}"
    return speedup(TOPIC, what, measured, "two", "one", 1.9)


async def on_processes(effort: Effort) -> list[Row]:
    made = [await two_against_one(effort, "processes", ProcessHosts(2))]
    loop = asyncio.get_running_loop()
    times = effort.times(1000)
    message = Get(1)
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as executor:

        async def blocking() -> None:
            executor.submit(echo, message).result()

        async with ActorSystem() as system:
            placed = await system.spawn(Plain, dispatcher="process")
            lone = await compare(
                effort,
                asking("ours", times, [placed], message),
                repeated(
                    "awaited", times, 1, lambda: loop.run_in_executor(executor, echo, message)
                ),
                repeated("blocking", times, 1, blocking),
                clock=time.perf_counter,
            )
    return [
        *made,
        overhead(
            TOPIC, "a lone ask, against ProcessPoolExecutor", lone, "ours", quicker(lone), 1.3
        ),
    ]


class Mirror(Actor[bytes]):
    @override
    def on_receive(self, message: bytes) -> bytes | int:
        return message or os.getpid()


class EchoCost(NamedTuple):
    """The cost of one large echo. Memory is in multiples of the message."""

    host_peak: float
    home_peak: float  # with the message and the reply
    longest_hold: float  # of the home's loop, in ms


def memory_of(pid: int, field: str) -> float:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.split(f"{field}:")[1].split()[0]) * 1024


def reset_peak(pid: int) -> float:
    """Let the peak memory of a process count from now on, and return its present memory."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    return memory_of(pid, "VmRSS")


async def longest_hold_during(work: asyncio.Future[object]) -> float:
    longest = 0.0
    while not work.done():
        begin = time.perf_counter()
        await asyncio.sleep(0.001)
        longest = max(longest, time.perf_counter() - begin)
    return longest


async def echo_cost(size: int) -> EchoCost:
    home = os.getpid()
    async with ActorSystem() as system:
        mirror = await system.spawn(Mirror, dispatcher="process")
        host = await mirror.ask(b"")
        host_before = reset_peak(host)
        home_before = reset_peak(home)
        reply = asyncio.ensure_future(mirror.ask_nowait(b"x" * size))
        hold = await longest_hold_during(reply)
        if len(reply.result()) != size:
            raise AssertionError("the echo is incomplete")
        return EchoCost(
            host_peak=(memory_of(host, "VmHWM") - host_before) / size,
            home_peak=(memory_of(home, "VmHWM") - home_before) / size,
            longest_hold=hold * 1000,
        )


async def large_echo(effort: Effort) -> list[Row]:
    """Measure an echo of 200 MB. This reads /proc, and so needs Linux."""
    size = effort.size(LARGE, tiny=1_000_000)
    costs = [await echo_cost(size) for _ in range(effort.repetitions)]

    def row(what: str, values: list[float], unit: str, target: Target) -> Row:
        name = f"an echo of 200 MB: {what}"
        detail = f"at worst {max(values):.3g}"
        return Row(TOPIC, name, median(values), unit, detail, target)

    return [
        row(
            "peak memory of the host",
            [cost.host_peak for cost in costs],
            "x",
            at_most(1, MEMORY_MARGIN),
        ),
        row(
            "peak memory of the home",
            [cost.home_peak for cost in costs],
            "x",
            at_most(2, MEMORY_MARGIN),
        ),
        row(
            "longest hold of the home's loop",
            [cost.longest_hold for cost in costs],
            "ms",
            at_most(16, TIME_MARGIN),
        ),
    ]


async def on_ray(effort: Effort) -> list[Row]:
    ray: Any = import_module("ray")
    made = [await two_against_one(effort, "Ray", RayHosts(2))]
    plain = ray.remote(Echo).remote()
    message = Get(1)

    async def against_plain(times: int, refs: list[ActorRef[Get]], *more: Case) -> Comparison:
        width = len(refs)

        async def awaited() -> None:
            await asyncio.gather(*(plain.get.remote(message) for _ in range(width)))

        async def blocking() -> None:
            ray.get([plain.get.remote(message) for _ in range(width)])

        return await compare(
            effort,
            asking("ours", times, refs, message),
            *more,
            repeated("awaited", times, width, awaited),
            repeated("blocking", times, width, blocking),
            clock=time.perf_counter,
        )

    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        refs = [await system.spawn(Plain, dispatcher="ray") for _ in range(AT_ONCE)]
        lone = await against_plain(effort.times(200), refs[:1])
        one = asking("one", 1, refs[:1] * AT_ONCE, message)
        concurrent = await system.spawn(Plain, dispatcher="ray", concurrency=AT_ONCE)
        shared = asking("shared", effort.times(10), [concurrent] * AT_ONCE, message)
        many = await against_plain(effort.times(10), refs, one, shared)
    at_once = f"{AT_ONCE} asks at once"
    return [
        *made,
        overhead(TOPIC, "a lone ask, against a Ray actor", lone, "ours", quicker(lone), 2.1),
        speedup(TOPIC, f"{at_once}, against a Ray actor", many, "ours", quicker(many), 2.7),
        speedup(TOPIC, f"{at_once} of one actor, against a Ray actor", many, "one", quicker(many)),
        speedup(TOPIC, f"the same with concurrency={AT_ONCE}", many, "shared", quicker(many)),
    ]


async def rows(effort: Effort) -> list[Row]:
    """Measure processes here, and Ray in a process of its own."""
    made = await on_processes(effort)
    made += await large_echo(effort)
    command = sys.executable, "-m", __name__, json.dumps(asdict(effort))
    printed = subprocess.check_output(  # noqa: ASYNC221 - nothing else runs
        run_path(CLUSTER)["isolated"](*command), cwd=ROOT, timeout=900
    )
    return [*made, *map(row_from, json.loads(printed.splitlines()[-1]))]


def row_from(fields: dict[str, Any]) -> Row:
    """Rebuild a row from the result of `asdict`."""
    target = fields.pop("target")
    return Row(**fields, target=None if target is None else Target(**target))


if __name__ == "__main__":
    given = Effort(**json.loads(sys.argv[1]))
    with run_path(CLUSTER)["new_cluster"](nodes=given.size(2, tiny=1), cpus=2):
        found = asyncio.run(on_ray(given))
    print(json.dumps([asdict(row) for row in found]))
