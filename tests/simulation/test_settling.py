"""What is demanded of the end is judged, though some timers never end."""

import asyncio
import math
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import Actor, ActorRef, Do, Message, free_ask, free_sleep, free_tell, handler, program
from effactor.coordination import Deferred
from effactor.errors import Deadlock, Livelock, Violation
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate
from effactor.programs import buggify

DELAYS = (math.inf, 0)


@dataclass(frozen=True)
class Beat(Message[None]):
    """Comes each second."""


@dataclass(frozen=True)
class Work(Message[int]):
    """Is asked and told by scenarios."""


class Heart(Actor[Beat | Work]):
    """Beats for ever, as `context.every` does it."""

    def __init__(self) -> None:
        super().__init__()
        self.beats: int = 0

    async def on_started(self) -> None:
        self.context.every(1, Beat())

    @handler
    async def beat(self, message: Beat) -> None:
        self.beats += 1

    @handler
    async def work(self, message: Work) -> int:
        return self.beats


class Looping(Heart):
    """Beats for ever, in a task of its own."""

    async def on_started(self) -> None:
        self.task = asyncio.get_running_loop().create_task(self.loop())

    async def loop(self) -> None:
        while True:
            await asyncio.sleep(1)
            self.beats += 1


class Polling(Heart):
    """Beats for ever, in a handler that never ends."""

    async def on_started(self) -> None:
        await self.context.self_ref.tell(Beat())

    @handler
    async def beat(self, message: Beat) -> None:
        while True:
            await asyncio.sleep(1)
            self.beats += 1


HEARTS: tuple[type[Heart], ...] = (Heart, Looping, Polling)


# ------------------------------------------------------------ what holds, holds


def a_goal(sim: Simulation, _heart: ActorRef[Any]) -> None:
    sim.goal(lambda: True)


def something_that_was(sim: Simulation, _heart: ActorRef[Any]) -> None:
    sim.eventually(lambda: True)


def no_leaks(sim: Simulation, _heart: ActorRef[Any]) -> None:
    sim.no_leaks()


@pytest.mark.search
@pytest.mark.parametrize("max_delay", DELAYS)
@pytest.mark.parametrize("demand", [a_goal, something_that_was, no_leaks])
def test_what_holds_in_the_end_holds_beside_a_heartbeat(demand: Any, max_delay: float) -> None:
    def scenario(sim: Simulation) -> None:
        demand(sim, sim.spawn(Heart, "heart"))

    for strategy in ("random", "pos"):
        verdict = explore(scenario, 20, max_delay=max_delay, strategy=strategy)
        assert verdict.ok, verdict


@pytest.mark.search
@pytest.mark.parametrize("heart", HEARTS)
def test_what_many_heartbeats_bring_is_waited_for(heart: type[Heart]) -> None:
    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(heart, "heart")
        sim.goal(lambda: sim.actor(ref).beats >= 60)

    for max_delay in DELAYS:
        assert explore(scenario, 5, max_delay=max_delay, strategy="random").ok


def test_a_core_that_has_healed_may_need_its_heartbeats_for_its_progress() -> None:
    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Heart, "heart")
        buggify("a place for the one kind of fault that is asked for")
        sim.advance(5)
        sim.crash(ref)
        sim.goal(lambda: 2 < sim.actor(ActorRef.at("/heart")).beats < 60, name="progress")

    faults = Faults(buggify=True, heal=["/heart"])
    verdict = explore(scenario, 20, max_delay=0, strategy="random", faults=faults)
    assert verdict.ok, verdict


# ------------------------------------------------------------ what does not, does not


@pytest.mark.search
@pytest.mark.parametrize("max_delay", DELAYS)
@pytest.mark.parametrize("heart", HEARTS)
def test_a_goal_that_is_never_reached_is_no_livelock(heart: type[Heart], max_delay: float) -> None:
    def scenario(sim: Simulation) -> None:
        sim.spawn(heart, "heart")
        sim.goal(lambda: False, name="never")

    error = simulate(scenario, max_delay=max_delay).error
    assert isinstance(error, Violation), error
    assert (error.kind, error.name) == ("goal", "never")


class Restless(Heart):
    """Tells itself to continue, without any time passing."""

    @handler
    async def work(self, message: Work) -> int:
        await self.context.self_ref.tell(Work())
        return 0


@pytest.mark.search
@pytest.mark.parametrize("max_delay", DELAYS)
def test_steps_without_an_end_at_one_moment_stay_a_livelock(max_delay: float) -> None:
    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Restless, "restless")
        sim.goal(lambda: True)
        sim.run(free_tell(ref, Work()))

    assert isinstance(simulate(scenario, max_delay=max_delay).error, Livelock)


class Stuck(Actor[Work]):
    """Its handler waits for what nobody brings."""

    @handler
    @program
    def work(self, message: Work) -> Do[int]:
        yield from Deferred[int](name="word").get()
        return 1


@pytest.mark.parametrize("ends", ["settle", "goal", "run"])
def test_a_deadlock_beside_a_heartbeat_is_one(ends: str) -> None:
    def scenario(sim: Simulation) -> None:
        sim.spawn(Heart, "heart")
        ref = sim.spawn(Stuck, "stuck")
        if ends == "run":
            sim.run(free_ask(ref, Work()))
        sim.run(free_tell(ref, Work()))
        if ends == "settle":
            sim.settle()
        sim.goal(lambda: True)

    error = simulate(scenario, max_steps=2000).error
    assert isinstance(error, Deadlock), error
    assert "/sim/stuck waits for the value of deferred 'word'" in str(error)


# ------------------------------------------------------------ what has an end is awaited


class Waiting(Actor[Work]):
    """Takes long, and has an end."""

    done: bool = False

    @handler
    async def work(self, message: Work) -> int:
        for _ in range(400):
            await asyncio.sleep(60)
        self.done = True
        return 1


@pytest.mark.parametrize("after", [30.0, 150.0])
def test_other_timers_are_waited_for_beside_a_heartbeat(after: float) -> None:
    said: list[str] = []

    @program
    def late() -> Do[None]:
        yield from free_sleep(after)
        said.append("late")

    class Host(Actor[Work]):
        @handler
        @program
        def work(self, message: Work) -> Do[int]:
            yield from late()
            return 1

    def scenario(sim: Simulation) -> None:
        said.clear()
        sim.spawn(Heart, "heart")
        sim.run(free_tell(sim.spawn(Host, "host"), Work()))
        sim.settle()
        assert said

    for max_delay in DELAYS:
        assert simulate(scenario, max_delay=max_delay).error is None


def test_a_handler_that_takes_long_is_waited_for() -> None:
    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Waiting, "waiting")
        sim.run(free_tell(ref, Work()))
        sim.settle()
        assert sim.actor(ref).done

    assert simulate(scenario).error is None


@pytest.mark.parametrize("steps", [1, 2, 3])
def test_settling_ends_between_two_heartbeats(steps: int) -> None:
    """No message is under way when the scenario continues."""

    def scenario(sim: Simulation) -> list[int]:
        ref = sim.spawn(Heart, "heart")
        seen: list[int] = []
        for _ in range(steps):
            sim.settle()
            seen.append(sim.actor(ref).beats)
            sim.advance(0.5)
            seen.append(sim.actor(ref).beats)
        return seen

    value = simulate(scenario).value
    assert value is not None
    assert value[::2] == value[1::2]


# ------------------------------------------------------------ delays are tried


class Bank(Actor[str]):
    def on_receive(self, message: str) -> Any:
        return free_tell(ActorRef.at("/seller"), "confirmed")


class Seller(Actor[str]):
    """Asks for a confirmation at its third tick, and ships even if it has given up by then."""

    def __init__(self, *, is_periodic: bool) -> None:
        super().__init__()
        self.is_periodic = is_periodic
        self.ticks = 0
        self.decisions: list[str] = []

    def on_receive(self, message: str) -> Any:
        if message == "order" and self.is_periodic:
            self.context.every(2, "tick")
        elif message in {"order", "tick"}:
            self.ticks += message == "tick"
            if self.ticks == 3:
                self.context.schedule_once(0.2, "give up", name="deadline")
                return free_tell(ActorRef.at("/bank"), "confirm")
            if not self.is_periodic:
                self.context.schedule_once(2, "tick")
        else:
            self.context.cancel_timer("deadline")
            self.decisions.append(message)
        return None


@pytest.mark.search
@pytest.mark.parametrize("waits", ["settle", "goal"])
@pytest.mark.parametrize("timers", ["once", "periodic", "once beside a heartbeat"])
def test_a_timeout_can_overtake_a_reply_while_the_run_settles(timers: str, waits: str) -> None:
    def scenario(sim: Simulation) -> None:
        sim.spawn(Bank, "bank")
        if "heartbeat" in timers:
            sim.spawn(Heart, "heart")
        seller = sim.spawn(lambda: Seller(is_periodic=timers == "periodic"), "seller")
        decisions = sim.actor(seller).decisions
        sim.always(lambda: len(decisions) < 2, name="one decision")
        sim.run(free_tell(seller, "order"))
        if waits == "settle":
            sim.settle()
        else:
            sim.goal(lambda: decisions)

    failure = explore(scenario, 300).failure
    assert failure is not None
    assert "one decision" in str(failure.error)


@pytest.mark.parametrize("has_timeout", [False, True])
def test_a_run_with_heartbeats_settles_although_any_delay_is_allowed(has_timeout: bool) -> None:
    class Watched(Heart):
        @handler
        async def beat(self, message: Beat) -> None:
            self.beats += 1
            if has_timeout:
                self.context.schedule_once(30, Work(), name="silence")

    def scenario(sim: Simulation) -> int:
        ref = sim.spawn(Watched, "heart")
        sim.settle()
        return sim.actor(ref).beats

    for seed in range(3):
        assert simulate(scenario, seed, max_delay=math.inf).value < (2000 if has_timeout else 30)
