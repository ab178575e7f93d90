"""A fake payment provider: `uvicorn provider:app --port 9000`.

It declines the card "blocked". It charges the card "slow" at once, but confirms that only eleven
minutes later. It refuses a charge that comes after the refund of its order.
"""

import asyncio
import time
from collections import Counter
from typing import Annotated

from fastapi import Body, FastAPI, Header, HTTPException

app = FastAPI()
paid: Counter[str] = Counter()  # cents for each order, without the refunded ones
refunded: set[str] = set()
seen: dict[str, float] = {}  # when each idempotency key came first
request_ids: dict[str, str] = {}  # of the charge of each order

Key = Annotated[str, Header(alias="Idempotency-Key")]
RequestId = Annotated[str, Header(alias="X-Request-ID")]
Text = Annotated[str, Body(embed=True)]


def reset() -> None:
    paid.clear()
    refunded.clear()
    seen.clear()
    request_ids.clear()


@app.post("/charges")
async def charge(
    key: Key, order: Text, card: Text, cents: Annotated[int, Body()], request_id: RequestId
) -> None:
    request_ids[order] = request_id
    if card == "blocked" or order in refunded:
        raise HTTPException(402)
    if key not in seen:
        seen[key] = time.time()
        paid[order] += cents
    await asyncio.sleep(0.05)
    if card == "slow" and time.time() < seen[key] + 11 * 60:
        raise HTTPException(503)


@app.post("/refunds")
async def refund(key: Key, order: Text) -> None:
    if key not in seen:
        seen[key] = time.time()
        refunded.add(order)
        paid.pop(order, None)


@app.get("/paid")
async def get_paid() -> dict[str, int]:
    return paid
