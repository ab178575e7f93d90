"""A service whose cache stays stale if one request is held back for all steps of a writer."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial

type Request = Callable[[str], Awaitable[str]]

PORT = 5432


async def serve(
    values: dict[str, str], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    """Answer `key` with its value, and store `key=value`."""
    while line := await reader.readline():
        key, is_write, value = line.decode().strip().partition("=")
        if is_write:
            values[key] = value
        writer.write(f"{values.get(key, '')}\n".encode())
    writer.close()


@asynccontextmanager
async def serving() -> AsyncGenerator[None]:
    async with await asyncio.start_server(partial(serve, {"row": "old"}), "127.0.0.1", PORT):
        yield


@asynccontextmanager
async def connection() -> AsyncGenerator[Request]:
    reader, writer = await asyncio.open_connection("127.0.0.1", PORT)

    async def request(line: str) -> str:
        writer.write(f"{line}\n".encode())
        return (await reader.readline()).decode().strip()

    await request("login")
    try:
        yield request
    finally:
        writer.close()  # a server's `async with` waits for its connections
        await writer.wait_closed()


async def read(request: Request) -> None:
    if not await request("cache"):
        row = await request("row")
        await request(f"cache={row}")


async def write(request: Request, statements: int) -> None:
    for _ in range(statements):
        await request("statement")
    await request("row=new")
    await request("cache=")


async def stale_cache(statements: int = 5) -> None:
    async with serving(), connection() as one, connection() as other:
        await asyncio.gather(read(one), write(other, statements))
        assert await one("cache") != "old"
