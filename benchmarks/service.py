"""A request through FastAPI whose endpoint uses effactor, against one that does not.

The requests go straight to the ASGI application, so the time of a server such as uvicorn comes on
top of each. The durable run has three steps, and syncs each commit to a SQLite file.
"""

import asyncio
from collections.abc import MutableMapping
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from fastapi import FastAPI

from benchmarks.actors import Get, Plain
from benchmarks.durable import counting
from benchmarks.measuring import Case, Effort, Row, compare, overhead
from effactor import ActorSystem, virtual
from effactor.durable import Durable

TOPIC = "service"

CLIENTS: Final = 50
REQUESTS: Final = {"plain": 2000, "ask": 2000, "run": 200}


def application(system: ActorSystem, durable: Durable) -> FastAPI:
    app = FastAPI()
    ids = map(str, count())

    async def plain(key: str) -> int:
        return len(key)

    async def ask(key: str) -> int:
        return await system.ask(virtual(Plain, key), Get(1))

    async def run(key: str) -> int:
        return await durable.run(counting(3), id=f"{key}-{next(ids)}")

    for endpoint in (plain, ask, run):
        app.get(f"/{endpoint.__name__}/{{key}}")(endpoint)
    return app


async def request(app: FastAPI, path: str) -> None:
    async def receive() -> dict[str, object]:
        return {"type": "http.request"}

    async def send(message: MutableMapping[str, Any]) -> None:
        assert message.get("status", 200) == 200

    scope = {"type": "http", "method": "GET", "path": path, "query_string": b"", "headers": ()}
    await app(scope, receive, send)


async def load(app: FastAPI, endpoint: str, requests: int) -> None:
    async def client(key: int) -> None:
        for _ in range(requests):
            await request(app, f"/{endpoint}/{key}")

    await asyncio.gather(*map(client, range(CLIENTS)))


async def rows(effort: Effort) -> list[Row]:
    with TemporaryDirectory(prefix=".bench-", dir=".") as folder:
        path = Path(folder, "runs.db")
        async with ActorSystem() as system, Durable(system, path, [counting]) as durable:
            app = application(system, durable)
            cases: list[Case] = []
            for endpoint, total in REQUESTS.items():
                each = effort.times(total // CLIENTS)
                cases.append(Case(endpoint, each * CLIENTS, partial(load, app, endpoint, each)))
            comparison = await compare(effort, *cases)
    return [
        overhead(TOPIC, "a request that asks a virtual actor", comparison, "ask", "plain"),
        overhead(TOPIC, "a request with a durable run of 3 steps", comparison, "run", "plain"),
    ]
