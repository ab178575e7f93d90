"""The tests of the service. They are plain asyncio, apart from `cancel_anywhere`."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from typing import Final

from httpx import AsyncClient, Response
from sqlalchemy.ext.asyncio import AsyncEngine

from benchmarks.bugs.databases.deployment import Deployment
from effactor.testing import cancel_anywhere


def post(client: AsyncClient, path: str, amount: int) -> Coroutine[None, None, Response]:
    return client.post(path, params=client.params.set("amount", amount))


async def warm_up(engine: AsyncEngine) -> None:
    """Leave two connections in the pool, as in production."""
    async with engine.connect(), engine.connect():
        pass


async def double_spend(client: AsyncClient, _engine: AsyncEngine) -> None:
    replies = await asyncio.gather(*(post(client, "/pay/1", 100) for _ in range(2)))
    assert sum(reply.is_success for reply in replies) == 1, "paid twice"


async def deadlock(client: AsyncClient, _engine: AsyncEngine) -> None:
    transfers = [client.post("/transfer/1/2"), client.post("/transfer/2/1")]
    replies = await asyncio.gather(*transfers, return_exceptions=True)
    errors = [str(reply) for reply in replies if not isinstance(reply, Response)]
    assert not errors, errors


async def write_skew(client: AsyncClient, _engine: AsyncEngine) -> None:
    replies = await asyncio.gather(*(post(client, f"/overdraw/{n}", 150) for n in (1, 2)))
    assert sum(reply.is_success for reply in replies) <= 1, "the sum is negative"


async def stale_cache(client: AsyncClient, engine: AsyncEngine) -> None:
    await warm_up(engine)
    await asyncio.gather(client.get("/balance/1"), post(client, "/deposit/1", 5))
    reply = await client.get("/balance/1")
    assert reply.json() == 105, "the cache is stale"


async def double_spend_on_sqlite(client: AsyncClient, _engine: AsyncEngine) -> None:
    replies = await asyncio.gather(*(post(client, "/debit/1", 100) for _ in range(2)))
    assert sum(reply.is_success for reply in replies) == 1, "paid twice"


async def cancelled(client: AsyncClient, _engine: AsyncEngine) -> None:
    """A request that is cancelled leaves neither a lock nor a broken connection behind."""
    victim = asyncio.create_task(post(client, "/pay/1", 10))
    neighbor = asyncio.create_task(post(client, "/pay/1", 10))
    cancel_anywhere(victim)
    await asyncio.wait([victim, neighbor])
    assert neighbor.result().is_success
    later = await post(client, "/pay/1", 10)
    assert later.is_success


@dataclass(frozen=True)
class Scenario:
    """A test of the service.

    Attributes:
        symptom: A part of the error with which the bug shows; None if there is no bug.
    """

    name: str
    check: Callable[[AsyncClient, AsyncEngine], Awaitable[None]]
    symptom: str | None
    on_sqlite: bool = False

    def is_symptom(self, error: BaseException | None) -> bool:
        """Tell whether an error is that of the bug."""
        return self.symptom is not None and self.symptom in str(error)

    def test(
        self, deployment: Deployment, *, fixed: bool
    ) -> Callable[[], Coroutine[None, None, None]]:
        """Return the function to explore."""

        async def test() -> None:
            async with deployment.client(fixed=fixed) as client:
                await self.check(client, deployment.engine)

        return test


BUGS: Final = (
    Scenario("double spend", double_spend, "paid twice"),
    Scenario("deadlock", deadlock, "deadlock detected"),
    Scenario("write skew", write_skew, "the sum is negative"),
    Scenario("stale cache", stale_cache, "the cache is stale"),
    Scenario("double spend on SQLite", double_spend_on_sqlite, "paid twice", on_sqlite=True),
)
CANCELLED: Final = Scenario("cancelled request", cancelled, None)
SCENARIOS: Final = (*BUGS, CANCELLED)
