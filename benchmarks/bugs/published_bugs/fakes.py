"""What the libraries talk to: small servers on the loopback address, and a database connection."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from typing import Final, Self

HOST: Final = "127.0.0.1"
WORK: Final = 0.01
"""Seconds that each piece of work takes. No duration is chosen to fit a bug."""

Answer = Callable[[asyncio.StreamReader], Awaitable[bytes]]
"""Reads one request, and returns the reply."""


async def work() -> None:
    await asyncio.sleep(WORK)


@asynccontextmanager
async def server(answer: Answer) -> AsyncGenerator[int]:
    """Serve on a free port, and yield its number."""
    connections: list[asyncio.Task[None]] = []

    async def converse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            while True:
                reply = await answer(reader)
                await work()
                writer.write(reply)

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.append(asyncio.create_task(converse(reader, writer)))

    listening = await asyncio.start_server(accept, HOST, 0)
    try:
        yield listening.sockets[0].getsockname()[1]
    finally:
        listening.close()
        for connection in connections:
            connection.cancel()


async def http(reader: asyncio.StreamReader) -> bytes:
    """Answer "ok" to a request without a body."""
    await reader.readuntil(b"\r\n\r\n")
    return b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


async def redis(reader: asyncio.StreamReader) -> bytes:
    """Answer GET with the name of the key, and all other commands with OK."""
    words = int((await reader.readuntil()).removeprefix(b"*"))
    lines = [await reader.readuntil() for _ in range(2 * words)]  # a length before each word
    command, *arguments = lines[1::2]
    return b"+" + arguments[0] if command == b"GET\r\n" else b"+OK\r\n"


class Postgres:
    """As much of `psycopg.AsyncConnection` as its pool uses."""

    def __init__(self) -> None:
        self.closed = False
        self.pgconn = self
        self.transaction_status = 0  # idle

    @classmethod
    async def connect(cls, *_: object, **__: object) -> Self:
        await work()
        return cls()

    async def close(self) -> None:
        self.closed = True

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        return None
