"""Scenarios that poll or retry are a `Livelock` in the simulator only if they never end live."""

import asyncio
import threading
import time
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Any, Final

import pytest
from effort import SEED, scaled

from effactor import Actor, ActorRef, ActorSystem, Do, free_ask, free_sleep, gather, program
from effactor.errors import AskFailed, Livelock
from effactor.interpreters import Simulation, explore, simulate

MAX_STEPS: Final = 1000
NAP: Final = 0.002


class Board(Actor[str]):
    """Has a flag to poll, and locks to take."""

    def __init__(self) -> None:
        self.is_set = False
        self.taken: set[str] = set()

    def on_receive(self, message: str) -> bool:
        verb, _, lock = message.partition(" ")
        if verb == "take":
            was_free = lock not in self.taken
            self.taken.add(lock)
            return was_free
        if verb == "release":
            self.taken.remove(lock)
        self.is_set |= verb == "set"
        return self.is_set


class Stage:
    """What the parties of one run share. Their loops give up after *max_attempts* in all."""

    def __init__(self, system: ActorSystem, board: ActorRef[str], max_attempts: float) -> None:
        self.system = system
        self.board = board
        self.attempts_left = max_attempts
        self.lock = threading.Lock()
        self.is_set = False

    def may_try(self) -> bool:
        self.attempts_left -= 1
        return self.attempts_left > 0


# ------------------------------------------------------------ pollers


@program
def poll(stage: Stage, *, yields: bool = False) -> Do[None, AskFailed]:
    while stage.may_try() and not (yield from free_ask(stage.board, "get")):
        if yields:
            yield from free_sleep(0)


async def in_task(stage: Stage) -> None:
    while stage.may_try() and not await stage.board.ask("get"):
        pass


async def in_task_with_timeouts(stage: Stage) -> None:
    while stage.may_try() and not await stage.board.ask("get", timeout=60):
        pass


async def in_yielding_task(stage: Stage) -> None:
    while stage.may_try() and not await stage.board.ask("get"):  # noqa: ASYNC110
        await asyncio.sleep(0)


async def in_program(stage: Stage) -> None:
    await stage.system.run_free(poll(stage))


async def in_yielding_program(stage: Stage) -> None:
    await stage.system.run_free(poll(stage, yields=True))


async def in_branches(stage: Stage) -> None:
    await stage.system.run_free(gather([poll(stage), poll(stage)]))


async def in_handler(stage: Stage) -> None:
    class Poller(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await in_task(stage)

    poller = await stage.system.spawn(Poller)
    await poller.ask("poll")


async def by_telling_itself(stage: Stage) -> None:
    has_ended = asyncio.Event()

    class Poller(Actor[str]):
        def on_receive(self, message: str) -> None:
            if stage.may_try() and not stage.is_set:
                poller.tell_nowait(message)
            else:
                has_ended.set()

    poller: ActorRef[str] = await stage.system.spawn(Poller)
    await poller.tell("poll")
    await has_ended.wait()


async def in_thread(stage: Stage) -> None:
    def poll_variable() -> None:
        while stage.may_try():
            with stage.lock:
                if stage.is_set:
                    return
            time.sleep(0)

    await asyncio.to_thread(poll_variable)


POLLERS: Final = {
    poller.__name__: poller
    for poller in (
        in_task,
        in_task_with_timeouts,
        in_yielding_task,
        in_program,
        in_yielding_program,
        in_branches,
        in_handler,
        by_telling_itself,
        in_thread,
    )
}

# ------------------------------------------------------------ the other parties

WAITS: Final = ("ask", "yield", "sleep", "free_sleep", "thread")


async def wait(stage: Stage, kind: str) -> None:
    def take_lock() -> None:
        with stage.lock:
            pass

    match kind:
        case "ask":
            await stage.board.ask("get")
        case "yield":
            await asyncio.sleep(0)
        case "sleep":
            await asyncio.sleep(NAP)
        case "free_sleep":
            await stage.system.run_free(free_sleep(NAP))
        case _:
            await asyncio.to_thread(take_lock)


async def take_both(stage: Stage, first: str, second: str, pause: str) -> None:
    """Take two locks. If the second is taken, release the first and try again."""
    while stage.may_try():
        if not await stage.board.ask(f"take {first}"):
            continue
        await wait(stage, pause)
        has_both = await stage.board.ask(f"take {second}")
        await wait(stage, pause)
        await stage.board.ask(f"release {first}")
        if has_both:
            await stage.board.ask(f"release {second}")
            return
        await wait(stage, pause)


@dataclass(frozen=True)
class Polling:
    """Pollers wait for a flag, which a setter sets after its waits, or forgets to set."""

    pollers: tuple[str, ...]
    waits: tuple[str, ...]
    setter_position: int
    should_end: bool = True

    async def play(self, stage: Stage) -> None:
        parties = [POLLERS[name] for name in self.pollers]
        parties.insert(self.setter_position, self._set)
        await asyncio.gather(*(party(stage) for party in parties))

    async def _set(self, stage: Stage) -> None:
        for kind in self.waits:
            await wait(stage, kind)
        if self.should_end:
            stage.is_set = await stage.board.ask("set")


@dataclass(frozen=True)
class Retrying:
    """Two tasks take two locks in opposite orders."""

    pause: str
    should_end: bool

    async def play(self, stage: Stage) -> None:
        await asyncio.gather(
            take_both(stage, "a", "b", self.pause), take_both(stage, "b", "a", self.pause)
        )


def generated(seed: int) -> Polling:
    random = Random(seed)
    pollers = random.choices(list(POLLERS), k=random.randint(1, 3))
    waits = random.choices(WAITS, k=random.randint(0, 3))
    position = random.randint(0, len(pollers))
    return Polling(tuple(pollers), tuple(waits), position, should_end=random.random() < 0.85)


# ------------------------------------------------------------ the comparison


async def ends(case: Polling | Retrying, system: ActorSystem, max_attempts: float) -> bool:
    stage = Stage(system, await system.spawn(Board), max_attempts)
    await case.play(stage)
    return stage.attempts_left > 0


async def ends_live(case: Polling | Retrying) -> bool:
    async with ActorSystem() as system:
        return await ends(case, system, 10_000_000 if case.should_end else 20)


async def simulated(case: Polling | Retrying, sim: Simulation) -> None:
    await ends(case, sim.system, float("inf"))


def compare(case: Polling | Retrying) -> None:
    has_ended = asyncio.run(ends_live(case))
    assert has_ended == case.should_end, case
    scenario = partial(simulated, case)
    searches: list[dict[str, Any]] = [
        {"strategy": "deviations"},
        {"strategy": "portfolio", "order": "asyncio", "max_delay": 0},
    ]
    for options in searches:
        failure = explore(scenario, 3, SEED, max_steps=MAX_STEPS, **options).failure
        if has_ended:
            assert failure is None, (case, options)
        else:
            assert failure is not None, (case, options)
            assert isinstance(failure.error, Livelock), (case, options)
    if has_ended:
        assert simulate(scenario, SEED, max_steps=MAX_STEPS).error is None, case


@pytest.mark.search
@pytest.mark.parametrize("number", range(scaled(8)))
def test_generated_pollers_are_a_livelock_only_if_they_never_end_live(number: int) -> None:
    compare(generated(SEED + number))


@pytest.mark.search
@pytest.mark.parametrize("poller", POLLERS)
def test_each_kind_of_poller_lets_all_kinds_of_waits_end(poller: str) -> None:
    compare(Polling((poller, poller), WAITS, setter_position=2))


@pytest.mark.search
@pytest.mark.parametrize(
    "case", [Retrying("ask", should_end=True), Retrying("yield", should_end=False)], ids=repr
)
def test_retries_are_a_livelock_only_if_they_stay_in_lockstep_live(case: Retrying) -> None:
    compare(case)
