"""The states and replies of persistent actors in Postgres, for any number of workers.

Invariants:

* Each transaction is one statement. So a worker that is paused or killed holds no lock on a row,
  and nothing lives in a session, which a pooler may change between two transactions.
* Each statement may be repeated. If the answer to a commit is lost, the second `save` loses against
  the first; the actor begins again, and finds its own reply.
* Only asyncpg gets the URL. Texts have its host and database, which a strict pattern has found: a
  URL in which a part of the password could pass for one of these is refused without being shown.

Rejected: the pool of asyncpg. It resets a connection after each use, and waits for the server to
confirm a cancellation, which a frozen server never does.
"""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from hashlib import sha256
from typing import Any, Final

from effactor._arguments import imported
from effactor.errors import StoreFailed

PATIENCE: Final = 10.0
"""Seconds for one statement, with all its repetitions."""
_CONNECTIONS: Final = 10
_LONGEST_KEY: Final = 1300  # bytes; an index takes about 2,700 for name and id together
_URL: Final = re.compile(
    r"postgres(?:ql)?://(?:[^][@/?#\x80-\U0010ffff]*@)?"  # user and password
    r"((?:[\w.%,-]|\[[\w:.%]+\]|:\d+(?![^,/?]))*(?:/[\w.%-]*)?)"  # hosts and database
    r"(?:\?(?:[\w.]+=[^@#&=]*(?:&|\Z))*)?"  # options
)
# Even with IF NOT EXISTS, CREATE needs the right to create, and fails beside another CREATE.
_SCHEMA: Final = """DO $$ BEGIN IF to_regclass('effactor_replies') IS NULL THEN
    PERFORM pg_advisory_xact_lock(hashtext('effactor'));
    CREATE TABLE IF NOT EXISTS effactor_actors (name text PRIMARY KEY, version bigint, state text);
    CREATE TABLE IF NOT EXISTS effactor_replies (name text, id text, at float8, message text,
        body text, PRIMARY KEY (name, id));
    CREATE INDEX IF NOT EXISTS effactor_replies_at ON effactor_replies (at); END IF; END $$"""
_ADVICE: Final = {  # by SQLSTATE
    "": "; check the server, and the host, port and options in the URL",
    "28P01": "; check the user and the password in the URL",
    "3D000": "; create it, or name another in the URL",
    "42501": "; grant the user CREATE on the schema, or all rights on the tables effactor_*",
}


def name_of(where: str, url: str) -> str:
    """Return a URL without user, password and options, or refuse it."""
    if found := _URL.fullmatch(url):
        return f"postgresql://{found[1]}"
    raise ValueError(
        f'{where}: store must be the path of a file, or a URL such as "postgresql://user:password'
        '@host:5432/database"; write special characters in its parts as urllib.parse.quote does'
    )


def _key(text: str) -> str:
    """Stand in for a name or id that Postgres refuses: with a NUL, or too long for an index."""
    data = text.encode(errors="surrogatepass")
    if text.isprintable() and len(data) <= _LONGEST_KEY:
        return text
    return f"{text[:100]!a}\t{sha256(data).hexdigest()}"  # by the tab, no other key equals it


class Postgres:
    """Has the methods of `Database` for persistent actors. All errors are `StoreFailed`."""

    def __init__(self, where: str, url: str) -> None:
        self.path: str = name_of(where, url)
        self._asyncpg = imported(f"{where}: a store in Postgres", "asyncpg", "asyncpg", "postgres")
        self._url, self._turns = url, asyncio.Semaphore(_CONNECTIONS)
        self._idle: list[Any] = []
        self._has_answered, self._most_idle = False, _CONNECTIONS

    async def start(self) -> None:
        """Connect, make the tables if they are missing, and check that they can be read."""
        await self.load("", "")

    async def load(self, name: str, id_: str) -> tuple[int, str | None, str | None, str | None]:
        """Return the version, the state, and the message and reply that this id had before."""
        query = """SELECT version, state, message, body FROM effactor_actors a
            LEFT JOIN effactor_replies r ON r.name = a.name AND id = $2 WHERE a.name = $1"""
        return await self._row(query, _key(name), _key(id_)) or (0, None, None, None)

    async def save(self, name: str, version: int, state: str, reply: tuple[Any, ...]) -> bool:
        """Store a state and a reply, unless *version* is not the latest any more."""
        change = """WITH won AS (INSERT INTO effactor_actors AS a VALUES ($1, $2::int8 + 1, $3)
            ON CONFLICT (name) DO UPDATE SET version = $2 + 1, state = $3 WHERE a.version = $2
            RETURNING 1)
            INSERT INTO effactor_replies SELECT $1, $4, $5, $6, $7 FROM won RETURNING 1"""
        return bool(await self._row(change, _key(name), version, state, _key(reply[0]), *reply[1:]))

    async def prune(self, until: float) -> bool:
        """Delete some of the replies up to this time; return whether there were any."""
        change = """DELETE FROM effactor_replies WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM effactor_replies WHERE at <= $1 LIMIT 5000)) RETURNING 1"""
        return bool(await self._row(change, until))

    async def _row(self, *statement: object) -> Any:
        """Run a statement; repeat it while a server that has answered before is away."""
        reason = f"no answer in {PATIENCE:g} seconds; check the server and the network"
        with suppress(TimeoutError):
            async with asyncio.timeout(PATIENCE), self._turns:
                while True:
                    try:
                        return await self._attempt(statement)
                    except Exception as error:
                        code, text = getattr(error, "sqlstate", ""), str(error) or repr(error)
                    reason = text.splitlines()[0] + _ADVICE.get(code, "")
                    # These classes pass: connection, conflict, resources, shutdown.
                    if not self._has_answered or code[:2] not in {"", "08", "40", "53", "57"}:
                        break
                    await asyncio.sleep(0.1)
        raise StoreFailed(self.path, reason)

    async def _attempt(self, statement: tuple[object, ...]) -> Any:
        is_new, keep, connect = not self._idle, 0, self._asyncpg.connect
        # Without the cache, statements have no names: behind a pooler they would be lost.
        db = await connect(self._url, statement_cache_size=0) if is_new else self._idle.pop()
        try:
            if is_new:
                await db.execute(_SCHEMA)
            row = await db.fetchrow(*statement)
            self._has_answered, keep = True, self._most_idle
            return row
        finally:  # after a failure none is kept: what has ended one has usually ended all
            self._idle.append(db)
            self._disconnect(keep)

    def _disconnect(self, keep: int) -> None:
        while len(self._idle) > keep:
            self._idle.pop().terminate()

    async def close(self) -> None:
        """Close the connections without waiting for the server. Later statements keep none open."""
        self._most_idle = 0
        self._disconnect(0)
