"""Redis in a simulation: each command is a step, and so is a whole MULTI with its EXEC.

The commands of a pipeline without MULTI are steps of their own, because Redis does not promise to
run them together.

Invariants:

* A command that blocks times out on virtual time. The server gets it without its timeout, and a
  timer of the simulation unblocks it.
* A published message arrives in the step that publishes it: each proxy that has subscribed sends a
  PING, and the server delivers pending messages before it replies. The client sees neither the PING
  nor its reply.
* Keys expire on virtual time: see `redis_expiry`.
"""

import os
import re
import socket
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from enum import Enum, auto
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final, override

from effactor_interpreters.fibers.timer_labels import TimeoutLabelWithDuration
from effactor_interpreters.simulation.choices.servers import WITHOUT_TLS, ServerUrl
from effactor_interpreters.simulation.events import not_tried
from effactor_interpreters.simulation.events.timers import SimulatedTimer
from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.network.tcp import MemorySocket
from effactor_interpreters.simulation.servers.proxies import (
    TLS_HANDSHAKE,
    OutgoingRequest,
    RealServer,
    ServerProxy,
    connect_to,
)
from effactor_interpreters.simulation.servers.redis_expiry import KeyExpiry, with_real_expiry_time
from effactor_interpreters.simulation.servers.redis_messages import (
    ERRORS,
    PUSH,
    RedisCommand,
    ReplyReader,
    commands_in,
)
from effactor_interpreters.simulation.servers.requests import RequestOutcome, RequestRole

if TYPE_CHECKING:
    from effactor_interpreters.simulation.servers.connections import OpenConnections

_SEARCH_NAME: Final = b"effactor-search"
"""The client name that marks a database as being in use by a search."""

_PING_MARKER: Final = b"effactor-" + os.urandom(8).hex().encode()
"""A random argument for our own PINGs, so that we can recognize their replies."""

_SUBSCRIBING: Final = frozenset(("SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR"))
_ROUTINE: Final = frozenset(("AUTH", "CLIENT", "HELLO", "PING", "QUIT", "SELECT"))
_TRANSACTION_ENDS: Final = frozenset(("EXEC", "DISCARD", "RESET"))
_BLOCKED: Final = re.compile(rb"\bid=(\d+) .* flags=\w*b")
"""In a line of CLIENT LIST, the flag `b` marks a client that is blocked."""
_MAX_SHOWN: Final = 4
"""The maximum number of commands that the trace shows for one transaction."""


class RedisWatcher:
    """The simulator's own monitoring connection, which stays open for a whole series of runs.

    Use it only outside of the simulation.
    """

    def __init__(self, url: ServerUrl) -> None:
        self._url = url
        self._real: socket.socket | None = None

    def connect(self) -> None:
        """Connect, without reserving the database."""
        url = self._url
        self._real = connect_to(url)
        if url.password:
            self.call(b"AUTH", *(word.encode() for word in (url.user, url.password) if word))
        self.call(b"SELECT", url.database.encode())

    def open(self) -> None:
        """Connect and reserve the database. Raise `BlockingIOError` if another search uses it."""
        self.connect()
        database = self._url.database.encode()
        self.call(b"CLIENT", b"SETNAME", _SEARCH_NAME)
        claims = re.findall(rb"name=%b .* db=(\d+)" % _SEARCH_NAME, self.call(b"CLIENT", b"LIST"))
        if claims.count(database) > 1:
            raise BlockingIOError

    def call(self, *words: bytes) -> bytes:
        """Run a command, and return the raw bytes of its reply."""
        assert self._real is not None
        self._real.sendall(RedisCommand(words).encode())
        reader = ReplyReader()
        data = bytearray()
        while (reply := reader.take(data)) is None:
            more = self._real.recv(1 << 16)
            if not more:
                raise ConnectionError("it has closed the connection")
            data += more
        if reply.startswith(b"-NOPERM"):
            raise ConnectionError(
                f"{reply[1:].decode().strip()}; name a user in the URL who may run CLIENT, SELECT "
                "and scripts on all keys, while the code under test keeps its own"
            )
        if reply.startswith(ERRORS):
            raise ConnectionError(reply[1:].decode(errors="replace").strip())
        return reply

    def close(self) -> None:
        """Give up our exclusive use of the Redis database, and disconnect.

        Our connection's client name marks the database as in use. We clear the name first, because
        the next test may start before Redis notices the disconnect.
        """
        if self._real is not None:
            with self._real, suppress(OSError):
                self.call(b"CLIENT", b"SETNAME", b"")


class _DueReply(Enum):
    """The kind of reply that we expect from Redis.

    A reply answers either the client's command, or a CLIENT ID or PING that the simulator sent.
    """

    FOR_CLIENT = auto()
    CLIENT_ID = auto()
    MARK = auto()


class RedisProxy(ServerProxy):
    """Proxies one client connection to Redis.

    Attributes:
        client_id: The connection's id in Redis. It is fetched before the first blocking command.
        may_block: Whether the latest command is a blocking command, such as BLPOP.
        watched: The keys that the client is watching with WATCH.
    """

    ends_while_waiting: ClassVar[bool] = True

    def __init__(self, server: RedisServer, client: MemorySocket, address: object) -> None:
        super().__init__(server, client, address)
        self.client_id: bytes = b""
        self.may_block: bool = False
        self.watched: list[bytes] = []
        self._redis = server
        self._due: deque[_DueReply] = deque()
        self._reader = ReplyReader()
        self._has_subscribed = False
        self._is_in_multi = False
        self._timeout = 0.0  # the blocking command's timeout in seconds, or 0 for no limit
        self._timer: SimulatedTimer | None = None

    @property
    @override
    def awaits_reply(self) -> bool:
        return bool(self._due)

    # ------------------------------------------------------------ the client's requests

    @override
    def take_request(self) -> OutgoingRequest | None:
        if self.from_client.startswith(TLS_HANDSHAKE):
            raise escape("TLS to Redis", WITHOUT_TLS)
        commands: list[RedisCommand] = []
        size = 0
        for command, size in commands_in(self.from_client):  # noqa: B007 - the last one counts
            commands.append(command)
            if commands[0].name != "MULTI" or command.name in _TRANSACTION_ENDS:
                break
        if not commands:
            return None
        del self.from_client[:size]
        for command in commands:
            self._redis.check(command)
            if command.name == "SELECT" and command.words[1:]:
                self.database: str = command.words[1].decode(errors="replace")
        shown = [command.short() for command in commands]
        if len(shown) > _MAX_SHOWN:
            shown[_MAX_SHOWN - 1 : -1] = ["..."]
        role = RequestRole.of(is_routine=all(command.name in _ROUTINE for command in commands))
        send = partial(self._send, commands)
        return OutgoingRequest("; ".join(shown), send, role, role is RequestRole.STATEMENT)

    def _send(self, commands: Sequence[RedisCommand]) -> None:
        self.may_block = False
        for command in commands:
            timeout_index = None if self._is_in_multi else command.timeout_index()
            if timeout_index is None:
                self._send_one(command)
            else:
                self._send_blocking(command, timeout_index)
        self.flush_notifications()

    def _send_one(self, command: RedisCommand) -> None:
        name = command.name
        tracks = name == "CLIENT" and b"TRACKING" in map(bytes.upper, command.words)
        self._has_subscribed |= name in _SUBSCRIBING or tracks
        # We expect exactly one reply per command, except for the SUBSCRIBE and UNSUBSCRIBE
        # commands. Redis answers those once per channel.
        is_counted = name and not name.endswith("SUBSCRIBE")
        if is_counted and not self._has_subscribed:
            self._due.append(_DueReply.FOR_CLIENT)
        elif not is_counted:
            self._has_subscribed = True
        self._is_in_multi = name == "MULTI" or (self._is_in_multi and name not in _TRANSACTION_ENDS)
        if name == "WATCH":
            self.watched += command.words[1:]
        elif name == "UNWATCH" or name in _TRANSACTION_ENDS:
            self.watched.clear()
        if name not in _ROUTINE:
            self._redis.sent_words += command.words[1:]
        self.write(with_real_expiry_time(command, self._redis.time_of_day).encode())

    def _send_blocking(self, command: RedisCommand, timeout_index: int) -> None:
        words = list(command.words)
        try:
            timeout = float(words[timeout_index])
        except ValueError:
            timeout = -1  # forward the invalid timeout, and let the server reject it
        if timeout > 0:
            words[timeout_index] = b"0"
        # Stream commands give the timeout in milliseconds, and all others in seconds.
        self._timeout = timeout / 1000 if command.name.startswith("X") else timeout
        self.may_block = True
        if not self.client_id:
            self._due.append(_DueReply.CLIENT_ID)
            self.write(RedisCommand([b"CLIENT", b"ID"]).encode())
        self._send_one(RedisCommand(words))

    @override
    def flush_notifications(self) -> None:
        if not self._has_subscribed:
            return
        if self._is_in_multi:
            raise ConnectionError("a connection that has subscribed must send MULTI with its EXEC")
        self._due.append(_DueReply.MARK)
        self.write(RedisCommand([b"PING", _PING_MARKER]).encode())

    @override
    def on_blocked(self) -> None:
        if self._timeout > 0:
            what = TimeoutLabelWithDuration(f"timeout of a Redis command ({self._timeout:g} s)")
            self._timer = self._redis.connections.scheduler.call_later(
                self._timeout, self._time_out, what
            )

    @override
    def on_unblocked(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _time_out(self) -> None:
        unblock = partial(self._redis.watcher.call, b"CLIENT", b"UNBLOCK", self.client_id)
        self._redis.step(self, unblock)

    # ------------------------------------------------------------ the server's replies

    @override
    def parse(self) -> None:
        while (reply := self._reader.take(self.from_server)) is not None:
            due = self._due[0] if self._due and not reply.startswith(PUSH) else None
            if due is _DueReply.CLIENT_ID:
                self._on_client_id(reply)
            elif due is _DueReply.MARK and _PING_MARKER in reply:
                self._due.popleft()
            else:
                self.for_client.extend(reply)
                if due is _DueReply.FOR_CLIENT:
                    self._due.popleft()
                is_routine = self.request is not None and self.request.role is RequestRole.ROUTINE
                if reply.startswith(ERRORS) and not is_routine:
                    # Keep only the error code, such as WRONGTYPE, because the text may quote
                    # arguments.
                    self.errors.append(reply[1:].split()[0].decode(errors="replace"))

    def _on_client_id(self, reply: bytes) -> None:
        self._due.popleft()
        if reply.startswith(b"-NOPERM"):
            raise ConnectionError(
                "a command that blocks needs the right to run CLIENT ID; grant it"
            )
        # Store the id if CLIENT ID succeeded. An error at this point means that the client has not
        # logged in. We can ignore that, because the client's blocking command will fail too.
        if not reply.startswith(ERRORS):
            self.client_id = reply[1:].strip()


class RedisServer(RealServer[RedisProxy]):
    """Manages the connections to one Redis server during a run.

    Attributes:
        time_of_day: The virtual time of the latest step, in the format of `time.time_ns`.
        sent_words: The arguments of all commands that were sent in the latest step.
    """

    def __init__(self, connections: OpenConnections, url: ServerUrl, watcher: RedisWatcher) -> None:
        super().__init__(connections, url)
        self.watcher: RedisWatcher = watcher
        self.time_of_day: int = 0
        self.sent_words: list[bytes] = []
        self._sent_at = 0  # the real time just before the latest commands were sent
        self._expiries: dict[RedisWatcher, KeyExpiry] = {}

    def let_keys_expire(self, watcher: RedisWatcher) -> None:
        """Make keys expire on virtual time in the database that *watcher* is connected to."""
        self._expiries[watcher] = KeyExpiry(watcher.call)

    @override
    def step(self, acting: ServerProxy | None, send: Callable[[], object]) -> None:
        now = self.connections.clocks.true_nanoseconds()
        self.time_of_day = self.connections.clocks.began + now

        def expire_and_send() -> None:
            watched = [key for proxy in self.proxies for key in proxy.watched]
            for expiry in self._expiries.values():
                expiry.advance_to(now, watched)
            self.sent_words.clear()
            self._sent_at = time.time_ns()
            send()

        super().step(acting, expire_and_send)
        try:
            with moved_to(None):
                for expiry in self._expiries.values():
                    expiry.record_expiries(self.sent_words, self._sent_at)
        except OSError as error:
            raise self.connections.record_server_failure(self.url, error) from error
        if any(expiry.has_deadlines for expiry in self._expiries.values()):
            self.connections.clocks.untried_delays.on_time_used()

    @override
    def new_proxy(self, client: MemorySocket, address: object) -> RedisProxy:
        return RedisProxy(self, client, address)

    def check(self, command: RedisCommand) -> None:
        """Raise an error if the simulator does not support *command*.

        If the command has a random result, record that the search does not try its other results.
        """
        if command.name == "CLIENT" and command.words[1:2] == [b"REPLY"]:
            raise escape("CLIENT REPLY", "a step ends with the reply of Redis, so keep replies on")
        if command.is_random():
            self.connections.leave_out(
                not_tried.RANDOM_NUMBERS.format(database="Redis", call=command.name)
            )

    @override
    def are_all_blocked(self) -> bool:
        busy = self.busy_proxies()
        if not all(proxy.may_block and proxy.client_id and not proxy.is_closing for proxy in busy):
            return False
        ids = [proxy.client_id for proxy in busy]
        return set(_BLOCKED.findall(self.watcher.call(b"CLIENT", b"LIST", b"ID", *ids))) == set(ids)

    @override
    def describe_wait(self, proxy: ServerProxy) -> RequestOutcome:
        return RequestOutcome("waits", "waits for data in Redis")
