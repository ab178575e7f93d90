"""A browser without scripts for the page of runs, mounted in FastAPI; and programs to show."""

import asyncio
import html
import re
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, override

import httpx
from fastapi import FastAPI

from effactor import ActorSystem, Do, free_call, free_wait_for_signal, program
from effactor.durable import Durable, ui
from effactor.programs import step_key

OWN_ORIGIN = {"Sec-Fetch-Site": "same-origin"}
HOSTILE = "a/b?<script>alert(1)</script><img src=//other.example/x>&\"' onfocus=alert(1) #"
PERSIAN = "\u0645\u06cc\u200c\u0631\u0648\u0645"  # with a half-space
FAMILY = "\U0001f468\u200d\U0001f469\u200d\U0001f467"  # one joined emoji


def anyone(request: object, action: str) -> str:
    return "ada"


@dataclass
class Ledger:
    """The outside world of the programs."""

    is_up: bool = False
    calls: list[str] = field(default_factory=list[str])
    keys: list[str] = field(default_factory=list[str])

    async def book(self, order: str) -> str:
        self.calls.append(f"book {order}")
        self.keys.append(step_key())
        if not self.is_up:
            raise ConnectionError(f"the ledger has not booked {order}")
        return "booked"

    async def note(self, what: str) -> None:
        self.calls.append(what)


async def echo(value: object) -> object:
    return value


async def refuse(value: object) -> None:
    raise ValueError(value)


@program
def bill(ledger: Ledger, order: str, refunds: bool = False) -> Do[str]:  # noqa: FBT002
    yield from free_call(ledger.note, f"charge {order}")
    try:
        return (yield from free_call(ledger.book, order))
    except ConnectionError:
        if refunds:
            yield from free_call(ledger.note, f"refund {order}")
        raise


@program
def approval(value: object = None, steps: int = 1, name: str = "approved") -> Do[list[object]]:
    for _ in range(steps):
        yield from free_call(echo, value)
    return [(yield from free_wait_for_signal(name)), (yield from free_wait_for_signal(name))]


@program
def failing(value: object) -> Do[None]:
    yield from free_call(refuse, value)


def text_of(page: httpx.Response | str) -> str:
    """Return what a reader sees, with all rows opened, in one line."""
    markup = page if isinstance(page, str) else page.text
    markup = re.sub(r"(?s)<(svg|style)\b.*?</\1>|</?(?:a|b|code|mark)\b[^>]*>", "", markup)
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", markup)).split())


def hidden_fields(page: httpx.Response) -> dict[str, str]:
    found = re.findall(r'<input type="hidden" name="([^"]*)" value="([^"]*)">', page.text)
    return {html.unescape(name): html.unescape(value) for name, value in found}


def links(page: httpx.Response, beginning: str) -> list[str]:
    targets = map(html.unescape, re.findall(r'href="([^"]*)"', page.text))
    return [target for target in targets if target.startswith(beginning)]


class _Browser(httpx.AsyncClient):
    """It follows the redirects of a link. A test may want to see those of a form."""

    @override
    async def get(self, *args: Any, **options: Any) -> httpx.Response:
        options.setdefault("follow_redirects", True)
        return await super().get(*args, **options)


@asynccontextmanager
async def mounted(durable: Durable, **options: Any) -> AsyncGenerator[httpx.AsyncClient]:
    app = FastAPI()
    options.setdefault("allow", anyone)
    app.mount("/ops", ui(durable, **options))
    transport = httpx.ASGITransport(app)
    async with _Browser(transport=transport, base_url="http://shop/ops/") as client:
        yield client


@asynccontextmanager
async def viewing(where: str, **options: Any) -> AsyncGenerator[httpx.AsyncClient]:
    """Give a client of the page of a database, in a system that performs no runs."""
    async with ActorSystem() as system, mounted(Durable(system, where, []), **options) as client:
        yield client


async def until_it_waits(durable: Durable, run: str) -> None:
    async with asyncio.timeout(30):
        while not any("signal" in wait for wait in (await durable.status(run)).waits):  # noqa: ASYNC110
            await asyncio.sleep(0.005)
