"""A `@transaction` is the step of the user's function, in each interpreter and on each engine."""

from __future__ import annotations

import asyncio
import inspect
import pickle
import re
import time
from typing import TYPE_CHECKING, Any

import pytest
from lives import as_main, process, ticking
from own_database.banks import POSTGRES, SQLITE, Bank, add, on_one, reset
from own_database.test_exactly_once import crash_after_first_step
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from effactor import Do, gather, program, recurs
from effactor.errors import RunStuck
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.sqlalchemy import prune_transactions, transaction

if TYPE_CHECKING:
    from pathlib import Path

    from postgres_node import PostgresNode

SESSIONS: Any = sessionmaker()


@transaction(SESSIONS)
def deposit(session: Session, cents: int) -> int:
    return add(session, cents)


@transaction(async_sessionmaker())
async def deposit_async(session: AsyncSession, cents: int) -> int:
    raise NotImplementedError


@program
def save_up() -> Do[int]:
    return (yield from deposit(5))


@pytest.mark.parametrize("step", [deposit, deposit_async])
def test_the_step_is_known_by_the_decorated_function(step: Any) -> None:
    def scenario(sim: Simulation) -> int:
        sim.answer(step, lambda cents: cents + 1)
        return sim.run(step(5))

    assert simulate(scenario).value == 6
    assert re.search(
        rf"(?s)call {step.__name__}\(5\).*77", str(dry_run(step(5), answers={step: 77}))
    )
    assert pickle.loads(pickle.dumps(step(5))) == step(5)
    assert list(inspect.signature(step).parameters) == ["cents"]


def test_a_local_transaction_says_why_it_cannot_be_pickled() -> None:
    with pytest.raises(TypeError, match="cannot pickle the transaction add"):
        pickle.dumps(transaction(SESSIONS)(add)())


@on_one
async def test_a_deployment_may_change_the_function_but_not_its_name(
    bank: Bank, journal: Path
) -> None:
    def deposit(session: Session, amount: int) -> int:
        raise NotImplementedError

    SESSIONS.configure(bind=bank.engine)
    await crash_after_first_step(globals()["deposit"](5), journal)
    renamed = as_main(bank.transaction(add)(5))
    async with process(renamed, path=journal) as durable:
        with pytest.raises(RunStuck, match=r"call deposit\(5\)"):
            await durable.result("r")
    changed = as_main(bank.transaction(deposit)(amount=5))
    async with process(changed, path=journal) as durable:
        await durable.resume("r")
        assert await durable.result("r") == 5


@pytest.mark.process
@pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)
@pytest.mark.parametrize("engine", ["postgres", "temporal"])
async def test_it_works_with_each_engine(
    bank: Bank, engine: str, request: pytest.FixtureRequest, postgres_server: PostgresNode
) -> None:
    SESSIONS.configure(bind=bank.engine)
    where = f"{bank.url}?schema=of_runs"
    schema = "of_runs"
    if engine == "temporal":
        where = request.getfixturevalue("temporal_server").new_url()
        schema = "effactor"
    async with process(save_up, path=where, store=bank.url) as durable:
        assert await ticking(durable.run(save_up(), id=f"saving on {engine}")) == 5
        assert await bank.value(f"SELECT count(*) FROM {schema}.effactor_transactions") == 1  # noqa: S608
        assert await prune_transactions(durable, bank.sessions, 0) == 1


def servers_of(url: str) -> list[str]:
    return [url] if url.startswith("postgresql") else []


@pytest.mark.search
@pytest.mark.parametrize("url", [POSTGRES[0], POSTGRES[2], *SQLITE], indirect=True)
def test_each_schedule_of_a_search_begins_without_records(url: str) -> None:
    bank = Bank(url)
    main = as_main(gather([bank.transaction(add)()] * 2))

    async def scenario() -> None:
        async with process(main) as durable:
            assert sorted(await durable.run(main(), id="r")) == [1, 2]
        assert await bank.value("SELECT sum(cents) FROM account") == 2

    options: Any = {"servers": servers_of(url), "reset": lambda: bank.commit(reset)}
    try:
        first = simulate(scenario, 0, **options)  # which creates the table
        assert first.error is None
        second = simulate(scenario, 0, **options)
        assert second.error is None
        assert second.digest == first.digest
        verdict = explore(scenario, schedules=5, **options)
        assert verdict.ok, verdict
    finally:
        asyncio.run(bank.close())


@pytest.mark.parametrize("url", [POSTGRES[0], SQLITE[0]], indirect=True)
def test_a_retry_after_a_timeout_commits_once(url: str) -> None:
    bank = Bank(url)
    delays = [0, 10] * 2  # the first run only warms up

    def slow(session: Session) -> int:
        cents = add(session)
        time.sleep(delays.pop())
        return cents

    main = as_main(bank.transaction(slow)().timeout(8).retry(recurs(1)))

    async def scenario() -> int:
        async with process(main) as durable:
            await durable.run(main(), id="r")
        return await bank.value("SELECT sum(cents) FROM account")

    run = simulate(scenario, servers=servers_of(url), reset=lambda: bank.commit(reset))
    asyncio.run(bank.close())
    assert run.error is None
    assert run.value == 1
    assert delays == []
