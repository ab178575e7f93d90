"""The actor that runs a plain asyncio program as a node, and a protocol of words for it."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import closing, suppress
from functools import partial
from typing import Final, override

from effactor import Actor
from effactor.interpreters import Simulation

type Main = Callable[[], Coroutine[None, None, None]]
type Words = list[str]

HOST: Final = "127.0.0.1"
TIMEOUT: Final = 1.5


class Node(Actor[None]):
    """Runs *main*, and runs it anew after a restart."""

    def __init__(self, main: Main) -> None:
        self.main = main

    def on_started(self) -> None:
        self.task = asyncio.create_task(self.main())

    def on_stopped(self) -> None:
        self.task.cancel()

    def on_receive(self, message: None) -> None:
        pass


def start(sim: Simulation, name: str, main: Main) -> None:
    sim.spawn(partial(Node, main), name)


def _line(words: tuple[object, ...] | Words) -> bytes:
    return " ".join(map(str, words)).encode() + b"\n"


async def _read_words(reader: asyncio.StreamReader) -> Words:
    line = await reader.readuntil(b"\n")
    return line.decode().split()


async def listen(
    port: int, answer: Callable[[Words], Coroutine[None, None, str]]
) -> asyncio.Server:
    """Answer one request on each TCP connection."""

    async def on_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            reply = await answer(await _read_words(reader))
            writer.write(_line([reply]))

    return await asyncio.start_server(on_connection, HOST, port)


async def serve(port: int, answer: Callable[[Words], Coroutine[None, None, str]]) -> None:
    with closing(await listen(port, answer)):
        await asyncio.Event().wait()


async def call(port: int, *request: object) -> Words:
    """Send a request over TCP. Return the reply, or no words if none came in time."""
    try:
        async with asyncio.timeout(TIMEOUT):
            reader, writer = await asyncio.open_connection(HOST, port)
            with closing(writer):
                writer.write(_line(request))
                return await _read_words(reader)
    except OSError, EOFError:
        return []


class Endpoint(asyncio.DatagramProtocol):
    """A UDP socket that sends and receives words."""

    transport: asyncio.DatagramTransport

    def __init__(self) -> None:
        self.received: asyncio.Queue[Words] = asyncio.Queue()

    @classmethod
    async def bind(cls, port: int) -> Endpoint:
        loop = asyncio.get_running_loop()
        transport, endpoint = await loop.create_datagram_endpoint(cls, local_addr=(HOST, port))
        endpoint.transport = transport
        return endpoint

    @override
    def datagram_received(self, data: bytes, addr: object) -> None:
        self.received.put_nowait(data.decode().split())

    def send(self, port: int, *words: object) -> None:
        self.transport.sendto(_line(words), (HOST, port))

    async def receive(self, seconds: float | None = None) -> Words:
        """Return the next datagram, or no words if none came in time."""
        try:
            async with asyncio.timeout(seconds):
                return await self.received.get()
        except TimeoutError:
            return []

    def close(self) -> None:
        self.transport.close()
