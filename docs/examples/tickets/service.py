"""The HTTP service: `uvicorn service:create_app --factory`."""

import asyncio
import os
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Annotated
from uuid import uuid4

import httpx
from fastapi import APIRouter, Depends, FastAPI, Header, HTTPException, Request, Response
from fastapi.responses import JSONResponse
from opentelemetry.metrics import MeterProvider
from opentelemetry.trace import TracerProvider

from effactor import ActorSystem, AskFailed, virtual
from effactor.durable import Durable
from effactor.errors import RunStuck, RunSuspended, StoreFailed
from effactor.interpreters import trace_messages
from payments import Declined, Payments, request_id
from purchase import Name, Order, buy
from seats import Claim, Seat, Taken

UNAVAILABLE = (AskFailed, RunStuck, RunSuspended, StoreFailed)
STATUS = {Declined: 402, Taken: 409, **dict.fromkeys(UNAVAILABLE, 503)}
TLS = httpx.create_ssl_context()


@dataclass(frozen=True)
class Backend:
    system: ActorSystem
    durable: Durable
    payments: Payments


async def get_backend(
    request: Request, x_request_id: Annotated[str | None, Header(pattern="^[!-~]+$")] = None
) -> Backend:
    request_id.set(x_request_id or uuid4().hex)
    backend: Backend = request.app.state.backend
    return backend


BackendDep = Annotated[Backend, Depends(get_backend)]
# Missing: a login, and a check that an order belongs to the caller. As it stands, anybody can
# hold every seat, and see which order has a seat.
router = APIRouter()


@router.get("/seats/{seat}")
async def get_seat(seat: Name, backend: BackendDep) -> Claim | None:
    return await backend.system.ask(virtual(Seat, seat), Seat.look())


@router.put("/seats/{seat}/holds/{order}")
async def put_hold(seat: Name, order: Name, backend: BackendDep) -> Claim:
    return await backend.system.ask(virtual(Seat, seat), Seat.hold(order))


@router.post("/orders")
async def post_order(order: Order, backend: BackendDep, response: Response) -> str:
    try:
        async with asyncio.timeout(10):
            await backend.durable.run(buy(backend.payments, order), id=f"order-{order.id}")
    except TimeoutError:  # the run continues, and the same request joins it
        response.status_code = 202
        return "pending"
    except ValueError as error:
        raise HTTPException(422, "another order has this id") from error
    return "sold"


async def show_error(_: Request, error: Exception) -> JSONResponse:
    status = next(status for kind, status in STATUS.items() if isinstance(error, kind))
    return JSONResponse({"detail": type(error).__name__}, status)


def create_app(
    traces: TracerProvider | None = None, meters: MeterProvider | None = None
) -> FastAPI:
    database = os.environ.get("DATABASE", "tickets.db")
    provider = os.environ.get("PROVIDER", "http://127.0.0.1:9000")

    @asynccontextmanager
    async def lifespan(app: FastAPI) -> AsyncGenerator[None]:
        async with (
            httpx.AsyncClient(base_url=provider, verify=TLS) as client,
            ActorSystem("tickets", ask_timeout=15, propagate=[request_id]) as system,
        ):
            trace_messages(system, traces, meter_provider=meters)
            payments = Payments(client)
            durable = Durable(system, database, [buy], actors=[Seat], shared={"payments": payments})
            async with durable:  # resumes the unfinished orders
                app.state.backend = Backend(system, durable, payments)
                yield

    app = FastAPI(
        lifespan=lifespan,
        exception_handlers=dict.fromkeys(STATUS, show_error),
        telemetry={"tracer_provider": traces, "meter_provider": meters},
    )
    app.include_router(router)
    return app
