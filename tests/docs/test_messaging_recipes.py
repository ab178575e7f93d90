"""The advice that the pages on messaging give in words works."""

import asyncio
from contextlib import suppress
from typing import Any, Final

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Durable,
    Timeout,
    free_call,
    free_tell,
    handler,
    program,
)
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate
from effactor.middleware import SkipRepeats
from effactor.redis import RedisMailbox
from effactor.stream_agents import App, Record, StreamT, tumbling
from effactor.streams import received
from effactor.testing import crash_sweep
from effactor.topics import Subscription, topic

SALES: Final = topic("sales", int)


class Transfer(Record):
    id: str
    account: str
    cents: int
    at: float = 0


@pytest.mark.parametrize(("group", "expected"), [(None, []), ("database", [100])])
def test_only_a_group_gets_a_sale_again_after_a_failure(
    group: str | None, expected: list[int]
) -> None:
    stream = received(Subscription(SALES, group=group))

    def save(_cents: int) -> Any:
        raise OSError("the database is down")

    async def scenario(sim: Simulation) -> list[int]:
        storing = asyncio.create_task(sim.system.run_free(stream.to(save)))
        await asyncio.sleep(5)
        await sim.system.publish(SALES, 100)
        with pytest.raises(OSError, match="the database is down"):
            await storing
        with suppress(Timeout):
            return await sim.system.run_free(stream.take(1).to_list().timeout(600))
        return []

    assert simulate(scenario).value == expected


@pytest.mark.thorough
@pytest.mark.parametrize("is_careful", [False, True])
def test_a_restart_finds_a_member_of_a_group_that_bills_twice(*, is_careful: bool) -> None:
    async def bills_once(sim: Simulation) -> None:
        invoices: list[int] = []

        class Clerk(Actor[int]):
            def subscriptions(self) -> list[Subscription]:
                return [Subscription(SALES, group="billing")]

            @handler
            async def bill(self, order: int) -> None:
                if not (is_careful and order in invoices):
                    invoices.append(order)
                await asyncio.sleep(1)

        await sim.system.spawn(Clerk)
        await sim.system.publish(SALES, 1)
        await asyncio.sleep(600)
        assert invoices == [1], "billed twice"

    verdict = explore(bills_once, faults=Faults(restart=1), schedules=100)
    assert verdict.ok is is_careful
    assert ("billed twice" in str(verdict)) is not is_careful


@pytest.mark.thorough
@pytest.mark.parametrize("skips", [False, True])
def test_a_restart_finds_a_mailbox_on_redis_that_reserves_twice(*, skips: bool) -> None:
    mailbox = RedisMailbox("redis://localhost", "shop:inventory")

    def reserves_once(sim: Simulation) -> None:
        reservations: list[str] = []

        class Inventory(Actor[int]):
            @handler
            async def reserve(self, _count: int) -> None:
                reservations.append(self.context.message.id)
                await asyncio.sleep(0.01)

        middlewares = [SkipRepeats(reservations.__contains__)] if skips else []
        sim.spawn(Inventory, "inventory", mailbox=mailbox, middlewares=middlewares)
        sim.run(free_tell(ActorRef[int].at(mailbox.address), 1))
        sim.settle()
        assert len(reservations) == 1, f"{len(reservations)} reservations"

    verdict = explore(reserves_once, schedules=100, faults=Faults(restart="/inventory"))
    assert verdict.ok is skips
    assert ("2 reservations" in str(verdict)) is not skips


@pytest.mark.thorough
def test_an_agent_counts_the_repeated_event_of_a_workflow_once() -> None:
    app = App("bank")
    transfers = app.topic("transfers", value_type=Transfer)
    balances = app.Table("balances", default=int)
    seen = app.Table("seen", default=bool, expires=7 * 86_400)

    @app.agent(transfers)
    async def book(stream: StreamT[Transfer]) -> None:
        async for transfer in stream.group_by(Transfer.account):
            if not seen[transfer.account, transfer.id]:
                seen[transfer.account, transfer.id] = True
                balances[transfer.account] += transfer.cents

    @program
    def announce(transfer: Transfer) -> Do[None]:
        yield from free_call(transfers.send, value=transfer)

    transfer = Transfer("t-1", "Ada", 500)

    async def service() -> object:
        async with app, ActorSystem() as system, Durable(system, "bank.db", [announce]) as durable:
            await durable.run(announce(transfer), id=transfer.id)
            await transfers.send(value=transfer)
            await asyncio.sleep(1)
            return await balances.snapshot()

    assert simulate(service).value == {"Ada": 500}
    assert crash_sweep(announce(transfer), on_start=app.start).ok


@pytest.mark.parametrize("uses_map", [False, True])
def test_the_value_of_a_window_is_changed_with_map(*, uses_map: bool) -> None:
    app = App("shop")
    largest: Any = app.Table("largest", default=int, windows=tumbling(60, time="at"))

    def keep(key: str, cents: int) -> None:
        def larger(old: int) -> int:
            return max(old, cents)

        largest[key] = largest[key].map(larger) if uses_map else larger(largest[key])

    @app.agent(tables=[largest])
    async def keep_largest(stream: StreamT[Transfer]) -> None:
        async for sale in stream:
            keep(sale.account, sale.cents)

    async def scenario() -> object:
        async with app:
            for cents in (100, 300, 200):
                await keep_largest.cast(Transfer("t", "Ada", cents))
            await asyncio.sleep(10)
            windows = await largest.snapshot()
            return list(windows["Ada"].values())

    run = simulate(scenario)
    if uses_map:
        assert run.value == [300]
    else:
        assert isinstance(run.error, TypeError)
