"""The simulator, on one core: schedules in a second, and what a run and a choice cost.

What it takes to find bugs is measured by the topic `raft`, and by the commands of `bugs`.
"""

import asyncio
import gc
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from statistics import median

from benchmarks.bugs.raft.simulators import search
from benchmarks.measuring import (
    MICRO,
    TIME_MARGIN,
    Case,
    Effort,
    Row,
    at_least,
    at_most,
    compare,
    overhead,
)
from benchmarks.searches import Search, Test, with_detangle, with_effactor, with_simloop
from benchmarks.simulated_workloads import RAFT_FAULTS, asking, raft, sharing_a_lock, sleeping
from effactor import Actor, ActorRef, Do, Message, free_ask, handler, program, pure
from effactor.errors import AskFailed
from effactor.faults import Faults
from effactor.interpreters import Simulation, Verdict, explore, simulate

TOPIC = "simulator"

STEPS = 20

type Searcher = Callable[[str, int], Search]
"""Searches one test, given the name of a simulator and the number of orders."""


@dataclass(frozen=True, slots=True)
class Look(Message[int]):
    sku: str


@dataclass(frozen=True, slots=True)
class Take(Message[None]):
    sku: str


class Inventory(Actor[Look | Take]):
    def __init__(self) -> None:
        self.stock = {"tea": 100}

    @handler
    def look(self, message: Look) -> int:
        return self.stock[message.sku]

    @handler
    async def take(self, message: Take) -> None:
        self.stock[message.sku] -= 1


@program
def checkout(inventory: ActorRef[Look | Take], sku: str) -> Do[str, AskFailed]:
    left = yield from free_ask(inventory, Look(sku))
    if left > 0:
        yield from free_ask(inventory, Take(sku))
        return "sold"
    return "out"


def four_checkouts(sim: Simulation) -> None:
    """Four programs with two asks each: begin, message, reply, message, reply."""
    inventory = sim.spawn(Inventory, "inventory")
    stock = sim.actor(inventory).stock
    sim.always(lambda: stock["tea"] >= 0, name="stock is never negative")
    sim.run_all([checkout(inventory, "tea") for _ in range(4)])


async def rows(effort: Effort) -> list[Row]:
    run = simulate(four_checkouts)
    if run.steps != STEPS or not run.ok:
        raise AssertionError(run)
    schedules = effort.times(2000)
    speeds: list[float] = []
    distinct = 0
    for seed in range(3):
        gc.collect()
        begin = time.process_time()
        verdict = explore(four_checkouts, schedules, seed=seed, strategy="portfolio")
        speeds.append(schedules / (time.process_time() - begin))
        _check(verdict, schedules)
        distinct = verdict.distinct
    what = f"schedules of {STEPS} steps, portfolio"
    detail = f"{distinct:,} of {schedules:,} different"
    return [
        Row(TOPIC, what, median(speeds), "a second", detail, at_least(850, TIME_MARGIN)),
        *await _costs(effort),
        _orders_a_second(effort, "20 programs with 20 asks each", asking(20, 20)),
        _orders_a_second(effort, "200 programs with 2 asks each", asking(200, 2)),
        _orders_a_second(effort, "Raft on UDP with faults", raft, RAFT_FAULTS),
        *await _against_peers(
            effort, "3 tasks x 2", _plain(sharing_a_lock(3, 2)), 100, simloop=5.4, detangle=4.6
        ),
        *await _against_peers(
            effort, "20 tasks x 20", _plain(sharing_a_lock(20, 20)), 10, simloop=8, detangle=6.2
        ),
        *await _against_peers(
            effort, "10 timers x 20", _plain(sleeping(10, 20)), 20, simloop=7.9, detangle=8.8
        ),
        *await _against_peers(effort, "Raft on TCP", _correct_raft, 20, simloop=11, detangle=13),
    ]


def _plain(test: Test) -> Searcher:
    def search_with(simulator: str, orders: int) -> Search:
        if simulator == "effactor":
            return with_effactor(lambda _sim: test(), orders)
        return with_simloop(test, orders) if simulator == "simloop" else with_detangle(test, orders)

    return search_with


def _correct_raft(simulator: str, orders: int) -> Search:
    return search(simulator, None, orders, seed=0)


async def _against_peers(
    effort: Effort, what: str, searcher: Searcher, orders: int, **baselines: float
) -> list[Row]:
    """Compare the cost of an order with that in each peer that *baselines* names."""
    orders = effort.times(orders)

    async def run(simulator: str) -> None:
        result = await asyncio.to_thread(searcher, simulator, orders)
        if result.has_failed or result.orders != orders:
            raise AssertionError(result)

    cases = [Case(name, orders, partial(run, name)) for name in ("effactor", *baselines)]
    measured = await compare(effort, *cases)
    return [
        overhead(TOPIC, f"an order of {what}, against {peer}", measured, "effactor", peer, baseline)
        for peer, baseline in baselines.items()
    ]


def _orders_a_second(
    effort: Effort, what: str, scenario: Callable[[Simulation], None], faults: Faults | None = None
) -> Row:
    """Measure the default search on a larger test."""
    schedules = effort.times(30)
    gc.collect()
    begin = time.process_time()
    verdict = explore(scenario, schedules, faults=faults)
    speed = verdict.runs / (time.process_time() - begin)
    if not verdict.ok:
        raise AssertionError(verdict)
    detail = f"{verdict.steps // verdict.runs:,} steps each"
    return Row(TOPIC, f"schedules of {what}", speed, "a second", detail)


async def _costs(effort: Effort) -> list[Row]:
    """Measure a run of almost nothing, and what each choice adds."""

    def nothing(sim: Simulation) -> None:
        sim.run_all([pure(1), pure(2)])

    def two_asking(asks: int) -> Callable[[Simulation], None]:
        def scenario(sim: Simulation) -> None:
            inventory = sim.spawn(Inventory, "inventory")
            sim.run_all([looking(inventory, asks), looking(inventory, asks)])

        return scenario

    async def cost(scenario: Callable[[Simulation], None]) -> tuple[float, int]:
        """Return the CPU seconds of a run, and its steps."""
        schedules = effort.times(1000)
        seconds: list[float] = []
        steps = 0
        for seed in range(5):
            gc.collect()
            cpu = time.process_time()
            verdict = explore(scenario, schedules, seed=seed, strategy="random")
            seconds.append((time.process_time() - cpu) / schedules)
            steps = verdict.steps // schedules
        return median(seconds), steps

    fixed, _ = await cost(nothing)
    (few, some), (many, more) = await cost(two_asking(5)), await cost(two_asking(25))
    each = f"{some} steps in {few * MICRO:.0f} us, {more} in {many * MICRO:.0f} us"
    one_more = (many - few) / (more - some) * MICRO
    return [
        Row(
            TOPIC, "a run of two empty programs", fixed * MICRO, "us", "", at_most(300, TIME_MARGIN)
        ),
        Row(TOPIC, "one more step, and its choice", one_more, "us", each, at_most(30, TIME_MARGIN)),
    ]


@program
def looking(inventory: ActorRef[Look | Take], asks: int) -> Do[None, AskFailed]:
    for _ in range(asks):
        yield from free_ask(inventory, Look("tea"))


def _check(verdict: Verdict, schedules: int) -> None:
    """Make sure that nothing failed, and that every schedule had its 20 steps."""
    if not verdict.ok or verdict.runs != schedules or verdict.steps < STEPS * schedules:
        raise AssertionError(verdict)
