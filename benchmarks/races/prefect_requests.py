"""Ordinary sequential requests to Prefect's server on Postgres."""

from __future__ import annotations

import asyncio
import os
from functools import partial
from importlib import import_module
from typing import Any

import httpx

URL = os.environ["RACES_DATABASE"]
os.environ.update(
    PREFECT_API_DATABASE_CONNECTION_URL=URL.replace("postgresql:", "postgresql+asyncpg:"),
    PREFECT_SERVER_ANALYTICS_ENABLED="false",
    PREFECT_LOGGING_SERVER_LEVEL="CRITICAL",
    PREFECT_SERVER_DATABASE_TIMEOUT="600",
    PREFECT_SERVER_DATABASE_CONNECTION_TIMEOUT="600",
)
# Prefect reads its settings when it is imported.
server = import_module("prefect.server.api.server")
database = import_module("prefect.server.database")


async def send_requests(*, only_one: bool) -> None:
    await database.provide_database_interface().create_db()
    transport = httpx.ASGITransport(server.create_api_app())
    async with httpx.AsyncClient(transport=transport, base_url="http://prefect") as client:

        async def call(method: str, path: str, **body: object) -> Any:
            response = (await client.request(method, path, json=body)).raise_for_status()
            return response.json() if response.content else None

        post = partial(call, "POST")
        pending = {"type": "PENDING"}
        add_limit = partial(post, "/concurrency_limits/", tag="database", concurrency_limit=1)
        if only_one:
            await add_limit()  # it has a race, so pytest's output is like that of the full size
            return
        await post("/variables/", name="colour", value="red")
        flow = (await post("/flows/", name="billing"))["id"]
        run = await post(
            "/flow_runs/", flow_id=flow, name="run", idempotency_key="once", state=pending
        )
        await post(f"/flow_runs/{run['id']}/set_state", state={"type": "RUNNING"})
        await call("PATCH", f"/flow_runs/{run['id']}/labels", team="a")
        await call("PATCH", f"/flow_runs/{run['id']}/labels", region="b")
        await add_limit()
        task = await post(
            "/task_runs/",
            flow_run_id=run["id"],
            task_key="t",
            dynamic_key="0",
            name="t",
            tags=["database"],
            state=pending,
        )
        await post(f"/task_runs/{task['id']}/set_state", state={"type": "RUNNING"})
        await post("/v2/concurrency_limits/", name="bank", limit=1)
        await post("/v2/concurrency_limits/increment", names=["bank"], slots=1, mode="concurrency")
        await post("/v2/concurrency_limits/decrement", names=["bank"], slots=1)
        await post("/work_pools/", name="pool", type="process")
        await post("/work_pools/pool/queues", name="first")
        await post("/work_pools/pool/queues", name="second")
        schedules = [{"schedule": {"cron": "0 3 * * *"}, "active": True}]
        await post("/deployments/", name="nightly", flow_id=flow, schedules=schedules)
        await post("/artifacts/", key="report", type="markdown", data="one")
        await post(f"/flow_runs/{run['id']}/set_state", state={"type": "COMPLETED"})


def test_requests() -> None:
    asyncio.run(send_requests(only_one=False))


def test_one_request() -> None:
    asyncio.run(send_requests(only_one=True))
