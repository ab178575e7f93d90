"""The first prototype of `pytest --races`, as a baseline. Its last line is its processor time.

It races each request with itself and with the next one, in 30 schedules of `explore`. It leaves out
the columns whose values are generated, and opens a connection whenever it reads the rows.
"""

# ruff: noqa: S608 - the names of tables come from the catalog

from __future__ import annotations

import asyncio
import json
import re
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from itertools import pairwise
from typing import Any, Final, NamedTuple, TypeAlias

import asyncpg

from effactor.interpreters import explore, simulate

prefect_requests = import_module("prefect_requests")
URL: Final = prefect_requests.URL
REFUSALS: Final = frozenset((409, 412, 423, 429, 503))

Message: TypeAlias = dict[str, Any]
Tables: TypeAlias = dict[str, list[dict[str, Any]]]
Columns: TypeAlias = set[tuple[str, str]]


class Outcome(NamedTuple):
    statuses: dict[int, int]
    tables: Tables


@dataclass
class Request:
    app: Any
    scope: Message
    before: Tables
    body: bytes = b""

    @property
    def route(self) -> str:
        return re.sub(r"/[^/]*[0-9][^/]*", "/*", f"{self.scope['method']} {self.scope['path']}")

    async def send(self) -> int:
        messages = [{"type": "http.request", "body": self.body}]
        statuses = [500]

        async def receive() -> Message:
            return messages.pop() if messages else await asyncio.Future()

        async def send(message: Message) -> None:
            statuses.append(message.get("status", statuses[-1]))

        try:
            await self.app(dict(self.scope), receive, send)
        except Exception:
            return 500
        return statuses[-1]


class Database:
    def __init__(self) -> None:
        self._query = ""

    async def rows(self) -> Tables:
        db = await asyncpg.connect(URL, ssl=False)
        if not self._query:
            names = await db.fetch("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
            parts = [f"SELECT '{n}', (SELECT json_agg(t) FROM \"{n}\" t)" for (n,) in names]
            self._query = " UNION ALL ".join(parts)
        found = await db.fetch(self._query)
        await db.close()
        return {name: json.loads(rows) for name, rows in found if rows}

    async def restore(self, tables: Tables, first_id: int) -> None:
        present = await self.rows()
        db = await asyncpg.connect(URL, ssl=False)
        await db.execute("SET session_replication_role = replica")
        for name in {*present, *tables}:
            if present.get(name) != tables.get(name):
                await db.execute(f'DELETE FROM "{name}"')
                rows = f'SELECT * FROM json_populate_recordset(NULL::"{name}", $1)'
                await db.execute(f'INSERT INTO "{name}" {rows}', json.dumps(tables.get(name, [])))
        await db.execute(f"SELECT setval(oid, {first_id}) FROM pg_class WHERE relkind = 'S'")
        await db.close()


def differing_columns(one: Tables, other: Tables) -> Columns:
    def values(tables: Tables, name: str, column: str) -> Counter[str]:
        return Counter(json.dumps(row[column], sort_keys=True) for row in tables.get(name, []))

    columns = {(name, column) for name, rows in one.items() for column in rows[0]}
    return {each for each in columns if values(one, *each) != values(other, *each)}


def without(generated: Columns, tables: Tables) -> Counter[str]:
    return Counter(
        name + json.dumps({c: v for c, v in row.items() if (name, c) not in generated})
        for name, rows in tables.items()
        for row in rows
    )


def has_race(database: Database, requests: Sequence[Request]) -> bool:
    """Search for a race of the kind `data`."""
    restore = partial(database.restore, requests[0].before)
    is_twice = requests[0] is requests[1]

    def serially(order: Sequence[int], variant: int) -> Outcome:
        async def scenario() -> Outcome:
            await asyncio.sleep(variant * 1.2345)
            statuses = {index: await requests[index].send() for index in order}
            return Outcome(statuses, await database.rows())

        reset = partial(restore, 1000 + 500 * variant)
        run = simulate(scenario, seed=variant, servers=[URL], reset=reset)
        assert run.value is not None, run.error
        return run.value

    orders = [(), (0,), (0, 1)] if is_twice else [(), (0,), (1,), (0, 1), (1, 0)]
    serial = [serially(order, 0) for order in orders]
    generated: Columns = set()
    for order, outcome in zip(orders[1:], serial[1:], strict=True):
        generated |= differing_columns(outcome.tables, serially(order, 1).tables)
    allowed = [(len(each.statuses), without(generated, each.tables)) for each in serial]

    async def concurrently() -> None:
        statuses = await asyncio.gather(*(each.send() for each in requests))
        state = without(generated, await database.rows())
        done = sum(status < 500 and status not in REFUSALS for status in statuses)
        assert any(count >= done and state == theirs for count, theirs in allowed)

    reset = partial(restore, 1000)
    return not explore(concurrently, schedules=30, time_limit=40, servers=[URL], reset=reset).ok


def main() -> None:
    database = Database()
    requests: list[Request] = []

    async def record(
        app: Any, scope: Message, receive: Callable[[], Awaitable[Message]], send: object
    ) -> None:
        request = Request(app, dict(scope), await database.rows())
        requests.append(request)

        async def listen() -> Message:
            message = await receive()
            request.body += message.get("body", b"")
            return message

        await app(scope, listen, send)

    asyncio.run(prefect_requests.send_requests(lambda app: partial(record, app)))
    began = time.process_time()
    pairs: dict[tuple[str, str, bool], Sequence[Request]] = {}
    for one, other in [*((each, each) for each in requests), *pairwise(requests)]:
        pairs.setdefault((one.route, other.route, one is other), (one, other))
    for routes, pair in pairs.items():
        print(routes, "race" if has_race(database, pair) else "none", flush=True)
    print(time.process_time() - began)


if __name__ == "__main__":
    main()
