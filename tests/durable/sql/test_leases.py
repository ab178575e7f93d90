"""Each kind of lease on tables in memory and a fake clock. See also test_server_leases.py."""

import asyncio
import math
import sqlite3
from collections.abc import Awaitable, Callable, Iterator
from datetime import UTC, datetime
from functools import wraps
from typing import NamedTuple, cast

import pytest
from durable.sql.lease_without_thread import lease_without_thread
from releases.direct_tables import DirectTables, direct_tables
from worlds import FakeClockLoop

from effactor.errors import RunStuck, StoreFailed
from effactor_interpreters.durable.sql.replica_leases import Lease, SimulatedLease, leases_of
from effactor_interpreters.durable.sql.run_ownership import DUE, ENDED, replica_names
from effactor_interpreters.runtime.state.world import World
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.transactions import Transaction, execute

LEASE = 30  # seconds
FAILURE = StoreFailed("the store", "it is down")
MISFIT = RunStuck("r", "it does not fit")

JOIN = {"is_repeatable": True}
RENEWAL = {"is_one_statement": True, "is_repeatable": True}
TAKEOVER = {"is_repeatable": True}


def on_fake_clock[**P](test: Callable[P, Awaitable[None]]) -> Callable[P, None]:
    @wraps(test)
    def run(*args: P.args, **kwargs: P.kwargs) -> None:
        with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
            runner.run(test(*args, **kwargs))

    return run


def seconds() -> int:
    return round(asyncio.get_running_loop().time())


class LoopClocks:
    """What a lease uses of a `World`."""

    def clock(self) -> float:
        return asyncio.get_running_loop().time()

    def now(self) -> datetime:
        return datetime.fromtimestamp(seconds(), UTC)

    def call_later(self, delay: float, callback: Callable[[], None], what: str) -> asyncio.Handle:
        return asyncio.get_running_loop().call_later(delay, callback)


class Request(NamedTuple):
    at: int
    options: dict[str, bool]


class Server:
    """What a lease uses of a `Database`. A trouble comes before the request of its number."""

    def __init__(self, tables: DirectTables) -> None:
        self.hints = tables.database.hints
        self.requests: list[Request] = []
        self.troubles: dict[int, Callable[[], Awaitable[object]]] = {}
        self._tables = tables

    async def write[A](self, make: Callable[[], Transaction[A]], **options: bool) -> A:
        trouble = self.troubles.get(len(self.requests))
        self.requests.append(Request(seconds(), options))
        if trouble is not None:
            await trouble()
        return self._tables.write(make())

    async def read[A](self, make: Callable[[], Transaction[A]]) -> A | tuple[()]:
        """SQLite has no table of locks, so only the names of the replicas can be read."""
        return self._tables.write(make()) if make is replica_names else ()

    def times_of(self, options: dict[str, bool]) -> list[int]:
        return [request.at for request in self.requests[1:] if request.options == options]


async def fail() -> None:
    raise FAILURE


async def stay_silent() -> None:
    await asyncio.Event().wait()


@pytest.fixture
def tables() -> Iterator[DirectTables]:
    """The replica "bob" has a row."""
    with direct_tables() as made:
        made.insert("replicas", name="bob", expires=LEASE)
        yield made


@pytest.fixture
def server(tables: DirectTables) -> Server:
    return Server(tables)


def lease_on(database: object) -> Lease:
    # The fakes have only the methods that a lease calls.
    world = cast("World", LoopClocks())
    if isinstance(database, Server):
        return lease_without_thread(cast("Database", database), "ada", LEASE, world)
    return leases_of(cast("Database", database), LEASE, world)("ada")


def lease_of_kind(kind: str, tables: DirectTables) -> Lease:
    tables.database.is_server = kind == "simulated"
    return lease_on(Server(tables) if kind == "server" else tables.database)


async def keep_for(duration: float, lease: Lease) -> None:
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(lease.keep(), duration)


def heard_hints(tables: DirectTables) -> list[str]:
    heard: list[str] = []
    tables.database.hints.listen(DUE, lambda: heard.append(DUE))
    tables.database.hints.listen(ENDED, lambda: heard.append(ENDED))
    return heard


def add_refused_run(tables: DirectTables, by: str) -> None:
    tables.insert(
        "runs", id="r", state="running", epoch=1, wake=0, refused_by=by, reason=MISFIT.reason
    )


# ---------------------------------------------------------------- all kinds


@pytest.mark.parametrize(
    ("kind", "names", "expires"),
    [
        ("file", ["ada"], math.inf),
        ("simulated", ["ada", "bob"], math.inf),
        ("server", ["ada", "bob"], LEASE),
    ],
)
@on_fake_clock
async def test_a_lease_is_a_row_and_on_a_file_the_only_one(
    tables: DirectTables, kind: str, names: list[str], expires: float
) -> None:
    assert await lease_of_kind(kind, tables).take()
    assert tables.column("replicas", "name") == names
    assert tables.column("replicas", "expires")[0] == expires


@pytest.mark.parametrize("kind", ["file", "simulated", "server"])
@on_fake_clock
async def test_a_lease_is_kept_until_it_is_ended(tables: DirectTables, kind: str) -> None:
    lease = lease_of_kind(kind, tables)
    await lease.take()
    assert lease.is_valid()
    asyncio.get_running_loop().call_later(2 * LEASE + 1, lease.end)
    await lease.keep()
    assert seconds() == 2 * LEASE + 1
    assert not lease.is_valid()


@pytest.mark.parametrize("kind", ["file", "server"])
@on_fake_clock
async def test_a_lease_is_not_valid_before_it_is_taken(tables: DirectTables, kind: str) -> None:
    assert not lease_of_kind(kind, tables).is_valid()


# ---------------------------------------------------------------- a file


async def test_a_file_has_a_second_lease_only_after_the_first_was_released(
    tables: DirectTables,
) -> None:
    first = lease_on(tables.database)
    second = lease_on(tables.database)
    await first.take()
    assert not await second.take()
    first.release()
    assert not first.is_valid()
    assert await second.take()


async def test_a_lease_releases_no_lock_of_a_file_that_another_has(tables: DirectTables) -> None:
    released = lease_on(tables.database)
    await released.take()
    released.release()
    await lease_on(tables.database).take()
    released.release()
    lease_on(tables.database).release()
    assert tables.database.is_owned


async def test_a_lease_that_fails_to_join_releases_the_lock_of_its_file(
    tables: DirectTables,
) -> None:
    tables.write(execute("DROP TABLE replicas"))
    with pytest.raises(sqlite3.OperationalError):
        await lease_on(tables.database).take()
    assert not tables.database.is_owned


# ---------------------------------------------------------------- a simulation


@on_fake_clock
async def test_a_simulated_lease_that_expires_is_taken_over_as_after_a_crash(
    tables: DirectTables, caplog: pytest.LogCaptureFixture
) -> None:
    lease = lease_of_kind("simulated", tables)
    assert isinstance(lease, SimulatedLease)
    await lease.take()
    await asyncio.sleep(lease.seconds)
    add_refused_run(tables, by="bob")
    tables.insert("runs", id="s", state="running", owner="ada")
    hints = heard_hints(tables)
    lease.expire()
    assert not lease.is_valid()
    assert tables.column("runs", "crashes") == [0, 1]
    assert tables.column("runs", "state_changed") == [LEASE, None]
    assert caplog.messages == [str(MISFIT)]
    assert hints == [DUE, ENDED]


# ---------------------------------------------------------------- a server


@pytest.mark.parametrize(("before", "after"), [(LEASE, LEASE / 2), (1, 1)])
def test_a_paused_replica_loses_its_locks_on_postgres_within_half_of_its_lease(
    before: float, after: float
) -> None:
    database = PostgresDatabase("test", "postgresql://db/shop")
    database.idle_timeout = before
    lease_on(database)
    assert database.idle_timeout == after


@on_fake_clock
async def test_a_lease_is_renewed_ten_times_in_its_length_while_it_is_kept(server: Server) -> None:
    lease = lease_on(server)
    await lease.take()
    await keep_for(7, lease)
    await asyncio.sleep(LEASE)
    assert server.requests == [Request(0, JOIN), Request(3, RENEWAL), Request(6, RENEWAL)]


@pytest.mark.parametrize(("trouble", "times"), [(fail, [3, 6]), (stay_silent, [3, 16])])
@on_fake_clock
async def test_a_renewal_is_repeated_after_a_failure_or_a_third_of_the_lease(
    server: Server, trouble: Callable[[], Awaitable[None]], times: list[int]
) -> None:
    server.troubles[1] = trouble
    lease = lease_on(server)
    await lease.take()
    await keep_for(times[-1] + 1, lease)
    assert server.times_of(RENEWAL) == times


@on_fake_clock
async def test_a_lease_ends_on_time_although_the_server_is_silent(server: Server) -> None:
    server.troubles = dict.fromkeys(range(2, 9), stay_silent)
    lease = lease_on(server)
    await lease.take()
    await lease.keep()
    assert seconds() == 3 + LEASE


@on_fake_clock
async def test_a_lease_ends_at_the_first_renewal_after_the_database_has_lost_one(
    tables: DirectTables, server: Server
) -> None:
    lease = lease_on(server)
    await lease.take()
    asyncio.get_running_loop().call_later(4, lambda: tables.update("replicas", expires=LEASE - 1))
    await asyncio.wait_for(lease.keep(), LEASE)
    assert seconds() == 6


@on_fake_clock
async def test_a_lease_ends_if_a_repeated_join_finds_its_row_expired(
    tables: DirectTables, server: Server
) -> None:
    tables.insert("replicas", name="ada", expires=-1)
    lease = lease_on(server)
    await lease.take()
    await lease.keep()
    assert seconds() == 3


@pytest.mark.parametrize(("troubles", "at"), [({}, 3), ({2: fail}, 6)], ids=["at once", "repeated"])
@on_fake_clock
async def test_a_renewal_that_finds_an_expired_lease_takes_over(
    tables: DirectTables,
    server: Server,
    caplog: pytest.LogCaptureFixture,
    troubles: dict[int, Callable[[], Awaitable[object]]],
    at: int,
) -> None:
    server.troubles = troubles
    lease = lease_on(server)
    await lease.take()
    add_refused_run(tables, by="ada")
    tables.write(execute("UPDATE replicas SET expires = -1 WHERE name = 'bob'"))
    hints = heard_hints(tables)
    await keep_for(10, lease)
    assert server.times_of(TAKEOVER)[-1] == at
    assert tables.value("runs", "state_changed") == at
    assert caplog.messages == [str(MISFIT)]
    assert hints == [DUE]


@on_fake_clock
async def test_a_takeover_that_waits_delays_no_renewal_and_ends_with_the_lease(
    tables: DirectTables, server: Server
) -> None:
    server.troubles[2] = stay_silent
    lease = lease_on(server)
    await lease.take()
    tables.insert("runs", id="r", owner="gone")
    await keep_for(10, lease)
    assert server.times_of(RENEWAL) == [3, 6, 9]
    assert server.times_of(TAKEOVER) == [3]
    await asyncio.sleep(1)
    assert asyncio.all_tasks() == {asyncio.current_task()}
