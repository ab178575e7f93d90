"""Faults hit virtual actors, and the store of a simulation survives them."""

import asyncio
import sqlite3
from pathlib import Path
from typing import Any

import pytest

from effactor import Actor, ActorStopped, ActorSystem, SendOptions, VirtualActorRegistry, virtual
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.runtime.system.actor_system import system_of


class Cart(Actor[int], persistent=None):
    total = 0

    def __init__(self) -> None:
        self.handled: list[int] = []

    def on_receive(self, message: int) -> int:
        self.handled.append(message)
        self.total += message
        return self.total

    def save_state(self) -> int:
        return self.total

    def load_state(self, state: int) -> None:
        self.total = state


class StoredCart(Cart, persistent="cart"):
    pass


async def add(sim: Simulation, cls: type[Cart], amount: int) -> Any:
    """Ask until there is a reply."""
    while True:
        try:
            options = SendOptions(id=f"add {amount}")
            return await sim.system.ask(virtual(cls, "ada"), amount, options=options)
        except ActorStopped:
            continue


@pytest.mark.search
@pytest.mark.parametrize("faults", [Faults(restart=True), Faults(crash=True)])
def test_only_a_persistent_virtual_actor_survives_faults(faults: Faults) -> None:
    def adds(cls: type[Cart]) -> Any:
        async def scenario(sim: Simulation) -> None:
            assert [await add(sim, cls, amount) for amount in (1, 2)] == [1, 3]

        return explore(scenario, 100, faults=faults, strategy="exhaustive")

    assert not adds(Cart).ok
    assert adds(StoredCart).ok


@pytest.mark.search
def test_a_crash_comes_on_both_sides_of_the_commit() -> None:
    seen: set[tuple[int, int]] = set()

    async def scenario(sim: Simulation) -> None:
        made = [StoredCart(), StoredCart()]
        unused = iter(made)
        carts = VirtualActorRegistry(sim.system, actors={StoredCart: lambda: next(unused)})
        try:
            await carts.ask(StoredCart, "ada", 5)
        except ActorStopped:
            seen.add((sum(made[0].handled), await carts.ask(StoredCart, "ada", 0)))

    assert explore(scenario, 100, faults=Faults(restart=True), strategy="exhaustive").ok
    assert seen == {(0, 0), (5, 0), (5, 5)}  # what the handler added, and what was stored


@pytest.mark.search
def test_a_duplicate_changes_nothing() -> None:
    async def scenario(sim: Simulation) -> None:
        cart = await sim.system.spawn(StoredCart, "ada")
        await cart.tell(1)
        await asyncio.sleep(1)
        assert await cart.ask(0) == 1

    assert explore(scenario, 30, faults=Faults(None, duplicate=True), jitter=0).ok


def test_a_restart_by_hand_keeps_the_state() -> None:
    async def scenario(sim: Simulation) -> list[int]:
        totals: list[int] = []
        for ref in (virtual(StoredCart, "ada"), await sim.system.spawn(StoredCart, "bob")):
            await sim.system.ask(ref, 1)
            sim.restart(ref)
            totals.append(await sim.system.ask(ref, 1))
        return totals

    assert simulate(scenario).value == [2, 2]


@pytest.mark.search
def test_a_search_tries_both_orders_of_transactions() -> None:
    seen: set[tuple[tuple[int, int], ...]] = set()

    async def scenario(sim: Simulation) -> None:
        plain = await sim.system.spawn(StoredCart, "ada")
        other = virtual(StoredCart, "ada")
        await plain.tell(1)
        await sim.system.tell(other, 2)
        await asyncio.sleep(1)
        carts: list[Any] = [sim.actor(plain), sim.actor(other)]
        seen.add(tuple((cart.total, len(cart.handled)) for cart in carts))

    assert explore(scenario, 40, strategy="deviations", jitter=0).ok
    assert seen == {((1, 1), (3, 1)), ((3, 1), (2, 1))}


def test_stores_are_made_when_needed_stay_in_memory_and_are_closed(tmp_path: Path) -> None:
    connections: list[Any] = []

    async def scenario(sim: Simulation) -> list[int]:
        world: Any = system_of(sim.system).world
        await sim.system.ask(virtual(Cart, "ada"), 1)
        assert not world.databases
        totals: list[int] = []
        for name in ("first", "second"):
            async with ActorSystem(name, store=tmp_path / "shop.db") as system:
                totals.append(await system.ask(virtual(StoredCart, "ada"), 1))
        connections.extend(each._connection for each in world.databases.values())
        return totals

    assert simulate(scenario).value == [1, 2]
    assert not list(tmp_path.iterdir())
    with pytest.raises(sqlite3.ProgrammingError, match="closed"):
        connections[0].execute("SELECT 1")
