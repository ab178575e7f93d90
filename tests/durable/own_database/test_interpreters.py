"""A `@transaction` is the step of the user's function, in each interpreter and on each engine."""

import asyncio
import inspect
import pickle
import re
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from durable.own_database.banks import (
    POSTGRES,
    SQLITE,
    Bank,
    add,
    in_a_system,
    on_one,
    opened,
    reset,
)
from durable.own_database.test_exactly_once import crash_after_first_step
from lives import as_main, life, process, ticking
from postgres_node import PostgresNode
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker
from waiting import block_until, until

from effactor import Actor, Do, Program, free_ask, free_call, gather, program, race, recurs
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.programs import step_cancelled
from effactor.sqlalchemy import prune_transactions, transaction
from effactor_interpreters.durable.transactions import step as step_module
from effactor_interpreters.durable.transactions.attempts import ClaimedElsewhere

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


def test_a_function_that_is_decorated_later_keeps_its_name_and_gets_its_answer() -> None:
    step = transaction(SESSIONS)(add)
    assert step.__name__ == "add"
    assert list(inspect.signature(step).parameters) == ["cents", "account"]
    assert "77" in str(dry_run(step(5), answers={step: 77}))


def test_a_handler_on_a_host_cannot_run_it_for_a_durable_run() -> None:
    class Teller(Actor[int]):
        def on_receive(self, cents: int) -> Program[int]:
            return deposit(cents)

    async def scenario(sim: Simulation) -> None:
        teller = await sim.system.spawn(Teller, "teller", dispatcher="process")
        main = as_main(free_ask(teller, 5))
        async with Durable(sim.system, "shop.db", [main]) as durable:
            await durable.run(main(), id="r")

    error = simulate(scenario).error
    assert isinstance(error, RunStuck)
    assert "a handler on a host cannot run @transaction for a durable run" in str(error)


@on_one
async def test_a_step_waits_for_a_connection_of_a_full_pool_with_growing_pauses(
    url: str, journal: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pauses: list[float] = []
    async with opened(url, pool_size=1, max_overflow=0, pool_timeout=0.01) as bank:
        await bank.create_tables()
        only_connection = bank.engine.connect()

        def sleep(seconds: float) -> None:
            pauses.append(seconds)
            if len(pauses) == 3:
                only_connection.close()

        monkeypatch.setattr(step_module, "time", SimpleNamespace(sleep=sleep))
        assert await life(bank.transaction(add)(), path=journal) == 1
    assert len(pauses) == 3
    assert pauses == sorted(pauses)


@on_one
async def test_a_step_that_is_cancelled_in_a_pause_makes_no_further_attempt(
    url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    attempts: list[None] = []

    def collide(_session: Session) -> None:
        attempts.append(None)
        raise ClaimedElsewhere

    async def has_collided() -> None:
        await until(lambda: attempts)

    def sleep(_seconds: float) -> None:
        block_until(step_cancelled)

    monkeypatch.setattr(step_module, "time", SimpleNamespace(sleep=sleep))
    async with opened(url) as bank:
        await in_a_system(race(bank.transaction(collide)(), free_call(has_collided)))
    assert len(attempts) == 1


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


@pytest.mark.thorough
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
