"""Each system with a store is a replica, which a test or a search can kill and pause."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress

import pytest

from effactor import (
    Actor,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_sleep,
    program,
    recurs,
    virtual,
)
from effactor.actors._supervision import ShutdownMode
from effactor.durable import Durable
from effactor.errors import ActorStopped, AskFailed, Violation
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor.programs import buggify

URL = "postgresql://db/shop"
OTHER_URL = "postgresql://db/archive"

on_both_stores = pytest.mark.parametrize("store", [URL, "shop.db"], ids=["postgres", "file"])


class Wallet(Actor[int], persistent="replicated-wallet"):
    cents = 0

    def save_state(self) -> int:
        return self.cents

    def load_state(self, state: int) -> None:
        self.cents = state

    async def on_receive(self, message: int) -> int:
        self.cents += message
        await asyncio.sleep(1)
        return self.cents


WALLET = virtual(Wallet, "ada")


@program
def nap() -> Do[None]:
    yield from free_sleep(1)


def check(scenario: Callable[[Simulation], Awaitable[None]]) -> None:
    run = simulate(scenario)
    assert run.ok, run.error


@on_both_stores
def test_a_kill_fails_the_ask_in_progress_and_keeps_the_saved_state(store: str) -> None:
    async def scenario(sim: Simulation) -> None:
        async with ActorSystem("a", store=store) as a, ActorSystem("b", store=store) as b:
            await a.ask(WALLET, 10)
            asking = asyncio.create_task(a.ask(WALLET, 5))
            await asyncio.sleep(0.5)
            sim.kill_replica(a)
            with pytest.raises(ActorStopped):
                await asking
            with pytest.raises(ActorStopped):
                await a.ask(WALLET, 0)
            assert await b.ask(WALLET, 0, timeout=2) == 10

    check(scenario)


def test_a_program_that_begins_on_a_killed_replica_fails_at_once() -> None:
    async def scenario(sim: Simulation) -> None:
        async with ActorSystem("a", store=URL) as a:
            sim.kill_replica(a)
            with pytest.raises(ActorStopped, match="was killed"):
                await a.run_free(nap())

    check(scenario)


@on_both_stores
def test_a_paused_replica_answers_only_after_it_resumes(store: str) -> None:
    async def scenario(sim: Simulation) -> None:
        async with ActorSystem("a", store=store) as a, ActorSystem("b", store=store) as b:
            asking = asyncio.create_task(a.ask(WALLET, 5))
            await asyncio.sleep(0.5)
            sim.pause_replica(a)
            assert await b.ask(WALLET, 10) == 10
            await asyncio.sleep(60)
            assert not asking.done()
            sim.resume_replica(a)
            assert await asking == 15

    check(scenario)


@pytest.mark.parametrize("mode", ["graceful", "now"])
def test_a_shutdown_ends_a_pause(mode: ShutdownMode) -> None:
    async def scenario(sim: Simulation) -> None:
        a = ActorSystem("a", store=URL)  # also a system that is never entered is a replica
        await a.ask(WALLET, 5)
        sim.pause_replica(a)
        await a.shutdown(mode, timeout=None)
        with pytest.raises(ValueError, match="'a' has no open Durable or store"):
            sim.kill_replica(a)

    check(scenario)


def test_a_system_with_a_store_stays_a_replica_after_its_durable_until_it_is_killed() -> None:
    async def scenario(sim: Simulation) -> None:
        async with ActorSystem("a", store=URL) as a:
            async with Durable(a, URL, [nap]):
                pass
            sim.kill_replica(a)
            with pytest.raises(ValueError, match="'a' was killed already"):
                sim.pause_replica(a)

    check(scenario)


def test_a_system_that_a_replica_creates_is_killed_with_it() -> None:
    class Opener(Actor[str]):
        async def on_receive(self, message: str) -> ActorSystem:
            inner = ActorSystem("inner", store=message)
            await inner.ask(WALLET, 1)
            return inner

    async def scenario(sim: Simulation) -> None:
        async with ActorSystem("a", store=URL) as a:
            inner = await a.ask(await a.spawn(Opener), OTHER_URL)
            sim.kill_replica(a)
            with pytest.raises(ActorStopped):
                await inner.ask(WALLET, 1)

    check(scenario)


@pytest.mark.search
@pytest.mark.parametrize(
    ("store_of_b", "with_durable", "is_killed"),
    [
        (URL, "", True),
        (OTHER_URL, "", False),
        (None, "", False),
        (None, "b", True),
        (URL, "a", False),
        (URL, "ab", True),
    ],
)
def test_a_search_kills_a_replica_only_if_another_can_do_all_its_work(
    store_of_b: str | None, with_durable: str, *, is_killed: bool
) -> None:
    async def scenario() -> None:
        async with AsyncExitStack() as stack:
            b = await stack.enter_async_context(ActorSystem("b", store=store_of_b))
            a = await stack.enter_async_context(ActorSystem("a", store=URL))
            for system in (b, a):
                if system.name in with_durable:
                    await stack.enter_async_context(Durable(system, URL, [nap]))
            await a.ask(WALLET, 1)

    report = explore(scenario, 30, seed=1, faults=Faults(kill_replica=["a"]))
    assert report.failure is not None
    error = report.failure.error
    had_no_target = isinstance(error, Violation) and error.kind == "faults"
    assert had_no_target != is_killed


@pytest.mark.search
def test_a_search_never_kills_the_last_replica_of_a_store() -> None:
    survivors: set[int] = set()

    async def scenario() -> None:
        async with (
            ActorSystem("a", store=URL) as a,
            ActorSystem("b", store=URL) as b,
            ActorSystem("c", store=URL) as c,
        ):
            for system in (a, b, c):
                with suppress(ActorStopped):
                    await system.ask(WALLET, 1)
            survivors.add(sum(bool(system.actors()) for system in (a, b, c)))

    report = explore(scenario, 100, seed=1, faults=Faults(budget=3, kill_replica=True))
    assert report.failure is None
    assert survivors == {1, 2, 3}


@pytest.mark.search
def test_the_system_of_the_simulation_can_take_over_but_is_never_killed() -> None:
    killed: set[str] = set()

    async def scenario(sim: Simulation) -> None:
        sim.system = ActorSystem("main", store=URL)
        async with ActorSystem("a", store=URL) as a:
            for system in (sim.system, a):
                try:
                    await system.ask(WALLET, 1)
                except ActorStopped:
                    killed.add(system.name)

    assert explore(scenario, 30, seed=1, faults=Faults(kill_replica=True)).failure is None
    assert killed == {"a"}


# ---------------------------------------------------------------- reports name the replicas


@program
def pay_in(cents: int) -> Do[object, AskFailed]:
    return (yield from free_ask(WALLET, cents))


async def fails_after_two_replicas() -> None:
    async with ActorSystem("a", store=URL) as a:
        await a.run_free(pay_in(10))
        async with ActorSystem("b", store=URL) as b:
            assert await b.run_free(pay_in(5)) == 0


@pytest.mark.thorough
def test_each_diagram_has_a_lane_for_each_copy_of_an_actor_and_of_a_program() -> None:
    failure = explore(fails_after_two_replicas, 1).failure
    assert failure is not None
    trace = failure.trace
    diagrams = [failure.explain(), failure.diagram(), failure.html()]
    diagrams += [str(trace), trace.to_mermaid(), trace.to_html()]
    for diagram in diagrams:
        for lane in ("ada on a", "ada on b", "1 on a", "1 on b"):
            assert lane in diagram


def test_a_trace_shows_each_event_on_its_replica_and_keeps_plain_paths() -> None:
    run = simulate(fails_after_two_replicas)
    assert not run.ok
    trace = run.trace
    assert f"/pay_in#1 on a: ask {WALLET.path} on a 10" in str(trace)
    assert f"{WALLET.path} on b: replies 15 to /pay_in#1 on b" in str(trace)
    assert str(trace).count(WALLET.path) == str(trace).count(f"{WALLET.path} on ")
    assert {record.target for record in trace if record.kind == "ask"} == {WALLET.path}
    assert {type(path) for record in trace for path in (record.source, record.target)} == {str}


def test_a_single_replica_is_not_named() -> None:
    async def scenario() -> None:
        async with ActorSystem("a", store=URL) as a:
            await a.ask(WALLET, 1)

    assert " on a" not in str(simulate(scenario).trace)


@pytest.mark.search
@pytest.mark.parametrize(
    "faults",
    [Faults(kill_replica=1), Faults(pause_replica=1), Faults(pause=1, lasting=9)],
    ids=repr,
)
def test_a_failure_on_three_replicas_replays_with_the_same_trace(faults: Faults) -> None:
    async def scenario() -> None:
        async with (
            ActorSystem("a", store=URL) as a,
            ActorSystem("b", store=URL) as b,
            ActorSystem("c", store=URL) as c,
        ):
            await asyncio.gather(*(system.ask(WALLET, 1, timeout=6) for system in (a, b, c)))

    failure = explore(scenario, 100, seed=1, faults=faults, max_delay=0).failure
    assert failure is not None
    assert failure._details.faults
    replayed = replay(scenario, failure.token)
    assert not replayed.ok
    assert str(replayed.trace) == str(failure.trace)


# ---------------------------------------------------------------- unsaved memory


class Coupon(Actor[str], persistent="replicated-coupon"):
    """Belongs to its first customer, but does not save who that is."""

    owner = ""

    def on_receive(self, message: str) -> str:
        self.owner = self.owner or message
        return self.owner

    def save_state(self) -> str:
        return ""

    def load_state(self, state: str) -> None:
        self.owner = state or self.owner


class SavedCoupon(Coupon, persistent="replicated-saved-coupon"):
    def save_state(self) -> str:
        return self.owner


def one_customer_gets(coupon: type[Coupon]) -> Callable[[Simulation], None]:
    def scenario(sim: Simulation) -> None:
        for customer in ("ada", "bob"):
            owner = sim.run(free_ask(virtual(coupon, "spring"), customer).retry(recurs(1)))
            assert owner == "ada", f"{owner} has the coupon too"

    return scenario


@pytest.mark.parametrize("faults", [None, Faults(buggify=1), Faults(restart=["/other"])], ids=repr)
def test_a_verdict_names_unsaved_memory_and_can_still_be_exhaustive(faults: Faults | None) -> None:
    def scenario(sim: Simulation) -> None:
        one_customer_gets(Coupon)(sim)
        sim.run(free_call(buggify, "unused"))
        sim.run(free_ask(sim.spawn(Actor, "other"), "anything").attempt())

    verdict = explore(scenario, faults=faults)
    assert verdict.exhausted
    assert "not tried: that a persistent actor's unsaved attributes are lost" in str(verdict)
    assert "Faults(restart=1)" in str(verdict)


@pytest.mark.search
def test_one_restart_finds_unsaved_memory_and_accepts_the_fix() -> None:
    failure = explore(one_customer_gets(Coupon), faults=Faults(restart=1)).failure
    assert failure is not None
    assert "bob has the coupon too" in str(failure.error)
    verdict = explore(one_customer_gets(SavedCoupon), 60, faults=Faults(restart=1))
    assert verdict.ok, str(verdict)
    assert "unsaved" not in str(verdict)
