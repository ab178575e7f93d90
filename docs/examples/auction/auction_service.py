"""The HTTP service: `uvicorn auction_service:app --workers 3 --timeout-graceful-shutdown 5`."""

import os
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import asdict
from pathlib import Path
from typing import Annotated
from uuid import UUID

import fastapi
import httpx
from fastapi import Body, FastAPI, HTTPException
from fastapi.sse import EventSourceResponse, ServerSentEvent
from fastapi.staticfiles import StaticFiles

from effactor import ActorSystem, AskFailed, virtual
from effactor.errors import StoreFailed
from lots import Auction, Bid, Refused, changes_of, open_auctions, place_bid

LotName = Annotated[str, fastapi.Path(pattern="^[a-z0-9-]{1,40}$")]


@asynccontextmanager
async def open_system() -> AsyncGenerator[ActorSystem]:
    """Open the system of a worker, or of an operator's script."""
    async with httpx.AsyncClient(base_url=os.environ["PROVIDER"]) as provider:

        async def charge(bid: Bid, key: str) -> None:
            headers = {"Idempotency-Key": key}
            response = await provider.post("/charges", json=asdict(bid), headers=headers)
            response.raise_for_status()

        async with open_auctions(os.environ["EFFACTOR_STORE"], charge) as system:
            yield system


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncGenerator[None]:
    async with open_system() as app.state.system:
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/worker")
async def get_worker() -> int:
    """Only for the demo, which needs a process to kill."""
    return os.getpid()


@app.put("/lots/{lot}/bids/{bid_id}", status_code=204)
async def put_bid(
    lot: LotName,
    bid_id: UUID,
    bidder: Annotated[str, Body(min_length=1, max_length=30)],
    euros: Annotated[int, Body(gt=0, le=1_000_000)],
) -> None:
    # Missing: a login. As it stands, anybody can bid under any name.
    system: ActorSystem = app.state.system
    try:
        await system.run_free(place_bid(lot, Bid(bidder, euros), str(bid_id)))
    except Refused as error:
        raise HTTPException(409, str(error)) from None
    except (AskFailed, StoreFailed) as error:
        raise HTTPException(503, "Your bid may not have arrived.") from error


@app.get("/lots/{lot}/events", response_class=EventSourceResponse)
async def get_events(lot: LotName) -> AsyncIterator[ServerSentEvent]:
    system: ActorSystem = app.state.system
    yield ServerSentEvent(event="worker", data=os.getpid())
    # After a failure we may have missed changes. The response ends, and the browser reconnects.
    with suppress(AskFailed, StoreFailed):
        # Subscribe before reading the lot, so that no change falls between the two.
        async with system.messages(changes_of(lot)) as changes:
            shown = await system.ask(virtual(Auction, lot), Auction.look())
            yield ServerSentEvent(data=shown)
            async for changed in changes:
                if changed.revision > shown.revision:
                    shown = changed
                    yield ServerSentEvent(data=shown)


app.mount("/", StaticFiles(directory=Path(__file__).with_name("page"), html=True))
