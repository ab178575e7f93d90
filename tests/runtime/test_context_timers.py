"""Timers of handlers that are no programs, in every world."""

import asyncio
import math
from typing import Any

import pytest
from common import Tick, log
from effort import SEED, scaled
from worlds import World, in_one_world

from effactor import Actor, ActorRef, ActorSystem, actors, handler
from effactor.actors import Cancellable
from effactor.errors import ActorStopped
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor_interpreters.runtime.system.actor_system import system_of

START = [0.0]


def now() -> int:
    return round(asyncio.get_running_loop().time() - START[0])


class Clock(Actor[Any]):
    """Logs when it hears a tick, in whole seconds; does what it is sent."""

    slow: float = 0

    async def on_stopped(self) -> None:
        # The timers end before the actor does, and those set here with it.
        await asyncio.sleep(15)
        self.context.every(1, Tick(99), ActorRef.at("/other"))

    @handler
    async def tick(self, message: Tick) -> None:
        log.append((message.n, now()))
        if self.slow:
            await asyncio.sleep(self.slow)

    def on_receive(self, message: Any) -> Any:
        return message(self)


def every(*args: Any, **kwargs: Any) -> Any:
    def do(self: Clock) -> Cancellable:
        return self.context.every(*args, **kwargs)

    return do


def schedule_once(*args: Any, **kwargs: Any) -> Any:
    def do(self: Clock) -> Cancellable:
        return self.context.schedule_once(*args, **kwargs)

    return do


def run(world: World, body: Any) -> Any:
    async def started(system: ActorSystem) -> Any:
        START[0] = asyncio.get_running_loop().time()
        clock = await system.spawn(Clock, "clock")
        other = await system.spawn(Clock, "other")
        answer = await body(system, clock, other)
        assert len(system_of(system).timers) == 0
        return answer

    return world.run(started)


def test_schedule_once_tells_the_actor_itself_or_another(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> None:
        await clock.ask(schedule_once(30, Tick(1)))
        await clock.ask(schedule_once(12.0, Tick(2), other))
        await clock.ask(schedule_once(0, Tick(3), to=clock))
        assert len(system_of(system).timers) in (2, 3)
        await asyncio.sleep(50)

    run(world, body)
    assert log == [(3, 0), (2, 12), (1, 30)]


def test_cancel_is_at_once_and_says_whether_it_was_in_time(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> Any:
        async def cancels(self: Clock) -> Any:
            early: Cancellable = self.context.schedule_once(10, Tick(1), other)
            late = self.context.schedule_once(1, Tick(2), other)
            again = self.context.every(2, Tick(3), other)
            await asyncio.sleep(5)
            cancelled = [
                early.cancel(),
                early.cancel(),
                late.cancel(),
                again.cancel(),
                again.cancel(),
            ]
            await asyncio.sleep(50)
            return cancelled

        return await clock.ask(cancels)

    assert run(world, body) == [True, False, False, True, False]
    assert log == [(2, 1), (3, 2), (3, 4)]


def test_every_keeps_a_fixed_rate(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> None:
        timer = await clock.ask(every(10, Tick(1), other))
        await asyncio.sleep(45)
        assert timer.cancel()

    run(world, body)
    assert log == [(1, 10), (1, 20), (1, 30), (1, 40)]


def test_ticks_do_not_pile_up_for_a_slow_actor(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> None:
        def begin(self: Clock) -> Cancellable:
            self.slow = 35
            return self.context.every(10, Tick(1))

        timer = await clock.ask(begin)
        await asyncio.sleep(117)
        assert timer.cancel()
        await asyncio.sleep(100)

    run(world, body)
    # One waits while another is handled, and those that are due meanwhile are skipped.
    assert log == [(1, 10), (1, 45), (1, 80), (1, 115)]


@pytest.mark.parametrize("mode", ["graceful", "after_current", "now"])
def test_the_timers_end_when_their_actor_stops(world: World, mode: Any) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> Any:
        once = await clock.ask(schedule_once(10, Tick(1), other))
        again = await clock.ask(every(10, Tick(1), other))
        await clock.stop(mode)
        await clock.join()
        await asyncio.sleep(100)
        return once.cancel(), again.cancel()

    assert run(world, body) == (False, False)
    assert log == []


def test_the_timers_end_when_their_actor_restarts(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> Any:
        def crash(self: Clock) -> None:
            self.context.every(10, Tick(1))
            self.context.schedule_once(10, Tick(2), other)
            raise ValueError("boom")

        await clock.tell(crash)
        timer = await clock.ask(every(20, Tick(3)))
        await asyncio.sleep(50)
        return timer.cancel()

    assert run(world, body) is True
    assert log == [(3, 35), (3, 55)]


def test_what_nobody_hears_is_a_dead_letter(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> Any:
        def begin(self: Clock) -> Any:
            context = self.context
            context.schedule_once(20, Tick(1), other)
            context.every(20, Tick(2), other)
            return context.every(20, Tick(3), ActorRef.at("/nobody"))

        by_path = await clock.ask(begin)
        await other.stop()
        await asyncio.sleep(70)
        dead_letters = sorted((d.message.n, d.target) for d in system.dead_letters)
        left = len(system_of(system).timers)
        assert by_path.cancel()
        return dead_letters, left

    # The timer of a ref whose actor can never come back ends; that of a path continues.
    expected = [(1, "/sim/other"), (2, "/sim/other"), *[(3, "/sim/nobody")] * 3]
    assert run(world, body) == (expected, 1)


def test_a_tick_in_the_mailbox_of_an_actor_that_stops_is_a_dead_letter(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> Any:
        async def busy(self: Clock) -> None:
            self.context.every(10, Tick(1))
            await asyncio.sleep(25)

        await clock.tell(busy)
        await asyncio.sleep(15)
        await clock.stop("after_current")
        await clock.join()
        return [(d.message, d.target) for d in system.dead_letters]

    assert run(world, body) == [(Tick(1), "/sim/clock")]


def test_a_failing_tick_is_supervised_like_any_message(world: World) -> None:
    class Fragile(Clock):
        def on_started(self) -> None:
            self.context.every(10, Tick(1))

        @handler
        async def tick(self, message: Tick) -> None:
            log.append(now())
            raise ValueError("boom")

    async def body(system: ActorSystem, clock: Any, other: Any) -> Any:
        fragile = await system.spawn(Fragile, "fragile")
        await asyncio.sleep(65)
        await fragile.stop("now")
        await fragile.join()

    run(world, body)
    assert log == [10, 35, 60]  # its on_stopped takes 15


@in_one_world
def test_wrong_arguments_are_errors_at_once(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> Any:
        def wrong(self: Clock) -> Any:
            context: Any = self.context
            with pytest.raises(TypeError, match="schedule_once: delay must be a number"):
                context.schedule_once("5", Tick())
            with pytest.raises(ValueError, match="schedule_once: delay must be a finite number"):
                context.schedule_once(float("nan"), Tick())
            with pytest.raises(TypeError, match="every: interval must be a number"):
                context.every(None, Tick())
            with pytest.raises(TypeError, match=r"write every\(seconds, message, to\)"):
                context.every(5, other, Tick())
            with pytest.raises(ValueError, match="every: interval must be"):
                context.every(0, Tick())
            with pytest.raises(TypeError, match=r"every: to must be an ActorRef.*ActorRef\.at"):
                context.every(1, Tick(), to="/other")
            return context

        context = await clock.ask(wrong)
        assert repr(context.schedule_once(1, Tick())).startswith("<timer of Tick(n=0) to /clock")
        await clock.stop("now")
        await clock.join()
        with pytest.raises(ActorStopped):
            context.every(1, Tick())
        with pytest.raises(ActorStopped):
            context.schedule_once(1, Tick())

    run(world, body)
    assert log == []


# ---------------------------------------------------------------- in the simulator


def test_the_trace_has_the_message_and_its_sender() -> None:
    def scenario(sim: Simulation) -> None:
        clock = sim.spawn(Clock, "clock")
        other = sim.spawn(Clock, "other")
        sim.run(clock.free_ask(every(5, Tick(1), other)))
        sim.settle(within=11)

    records = simulate(scenario).trace.records
    told = [(r.kind, r.source, r.target, r.subject) for r in records if r.subject == Tick(1)]
    assert told == [("tell", "/clock", "/other", Tick(1))] * 2
    fired = [(r.source, r.subject, r.time) for r in records if r.kind == "timer"]
    assert fired == [("/clock", "periodic Tick timer for /other", 5.0 * n) for n in (1, 2)]


def test_whoever_was_busy_for_long_gets_one_tick_for_all_that_were_due() -> None:
    async def scenario(sim: Simulation) -> None:
        START[0] = 0
        clock = await sim.system.spawn(Clock, "clock")
        timer = await clock.ask(every(10, Tick(1)))
        simulated: Any = system_of(sim.system).world
        simulated.virtual_clock.skip(35)
        await asyncio.sleep(10)
        timer.cancel()

    simulated = simulate(scenario)
    assert simulated.ok, simulated.error
    assert log == [(1, 35), (1, 40)]


def test_a_crash_ends_the_timers_of_its_actor() -> None:
    def scenario(sim: Simulation) -> None:
        clock = sim.spawn(Clock, "clock")
        other = sim.spawn(Clock, "other")
        sim.run(clock.free_ask(every(5, Tick(1), other)))
        sim.crash(clock)
        assert len(system_of(sim.system).timers) == 0
        sim.settle()

    simulated = simulate(scenario)
    assert simulated.ok, simulated.error
    assert log == []


@pytest.mark.search
def test_one_tick_at_most_waits_whatever_the_order() -> None:
    async def scenario(sim: Simulation) -> None:
        log.clear()
        START[0] = 0
        clock = await sim.system.spawn(Clock, "clock")

        def begin(self: Clock) -> Cancellable:
            self.slow = 2.5
            return self.context.every(1, Tick(1))

        timer = await clock.ask(begin)
        for n in range(3):
            await clock.tell(Tick(10 + n))
            await asyncio.sleep(1)
        timer.cancel()
        log.append("cancelled")
        await clock.stop()
        await clock.join()
        after = log[log.index("cancelled") :]
        assert sum(entry[0] == 1 for entry in after[1:]) <= 1
        assert len([entry for entry in log if entry[0] in (10, 11, 12)]) == 3

    verdict = explore(scenario, scaled(300), seed=SEED, max_delay=math.inf)
    assert verdict.ok, verdict


# ---------------------------------------------------------------- names


def cancel_timer(name: Any) -> Any:
    def do(self: Clock) -> None:
        self.context.cancel_timer(name)

    return do


def test_a_name_replaces_and_cancels_only_the_actors_own_timer(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> None:
        await clock.tell(every(5, Tick(1), name="a"))
        await other.tell(schedule_once(10, Tick(2), name="a"))
        await clock.tell(schedule_once(20, Tick(3), name="a"))
        await clock.tell(schedule_once(30, Tick(4), name="b"))
        await clock.tell(cancel_timer("b"))
        await clock.tell(cancel_timer("unknown"))
        await asyncio.sleep(50)

    run(world, body)
    assert log == [(2, 10), (3, 20)]


def test_a_name_reaches_a_message_that_is_already_due(world: World) -> None:
    async def changes_its_mind(self: Clock) -> None:
        self.context.schedule_once(1, Tick(1), name="a")
        self.context.schedule_once(1, Tick(2), name="b")
        await asyncio.sleep(5)
        await self.context.run_free(actors.cancel_timer("a"))
        self.context.schedule_once(1, Tick(3), name="b")

    async def body(system: ActorSystem, clock: Any, other: Any) -> None:
        await clock.ask(changes_its_mind)
        await asyncio.sleep(50)

    run(world, body)
    assert log == [(3, 6)]


def test_only_an_equal_every_that_still_runs_keeps_its_schedule(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> None:
        for number in 1, 1, 2:
            await clock.tell(every(10, Tick(number), name="a"))
            await asyncio.sleep(12)
        await clock.tell(cancel_timer("a"))
        await clock.tell(every(10, Tick(2), name="a"))
        await asyncio.sleep(12)
        await clock.ask(cancel_timer("a"))

    run(world, body)
    assert log == [(1, 10), (1, 20), (2, 34), (2, 46)]


def test_the_names_of_programs_outside_of_actors_belong_to_the_system(world: World) -> None:
    async def body(system: ActorSystem, clock: Any, other: Any) -> None:
        for number, name in enumerate("aab"):
            await system.run_free(actors.schedule_once(10, Tick(number), clock, name=name))
        await system.run_free(actors.cancel_timer("b"))
        await asyncio.sleep(50)

    run(world, body)
    assert log == [(1, 10)]


def test_a_dry_run_shows_the_names_of_timers() -> None:
    setting = actors.schedule_once(10, "ring", ActorRef[str].at("/clock"), name="end")
    text = str(dry_run(setting.then(actors.cancel_timer("end"))))
    assert "after 10 s as 'end'" in text
    assert "cancel the timer 'end'" in text


@in_one_world
@pytest.mark.parametrize(("name", "error"), [("", ValueError), (7, TypeError)])
async def test_a_name_must_be_a_text(
    system: ActorSystem, name: Any, error: type[Exception]
) -> None:
    clock = await system.spawn(Clock)
    for call in (
        schedule_once(1, Tick(), name=name),
        every(1, Tick(), name=name),
        cancel_timer(name),
    ):
        with pytest.raises(error, match="name must"):
            await clock.ask(call)
    with pytest.raises(error, match="schedule_once: name must"):
        actors.schedule_once(1, Tick(), clock, name=name)
    with pytest.raises(error, match="cancel_timer: name must"):
        actors.cancel_timer(name)
