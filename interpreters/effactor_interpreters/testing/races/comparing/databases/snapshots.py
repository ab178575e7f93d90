"""`Snapshot`, and the interface of the databases that read and restore one."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, NamedTuple

from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.testing.races.comparing.generated import MIN_GENERATED_INTEGER
from effactor_interpreters.testing.races.comparing.outcomes import Table

type Location = ServerUrl | Path
"""Where a database is: the URL of a server database, or the path of an SQLite file."""

type Fetch = Callable[[str], Sequence[Sequence[Any]]]
"""Runs a query without parameters, and returns its rows."""

MAX_ROWS: Final = 20_000
"""We refuse a database with more rows or keys than this, because it is probably not a test
database.
"""

LOCK_TIMEOUT: Final = 3
"""How many seconds to wait for a database lock."""
REDIS_ENCODING: Final = "latin-1"
"""An encoding that maps each byte to one character, so that binary data survives decoding."""


class DatabaseAccessError(ConnectionError):
    """A database cannot be read or restored."""


class SequenceState(NamedTuple):
    """The state of a Postgres sequence."""

    value: int
    is_called: bool


class RedisKey(NamedTuple):
    """A saved Redis key. *milliseconds* is its time to live, or 0 if it never expires."""

    name: bytes
    milliseconds: int
    dump: bytes

    @property
    def text(self) -> str:
        """The name, as the rows of a snapshot have it."""
        return self.name.decode(REDIS_ENCODING)


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The complete contents of a database at one moment.

    Attributes:
        tables: The rows of each table. Only this field is compared between runs.
        sequences: The Postgres sequences, keyed by quoted name.
        keys: The Redis keys, in the form that RESTORE needs.
    """

    tables: Mapping[str, Table]
    sequences: Mapping[str, SequenceState] = field(default_factory=dict[str, SequenceState])
    keys: Sequence[RedisKey] = field(default=(), repr=False)


class Database(ABC):
    """One database. All methods raise `DatabaseAccessError` if it cannot be used."""

    def __init__(self, location: Location) -> None:
        self.name: str = name_of(location)

    @abstractmethod
    def read(self, through: Fetch | None = None) -> Snapshot:
        """Return a snapshot of the database.

        If *through* is given, it runs the queries. Callers use it to read through a test's
        connection, which also sees the test's uncommitted rows.
        """

    def read_settled(self) -> Snapshot:
        """Return a snapshot for comparison, after the work that is due at once has been done."""
        return self.read()

    def move_sequences(self, snapshot: Snapshot, variant: int) -> None:  # noqa: B027 - optional
        """Advance the id sequences, so that new ids differ between tables and between runs.

        *variant* is the number of the run, and determines the offset. Variant 0 resets the
        sequences to their values in *snapshot*.
        """

    def close(self) -> None:  # noqa: B027 - optional
        """Close the connection. A later call reconnects, but does not reload the schema."""

    def _check_size(self, rows: int) -> None:
        if rows > MAX_ROWS:
            raise DatabaseAccessError(
                f"{self.name} has more than {MAX_ROWS:,} rows or keys, which is too large for the "
                "database of a test; use one that holds only the data of your tests"
            )


class ServerDatabase(Database):
    """A Postgres or Redis database, which `--races` modifies in place and restores afterwards."""

    @abstractmethod
    def restore(self, snapshot: Snapshot) -> None:
        """Replace the database's contents with the snapshot."""

    def final_restore(self, snapshot: Snapshot, rewritten: Collection[str]) -> None:
        """Restore the snapshot one last time, before the next test runs.

        *rewritten* names the tables that were rewritten many times, and that may need compacting to
        keep their row order.
        """
        self.restore(snapshot)

    @abstractmethod
    def check_rights(self) -> None:
        """Raise unless we have the permissions that `restore` needs. This changes no data."""

    def _check_schema(self, present: Mapping[str, Table], wanted: Mapping[str, Table]) -> None:
        for name in sorted({*present, *wanted}):
            is_in_both = name in present and name in wanted
            if not is_in_both or present[name].columns != wanted[name].columns:
                raise DatabaseAccessError(
                    f"the table {name} of {self.name} was created, changed or dropped meanwhile; "
                    "do that in a fixture, outside of the test function"
                )


def id_offset(sequence: int, variant: int) -> int:
    """Return how far to advance an id sequence, so that ids differ between tables and runs.

    *sequence* is the number of the sequence, and *variant* is the number of the run.
    """
    return sequence * MIN_GENERATED_INTEGER + variant * MIN_GENERATED_INTEGER // 10


def name_of(location: Location) -> str:
    """Return a description of the database for use in error messages."""
    if isinstance(location, Path):
        return f"the SQLite file {location}"
    return f"the database {location.database} of {location.name}"
