"""The main strategy lets each wait time out, and lets the timers of actors fire during a pause."""

import asyncio
import math
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from itertools import product
from typing import Any

import pytest
from simulation.test_pausing import logs_of, missing_pauses, pausing, tasks_that

from effactor import Actor, ActorRef, AfterIdle, Do, StopPolicy, free_ask, program
from effactor.errors import AskTimeout, Timeout
from effactor.interpreters import Simulation
from effactor_interpreters.simulation.strategies.reachable_timers import ReachableTimers

pytestmark = pytest.mark.search

NAMES = "abcdefgh"
STEPS = 6
EACH_WAIT = set(product(NAMES, range(STEPS)))


class Clerk(Actor[float]):
    """Works for as many seconds as the message says."""

    async def on_receive(self, seconds: float) -> None:
        if seconds:
            await asyncio.sleep(seconds)


class BusyClerk(Clerk):
    """Has a heartbeat that comes before each timeout."""

    def on_started(self) -> None:
        self.context.every(0.1, 0)


async def ask(sim: Simulation, clerk: ActorRef[float]) -> None:
    await clerk.ask(0, timeout=0.6)


async def ask_in_a_program(sim: Simulation, clerk: ActorRef[float]) -> None:
    await sim.system.run_free(free_ask(clerk, 0, timeout=0.6))


async def program_with_a_timeout(sim: Simulation, clerk: ActorRef[float]) -> None:
    await sim.system.run_free(free_ask(clerk, 0).timeout(0.6))


async def sleep_with_a_timeout(sim: Simulation, clerk: ActorRef[float]) -> None:
    async with asyncio.timeout(0.6):
        await asyncio.sleep(0.001)


async def work_and_delay_together(sim: Simulation, clerk: ActorRef[float]) -> None:
    async with asyncio.timeout(1.3):
        await asyncio.sleep(0.5)


def timeouts_by_run(
    step: Callable[[Simulation, ActorRef[float]], Awaitable[None]],
    runs: int,
    clerk: type[Clerk] = Clerk,
    **conditions: Any,
) -> list[set[tuple[str, int]]]:
    """Return, for each run, the workflows that have timed out, each with the number of its step."""
    timeouts: list[set[tuple[str, int]]] = []

    async def test(sim: Simulation) -> None:
        timeouts.append(set())
        ref = await sim.system.spawn(clerk)

        async def work(name: str) -> None:
            for number in range(STEPS):
                try:
                    await step(sim, ref)
                except AskTimeout, Timeout, TimeoutError:
                    timeouts[-1].add((name, number))

        await asyncio.gather(*map(work, NAMES))

    pausing(test, runs, **conditions)
    return timeouts


@pytest.mark.parametrize(
    "step",
    [ask, ask_in_a_program, program_with_a_timeout, sleep_with_a_timeout, work_and_delay_together],
)
def test_each_wait_times_out_in_two_runs_for_each_step(step: Any) -> None:
    assert set().union(*timeouts_by_run(step, 1 + 2 * STEPS)) == EACH_WAIT


def test_a_heartbeat_hides_no_timeout() -> None:
    assert set().union(*timeouts_by_run(ask, 1 + 2 * STEPS, BusyClerk)) == EACH_WAIT


def test_a_heartbeat_does_not_beat_for_ever_without_a_limit_on_the_delay() -> None:
    async def timed_ask(sim: Simulation, clerk: ActorRef[float]) -> None:
        assert asyncio.get_running_loop().time() < 60
        await ask(sim, clerk)

    assert set().union(*timeouts_by_run(timed_ask, 20, BusyClerk, max_delay=math.inf)) == EACH_WAIT


def test_no_timeout_fires_beyond_max_delay() -> None:
    assert set().union(*timeouts_by_run(ask, 30, max_delay=0.5)) == set()


def test_the_runs_that_look_for_races_fire_no_timeout() -> None:
    timeouts = timeouts_by_run(ask, 6)
    assert [bool(each) for each in timeouts] == [False, False, True, False, True, False]


def test_a_wait_times_out_although_an_earlier_pause_uses_up_the_delay() -> None:
    timed_out: set[float] = set()

    async def test(sim: Simulation) -> None:
        clerk = await sim.system.spawn(Clerk)

        async def work(begins: float) -> None:
            await asyncio.sleep(begins)
            try:
                await clerk.ask(0, timeout=0.9)
            except AskTimeout:
                timed_out.add(begins)

        await asyncio.gather(*map(work, (0, 5, 10)))

    pausing(test, 10)
    assert timed_out == {0, 5, 10}


def test_the_first_timeouts_are_in_different_code() -> None:
    """The last ask of a long loop must not wait until all earlier asks have had their turn."""
    timed_out: Counter[str] = Counter()

    async def test(sim: Simulation) -> None:
        clerk = await sim.system.spawn(Clerk)
        for _ in range(30):
            try:
                await clerk.ask(0, timeout=0.6)
            except AskTimeout:
                timed_out["loop"] += 1
        try:
            await clerk.ask(0, timeout=0.6)
        except AskTimeout:
            timed_out["last"] += 1

    pausing(test, 5)
    assert timed_out == {"loop": 1, "last": 1}


def test_a_retry_is_no_further_wait_to_try() -> None:
    attempts: list[Counter[int]] = []

    def test(sim: Simulation) -> None:
        attempts.append(Counter())

        class Counting(Actor[int]):
            def on_receive(self, number: int) -> None:
                attempts[-1][number] += 1

        ref = sim.spawn(Counting)

        @program
        def work() -> Do[None, Any]:
            for number in range(STEPS):
                yield from free_ask(ref, number, timeout=0.6).retry(3)

        sim.run(work())

    pausing(test, 1 + 2 * STEPS)
    retried = [number for run in attempts for number, count in run.items() if count > 1]
    assert retried[:STEPS] == list(range(STEPS))


def test_the_waits_that_only_follow_a_timeout_take_no_runs_from_the_search(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    planned: list[object] = []
    next_to_expire = ReachableTimers.next_to_expire

    def recording(timers: ReachableTimers) -> object:
        planned.append(next_to_expire(timers))
        return planned[-1]

    async def test(sim: Simulation) -> None:
        clerk = await sim.system.spawn(Clerk)
        try:
            await clerk.ask(0, timeout=0.3)
        except AskTimeout:
            with suppress(AskTimeout):
                await clerk.ask(0, timeout=0.3)

    monkeypatch.setattr(ReachableTimers, "next_to_expire", recording)
    pausing(test, 5)
    assert len(planned) == 1


# ---------------------------------------------------------------- the timers of actors


class Lease(Actor[str]):
    """Grants itself to one holder, until a timer takes it back. Replies with the holder."""

    holder = ""

    def on_receive(self, message: str) -> str:
        if message == "expire":
            self.holder = ""
        elif message != "look" and not self.holder:
            self.holder = message
            self.on_granted()
        return self.holder

    def on_granted(self) -> None:
        self.context.schedule_once(0.4, "expire")


class SweptLease(Lease):
    """A heartbeat takes it back, at its fourth beat."""

    age = 0

    def on_started(self) -> None:
        self.context.every(0.1, "sweep")

    def on_granted(self) -> None:
        self.age = 0

    def on_receive(self, message: str) -> str:
        if message != "sweep":
            return super().on_receive(message)
        self.age += 1
        return super().on_receive("expire" if self.age == 4 else "look")


def holders_seen(lease: type[Lease], rival_begins: float, runs: int) -> set[str]:
    """Return whom a holder has found in its place, among bystanders with many steps."""
    seen: set[str] = set()

    async def test(sim: Simulation) -> None:
        ref = await sim.system.spawn(lease)
        clerk = await sim.system.spawn(Clerk)

        async def idle_talk() -> None:
            for _ in range(STEPS):
                await clerk.ask(0)

        async def holder() -> None:
            await idle_talk()
            if await ref.ask("holder") == "holder":
                seen.add(await ref.ask("look"))

        async def rival() -> None:
            await asyncio.sleep(rival_begins)
            await idle_talk()
            await ref.ask("rival")

        await asyncio.gather(idle_talk(), holder(), idle_talk(), rival(), idle_talk())

    pausing(test, runs)
    return seen


@pytest.mark.parametrize("lease", [Lease, SweptLease])
@pytest.mark.parametrize("rival_begins", [0, 0.5])
def test_a_rival_comes_after_a_timer_within_one_pause(lease: Any, rival_begins: float) -> None:
    assert "rival" in holders_seen(lease, rival_begins, 60)


def test_a_timer_of_an_actor_does_not_end_a_pause_that_waits_for_a_sleep() -> None:
    logs: list[list[str]] = []

    async def test(sim: Simulation) -> None:
        logs.append([])
        clerk = await sim.system.spawn(BusyClerk)

        async def quick() -> None:
            await clerk.ask(0)
            logs[-1].append("quick")

        async def sleepy() -> None:
            await asyncio.sleep(0.35)
            logs[-1].append("sleepy")

        await asyncio.gather(quick(), sleepy())

    pausing(test, 3)  # before the first run that lets time pass on purpose
    assert ["sleepy", "quick"] in logs


def test_the_work_of_an_idle_actor_that_stops_can_be_early_or_late() -> None:
    logs: list[list[str]] = []

    class Sleeper(Clerk):
        def stop_policy(self) -> StopPolicy:
            return AfterIdle(0.3)

        async def on_stopped(self) -> None:
            logs[-1].append("stops")
            await asyncio.sleep(0.01)
            logs[-1].append("saved")

    async def test(sim: Simulation) -> None:
        logs.append([])
        await sim.system.spawn(Sleeper)
        clerk = await sim.system.spawn(Clerk)

        async def work(name: str) -> None:
            await clerk.ask(0)
            logs[-1].append(name)

        await asyncio.gather(*map(work, NAMES))

    pausing(test, 40)
    of_a = {tuple(each for each in log if each in {"a", "stops", "saved"}) for log in logs}
    assert of_a == {("a", "stops", "saved"), ("stops", "a", "saved"), ("stops", "saved", "a")}


def test_workflows_still_run_one_by_one_after_a_timeout_has_used_up_the_delay() -> None:
    async def run_all(sim: Simulation, log: list[str]) -> None:
        async def step(name: str) -> None:
            with suppress(TimeoutError):
                async with asyncio.timeout(0.6):
                    await asyncio.sleep(0.001)
            log.append(name)

        await tasks_that(step)

    assert missing_pauses(logs_of(run_all, 40)) == []
