"""Two small nodes that do what a script says: one with tasks, and one with blocking threads.

The same classes run in the simulator and in real processes. A node has an echo service and a
service that only the script operates, each on TCP and UDP. Each step runs in a task or thread of
its own, so a step can wait while a fault happens.

As a program, this reads steps from its input and prints what it observes. It imports only the
standard library, so that a process starts quickly.
"""

import asyncio
import errno
import json
import os
import socket
import struct
import sys
import threading
from collections.abc import Callable, Coroutine, Generator
from contextlib import closing, contextmanager, suppress
from typing import Any, Final, NamedTuple

PORTS: Final = {"ann": 21_001, "ann's echo": 21_002, "bob": 21_003, "bob's echo": 21_004}
SIZE: Final = 2
"""The bytes in each message. A read takes one message, however the packets were merged or split."""

_NO_LINGER: Final = (socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
_NEED_A_CONNECTION: Final = ("send", "read", "shut_down", "close", "abort", "ask_for_peer")
_EXCLUSIVE: Final = ("read", "close", "abort", "accept", "stop_listening", "receive_datagram")


class Step(NamedTuple):
    """An action of a node, or a fault that hits it.

    Attributes:
        node: "ann" or "bob".
        verb: A method of the node, or a fault.
        connection: The node's name for the TCP connection that the step makes or uses.
        to: A key of `PORTS`.
        timeout: Seconds. Without them, the step may wait until the script ends.
    """

    node: str
    verb: str
    connection: str = ""
    to: str = ""
    timeout: float | None = None


class Observation(NamedTuple):
    """The result of the step with this number."""

    number: int
    result: str


class Peer:
    """What both kinds of nodes share. *hosts* has the address of each node."""

    def __init__(
        self, name: str, hosts: dict[str, str], report: Callable[[Observation], None]
    ) -> None:
        self._name = name
        self._hosts = hosts
        self._report = report
        self._connections: dict[str, Any] = {}
        self._busy: set[str] = set()

    async def open(self) -> None:
        raise NotImplementedError

    def _start(self, number: int, step: Step) -> None:
        raise NotImplementedError

    def begin(self, number: int, step: Step) -> None:
        if step.verb in _NEED_A_CONNECTION and step.connection not in self._connections:
            self._report(Observation(number, "not open"))
        elif _resource(step) in self._busy:
            self._report(Observation(number, "busy"))
        else:
            self._start(number, step)

    @contextmanager
    def _observing(self, number: int, step: Step) -> Generator[list[str]]:
        """Report the error of a step, or the results that it adds to the list."""
        results: list[str] = []
        resource = _resource(step)
        if resource:
            self._busy.add(resource)
        try:
            yield results
        except (OSError, RuntimeError) as error:
            code = getattr(error, "errno", None)
            results.append(errno.errorcode[code] if code else type(error).__name__)
        self._busy.discard(resource)
        self._report(Observation(number, results[0]))

    def _address(self, service: str) -> tuple[str, int]:
        return self._hosts[service.removesuffix("'s echo")], PORTS[service]


def _resource(step: Step) -> str:
    """Name what a step needs for itself, because two waits on one socket would race."""
    if step.verb not in _EXCLUSIVE:
        return ""
    if step.verb in _NEED_A_CONNECTION:
        return step.connection
    return "datagrams" if step.verb == "receive_datagram" else "listener"


def _message(number: int) -> bytes:
    return b"%0*d" % (SIZE, number)


def _describe(value: object) -> str:
    if isinstance(value, bytes):
        return value.decode() or "end of stream"
    return "ok" if value is None else str(value)


def _describe_datagram(data: bytes, origin: tuple[str, int]) -> str:
    services = {port: service for service, port in PORTS.items()}
    return f"{data.decode()} from {services.get(origin[1], 'a client')}"


class ThreadPeer(Peer):
    async def open(self) -> None:
        self.listen()
        self._datagrams = self._bind(self._name)
        echo = f"{self._name}'s echo"
        self._spawn(self._serve, socket.create_server(self._address(echo)))
        self._spawn(self._echo_datagrams, self._bind(echo))

    def _start(self, number: int, step: Step) -> None:
        self._spawn(self._run, number, step)

    def _run(self, number: int, step: Step) -> None:
        with self._observing(number, step) as results:
            results.append(_describe(getattr(self, step.verb)(step, _message(number))))

    def _spawn(self, function: Callable[..., None], *args: object) -> None:
        threading.Thread(target=function, args=args, daemon=True).start()

    def _bind(self, service: str) -> socket.socket:
        bound = socket.socket(type=socket.SOCK_DGRAM)
        bound.bind(self._address(service))
        return bound

    def _serve(self, listener: socket.socket) -> None:
        while True:
            self._spawn(self._echo, listener.accept()[0])

    def _echo(self, connection: socket.socket) -> None:
        with connection, suppress(OSError):
            while data := connection.recv(100):
                connection.sendall(data)

    def _echo_datagrams(self, bound: socket.socket) -> None:
        while True:
            bound.sendto(*bound.recvfrom(100))

    def _keep(self, step: Step, connection: socket.socket) -> None:
        connection.settimeout(None)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # as asyncio does
        self._connections[step.connection] = connection

    def listen(self, *_: object) -> None:
        self._listener = socket.create_server(self._address(self._name))

    def stop_listening(self, *_: object) -> None:
        self._listener.close()

    def accept(self, step: Step, _: bytes) -> None:
        self._listener.settimeout(step.timeout)
        self._keep(step, self._listener.accept()[0])

    def connect(self, step: Step, _: bytes) -> None:
        self._keep(step, socket.create_connection(self._address(step.to), step.timeout))

    def send(self, step: Step, message: bytes) -> None:
        self._connections[step.connection].sendall(message)

    def read(self, step: Step, _: bytes) -> bytes:
        connection = self._connections[step.connection]
        connection.settimeout(step.timeout)
        data = b""
        while len(data) < SIZE and (more := connection.recv(SIZE - len(data))):
            data += more
        return data

    def ask_for_peer(self, step: Step, _: bytes) -> None:
        self._connections[step.connection].getpeername()

    def shut_down(self, step: Step, _: bytes) -> None:
        self._connections[step.connection].shutdown(socket.SHUT_WR)

    def close(self, step: Step, _: bytes) -> None:
        self._connections.pop(step.connection).close()

    def abort(self, step: Step, message: bytes) -> None:
        self._connections[step.connection].setsockopt(*_NO_LINGER)
        self.close(step, message)

    def send_datagram(self, step: Step, message: bytes) -> None:
        self._datagrams.sendto(message, self._address(step.to))

    def receive_datagram(self, step: Step, _: bytes) -> str:
        self._datagrams.settimeout(step.timeout)
        return _describe_datagram(*self._datagrams.recvfrom(100))

    def ask_by_datagram(self, step: Step, message: bytes) -> str:
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.connect(self._address(step.to))
            client.send(message)
            return _describe_datagram(*client.recvfrom(100))


class _Inbox(asyncio.DatagramProtocol):
    def __init__(self) -> None:
        self.datagrams: asyncio.Queue[tuple[bytes, Any]] = asyncio.Queue()

    def datagram_received(self, data: bytes, addr: Any) -> None:
        self.datagrams.put_nowait((data, addr))


class _Stream(NamedTuple):
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter


class TaskPeer(Peer):
    async def open(self) -> None:
        self._tasks: list[asyncio.Task[None]] = []
        self._accepted: asyncio.Queue[_Stream] = asyncio.Queue()
        await self.listen()
        self._datagrams, self._inbox = await self._bind(self._name)
        echo = f"{self._name}'s echo"
        self._echo_server = await asyncio.start_server(self._echo, *self._address(echo))
        self._spawn(self._echo_datagrams(*await self._bind(echo)))

    def _start(self, number: int, step: Step) -> None:
        self._spawn(self._run(number, step))

    async def _run(self, number: int, step: Step) -> None:
        with self._observing(number, step) as results:
            async with asyncio.timeout(step.timeout):
                value = await getattr(self, step.verb)(step, _message(number))
            results.append(_describe(value))

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        self._tasks.append(asyncio.create_task(work))

    async def _bind(self, service: str) -> tuple[asyncio.DatagramTransport, _Inbox]:
        loop = asyncio.get_running_loop()
        return await loop.create_datagram_endpoint(_Inbox, local_addr=self._address(service))

    async def _echo(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            while data := await reader.read(100):
                writer.write(data)

    async def _echo_datagrams(self, transport: asyncio.DatagramTransport, inbox: _Inbox) -> None:
        while True:
            transport.sendto(*await inbox.datagrams.get())

    def _on_accepted(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._accepted.put_nowait(_Stream(reader, writer))

    async def listen(self, *_: object) -> None:
        self._server = await asyncio.start_server(self._on_accepted, *self._address(self._name))

    async def stop_listening(self, *_: object) -> None:
        self._server.close()

    async def accept(self, step: Step, _: bytes) -> None:
        self._connections[step.connection] = await self._accepted.get()

    async def connect(self, step: Step, _: bytes) -> None:
        streams = await asyncio.open_connection(*self._address(step.to))
        self._connections[step.connection] = _Stream(*streams)

    async def send(self, step: Step, message: bytes) -> None:
        writer = self._connections[step.connection].writer
        if writer.is_closing():
            raise ConnectionError  # asyncio would only log a warning
        writer.write(message)
        await writer.drain()

    async def read(self, step: Step, _: bytes) -> bytes:
        try:
            return bytes(await self._connections[step.connection].reader.readexactly(SIZE))
        except asyncio.IncompleteReadError as error:
            return error.partial

    async def ask_for_peer(self, step: Step, _: bytes) -> None:
        self._connections[step.connection].writer.get_extra_info("socket").getpeername()

    async def shut_down(self, step: Step, _: bytes) -> None:
        self._connections[step.connection].writer.write_eof()

    async def close(self, step: Step, _: bytes) -> None:
        writer = self._connections.pop(step.connection).writer
        writer.close()
        await writer.wait_closed()

    async def abort(self, step: Step, message: bytes) -> None:
        self._connections[step.connection].writer.get_extra_info("socket").setsockopt(*_NO_LINGER)
        await self.close(step, message)

    async def send_datagram(self, step: Step, message: bytes) -> None:
        self._datagrams.sendto(message, self._address(step.to))

    async def receive_datagram(self, *_: object) -> str:
        return _describe_datagram(*await self._inbox.datagrams.get())

    async def ask_by_datagram(self, step: Step, message: bytes) -> str:
        loop = asyncio.get_running_loop()
        address = self._address(step.to)
        transport, inbox = await loop.create_datagram_endpoint(_Inbox, remote_addr=address)
        with closing(transport):
            transport.sendto(message)
            return _describe_datagram(*await inbox.datagrams.get())


STYLES: Final[dict[str, type[Peer]]] = {"tasks": TaskPeer, "threads": ThreadPeer}


def _print(observation: Observation | None) -> None:
    # One system call, so that the lines of two threads cannot mix.
    os.write(sys.stdout.fileno(), json.dumps(observation).encode() + b"\n")


async def _obey(style: str, name: str, hosts: str) -> None:
    """Begin each step of the input. The line `null` says that the process is ready for a step."""
    steps = asyncio.StreamReader()
    protocol = asyncio.StreamReaderProtocol(steps)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
    peer = STYLES[style](name, json.loads(hosts), _print)
    await peer.open()
    _print(None)
    async for line in steps:
        number, fields = json.loads(line)
        peer.begin(number, Step(*fields))
        _print(None)


if __name__ == "__main__":
    asyncio.run(_obey(*sys.argv[1:]))
