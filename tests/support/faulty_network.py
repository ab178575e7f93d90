"""`FaultyNetwork`: a TCP proxy between one process and a server, with the faults of a network."""

import asyncio
import socket
import struct
from collections.abc import AsyncGenerator
from contextlib import ExitStack, asynccontextmanager, suppress
from dataclasses import dataclass, field
from urllib.parse import urlsplit

_CHUNK = 1 << 16  # bytes


@dataclass
class HeldAnswer:
    """The first answer that has all *markers*, in itself or in its request. It never arrives."""

    markers: tuple[bytes, ...]
    is_held: asyncio.Event = field(default_factory=asyncio.Event)
    is_lost: asyncio.Event = field(default_factory=asyncio.Event)

    def lose(self) -> None:
        """Cut its connection, now or as soon as it is held."""
        self.is_lost.set()


@dataclass
class _Connection:
    client: asyncio.StreamWriter
    server: asyncio.StreamWriter
    request: bytes = b""  # the latest
    is_forgotten: bool = False
    is_dropped: bool = False

    def reset_on_close(self) -> None:
        """Make the client get RST instead of FIN."""
        no_lingering = struct.pack("ii", 1, 0)
        client_socket = self.client.get_extra_info("socket")
        client_socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, no_lingering)


class FaultyNetwork:
    """Passes all bytes on until a test says otherwise. Each request waits for *delay* seconds."""

    def __init__(self, url: str, *, delay: float = 0.0) -> None:
        self._server_url = url
        self._delay = delay
        self._server_port = urlsplit("//" + url.partition("//")[2]).port  # a scheme may have a "_"
        self._is_whole = asyncio.Event()
        self._is_whole.set()
        self._awaited: HeldAnswer | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._connections: list[_Connection] = []

    @asynccontextmanager
    async def open(self) -> AsyncGenerator[str]:
        """Give the URL that leads through this network."""
        # Not a server of asyncio, which leaks a connection that arrives while it closes.
        loop = asyncio.get_running_loop()
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.setblocking(False)
            loop.add_reader(listener, self._accept, listener)
            port = listener.getsockname()[1]
            try:
                yield self._server_url.replace(f":{self._server_port}/", f":{port}/")
            finally:
                loop.remove_reader(listener)
                self.cut()
                await asyncio.gather(*self._tasks, return_exceptions=True)

    def split(self) -> None:
        """Deliver nothing until `heal`, not even the end of a connection."""
        self._is_whole.clear()

    def heal(self) -> None:
        """Deliver all that was sent meanwhile."""
        self._is_whole.set()

    def cut(self) -> None:
        """End all connections. New ones can be made."""
        for task in self._tasks:
            task.cancel()

    def reset(self) -> None:
        """End all connections with RST. New ones can be made."""
        for connection in self._connections:
            connection.reset_on_close()
        self.cut()

    def forget(self) -> None:
        """Answer the next request on each present connection with RST, as a load balancer does."""
        for connection in self._connections:
            connection.is_forgotten = True

    def drop_silently(self) -> None:
        """Deliver nothing more on each present connection, not even its end, as a firewall does."""
        for connection in self._connections:
            connection.is_dropped = True

    def hold_answer(self, *markers: str) -> HeldAnswer:
        """Keep one future answer of the server from the process."""
        self._awaited = HeldAnswer(tuple(marker.encode() for marker in markers))
        return self._awaited

    def _accept(self, listener: socket.socket) -> None:
        with suppress(OSError):  # the process has ended the connection already
            accepted, _address = listener.accept()
            accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            task = asyncio.create_task(self._connect(accepted))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.remove)
            task.add_done_callback(lambda _: accepted.close())

    async def _connect(self, accepted: socket.socket) -> None:
        with ExitStack() as exits, suppress(OSError):  # the server may be away
            requests, client = await asyncio.open_connection(sock=accepted)
            exits.callback(client.transport.abort)
            answers, server = await asyncio.open_connection("127.0.0.1", self._server_port)
            exits.callback(server.transport.abort)
            connection = _Connection(client, server)
            self._connections.append(connection)
            exits.callback(self._connections.remove, connection)
            directions = [
                asyncio.create_task(self._pass_requests(requests, connection)),
                asyncio.create_task(self._pass_answers(answers, connection)),
            ]
            for direction in directions:
                exits.callback(direction.cancel)
            await asyncio.wait(directions, return_when=asyncio.FIRST_COMPLETED)

    async def _receive(self, reader: asyncio.StreamReader, connection: _Connection) -> bytes:
        """Return the next bytes when the network delivers them; none at the end."""
        data = b""
        with suppress(OSError):
            data = await reader.read(_CHUNK)
        await self._is_whole.wait()
        if connection.is_dropped:
            await asyncio.Event().wait()
        return data

    async def _pass_requests(self, requests: asyncio.StreamReader, connection: _Connection) -> None:
        while request := await self._receive(requests, connection):
            if connection.is_forgotten:
                connection.reset_on_close()
                return
            if self._delay:
                await asyncio.sleep(self._delay)
            connection.request = request
            connection.server.write(request)

    async def _pass_answers(self, answers: asyncio.StreamReader, connection: _Connection) -> None:
        while answer := await self._receive(answers, connection):
            awaited = self._awaited
            if awaited and all(marker in connection.request + answer for marker in awaited.markers):
                self._awaited = None
                awaited.is_held.set()
                await awaited.is_lost.wait()
                return
            connection.client.write(answer)
