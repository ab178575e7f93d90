"""Faults of a simulation kill and pause replicas: as a test says, and as a search chooses."""

import asyncio
import gc
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial, wraps
from typing import Any, NamedTuple

import pytest
from lives import DAY, Book, Note, Read, as_main, events_of, slow

from effactor import (
    Actor,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_wait_for_signal,
    handler,
    program,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import ActorStopped, RunCancelled
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor.programs import never, step_key
from effactor_interpreters.durable.sql.replica import Replica
from effactor_interpreters.storage.transactions import Transaction

POSTGRES = "postgresql://db/shop"
TEMPORAL = "temporal://localhost:7233/default/shop"
LEASE = 30

on_both_servers = pytest.mark.parametrize(
    "where", [POSTGRES, TEMPORAL], ids=["postgres", "temporal"]
)


class Pair(NamedTuple):
    """Two replicas. Runs that start at `first` are performed there."""

    first: Durable
    second: Durable
    first_system: ActorSystem
    second_system: ActorSystem


class Relay(Actor[str], persistent="relay"):
    @handler
    @program
    def pass_on(self, message: str) -> Do[None]:
        yield from free_tell(virtual(Book, "ada"), Note(message, seconds=2))

    def save_state(self) -> None:
        return None

    def load_state(self, state: None) -> None:
        pass


@asynccontextmanager
async def two_replicas(*programs: Any, where: str = POSTGRES) -> AsyncGenerator[Pair]:
    async with AsyncExitStack() as stack:
        systems = [await stack.enter_async_context(ActorSystem(name)) for name in "ab"]
        durables = [
            Durable(system, where, programs, actors=[Book, Relay], lease=LEASE)
            for system in systems
        ]
        for durable in durables:
            await stack.enter_async_context(durable)
        yield Pair(durables[0], durables[1], systems[0], systems[1])


def scripted(test: Callable[[Simulation], Awaitable[None]]) -> Callable[[], None]:
    """Run a test in virtual time, in three orders."""

    @wraps(test)
    def run() -> None:
        in_three_orders(test)

    del run.__wrapped__  # or pytest would look for the fixture `sim`
    return run


def in_three_orders(scenario: Callable[[Simulation], Awaitable[None]]) -> None:
    for ended in (
        simulate(scenario, 0, jitter=0),
        simulate(scenario, 1, jitter=0),
        simulate(scenario, 2, jitter=0, order="asyncio"),
    ):
        if ended.error is not None:
            raise ended.error


class Steps:
    """Notes at which second each step begins, and ends or is interrupted."""

    def __init__(self) -> None:
        self.seen: list[str] = []
        self._start = asyncio.get_running_loop().time()

        async def perform(name: str) -> None:
            self.note(f"{name} begins")
            try:
                await asyncio.sleep(2)
            except BaseException:
                self.note(f"{name} is interrupted")
                raise
            self.note(f"{name} ends")

        self.main = as_main(free_call(perform, "one").then(free_call(perform, "two")))

    def note(self, what: str) -> None:
        self.seen.append(f"{asyncio.get_running_loop().time() - self._start:.0f} {what}")


# ------------------------------------------------------------ kills


@pytest.mark.search
@pytest.mark.parametrize(
    ("where", "takeover"), [(POSTGRES, 1 + LEASE), (TEMPORAL, 1 + LEASE), ("shop.db", 1)]
)
def test_a_kill_runs_no_finalizer_and_another_replica_takes_over_after_the_lease(
    where: str, takeover: int
) -> None:
    async def scenario(sim: Simulation) -> None:
        steps = Steps()
        async with two_replicas(steps.main, where=where) as pair:
            result = asyncio.ensure_future(pair.first.run(steps.main(), id="r"))
            await asyncio.sleep(1)
            sim.kill_replica(pair.first_system)
            await result
        assert steps.seen == [
            "0 one begins",
            f"{takeover} one begins",
            f"{takeover + 2} one ends",
            f"{takeover + 2} two begins",
            f"{takeover + 4} two ends",
        ]

    in_three_orders(scenario)


@pytest.mark.search
def test_leaving_a_killed_replica_hands_nothing_over_and_closes_no_coroutine() -> None:
    async def scenario(sim: Simulation) -> None:
        steps = Steps()

        class Watcher(Actor[str]):
            @handler
            async def begin(self, message: str) -> None:
                self.changed = asyncio.Event()
                self.task = asyncio.create_task(self.watch())

            async def watch(self) -> None:
                try:
                    await self.changed.wait()
                finally:
                    steps.note("the task of an actor is closed")

        async with Durable(sim.system, POSTGRES, [steps.main]):
            async with ActorSystem() as system, Durable(system, POSTGRES, [steps.main]) as durable:
                await durable.start(steps.main(), id="r")
                await system.tell(virtual(Watcher, "w"), "begin")
                await asyncio.sleep(1)
                sim.kill_replica(system)
            del system, durable
            gc.collect()
            await asyncio.sleep(11)
            assert steps.seen == ["0 one begins", "11 one begins"]

    assert simulate(scenario, jitter=0).error is None


@pytest.mark.search
def test_the_garbage_collector_closes_no_task_and_no_program_of_a_killed_replica() -> None:
    closed: list[str] = []
    background: list[asyncio.Task[None]] = []

    async def wait_for_ever() -> None:
        try:
            await asyncio.Event().wait()  # unlike a timer, this does not hold the task
        finally:
            closed.append("task")

    async def start_a_task() -> None:
        background.append(asyncio.create_task(wait_for_ever()))

    @program
    def never_ending() -> Do[None]:
        try:
            yield from never()
        finally:
            closed.append("program")

    async def scenario(sim: Simulation) -> list[str]:
        main = as_main(free_call(start_a_task))
        async with ActorSystem() as system, Durable(system, POSTGRES, [main]) as durable:
            await durable.run(main(), id="r")
            asyncio.get_running_loop().call_later(1, sim.kill_replica, system)
            with suppress(RuntimeError):
                await system.run_free(never_ending())
        background.clear()
        await asyncio.sleep(1)
        gc.collect()
        return list(closed)

    assert simulate(scenario, jitter=0).value == []


@pytest.mark.search
@scripted
async def test_a_kill_ends_the_actors_and_the_calls_of_clients(sim: Simulation) -> None:
    seen: list[str] = []

    class Worker(Actor[str]):
        @handler
        async def work(self, message: str) -> None:
            self.task = asyncio.create_task(self.finish_later())
            asyncio.get_running_loop().call_later(2, seen.append, "timer")
            try:
                await asyncio.sleep(2)
            finally:
                seen.append("finally")

        async def finish_later(self) -> None:
            await asyncio.sleep(2)
            seen.append("task")

        async def on_stopped(self) -> None:
            seen.append("on_stopped")

    async with two_replicas(as_main(free_sleep(1))) as pair:
        system = pair.first_system
        worker = await system.spawn(Worker)
        asking = asyncio.ensure_future(system.ask(worker, "work"))
        queued = free_ask(worker, "more").ensure(free_call(seen.append, "finalizer"))
        running = asyncio.ensure_future(system.run_free(queued))
        await asyncio.sleep(1)
        sim.kill_replica(system)
        with pytest.raises(ActorStopped):
            await asking
        with pytest.raises(RuntimeError, match="the system 'a' was killed"):
            await running
        with pytest.raises(ActorStopped):
            await system.ask(virtual(Book, "ada"), Read())
        await asyncio.sleep(DAY)
    assert seen == []


@pytest.mark.search
@scripted
async def test_a_killed_durable_is_still_a_client_but_cannot_be_entered(sim: Simulation) -> None:
    main = as_main(free_wait_for_signal("go"))
    async with two_replicas(main) as pair:
        sim.kill_replica(pair.first_system)
        await pair.first.start(main(), id="r")
        await pair.first.signal("r", "go", 7)
        assert await pair.first.result("r") == 7
    with pytest.raises(RuntimeError, match="was killed; enter one of a new ActorSystem"):
        await pair.first.__aenter__()


@pytest.mark.search
@scripted
async def test_a_step_can_kill_its_own_replica_before_its_outcome_is_stored(
    sim: Simulation,
) -> None:
    calls: list[None] = []

    def charge() -> int:
        calls.append(None)
        if len(calls) == 1:
            sim.kill_replica(pair.first_system)
        return len(calls)

    main = as_main(free_call(charge))
    async with two_replicas(main) as pair:
        assert await pair.first.run(main(), id="r") == 2


@pytest.mark.search
@scripted
async def test_another_replica_delivers_the_outbox_of_a_killed_one(sim: Simulation) -> None:
    async with two_replicas(as_main(free_sleep(1))) as pair:
        await pair.first_system.ask(virtual(Relay, "r"), "hello")
        await asyncio.sleep(1)
        sim.kill_replica(pair.first_system)
        await asyncio.sleep(LEASE)
        assert await pair.second_system.ask(virtual(Book, "ada"), Read()) == ["hello"]


# ------------------------------------------------------------ pauses


@pytest.mark.search
@scripted
async def test_a_pause_within_the_lease_only_delays_the_run(sim: Simulation) -> None:
    steps = Steps()
    async with two_replicas(steps.main) as pair:
        await pair.first.start(steps.main(), id="r")
        await asyncio.sleep(1)
        sim.pause_replica(pair.first_system)
        await asyncio.sleep(28)
        sim.resume_replica(pair.first_system)
        await asyncio.sleep(DAY)
    assert steps.seen == ["0 one begins", "29 one ends", "29 two begins", "31 two ends"]


@pytest.mark.thorough
@on_both_servers
def test_a_replica_that_wakes_too_late_may_finish_its_step_but_stores_and_begins_nothing(
    where: str,
) -> None:
    on_waking: set[str] = set()

    async def scenario(sim: Simulation) -> None:
        steps = Steps()
        async with two_replicas(steps.main, where=where) as pair:
            await pair.first.start(steps.main(), id="r")
            await asyncio.sleep(1)
            sim.pause_replica(pair.first_system)
            await asyncio.sleep(LEASE + 1)
            journal = await events_of(pair.second)
            sim.resume_replica(pair.first_system)
            await asyncio.sleep(0.4)
            assert await events_of(pair.second) == journal
            await pair.first.result("r")
        on_waking.add(steps.seen.pop(2))
        assert steps.seen == [
            "0 one begins",
            "31 one begins",
            "33 one ends",
            "33 two begins",
            "35 two ends",
        ]

    in_three_orders(scenario)
    # The timers of the step and of the lease are both overdue then.
    assert on_waking - {"32 one is interrupted"} == {"32 one ends"}


@pytest.mark.search
@scripted
async def test_a_replica_that_has_lost_its_lease_joins_again(sim: Simulation) -> None:
    main = as_main(free_call(slow, "done", 1))
    async with two_replicas(main) as pair:
        sim.kill_replica(pair.second_system)
        await pair.first.start(main(), id="r")
        sim.pause_replica(pair.first_system)
        await asyncio.sleep(DAY)
        sim.resume_replica(pair.first_system)
        assert await pair.second.result("r") == "done"


@pytest.mark.search
@scripted
async def test_a_replica_that_has_lost_its_lease_does_not_wait_for_a_step(sim: Simulation) -> None:
    attempts: list[None] = []

    async def stubborn_once() -> str:
        attempts.append(None)
        if len(attempts) == 1:
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(2 * DAY)
            await asyncio.sleep(DAY)
        return "done"

    main = as_main(free_call(stubborn_once))
    async with two_replicas(main) as pair:
        sim.kill_replica(pair.second_system)
        await pair.first.start(main(), id="r")
        await asyncio.sleep(1)
        sim.pause_replica(pair.first_system)
        await asyncio.sleep(2 * LEASE)
        sim.resume_replica(pair.first_system)
        await asyncio.sleep(2 * LEASE)
        assert (await pair.second.status("r")).state == "succeeded"


@pytest.mark.search
@scripted
async def test_an_actor_of_a_paused_replica_answers_when_that_continues(sim: Simulation) -> None:
    book = virtual(Book, "ada")
    async with two_replicas(as_main(free_sleep(1))) as pair:
        sim.pause_replica(pair.first_system)
        asking = asyncio.ensure_future(pair.first_system.ask(book, Note("first")))
        await asyncio.sleep(1)
        assert await pair.second_system.ask(book, Note("second")) == 1
        sim.resume_replica(pair.first_system)
        assert await asking == 2


@pytest.mark.search
@scripted
async def test_a_paused_replica_gets_its_messages_and_signals_later(sim: Simulation) -> None:
    seen: list[int] = []

    class Listener(Actor[int]):
        @handler
        def hear(self, message: int) -> None:
            seen.append(message)

    async with two_replicas(as_main(free_sleep(1))) as pair:
        system = pair.first_system
        running = asyncio.ensure_future(
            system.run_free(free_wait_for_signal("go").map(seen.append))
        )
        listener = await system.spawn(Listener)
        await asyncio.sleep(1)
        sim.pause_replica(system)
        await system.tell(listener, 7)
        await system.signal("go", 7)
        await asyncio.sleep(1)
        assert seen == []
        sim.resume_replica(system)
        await running
    assert seen == [7, 7]


@pytest.mark.search
def test_a_replica_that_wakes_too_late_does_not_begin_a_step_that_it_has_stored() -> None:
    async def scenario(turns: int, sim: Simulation) -> None:
        calls: list[None] = []

        def call() -> None:
            calls.append(None)

        main = as_main(free_call(call))
        async with two_replicas(main) as pair:
            await pair.first.start(main(), id="r")
            for _ in range(turns):
                await asyncio.sleep(0)
            sim.pause_replica(pair.first_system)
            await pair.second.result("r")
            calls.clear()
            sim.resume_replica(pair.first_system)
            await asyncio.sleep(1)
        assert calls == []

    for turns in range(6):
        assert simulate(partial(scenario, turns), order="asyncio").error is None


@pytest.mark.search
@scripted
async def test_leaving_ends_a_pause(sim: Simulation) -> None:
    steps = Steps()
    async with two_replicas(steps.main) as pair:
        await pair.first.start(steps.main(), id="r")
        await asyncio.sleep(1)
        sim.pause_replica(pair.first_system)
    assert steps.seen == ["0 one begins", "2 one ends"]


@pytest.mark.search
@scripted
async def test_a_system_without_a_store_is_a_replica_only_with_a_durable(sim: Simulation) -> None:
    async with two_replicas(as_main(free_sleep(1))) as pair:
        with pytest.raises(TypeError, match="system must be the ActorSystem of a replica"):
            sim.kill_replica(pair.first)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        with pytest.raises(ValueError, match="give the replica its own ActorSystem"):
            sim.kill_replica(sim.system)
    with pytest.raises(ValueError, match="the system 'a' has no open Durable"):
        sim.pause_replica(pair.first_system)


@pytest.mark.search
@scripted
async def test_a_replica_cannot_be_killed_while_the_test_leaves_it(sim: Simulation) -> None:
    async def kill_in_the_grace_period() -> None:
        await asyncio.sleep(2)
        with pytest.raises(ValueError, match="has no open Durable"):
            sim.kill_replica(pair.first_system)

    main = as_main(free_call(slow, "done", 3))
    async with two_replicas(main) as pair:
        await pair.first.start(main(), id="r")
        killing = asyncio.ensure_future(kill_in_the_grace_period())
        await asyncio.sleep(1)
    await killing


# ------------------------------------------------------------ searches


def charging(where: str, *, is_idempotent: bool) -> Callable[[], Coroutine[Any, Any, None]]:
    async def scenario() -> None:
        charges: list[str] = []

        async def charge() -> None:
            await asyncio.sleep(1)
            if not is_idempotent or step_key() not in charges:
                charges.append(step_key())

        main = as_main(free_call(charge))
        async with two_replicas(main, where=where) as pair:
            await pair.first.run(main(), id="r")
        assert len(charges) == 1

    return scenario


@pytest.mark.process
@pytest.mark.parametrize(
    ("where", "faults", "line"),
    [
        (POSTGRES, Faults(2, kill_replica=True), "was killed"),
        (TEMPORAL, Faults(pause_replica="a"), "paused for longer than its lease"),
    ],
)
def test_a_search_finds_a_double_charge_and_its_token_replays_it(
    where: str, faults: Faults, line: str
) -> None:
    scenario = charging(where, is_idempotent=False)
    failure = explore(scenario, 200, faults=faults).failure
    assert failure is not None
    assert "assert 2 == 1" in str(failure.error)
    assert failure.deviations == (f"fault: the replica a {line}",)
    assert "assert 2 == 1" in str(replay(scenario, failure.token).error)


@pytest.mark.process
@on_both_servers
def test_an_idempotent_charge_survives_kills_and_pauses(where: str) -> None:
    faults = Faults(3, kill_replica=True, pause_replica=True)
    verdict = explore(charging(where, is_idempotent=True), 25, faults=faults)
    assert verdict.ok, str(verdict)
    assert verdict.injected["kill_replica"] > 0
    assert verdict.injected["pause_replica"] > 0


@pytest.mark.search
def test_a_search_does_not_kill_the_last_replica() -> None:
    main = as_main(free_call(slow, "done", 1))

    async def scenario() -> None:
        async with ActorSystem() as system, Durable(system, POSTGRES, [main]) as durable:
            await durable.run(main(), id="r")

    assert explore(scenario, 10, faults=Faults(kill_replica=True)).injected == {"kill_replica": 0}


@pytest.mark.search
def test_a_kill_is_no_temporary_fault() -> None:
    faults = Faults(kill_replica=True, recoverable=lambda after: after.lasting is not None)
    assert explore(charging(POSTGRES, is_idempotent=False), 10, faults=faults).injected == {
        "kill_replica": 0
    }


@pytest.mark.search
@pytest.mark.parametrize("has_fence", [True, False])
def test_only_the_fence_keeps_a_late_charge_from_landing_after_its_refund(
    monkeypatch: pytest.MonkeyPatch, has_fence: bool
) -> None:
    card = virtual(Book, "card")
    charge = free_ask(card, Note("charge", seconds=0.001))
    refund = free_ask(card, Note("refund")).exit()
    main = as_main(charge.ensure(refund))

    def check_nothing(_replica: Replica, _database: object) -> Transaction[None]:
        yield from ()

    async def scenario(sim: Simulation) -> None:
        async with two_replicas(main) as pair:
            await pair.first.start(main(), id="r")
            await asyncio.sleep(0.0005)
            sim.pause_replica(pair.first_system)
            await pair.second.cancel("r")
            with pytest.raises(RunCancelled):
                await pair.second.result("r")
            sim.resume_replica(pair.first_system)
            await asyncio.sleep(10)
            assert await pair.second_system.ask(card, Read()) == ["refund"]

    if not has_fence:
        monkeypatch.setattr(Replica, "check", check_nothing)
    failure = explore(scenario, 10, max_delay=0, jitter=0).failure
    if has_fence:
        assert failure is None
    else:
        assert failure is not None
        assert "['refund', 'charge']" in str(failure.error)


@on_both_servers
def test_the_system_of_the_simulation_shares_its_actors_with_other_replicas(where: str) -> None:
    async def scenario(sim: Simulation) -> None:
        book = virtual(Book, "ada")
        async with Durable(sim.system, where, [], actors=[Book]):
            await sim.system.ask(book, Note("first"))
            expected = await sim.system.ask(book, Read())
        async with ActorSystem("other") as other, Durable(other, where, [], actors=[Book]):
            assert await other.ask(book, Read()) == expected

    in_three_orders(scenario)
