"""A verdict claims all schedules only if no delay of another length could change a run."""

import asyncio
import logging
import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, Final, override

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    OneForOneStrategy,
    Program,
    SendOptions,
    free_ask,
    free_call,
    free_now,
    free_sleep,
    gather,
    pure,
)
from effactor.actors import AfterIdle
from effactor.coordination import Limit
from effactor.interpreters import Simulation, Verdict, explore
from effactor_interpreters.simulation.events.not_tried import BETWEEN_TIMERS, SEEN_ON_THE_CLOCK
from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop

pytestmark = pytest.mark.search

AnyProgram = Program[Any, Any]


class Echo(Actor[object]):
    @override
    def on_receive(self, message: object) -> object:
        if message == "crash":
            raise ValueError(message)
        return message


def searched(
    scenario: Callable[..., object], strategy: Any = "exhaustive", **options: Any
) -> Verdict:
    verdict = explore(scenario, 3000, strategy=strategy, **options)
    assert verdict.ok, verdict
    return verdict


def assert_line(verdict: Verdict, line: str | None) -> None:
    """Check that the verdict has this line `not tried`, or has the claim if *line* is None."""
    assert verdict.left_out == (() if line is None else (line,))
    assert verdict._is_complete_within_reach is (line is None)
    has_claim = line is None and not verdict.out_of_reach
    assert verdict.exhausted is has_claim
    assert ("all schedules" in str(verdict)) is has_claim


def with_echo(make: Callable[[ActorRef[object]], AnyProgram]) -> Callable[[Simulation], None]:
    def scenario(sim: Simulation) -> None:
        sim.run(make(sim.spawn(Echo)))

    return scenario


def backoff(echo: ActorRef[object], seconds: float) -> AnyProgram:
    return free_ask(echo, "how long?").then(free_sleep(seconds))


def work(seconds: float) -> AnyProgram:
    return free_call(asyncio.sleep, seconds)


TIMERS: Final[dict[str, tuple[Callable[[ActorRef[object]], AnyProgram], str | None]]] = {
    "a backoff before another timer": (
        lambda echo: gather([backoff(echo, 0.3), free_sleep(0.4)]),
        BETWEEN_TIMERS,
    ),
    "a backoff just within reach of another timer": (
        lambda echo: gather([backoff(echo, 0.5), free_sleep(1.5)]),
        BETWEEN_TIMERS,
    ),
    "a backoff just out of reach of another timer": (
        lambda echo: gather([backoff(echo, 0.5), free_sleep(1.501)]),
        None,
    ),
    "a backoff after the other timer": (
        lambda echo: gather([backoff(echo, 0.5), free_sleep(0.4)]),
        None,
    ),
    "the second sleep after a reply": (
        lambda echo: gather([backoff(echo, 2).then(free_sleep(3)), free_sleep(5.5)]),
        BETWEEN_TIMERS,
    ),
    "a timer that is set much later, but that no delay moves": (
        lambda echo: gather([backoff(echo, 5), free_sleep(3).then(free_sleep(2.5))]),
        BETWEEN_TIMERS,
    ),
    "a backoff after a sleep that can be late": (
        lambda _: gather([work(2).then(free_sleep(3)), free_sleep(5.5)]),
        BETWEEN_TIMERS,
    ),
    "a sleep that can be late by itself": (
        lambda echo: gather([free_ask(echo, 1).then(work(0.3)), free_sleep(0.4)]),
        None,
    ),
    "two sleeps that one delay would move, and whose own delays exceed max_delay": (
        lambda echo: gather(
            [free_ask(echo, 1).then(gather([work(2), work(5)])), free_sleep(2.6), free_sleep(5.6)]
        ),
        BETWEEN_TIMERS,
    ),
    "a single timer": (lambda echo: backoff(echo, 0.3), None),
    "backoffs one after the other": (
        lambda echo: backoff(echo, 0.3).then(backoff(echo, 0.4)),
        None,
    ),
    "timers that the same reply moves": (
        lambda echo: free_ask(echo, 1).then(gather([free_sleep(0.3), free_sleep(0.4)])),
        None,
    ),
    "timers that are set before anything can be late": (
        lambda echo: gather([free_ask(echo, 1), free_sleep(0.4), free_sleep(0.3)]),
        None,
    ),
    "asks with far timeouts": (
        lambda echo: gather(
            [
                free_ask(echo, 1, timeout=5).then(free_ask(echo, 2, timeout=5)),
                free_ask(echo, 3, timeout=5.5),
            ]
        ),
        None,
    ),
}


@pytest.mark.parametrize("name", TIMERS)
def test_the_claim_is_withheld_if_a_delay_could_move_a_timer_past_another(name: str) -> None:
    make, line = TIMERS[name]
    assert_line(searched(with_echo(make), order="asyncio"), line)


@pytest.mark.parametrize("strategy", ["portfolio", "deviations"])
def test_no_strategy_states_a_bound_on_deviations_then(strategy: str) -> None:
    make, _ = TIMERS["a backoff before another timer"]
    verdict = searched(with_echo(make), strategy=strategy)
    assert verdict.bound is None
    assert f"\n  not tried: {BETWEEN_TIMERS}\n" in str(verdict)


def test_without_delays_the_claim_stays() -> None:
    scenario = with_echo(lambda echo: gather([backoff(echo, 0.3).then(free_now()), free_sleep(1)]))
    assert_line(searched(scenario, max_delay=0), None)


def test_programs_that_begin_together_set_their_first_timers_together() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run_all([free_ask(sim.spawn(Echo), 1), free_sleep(0.4), free_sleep(0.3)])

    assert_line(searched(scenario), None)


def test_a_simulated_server_can_be_late_too() -> None:
    async def scenario() -> None:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, SimulatedLoop)
        await loop.wait_for_server()
        loop.time()

    assert_line(searched(scenario), SEEN_ON_THE_CLOCK)


def test_a_delay_within_sim_advance_does_not_move_its_end() -> None:
    class Reminder(Actor[float | None]):
        @override
        def on_receive(self, message: float | None) -> None:
            if message is not None:
                self.context.schedule_once(message, None)

    def scenario(sim: Simulation) -> None:
        sim.spawn(Reminder).tell_nowait(5)
        sim.advance(3)
        sim.run(free_sleep(2.5))

    assert_line(searched(scenario), BETWEEN_TIMERS)


@pytest.mark.parametrize(("other_timer", "line"), [(5.5, BETWEEN_TIMERS), (7, None)])
def test_a_late_message_moves_an_idle_timer(other_timer: float, line: str | None) -> None:
    class Idle(Echo):
        @override
        def stop_policy(self) -> AfterIdle:
            return AfterIdle(5)

    def scenario(sim: Simulation) -> None:
        sim.run(gather([free_ask(sim.spawn(Idle), 1), free_sleep(other_timer)]))

    assert_line(searched(scenario), line)


# ---------------------------------------------------------------- readings of the clock

READINGS: Final[dict[str, AnyProgram]] = {
    "free_now": free_now(),
    "loop.time": free_call(lambda: asyncio.get_running_loop().time()),
    "time.monotonic": free_call(lambda: time.monotonic()),  # noqa: PLW0108 - patched in a run
    "time.time_ns": free_call(lambda: time.time_ns()),  # noqa: PLW0108
    "datetime.now": free_call(lambda: datetime.now(UTC)),
    "a timeout's deadline": free_call(lambda: asyncio.timeout(60).when()),
    "a handle's deadline": free_call(lambda: asyncio.get_running_loop().call_later(0, int).when()),
    "a rate limit": Limit("calls", 1, per=1).with_permit(pure(None)),
}


@pytest.mark.parametrize("name", READINGS)
def test_the_claim_is_withheld_if_code_reads_the_clock_after_a_reply(name: str) -> None:
    scenario = with_echo(lambda echo: free_ask(echo, 1).then(READINGS[name]))
    assert_line(searched(scenario), SEEN_ON_THE_CLOCK)


@pytest.mark.parametrize("name", READINGS)
def test_a_reading_that_no_delay_can_change_keeps_the_claim(name: str) -> None:
    scenario = with_echo(lambda echo: free_sleep(1).then(READINGS[name]).then(free_ask(echo, 1)))
    assert_line(searched(scenario), None)


def test_logging_and_timeouts_of_asyncio_keep_the_claim() -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.spawn(Echo).ask(1)
        logging.makeLogRecord({})
        asyncio.get_running_loop().call_later(20, int)
        async with asyncio.timeout(10):
            await asyncio.sleep(0.1)

    assert_line(searched(scenario), None)


def test_a_deadline_from_an_earlier_reading_counts_as_a_reading() -> None:
    async def scenario(sim: Simulation) -> None:
        deadline = asyncio.get_running_loop().time() + 5
        await sim.spawn(Echo).ask(1)
        async with asyncio.timeout_at(deadline):
            await sim.system.run_free(free_sleep(4.5))

    assert_line(searched(scenario), SEEN_ON_THE_CLOCK)


@pytest.mark.parametrize(("seconds", "line"), [(0.5, SEEN_ON_THE_CLOCK), (60, None)])
def test_a_time_to_live_counts_if_a_delay_reaches_it(seconds: float, line: str | None) -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.spawn(Echo).tell(1, options=SendOptions(time_to_live=seconds))

    assert_line(searched(scenario), line)


@pytest.mark.parametrize(("seconds", "line"), [(0.5, SEEN_ON_THE_CLOCK), (60, None)])
def test_a_window_of_restarts_counts_if_a_delay_reaches_it(
    seconds: float, line: str | None
) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(ValueError)
        strategy = OneForOneStrategy(max_restarts=1, within_seconds=seconds)
        async with ActorSystem("shop", strategy=strategy) as system:
            echo = await system.spawn(Echo)
            for _ in range(2):
                await system.run_free(free_ask(echo, "crash").exit())

    assert_line(searched(scenario, order="asyncio"), line)
