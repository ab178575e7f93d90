"""What each fault touches if it may hit one actor: the table in the page, line by line."""

import asyncio
import time
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import Actor, ActorRef, Do, Message, Terminated, free_ask, free_call, handler, program
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate
from effactor.programs import buggify
from effactor_interpreters.simulation.sandbox.guard import guarded


@dataclass(frozen=True)
class Pay(Message[float]):
    pass


class Log(Actor[str]):
    @handler
    def log(self, message: str) -> None:
        pass


class Till(Actor[Pay | Terminated]):
    """Tells another actor twice, and starts, watches, stops and joins a child."""

    def __init__(self, log: ActorRef[str]) -> None:
        self.log = log

    @handler
    async def pay(self, message: Pay) -> float:
        await self.log.tell("one")
        await self.log.tell("two")
        child = await self.context.spawn(Log, "child")
        self.context.watch(child)
        await child.stop()
        await child.join()
        return time.time()

    @handler
    def ended(self, message: Terminated) -> None:
        pass


def charge() -> None:
    pass


@program
def others(log: ActorRef[str]) -> Do[None, Any]:
    yield from free_ask(log, "another")
    buggify("cold")
    yield from free_call(charge).exit()


def paying(sim: Simulation) -> None:
    log = sim.spawn(Log, "log")
    till = sim.spawn(lambda: Till(log), "till")
    sim.answer(charge, None)
    sim.run(free_ask(till, Pay(), timeout=5).named("client").exit())
    sim.run(others(log))


SENT = {"Pay() from client#1 to till", "'one' from till to log", "'two' from till to log"}
REPLIES = {"the reply of till to client#1"}

TABLE: list[tuple[str, Any, set[str]]] = [
    ("crash", "/till", {"till crashed"}),
    ("restart", "/till", {"till crashed and restarted"}),
    ("pause", "/till", {"till paused"}),
    ("slow", "/till", {"till became slow"}),
    ("drop", "/till", {f"{each} was lost" for each in SENT | REPLIES}),
    ("duplicate", "/till", {f"{each} was delivered twice" for each in SENT}),
    ("delay", "/till", {f"{each} was delayed" for each in SENT | REPLIES}),
    ("reorder", "/till", {"'one' from till to log arrived after the next message"}),
    (
        "partition",
        "/till",
        {f"the network was partitioned: {cut}" for cut in ("/till | *", "/till > *", "* > /till")},
    ),
    (
        "clock",
        "/till",
        {
            f"the clock of till was {e}"
            for e in ("wrong by 60 s", "wrong by -60 s", "too slow by 50%")
        }
        | {"the clock of till was too slow by -50%"},
    ),
    ("mailbox_full", "/till", {"the mailbox of till was full"}),
    (
        "external",
        charge,
        {
            f"call 1 of charge {how}"
            for how in ("failed", "timed out", "ran, and its result timed out")
        },
    ),
    ("buggify", "cold", {"the site 'cold' was switched on at call 1"}),
]


@pytest.mark.search
@pytest.mark.parametrize(("kind", "whom", "touched"), TABLE, ids=[line[0] for line in TABLE])
def test_a_fault_touches_what_the_guide_says(kind: str, whom: Any, touched: set[str]) -> None:
    faults = Faults(**{kind: whom})
    with guarded():  # or each run installs the patches, which takes longer than the run
        runs = [simulate(paying, seed, faults=faults) for seed in range(150)]
    assert {text.removeprefix("fault: ") for run in runs for text in run.faults} == touched


def test_a_notice_waits_only_where_the_hosts_are_apart() -> None:
    class Watcher(Actor[ActorRef[Any] | Terminated]):
        def __init__(self) -> None:
            self.heard = 0

        @handler
        def watch(self, message: ActorRef[Any]) -> None:
            self.context.watch(message)

        @handler
        def ended(self, message: Terminated) -> None:
            self.heard += 1

    async def scenario(sim: Simulation) -> tuple[int, int]:
        watcher = sim.spawn(Watcher, "watcher")
        log = sim.spawn(Log, "log")
        await watcher.ask(log)
        sim.partition([watcher], [log])
        await log.stop()
        await log.join()
        sim.advance(10)
        before = sim.actor(watcher).heard
        sim.heal()
        sim.settle()
        return before, sim.actor(watcher).heard

    assert simulate(scenario).value == (0, 1)


@pytest.mark.search
@pytest.mark.parametrize("faults", [Faults(crash=True), Faults(restart=True)], ids=str)
def test_nobody_crashes_while_starting_which_would_fail_the_scenario(faults: Faults) -> None:
    class Slow(Log):
        async def on_started(self) -> None:
            await asyncio.sleep(1)

    async def scenario(sim: Simulation) -> None:
        log = await sim.system.spawn(Slow, "log")
        await log.tell("one")

    verdict = explore(scenario, 100, faults=faults)
    assert verdict.ok, str(verdict)
    assert all(verdict.injected.values())
