"""`Settings`: how a Redis server is reached. `Connection`: one connection to it.

`close` uses the private `_writer` of redis-py's connection, which this module checks.
"""

import asyncio
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from importlib import import_module
from typing import Any, Final, NamedTuple, final, override
from urllib.parse import quote, urlsplit

from effactor._internal.arguments import import_optional
from effactor._internal.private_names import PrivateNames, Used
from effactor._internal.quoting import quoted
from effactor_interpreters.redis.errors import ServerFull
from effactor_interpreters.storage.loop_time import LoopTimeout

type Command = tuple[bytes | str | int, ...]

_DEFAULT_PORT: Final = 6379
_REPLY_TIMEOUT: Final = 5.0
"""How many seconds without traffic we wait for a reply before we consider Redis unreachable.

A healthy server replies sooner, even to our blocking commands.
"""
_SENTINEL_INTERVAL: Final = 0.5
"""How often we ask Redis Sentinel for the current primary, in seconds.

We keep asking because, after a failover, the old primary can still accept writes that it later
discards.
"""


class CommandRefused(OSError):
    """The server has refused a command, for example because the user lacks a permission."""


@final
class Settings(NamedTuple):
    """How to connect to a server.

    Attributes:
        url: The URL of the server and database, without credentials or options.
        new_connection: Creates a redis-py connection.
        credentials_hash: Distinguishes different logins to the same server.
        sentinels: The names of the Sentinels through which the server is found, if any.
    """

    url: str
    new_connection: Callable[[], Any]
    credentials_hash: int
    sentinels: frozenset[str]

    @override
    def __repr__(self) -> str:
        return f"Settings({self.url!r})"


def server_name(url: str) -> str:
    """Normalize a URL to `host:port/database`, so that equivalent URLs compare equal."""
    parts = urlsplit(url)
    host = "localhost" if parts.hostname in {"127.0.0.1", "::1"} else parts.hostname
    database = int(parts.path.strip("/") or 0)
    return f"{host}:{parts.port or _DEFAULT_PORT}/{database}"


def settings_of(where: str, redis: object) -> Settings:
    """Validate a URL, client or pool, and return its settings. Errors never show the password."""
    for module in ("redis.asyncio", "hiredis"):
        import_optional(where, module, "redis-py and hiredis", "redis")
    import_optional(where, "msgspec", "msgspec", "redis")
    pool = _pool_of(where, redis)
    credentials = (pool.connection_kwargs.get("username"), pool.connection_kwargs.get("password"))
    new_connection = partial(_new_connection, pool)
    return Settings(_public_url(pool), new_connection, hash(credentials), _sentinels_of(pool))


def _sentinels_of(pool: Any) -> frozenset[str]:
    if not hasattr(pool, "sentinel_manager"):
        return frozenset()
    pools = [sentinel.connection_pool for sentinel in pool.sentinel_manager.sentinels]
    return frozenset(server_name(_public_url(each)).rpartition("/")[0] for each in pools)


def _new_connection(pool: Any) -> Any:
    options: dict[str, Any] = {
        **pool.connection_kwargs,
        "decode_responses": False,
        "protocol": 2,
        "socket_timeout": None,  # our `Connection` enforces its own timeout
    }
    return pool.connection_class(**options)


def _public_url(pool: Any) -> str:
    options = pool.connection_kwargs
    # With Sentinel, identify the server by its service name, because its address changes on
    # failover. `SentinelDirectory` tells apart the servers that have the same one.
    server = getattr(pool, "service_name", None) or quote(options.get("path", ""), safe="")
    if not server:
        host = options.get("host", "localhost")
        server = f"[{host}]" if ":" in host else host
        if int(options.get("port", _DEFAULT_PORT)) != _DEFAULT_PORT:
            server += f":{options['port']}"
    has_tls = issubclass(pool.connection_class, import_module("redis.asyncio").SSLConnection)
    url = f"rediss://{server}" if has_tls else f"redis://{server}"
    return f"{url}/{options['db']}" if options.get("db") else url


def _pool_of(where: str, redis: object) -> Any:
    """Return the `ConnectionPool` for a URL, a client or a pool."""
    pool_class = import_module("redis.asyncio").ConnectionPool  # see `extra_types`
    if isinstance(redis, str):
        return _pool_of_url(where, redis)
    pool = getattr(redis, "connection_pool", redis)
    if not isinstance(pool, pool_class):
        raise TypeError(
            f"{where}: redis must be a URL, a redis.asyncio.Redis or its ConnectionPool, got "
            # Show only the type, because the repr may contain a password.
            f"{type(redis).__module__}.{type(redis).__name__}"
        )
    return pool


def _pool_of_url(where: str, url: str) -> Any:
    pool_class = import_module("redis.asyncio").ConnectionPool  # see `extra_types`
    if not url.startswith(("redis://", "rediss://", "unix://")):
        # Show only the scheme, because the rest of the URL may contain a password.
        scheme, has_scheme, _ = url.partition("://")
        other = f", not {quoted(scheme)}" if has_scheme else ""
        raise ValueError(f"{where}: the URL must begin with redis://, rediss:// or unix://{other}")
    try:
        pool: Any = pool_class.from_url(url)
        if not url.startswith("unix://"):
            # Validate the database number ourselves. redis-py ignores a URL fragment, and silently
            # uses database 0 if the path is not a number. We can remove this check once redis-py's
            # `parse_url` rejects such URLs:
            # https://github.com/redis/redis-py/blob/v8.2.1/redis/asyncio/connection.py
            parts = urlsplit(url)
            int(parts.path.strip("/") + parts.fragment or 0)
        _new_connection(pool)
    except TypeError, ValueError:  # the original error may show part of the password
        raise ValueError(
            f"{where}: the URL has an invalid port, database number or option; in a password, "
            "write %2F for /, %3F for ?, %23 for #"
        ) from None
    return pool


@final
class Connection:
    """A connection that is opened on demand, and never retries a command.

    Attributes:
        has_connected: Whether the server was ever reached.
    """

    def __init__(self, settings: Settings) -> None:
        self.has_connected: bool = False
        self._settings = settings
        self._errors: Final[Any] = import_module("redis.exceptions")
        self._pack: Final[Callable[[Command], bytes]] = import_module("hiredis").pack_command
        self._connection: Any = None
        self._lock = asyncio.Lock()
        self._traffic = Traffic()
        self._primary_is_known_until = 0.0  # the `loop.time()` at which to ask Sentinel again

    async def call(self, *commands: Command) -> list[Any]:
        """Pipeline *commands* and return their replies. If any fail, raise the first error.

        Raises:
            ConnectionError: If the server cannot be reached. It may have run the commands.
            PermissionError: If the password is wrong.
            CommandRefused: If the server refuses a command.
            ServerFull: If the server is out of memory.
        """
        replies: list[Any] = []
        await self.exchange(commands, replies)
        for reply in replies:
            if isinstance(reply, Exception):
                raise reply
        return replies

    async def exchange(self, commands: Sequence[Command], replies: list[Any]) -> None:
        """Pipeline *commands*, and append each reply or error to *replies* as it arrives."""
        async with self._lock:
            try:
                with LoopTimeout(_REPLY_TIMEOUT, progress=self._traffic.counters):
                    await self._exchange(commands, replies)
            except BaseException as error:
                # Disconnect, or the next call would mistake any outstanding replies for its own.
                await self.close()
                if isinstance(error, self._errors.RedisError | OSError):
                    raise self._connection_error(error) from None
                raise

    async def _connect(self) -> Any:
        connection = self._settings.new_connection()
        self._connection = connection
        await connection.connect()
        self._traffic.follow(connection)
        # Send a PING first, so that a missing password gives a clear authentication error. Redis
        # limits the size of commands from unauthenticated clients, and answers a larger command
        # with a confusing protocol error. We can remove the PING once Redis reports the missing
        # password in that case too:
        # https://github.com/redis/redis/pull/9588
        await connection.send_packed_command(self._pack(("PING",)), check_health=False)
        with suppress(self._errors.NoPermissionError):
            await connection.read_response(disconnect_on_error=False)
        self.has_connected = True
        return connection

    async def _leave_old_primary(self) -> None:
        """Disconnect if Sentinel reports a new primary. Do nothing if Sentinel is unreachable."""
        connection = self._connection
        clock = asyncio.get_running_loop().time
        if clock() < self._primary_is_known_until:
            return
        with suppress(self._errors.RedisError, OSError):
            # Ask Sentinel which server is the primary. This check can be removed if redis-py starts
            # to check the primary for open connections too:
            # https://github.com/redis/redis-py/blob/v8.2.1/redis/asyncio/sentinel.py
            primary = await connection.connection_pool.get_master_address()
            if primary != (connection.host, connection.port):
                await self.close()
        self._primary_is_known_until = clock() + _SENTINEL_INTERVAL

    async def _exchange(self, commands: Sequence[Command], replies: list[Any]) -> None:
        if hasattr(self._connection, "connect_to"):  # only Sentinel connections have this method
            await self._leave_old_primary()
        connection = self._connection or await self._connect()
        packed = b"".join(map(self._pack, commands))
        await connection.send_packed_command(packed, check_health=False)
        for _ in commands:
            try:
                # On an error, we abort the connection ourselves in `close`. If redis-py
                # disconnected, it would start a graceful close and drop its writer, so we could not
                # abort a TLS shutdown that hangs. The argument can be removed once
                # `disconnect(nowait=True)` aborts the transport:
                # https://github.com/redis/redis-py/blob/v8.2.1/redis/asyncio/connection.py
                replies.append(await connection.read_response(disconnect_on_error=False))
            except self._errors.ReadOnlyError:
                # A failover has demoted this Redis server. Re-raise, so that we reconnect and find
                # the new primary.
                raise
            except self._errors.OutOfMemoryError:
                replies.append(ServerFull(self._settings.url))
            except self._errors.ResponseError as error:
                replies.append(self._refusal(error))

    def _refusal(self, error: BaseException) -> CommandRefused:
        return CommandRefused(f"Redis at {self._settings.url} has refused a command: {error}")

    def _connection_error(self, error: BaseException) -> OSError:
        url = self._settings.url
        if isinstance(error, self._errors.AuthenticationError):
            return PermissionError(
                f"Redis at {url} needs another user or password; give them in the URL, and send "
                "with RedisMailbox(url, key).ref(system)"
            )
        reason = str(error) or f"it was silent for {_REPLY_TIMEOUT:g} s"
        return ConnectionError(f"cannot use Redis at {url}: {reason}")

    async def close(self) -> None:
        """Disconnect. The next call connects again."""
        connection = self._connection
        self._connection = None
        if connection is None:
            return
        writer = getattr(connection, "_writer", None)
        if writer is not None:
            writer.transport.abort()  # a graceful close could hang on an unresponsive server
        await connection.disconnect(nowait=True)


# ------------------------------------------------------------ inactivity
#
# `Traffic`: watches the bytes on a Redis connection, to distinguish a dead one from a slow one.
#
# redis-py has only private names for the streams of a connection. `Traffic.follow` checks them.

# We can stop using these private names once redis-py has a timeout that restarts whenever bytes are
# transferred, and a way to abort a connection:
# https://github.com/redis/redis-py/blob/v8.2.1/redis/asyncio/connection.py
_REDIS: Final = PrivateNames(
    "a connection to Redis",
    "redis",
    Used("redis.asyncio.connection:AbstractConnection", "_reader"),
    Used("redis.asyncio.connection:AbstractConnection", "_writer"),
)


class ByteCounters(NamedTuple):
    """A connection's byte counters. If they change, the connection is making progress."""

    received: int
    unsent: int


@final
class Traffic:
    """Monitors the bytes sent and received on the current connection."""

    def __init__(self) -> None:
        self._received = 0
        self._transport: asyncio.WriteTransport | None = None

    def follow(self, connection: Any) -> None:
        """Start counting the bytes on a new connection.

        redis-py only reports complete replies, so we hook into its stream reader.
        """
        _REDIS.check()
        reader = connection._reader
        feed_data = reader.feed_data

        def count_and_feed(data: bytes) -> None:
            self._received += len(data)
            feed_data(data)

        reader.feed_data = count_and_feed
        self._transport = connection._writer.transport

    def counters(self) -> ByteCounters:
        return ByteCounters(self._received, self._unsent())

    def _unsent(self) -> int:
        transport = self._transport
        if transport is None or transport.is_closing():
            return 0
        return transport.get_write_buffer_size() + _unacknowledged_bytes(
            transport.get_extra_info("socket")
        )


def _unacknowledged_bytes(socket: Any) -> int:
    """Return how many bytes in the kernel's send queue the peer has not acknowledged yet.

    On a slow network, this queue can take a long time to drain.
    """
    if sys.platform == "linux" and socket is not None:
        import fcntl
        import termios

        with suppress(OSError):
            answer = fcntl.ioctl(socket.fileno(), termios.TIOCOUTQ, bytes(4))
            return int.from_bytes(answer, sys.byteorder)
    return 0
