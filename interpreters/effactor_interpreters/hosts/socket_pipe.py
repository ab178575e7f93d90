"""`SocketPipe`: the pipe between a parent process and a child process that hosts actors.

It uses two sockets. The event loop sends and receives pickles on the first. Threads send and
receive large buffers on the second, in the same order. They are `DaemonThreads`, because a system
that `block_on` has started still uses its hosts while the process exits.
"""

import asyncio
import socket
import struct
from contextlib import suppress
from typing import Final, NamedTuple, final

from effactor_interpreters.hosts.packets import PIECE_SIZE, ArrivingBuffer, view_of
from effactor_interpreters.runtime.state.hosts import Buffer, HostPacket
from effactor_interpreters.runtime.threads.daemon_threads import DaemonThreads

_PACKET_HEADER: Final = struct.Struct("!QI")  # the size of the pickle, and the number of buffers
_BUFFER_HEADER: Final = struct.Struct("!Q?")  # the buffer's size, and whether it is read-only


class SocketEnds(NamedTuple):
    """The sockets of one end of a pipe."""

    pickles: socket.socket
    buffers: socket.socket

    def receive_first(self) -> bytes:
        """Read the first packet with blocking I/O, before the event loop has started.

        The packet must have no out-of-band buffers.
        """
        size, _ = _PACKET_HEADER.unpack(_receive_exactly(self.pickles, _PACKET_HEADER.size))
        return _receive_exactly(self.pickles, size)

    def close(self) -> None:
        """Close both sockets. The pipe stays open if another process has inherited them."""
        self.pickles.close()
        self.buffers.close()


def socket_ends() -> tuple[SocketEnds, SocketEnds]:
    """Make the sockets for both ends of a pipe."""
    pickles_here, pickles_there = socket.socketpair()
    buffers_here, buffers_there = socket.socketpair()
    return SocketEnds(pickles_here, buffers_here), SocketEnds(pickles_there, buffers_there)


@final
class SocketPipe:
    """A `Pipe` over two sockets: one for pickles, and one for large buffers."""

    def __init__(
        self, sockets: SocketEnds, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._sockets = sockets
        self._reader = reader
        self._writer = writer
        self._sending_thread = DaemonThreads(1, "effactor-send")
        self._receiving_thread = DaemonThreads(1, "effactor-receive")
        self._is_closed = False

    @classmethod
    async def open(cls, sockets: SocketEnds) -> SocketPipe:
        """Make a pipe that owns the sockets."""
        sockets.buffers.settimeout(None)  # make it blocking, regardless of `setdefaulttimeout`
        try:
            reader, writer = await asyncio.open_connection(sock=sockets.pickles)
        except BaseException:
            sockets.close()
            raise
        return cls(sockets, reader, writer)

    def send(self, packet: HostPacket) -> None:
        """Send without waiting."""
        if self._writer.is_closing():
            return
        header = _PACKET_HEADER.pack(len(packet.data), len(packet.buffers))
        self._writer.write(header + packet.data)
        if packet.buffers:
            self._sending_thread.submit(self._send_buffers, packet.buffers)

    def _send_buffers(self, buffers: list[Buffer]) -> None:
        with suppress(OSError):  # the pipe has closed; `receive` will report that
            for buffer in buffers:
                view = view_of(buffer)
                self._sockets.buffers.sendall(_BUFFER_HEADER.pack(view.nbytes, view.readonly))
                self._sockets.buffers.sendall(view)

    async def receive(self) -> HostPacket | None:
        """Return the next packet, or None once the pipe has closed."""
        try:
            header = await self._reader.readexactly(_PACKET_HEADER.size)
            size, buffer_count = _PACKET_HEADER.unpack(header)
            packet = HostPacket(await self._reader.readexactly(size), [])
            if self._is_closed:
                return None
            if buffer_count:
                await asyncio.get_running_loop().run_in_executor(
                    self._receiving_thread, self._receive_buffers, packet, buffer_count
                )
        except EOFError, OSError:
            return None
        return packet

    def _receive_buffers(self, packet: HostPacket, count: int) -> None:
        source = self._sockets.buffers
        for _ in range(count):
            size, is_readonly = _BUFFER_HEADER.unpack(_receive_exactly(source, _BUFFER_HEADER.size))
            buffer = ArrivingBuffer(size, is_readonly=is_readonly)
            while buffer.missing:
                buffer.add(_receive_exactly(source, min(buffer.missing, PIECE_SIZE)))
            packet.buffers.append(buffer.result())

    def close(self) -> None:
        """Shut the pipe down for both ends, even if a forked process still holds the sockets."""
        self._is_closed = True
        for each in self._sockets:
            with suppress(OSError):  # the socket is already closed
                each.shutdown(socket.SHUT_RDWR)
        # The socket shutdown has unblocked the threads. Join them before closing the socket, or
        # they might use its file descriptor after it has been reused.
        self._sending_thread.shutdown()
        self._receiving_thread.shutdown()
        self._sockets.buffers.close()
        self._writer.transport.abort()


def _receive_exactly(source: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:  # a signal can make `recv` return early despite MSG_WAITALL
        more = source.recv(size - len(data), socket.MSG_WAITALL)
        if not more:
            raise EOFError
        data += more
    return data
