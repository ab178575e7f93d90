"""The simulator treats stored timers like others, and explains what replicas wait and race for."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from itertools import cycle, product

import pytest
from effort import SEED, sample

from effactor import Actor, ActorRef, ActorSystem, Do, free_ask, program, virtual
from effactor.actors import SendOptions
from effactor.errors import ActorStopped, AskFailed, AskTimeout, Deadlock, Livelock
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate

on_one_and_three = pytest.mark.parametrize("names", ["a", "abc"])


@dataclass(frozen=True)
class Every:
    seconds: int
    word: str


@dataclass(frozen=True)
class Once:
    seconds: int
    word: str


class Diary(Actor[Every | Once | str], persistent="replicated-diary"):
    """Counts the words that it gets, and sends itself words with timers."""

    def __init__(self) -> None:
        self.counts: dict[str, int] = {}

    def save_state(self) -> dict[str, int]:
        return self.counts

    def load_state(self, state: dict[str, int]) -> None:
        self.counts = state

    async def on_receive(self, message: Every | Once | str) -> dict[str, int]:
        if isinstance(message, Every):
            self.context.every(message.seconds, message.word, name=message.word)
        elif isinstance(message, Once):
            self.context.schedule_once(message.seconds, message.word)
        elif message == "hang":
            await asyncio.Event().wait()
        elif message != "read":
            self.counts[message] = self.counts.get(message, 0) + 1
        if message == "pass on":
            await OTHER.tell("passed")
            await OTHER.ask("read")
        return dict(self.counts)


DIARY = virtual(Diary, "ada")
OTHER = virtual(Diary, "bob")


@asynccontextmanager
async def replicas(
    names: str, store: str = "postgresql://db/shop"
) -> AsyncGenerator[list[ActorSystem]]:
    async with AsyncExitStack() as stack:
        yield [await stack.enter_async_context(ActorSystem(name, store=store)) for name in names]


async def until_answered(
    systems: list[ActorSystem],
    ref: ActorRef[Every | Once | str],
    message: Once | str,
    message_id: str | None = None,
) -> None:
    for system in cycle(systems):
        with suppress(ActorStopped, AskTimeout):
            await system.ask(ref, message, timeout=8, options=SendOptions(id=message_id))
            return


def counts_after_settling(names: str, *timers: Every | Once) -> dict[str, int]:
    counts: dict[str, int] = {}

    async def scenario(sim: Simulation) -> None:
        async with replicas(names) as (first, *_):
            for timer in timers:
                await first.ask(DIARY, timer)
            sim.settle()
            counts.update(await first.ask(DIARY, "read"))

    run = simulate(scenario)
    assert run.ok, run.error
    return counts


@on_one_and_three
def test_settling_ends_after_a_few_ticks_of_a_stored_timer(names: str) -> None:
    assert counts_after_settling(names, Every(60, "tick")) == {"tick": 6}


@pytest.mark.thorough
@on_one_and_three
@pytest.mark.parametrize("slow", [Every(600, "slow"), Once(600, "slow")], ids=repr)
def test_settling_waits_for_a_slow_timer_beside_a_quick_one(names: str, slow: Every | Once) -> None:
    assert "slow" in counts_after_settling(names, Every(60, "tick"), slow)


@pytest.mark.search
def test_settling_waits_for_more_single_timers_than_it_has_rounds() -> None:
    timers = [Once(seconds, "ring") for seconds in range(1, 121)]
    assert counts_after_settling("a", *timers) == {"ring": 120}


@pytest.mark.search
def test_settling_gives_up_on_a_distant_timer_beside_a_heartbeat() -> None:
    assert "distant" not in counts_after_settling("abc", Every(1, "tick"), Once(10**6, "distant"))


@pytest.mark.parametrize("timer", [Every(60, "hang"), Once(60, "hang")], ids=repr)
def test_the_end_of_a_test_does_not_wait_for_a_stored_timer(timer: Every | Once) -> None:
    run = simulate(lambda sim: sim.run(free_ask(DIARY, timer)))
    assert run.ok, run.error


@pytest.mark.search
@on_one_and_three
def test_many_ticks_are_neither_a_livelock_nor_a_polling_loop(names: str) -> None:
    async def scenario(sim: Simulation) -> None:
        async with replicas(names) as (first, *_):
            await first.ask(DIARY, Every(1, "tick"))
            sim.advance(150)
            assert await first.ask(DIARY, "read") == {"tick": 150}

    run = simulate(scenario, max_steps=1000)
    assert run.ok, run.error
    assert not [text for text in run.recorded.left_out if "orders" in text]


@pytest.mark.search
@on_one_and_three
def test_a_hang_beside_a_stored_periodic_timer_blames_only_the_actor_that_hangs(names: str) -> None:
    async def scenario() -> None:
        async with replicas(names) as (first, *_):
            await first.ask(DIARY, Every(1, "tick"))
            await first.ask(OTHER, "hang")

    run = simulate(scenario, max_steps=1000)
    assert isinstance(run.error, Deadlock)
    assert [wait.split()[0] for wait in run.error.waiting] == [f"/a{OTHER.path}"]


@pytest.mark.search
def test_an_actor_that_waits_for_its_store_during_a_tick_is_not_deadlocked() -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.ask(DIARY, Every(1, "tick"))
        await asyncio.Event().wait()

    assert isinstance(simulate(scenario, max_steps=500).error, Livelock)


def test_a_deadlock_names_the_actor_whose_lease_is_awaited() -> None:
    async def scenario() -> None:
        async with replicas("ab") as (a, b):
            await a.tell(DIARY, "hang")
            await asyncio.sleep(1)
            await b.ask(DIARY, "read")

    error = simulate(scenario).error
    assert isinstance(error, Deadlock)
    assert f"/a{DIARY.path} waits for an Event" in str(error)
    assert f"/b{DIARY.path} waits for the lease of replicated-diary/ada" in str(error)


@pytest.mark.thorough
def test_a_stored_timer_comes_from_the_outbox_of_the_replica_that_handles_it() -> None:
    async def scenario(sim: Simulation) -> None:
        async with replicas("ab") as (a, _):
            await a.ask(DIARY, Once(60, "ring"))
            sim.kill_replica(a)
            sim.settle()
            raise AssertionError

    failure = explore(scenario, 1).failure
    assert failure is not None
    assert f"/outbox on b: ask {DIARY.path} on b 'ring'" in str(failure.trace)
    assert "outbox on b" in failure.explain(width=160)
    assert {record.source for record in failure.trace if record.kind == "wake"} <= {"/scenario"}


@pytest.mark.search
def test_a_race_between_replicas_is_explained_by_its_messages() -> None:
    @program
    def book() -> Do[None, AskFailed]:
        if not (yield from free_ask(DIARY, "read")):
            yield from free_ask(DIARY, "book")

    async def scenario() -> None:
        async with replicas("abc") as (a, b, c):
            await asyncio.gather(a.run_free(book()), b.run_free(book()))
            assert await c.ask(DIARY, "read") == {"book": 1}

    failure = explore(scenario, seed=1).failure
    assert failure is not None
    assert (
        failure._details.race
        == "'read' from book#1 on b came between 'read' and 'book' from book#1 on a"
    )


@pytest.mark.search
@pytest.mark.parametrize("store", ["postgresql://db/shop", "shop.db"])
def test_kills_and_pauses_find_nothing_in_a_correct_service(store: str) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.system = ActorSystem("reader", store=store)
        async with replicas("abc", store) as (a, b, c):
            await asyncio.gather(
                until_answered([a, b, c], DIARY, Once(2, "pass on"), "1"),
                until_answered([b, c, a], DIARY, "pass on", "2"),
                until_answered([c, a, b], DIARY, "pass on", "3"),
            )
            sim.settle()
            assert await sim.system.ask(DIARY, "read") == {"pass on": 3}
            assert await sim.system.ask(OTHER, "read") == {"passed": 3}

    faults = Faults(budget=3, kill_replica=2, pause_replica=2)
    verdict = explore(scenario, sample(gate=15, campaign=40), seed=SEED, faults=faults)
    assert verdict.ok, str(verdict)
    assert all(verdict.injected.values())


@pytest.mark.search
@pytest.mark.parametrize("message", [Once(2, "pass on"), "pass on"], ids=["timer", "tell"])
@pytest.mark.parametrize("fault", ["kill", "pause", "restart"])
def test_what_was_committed_just_before_a_fault_is_delivered(
    message: Once | str, fault: str
) -> None:
    async def scenario(moment: int, sim: Simulation) -> None:
        sim.system = ActorSystem("spared", store="postgresql://db/shop")
        async with replicas("a") as (a,):
            # Start the actors now, because a start can make its system look at the outbox.
            for system, ref in product((a, sim.system), (DIARY, OTHER)):
                await system.ask(ref, "read")
            systems = [sim.system] if fault == "restart" else [a, sim.system]
            asking = asyncio.create_task(until_answered(systems, DIARY, message, "1"))
            for _ in range(moment):
                await asyncio.sleep(0)
            if fault == "kill":
                sim.kill_replica(a)
            elif fault == "pause":
                sim.pause_replica(a)
            else:
                sim.restart(sim.system.actors()[DIARY.path])
            await asking
            await asyncio.sleep(60)
            assert await sim.system.ask(OTHER, "read") == {"passed": 1}

    for moment in range(30):
        run = simulate(partial(scenario, moment), order="asyncio")
        assert run.ok, (moment, run.error)
