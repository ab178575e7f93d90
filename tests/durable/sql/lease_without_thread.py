"""A `ServerLease` that renews on the loop of its test, so that the test controls its clock."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, cast

from effactor_interpreters.durable.sql.lost_transactions import LostTransactions
from effactor_interpreters.durable.sql.replica_leases import ServerLease
from effactor_interpreters.runtime.state.world import World
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.lease_thread import LeaseThread
from effactor_interpreters.storage.transactions import Transaction


class _NoThread:
    """Has the methods of `LeaseThread`, but does everything on the current loop."""

    def __init__(self, database: Database, *, renews: bool) -> None:
        self._database = database
        self._renews = renews
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, main: object) -> None:
        pass

    async def reserve_connection(self) -> None:
        pass

    async def run[A](self, work: Coroutine[Any, Any, A]) -> A:
        return await work

    def stop(self) -> None:
        for task in self._tasks:
            task.cancel()

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        if self._renews:
            self._tasks.append(asyncio.create_task(work))
        else:
            work.close()

    async def write[A](self, make: Callable[[], Transaction[A]], **options: bool) -> A:
        return await self._database.write(make, is_repeatable=True, **options)

    def call_on_worker_loop(self, callback: Callable[[], None]) -> None:
        callback()


def lease_without_thread(
    database: Database, name: str, seconds: float, world: World, *, renews: bool = True
) -> ServerLease:
    """Return a lease. Unless it *renews* by itself, the test calls its `_renew`."""
    thread = cast("LeaseThread", _NoThread(database, renews=renews))  # it has the same methods
    return ServerLease(database, name, seconds, world, thread, LostTransactions(database))
