"""The ways in which a test makes two payments at once. Each returns the function to explore."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from threading import Thread
from typing import Any, Final

import httpx

type Test = Callable[[], Any]
"""A function with `def` or `async def`."""

type Payment = Callable[[], bool]
"""Tells whether it has paid."""

type Caller = Callable[[Payment], Test]

SYMPTOM: Final = "paid twice"


def _check(has_paid: Iterable[bool]) -> None:
    payments = sum(has_paid)
    assert payments > 0, "never paid"
    assert payments == 1, SYMPTOM


def in_tasks(pay: Callable[[], Awaitable[bool]]) -> Test:
    async def test() -> None:
        _check(await asyncio.gather(pay(), pay()))

    return test


def over_asgi(app: Any) -> Test:  # each framework has its own type for an application
    async def pay() -> bool:
        transport = httpx.ASGITransport(app)
        async with httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
            reply = await client.post("/pay")
        return bool(reply.raise_for_status().json())

    return in_tasks(pay)


def to_thread(pay: Payment) -> Test:
    return in_tasks(lambda: asyncio.to_thread(pay))


def executor(pay: Payment) -> Test:
    def test() -> None:
        with ThreadPoolExecutor(2) as pool:
            futures = [pool.submit(pay), pool.submit(pay)]
        _check(future.result() for future in futures)

    return test


def threads(pay: Payment) -> Test:
    def test() -> None:
        has_paid: list[bool] = []

        def customer() -> None:
            has_paid.append(pay())

        customers = [Thread(target=customer), Thread(target=customer)]
        for thread in customers:
            thread.start()
        for thread in customers:
            thread.join()
        _check(has_paid)

    return test
