"""`prune_transactions`: delete the records that no step will look for again.

Invariant: a run is read after its records. So a run that is unknown, has ended or has another seed
has finished with them, and is not one that has yet to start.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import Any, TypeVar

from sqlalchemy import Connection
from sqlalchemy.ext.asyncio import async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from effactor._arguments import Duration, check_type, in_seconds
from effactor.sqlalchemy._attempts import engine_of
from effactor.sqlalchemy._records import RecordKey, RecordTable, record_table
from effactor.sqlalchemy._transaction import check_sessions
from effactor_interpreters.durable.engine import Engine
from effactor_interpreters.durable.interpreter import Durable, engine_in
from effactor_interpreters.durable.steps import JournalName
from effactor_interpreters.storage.values import from_json

A = TypeVar("A")


async def prune_transactions(
    durable: Durable, sessions: sessionmaker[Any] | async_sessionmaker[Any], older_than: Duration
) -> int:
    """Delete old records of `transaction` steps from your database.

    A record stays while its run may repeat the step, however old it is: until the run has ended, or
    has returned `Again`. Records of other services stay, too. You may call this before or after
    `Durable.prune`, and while runs continue.

    Args:
        durable: Has the runs. It need not be entered.
        sessions: As for `transaction`.
        older_than: The age of a record, in seconds or as a `timedelta`. Choose one that is longer
            than any process is paused: one that wakes without its record may commit its step again.

    Returns:
        The number of deleted records.
    """
    check_type("prune_transactions", "durable", durable, Durable, "a Durable")
    check_sessions("prune_transactions", sessions)
    before = time.time() - in_seconds("prune_transactions", "older_than", older_than)
    engine = engine_in(durable)
    records = _Records(sessions, await engine.journal_name())
    count = 0
    after = ""
    while page := await records.read_old(before, after):
        runs = dict.fromkeys(record.run for record in page)
        seeds = {run: await _seed_of(engine, run) for run in runs}
        unused = [record.key for record in page if not seeds[record.run].startswith(record.seed)]
        if unused:
            count += await records.delete(unused)
        after = page[-1].key
    return count


async def _seed_of(engine: Engine, run: str) -> str:
    """Return the present seed of an unfinished run; for any other, an empty text."""
    try:
        is_unfinished = (await engine.status(run)).state in {"running", "stuck"}
        snapshot = await engine.snapshot(run) if is_unfinished else None
    except LookupError:
        return ""
    if snapshot is None:
        return ""
    seed, *_arguments = from_json(snapshot.journal[0].body)
    return str(seed)


class _Records:
    """Uses the table in short transactions, with either kind of session."""

    def __init__(
        self, sessions: sessionmaker[Any] | async_sessionmaker[Any], journal: JournalName
    ) -> None:
        self._sessions = sessions
        self._journal = journal

    async def read_old(self, before: float, after: str) -> list[RecordKey]:
        return await self._run(lambda table, connection: table.read_old(connection, before, after))

    async def delete(self, keys: list[str]) -> int:
        return await self._run(lambda table, connection: table.delete(connection, keys))

    async def _run(self, action: Callable[[RecordTable, Connection], A]) -> A:
        def commit(session: Session) -> A:
            engine = engine_of("prune_transactions", session)
            table = record_table(engine, self._journal)
            table.prepare(engine)
            with session, session.begin():
                table.begin(session.connection())
                return action(table, session.connection())

        if isinstance(self._sessions, sessionmaker):
            return await asyncio.to_thread(commit, self._sessions())
        result: A = await self._sessions().run_sync(commit)
        return result
