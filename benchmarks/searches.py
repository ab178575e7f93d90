"""The default search of effactor, simloop and detangle, up to the first failed `assert`.

No search shrinks or explains its failure, because the tools differ in how much of that they do.
"""

import asyncio
import gc
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from importlib import import_module

from effactor.interpreters import Simulation, explore

type Test = Callable[[], Coroutine[None, None, None]]
type Latency = tuple[float, float]


@dataclass(frozen=True, slots=True)
class Search:
    """How many orders a search has tried, and their CPU time."""

    orders: int
    seconds: float
    has_failed: bool


class _FailedError(Exception):
    """Ends effactor's search before it analyzes the failure."""


def with_effactor(
    test: Callable[[Simulation], Coroutine[None, None, None]],
    orders: int,
    seed: int = 0,
    latency: Latency | None = None,
) -> Search:
    has_failed = False
    tried = 0

    async def scenario(sim: Simulation) -> None:
        nonlocal has_failed
        try:
            await test(sim)
        except AssertionError:
            has_failed = True
            raise

    def on_order(runs: int, _steps: int) -> None:
        nonlocal tried
        tried = runs
        if has_failed:
            raise _FailedError

    began = time.process_time()
    with suppress(_FailedError):
        verdict = explore(
            scenario,
            orders,
            seed,
            progress=on_order,
            latency=latency,
        )
        if not verdict.ok:
            raise AssertionError(verdict)
    return Search(tried, time.process_time() - began, has_failed)


class _TimedTest:
    """Counts a peer's runs of a test, and stops the clock at the first one that fails."""

    def __init__(self, test: Test) -> None:
        self.test = test
        self.runs = 0
        self.failed: Search | None = None
        self.began = time.process_time()

    async def run(self) -> None:
        self.runs += 1
        try:
            await self.test()
        except AssertionError:
            self.failed = self.failed or self._until_now(has_failed=True)
            raise

    def result(self) -> Search:
        return self.failed or self._until_now(has_failed=False)

    def _until_now(self, *, has_failed: bool) -> Search:
        return Search(self.runs, time.process_time() - self.began, has_failed)


def with_simloop(test: Test, orders: int, seed: int = 0, latency: Latency | None = None) -> Search:
    """Search in a thread without an event loop."""
    simloop = import_module("simloop")

    async def with_latency() -> None:
        if latency is not None:
            loop = asyncio.get_running_loop()
            assert isinstance(loop, simloop.SimLoop)
            loop.net.set_defaults(latency=latency)
        await test()

    # It collects garbage after each run, and should not pay for the benchmark's own objects.
    gc.freeze()
    timed = _TimedTest(with_latency)
    report = simloop.explore(timed.run, range(seed * orders, (seed + 1) * orders))
    if report is not None and timed.failed is None:
        raise report.exception
    return timed.result()


def with_detangle(test: Test, orders: int, seed: int = 0, latency: Latency | None = None) -> Search:
    """Search in a thread without an event loop."""
    detangle = import_module("detangle")
    # By default, it draws from only four latencies.
    network = {} if latency is None else {"latency": latency, "latency_steps": 64}
    timed = _TimedTest(test)
    try:
        detangle.explore(
            timed.run, runs=orders, seed=seed * orders, shrink=False, database=False, net=network
        )
    except detangle.BugFound:
        if timed.failed is None:
            raise
    return timed.result()
