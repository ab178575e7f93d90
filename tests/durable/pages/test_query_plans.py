"""No view reads a whole table that grows with the runs. benchmarks/run_pages.py has the times."""

import re
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from ui_clients import links, mounted

from effactor import ActorSystem
from effactor.durable import Durable
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.storage.transactions import Statement, Transaction, execute

pytestmark = pytest.mark.process

VIEWS = (
    "./?state=failed&program=buy",
    "./?after=succeeded+1e9+t",
    "./?id=t-10&state=succeeded&program=buy",
    "run?id=t-105",
    "children?id=nightly&state=running",
    "children?id=nightly&after=x",
    "run?id=t-104",
    "cancel?id=t-105",
    "terminate?id=t-105",
    "actors?id=B",
    "actors?id=/nobody/here",
    "set-aside",
    "limits",
    "replicas",
)
# Only the counts by program and state read all runs.
COUNTS = "GROUP BY program, state"
WHOLE_TABLE = re.compile(
    r"(?:SCAN |Seq Scan on effactor_)"
    r"(?:(?:runs|events|actors)\b|rounds\b(?! USING INDEX rounds_failed))"
)
PAGE = re.compile(r"ORDER BY (?:started DESC, id DESC|started, id|id) LIMIT")
SORT = re.compile(r"TEMP B-TREE|Sort Key")


def plan_of(statement: Statement, *, is_postgres: bool) -> Transaction[str]:
    if is_postgres:  # on tables as small as these, it would rightly scan and sort
        yield from execute("SET LOCAL enable_seqscan = off")
        yield from execute("SET LOCAL enable_sort = off")
    explain = "EXPLAIN" if is_postgres else "EXPLAIN QUERY PLAN"
    rows = yield from execute(f"{explain} {statement.sql}", *statement.values)
    return " ".join(row[-1] for row in rows)


def noting(statements: list[Statement], make: Callable[[], Transaction[Any]]) -> Transaction[Any]:
    transaction = make()
    try:
        statement = next(transaction)
        while True:
            statements.append(statement)
            statement = transaction.send((yield statement))
    except StopIteration as end:
        return end.value


async def test_each_query_has_an_index_and_no_offset(
    sample: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    statements: list[Statement] = []
    async with ActorSystem() as system:
        durable = Durable(system, sample, [])
        database = sql_engine_of("", durable).database
        read = database.read

        async def noted_read(make: Callable[[], Transaction[Any]]) -> Any:
            return await read(partial(noting, statements, make))

        monkeypatch.setattr(database, "read", noted_read)
        async with mounted(durable) as web:
            for path in (*VIEWS, links(await web.get("./"), "cause?")[0]):
                assert (await web.get(path)).status_code == 200
        bad_plans: dict[str, str] = {}
        for sql, statement in {each.sql: each for each in statements}.items():
            assert "OFFSET" not in sql
            plan = await database.write(partial(plan_of, statement, is_postgres="://" in sample))
            reads_all = COUNTS not in sql and WHOLE_TABLE.search(plan)
            if reads_all or (PAGE.search(sql) and SORT.search(plan)):
                bad_plans[sql] = plan
    assert sum(bool(PAGE.search(each.sql)) for each in statements) > 10
    assert bad_plans == {}
