"""The tables of effactor in memory, for tests that run single transactions on plain values."""

from collections.abc import Generator, Mapping
from contextlib import contextmanager
from functools import partial

from effactor_interpreters.durable.machine.held_exceptions import HeldException
from effactor_interpreters.simulation.stepping.outside import SimulatedDatabase
from effactor_interpreters.storage.sqlite.database import run_transaction
from effactor_interpreters.storage.transactions import Transaction, execute

Columns = dict[str, object]

HELD = HeldException(
    event=1,
    cause="pay() has raised",
    way_out="fix it",
    body="",
    traceback="",
    position="0",
    step="pay()",
    key="r/0",
    retry_position="",
    is_interruptible=True,
    is_resumable=True,
    limits=[],
    children=[],
)
"""The exception of the first step of a run."""


class DirectTables:
    """A database that only the test changes. Its clock for leases stands at 0."""

    def __init__(self) -> None:
        self.database = SimulatedDatabase("runs.db")

    def write[A](self, transaction: Transaction[A]) -> A:
        """Commit a transaction."""
        return self.database.apply(partial(run_transaction, lambda: transaction))

    def insert(self, table: str, **columns: object) -> None:
        """Add a row."""
        places = ", ".join(f"${number}" for number in range(1, len(columns) + 1))
        sql = f"INSERT INTO {table} ({', '.join(columns)}) VALUES ({places})"  # noqa: S608 - of a test
        self.write(execute(sql, *columns.values()))

    def update(self, table: str, **columns: object) -> None:
        """Change all rows."""
        for name, value in columns.items():
            self.write(execute(f"UPDATE {table} SET {name} = $1", value))  # noqa: S608 - of a test

    def column(self, table: str, name: str) -> list[object]:
        """Return a value of each row, in the order of the first two columns of the table."""
        rows = self.write(execute(f"SELECT *, {name} FROM {table} ORDER BY 1, 2"))  # noqa: S608 - of a test
        return [row[-1] for row in rows]

    def value(self, table: str, name: str) -> object:
        """Return a value of the only row."""
        [value] = self.column(table, name)
        return value

    def row_like(self, table: str, expected: Mapping[str, object]) -> Columns:
        """Return those columns of the only row that *expected* has."""
        return {name: self.value(table, name) for name in expected}


@contextmanager
def direct_tables() -> Generator[DirectTables]:
    """Create empty tables."""
    tables = DirectTables()
    try:
        yield tables
    finally:
        tables.database.disconnect()
