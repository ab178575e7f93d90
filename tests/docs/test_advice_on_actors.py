"""The advice of the manual on actors holds, and ignoring it does the harm that the manual names."""

import asyncio
import sys
from types import ModuleType
from typing import Any

import pytest
from common import log, outcome
from fragments import define, file_of

from effactor import Actor, ActorRef, ActorSystem, AfterIdle, StopPolicy, virtual
from effactor.errors import ActorStopped
from effactor.interpreters import Simulation, explore, simulate


def test_a_reply_is_not_copied() -> None:
    class Shop(Actor[str]):
        def __init__(self) -> None:
            self.orders = ["tea"]

        def on_receive(self, message: str) -> list[str]:
            return self.orders

    async def scenario(sim: Simulation) -> None:
        shop = sim.spawn(Shop)
        assert await shop.ask("orders") is sim.actor(shop).orders

    assert simulate(scenario).ok


def test_only_a_virtual_ref_outlives_an_idle_stop() -> None:
    class Cart(Actor[str]):
        def stop_policy(self) -> StopPolicy:
            return AfterIdle(seconds=300)

        def on_receive(self, message: str) -> tuple[ActorRef[str], ActorRef[str]]:
            return self.context.self_ref, virtual(Cart, self.context.self_ref.name)

    async def scenario() -> None:
        async with ActorSystem():
            own_ref, virtual_ref = await virtual(Cart, "ada").ask("check out")
            await asyncio.sleep(900)
            assert isinstance(await outcome(own_ref.ask("paid")), ActorStopped)
            new_ref, _ = await virtual_ref.ask("paid")
            assert new_ref.name == "ada"

    assert simulate(scenario).ok


@pytest.mark.parametrize(("method", "credit"), [("ask", 20), ("tell", 10)])
def test_only_an_ask_pays_although_the_debit_is_not_saved(method: str, credit: int) -> None:
    class Wallet(Actor[int | str], persistent="wallet"):
        balance = 0

        async def on_receive(self, message: int | str) -> int:
            if isinstance(message, str):
                await getattr(virtual(Wallet, message), method)(10)
                log.append("paid")
                if len(log) == 1:
                    raise OSError("before the first debit is saved")
            else:
                self.balance += message
            return self.balance

        def save_state(self) -> int:
            return self.balance

        def load_state(self, state: int) -> None:
            self.balance = state

    async def scenario(sim: Simulation) -> int:
        sim.allow(OSError)
        async with ActorSystem(store="wallets.db"):
            for _ in range(2):
                await outcome(virtual(Wallet, "ada").ask("bob"))
            await asyncio.sleep(60)
            return await virtual(Wallet, "bob").ask(0)

    run = simulate(scenario)
    assert run.ok
    assert run.value == credit


@pytest.fixture
def devices(monkeypatch: pytest.MonkeyPatch) -> Any:
    """The service of the page on replicas, as a module, so that its messages can be stored."""
    module = ModuleType("devices")
    monkeypatch.setitem(sys.modules, "devices", module)
    vars(module).update(define(file_of("actors/replicas.md", "devices.py"), __name__="devices"))
    return module


@pytest.mark.thorough
@pytest.mark.parametrize(("method", "keeps_order"), [("tell", False), ("ask", True)])
def test_only_an_ask_keeps_the_order_between_replicas(
    devices: Any, method: str, keeps_order: bool
) -> None:
    device = devices.Device

    async def scenario() -> None:
        pump = virtual(device, "pump")
        async with devices.open_system() as first, devices.open_system() as second:
            await getattr(first, method)(pump, device.heartbeat())
            await second.ask(pump, device.retire())
            assert await first.ask(pump, device.show()) == "retired"

    assert explore(scenario, schedules=30).ok == keeps_order


@pytest.mark.thorough
def test_a_timer_outlives_the_replica_that_has_set_it(devices: Any) -> None:
    device, open_system = devices.Device, devices.open_system

    async def scenario(sim: Simulation) -> None:
        pump = virtual(device, "pump")
        async with open_system() as first, open_system() as second, open_system() as third:
            for replica in (first, second, third):
                await replica.ask(pump, device.heartbeat())
                await asyncio.sleep(20)
            sim.kill_replica(third)
            assert await first.ask(pump, device.show()) == "online"
            await asyncio.sleep(60)
            assert await first.ask(pump, device.show()) == "offline"

    assert simulate(scenario).ok
