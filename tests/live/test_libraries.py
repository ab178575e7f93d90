"""Libraries for asyncio work inside of handlers as in any task, in each kind of event loop."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

import pytest

from effactor import Actor, ActorSystem, handler
from effactor.errors import Deadlock

pytestmark = pytest.mark.process


async def anyio_threads() -> Any:
    import anyio
    import anyio.to_thread

    in_thread = await anyio.to_thread.run_sync(lambda: "thread")
    assert "anyio_threads" in await anyio.Path(__file__).read_text()
    return in_thread


async def anyio_tasks() -> Any:
    import anyio
    import anyio.lowlevel

    lock = anyio.Lock()
    done: list[int] = []

    async def work(n: int) -> None:
        async with lock:
            await anyio.lowlevel.checkpoint()
            done.append(n)

    with anyio.move_on_after(0.001):
        await anyio.sleep_forever()
    async with anyio.create_task_group() as group:
        for n in range(3):
            group.start_soon(work, n)
    return done


async def http_clients() -> Any:
    import aiohttp
    import httpx
    from aiohttp import web

    async def greet(request: web.Request) -> web.Response:
        return web.Response(text=f"hello {request.query['name']}")

    app = web.Application()
    app.router.add_get("/", greet)
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    try:
        host, port = runner.addresses[0][:2]
        url = f"http://{host}:{port}/?name="
        limit = aiohttp.ClientTimeout(total=30)
        async with aiohttp.ClientSession(timeout=limit) as client, client.get(url + "a") as reply:
            first = await reply.text()
        async with httpx.AsyncClient(timeout=30, trust_env=False) as other:
            return first, (await other.get(url + "h")).text
    finally:
        await runner.cleanup()


async def sqlalchemy() -> Any:
    from sqlalchemy import text
    from sqlalchemy.ext.asyncio import create_async_engine

    engine = create_async_engine("sqlite+aiosqlite://")
    try:
        async with engine.begin() as connection:
            await connection.execute(text("create table rows (n integer)"))
            await connection.execute(text("insert into rows values (1), (2)"))
            return (await connection.execute(text("select sum(n) from rows"))).scalar()
    finally:
        await engine.dispose()


async def asgiref() -> Any:
    from asgiref.sync import async_to_sync, sync_to_async

    async def inner() -> str:
        await asyncio.sleep(0)
        return "back on the loop"

    return await sync_to_async(async_to_sync(inner))()


async def mcp() -> Any:
    from mcp import Client
    from mcp.server.mcpserver import MCPServer

    server = MCPServer("calculator")

    @server.tool()
    def add(a: int, b: int) -> int:
        return a + b

    async with Client(server) as client:
        result: Any = await client.call_tool("add", {"a": 2, "b": 3})
        return result.content[0].text


USES = {
    anyio_threads: "thread",
    anyio_tasks: [0, 1, 2],
    http_clients: ("hello a", "hello h"),
    sqlalchemy: 3,
    asgiref: "back on the loop",
    mcp: "5",
}


def with_run(main: Coroutine[Any, Any, Any]) -> Any:
    """Run it as scripts and servers do."""
    return asyncio.run(main)


def with_run_forever(main: Coroutine[Any, Any, Any]) -> Any:
    """Run it as Jupyter, Tornado and Qt do."""
    loop = asyncio.new_event_loop()
    try:
        task = loop.create_task(main)
        task.add_done_callback(lambda _: loop.stop())
        loop.run_forever()
        return task.result()
    finally:
        loop.run_until_complete(loop.shutdown_asyncgens())
        loop.close()


def with_uvloop(main: Coroutine[Any, Any, Any]) -> Any:
    """Run it in the event loop of uvicorn."""
    import uvloop

    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        return runner.run(main)


@pytest.mark.parametrize("run", [with_run, with_run_forever, with_uvloop])
@pytest.mark.parametrize("use", USES, ids=lambda use: use.__name__)
def test_a_library_works_inside_of_handlers(use: Any, run: Callable[[Any], Any]) -> None:
    class User(Actor[str]):
        @handler
        async def work(self, _: str) -> Any:
            return await use()

    async def main() -> Any:
        async with ActorSystem() as system:
            plain = await system.spawn(User)
            overlapping = await system.spawn(User, reentrant=True)
            await plain.tell("told")  # then the next is handled in its turn, and not by the asker
            return [
                await plain.ask("queued"),
                await plain.ask("at once"),
                *await asyncio.gather(overlapping.ask("one"), overlapping.ask("another")),
            ]

    assert run(main()) == [USES[use]] * 4


async def self_ask_after(work: Callable[[Any], Coroutine[Any, Any, Any]]) -> None:
    """Run *work* in a handler. It gets the actor's ref, and is followed by an ask of that ref."""

    class Selfish(Actor[str]):
        async def on_receive(self, message: str) -> None:
            if message == "work":
                await work(self.context.self_ref)
                await self.context.self_ref.ask("itself")

    async with ActorSystem() as system:
        selfish = await system.spawn(Selfish)
        await selfish.ask("work", timeout=30)


async def test_requests_with_aiohttp_and_httpx_hide_no_deadlock() -> None:
    with pytest.raises(Deadlock):
        await self_ask_after(lambda _: http_clients())


async def test_the_timeout_of_an_aiohttp_request_ends_a_self_ask_in_its_middleware() -> None:
    import aiohttp

    async def request(actor: Any) -> None:
        def ask(_request: Any, _send: Any) -> Any:
            return actor.ask("itself")

        limit = aiohttp.ClientTimeout(total=0.01)
        async with aiohttp.ClientSession(timeout=limit, middlewares=[ask]) as client:
            await client.get("http://127.0.0.1:1")

    with pytest.raises(TimeoutError) as raised:
        await self_ask_after(request)
    assert raised.type is TimeoutError  # and not `AskTimeout`
