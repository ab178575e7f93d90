"""How many statements one message to a persistent actor costs."""

from collections.abc import Callable
from typing import Any

import pytest
from lease_rows import store_of
from lives import DAY
from replicas.copies import ADA, every, on_each_store

from effactor import ActorSystem, SendOptions
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Statement, Transaction


async def statements_of_ask(
    system: ActorSystem, message: object, options: SendOptions | None = None
) -> list[str]:
    """Return the statements that name the actor, which leaves out the polls and the renewals."""
    statements: list[Statement] = []

    def recorded(transaction: Transaction[Any]) -> Transaction[Any]:
        try:
            statement = next(transaction)
            while True:
                statements.append(statement)
                statement = transaction.send((yield statement))
        except StopIteration as end:
            return end.value

    def recording(run: Callable[..., object]) -> Callable[..., object]:
        def record(make: Callable[[], Transaction[Any]], **how: object) -> object:
            return run(lambda: recorded(make()), **how)

        return record

    database = store_of(system).database
    with pytest.MonkeyPatch.context() as patch:
        for method in ("read", "write", "write_unflushed"):
            patch.setattr(database, method, recording(getattr(database, method)))
        await system.ask(ADA, message, options=options)
    return [statement.sql for statement in statements if "diary/ada" in statement.values]


@on_each_store
async def test_a_lone_write_takes_the_lease_and_saves_and_does_nothing_else(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, "starts the first copy")
    await second.ask(ADA, "starts the second copy")
    # Only Postgres can save the state and the reply in one statement.
    count = 3 if isinstance(store_of(first).database, SqliteDatabase) else 2
    assert len(await statements_of_ask(first, "line")) == count
    # A message with an id also looks for its earlier reply.
    assert len(await statements_of_ask(second, "line", SendOptions(id="one"))) == count + 1


@on_each_store
async def test_setting_an_equal_periodic_timer_again_takes_two_more_statements(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, "starts the copy")
    await second.ask(ADA, every(DAY))
    assert len(await statements_of_ask(first, every(DAY))) == 3 + 2
