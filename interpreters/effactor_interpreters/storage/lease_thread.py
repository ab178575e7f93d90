"""`LeaseThread`: a thread that can renew leases while the worker's event loop is blocked.

The replicas of durable runs and the persistent actors both use it. Each has its own rule for how
long a blocked worker keeps a lease: see durable/sql/loop_watch.py and
runtime/persistence/renewals_in_blocks.py.

Invariants:

* The thread has an event loop and a connection of its own, so a blocked worker loop does not delay
  it. It opens that connection when it first needs it.
* It runs no code of the user's. A log handler may be what blocks, so a short-lived thread logs.
* The thread ends after `stop`, or when its main function ends. It delays no exit.

No thread can help while C code holds the GIL. That counts as a pause of the process.

Rejected:

* A process for renewals. It would survive the GIL, but would also renew for a paused worker.
* All database work in this thread. Transactions are generators that use the objects of the loop.
* `asyncio.Runner`. It starts one more thread to close, which fails if the process is exiting:
  https://github.com/python/cpython/issues/113964
"""

import asyncio
import logging
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Final, cast, final

from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.postgres.database import PostgresDatabase, ServerIsFull
from effactor_interpreters.storage.postgres.pool import ConnectionPool
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Transaction, execute

THREAD_NAME: Final = "effactor-lease"

type _Main = Callable[[], Coroutine[Any, Any, None]]


@final
class LeaseThread:
    """A thread for the leases in *database*, which can be started once."""

    worker_loop: asyncio.AbstractEventLoop
    worker_thread: int

    def __init__(self, database: Database, logger: logging.Logger) -> None:
        self._database = database
        self._logger = logger
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_stopped = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []  # a loop holds its tasks only weakly
        self._own_pool: ConnectionPool | None = None
        self._own_file: SqliteDatabase | None = None

    # ------------------------------------------------------------ called on the worker's loop

    def start(self, main: _Main) -> None:
        """Start the thread, which runs *main*.

        Raises:
            RuntimeError: If the operating system or Python refuses another thread.
        """
        self.worker_loop = asyncio.get_running_loop()
        self.worker_thread = threading.get_ident()
        loop = self._loop = asyncio.new_event_loop()
        thread = threading.Thread(
            target=self._run, args=(loop, main), name=THREAD_NAME, daemon=True
        )
        try:
            thread.start()
        except RuntimeError:
            loop.close()
            raise

    async def reserve_connection(self) -> None:
        """Open the thread's connection to Postgres now, and not only for its first write.

        Raises:
            StoreFailed: If the server has no room for that connection and one of the pool's.
        """
        ping = partial(execute, "SELECT 1")
        connect = partial(self.write_on_own_connection, ping, is_one_statement=True)
        with suppress(ServerIsFull):
            await self.run(connect())
            return
        # Our own pool may have filled the server, and would keep its connections for minutes.
        self._server.replace_connections()
        await self.run(connect(waits_for_room=True))
        await self._server.read(ping)

    async def run[A](self, work: Coroutine[Any, Any, A]) -> A:
        """Await *work* in the thread."""
        assert self._loop is not None
        return await _await_on(self._loop, work)

    def stop(self) -> None:
        """Let the thread cancel its tasks, close its connection, and end. This does not wait."""
        if self._loop is not None:
            _call_soon_on(self._loop, self._is_stopped.set)

    # ------------------------------------------------------------ called in the thread

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Run *work* in the background until the thread ends."""
        task = asyncio.create_task(work)
        task.add_done_callback(self._report_defect)
        self._tasks.append(task)

    async def write[A](
        self, make: Callable[[], Transaction[A]], *, is_one_statement: bool = False
    ) -> A:
        """Run a transaction that is safe to repeat.

        If the server refuses the thread's connection, borrow the worker's pool and loop.
        """
        with suppress(ServerIsFull):
            return await self.write_on_own_connection(make, is_one_statement=is_one_statement)
        borrow = self._database.write(make, is_one_statement=is_one_statement, is_repeatable=True)
        return await _await_on(self.worker_loop, borrow)

    async def write_on_own_connection[A](
        self,
        make: Callable[[], Transaction[A]],
        *,
        is_one_statement: bool,
        waits_for_room: bool = False,
    ) -> A:
        """Run a transaction that is safe to repeat, without the worker's loop.

        Raises:
            ServerIsFull: If the server refuses the connection, unless *waits_for_room* is true.
        """
        if isinstance(self._database, SqliteDatabase):
            if self._own_file is None:
                self._own_file = SqliteDatabase(self._database.path)
            return await self._own_file.write_unflushed(make)
        if self._own_pool is None:
            self._own_pool = self._server.new_reserved_pool()
        return await self._server.write_on(
            self._own_pool, make, is_one_statement=is_one_statement, waits_for_room=waits_for_room
        )

    def call_on_worker_loop(self, callback: Callable[[], None]) -> None:
        """Schedule *callback*, unless the worker's loop is closed. Any thread may call this."""
        if self._loop is not None:
            _call_soon_on(self.worker_loop, callback)

    def log(
        self, level: int, text: str, *values: object, error: BaseException | None = None
    ) -> None:
        """Log a line, without waiting for the log handlers."""
        log = partial(self._logger.log, level, text, *values, exc_info=error)
        with suppress(RuntimeError):  # the process is exiting, or can have no more threads
            threading.Thread(target=log, name=f"{THREAD_NAME}-log", daemon=True).start()

    @property
    def _server(self) -> PostgresDatabase:
        return cast("PostgresDatabase", self._database)  # the only kind besides a file

    def _run(self, loop: asyncio.AbstractEventLoop, main: _Main) -> None:
        try:
            loop.run_until_complete(self._serve(main))
            loop.run_until_complete(asyncio.sleep(0))  # lets a closed transport close its socket
        finally:
            loop.close()

    async def _serve(self, main: _Main) -> None:
        self.spawn(self._stop_after(main))
        await self._is_stopped.wait()
        if self._own_pool is not None:
            self._own_pool.close()
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
        if self._own_file is not None:
            await self._own_file.close()

    async def _stop_after(self, main: _Main) -> None:
        try:
            await main()
        finally:
            self._is_stopped.set()

    def _report_defect(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()) is not None:
            text = "the thread that renews this replica's lease has failed"
            self.log(logging.ERROR, text, error=error)


async def _await_on[A](loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, A]) -> A:
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(work, loop))


def _call_soon_on(loop: asyncio.AbstractEventLoop, callback: Callable[[], None]) -> None:
    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(callback)
