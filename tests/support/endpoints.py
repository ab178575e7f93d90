"""A server of language models on this machine, which answers what a test says."""

import asyncio
import json
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

STREAMED = "text/event-stream"


def event(text: str | None, **more: Any) -> str:
    """Write a part of an answer as OpenAI does, with more fields of its choice."""
    choice = {"index": 0, "delta": {"content": text}, **more}
    chunk = {"id": "1", "object": "chat.completion.chunk", "created": 1, "model": "small"}
    return f"data: {json.dumps(chunk | {'choices': [choice]})}\n\n"


END = event(None, finish_reason="stop") + "data: [DONE]\n\n"


@dataclass
class Endpoint:
    """What the server answers, and what it was asked.

    Attributes:
        answer: The parts of its answer, one by one; None in place of one waits for `more`.
        status: The status line without the protocol.
        kind: The content type, perhaps with more headers behind it.
        more: Set it to let the answer continue.
        left: Set when a client has gone before the end of its answer.
        requests: What it was asked: the head in lower case, and the JSON.
        url: Where it is.
        serving: The tasks that answer its clients.
    """

    answer: list[str | bytes | None]
    status: str = "200 OK"
    kind: str = STREAMED
    more: asyncio.Event = field(default_factory=asyncio.Event)
    left: asyncio.Event = field(default_factory=asyncio.Event)
    requests: list[tuple[str, Any]] = field(default_factory=list[tuple[str, Any]])
    url: str = ""
    serving: list[asyncio.Task[Any]] = field(default_factory=list[asyncio.Task[Any]])

    def begin(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer a client in a task that `served` waits for."""
        self.serving.append(asyncio.create_task(self.serve(reader, writer)))

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer one request; the answer ends with the connection."""
        try:
            head = (await reader.readuntil(b"\r\n\r\n")).decode().lower()
            length = next(line for line in head.splitlines() if line.startswith("content-length:"))
            body = await reader.readexactly(int(length.partition(":")[2]))
        except asyncio.IncompleteReadError:  # a client that had no time to ask
            writer.close()
            return
        self.requests.append((head, json.loads(body)))
        writer.write(f"HTTP/1.1 {self.status}\r\nContent-Type: {self.kind}\r\n\r\n".encode())
        for part in self.answer:
            if part is None:
                gone = asyncio.ensure_future(reader.read())
                more = asyncio.ensure_future(self.more.wait())
                await asyncio.wait((gone, more), return_when=asyncio.FIRST_COMPLETED)
                if gone.done():
                    self.left.set()
                gone.cancel()
                more.cancel()
            else:
                writer.write(part.encode() if isinstance(part, str) else part)
                with suppress(ConnectionError):
                    await writer.drain()
        writer.close()
        with suppress(ConnectionError):
            await writer.wait_closed()


@asynccontextmanager
async def served(*answer: str | bytes | None, **options: Any) -> AsyncGenerator[Endpoint]:
    """Serve an endpoint as long as the block lasts."""
    endpoint = Endpoint(list(answer), **options)
    server = await asyncio.start_server(endpoint.begin, "127.0.0.1", 0)
    async with server:
        endpoint.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/v1"
        yield endpoint
        await asyncio.gather(*endpoint.serving)
