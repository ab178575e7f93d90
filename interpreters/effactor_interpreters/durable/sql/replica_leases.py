"""Leases: the right of a process to perform runs, for as long as others know that it lives.

On a file that is the lock of the file, which ends with the process. On a server it is a row, which
the replica renews ten times in the length of the lease. In a simulation the row is not renewed: it
expires when a fault has stopped its process for long enough.

Invariants:

* By the replica's own clocks, a lease ends before it does by the clock of the server. So a replica
  stops its steps in time even if the server is silent.
* A lease that has ended stays ended. The process takes a new one, under a new name.
* A lease ends if its database may have lost commits, as by a failover or a restore, because the
  replica then owns other runs than it has in memory. A renewal notices that by an earlier end than
  it has stored, or by another start of the server.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol, final

from effactor_interpreters.durable.sql import run_ownership
from effactor_interpreters.durable.sql.polling import wait_for_event
from effactor_interpreters.durable.sql.routing import ALL_WORKFLOWS, Workflows
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.postgres import PostgresDatabase
from effactor_interpreters.storage.sqlite import SqliteDatabase, run_transaction

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.durable.sql.run_ownership import Renewal
    from effactor_interpreters.runtime.state.world import World
    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.transactions import Transaction

_RENEWALS_PER_LEASE: Final = 10
_RENEWAL_TIMEOUTS_PER_LEASE: Final = 3
_IDLE_TIMEOUTS_PER_LEASE: Final = 2


class Lease(Protocol):
    """One lease, from `take` until `release`.

    Attributes:
        name: Of the replica.
    """

    name: str

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        """Join the replicas; return False if another process has the only lease of a file."""
        ...

    def is_valid(self) -> bool:
        """Tell whether it is certain that no other replica has taken over."""
        ...

    async def keep(self) -> None:
        """Renew the lease, and take over from dead replicas. Return when the lease has ended."""

    def end(self) -> None:
        """End the lease now, because the replica no longer knows which runs it owns."""

    def release(self) -> None:
        """Let another process have what this one holds outside of the tables."""


def leases_of(database: Database, seconds: float, world: World) -> Callable[[str], Lease]:
    """Return the function that makes a lease on a database, for the name of a replica."""
    if isinstance(database, SqliteDatabase):
        if database.is_server:
            return lambda name: SimulatedLease(database, name, seconds, world)
        return partial(FileLease, database)
    if isinstance(database, PostgresDatabase):
        # A replica that is paused inside of a transaction must lose its locks before its lease.
        database.idle_timeout = min(database.idle_timeout, seconds / _IDLE_TIMEOUTS_PER_LEASE)
    return lambda name: ServerLease(database, name, seconds, world)


@final
class FileLease:
    """The lock of a SQLite file."""

    def __init__(self, database: SqliteDatabase, name: str) -> None:
        self.name: str = name
        self._database = database
        self._has_lock = False
        self._has_ended = asyncio.Event()

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        """Take the lock of the file, and the runs of its previous owner."""
        self._has_lock = self._database.own()
        if not self._has_lock:
            return False
        try:
            await self._database.write(
                partial(run_ownership.join, self.name, math.inf, workflows, is_alone=True)
            )
        except BaseException:
            self.release()
            raise
        return True

    def is_valid(self) -> bool:
        """Tell whether this process still has the lock."""
        return self._has_lock and not self._has_ended.is_set()

    async def keep(self) -> None:
        """Wait: a lock needs no renewal."""
        await self._has_ended.wait()

    def end(self) -> None:
        """End the lease now."""
        self._has_ended.set()

    def release(self) -> None:
        """Release the lock."""
        if self._has_lock:
            self._has_lock = False
            self._database.disown()


@final
class SimulatedLease:
    """A row that is never renewed, so that virtual time can skip. It is an `ExpiringLease`."""

    def __init__(self, database: SqliteDatabase, name: str, seconds: float, world: World) -> None:
        self.name: str = name
        self.seconds: float = seconds
        self._database = database
        self._world = world
        self._has_expired = False
        self._has_ended = asyncio.Event()

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        """Join the replicas."""
        await self._database.write(
            partial(run_ownership.join, self.name, math.inf, workflows, is_alone=False)
        )
        return True

    def is_valid(self) -> bool:
        """Tell whether the lease lasts."""
        if self._has_expired:
            self.end()
        return not self._has_ended.is_set()

    async def keep(self) -> None:
        """Wait until the lease has ended."""
        await self._has_ended.wait()

    def expire(self) -> None:
        """Do what another replica does on a server when it finds this row expired."""
        self._has_expired = True
        remove = partial(
            run_ownership.leave, self.name, self._world.now().timestamp(), is_orderly=False
        )
        run_ownership.report_stuck(self._database.apply(partial(run_transaction, remove)))
        self._database.hints.send(run_ownership.DUE)
        self._database.hints.send(run_ownership.ENDED)

    def end(self) -> None:
        """End the lease now."""
        self._has_ended.set()

    def release(self) -> None:
        """Do nothing: the lease is only its row."""


@final
class ServerLease:
    """A row with the time until which the replica is taken to live."""

    def __init__(self, database: Database, name: str, seconds: float, world: World) -> None:
        self.name: str = name
        self._database = database
        self._seconds = seconds
        self._world = world
        self._has_ended = asyncio.Event()
        # The end by two clocks: the monotonic one stands still while a machine is suspended.
        self._end_by_monotonic_clock = -math.inf
        self._end_by_time_of_day = -math.inf
        self._takeover: asyncio.Task[None] | None = None
        self._last_renewal: Renewal | None = None

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        """Join the replicas."""
        extend = self._begin_extension()
        join = partial(self._join, workflows)
        self._last_renewal = await self._database.write(join, is_repeatable=True)
        extend()
        return True

    def _join(self, workflows: Workflows) -> Transaction[Renewal | None]:
        yield from run_ownership.join(self.name, self._seconds, workflows, is_alone=False)
        return (yield from run_ownership.renew(self.name, self._seconds))

    def _begin_extension(self) -> partial[None]:
        """Read the clocks before a statement is sent; return what to call when it has succeeded."""
        return partial(self._extend, self._world.clock(), self._world.now().timestamp())

    def _extend(self, monotonic_time: float, time_of_day: float) -> None:
        self._end_by_monotonic_clock = monotonic_time + self._seconds
        self._end_by_time_of_day = time_of_day + self._seconds

    def _seconds_left(self) -> float:
        by_monotonic_clock = self._end_by_monotonic_clock - self._world.clock()
        by_time_of_day = self._end_by_time_of_day - self._world.now().timestamp()
        return min(by_monotonic_clock, by_time_of_day)

    def is_valid(self) -> bool:
        """Tell whether the lease lasts by the clocks of this process."""
        if self._seconds_left() <= 0:
            self.end()
        return not self._has_ended.is_set()

    async def keep(self) -> None:
        """Renew the lease until it has ended."""
        renewing = asyncio.create_task(self._renew_regularly())
        try:
            while self.is_valid():
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._has_ended.wait(), self._seconds_left())
        finally:
            renewing.cancel()
            if self._takeover is not None:
                self._takeover.cancel()

    async def _renew_regularly(self) -> None:
        pause = self._seconds / _RENEWALS_PER_LEASE
        while True:
            await wait_for_event(asyncio.Event(), pause, self._world, "renewal of a lease")
            # One connection that has gone silent must not cost the whole lease.
            with suppress(StoreFailed, TimeoutError):
                await asyncio.wait_for(self._renew(), self._seconds / _RENEWAL_TIMEOUTS_PER_LEASE)

    async def _renew(self) -> None:
        last = self._last_renewal
        if last is None:  # the row had expired when a repeated join found it
            self.end()
            return
        extend = self._begin_extension()
        renewal = await self._database.write(
            partial(run_ownership.renew, self.name, self._seconds, last.expires),
            is_one_statement=True,
            is_repeatable=True,
            is_urgent=True,
        )
        # An answer that comes after the end of the lease must not revive it.
        if renewal is None or renewal.server_started != last.server_started or not self.is_valid():
            self.end()
            return
        self._last_renewal = renewal
        extend()
        # In a task of its own, because it may wait for a lock that a paused replica has.
        if renewal.has_orphans and (self._takeover is None or self._takeover.done()):
            self._takeover = asyncio.create_task(self._take_over())

    async def _take_over(self) -> None:
        take_over = partial(run_ownership.take_over, self._world.now().timestamp())
        with suppress(StoreFailed):  # the next renewal finds the same orphans
            run_ownership.report_stuck(await self._database.write(take_over, is_repeatable=True))
            self._database.hints.send(run_ownership.DUE)

    def end(self) -> None:
        """End the lease now."""
        self._has_ended.set()

    def release(self) -> None:
        """Do nothing: the lease is only its row."""
