"""Each system with a store is a replica, which a test or a search can kill and pause."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, suppress
from typing import TYPE_CHECKING

import pytest

from effactor import Actor, ActorSystem, Do, free_sleep, program, virtual
from effactor.errors import ActorStopped
from effactor.interpreters import Durable, Faults, Simulation, explore, simulate

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.actors._supervision import ShutdownMode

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


@pytest.mark.parametrize("mode", ["drain", "now"])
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
    assert (report.failure is not None) == is_killed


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
