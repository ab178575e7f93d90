"""Count the work that a database does for each statement. Unlike time, load does not change it.

On SQLite, the unit is ten instructions of its virtual machine, which is about the cost of a row.
On Postgres, it is a row or a page that is read from a table or an index.
"""

from typing import Final, NamedTuple

from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Transaction, execute

_INSTRUCTIONS_PER_UNIT: Final = 10
# These functions are behind the views `pg_stat_xact_*`, and are up to date within a transaction.
# https://www.postgresql.org/docs/15/monitoring-stats.html
_READ_COUNTERS: Final = """
    SELECT sum(pg_stat_get_xact_tuples_returned(oid) + pg_stat_get_xact_blocks_fetched(oid))
    FROM pg_class WHERE relname >= 'effactor' AND relname < 'effactos'
"""


class StatementWork(NamedTuple):
    sql: str
    work: int


class WorkMeter:
    """Collects the work of the statements that go through `measure`, in `statements`."""

    def __init__(self, database: Database) -> None:
        self.statements: list[StatementWork] = []
        self._database = database
        self._instructions = 0

    async def start(self) -> None:
        await self._database.start()
        if isinstance(self._database, SqliteDatabase):
            await self._database.transact(lambda db: db.set_progress_handler(self._count, 1))

    def measure[A](self, transaction: Transaction[A]) -> Transaction[A]:
        """Run *transaction*, and note the work of each of its statements."""
        try:
            statement = next(transaction)
            before = yield from self._total()
            while True:
                rows = yield statement
                after = yield from self._total()
                self.statements.append(StatementWork(statement.sql, after - before))
                before = after
                statement = transaction.send(rows)
        except StopIteration as end:
            result: A = end.value
            return result

    def _count(self) -> None:
        self._instructions += 1

    def _total(self) -> Transaction[int]:
        if isinstance(self._database, SqliteDatabase):
            return self._instructions // _INSTRUCTIONS_PER_UNIT
        [[total]] = yield from execute(_READ_COUNTERS)
        return int(total)
