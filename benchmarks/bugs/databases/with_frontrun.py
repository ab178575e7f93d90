"""The same bugs with frontrun 0.7, in the form with which it found most of them.

That is `frontrun.explore` with its default strategy, DPOR, and with warm pools. Its workers call
the service's endpoints as functions. It treats a transaction with an explicit BEGIN, as asyncpg
sends it, as atomic, so psycopg is measured too. Its documentation advises a `lock_timeout`, because
its scheduler may hold back the task that has a lock. A run that reaches it counts as passed;
otherwise two of the fixed endpoints would fail.

Rejected:

* Requests through httpx, and the helper `async_sqlalchemy_dpor`: with asyncpg, runs time out.
* `strategy="random"`: with asyncpg it finds the write skew too, but takes the wait for a row's lock
  for a deadlock.
* `preemption_bound=None`: it finds no more with asyncpg.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass, field
from functools import partial
from importlib import import_module
from typing import Final

from fastapi import HTTPException
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, create_async_engine

from benchmarks.bugs.databases import scenarios, service
from benchmarks.bugs.databases.deployment import Deployment, deployed
from benchmarks.bugs.databases.scenarios import Scenario

LOCK_TIMEOUT: Final = "500ms"
"""Longer than the server's `deadlock_timeout`, so that a real deadlock is reported as one."""


@dataclass
class State:
    """What the workers of one run have done."""

    was_served: list[bool] = field(default_factory=list[bool])
    has_lock_timed_out: bool = False


@dataclass(frozen=True)
class Race:
    """A scenario in frontrun's form. Each call gets its session by keyword."""

    calls: Sequence[Callable[..., Awaitable[object]]]
    invariant: Callable[[State], bool]


@dataclass(frozen=True)
class Search:
    """The result of `frontrun.explore`.

    Attributes:
        holds: Whether the invariant held; None if frontrun could not decide.
        seconds: Processor time.
    """

    holds: bool | None
    runs: int
    seconds: float


def _race(scenario: Scenario, deployment: Deployment, *, fixed: bool) -> Race:
    def is_cache_fresh(_state: State) -> bool:
        version = 1 if fixed else ""
        return deployment.sync_cache.get(f"balance:1:{version}") in (None, b"105")

    read = partial(service.balance, 1, cache=deployment.cache)
    deposit = partial(service.deposit, 1, 5, cache=deployment.cache)
    races = {
        scenarios.double_spend: Race(
            [partial(service.pay, 1, 100)] * 2, lambda state: sum(state.was_served) == 1
        ),
        scenarios.deadlock: Race(
            [partial(service.transfer, 1, 2), partial(service.transfer, 2, 1)],
            lambda state: sum(state.was_served) == 2,
        ),
        scenarios.write_skew: Race(
            [partial(service.overdraw, 1, 150), partial(service.overdraw, 2, 150)],
            lambda state: sum(state.was_served) <= 1,
        ),
        scenarios.stale_cache: Race([read, deposit], is_cache_fresh),
        scenarios.double_spend_on_sqlite: Race(
            [partial(service.debit, 1, 100)] * 2, lambda state: sum(state.was_served) == 1
        ),
    }
    return next(race for check, race in races.items() if check is scenario.check)


def _worker(
    call: Callable[..., Awaitable[object]], engine: AsyncEngine, *, fixed: bool
) -> Callable[[State], Coroutine[None, None, None]]:
    async def work(state: State) -> None:
        async with AsyncSession(engine, expire_on_commit=False) as session:
            try:
                await call(session=session, fixed=fixed)
            except HTTPException:
                state.was_served.append(False)
                return
            except DBAPIError as error:
                if "lock timeout" not in str(error):
                    raise
                state.has_lock_timed_out = True
                return
            state.was_served.append(True)

    return work


def _engine(deployment: Deployment, driver: str) -> AsyncEngine:
    if driver == "aiosqlite":
        return deployment.engine
    url = deployment.engine.url.set(drivername=f"postgresql+{driver}")
    if driver == "psycopg":
        return create_async_engine(url, connect_args={"options": f"-c lock_timeout={LOCK_TIMEOUT}"})
    settings = {"lock_timeout": LOCK_TIMEOUT}
    return create_async_engine(url, connect_args={"server_settings": settings})


async def _search(
    scenario: Scenario, deployment: Deployment, driver: str, schedules: int, *, fixed: bool
) -> Search:
    frontrun = import_module("frontrun")
    import_module("sqlglot")  # frontrun would import it within the time limit of the first run
    race = _race(scenario, deployment, fixed=fixed)
    engine = _engine(deployment, driver)

    def setup() -> State:
        deployment.reset()
        return State()

    def invariant(state: State) -> bool:
        return state.has_lock_timed_out or race.invariant(state)

    try:
        await scenarios.warm_up(engine)
        await asyncio.gather(deployment.cache.get("first"), deployment.cache.get("second"))
        began = time.process_time()
        result = await frontrun.explore(
            setup=setup,
            workers=[_worker(call, engine, fixed=fixed) for call in race.calls],
            invariant=invariant,
            max_executions=schedules,
            reproduce_on_failure=0,
            timeout_per_run=15.0,
            deadlock_timeout=10.0,
        )
        return Search(result.property_holds, result.num_explored, time.process_time() - began)
    finally:
        await engine.dispose()
        await deployment.disconnect()


def search(
    scenario: Scenario, database_url: str, redis_url: str, driver: str, schedules: int
) -> dict[bool, Search]:
    """Search the service with and without its fixes; the key is whether it is fixed."""
    with deployed(database_url, redis_url) as deployment:
        return {
            fixed: asyncio.run(_search(scenario, deployment, driver, schedules, fixed=fixed))
            for fixed in (False, True)
        }
