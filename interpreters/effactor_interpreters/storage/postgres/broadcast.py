"""`NotifyBroadcast`: sends texts to all processes, with Postgres LISTEN and NOTIFY.

One connection both listens and sends, one statement at a time. We use no table.

Invariants:

* A text arrives whole or not at all. A long text is cut into pieces, which one transaction sends.
  Postgres delivers the notifications of a transaction together, and in order.
* Any role can send pieces, so we keep only those that can be part of a text of `MAX_TEXT`.
  So a process holds at most 16 MiB of incomplete messages.
* We never send a text twice. We ping before we send, so a connection that has ended while it was
  idle costs the sender no error.
* A text whose `send` has failed does not arrive after a later text. Its statement may still be on
  the way, so we terminate our previous session when we reconnect.
* The owner learns of each gap before it gets a later text. Only a ping reveals a connection that a
  firewall has dropped, so we also ping while we are idle.
* We refuse a pooler that loses notifications.
* No error that we raise contains the password, not even in a chained error.

Rejected:

* Sharing the connection of the store's hints. A system may have another store, or none. And hints
  may be lost, so they need neither pings nor a direct connection.
* Sending through a pool. Concurrent texts then overtake each other.
"""

import asyncio
import math
import re
from contextlib import suppress
from datetime import datetime
from functools import partial
from hashlib import sha256
from typing import Final, NamedTuple, final
from uuid import uuid4

from effactor._internal.arguments import import_optional
from effactor_interpreters.storage.broadcast import MAX_TEXT, BroadcastOwner
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.loop_time import Countdown, LoopTimeout
from effactor_interpreters.storage.postgres.connector import Connector
from effactor_interpreters.storage.postgres.destination import destination_of
from effactor_interpreters.storage.postgres.driver import STATEMENT_TIMEOUT, reason_of
from effactor_interpreters.storage.postgres.pool import AsyncpgConnection, ConnectionPool
from effactor_interpreters.storage.postgres.sessions import AS_LOGIN_ROLE
from effactor_interpreters.storage.postgres.sqlstates import READ_ONLY, sqlstate_of
from effactor_interpreters.storage.postgres.url import PostgresUrl

# These are all in seconds.
PING_INTERVAL: Final = 2.0
PING_TIMEOUT: Final = 3.0
SEND_RETRY_TIME: Final = STATEMENT_TIMEOUT  # how long a sender tries to reconnect
_RECONNECT_PAUSE: Final = 0.5

# A notification must have fewer than 8,000 bytes. Each piece begins with its number and the number
# of pieces. That also keeps Postgres from merging equal notifications of one transaction:
# https://www.postgresql.org/docs/current/sql-notify.html
_PIECE_SIZE: Final = 7900
_MAX_PIECES: Final = math.ceil(MAX_TEXT / _PIECE_SIZE)
_PIECE: Final = re.compile(r"(?P<number>\d{1,9})/(?P<count>\d{1,9}) (?P<text>.*)", re.DOTALL)

_NOTIFY: Final = "SELECT pg_notify($1, piece) FROM unnest($2::text[]) AS piece"
_OWN_SESSION: Final = f"""
    SELECT pid, backend_start FROM pg_stat_activity WHERE {AS_LOGIN_ROLE} AND pid = pg_backend_pid()
"""  # noqa: S608 - of constants
_END_SESSION: Final = f"""
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE {AS_LOGIN_ROLE} AND pid = $1 AND backend_start = $2 AND pid <> pg_backend_pid()
"""  # noqa: S608 - of constants
_NO_PERMISSION: Final = "42501"


class _Session(NamedTuple):
    """Identifies a session of the server, which may later reuse its pid."""

    pid: int
    started: datetime


class _BehindPooler(Exception):
    """A connection works, but gets no notifications."""


def channel_of(schema: str) -> str:
    """Return the name of a schema's channel. We use a hash, since a name has at most 63 bytes."""
    return f"effactor_topics_{sha256(schema.encode()).hexdigest()[:32]}"


@final
class NotifyBroadcast:
    """A `Broadcast` on a real server."""

    def __init__(self, url: str, owner: BroadcastOwner) -> None:
        where = "ActorSystem"
        asyncpg = import_optional(
            f"{where}: a broker on Postgres", "asyncpg", "asyncpg", "postgres"
        )
        parsed = PostgresUrl.parse(where, url, "broker")
        self._path = parsed.name
        self._channel = channel_of(parsed.schema)
        self._owner = owner
        # Behind a pooler, a prepared statement could fail before we can give the right advice.
        connect = partial(asyncpg.connect, statement_cache_size=0)
        self._connector = Connector(connect, destination_of(where, parsed))
        self._connect_limit = self._connector.time_limit(STATEMENT_TIMEOUT)
        # The second connection is only for `_refuse_pooler`.
        self._pool = ConnectionPool(partial(self._connector.connect, STATEMENT_TIMEOUT), 2)
        self._lock = asyncio.Lock()  # held while we use or replace the connection
        self._connection: AsyncpgConnection | None = None
        self._session: _Session | None = None  # the latest session in which we have listened
        self._has_ended = asyncio.Event()  # asks for a ping before the interval is over
        self._is_watched = False
        self._has_gap = False
        self._pieces: list[str] = []
        self._notifications = 0  # how many have arrived

    async def connect(self) -> None:
        """Return when we are listening, or raise `StoreFailed`."""
        async with self._lock:
            await self._working_connection()

    def keep_listening(self) -> None:
        """Start the task that pings and reconnects."""
        if not self._is_watched:
            self._is_watched = True
            self._owner.spawn(self._watch())

    def close(self) -> None:
        self._disconnect()
        self._pool.close()

    # ------------------------------------------------------------ sending and receiving

    async def send(self, text: str) -> None:
        """Send a text. Postgres notifies the sending session before it answers the statement."""
        starts = range(0, len(text), _PIECE_SIZE)
        pieces = [
            f"{number}/{len(starts)} {text[start : start + _PIECE_SIZE]}"
            for number, start in enumerate(starts, 1)
        ]
        async with self._lock:
            connection = await self._wait_for_connection()
            try:
                with self._answer_within(STATEMENT_TIMEOUT):
                    await connection.fetch(_NOTIFY, self._channel, pieces)
            except Exception as error:
                reason = reason_of(error)
            else:
                return
            self._disconnect()
        # Raise outside of `except` so that asyncpg's error is not chained.
        raise StoreFailed(self._path, f"{reason}; the message may have been published")

    def _on_notification(self, connection: object, _pid: int, _channel: str, payload: str) -> None:
        piece = _PIECE.fullmatch(payload)
        if piece is None or connection is not self._connection:
            return
        self._notifications += 1
        self._report_gap()  # a notification can come before the answer to our LISTEN
        number = int(piece["number"])
        count = int(piece["count"])
        if number == 1:
            self._pieces.clear()
        is_next = number == len(self._pieces) + 1
        # Text that is not ASCII could take four times the memory.
        if not (is_next and number <= count <= _MAX_PIECES and payload.isascii()):
            self._pieces.clear()
            return
        self._pieces.append(piece["text"])
        if number == count:
            text = "".join(self._pieces)
            self._pieces.clear()
            self._owner.on_text(text)

    def _answer_within(self, seconds: float) -> LoopTimeout:
        """Limit the wait for an answer. It may be behind many notifications, which buy it time."""
        return LoopTimeout(seconds, progress=lambda: self._notifications)

    # ------------------------------------------------------------ keeping the connection

    async def _watch(self) -> None:
        is_reported = False
        while True:
            self._has_ended.clear()
            try:
                await self.connect()
            except StoreFailed as error:
                if not is_reported:
                    self._owner.on_unreachable(error.reason)
                is_reported = True
                await asyncio.sleep(_RECONNECT_PAUSE)
                continue
            is_reported = False
            with suppress(TimeoutError):
                async with asyncio.timeout(PING_INTERVAL):
                    await self._has_ended.wait()

    async def _wait_for_connection(self) -> AsyncpgConnection:
        """Return a working connection. If the server has worked before, wait out a short outage."""
        retry_time = Countdown(SEND_RETRY_TIME)
        try:
            while True:
                try:
                    return await self._working_connection()
                except StoreFailed:
                    if self._session is None or retry_time.has_ended:
                        raise
                await asyncio.sleep(_RECONNECT_PAUSE)
        finally:
            retry_time.cancel()

    async def _working_connection(self) -> AsyncpgConnection:
        """Return the connection if it answers a ping, or else a new connection."""
        connection = self._connection
        if connection is not None:
            with suppress(Exception), self._answer_within(PING_TIMEOUT):
                await connection.execute("SELECT 1")
                return connection
            self._disconnect()
        try:
            return await self._open()
        except _BehindPooler:
            reason = (
                "the URL in broker= leads to a connection pooler, such as PgBouncer, which loses "
                "notifications; give broker= the URL of Postgres itself (store= can stay as it is)"
            )
        except Exception as error:
            reason = reason_of(error, self._connect_limit)
            if sqlstate_of(error) == READ_ONLY:
                self._connector.restore_order()
        # Raise outside of `except` so that asyncpg's error is not chained: its frames hold the
        # password.
        raise StoreFailed(self._path, reason)

    async def _open(self) -> AsyncpgConnection:
        try:
            connection = await self._pool.acquire(self._connect_limit)
            self._connection = connection
            connection.add_termination_listener(lambda _: self._has_ended.set())
            with self._answer_within(STATEMENT_TIMEOUT):
                [[pid, started]] = await connection.fetch(_OWN_SESSION)
                if pid == connection.get_server_pid():
                    await self._end_previous_session(connection)
                else:
                    # A proxy has made up the pid. It may have given our previous session to
                    # another client, so we must leave that session alone.
                    await self._refuse_pooler(connection)
                await connection.add_listener(self._channel, self._on_notification)
        except BaseException:
            self._disconnect()
            raise
        self._session = _Session(pid, started)
        self._report_gap()
        return connection

    async def _end_previous_session(self, connection: AsyncpgConnection) -> None:
        if self._session is None:
            return
        try:
            await connection.fetch(_END_SESSION, self._session.pid, self._session.started)
        except Exception as error:
            # Some providers forbid this function. Not listening at all would be worse.
            if sqlstate_of(error) != _NO_PERMISSION:
                raise

    async def _refuse_pooler(self, connection: AsyncpgConnection) -> None:
        """Raise `_BehindPooler` unless a notification reaches *connection* while it is idle.

        We try this out, because some hosted servers can only be reached through a proxy that keeps
        one session for each client, and such a proxy works.
        """
        # The pooler's session will go on listening, so use a channel that stays silent afterwards.
        channel = f"effactor_probe_{uuid4().hex}"
        has_arrived = asyncio.Event()

        def on_notification(*_details: object) -> None:
            has_arrived.set()

        await connection.add_listener(channel, on_notification)
        sender = await self._pool.acquire(self._connect_limit)
        try:
            await sender.execute(f"NOTIFY {channel}")
        finally:
            self._pool.abort(sender)
        try:
            with LoopTimeout(PING_TIMEOUT):
                await has_arrived.wait()
        except TimeoutError:
            raise _BehindPooler from None

    def _disconnect(self) -> None:
        self._has_gap = True
        self._pieces.clear()
        if self._connection is not None:
            self._pool.abort(self._connection)
            self._connection = None

    def _report_gap(self) -> None:
        if self._has_gap:
            self._has_gap = False
            self._owner.on_gap()
