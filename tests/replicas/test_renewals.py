"""Renewals, polls and the ends of leases as on a real store, but in virtual time."""

import asyncio
from functools import partial
from typing import Any
from unittest.mock import Mock

import pytest
from lease_rows import query, store_of
from lives import simulated
from replicas.copies import ADA, BOB, SlowHandler, clock, read, replicas

from effactor import ActorSystem
from effactor.errors import StoreFailed
from effactor_interpreters.runtime.persistence import leases
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage import actor_leases
from effactor_interpreters.storage.store import StoredName

OUTAGE = StoreFailed("shop.db", "it is away")


@pytest.fixture(autouse=True)
def renewed_leases(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(leases, "_is_in_memory", Mock(return_value=False))


def leases_of(system: ActorSystem) -> leases.ActorLeases:
    return leases.leases_of(system_of(system))


async def hold(system: ActorSystem, diary: str = "ada", losses: int = 0) -> leases.Lease:
    name = StoredName("diary", diary, f"diary/{diary}")
    lease = leases_of(system).new_lease(store_of(system), name, None, losses)
    await leases_of(system).take(lease, (), lambda: True)
    return lease


async def seconds_left(system: ActorSystem) -> list[float]:
    now = system_of(system).world.now().timestamp()
    rows = await query(system, "SELECT expires FROM effactor_actors WHERE holder <> '' ORDER BY id")
    return [round(expires - now, 2) for [expires] in rows]


def lease_tasks() -> int:
    return sum(task.get_name() == "actor leases" for task in asyncio.all_tasks())


@simulated
async def test_a_renewal_gives_each_lease_the_same_length_and_skips_the_newest() -> None:
    async with replicas(1) as [system]:
        await hold(system, "a", losses=2)
        await hold(system, "b", losses=9)
        await asyncio.sleep(0.2)
        await hold(system, "c")
        await asyncio.sleep(0.1)
        await hold(system, "d")
        await asyncio.sleep(0.3)
        assert await seconds_left(system) == [4.9, 4.9, 4.9, 4.7]
        await asyncio.sleep(0.5)
        assert await seconds_left(system) == [4.9, 4.9, 4.9, 4.9]


@simulated
async def test_one_task_renews_while_there_are_leases() -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, read)
        await system.ask(BOB, read)
        ended = await hold(system)
        await leases_of(system).release(ended)
        leases_of(system).abandon(ended)
        assert lease_tasks() == 1
        await asyncio.sleep(1)
        assert lease_tasks() == 0
        await hold(system)
        assert lease_tasks() == 1
        await leases_of(system).finish()
        assert lease_tasks() == 0


@simulated
async def test_renewals_continue_after_one_has_failed_and_one_has_hung(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with replicas(1) as [system]:
        await hold(system)
        with monkeypatch.context() as patch:
            write = Mock(side_effect=[OUTAGE, asyncio.Future[None]()])
            patch.setattr(store_of(system).database, "write_unflushed", write)
            await asyncio.sleep(1.1)
        await asyncio.sleep(2.5)
        assert await seconds_left(system) == [4.9]


@simulated
async def test_a_waiter_polls_at_a_bounded_rate_until_the_lease_expires(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(leases, "LEASE", 1)
    monkeypatch.setattr(leases, "_RENEWAL_INTERVAL", 1000)
    async with replicas() as (first, second):
        await hold(first)
        database = store_of(second).database
        unflushed = Mock(wraps=database.write_unflushed)
        flushed = Mock(wraps=database.write)
        monkeypatch.setattr(database, "write_unflushed", unflushed)
        monkeypatch.setattr(database, "write", flushed)
        began = clock()
        await hold(second)
        assert 1 <= clock() - began <= 1.1
        assert unflushed.call_count < 35
        assert flushed.call_count == 1


@simulated
async def test_a_process_waits_for_its_own_lease_only_while_that_is_in_use() -> None:
    async with replicas(1) as [system]:
        slow = SlowHandler()
        await slow.begin(system)
        taking = asyncio.ensure_future(hold(system))
        await asyncio.sleep(0.01)
        assert not taking.done()
        await slow.end()
        # The store has not heard of this release.
        leases_of(system).on_released(await taking, is_wanted=False)
        assert await system.ask(ADA, read, timeout=0.001) == ["slow"]


@simulated
async def test_an_abandoned_lease_wakes_its_waiter(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(leases, "_SHORTEST_POLL", 1)
    async with replicas() as (first, second):
        lease = await hold(first)
        taking = asyncio.ensure_future(hold(second))
        await asyncio.sleep(0.01)
        leases_of(first).abandon(lease)
        await asyncio.sleep(0.01)
        assert taking.done()
        assert not leases_of(first).is_in_use
        assert not vars(leases_of(first))["_revoking"]


@pytest.mark.parametrize(("delay", "left"), [(0.9, []), (100, [4])])
@simulated
async def test_a_shutdown_waits_one_second_for_the_end_of_an_abandoned_lease(
    monkeypatch: pytest.MonkeyPatch, delay: float, left: list[float]
) -> None:
    async def write_late(write: Any, make: object, **options: bool) -> object:
        await asyncio.sleep(delay)
        return await write(make, **options)

    async with replicas() as (first, second):
        lease = await hold(first)
        database = store_of(first).database
        with monkeypatch.context() as patch:
            patch.setattr(database, "write", partial(write_late, database.write))
            leases_of(first).abandon(lease)
            await first.shutdown()
        assert lease_tasks() == 0
        assert await seconds_left(second) == left


@simulated
async def test_a_lease_that_is_abandoned_during_an_outage_is_left_to_expire(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(actor_leases, "revoke", Mock(side_effect=OUTAGE))
    async with replicas(1) as [system]:
        leases_of(system).abandon(await hold(system))
        await asyncio.sleep(2)
        assert await seconds_left(system) == [3]
    assert not caplog.text


@simulated
async def test_a_take_that_is_no_longer_needed_leaves_no_lease() -> None:
    async with replicas() as (first, second):
        name = (await hold(first)).name
        lease = leases_of(second).new_lease(store_of(second), name, None)
        assert await leases_of(second).take(lease, (), lambda: False) is None
        assert not leases_of(second).is_in_use


@pytest.mark.parametrize("free", [actor_leases.release, actor_leases.revoke])
@simulated
async def test_a_free_lease_is_reserved_for_a_dead_waiter_only_briefly(free: Any) -> None:
    async with replicas() as (first, second):
        lease = await hold(first)
        await query(first, "UPDATE effactor_actors SET wanted = 1")
        assert await store_of(first).database.write(partial(free, lease.terms))
        began = clock()
        await asyncio.wait_for(hold(second), 0.35)
        assert clock() - began >= 0.25
