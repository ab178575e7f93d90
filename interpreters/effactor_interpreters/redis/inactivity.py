"""`Traffic`: watches the bytes on a Redis connection, to distinguish a dead one from a slow one.

redis-py has only private names for the streams of a connection. `Traffic.follow` checks them.
"""

import sys
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor._internal.private_names import PrivateNames, Used

if TYPE_CHECKING:
    import asyncio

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
