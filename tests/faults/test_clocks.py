"""An actor with a wrong clock has one time of its own: what it reads agrees with its timers."""

import asyncio
import datetime as dt
import time
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from effactor import (
    Actor,
    ActorRef,
    AfterIdle,
    Do,
    Message,
    free_ask,
    free_now,
    free_sleep,
    handler,
    program,
)
from effactor.errors import AskTimeout
from effactor.faults import Faults
from effactor.faults import clock as wrong_clock
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.simulation.world.actor_clocks import LocalClock

DRIFTS = (0.5, -0.5, 0.1, 3.0)


@dataclass(frozen=True)
class Sleep(Message[tuple[float, ...]]):
    """Sleep, and answer how long that was by each clock."""

    seconds: float


@dataclass(frozen=True)
class Watch(Message[float]):
    """Answer what the monotonic clock shows."""


@dataclass(frozen=True)
class Tick(Message[None]):
    """Comes each second."""


def read() -> tuple[float, ...]:
    return (
        time.time(),
        time.monotonic(),
        time.perf_counter(),
        time.monotonic_ns() / 1e9,
        asyncio.get_running_loop().time(),
        dt.datetime.now(dt.UTC).timestamp(),
    )


class Sleeper(Actor[Sleep | Watch | Tick]):
    """Lives by its own clock."""

    def __init__(self) -> None:
        super().__init__()
        self.ticks: list[float] = []

    @handler
    async def sleep(self, message: Sleep) -> tuple[float, ...]:
        before = read()
        await asyncio.sleep(message.seconds)
        return tuple(b - a for a, b in zip(before, read(), strict=True))

    @handler
    def watch(self, message: Watch) -> float:
        self.context.every(1.0, Tick())
        return time.monotonic()

    @handler
    def tick(self, message: Tick) -> None:
        self.ticks.append(time.monotonic())


def elapsed(sim: Simulation) -> float:
    del sim
    return time.monotonic()


@pytest.mark.parametrize("drift", DRIFTS)
def test_all_clocks_of_an_actor_agree_with_its_timers(drift: float) -> None:
    def scenario(sim: Simulation) -> tuple[tuple[float, ...], float]:
        sleeper = sim.spawn(Sleeper, "sleeper")
        sim.advance(7.0)
        sim.skew(sleeper, 100.0, drift=drift)
        begun = elapsed(sim)
        return sim.run(free_ask(sleeper, Sleep(10.0))), elapsed(sim) - begun

    value = simulate(scenario).value
    assert value is not None
    assert value[0] == pytest.approx((10.0,) * 6)
    assert value[1] == pytest.approx(10 * (1 + drift))


def test_a_clock_that_goes_wrong_while_its_actor_sleeps_wakes_it_by_its_own_time() -> None:
    def scenario(sim: Simulation) -> tuple[tuple[float, ...], float]:
        sleeper = sim.spawn(Sleeper, "sleeper")

        @program
        def skews() -> Do[tuple[float, ...]]:
            yield from free_sleep(4.0)
            sim.skew(sleeper, drift=0.5)
            return ()

        slept, _ = sim.run_all([free_ask(sleeper, Sleep(10.0)), skews()])
        return slept, elapsed(sim)

    value = simulate(scenario).value
    assert value is not None
    assert value[0][1:5] == pytest.approx((10.0,) * 4)
    assert value[1] == pytest.approx(4 + 6 * 1.5)


def test_free_now_and_free_sleep_agree_too() -> None:
    class Watchmaker(Actor[Watch]):
        @handler
        @program
        def watch(self, message: Watch) -> Do[float]:
            begin = yield from free_now()
            yield from free_sleep(2.0)
            return ((yield from free_now()) - begin).total_seconds()

    def scenario(sim: Simulation) -> tuple[float, float]:
        ref = sim.spawn(Watchmaker, "watchmaker")
        sim.skew(ref, drift=0.5)
        return sim.run(free_ask(ref, Watch())), elapsed(sim)

    assert simulate(scenario).value == (2.0, 3.0)


def test_an_actor_that_reads_its_slow_clock_sees_less_time() -> None:
    def scenario(sim: Simulation) -> list[float]:
        sleeper = sim.spawn(Sleeper, "sleeper")
        read = [sim.run(free_ask(sleeper, Watch()))]
        for _ in range(2):
            sim.advance(15.0)
            read.append(sim.run(free_ask(sleeper, Watch())))
        return read

    # After the healing the clock is right, and it does not jump.
    plan = wrong_clock("/sleeper", drift=0.5, at=0)
    faults = Faults(0, plan=plan, heal=["/sleeper"], heal_after=15)
    assert simulate(scenario, faults=faults).value == [0.0, 10.0, 25.0]


@pytest.mark.parametrize("drift", DRIFTS)
def test_what_comes_each_second_does_so_by_the_clock_of_its_actor(drift: float) -> None:
    def scenario(sim: Simulation) -> tuple[list[float], float]:
        sleeper = sim.spawn(Sleeper, "sleeper")
        sim.skew(sleeper, drift=drift)
        sim.run(free_ask(sleeper, Watch()))
        begun = elapsed(sim)
        while len(sim.actor(sleeper).ticks) < 5:
            sim.advance(0.125)
        return sim.actor(sleeper).ticks, elapsed(sim) - begun

    value = simulate(scenario).value
    assert value is not None
    assert value[0] == pytest.approx([1, 2, 3, 4, 5])
    assert value[1] == pytest.approx(5 * (1 + drift), abs=0.125)


@pytest.mark.parametrize("drift", DRIFTS)
def test_an_idle_actor_stops_by_its_own_clock(drift: float) -> None:
    class Idle(Sleeper):
        def stop_policy(self) -> Any:
            return AfterIdle(10.0)

    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Idle, "idle")
        sim.skew(ref, drift=drift)
        sim.run(free_ask(ref, Sleep(4.0)))
        sim.advance(9.9 * (1 + drift))
        assert ref.is_alive
        sim.advance(0.2 * (1 + drift))
        assert not ref.is_alive

    assert simulate(scenario).error is None


@dataclass(frozen=True)
class Pass(Message[float]):
    """Ask somebody else, who answers too late; say how long that took."""


class Silent(Actor[Watch]):
    """Answers too late."""

    @handler
    async def watch(self, message: Watch) -> float:
        await asyncio.sleep(10_000)
        return 0.0


class Front(Actor[Pass]):
    """Gives up when whoever asks it gives up."""

    def __init__(self, behind: ActorRef[Watch]) -> None:
        super().__init__()
        self.behind = behind

    @handler
    async def pass_on(self, message: Pass) -> float:
        begun = time.monotonic()
        envelope = self.context.message
        assert envelope.deadline is not None
        try:
            await self.behind.ask(Watch(), timeout=envelope.deadline - envelope.sent_at)
        except AskTimeout:
            self.waited = time.monotonic() - begun
        return self.waited


@pytest.mark.parametrize("drift", DRIFTS)
def test_a_timeout_that_is_passed_on_counts_by_the_clock_of_who_has_it(drift: float) -> None:
    """Clocks that show different times do not make a deadline come too early or never."""

    def scenario(sim: Simulation) -> float:
        behind = sim.spawn(Silent, "behind")
        front = sim.spawn(lambda: Front(behind), "front")
        sim.skew(front, drift=drift)
        sim.advance(1000.0)
        begun = elapsed(sim)
        sim.run(free_ask(front, Pass(), timeout=8.0).exit())
        sim.settle(within=100.0)
        assert sim.actor(front).waited == pytest.approx(8 / (1 + drift), abs=0.01)
        return elapsed(sim) - begun

    run = simulate(scenario)
    assert run.error is None


@pytest.mark.search
def test_no_fault_of_a_clock_makes_an_actor_wake_too_early_by_itself() -> None:
    def scenario(sim: Simulation) -> None:
        slept = sim.run(free_ask(sim.spawn(Sleeper, "sleeper"), Sleep(10.0)))
        assert min(slept[1:5]) >= 10 - 1e-6, slept

    verdict = explore(scenario, 200, faults=Faults(2, clock=True), max_delay=0)
    assert verdict.ok, verdict


@given(
    st.lists(st.tuples(st.integers(0, 10**15), st.floats(-0.99, 10.0)), max_size=4),
    st.integers(0, 10**15),
    st.integers(0, 10**15),
)
def test_a_clock_shows_a_time_when_it_says_and_not_before(
    changes: list[tuple[int, float]], later: int, wait: int
) -> None:
    clock = LocalClock()
    now = 0
    shown = 0
    for passed, drift in changes:
        now += passed
        assert clock.reading_at(now) >= shown
        shown = clock.reading_at(now)
        clock.set(now, 0, drift)
        assert clock.reading_at(now) == shown
        assert clock.reading_at(now) + clock.ahead == now
    now += later
    time = clock.reading_at(now) + wait
    when = clock.when(time)
    assert clock.reading_at(when) >= time
    assert when <= now or clock.reading_at(when - 1) < time
