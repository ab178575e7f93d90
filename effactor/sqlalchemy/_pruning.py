"""`prune_transactions`: deletes the records of committed steps that can no longer be repeated."""

import asyncio
from collections.abc import Callable
from typing import Any

from sqlalchemy.ext.asyncio import async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from effactor._internal.arguments import Duration, check_type, in_seconds
from effactor.sqlalchemy._tables import engine_of, record_table
from effactor.sqlalchemy._transaction import check_sessions
from effactor_interpreters.durable.interpreter import Durable
from effactor_interpreters.durable.records.steps import JournalName
from effactor_interpreters.durable.transactions.pruning import prune_records
from effactor_interpreters.durable.transactions.records import Records


async def prune_transactions(
    durable: Durable, sessions: sessionmaker[Any] | async_sessionmaker[Any], older_than: Duration
) -> int:
    """Delete old records of `transaction` steps from your database.

    A record stays while its run may repeat the step, however old it is: until the run has ended, or
    has returned `Again`. Records of other services stay, too. You may call this before or after
    `Durable.prune`, and while runs continue.

    Args:
        durable: The `Durable` that stores the runs. It need not be entered.
        sessions: As for `transaction`.
        older_than: The minimum age of a record, in seconds or as a `timedelta`. It must exceed the
            longest time that a process may be paused. A process that resumes after its record was
            deleted may commit its step again.

    Returns:
        The number of deleted records.
    """
    check_type("prune_transactions", "durable", durable, Durable, "a Durable")
    check_sessions("prune_transactions", sessions)
    seconds = in_seconds("prune_transactions", "older_than", older_than)

    async def commit[A](journal: JournalName, action: Callable[[Records], A]) -> A:
        if isinstance(sessions, sessionmaker):
            return await asyncio.to_thread(_commit, sessions(), journal, action)
        result: A = await sessions().run_sync(_commit, journal, action)
        return result

    return await prune_records(durable._engine, commit, seconds)


def _commit[A](session: Session, journal: JournalName, action: Callable[[Records], A]) -> A:
    engine = engine_of("prune_transactions", session)
    table = record_table(engine, journal)
    table.prepare(engine)
    with session, session.begin():
        return action(table.begin(session.connection()))
