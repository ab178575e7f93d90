"""A `@transaction` step, and a transaction of DBOS's `SQLAlchemyDatasource`, on one Postgres.

Both run the same `UPDATE` in a `def`, through psycopg, at READ COMMITTED, and keep their runs in
the same database. Processor time is that of the process and of the server together.

The sweeps have the default options and pools, and a check that lets them cancel the run, too.
"""

import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from importlib import import_module
from itertools import count
from typing import Any, Final, cast

from sqlalchemy import Engine, create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from benchmarks.durable import MILLI, OURS, at_once, in_a_loop, in_a_process
from benchmarks.measuring import (
    RATIO_MARGIN,
    TIME_MARGIN,
    Comparison,
    Effort,
    Row,
    at_least,
    at_most,
)
from benchmarks.on_postgres import SETTINGS, Server, support
from effactor import ActorSystem, Do, Program, program
from effactor.durable import Durable
from effactor.programs import Interrupted
from effactor.sqlalchemy import transaction
from effactor.testing import crash_sweep

TOPIC = "transactions"

DBOS: Final = "DBOS"
STEPS: Final = 200
SWEPT_STEPS: Final = 5

_ADD: Final = text("UPDATE account SET cents = cents + 1 RETURNING cents")


def add(session: Session) -> int:
    return int(session.scalar(_ADD))


@asynccontextmanager
async def _ours(url: str, engine: Engine) -> AsyncGenerator[Callable[[int], Awaitable[int]]]:
    step = transaction(sessionmaker(engine))(add)

    @program
    def save_up(steps: int) -> Do[int]:
        for _ in range(steps):
            yield from step()
        return steps

    ids = map(str, count())
    async with ActorSystem() as system, Durable(system, url, [save_up]) as durable:
        yield lambda steps: durable.run(save_up(steps), id=next(ids))


async def cost_of(side: str, server: Server, steps: int) -> float:
    """Return the processor time of one step."""
    engine = create_engine(server.url.replace("postgresql", "postgresql+psycopg"))
    with engine.begin() as connection:
        connection.execute(text("CREATE TABLE account AS SELECT 0 AS cents"))
    if side == OURS:
        opened = _ours(server.url, engine)
    else:
        opened = import_module("benchmarks.with_dbos").transactions(server.url, engine, add)
    async with opened as run:
        await at_once(run, 1, 20)  # opens the connections, and prepares the statements
        cost = await server.cost(at_once(run, 1, steps))
    with engine.connect() as connection:
        if connection.scalar(text("SELECT cents FROM account")) != 20 + steps:
            raise AssertionError(f"{side} has not committed each step once")
    engine.dispose()
    return cost / steps


def _step(number: int, kind: str, sessions: Any) -> Callable[[], Program[int]]:
    """Make a step with a name of its own: the sweep tries less in the later rounds of a loop."""

    def in_thread(session: Session) -> int:
        return add(session)

    async def on_loop(session: AsyncSession) -> int:
        return int(await session.scalar(_ADD))

    function: Any = on_loop if kind == "async def" else in_thread
    function.__name__ = f"add_{number}"
    function.__qualname__ = function.__name__
    # The overloads of `transaction` would need to know the kind.
    step: Callable[[], Program[int]] = cast("Any", transaction)(sessions)(function)
    return step


def _sweep(server: Server, kind: str, length: int) -> Row:
    engine = create_engine(server.url.replace("postgresql", "postgresql+psycopg"))
    on_loop = create_async_engine(server.url.replace("postgresql", "postgresql+asyncpg"))
    sessions = sessionmaker(engine) if kind == "def" else async_sessionmaker(on_loop)
    steps = [_step(number, kind, sessions) for number in range(length)]

    @program
    def save_up() -> Do[None]:
        for step in steps:
            yield from step()

    def reset() -> None:
        with engine.begin() as connection:
            connection.execute(text("CREATE TABLE IF NOT EXISTS account AS SELECT 0 AS cents"))
            connection.execute(text("UPDATE account SET cents = 0"))

    def check(outcome: object) -> bool:
        with engine.connect() as connection:
            cents = int(connection.scalar(text("SELECT cents FROM account")))
        return cents == length or (outcome == Interrupted() and cents < length)

    began = time.perf_counter()
    used = server.processor_time()
    verdict = crash_sweep(save_up(), check, servers=[server.url], reset=reset)
    seconds = server.processor_time() - used
    if not verdict.ok:
        raise AssertionError(str(verdict))
    what = f"crash_sweep of {length} of them, with {kind}"
    detail = f"of CPU, for {verdict.runs} runs; {time.perf_counter() - began:.3g} s by the clock"
    return Row(TOPIC, what, seconds, "s", detail, at_most(7, TIME_MARGIN))


async def rows(effort: Effort) -> list[Row]:
    sides = [OURS, DBOS]
    comparison = Comparison({side: [] for side in sides}, {})
    with support("postgres_node").new_postgres(settings=SETTINGS) as node:
        for _ in range(effort.times(3)):
            for side in sides:
                server = Server(node.new_database(), node.process.pid)
                cost = in_a_process(in_a_loop, cost_of, side, server, effort.size(STEPS, tiny=2))
                comparison.samples[side].append(cost)
        length = effort.size(SWEPT_STEPS, tiny=1)
        sweeps = [
            in_a_process(_sweep, Server(node.new_database(), node.process.pid), kind, length)
            for kind in ("def", "async def")
        ]
    what = f"a @transaction, in one run of {STEPS}"
    made = [Row(TOPIC, what, comparison.seconds(OURS) * MILLI, "ms", "of CPU")]
    detail = f"against {comparison.seconds(DBOS) * MILLI:.3g} ms"
    detail += comparison.spread(DBOS, OURS)
    target = at_least(1.5, RATIO_MARGIN)
    made.append(Row(TOPIC, f"DBOS: {what}", comparison.ratio(DBOS, OURS), "x", detail, target))
    return [*made, *sweeps]
