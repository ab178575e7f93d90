"""`RunStatus` is a response model of FastAPI, whatever the progress of its run is."""

import math
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from typing import Any

import httpx
import pydantic
import pytest
from fastapi import FastAPI
from returns.result import Success

from effactor.durable import RunStatus


class Phase(Enum):
    BILLING = "billing"


@dataclass(frozen=True)
class Billed:
    total: Decimal
    phase: Phase
    card_number: str = field(repr=False)


class Account(pydantic.BaseModel):
    name: str
    token: pydantic.SecretStr


def app_with(progress: object) -> FastAPI:
    app = FastAPI()
    now = datetime(2030, 1, 2, tzinfo=UTC)

    async def status() -> RunStatus:
        return RunStatus("a", "bill()", "running", now, now, (), "", progress, ("payed",))

    app.get("/status")(status)
    return app


async def get(app: FastAPI, path: str) -> Any:
    transport = httpx.ASGITransport(app)
    async with httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
        return (await client.get(path)).json()


@pytest.mark.parametrize(
    ("progress", "written"),
    [
        (None, None),
        ({"done": [1, 2.5], date(2030, 1, 2): {3}}, {"done": [1, 2.5], "2030-01-02": [3]}),
        (Billed(Decimal("1.50"), Phase.BILLING, "4242"), {"total": "1.50", "phase": "billing"}),
        (
            Account(name="ada", token=pydantic.SecretStr("sesame")),
            {"name": "ada", "token": "SecretStr('**********')"},
        ),
        ((math.nan, b"\xff", "\ud800"), ["nan", r"b'\xff'", r"\ud800"]),
        ([Fraction(1, 3), OSError("full")], ["Fraction(1, 3)", "OSError('full')"]),
        (Success(1), "<Success: 1>"),
    ],
    ids=["none", "containers", "dataclass", "model", "not JSON", "objects", "result"],
)
async def test_an_endpoint_writes_any_progress_without_hidden_fields(
    progress: object, written: object
) -> None:
    status = await get(app_with(progress), "/status")
    assert status["progress"] == written
    assert status["unread_signals"] == ["payed"]


async def test_the_schema_of_the_endpoint_has_the_states() -> None:
    schema = await get(app_with(None), "/openapi.json")
    assert "stuck" in schema["components"]["schemas"]["RunStatus"]["properties"]["state"]["enum"]
