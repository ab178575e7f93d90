"""`NotifyHints`: wakes up other processes after a change, with Postgres LISTEN and NOTIFY.

Notifications are sent after the commit, and at most once per `_NOTIFY_PAUSE`, because NOTIFY takes
a server-wide lock. Behind a connection pooler they may never arrive. Polling still finds every
change, only later.

The listening connection is otherwise idle, so it also runs the checks that must not wait for a
connection of the pool. A check that gets no answer replaces it, as it must be after a failover.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import Context
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final, final, override
from uuid import uuid4

from effactor_interpreters.storage.database import Database, Hints
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.loop_time import LoopTimeout
from effactor_interpreters.storage.transactions import execute

if TYPE_CHECKING:
    from effactor_interpreters.storage.postgres.pool import AsyncpgConnection, ConnectionPool

_CHANNEL: Final = "effactor"
_NOTIFY_PAUSE: Final = 0.01  # how many seconds we wait between two NOTIFY statements
_TOPICS_AT_ONCE: Final = 400  # a payload must have fewer than 8,000 bytes
_RECONNECT_PAUSE: Final = 1.0
_CONNECT_TIMEOUT: Final = 3600.0  # each host has its own limit, which the user may choose
_LISTEN_TIMEOUT: Final = 10.0
_CHECK_TIMEOUT: Final = 2.0  # how many seconds a caller waits for a check
_FIRST_ATTEMPT_TIMEOUT: Final = 1.0
_FLUSH_TIMEOUT: Final = 0.2


@final
class _Check:
    """One run of the check, which all who have requested it share."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self.is_due = asyncio.Event()
        self.has_ended = asyncio.Event()


@final
class NotifyHints(Hints):
    """Sends and receives notifications through Postgres.

    One LISTEN connection stays open from the first `listen` call until `close`.
    """

    def __init__(
        self,
        database: Database,
        pool: ConnectionPool,
        check: Callable[[AsyncpgConnection], Awaitable[None]],
    ) -> None:
        """*check* is what `request_check` runs. It must limit its own time."""
        super().__init__()
        self._check = check
        self._next_check: _Check | None = None  # None unless we are listening
        self._database = database
        self._pool = pool
        self._sender = uuid4().hex  # lets us ignore our own notifications
        self._unsent: dict[str, None] = {}  # an ordered set of topics still to be announced
        self._sending: asyncio.Task[None] | None = None
        self._listening: asyncio.Task[None] | None = None
        self._first_attempt: asyncio.Future[None] | None = None  # to connect, until it has ended

    @override
    async def find_backend(self) -> int | None:
        if self._first_attempt is not None:
            await asyncio.wait([self._first_attempt], timeout=_FIRST_ATTEMPT_TIMEOUT)
            self._end_first_attempt()
        return self.backend

    def _end_first_attempt(self) -> None:
        if self._first_attempt is not None:
            self._first_attempt.set_result(None)
            self._first_attempt = None

    @override
    def listen(self, topic: str, listener: Callable[[], None]) -> None:
        super().listen(topic, listener)
        if self._listening is None or self._listening.done():
            self._first_attempt = asyncio.get_running_loop().create_future()
            self._listening = asyncio.create_task(self._keep_listening(), context=Context())

    @override
    def send(self, topic: str) -> None:
        super().send(topic)
        self._unsent[topic] = None
        if self._sending is None or self._sending.done():
            self._sending = asyncio.create_task(self._send_all(), context=Context())

    async def request_check(self) -> None:
        """Run the check on the listening connection, if we have one, and wait briefly for that.

        Our own task runs it, so that a cancelled caller does not cost us the connection.
        """
        check = self._next_check
        if check is None or check.loop is not asyncio.get_running_loop():
            return
        check.is_due.set()
        with suppress(TimeoutError), LoopTimeout(_CHECK_TIMEOUT):
            await check.has_ended.wait()

    async def close(self) -> None:
        """Wait briefly for pending notifications to be sent, and then stop listening."""
        tasks = [task for task in (self._sending, self._listening) if task and not task.done()]
        try:
            if self._sending in tasks:
                await asyncio.wait(tasks[:1], timeout=_FLUSH_TIMEOUT)
        finally:
            for task in tasks:
                task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    async def _send_all(self) -> None:
        while self._unsent:
            topics = list(islice(self._unsent, _TOPICS_AT_ONCE))
            for topic in topics:
                del self._unsent[topic]
            payload = " ".join([self._sender, *topics])
            notify = partial(execute, "SELECT pg_notify($1, $2)", _CHANNEL, payload)
            with suppress(StoreFailed):
                await self._database.write(notify, is_one_statement=True, is_repeatable=True)
            await asyncio.sleep(_NOTIFY_PAUSE)

    async def _keep_listening(self) -> None:
        while True:
            # Ignore errors and reconnect. If the server is down, our transactions will fail and
            # report that.
            with suppress(Exception):
                await self._listen_until_closed()
            self._end_first_attempt()
            await asyncio.sleep(_RECONNECT_PAUSE)

    async def _listen_until_closed(self) -> None:
        connection = await self._pool.acquire(_CONNECT_TIMEOUT)
        try:
            with LoopTimeout(_LISTEN_TIMEOUT):
                await connection.add_listener(_CHANNEL, self._on_notification)
                [[backend]] = await connection.fetch("SELECT pg_backend_pid()")
            # A pooler makes up the pid that it announces, and its backends outlive their clients.
            if backend == connection.get_server_pid():
                self.backend = backend
            self._end_first_attempt()
            await self._serve_checks(connection)
        finally:
            self.backend = None
            self._pool.abort(connection)

    async def _serve_checks(self, connection: AsyncpgConnection) -> None:
        """Run the checks that callers request, until the connection has ended."""
        upcoming = _Check()
        current = upcoming
        connection.add_termination_listener(lambda _: upcoming.is_due.set())
        self._next_check = upcoming
        try:
            while not connection.is_closed():
                await upcoming.is_due.wait()
                # A later caller needs another check, because this check may miss its reason.
                current = upcoming
                upcoming = _Check()
                self._next_check = upcoming
                await self._check(connection)
                current.has_ended.set()
        finally:
            self._next_check = None
            current.has_ended.set()
            upcoming.has_ended.set()

    def _on_notification(self, _connection: object, _pid: int, _channel: str, payload: str) -> None:
        sender, *topics = payload.split(" ")
        if sender != self._sender:
            for topic in topics:
                self.receive(topic)
