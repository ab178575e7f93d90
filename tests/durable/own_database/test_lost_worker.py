"""A real worker is lost while its steps hold row locks, and the takeover frees them.

Run as a script, this file is that worker. A stopped process stands for a lost machine, because
Postgres sees no end of its connections.
"""

import asyncio
import math
import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import AsyncGenerator, Callable
from contextlib import ExitStack, asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

import pytest
from durable.own_database.banks import POSTGRES, Bank, Gate, add, opened
from lives import SERVICE, as_main, engine_of, outsider, process, ticking
from pgbouncer_node import behind_pgbouncer
from postgres_node import PostgresNode
from sqlalchemy import make_url, text
from sqlalchemy.orm import Session
from waiting import until

from effactor import ActorSystem, Do, Durable, program, pure
from effactor_interpreters.durable.sql import run_ownership
from effactor_interpreters.durable.sql.lost_transactions import LostTransactions
from effactor_interpreters.durable.transactions import attempts
from effactor_interpreters.storage.transactions import execute

pytestmark = pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)

THREADS: Final = 3
LOCKED_ACCOUNTS: Final = (1, 2)
_CONNECTIONS: Final = "FROM pg_stat_activity WHERE datname = current_database()"


@pytest.fixture(autouse=True)
def _only_the_takeover_ends_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(attempts, "TAKEOVER_TIME", math.inf)


def orders_of(bank: Bank, while_locked: Callable[[int], object] = id) -> Any:
    def deposit(session: Session, account: int) -> None:
        add(session, account=account)
        while_locked(account)

    step = bank.transaction(deposit)

    @program
    def order(account: int) -> Do[None]:
        yield from step(account)

    return order


@asynccontextmanager
async def worker(order: Any, store: str, lease: float = 10) -> AsyncGenerator[Durable]:
    async with (
        ActorSystem(dispatchers={"free_thread": THREADS}) as system,
        Durable(system, store, [order], service=SERVICE, lease=lease, grace_period=0) as durable,
    ):
        yield durable


@asynccontextmanager
async def lost_worker(url: str, store: str) -> AsyncGenerator[None]:
    """Its lease lasts until the test calls `expire_its_lease`."""
    command = [sys.executable, __file__, url, store]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen(command, env=environment) as victim:  # noqa: ASYNC220
        try:
            await until(lambda: os.waitid(os.P_PID, victim.pid, os.WSTOPPED | os.WNOHANG))
            yield
        finally:
            victim.kill()


async def expire_its_lease(bank: Bank) -> None:
    await bank.value(
        "UPDATE effactor.effactor_replicas SET expires = 0 "
        "WHERE expires > extract(epoch FROM now()) + 1000 RETURNING 1"
    )


async def wait_for_its_runs(durable: Durable) -> None:
    for account in LOCKED_ACCOUNTS:
        await ticking(durable.result(f"lost-{account}"))


@pytest.mark.parametrize("route", ["direct", "pgbouncer"])
async def test_the_takeover_frees_the_rows_for_which_all_threads_wait_and_ends_nothing_else(
    bank: Bank, route: str, postgres_server: PostgresNode, tmp_path: Path
) -> None:
    unrelated_account = 3
    await bank.value("INSERT INTO account VALUES (3, 0) RETURNING 1")
    gate = Gate()
    calls: list[int] = []

    def hold_unrelated(account: int) -> None:
        calls.append(account)
        if account == unrelated_account:
            gate.wait()

    async def is_no_thread_free() -> bool:
        waiting = await bank.value(f"SELECT count(*) {_CONNECTIONS} AND wait_event_type = 'Lock'")
        return waiting == THREADS - 1

    with ExitStack() as stack:
        store = bank.url
        if route == "pgbouncer":
            store = stack.enter_context(behind_pgbouncer(postgres_server, store, tmp_path))
        url = store.partition("?")[0]
        stack.callback(gate.is_open.set)
        async with opened(url) as routed, lost_worker(url, store):
            order = orders_of(routed, hold_unrelated)
            async with worker(order, store) as durable:
                with routed.sessions.begin() as request:
                    request.execute(text("SELECT pg_advisory_xact_lock_shared(7)"))
                    await durable.start(order(unrelated_account), id="unrelated")
                    await until(gate.is_reached.is_set)
                    for run in "abcd":
                        await durable.start(order(1), id=run)
                    await until(is_no_thread_free)
                    await expire_its_lease(bank)
                    await wait_for_its_runs(durable)
                gate.is_open.set()
                for run in [*"abcd", "unrelated"]:
                    await durable.result(run)
    assert await bank.cents() == 7
    assert calls.count(unrelated_account) == 1


async def test_a_worker_that_starts_later_frees_the_rows_even_of_terminated_runs(
    bank: Bank,
) -> None:
    order = orders_of(bank)
    async with lost_worker(bank.url, bank.url):
        await expire_its_lease(bank)
        async with outsider(order, path=bank.url) as operator:
            await operator.terminate("lost-1")
            await operator.terminate("lost-2")
        async with worker(order, bank.url) as durable:
            await ticking(durable.run(order(1), id="a"))
    assert await bank.cents() == 1


async def test_each_survivor_frees_the_rows_in_case_the_first_is_lost_too(bank: Bank) -> None:
    async with lost_worker(bank.url, bank.url), worker(orders_of(bank), bank.url) as durable:
        name = await bank.value("SELECT name FROM effactor.effactor_replicas ORDER BY expires DESC")
        remove = partial(run_ownership.leave, name, 0, is_orderly=False)
        await engine_of(durable).database.write(remove)
        await wait_for_its_runs(durable)
    assert await bank.cents() == 2


async def test_an_older_worker_of_other_workflows_frees_the_rows(bank: Bank) -> None:
    other = as_main(pure(None))
    async with (
        process(other, orders_of(bank), path=bank.url, only=[other]),
        lost_worker(bank.url, bank.url),
    ):
        await next_renewal(bank)
        await expire_its_lease(bank)
        assert await ticking(bank.commit(add)) == 1


async def test_without_the_right_to_see_locks_the_log_says_so(
    caplog: pytest.LogCaptureFixture, postgres_server: PostgresNode, postgres_url: str, url: str
) -> None:
    main = as_main(pure(None))
    async with process(main, path=postgres_url) as leaving:
        postgres_server.sql("REVOKE SELECT ON pg_locks FROM PUBLIC", postgres_url)
        store = with_new_role(postgres_server, postgres_url)
        async with process(main, path=store):
            await engine_of(leaving).database.write(
                partial(execute, "DELETE FROM effactor_replicas")
            )
            await until(lambda: "SELECT on pg_locks" in caplog.text)


def with_new_role(server: PostgresNode, url: str) -> str:
    """Return *url* with a role that may use only our tables."""
    role = f"runs_{uuid4().hex}"
    database = str(make_url(url).database)
    server.sql(
        f"CREATE ROLE {role} LOGIN PASSWORD 'x'; GRANT USAGE ON SCHEMA effactor TO {role}; "
        f"GRANT ALL ON ALL TABLES IN SCHEMA effactor TO {role}",
        server.url_of(database),
    )
    return server.url_of(database, role, "x")


async def test_without_the_permission_the_runs_are_taken_over_and_the_log_has_the_cure(
    bank: Bank, postgres_server: PostgresNode, caplog: pytest.LogCaptureFixture
) -> None:
    def cures() -> list[str]:
        return re.findall(r"run `(SELECT pg_terminate_backend.*)` as a superuser", caplog.text)

    async with (
        lost_worker(bank.url, bank.url),
        worker(orders_of(bank), with_new_role(postgres_server, bank.url)) as durable,
    ):
        await expire_its_lease(bank)
        await until(lambda: len(cures()) == len(LOCKED_ACCOUNTS))
        for _ in range(2):
            await next_renewal(bank)
        assert await bank.value("SELECT count(*) FROM effactor.effactor_replicas") == 1
        assert len(cures()) == len(LOCKED_ACCOUNTS)
        for cure in cures():
            await bank.value(cure)
        await wait_for_its_runs(durable)
    assert await bank.cents() == 2


@pytest.mark.parametrize("who", ["takeover", "repeated step"])
async def test_a_worker_frees_the_rows_under_an_assumed_role(
    postgres_server: PostgresNode, url: str, who: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    name = f"role_{uuid4().hex}"
    postgres_server.sql(
        f"CREATE ROLE owner_{name}; CREATE ROLE {name} LOGIN PASSWORD 'x' IN ROLE owner_{name}; "
        f"ALTER ROLE {name} SET role = owner_{name}"
    )
    postgres_server.sql(f"CREATE DATABASE {name} OWNER owner_{name}")
    assumed = make_url(url).set(username=name, password="x", database=name)  # noqa: S106
    assumed_url = assumed.render_as_string(hide_password=False)
    if who == "repeated step":
        monkeypatch.setattr(attempts, "TAKEOVER_TIME", 0)
        monkeypatch.setattr(LostTransactions, "has_seen_others_than", lambda *_: False)
        monkeypatch.setattr(LostTransactions, "remember", lambda *_: None)
    async with opened(assumed_url) as bank:
        await bank.create_tables()
        async with lost_worker(bank.url, bank.url), worker(orders_of(bank), bank.url) as durable:
            await expire_its_lease(bank)
            await wait_for_its_runs(durable)
        assert await bank.cents() == 2


async def next_renewal(bank: Bank) -> None:
    query = "SELECT min(expires) FROM effactor.effactor_replicas"
    before = await bank.value(query)

    async def is_renewed() -> bool:
        return await bank.value(query) > before

    await until(is_renewed)


async def test_the_setting_of_the_reference_frees_the_rows_if_the_runs_are_elsewhere(
    bank: Bank, journal: Path
) -> None:
    setting = {"options": "-c idle_in_transaction_session_timeout=3s"}
    url = make_url(bank.url).update_query_dict(setting).render_as_string(hide_password=False)
    async with lost_worker(url, str(journal)):
        assert await ticking(bank.commit(add)) == 1


async def be_lost_worker(url: str, store: str) -> None:
    all_locked = threading.Barrier(
        len(LOCKED_ACCOUNTS), partial(signal.raise_signal, signal.SIGSTOP)
    )
    async with opened(url) as bank:
        order = orders_of(bank, lambda _: all_locked.wait(60))
        async with worker(order, store, lease=3600) as durable:
            for account in LOCKED_ACCOUNTS:
                await durable.start(order(account), id=f"lost-{account}")
            await wait_for_its_runs(durable)


if __name__ == "__main__":
    asyncio.run(be_lost_worker(*sys.argv[1:]))
