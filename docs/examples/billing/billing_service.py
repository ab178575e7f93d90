"""The HTTP service: `uvicorn billing_service:create_app --factory --workers 2`."""

import os
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import date
from typing import Annotated

import httpx
from fastapi import APIRouter, Depends, FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse

from effactor import ActorSystem
from effactor.errors import StoreFailed
from effactor.interpreters import Durable, RunStatus
from gateway import Gateway, Webhook
from invoices import PROGRAMS, bill_day, day_id, nightly, outcome_signal


@dataclass(frozen=True)
class Backend:
    durable: Durable
    gateway: Gateway


async def get_backend(request: Request) -> Backend:
    backend: Backend = request.app.state.backend
    return backend


BackendDep = Annotated[Backend, Depends(get_backend)]
router = APIRouter()


@router.post("/webhooks")
async def post_webhook(webhook: Webhook, backend: BackendDep) -> None:
    await deliver(backend.durable, webhook)


async def deliver(durable: Durable, webhook: Webhook) -> None:
    charge = webhook.charge
    with suppress(LookupError):  # the run has asked for the outcome, and has ended
        await durable.signal(
            charge.invoice, outcome_signal(charge), webhook.outcome, key=webhook.id
        )


@router.put("/days/{day}", status_code=202)
async def put_day(day: date, backend: BackendDep) -> RunStatus:
    """Bill a day now. The schedule uses the same id, so no day is billed twice."""
    await backend.durable.start(bill_day(backend.gateway, day), id=day_id(day))
    return await backend.durable.status(day_id(day))


@router.get("/runs/{run:path}")
async def get_run(run: str, backend: BackendDep) -> RunStatus:
    """Show `nightly`, `day/2030-01-01` or `invoice/2030-01-01/ada`."""
    try:
        return await backend.durable.status(run)
    except (LookupError, ValueError) as error:
        raise HTTPException(404, "no run has this id") from error


async def show_unavailable(_request: Request, _error: Exception) -> JSONResponse:
    return JSONResponse({"detail": "the database is unavailable"}, 503)


def create_app(transport: httpx.AsyncBaseTransport | None = None) -> FastAPI:
    database = os.environ.get("DATABASE", "billing.db")  # or postgresql://...
    gateway_url = os.environ.get("GATEWAY", "http://127.0.0.1:9000")
    lease = float(os.environ.get("LEASE", "10"))

    @asynccontextmanager
    async def lifespan(app: FastAPI) -> AsyncGenerator[None]:
        async with (
            httpx.AsyncClient(base_url=gateway_url, transport=transport) as client,
            ActorSystem("billing") as system,
        ):
            gateway = Gateway(client)
            durable = Durable(system, database, PROGRAMS, shared={"gateway": gateway}, lease=lease)
            async with durable:
                await durable.start(nightly(gateway), id="nightly")  # one run for all replicas
                app.state.backend = Backend(durable, gateway)
                yield

    app = FastAPI(lifespan=lifespan, exception_handlers={StoreFailed: show_unavailable})
    app.include_router(router)
    return app
