"""On Postgres, stored timers and the outbox follow the server's clock, and not a replica's."""

import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final
from unittest import mock

import pytest
from lease_rows import query, store_of
from lives import DAY
from replicas.copies import ADA, BOB, Diary, every, once, read
from waiting import eventually, until

from effactor import ActorSystem, SendOptions
from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.outbox.receivers import Receivers
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.postgres.database import ServerClock

HOUR: Final = 3600.0

with_each_error = pytest.mark.parametrize("error", [7 * DAY, -7 * DAY], ids=["fast", "slow"])


@asynccontextmanager
async def replica(url: str, clock_error: float) -> AsyncGenerator[ActorSystem]:
    system = ActorSystem("shop", store=url)
    world = system_of(system).world
    assert isinstance(world, LiveWorld)
    world.now = lambda: datetime.now(UTC) + timedelta(seconds=clock_error)
    async with system:
        yield system


async def hours_ahead(system: ActorSystem) -> list[int]:
    """Return how far each time in the outbox is ahead of the server's clock."""
    times = "SELECT expires FROM effactor_channels UNION ALL SELECT at FROM effactor_outbox"
    rows = await query(system, f"SELECT expires - {{NOW}} FROM ({times}) AS times")  # noqa: S608
    return [round(seconds / HOUR) for [seconds] in rows]


@with_each_error
async def test_a_timer_is_due_after_its_delay_whatever_the_clock_of_its_setter(
    postgres_url: str, error: float
) -> None:
    async with replica(postgres_url, error) as setter:
        await setter.ask(ADA, once(DAY, "ring", "bell"))
        assert await hours_ahead(setter) == [24, 24]
        await setter.ask(ADA, once(2 * DAY, "ring", "bell"))
        assert await hours_ahead(setter) == [48, 48]


@with_each_error
async def test_a_replica_with_a_wrong_clock_rings_just_the_timers_that_are_due(
    postgres_url: str, error: float
) -> None:
    async with replica(postgres_url, 0) as setter:
        await setter.ask(ADA, once(DAY, "tomorrow"))
        await setter.ask(BOB, once(HOUR, "now"))
    async with replica(postgres_url, error) as ringer:
        await query(ringer, "UPDATE effactor_channels SET expires = expires - $1", HOUR)
        await eventually(partial(ringer.ask, BOB, read), ["now"])
        await eventually(partial(hours_ahead, ringer), [23, 24])
        assert await ringer.ask(ADA, read) == []


@with_each_error
async def test_the_next_tick_does_not_depend_on_the_clock_of_the_ringer(
    postgres_url: str, error: float
) -> None:
    async with replica(postgres_url, error) as system:
        await system.ask(ADA, every(DAY))
        await query(system, "UPDATE effactor_outbox SET at = at - $1", DAY + HOUR)
        await query(system, "UPDATE effactor_channels SET expires = expires - $1", DAY + HOUR)
        await eventually(partial(hours_ahead, system), [23, 23])
        assert await system.ask(ADA, read) == ["tick"]


@with_each_error
async def test_a_failed_timer_is_retried_soon_whatever_the_clock_of_the_ringer(
    postgres_url: str, error: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Diary, "on_line", lambda *_: 1 / 0)
    async with replica(postgres_url, error) as system:
        await system.ask(ADA, once(0, "ring"))
        await until(partial(query, system, "SELECT 1 FROM effactor_outbox WHERE attempts > 0"))
        assert await hours_ahead(system) == [0, 0]


@with_each_error
async def test_a_tell_and_its_lease_have_the_times_of_the_server(
    postgres_url: str, error: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with replica(postgres_url, error) as system:
        seen: list[list[int]] = []

        async def look(_diary: Diary, _line: str) -> None:
            seen.append(await hours_ahead(system))

        monkeypatch.setattr(Diary, "on_line", look)
        await system.ask(ADA, lambda _: BOB.tell_nowait("hello"))
        await eventually(lambda: seen, [[0, 0]])


@pytest.mark.parametrize(
    ("sender_error", "relay_error"), [(-DAY, 0), (0, DAY)], ids=["slow sender", "fast relay"]
)
async def test_a_wrong_clock_does_not_end_the_time_to_live_of_a_stored_tell(
    postgres_url: str, sender_error: float, relay_error: float
) -> None:
    options = SendOptions(time_to_live=HOUR)
    with mock.patch.object(Receivers, "send", side_effect=ConnectionError):
        async with replica(postgres_url, sender_error) as sender:
            await sender.ask(ADA, lambda _: BOB.tell_nowait("hello", options=options))
    async with replica(postgres_url, relay_error) as relay:
        await eventually(partial(hours_ahead, relay), [])
        assert await relay.ask(BOB, read) == ["hello"]


async def test_the_server_lets_no_timer_be_claimed_early(postgres_url: str) -> None:
    """A replica may not know yet that the clock of the server was set back."""
    async with replica(postgres_url, 0) as system:
        await system.ask(ADA, once(DAY, "ring"))
        [[needs, due]] = await query(system, "SELECT needs, expires FROM effactor_channels")
        claim = partial(outbox.claim, outbox.TrackLease("early", due), needs, due, [], 1)
        assert await store_of(system).database.write(claim) == []


@pytest.mark.parametrize(
    ("server_time", "expected"),
    [(1007, 1010), (2000, 2000), (500, 500)],
    ids=["a late answer", "set forward", "set back"],
)
def test_a_reading_replaces_an_earlier_reading_only_if_it_contradicts_it(
    monkeypatch: pytest.MonkeyPatch, server_time: float, expected: float
) -> None:
    clock = ServerClock()
    with monkeypatch.context() as patches:
        patches.setattr(time, "monotonic", lambda: 0.0)
        clock.on_reading(1000, asked_at=0)
        patches.setattr(time, "monotonic", lambda: 10.0)
        clock.on_reading(server_time, asked_at=6)
        assert clock.now() == expected
