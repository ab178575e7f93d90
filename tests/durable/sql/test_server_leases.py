"""A lease on a server, as its own process sees it. The tests set the clocks, and delay answers."""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import cast

import pytest
from durable.sql.lease_without_thread import lease_without_thread

from effactor_interpreters.durable.sql.replica_leases import ServerLease
from effactor_interpreters.durable.sql.run_ownership import Renewal
from effactor_interpreters.runtime.state.world import World
from effactor_interpreters.storage.database import Database

LEASE = 10  # seconds
DELAY = 3  # seconds for each answer of the server


@dataclass
class Clocks:
    """What a lease uses of a `World`."""

    monotonic: float = 0
    time_of_day: float = 0

    def clock(self) -> float:
        return self.monotonic

    def now(self) -> datetime:
        return datetime.fromtimestamp(self.time_of_day, UTC)

    def set(self, seconds: float) -> None:
        self.monotonic = seconds
        self.time_of_day = seconds


@dataclass
class SlowServer:
    """What a lease uses of a `Database`."""

    clocks: Clocks
    renews: bool = True
    started: float = 0

    async def write(self, _make: object, **_options: bool) -> Renewal | None:
        self.clocks.set(self.clocks.monotonic + DELAY)
        return Renewal(0, self.started, has_orphans=False) if self.renews else None


@pytest.fixture
def clocks() -> Clocks:
    return Clocks()


@pytest.fixture
def server(clocks: Clocks) -> SlowServer:
    return SlowServer(clocks)


@pytest.fixture
async def lease(server: SlowServer, clocks: Clocks) -> ServerLease:
    """A lease that was requested at the time 0."""
    # The fakes have only the methods that a lease calls.
    taken = lease_without_thread(
        cast("Database", server), "ada", LEASE, cast("World", clocks), renews=False
    )
    await taken.take()
    return taken


async def renew(lease: ServerLease) -> None:
    await lease._renew()


async def test_a_lease_is_counted_from_the_request_to_join(
    lease: ServerLease, clocks: Clocks
) -> None:
    clocks.set(LEASE - 1)
    assert lease.is_valid()
    clocks.set(LEASE)
    assert not lease.is_valid()


async def test_a_lease_is_counted_from_the_request_of_its_renewal(
    lease: ServerLease, clocks: Clocks
) -> None:
    requested_at = clocks.monotonic
    await renew(lease)
    clocks.set(requested_at + LEASE - 1)
    assert lease.is_valid()
    clocks.set(requested_at + LEASE)
    assert not lease.is_valid()


async def test_a_lease_ends_in_time_although_the_time_of_day_was_set_back(
    lease: ServerLease, clocks: Clocks
) -> None:
    clocks.monotonic = LEASE
    assert not lease.is_valid()


async def test_a_lease_stays_ended_when_the_time_of_day_is_set_back(
    lease: ServerLease, clocks: Clocks
) -> None:
    clocks.time_of_day = LEASE
    assert not lease.is_valid()
    clocks.time_of_day = clocks.monotonic
    assert not lease.is_valid()


async def test_a_lease_stays_ended_when_its_renewal_is_confirmed_too_late(
    lease: ServerLease, clocks: Clocks
) -> None:
    clocks.set(LEASE - 1)
    await renew(lease)
    assert not lease.is_valid()


async def test_a_lease_ends_at_once_when_another_server_has_renewed_it(
    lease: ServerLease, server: SlowServer
) -> None:
    server.started = 1
    await renew(lease)
    assert not lease.is_valid()


async def test_a_lease_ends_at_once_when_the_server_refuses_its_renewal(
    lease: ServerLease, server: SlowServer
) -> None:
    server.renews = False
    await renew(lease)
    assert not lease.is_valid()
