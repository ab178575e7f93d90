"""Proxy Postgres for the simulator: split traffic into requests, and detect lock waits.

A request is everything that a client sends before it waits. An unanswered statement is either still
executing or waiting for a lock, and only the server knows which. So we ask the server over a
separate monitoring connection.

Invariants:

* A step ends only if each busy proxy waits for another proxy, and no proxies wait in a cycle. In a
  cycle, the server aborts one statement after its deadlock timeout, and the step waits for that.
* A notification arrives in the step of its commit: each proxy that listens sends a Sync, and the
  server delivers pending notifications before it replies. The client sees neither the Sync nor its
  reply.
* A request to cancel reaches the server only while the statement waits. Otherwise its signal could
  hit a later statement, by chance.
* The implicit commit of a statement that may change rows is a step of its own, so that another
  statement can run before it. In the extended protocol the commit is the Sync, which the proxy
  keeps back. A simple query gets BEGIN and COMMIT around it. The client sees the same replies as
  without that, and sees them only after the commit. `CALL`, `DO`, `COPY` and changes of the schema
  get no separate step for their commit.

Rejected:

* Ending a deadlock ourselves, to avoid the one-second timeout: the error would not be the server's,
  and PL/pgSQL could not catch it.
* Passing TLS through: we could not see where a request ends.
* Letting the server's clock follow virtual time. That needs a private server under libfaketime; or
  real sleeps. So the verdict only says when the two clocks were apart.
* Asking the server whether a statement has written, to save the step of its commit. `nextval`
  writes only at every 32nd call, so the runs of a schedule would differ.
"""

import asyncio
import re
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from graphlib import CycleError, TopologicalSorter
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, override

from effactor._internal.arguments import import_optional
from effactor_interpreters.fibers.diagnosis.phrases import join_phrases, phrase
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.choices.servers import WITHOUT_TLS, ServerUrl
from effactor_interpreters.simulation.events import not_tried
from effactor_interpreters.simulation.events.events import mention
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.guard import outside_simulation
from effactor_interpreters.simulation.sandbox.network.tcp import MemorySocket
from effactor_interpreters.simulation.servers import postgres_messages as wire
from effactor_interpreters.simulation.servers.proxies import (
    REPLY_TIMEOUT,
    TLS_HANDSHAKE,
    OutgoingRequest,
    RealServer,
    ServerProxy,
    connect_to,
)
from effactor_interpreters.simulation.servers.requests import (
    ProtocolAction,
    RequestOutcome,
    RequestRole,
)
from effactor_interpreters.simulation.servers.sql_text import (
    is_routine,
    may_change_rows,
    short_error,
    short_sql,
)
from effactor_interpreters.simulation.world.commits import may_commit
from effactor_interpreters.storage.postgres.connector import APPLICATION_NAME

if TYPE_CHECKING:
    from effactor_interpreters.simulation.servers.connections import OpenConnections


_SEARCH_LOCK: Final = int.from_bytes(b"effactor")
"""The key of the advisory lock that keeps two searches from using the same database."""

CHANNEL: Final = "effactor_simulation"
"""The NOTIFY channel on which our monitoring connection is told about commits."""

_BLOCKERS: Final = """
SELECT pid, pg_blocking_pids(pid) || pg_safe_snapshot_blocking_pids(pid)
FROM unnest($1::int[]) AS pid
"""
_DEFAULTS: Final = """
SELECT relname, string_agg(pg_get_expr(adbin, adrelid), ' ' ORDER BY adnum)
FROM pg_attrdef JOIN pg_class ON pg_class.oid = adrelid GROUP BY relname
"""
_INSERT: Final = re.compile(r"(?i)\b(?:insert\s+into|copy)\s+(?:\S+\.)?\"?(\w+)")
_DEADLOCK: Final = "40P01"
"""The SQLSTATE `deadlock_detected`."""
_MAX_SHOWN: Final = 2
"""The maximum number of statements that the trace shows for one request."""

CLOCK_IS_BEHIND: Final = (
    "Postgres's clock did not follow the sleeps: now() was behind by over a second for a statement"
)


def connect_to_postgres(
    asyncpg: Any, url: ServerUrl, settings: dict[str, str] | None = None
) -> Awaitable[Any]:
    """Open an asyncpg connection to *url*. The result is `Any`, because asyncpg is untyped."""
    if isinstance(url.address, str):
        host, _, port = url.address.rpartition("/.s.PGSQL.")
    else:
        host = url.address[0]
        port = str(url.address[1])
    connecting: Awaitable[Any] = asyncpg.connect(
        host=host,
        port=int(port),
        user=url.user or None,
        password=url.password or None,
        database=url.database or None,
        ssl=False,
        timeout=REPLY_TIMEOUT,
        command_timeout=REPLY_TIMEOUT,
        server_settings={"application_name": APPLICATION_NAME, **(settings or {})},
    )
    return connecting


class PostgresWatcher:
    """The simulator's own monitoring connection, which stays open for a whole series of runs.

    Use it only outside of the simulation.

    Attributes:
        database: The name of the connected database.
        defaults: Maps each table to the default expressions of its columns.
    """

    def __init__(self, url: ServerUrl) -> None:
        self._asyncpg = import_optional(
            "a Postgres URL in servers", "asyncpg", "asyncpg", "postgres"
        )
        self._url = url
        self._loop = asyncio.SelectorEventLoop()
        self._connection: Any = None  # asyncpg has no types
        self._notifications: list[str] | None = None  # None until we start listening
        self.database: str = ""
        self.defaults: dict[str, str] = {}

    def open(self) -> None:
        """Connect, and take the advisory lock that keeps other searches out of this database."""
        self._connection = self._run(connect_to_postgres(self._asyncpg, self._url))
        if self._value("SELECT pg_backend_pid()") != self._connection.get_server_pid():
            raise ConnectionError(
                "it is a pooler such as PgBouncer, which hides who waits for a lock; connect to "
                "Postgres itself"
            )
        if not self._value("SELECT pg_try_advisory_lock($1)", _SEARCH_LOCK):
            raise BlockingIOError
        self.database = str(self._value("SELECT current_database()"))
        self.defaults = dict(self._run(self._connection.fetch(_DEFAULTS)))

    def blockers(self, pids: Sequence[int]) -> dict[int, list[int]]:
        """Map each backend pid in *pids* to the pids of the backends that are blocking it."""
        return dict(self._run(self._connection.fetch(_BLOCKERS, pids)))

    def take_notifications(self) -> list[str]:
        """Return the payloads that were committed on `CHANNEL` since the last call."""
        if self._notifications is None:
            self._notifications = []
            self._run(self._connection.add_listener(CHANNEL, self._notified))
        self._value("SELECT 1")  # the server delivers pending notifications before it replies
        taken = self._notifications
        self._notifications = []
        return taken

    def _notified(self, _connection: object, _pid: int, _channel: str, payload: str) -> None:
        assert self._notifications is not None
        self._notifications.append(payload)

    def close(self) -> None:
        """Release the advisory lock and disconnect.

        We unlock explicitly, because the next search may start before the server notices the
        disconnect.
        """
        try:
            if self._connection is not None and not self._connection.is_closed():
                self._value("SELECT pg_advisory_unlock_all()")
                self._run(self._connection.close())
        except OSError:
            if self._connection is not None:
                # The server is gone, so there is no advisory lock left to release.
                self._connection.terminate()
        finally:
            self._loop.close()

    def _value(self, sql: str, *parameters: object) -> object:
        return self._run(self._connection.fetchval(sql, *parameters))

    def _run[T](self, call: Awaitable[T]) -> T:
        with outside_simulation():
            try:
                return self._loop.run_until_complete(call)
            except (self._asyncpg.PostgresError, self._asyncpg.InterfaceError) as error:
                raise ConnectionError(str(error)) from None


class PostgresWatchers:
    """The monitoring connections for all Postgres databases that a run may use."""

    def __init__(self, _connections: OpenConnections) -> None:
        self.watchers: list[PostgresWatcher] = []

    def end(self) -> None:
        """Leave the connections open, because later runs reuse them."""


class _PostponedCommit(NamedTuple):
    """An implicit commit that we have postponed to a separate step.

    Attributes:
        text: A short description of the request whose commit was postponed.
        is_simple: Whether the request used the simple query protocol.
    """

    text: str
    is_simple: bool


class PostgresProxy(ServerProxy):
    """Proxies one client connection to Postgres.

    Attributes:
        key: The backend's process id and secret key, which are needed to cancel a statement.
        is_interrupted: Whether the statement was cancelled, so that it no longer counts as blocked.
    """

    ends_while_waiting: ClassVar[bool] = False

    def __init__(self, server: PostgresServer, client: MemorySocket, address: object) -> None:
        super().__init__(server, client, address)
        self.key: bytes = b""
        self.is_interrupted: bool = False
        self._postgres = server
        # For each outstanding reply, the message types that can complete it.
        self._due: deque[bytes] = deque()
        self._prepared: dict[bytes, wire.PreparedSql] = {}
        self._described = wire.PreparedSql("")  # the statement that was prepared last
        self._sql = ""  # the SQL of the latest statement
        self._executed: list[str] = []  # all statements in the latest request
        self._has_started = False
        self._is_idle = True  # whether the connection is outside of a transaction
        self._is_copying = False  # whether the server is waiting for COPY data
        # Whether the server is discarding messages until the next Sync, as it does after an error.
        self._is_skipping = False
        self._listens = False
        # The types of upcoming replies to our own injected messages, which the client must not see.
        self._hidden: deque[bytes] = deque()
        self._postponed_commit: _PostponedCommit | None = None

    @property
    def pid(self) -> int:
        """The backend's process id, or 0 before login."""
        return int.from_bytes(self.key[:4])

    @property
    @override
    def awaits_reply(self) -> bool:
        return bool(self._due) and not self._is_copying

    @property
    @override
    def is_in_transaction(self) -> bool:
        return not self._is_idle

    @property
    @override
    def has_postponed_commit(self) -> bool:
        return self._postponed_commit is not None and not self.is_closed

    @override
    def serve_now(self) -> bool:
        if super().serve_now():
            return True
        # The simulator postpones autocommits, so another connection might still hold a lock that
        # our statement is waiting for. Run a postponed commit now. This works even while the event
        # loop is blocked.
        committing = [
            each
            for each in self._postgres.proxies
            if each.has_postponed_commit and not each.is_busy
        ]
        return self.is_busy and any(each.serve_now() for each in committing)

    # ------------------------------------------------------------ the client's requests

    @override
    def take_request(self) -> OutgoingRequest | None:
        if not self._has_started:
            return self._take_first_request()
        if self._postponed_commit is not None:
            role = RequestRole.IMPLICIT_COMMIT
            return OutgoingRequest(self._postponed_commit.text, self._commit, role, may_commit=True)
        messages: list[wire.WireMessage] = []
        for message in wire.messages_in(self.from_client):
            if message.kind == wire.TERMINATE:
                self.leave()
                return None
            messages.append(message)
            following = bytes(self.from_client[message.end : message.end + 1])
            # If a Sync follows the end of COPY, it belongs to the same request.
            ends_copy = message.kind in wire.COPY_ENDS and following != wire.SYNC
            if message.kind in wire.FLUSHES or ends_copy:
                return self._request_of(messages)
        return None

    def _take_first_request(self) -> OutgoingRequest | None:
        """Parse the startup message, which unlike later messages has no type byte."""
        data = self.from_client
        if data.startswith(TLS_HANDSHAKE):
            raise escape("TLS to Postgres", WITHOUT_TLS)
        size = int.from_bytes(data[:4])
        # Wait for more data if the message is incomplete. It has at least 8 bytes: a four-byte
        # length and a four-byte code.
        if len(data) < max(size, 8):
            return None
        message = bytes(data[:size])
        del data[:size]
        code = int.from_bytes(message[4:8])
        if code in wire.ENCRYPTION_CODES:
            self._postgres.has_refused_tls = True
            # Decline encryption on the server's behalf. The client may then continue unencrypted.
            self.end.send(b"N")
            return None
        if code == wire.CANCEL_CODE:
            pid = int.from_bytes(message[8:12])
            return OutgoingRequest(
                "(cancel the statement)", partial(self._cancel, pid), action=ProtocolAction.CANCEL
            )
        self._has_started = True
        self._postgres.has_logins = True
        self.database: str = wire.database_of(message)
        return OutgoingRequest("(log in)", partial(self._log_in, message), RequestRole.ROUTINE)

    def _request_of(self, messages: Sequence[wire.WireMessage]) -> OutgoingRequest:
        data = bytes(self.from_client[: messages[-1].end])
        del self.from_client[: len(data)]
        kinds = [message.kind for message in messages]
        send = partial(self._send, data, kinds)
        self._executed.clear()
        executed = [each for each in map(self._read, messages) if each is not None]
        self.sql: str = ";".join(dict.fromkeys(self._executed))
        role = RequestRole.of(is_routine=is_routine(self._sql))
        if executed:
            text = _joined(executed)
            if role is RequestRole.STATEMENT and self._commits_implicitly(kinds):
                return OutgoingRequest(text, partial(self._send_uncommitted, data, kinds, text))
            return OutgoingRequest(text, send, role, self._may_commit())
        if any(kind in wire.COPY_ENDS for kind in kinds):
            return OutgoingRequest("(the data of COPY)", send, action=ProtocolAction.COPY_DATA)
        if wire.PARSE in kinds and role is RequestRole.STATEMENT:
            text = f"(prepare) {short_sql(self._sql, quotes_names=True)}"
            return OutgoingRequest(
                text, send, RequestRole.PREPARATION, action=ProtocolAction.PREPARE
            )
        if wire.EXECUTE in kinds:
            return OutgoingRequest(
                "(fetch more rows)", send, role, action=ProtocolAction.FETCH_MORE_ROWS
            )
        return OutgoingRequest("(prepare)" if self.key else "(log in)", send, RequestRole.ROUTINE)

    def _read(self, message: wire.WireMessage) -> str | None:
        """Track a client's *message*, and return the statement that it executes, if any."""
        parameters: Sequence[object] = ()
        if message.kind == wire.PARSE:
            name, sql, types = message.body.split(b"\0", 2)
            self._described = wire.PreparedSql(wire.text_of(sql), wire.read_types(types))
            self._prepared[name] = self._described
            self._sql = self._described.sql
            return None
        if message.kind == wire.QUERY:
            self._sql = wire.text_of(message.body)
        elif message.kind == wire.BIND:
            _, name, values = message.body.split(b"\0", 2)
            prepared = self._prepared.get(name, wire.PreparedSql("EXECUTE"))
            self._sql = prepared.sql
            parameters = wire.read_parameters(values, prepared.types)
        else:
            return None
        self._postgres.check_statement(self._sql)
        self._executed.append(self._sql)
        return short_sql(self._sql, parameters, quotes_names=True)

    def _may_commit(self) -> bool:
        """Return whether the latest request may make changes permanent."""
        statements = [sql for sql in self._executed if not is_routine(sql)]
        return any(may_commit(sql, in_transaction=self.is_in_transaction) for sql in statements)

    def _commits_implicitly(self, kinds: Sequence[bytes]) -> bool:
        """Return whether the latest request runs in autocommit mode and may change rows."""
        is_whole = kinds == [wire.QUERY] or kinds[-1] == wire.SYNC
        is_outside = self._is_idle and not self._is_skipping
        # Remove duplicates, because `executemany` may repeat a statement thousands of times.
        sql = "\n;".join(dict.fromkeys(self._executed))
        return is_whole and is_outside and may_change_rows(sql)

    def _send_uncommitted(self, data: bytes, kinds: Sequence[bytes], text: str) -> None:
        self._postponed_commit = _PostponedCommit(text, is_simple=kinds[-1] == wire.QUERY)
        self._is_idle = False
        if self._postponed_commit.is_simple:
            self._hidden += (wire.COMMAND_COMPLETE, wire.READY, wire.READY)
            self._send(wire.query(b"BEGIN") + data, [wire.QUERY, wire.QUERY])
        else:
            self._send(data.removesuffix(wire.SYNC_MESSAGE) + wire.FLUSH_MESSAGE, kinds[:-1])

    def _commit(self) -> None:
        """Send the postponed commit. If the request failed, the server rolls back instead."""
        assert self._postponed_commit is not None
        is_simple = self._postponed_commit.is_simple
        self._postponed_commit = None
        if is_simple:
            self._hidden.append(wire.COMMAND_COMPLETE)
            self._send(wire.query(b"COMMIT"), [wire.QUERY])
        else:
            self._send(wire.SYNC_MESSAGE, [wire.SYNC])

    def _log_in(self, message: bytes) -> None:
        self._due.append(wire.LOGIN)
        self.write(message)

    def _send(self, data: bytes, kinds: Sequence[bytes]) -> None:
        for kind in kinds:
            self._is_copying &= kind not in wire.COPY_ENDS
            self._is_skipping &= kind != wire.SYNC
            if kind in wire.LAST_REPLIES and not (self._is_skipping or self._is_copying):
                self._due.append(wire.LAST_REPLIES[kind])
        self.write(data)

    def _cancel(self, pid: int) -> None:
        for proxy in self._postgres.busy_proxies():
            if proxy.pid == pid:
                proxy.interrupt()
        self.drop()  # like the server, close a cancel request's connection without replying

    @override
    def interrupt(self) -> None:
        """Cancel this connection's blocked statement."""
        self.is_interrupted = True
        with connect_to(self._postgres.url) as real:
            real.sendall(wire.cancel_request(self.key))
            real.recv(1)  # the server closes this connection once it has signalled the backend

    @override
    def flush_notifications(self) -> None:
        # Send a Sync message to make the server flush its notifications, but only while the
        # connection is idle. In a transaction the server withholds notifications anyway, and a Sync
        # would end the client's pipeline.
        if self._listens and self._is_idle and not (self._due or self._is_skipping):
            self._hidden.append(wire.READY)
            self._send(wire.SYNC_MESSAGE, [wire.SYNC])

    # ------------------------------------------------------------ the server's replies

    @override
    def parse(self) -> None:
        start = 0
        for message in wire.messages_in(self.from_server):
            if self._hidden and message.kind == self._hidden[0]:
                self._hidden.popleft()
            else:
                if message.kind == wire.READY:
                    # The request is over, so clear the queue of replies to hide from the client. It
                    # is not always empty: if a COMMIT that we injected has failed, the expected
                    # CommandComplete never came.
                    self._hidden.clear()
                self.for_client.extend(self.from_server[start : message.end])
            start = message.end
            self._on_server_message(message)
        del self.from_server[:start]

    def _on_server_message(self, message: wire.WireMessage) -> None:
        """Update the connection's state from a server's *message*."""
        due = self._due
        match message.kind:
            case wire.ERROR:
                self._fail(message.body)
                return
            case wire.AUTHENTICATION if int.from_bytes(message.body[:4]) in wire.LOGIN_CONTINUES:
                return
            case wire.BACKEND_KEY:
                self.key = message.body
            case wire.PARAMETER_TYPES:
                self._described.types = wire.read_types(message.body)
            case wire.COMMAND_COMPLETE if message.body == b"LISTEN\0":
                self._listens = True
            case wire.COPY_IN:
                self._is_copying = True
                while len(due) > 1:
                    due.pop()  # during COPY the server ignores a Sync
            case _:
                pass
        if message.kind == wire.READY:
            # "I" means idle. The other states mean an open or a failed transaction.
            self._is_idle = message.body == b"I"
        elif message.kind == wire.COMMAND_COMPLETE:
            self._is_idle = False  # assume an open transaction until the next ReadyForQuery
        # `due[0]` lists the message types that can complete the oldest outstanding reply.
        if due and message.kind in due[0]:
            due.popleft()

    def _fail(self, body: bytes) -> None:
        """Handle an error response, after which the server skips messages until the next Sync."""
        self.errors.append(short_error(self._sql, wire.error_field(body, b"M")))
        self.is_interrupted = False
        self._is_copying = False
        while self._due and wire.READY not in self._due[0]:
            self._due.popleft()
        self._is_skipping = not self._due
        if self._postponed_commit is not None:
            # We had postponed this statement's autocommit to a later step. The error has already
            # released the statement's locks, so end its transaction now.
            self._commit()
        if wire.error_field(body, b"C") == _DEADLOCK:
            self._postgres.connections.note_server_choice(not_tried.DEADLOCK_VICTIMS)


def _joined(statements: Sequence[str]) -> str:
    more = len(statements) - _MAX_SHOWN
    return "; ".join(statements[:_MAX_SHOWN]) + (f"; and {more} more" if more > 0 else "")


class PostgresServer(RealServer[PostgresProxy]):
    """Manages the connections to one Postgres server during a run.

    Attributes:
        has_refused_tls: Whether a client has asked for TLS, which we always decline.
        has_logins: Whether a client has started to log in without TLS.
    """

    def __init__(
        self, connections: OpenConnections, url: ServerUrl, watcher: PostgresWatcher
    ) -> None:
        super().__init__(connections, url)
        self.has_refused_tls: bool = False
        self.has_logins: bool = False
        self._watcher = watcher
        self._blockers: dict[int, list[int]] = {}

    @override
    def new_proxy(self, client: MemorySocket, address: object) -> PostgresProxy:
        self.connections.record.left_out[not_tried.PARALLEL_STATEMENTS] = None
        return PostgresProxy(self, client, address)

    @override
    def step(self, acting: ServerProxy | None, send: Callable[[], object]) -> None:
        was_open = [proxy for proxy in self.proxies if proxy.is_in_transaction or proxy is acting]
        super().step(acting, send)
        request = None if acting is None else acting.request
        is_statement = request is not None and request.role is RequestRole.STATEMENT
        if is_statement and self.connections.clocks.true_nanoseconds() > SECOND:
            self.connections.warnings[CLOCK_IS_BEHIND] = None
        if not all(proxy.is_in_transaction for proxy in was_open):
            try:
                for look in self.connections.after_transaction:
                    look()
            except OSError as error:
                raise self.connections.record_server_failure(self.url, error) from error

    def check_statement(self, sql: str) -> None:
        """Record whether *sql* uses random numbers, directly or through a column's default."""
        check = partial(self.connections.check_sql, "Postgres")
        check(sql, "a statement")
        for table in _INSERT.findall(sql):
            check(self._watcher.defaults.get(table, ""), f"a default of {table}")

    @override
    def are_all_blocked(self) -> bool:
        busy = self.busy_proxies()
        if any(not proxy.pid or proxy.is_interrupted or proxy.is_closing for proxy in busy):
            return False
        pids = [proxy.pid for proxy in busy]
        self._blockers = self._watcher.blockers(pids)
        if (
            not all(self._blockers.values())
            or self._external_blockers()
            or _has_cycle(self._blockers)
        ):
            return False
        # Postgres does not report the blockers of several backends atomically, so a lock may change
        # hands during our query. Trust the result only if a second query agrees.
        return len(busy) == 1 or self._watcher.blockers(pids) == self._blockers

    def _external_blockers(self) -> list[int]:
        """Return the pids of the backends outside of the simulation that block our statements."""
        own = {proxy.pid for proxy in self.proxies if not proxy.is_closed}
        return sorted({pid for pids in self._blockers.values() for pid in pids} - own)

    @override
    def explain_timeout(self) -> str:
        if not self._external_blockers():
            return super().explain_timeout()
        return (
            f"it waits for a lock of the process {self._external_blockers()[0]}, which is not "
            "part of the test; end that transaction, which may belong to a fixture or to reset"
        )

    @override
    def describe_wait(self, proxy: ServerProxy) -> RequestOutcome:
        pids = self._blockers[proxy.pid] if isinstance(proxy, PostgresProxy) else []
        holders = tuple(other.sender for other in self.proxies if other.pid in pids)
        names = join_phrases(" and ", map(mention, holders))
        return RequestOutcome("waits", phrase("waits for the lock of ", names), holders)

    @override
    def on_contended_resume(self) -> None:
        # Record that the server, not the simulator, chose which waiting statement runs next.
        # Postgres's lock queue is not fair: after an UPDATE, all waiters race for the new row
        # version.
        self.connections.note_server_choice(not_tried.WOKEN_STATEMENTS)

    @override
    def remarks(self) -> list[str]:
        if self.has_logins or not self.has_refused_tls:
            return []
        return [f"A client asked Postgres for TLS, but {WITHOUT_TLS}."]


def _has_cycle(blockers: dict[int, list[int]]) -> bool:
    try:
        TopologicalSorter(blockers).prepare()
    except CycleError:
        return True
    return False
