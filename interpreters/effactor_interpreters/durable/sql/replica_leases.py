"""Leases: a process may perform runs only as long as the others know that it is alive.

On SQLite the lease is a file lock, which ends with the process. On a server it is a row, which the
replica renews ten times per lease period, in a `LeaseThread`. In a simulation the row is not
renewed: it expires when a fault has stopped its process for long enough.

Invariants:

* A lease expires earlier by the replica's own clocks than by the server's clock. So a replica stops
  its steps in time even if the server is silent.
* The renewals begin with the join, in the same thread. So they do not need the worker's loop to
  turn even once.
* A lease that has ended stays ended. The process takes a new lease, under a new name.
* A lease ends if the database may have lost commits, as in a failover or a restore. The runs that
  the replica owns would then differ from the runs in its memory. A renewal detects this if the
  stored expiry is earlier than the one it last wrote, or if the server's start time has changed.
"""

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final, Protocol, final

from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.sql import run_ownership
from effactor_interpreters.durable.sql.loop_watch import watch_worker_loop
from effactor_interpreters.durable.sql.lost_transactions import LostTransactions
from effactor_interpreters.durable.sql.routing import ALL_WORKFLOWS, Workflows
from effactor_interpreters.durable.sql.run_ownership import Renewal
from effactor_interpreters.runtime.state.world import World
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.lease_thread import LeaseThread
from effactor_interpreters.storage.loop_time import LoopTimeout
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.sqlite.database import SqliteDatabase, run_transaction
from effactor_interpreters.storage.transactions import Transaction

_RENEWALS_PER_LEASE: Final = 10
_RENEWAL_TIMEOUTS_PER_LEASE: Final = 3
_IDLE_TIMEOUTS_PER_LEASE: Final = 2


class Lease(Protocol):
    """One lease, from `take` until `release`.

    Attributes:
        name: The replica's name.
    """

    name: str

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        """Register this replica. Return False if another process has locked the SQLite file."""
        ...

    def is_valid(self) -> bool:
        """Return True only if it is certain that no other replica has taken over our runs."""
        ...

    async def keep(self) -> None:
        """Until the lease ends, keep renewing it and taking over from dead replicas."""

    def end(self) -> None:
        """End the lease now, because the replica no longer knows which runs it owns."""

    def release(self) -> None:
        """Release any resource that is not in the database, such as a file lock."""


def leases_of(database: Database, seconds: float, world: World) -> Callable[[str], Lease]:
    """Return a factory that takes a replica name, and creates the right lease for *database*."""
    if isinstance(database, SqliteDatabase):
        if database.is_server:
            return lambda name: SimulatedLease(database, name, seconds, world)
        return partial(FileLease, database)
    assert isinstance(database, PostgresDatabase)
    # Keep the timeout for idle transactions shorter than the lease. If a replica freezes inside a
    # transaction, Postgres then releases the transaction's locks before the lease expires.
    database.idle_timeout = min(database.idle_timeout, seconds / _IDLE_TIMEOUTS_PER_LEASE)
    lost = LostTransactions(database)
    return lambda name: ServerLease(
        database, name, seconds, world, LeaseThread(database, LOG), lost
    )


@final
class FileLease:
    """A lease that a process holds by locking a SQLite file."""

    def __init__(self, database: SqliteDatabase, name: str) -> None:
        self.name: str = name
        self._database = database
        self._has_lock = False
        self._has_ended = asyncio.Event()

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        """Lock the file, and free the runs of its previous owner. Return False if it is locked."""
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
        return self._has_lock and not self._has_ended.is_set()

    async def keep(self) -> None:
        """Wait until the lease ends. A file lock needs no renewal."""
        await self._has_ended.wait()

    def end(self) -> None:
        self._has_ended.set()

    def release(self) -> None:
        if self._has_lock:
            self._has_lock = False
            self._database.disown()


@final
class SimulatedLease:
    """The lease on a simulated server.

    It ends only when `expire` or `end` is called. It is never renewed, so that virtual time can
    skip ahead. This implements `ExpiringLease`.
    """

    def __init__(self, database: SqliteDatabase, name: str, seconds: float, world: World) -> None:
        self.name: str = name
        self.seconds: float = seconds
        self._database = database
        self._world = world
        self._has_expired = False
        self._has_ended = asyncio.Event()

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        await self._database.write(
            partial(run_ownership.join, self.name, math.inf, workflows, is_alone=False)
        )
        return True

    def is_valid(self) -> bool:
        if self._has_expired:
            self.end()
        return not self._has_ended.is_set()

    async def keep(self) -> None:
        """Wait until the lease has ended."""
        await self._has_ended.wait()

    def expire(self) -> None:
        """Remove this replica and free its runs, as another replica would after a real expiry."""
        self._has_expired = True
        remove = partial(
            run_ownership.leave, self.name, self._world.now().timestamp(), is_orderly=False
        )
        run_ownership.report_stuck(self._database.apply(partial(run_transaction, remove)))
        self._database.hints.send(run_ownership.DUE)
        self._database.hints.send(run_ownership.ENDED)

    def on_resumed(self) -> None:
        self.end()

    def end(self) -> None:
        self._has_ended.set()

    def release(self) -> None:
        """Do nothing, because this lease holds nothing outside the database."""


@final
class ServerLease:
    """A lease that is a database row with an expiry time, which the replica keeps extending.

    The join and the renewals run in *thread*, and takeovers on the worker's loop. Both call
    `is_valid` and `end`.
    """

    def __init__(
        self,
        database: Database,
        name: str,
        seconds: float,
        world: World,
        thread: LeaseThread,
        lost_transactions: LostTransactions,
    ) -> None:
        self.name: str = name
        self._database = database
        self._seconds = seconds
        self._world = world
        self._thread = thread
        self._lost_transactions = lost_transactions
        # The flag decides, and the event only wakes `keep`. After a block, the worker's loop may
        # start a step before it runs the callback that sets the event.
        self._is_over = False
        self._has_ended = asyncio.Event()
        self._is_released = False
        # We track the expiry on two clocks, because the monotonic clock stops while the machine is
        # suspended.
        self._end_by_monotonic_clock = -math.inf
        self._end_by_time_of_day = -math.inf
        self._takeover: asyncio.Task[None] | None = None
        self._last_renewal: Renewal | None = None

    async def take(self, workflows: Workflows = ALL_WORKFLOWS) -> bool:
        try:
            self._thread.start(partial(watch_worker_loop, self._thread, self._seconds, self.end))
            await self._thread.reserve_connection()
            await self._thread.run(self._join_and_begin_renewals(workflows))
        except BaseException:
            self.release()
            raise
        return True

    async def _join_and_begin_renewals(self, workflows: Workflows) -> None:
        extend = self._begin_extension()
        self._last_renewal = await self._thread.write(partial(self._join, workflows))
        extend()
        if self._last_renewal is not None:
            remember = partial(self._lost_transactions.remember, self._last_renewal.replicas)
            self._thread.call_on_worker_loop(remember)
        self._thread.spawn(self._renew_regularly())

    def _join(self, workflows: Workflows) -> Transaction[Renewal | None]:
        # The join removes the expired replicas, whose transactions we must still end.
        earlier = yield from run_ownership.replica_names()
        yield from run_ownership.join(self.name, self._seconds, workflows, is_alone=False)
        renewal = yield from run_ownership.renew(self.name, self._seconds)
        return renewal and renewal._replace(replicas=renewal.replicas | earlier)

    def _begin_extension(self) -> partial[None]:
        """Return a callback that extends the lease locally, counting from now.

        Call this method before you send a renewal, and the callback once the renewal has succeeded.
        """
        return partial(self._extend, self._world.clock(), self._world.now().timestamp())

    def _extend(self, monotonic_time: float, time_of_day: float) -> None:
        self._end_by_monotonic_clock = monotonic_time + self._seconds
        self._end_by_time_of_day = time_of_day + self._seconds

    def _seconds_left(self) -> float:
        by_monotonic_clock = self._end_by_monotonic_clock - self._world.clock()
        by_time_of_day = self._end_by_time_of_day - self._world.now().timestamp()
        return min(by_monotonic_clock, by_time_of_day)

    def is_valid(self) -> bool:
        """Return whether the lease is still valid according to this process's clocks."""
        if self._seconds_left() <= 0:
            self.end()
        return not self._is_over

    async def keep(self) -> None:
        """Wait until the lease has ended. The renewals stop then, or if this is cancelled."""
        try:
            while self.is_valid():
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._has_ended.wait(), self._seconds_left())
        finally:
            self.release()

    async def _renew_regularly(self) -> None:
        while True:
            await asyncio.sleep(self._seconds / _RENEWALS_PER_LEASE)
            if not self.is_valid():
                return
            # Time out early, so that one hung connection leaves time for another attempt before the
            # lease expires.
            seconds = self._seconds / _RENEWAL_TIMEOUTS_PER_LEASE
            with suppress(StoreFailed, TimeoutError), LoopTimeout(seconds):
                await self._renew()

    async def _renew(self) -> None:
        last = self._last_renewal
        # `last` is None if the lease expired while `take` was still trying to register this
        # replica. Then there is nothing to renew.
        if last is None:
            self.end()
            return
        extend = self._begin_extension()
        renew = partial(run_ownership.renew, self.name, self._seconds, last.expires)
        renewal = await self._thread.write(renew, is_one_statement=True)
        # A response that arrives after the lease has ended must not revive it.
        if renewal is None or renewal.server_started != last.server_started or not self.is_valid():
            self.end()
            return
        self._last_renewal = renewal
        extend()
        self._thread.call_on_worker_loop(partial(self._begin_takeover, renewal))

    def _begin_takeover(self, renewal: Renewal) -> None:
        """Begin to clean up after other replicas, if *renewal* shows that one is gone."""
        self._lost_transactions.remember(renewal.replicas)
        if self._is_released or (self._takeover is not None and not self._takeover.done()):
            return
        if renewal.has_orphans or self._lost_transactions.has_seen_others_than(renewal.replicas):
            # The takeover may wait for a lock that a frozen replica holds, so it does not use the
            # connection of our renewals.
            self._takeover = asyncio.create_task(self._take_over(renewal))

    async def _take_over(self, renewal: Renewal) -> None:
        take_over = partial(run_ownership.take_over, self._world.now().timestamp())
        with suppress(StoreFailed):  # the next renewal will trigger another attempt
            if renewal.has_orphans:
                stuck = await self._database.write(take_over, is_repeatable=True)
                run_ownership.report_stuck(stuck)
                self._database.hints.send(run_ownership.DUE)
            await self._lost_transactions.end()

    def end(self) -> None:
        self._is_over = True
        self._thread.call_on_worker_loop(self._has_ended.set)

    def release(self) -> None:
        """Stop the renewals and the takeover, and close the connection of the renewals."""
        self._is_released = True
        self._thread.stop()
        if self._takeover is not None:
            self._takeover.cancel()
