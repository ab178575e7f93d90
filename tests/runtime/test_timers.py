"""Messages that are told later, in every world."""

import asyncio
import math
import pickle
from dataclasses import dataclass
from typing import Any

import pytest
from common import Tick, log
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Program,
    free_self,
    free_sleep,
    free_tell,
    handler,
    program,
)
from effactor.actors import Timer, schedule_once
from effactor.actors._timers import CancelTimer, ScheduleOnce
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.simulation.events.not_tried import SEEN_ON_THE_CLOCK, UNFINISHED_HOOK


@dataclass(frozen=True)
class Act(Message[Any]):
    what: str
    arg: Any = None


class Clock(Actor[Tick | Act]):
    """Logs when it hears a tick, in whole seconds."""

    def on_stopped(self) -> Any:
        # This is slower than the timers, which have ended by then. The last one never fires.
        return free_sleep(15).then(schedule_once(1, Tick(99), ActorRef.at("/other")))

    @handler
    def tick(self, message: Tick) -> None:
        log.append((message.n, round(asyncio.get_running_loop().time() - START[0])))

    @handler
    def act(self, message: Act) -> Any:
        match message.what:
            case "schedule":
                ref, delay, n = message.arg
                return schedule_once(delay, Tick(n), ref)
            case "schedule me":
                delay, n = message.arg
                return free_self().bind(lambda me: schedule_once(delay, Tick(n), me))
            case "cancel":
                return message.arg.cancel()
            case "crash":
                raise ValueError("boom")
            case _:
                return message.what


START = [0.0]


def run(world: World, body: Any) -> Any:
    async def started(system: ActorSystem) -> Any:
        START[0] = asyncio.get_running_loop().time()
        answer = await body(system)
        if not system_of(system).closing:
            await asyncio.sleep(1000)  # whatever might still fire has fired
        assert len(system_of(system).timers) == 0
        return answer

    return world.run(started)


def test_a_message_is_told_after_its_delay(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")

        @program
        def schedules() -> Do[Any]:
            yield from schedule_once(30, Tick(1), clock)
            yield from schedule_once(0, Tick(0), clock)
            yield from schedule_once(12.0, Tick(2), ActorRef.at("/clock"))
            return "at once", len(log)

        result = await system.run_free(schedules())
        assert len(system_of(system).timers) == 3
        return result

    assert run(world, body) == ("at once", 0)
    assert log == [(0, 0), (2, 12), (1, 30)]


def test_cancel_says_whether_it_was_in_time(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")

        @program
        def cancels() -> Do[Any]:
            early = yield from schedule_once(10, Tick(1), clock)
            late = yield from schedule_once(1, Tick(2), clock)
            yield from free_sleep(5)
            first = yield from early.cancel()
            second = yield from early.cancel()
            third = yield from late.cancel()
            return first, second, third

        return await system.run_free(cancels())

    assert run(world, body) == (True, False, False)
    assert log == [(2, 1)]


def test_another_actor_may_cancel_it(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")
        other = await system.spawn(Clock, "other")
        timer = await clock.ask(Act("schedule", (clock, 10, 1)))
        return await other.ask(Act("cancel", timer))

    assert run(world, body) is True
    assert log == []


def test_it_outlives_the_handler_and_the_run_that_set_it(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")
        timer = await clock.ask(Act("schedule me", (10, 1)))
        other = await system.run_free(schedule_once(20, Tick(2), clock))
        return repr(timer), repr(other)

    assert run(world, body) == (
        "<Timer of Tick(n=1) to /clock after 10 s>",
        "<Timer of Tick(n=2) to /clock after 20 s>",
    )
    assert log == [(1, 10), (2, 20)]


@pytest.mark.parametrize("mode", ["graceful", "after_current", "now"])
def test_the_timers_of_an_actor_end_when_it_stops(world: World, mode: Any) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")
        other = await system.spawn(Clock, "other")
        timer = await clock.ask(Act("schedule", (other, 10, 1)))
        await clock.stop(mode)
        await clock.join()
        return await system.run_free(timer.cancel())

    assert run(world, body) is False
    assert log == []


def test_the_timers_of_an_actor_end_when_it_restarts(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")
        other = await system.spawn(Clock, "other")
        await clock.ask(Act("schedule", (other, 10, 1)))
        await other.ask(Act("schedule", (other, 10, 2)))
        with pytest.raises(ValueError, match="boom"):
            await clock.ask(Act("crash"))
        return await clock.ask(Act("schedule", (clock, 20, 3)))

    run(world, body)
    assert log == [(2, 10), (3, 35)]


def test_the_timers_of_runs_end_with_the_system(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")
        await system.run_free(schedule_once(10, Tick(1), clock))
        await system.shutdown()
        return len(system_of(system).timers)

    assert run(world, body) == 0
    assert log == []


def test_a_message_for_nobody_is_a_dead_letter(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = await system.spawn(Clock, "clock")
        await system.run_free(schedule_once(10, Tick(1), clock))
        await system.run_free(schedule_once(20, Tick(2), ActorRef.at("/nobody")))
        await clock.stop()
        await asyncio.sleep(30)
        return [(d.message, d.target) for d in system.dead_letters]

    assert run(world, body) == [(Tick(1), "/sim/clock"), (Tick(2), "/sim/nobody")]


def test_a_timer_is_equal_to_itself_alone_and_is_not_pickled() -> None:
    ref: ActorRef[Any] = ActorRef.at("/clock")
    one = Timer(5, ref, Tick())
    two = Timer(5, ref, Tick())
    assert one != two
    assert one.cancel() == one.cancel() == CancelTimer(one)
    assert one.cancel() != two.cancel()
    assert schedule_once(5, Tick(), ref) == ScheduleOnce(5, ref, Tick(), None)
    assert pickle.loads(pickle.dumps(schedule_once(5, Tick(), ref))) == ScheduleOnce(
        5, ref, Tick(), None
    )
    with pytest.raises(TypeError, match="cannot be pickled"):
        pickle.dumps(one)


@pytest.mark.parametrize("delay", [None, "5", True, ActorRef.at("/clock")])
def test_a_delay_that_is_no_number_is_refused(delay: Any) -> None:
    with pytest.raises(
        TypeError, match="schedule_once: delay must be a number of seconds or a timedelta, got"
    ):
        _ = schedule_once(delay, Tick(), ActorRef.at("/clock"))


@pytest.mark.parametrize("delay", [float("-inf"), float("nan"), float("inf")])
def test_a_delay_that_is_no_time_is_refused(delay: float) -> None:
    with pytest.raises(ValueError, match="schedule_once: delay must be a finite number"):
        _ = schedule_once(delay, Tick(), ActorRef.at("/clock"))


def test_a_target_that_is_no_ref_is_refused() -> None:
    wrong: Any = "/clock"
    with pytest.raises(TypeError, match=r"schedule_once: to must be an ActorRef.*ActorRef\.at"):
        _ = schedule_once(5, Tick(), wrong)


def test_a_receiver_before_the_message_is_refused_with_the_right_order() -> None:
    swapped: tuple[Any, Any] = (ActorRef.at("/clock"), Tick())
    with pytest.raises(TypeError, match=r"got Tick.*write schedule_once\(seconds, message, to\)"):
        _ = schedule_once(5, *swapped)


def test_the_message_may_be_a_ref() -> None:
    clock = ActorRef.at("/clock")
    other = ActorRef.at("/other")
    assert schedule_once(5, other, to=clock) == ScheduleOnce(5, clock, other, None)


# ---------------------------------------------------------------- in the simulator


def test_the_trace_names_the_timer_and_its_sender() -> None:
    def scenario(sim: Simulation) -> None:
        clock = sim.spawn(Clock, "clock")
        other = sim.spawn(Clock, "other")

        @program
        def work() -> Do[None, Any]:
            yield from free_tell(other, Act("schedule", (clock, 5, 1)))
            timer = yield from schedule_once(2, Tick(2), clock)
            yield from timer.cancel()

        sim.run(work())
        sim.settle()

    simulated = simulate(scenario)
    assert simulated.ok, simulated.error
    records = simulated.trace.records
    fired = [r for r in records if r.kind == "timer"]
    assert [(r.source, r.subject, r.time) for r in fired] == [
        ("/other", "Tick timer for /clock", 5.0)
    ]
    told = [r for r in records if r.subject == Tick(1)]
    assert [(r.kind, r.source, r.target) for r in told] == [("tell", "/other", "/clock")]
    text = str(simulated.trace)
    assert "schedule Tick(n=1) to /clock after 5 s" in text
    assert "cancel Tick(n=2) to /clock" in text
    assert simulated.digest == simulate(scenario).digest


def test_the_sender_of_a_run_that_has_ended_is_that_run() -> None:
    def scenario(sim: Simulation) -> None:
        clock = sim.spawn(Clock, "clock")
        sim.run(schedule_once(5, Tick(1), clock).named("work"))
        sim.settle()

    records = simulate(scenario).trace.records
    assert [r.source for r in records if r.kind == "tell"] == ["/work#1"]


def test_a_timer_that_races_a_message_is_explored() -> None:
    def scenario(sim: Simulation) -> None:
        log.clear()
        clock = sim.spawn(Clock, "clock")

        @program
        def work() -> Do[None, Any]:
            yield from schedule_once(0, Tick(1), clock)
            yield from free_sleep(0)
            yield from free_tell(clock, Tick(2))

        sim.run(work())
        sim.settle()
        sim.sometimes([n for n, _ in log] == [1, 2], "the timer first")
        sim.sometimes([n for n, _ in log] == [2, 1], "the tell first")
        assert len(log) == 2

    verdict = explore(scenario, schedules=2000, strategy="exhaustive", max_delay=math.inf)
    assert verdict.ok, verdict
    assert verdict.runs < 2000
    assert set(verdict.left_out) - {UNFINISHED_HOOK} == {SEEN_ON_THE_CLOCK}  # it logs the time


def test_a_crash_ends_the_timers_of_its_actor() -> None:
    def scenario(sim: Simulation) -> None:
        clock = sim.spawn(Clock, "clock")
        other = sim.spawn(Clock, "other")

        def ask(*arg: Any) -> Program[Any, Any]:
            return clock.free_ask(Act("schedule", arg))

        sim.run(ask(other, 5, 1))
        sim.crash(clock)
        assert len(system_of(sim.system).timers) == 0
        sim.settle()

    simulated = simulate(scenario)
    assert simulated.ok, simulated.error
    assert log == []
