"""Where the simulator differs from production: each claim of the page that says so."""

import asyncio
import math
import time
from collections.abc import Callable
from typing import Any

import pytest
import worlds
from common import Put

from effactor import (
    Actor,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    gather,
    handler,
    program,
    pure,
)
from effactor.errors import AskTimeout, Livelock
from effactor.events import SystemEvent
from effactor.interpreters import Simulation, explore, simulate


class Slow(Actor[Put]):
    """Computes for long: half a second for each message, on every clock of the machine."""

    @handler
    def put(self, message: Put) -> None:
        for _ in range(1000):
            sum(range(100))


def hasty(sim: Simulation) -> None:
    slow = sim.spawn(Slow, "slow")
    sim.run(free_ask(slow, Put(1), timeout=1e-6))


@pytest.mark.search
def test_slow_code_meets_no_timeout_without_a_delay() -> None:
    assert explore(hasty, max_delay=0).ok
    failure = explore(hasty, max_delay=math.inf).failure
    assert failure is not None
    assert isinstance(failure.error, AskTimeout)


def test_a_step_takes_no_time_but_that_of_its_sleeps() -> None:
    def scenario(sim: Simulation) -> tuple[float, float]:
        began = time.monotonic()
        sim.run(free_ask(sim.spawn(Slow), Put(1)))
        meanwhile = time.monotonic()
        time.sleep(3)
        return meanwhile - began, time.monotonic() - meanwhile

    assert simulate(scenario).value == (0.0, 3.0)


class Log(Actor[Put]):
    def __init__(self) -> None:
        self.got: list[int] = []

    @handler
    def put(self, message: Put) -> None:
        self.got.append(message.n)


def compute() -> None:
    """Take 0.6 s of the loop's time; the loop of these tests can skip them."""
    loop: Any = asyncio.get_running_loop()
    loop._now += 0.6


async def slow_code_between_timers(system: ActorSystem) -> tuple[int, ...]:
    actor = Log()
    log = await system.spawn(lambda: actor, "log")

    @program
    def waiting() -> Do[None]:
        yield from free_sleep(1.0)
        yield from free_tell(log, Put(1))

    @program
    def busy() -> Do[None]:
        yield from free_call(compute)
        yield from free_sleep(0.5)  # until 1.1 live, and 0.5 where computing takes no time
        yield from free_tell(log, Put(2))

    await system.run_free(gather([waiting(), busy()]))
    await log.ask(Put(3))
    return tuple(actor.got)


def test_slow_code_that_changes_the_order_of_timers_is_not_simulated_unless_it_sleeps() -> None:
    def results(answer: Callable[[], None]) -> set[tuple[int, ...]]:
        found: set[tuple[int, ...]] = set()

        async def scenario(sim: Simulation) -> None:
            sim.answer(compute, answer)
            found.add(await slow_code_between_timers(sim.system))

        assert explore(scenario, strategy="exhaustive", max_delay=0).exhausted
        return found

    assert worlds.Live().run(slow_code_between_timers) == (1, 2, 3)
    assert results(lambda: None) == {(2, 1, 3)}
    assert (1, 2, 3) in results(lambda: time.sleep(0.6))


def test_two_timers_fire_in_the_order_of_their_deadlines_in_every_schedule() -> None:
    orders: set[tuple[int, ...]] = set()

    def scenario(sim: Simulation) -> None:
        fired: list[int] = []

        @program
        def timer(n: int) -> Do[None]:
            yield from free_sleep(n)
            fired.append(n)

        sim.run_all([timer(2), timer(1)])
        orders.add(tuple(fired))

    assert explore(scenario, strategy="exhaustive", max_delay=2).exhausted
    # In the other order the first had not begun yet: then its time is later.
    assert orders == {(1, 2), (2, 1)}

    orders.clear()

    def at_once(sim: Simulation) -> None:
        fired: list[int] = []

        async def both() -> None:
            async def timer(n: int) -> None:
                await asyncio.sleep(n)
                fired.append(n)

            await asyncio.gather(timer(2), timer(1))

        sim.run(free_call(both))
        orders.add(tuple(fired))

    assert explore(at_once, strategy="exhaustive", max_delay=0).ok
    assert orders == {(1, 2)}


@pytest.mark.parametrize("listening", [False, True])
def test_telling_a_stopped_actor_is_an_event_where_somebody_listens(listening: bool) -> None:
    def scenario(sim: Simulation) -> int:
        heard: list[SystemEvent] = []
        log = sim.spawn(Log, "log")
        if listening:
            sim.system.events.subscribe(heard.append)
        sim.run(log.free_stop())
        sim.settle()
        sim.run(free_tell(log, Put(1)))
        sim.settle()
        return len(sim.system.dead_letters.copy())

    run = simulate(scenario)
    assert run.value == 1
    tells = [record for record in run.trace if record.kind == "tell"]
    assert len(tells) == listening


@pytest.mark.search
def test_an_unanswered_call_is_made_in_each_schedule() -> None:
    calls: list[None] = []

    def called() -> None:
        calls.append(None)

    assert explore(lambda sim: sim.run_all([free_call(called)] * 2), 6).ok
    first = len(calls)
    assert first >= 2
    calls.clear()

    def answered(sim: Simulation) -> None:
        sim.answer(called, None)
        sim.run_all([free_call(called)] * 2)

    assert explore(answered, 6).ok
    assert not calls


@pytest.mark.search
def test_a_program_that_never_waits_is_a_livelock_within_its_step() -> None:
    done: list[int] = []

    @program
    def endless() -> Do[None]:
        while True:
            done.append((yield from pure(1)))

    error = simulate(endless()).error
    assert isinstance(error, Livelock)
    assert "endless" in str(error)
    assert len(done) < 1_000_000
