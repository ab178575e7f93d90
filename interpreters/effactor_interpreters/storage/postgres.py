"""The states and replies of persistent actors in Postgres, for any number of workers.

Invariants:

* Each transaction is one statement. So a worker that is paused or killed holds no lock on a row,
  and nothing lives in a session, which a pooler may change between two transactions.
* Each statement may be repeated. If the answer to a commit is lost, the second `save` loses against
  the first; the actor begins again, and finds its own reply.
* A frozen server delays a statement for at most `STATEMENT_TIMEOUT`, and `close` not at all.
* A forked child makes its own connections, and leaves those of its parent alone.
* Only asyncpg gets the URL. Texts have its host and database, which a strict pattern has found: a
  URL in which a part of the password could pass for one of these is refused without being shown.

Rejected: the pool of asyncpg. It belongs to one event loop and one process, and cannot be used
after `close`. Before it takes a connection back, it waits for the server to confirm a cancellation,
which a frozen server never does.
"""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from hashlib import sha256
from typing import TYPE_CHECKING, Final, Protocol

from effactor._arguments import imported
from effactor.errors import StoreFailed
from effactor_interpreters.storage.forks import never_finalize, watch_forks
from effactor_interpreters.storage.store import PRUNED_AT_ONCE, read_schema, stored_actor

if TYPE_CHECKING:
    from effactor_interpreters.storage.store import Row, StoredActor, StoredReply

STATEMENT_TIMEOUT: Final = 10.0
"""Seconds for one statement, with all its attempts."""
_RETRY_PAUSE: Final = 0.1  # seconds
_MAX_CONNECTIONS: Final = 10
_LONGEST_KEY: Final = 1300  # bytes; an index takes about 2,700 for name and id together
_URL: Final = re.compile(
    r"postgres(?:ql)?://(?:[^][@/?#\x80-\U0010ffff]*@)?"  # user and password
    r"((?:[\w.%,-]|\[[\w:.%]+\]|:\d+(?![^,/?]))*(?:/[\w.%-]*)?)"  # hosts and database
    r"(?:\?(?:[\w.]+=[^@#&=]*(?:&|\Z))*)?"  # options
)

_SCHEMA: Final = read_schema("postgres_actors_schema.sql")
_LOAD: Final = """
SELECT version, state, at, message, body
FROM effactor_actors AS actors
LEFT JOIN effactor_replies AS replies ON replies.name = actors.name AND replies.id = $2
WHERE actors.name = $1
"""
_SAVE: Final = """
WITH won AS (
    INSERT INTO effactor_actors AS actors (name, version, state) VALUES ($1, $2::int8 + 1, $3)
    ON CONFLICT (name) DO UPDATE SET version = $2 + 1, state = $3 WHERE actors.version = $2
    RETURNING 1
)
INSERT INTO effactor_replies (name, id, at, message, body) SELECT $1, $4, $5, $6, $7 FROM won
RETURNING 1
"""
_PRUNE: Final = """
DELETE FROM effactor_replies
WHERE ctid = ANY (ARRAY(SELECT ctid FROM effactor_replies WHERE at <= $1 LIMIT $2))
RETURNING 1
"""

_NO_SQLSTATE: Final = ""  # the error is of the network, not of the server
_ADVICE: Final = {
    _NO_SQLSTATE: "; check the server, and the host, port and options in the URL",
    "28P01": "; check the user and the password in the URL",
    "3D000": "; create it, or name another in the URL",
    "42501": "; grant the user CREATE on the schema, or all rights on the tables effactor_*",
}
# The first two characters of a SQLSTATE: connection, conflict, resources, shutdown.
_TRANSIENT_CLASSES: Final = frozenset({_NO_SQLSTATE, "08", "40", "53", "57"})


def name_of(where: str, url: str) -> str:
    """Return a URL without user, password and options, or refuse it."""
    match = _URL.fullmatch(url)
    if match is None:
        raise ValueError(
            f"{where}: store must be the path of a file, or a URL such as "
            '"postgresql://user:password@host:5432/database"; write special characters in its '
            "parts as urllib.parse.quote does"
        )
    return f"postgresql://{match[1]}"


def _key(text: str) -> str:
    """Replace a name or an id that Postgres refuses: with a NUL, or too long for an index."""
    data = text.encode(errors="surrogatepass")
    if text.isprintable() and len(data) <= _LONGEST_KEY:
        return text
    # A tab is not printable, so the replacement cannot equal a key that was left unchanged.
    return f"{text[:100]!a}\t{sha256(data).hexdigest()}"


class _AsyncpgConnection(Protocol):
    """What this module uses of asyncpg, which has no type hints."""

    async def execute(self, query: str, /) -> object: ...
    async def fetchrow(self, query: str, /, *arguments: object) -> Row | None: ...
    def terminate(self) -> None: ...


class _ConnectionPool:
    """Runs statements on a few connections. It never waits for the server to end one."""

    def __init__(self, where: str, url: str) -> None:
        self._asyncpg = imported(f"{where}: a store in Postgres", "asyncpg", "asyncpg", "postgres")
        self._url = url
        self._permits = asyncio.Semaphore(_MAX_CONNECTIONS)
        self._open: set[_AsyncpgConnection] = set()
        self._idle: list[_AsyncpgConnection] = []
        self._is_closed = False
        watch_forks(self)

    async def fetch_row(self, query: str, arguments: tuple[object, ...]) -> Row | None:
        """Run a statement once, and return its first row or None."""
        async with self._permits:
            connection = self._idle.pop() if self._idle else await self._connect()
            try:
                row = await connection.fetchrow(query, *arguments)
            except BaseException:
                self._terminate(connection)
                self._terminate_idle()  # what has ended one connection has usually ended all
                raise
            self._idle.append(connection)
            if self._is_closed:
                self._terminate_idle()
            return row

    def close(self) -> None:
        """End the idle connections. Later statements keep none open."""
        self._is_closed = True
        self._terminate_idle()

    def after_fork(self) -> None:
        """Leave the connections to the parent."""
        for connection in self._open:
            never_finalize(connection)
        self._open.clear()
        self._idle.clear()
        self._permits = asyncio.Semaphore(_MAX_CONNECTIONS)

    async def _connect(self) -> _AsyncpgConnection:
        # Without the cache, statements have no names: behind a pooler they would be lost.
        connection: _AsyncpgConnection = await self._asyncpg.connect(
            self._url, statement_cache_size=0
        )
        self._open.add(connection)
        try:
            await connection.execute(_SCHEMA)
        except BaseException:
            self._terminate(connection)
            raise
        return connection

    def _terminate(self, connection: _AsyncpgConnection) -> None:
        if connection in self._open:  # not if it is the parent's
            self._open.remove(connection)
            connection.terminate()

    def _terminate_idle(self) -> None:
        while self._idle:
            self._terminate(self._idle.pop())


class Postgres:
    """A `Store` in a database of Postgres."""

    def __init__(self, where: str, url: str) -> None:
        self.path: str = name_of(where, url)
        self._pool = _ConnectionPool(where, url)
        self._has_answered = False

    async def start(self) -> None:
        """Connect, make the tables if they are missing, and check that they can be read."""
        await self.load("", "")

    async def load(self, name: str, message_id: str) -> StoredActor:
        """Return the state of an actor, and its reply to the message with this id."""
        row = await self._fetch_row(_LOAD, _key(name), _key(message_id))
        return stored_actor(message_id, row)

    async def save(self, name: str, version: int, state: str, reply: StoredReply) -> bool:
        """Store a state and a reply, unless *version* is not the latest any more."""
        row = await self._fetch_row(
            _SAVE, _key(name), version, state, _key(reply.id), reply.at, reply.message, reply.body
        )
        return row is not None

    async def prune(self, until: float) -> bool:
        """Delete some of the replies up to this time; return whether there were any."""
        return await self._fetch_row(_PRUNE, until, PRUNED_AT_ONCE) is not None

    async def close(self) -> None:
        """Close the connections without waiting for the server. Later statements keep none open."""
        self._pool.close()

    async def _fetch_row(self, query: str, *arguments: object) -> Row | None:
        """Run a statement; repeat it while a server that has answered before is away."""
        reason = f"no answer in {STATEMENT_TIMEOUT:g} seconds; check the server and the network"
        with suppress(TimeoutError):
            async with asyncio.timeout(STATEMENT_TIMEOUT):
                while True:
                    try:
                        row = await self._pool.fetch_row(query, arguments)
                    except Exception as error:
                        reason = _reason(error)
                        if not self._has_answered or not _is_transient(error):
                            break
                    else:
                        self._has_answered = True
                        return row
                    await asyncio.sleep(_RETRY_PAUSE)
        # Outside of `except`, because the frames of asyncpg's error have the password.
        raise StoreFailed(self.path, reason)


def _sqlstate(error: Exception) -> str:
    return getattr(error, "sqlstate", _NO_SQLSTATE)


def _is_transient(error: Exception) -> bool:
    return _sqlstate(error)[:2] in _TRANSIENT_CLASSES


def _reason(error: Exception) -> str:
    """Return one line about an error, with the way out."""
    text = str(error) or repr(error)
    return text.splitlines()[0] + _ADVICE.get(_sqlstate(error), "")
