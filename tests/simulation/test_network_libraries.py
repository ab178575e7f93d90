"""Published clients and servers run unchanged on the network in memory, both in one test."""

import asyncio
import gc
from importlib import import_module
from typing import Any

import pytest
from simulation.auditing import auditing

from effactor.faults import Faults
from effactor.interpreters import explore, simulate

pytestmark = pytest.mark.process  # `make test` collects this file without these libraries


async def with_aiohttp() -> None:
    aiohttp: Any = import_module("aiohttp")
    web: Any = import_module("aiohttp.web")

    async def shout(request: Any) -> Any:
        return web.Response(text=(await request.text()).upper())

    application = web.Application()
    application.router.add_post("/", shout)
    runner = web.AppRunner(application)
    await runner.setup()
    try:
        await web.TCPSite(runner, "api.example.com", 80).start()
        async with aiohttp.ClientSession() as session:
            for text in ("a", "b"):
                async with session.post("http://api.example.com/", data=text) as response:
                    assert await response.text() == text.upper()
    finally:
        await runner.cleanup()


async def with_uvicorn_and_httpx() -> None:
    httpx: Any = import_module("httpx")
    uvicorn: Any = import_module("uvicorn")

    async def application(scope: Any, _receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": b"%d" % scope["client"][1]})

    server = uvicorn.Server(uvicorn.Config(application, lifespan="off", log_config=None))
    serving = asyncio.create_task(server.serve())
    while not server.started:  # noqa: ASYNC110
        await asyncio.sleep(0.01)
    async with httpx.AsyncClient(verify=False) as client:
        ports = {(await client.get("http://localhost:8000/")).text for _ in range(2)}
    assert len(ports) == 1, "the connection was not used again"
    server.should_exit = True
    await serving


async def with_websockets() -> None:
    websockets: Any = import_module("websockets")

    async def echo(connection: Any) -> None:
        async for message in connection:
            await connection.send(message)

    async with websockets.serve(echo, "localhost", 80), websockets.connect("ws://localhost") as ws:
        await ws.send("hello")
        assert await ws.recv() == "hello"


async def with_redis() -> None:
    redis: Any = import_module("redis.asyncio")

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            words = [await reader.readline() for _ in range(2 * int(line[1:]))][1::2]
            writer.write(b"+" + (words[1] if words[0] == b"GET\r\n" else b"OK\r\n"))
        writer.close()

    await asyncio.start_server(serve, "cache", 6379)
    async with redis.Redis(host="cache", protocol=2) as client:
        assert [*await asyncio.gather(client.get("a"), client.get("b"))] == [b"a", b"b"]


SCENARIOS = [with_aiohttp, with_uvicorn_and_httpx, with_websockets, with_redis]


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_a_library_runs_unchanged_and_deterministically(scenario: Any) -> None:
    with auditing(1):
        verdict = explore(scenario, schedules=8)
    assert verdict.ok, str(verdict)


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_a_run_that_is_cut_short_leaves_no_warning(scenario: Any) -> None:
    for seed in range(3, 60, 6):
        simulate(scenario, seed, max_steps=seed, faults=Faults(reset=True))
    gc.collect()  # pytest makes an error of each warning and unraisable exception
