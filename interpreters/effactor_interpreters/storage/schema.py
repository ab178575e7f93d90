"""The store's database schema: the numbered files in `migrations/`, and its format version.

A new store gets all migrations in one transaction. An existing store gets the statements that it
lacks. The highest row of `effactor_migrations` names the last statement that a store has.

To change the tables, add a file with the next number, such as "0002_priorities.sql":

* Never change a file that is on main: each commit there is a release. `;` and `--` may not occur
  in a literal.
* The previous release keeps running, and on Postgres each statement commits by itself. So only add
  tables with their indexes, and columns that allow NULL or have a constant default. An index on an
  existing table would block its writers while it is built.
* Give an added column a name that no table and no query uses. The joins of the previous release
  would otherwise become ambiguous.
* `check` runs before the migration, so its queries must not need the new file.
* If earlier releases cannot work with the result, add a line such as `-- format: 7` to the file.
  They then refuse the store when they start. That ends the promise of a rolling upgrade, so the
  test of the previous release fails.

tests/storage/test_migration_rules.py lists the forms of statement that these rules allow.

Invariants:

* A statement and its row in `effactor_migrations` are committed together, under a lock.
* Only `Database.migrate` changes existing tables. Clients, commands and `check` do not call it.
* A release ignores the migrations of later releases, unless they have raised the format.
* A store that is too old to migrate is refused before anything is written to it.

The first file had several forms before it was frozen, so a store's count of its statements means
nothing, and we never apply them to an existing store. The second file completes the stores from
before version 0.1 that still open: see the table of versions in docs/storage/upgrades.md. They keep
the column `effactor_rounds.items_at_end`, which only the code that created them uses. Older stores
lack `REQUIRED_COLUMN`.
"""

import re
from functools import cache
from importlib.resources import files
from typing import Final, NamedTuple

from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.transactions import Transaction, execute

REQUEST_COLUMNS: Final = (
    "run, at, kind, name, body, link, key, seed, program, call, digest, call_body"
)
"""The columns of `effactor_requests` that describe a start or a signal."""

FIRST_STORE_FORMAT: Final = 6
"""The oldest format of the tables that we read. Runs have their own: durable/records/formats.py."""

REQUIRED_COLUMN: Final = ("effactor_actors", "backend")
"""A table and one of its columns. A store without that column is too old to migrate."""

_CREATE_HISTORY: Final = """CREATE TABLE effactor_migrations (
    migration bigint,
    statement bigint,
    PRIMARY KEY (migration, statement)
) {WITHOUT_ROWID}"""


class SchemaChange(NamedTuple):
    """One statement of a migration.

    Attributes:
        migration: The number of its file.
        statement: Its position in that file, from 1.
        sql: The SQL, which may contain dialect placeholders such as `{SERIAL}`.
        format: The store's format version once this statement has been applied.
    """

    migration: int
    statement: int
    sql: str
    format: int


def migration_files() -> dict[str, str]:
    """Map each migration's file name to its SQL."""
    folder = files("effactor_interpreters.storage").joinpath("migrations")
    return {
        file.name: file.read_text(encoding="utf-8")
        for file in folder.iterdir()
        if re.fullmatch(r"\d{4}_.+\.sql", file.name)
    }


@cache
def all_changes() -> tuple[SchemaChange, ...]:
    """Return the statements of all migrations, in order."""
    return changes_in(migration_files())


def later_changes() -> list[SchemaChange]:
    """Return the statements that an existing store may lack: all but those of the first file."""
    return [change for change in all_changes() if change.migration > 1]


def changes_in(migrations: dict[str, str]) -> tuple[SchemaChange, ...]:
    """Split *migrations*, which maps file names to SQL, into statements."""
    changes: list[SchemaChange] = []
    store_format = FIRST_STORE_FORMAT
    for name, text in sorted(migrations.items()):
        if raised := re.search(r"^-- format: (\d+)$", text, re.MULTILINE):
            store_format = int(raised[1])
        without_comments = re.sub(r"\s*--.*", "", text)
        statements = [part.strip() for part in without_comments.split(";") if part.strip()]
        for position, sql in enumerate(statements, start=1):
            changes.append(SchemaChange(int(name[:4]), position, sql, store_format))
    return tuple(changes)


def latest_format() -> int:
    """Return the format version of a fully migrated store."""
    return all_changes()[-1].format


def table_names() -> list[str]:
    """List the tables that the migrations create."""
    statements = ";".join(change.sql for change in all_changes())
    return re.findall(r"CREATE TABLE (?:IF NOT EXISTS )?(\w+)", statements)


def creation_script() -> str:
    """Return the SQL that creates all tables in a new store. It fails on an existing store."""
    changes = all_changes()
    statements = [_CREATE_HISTORY, *(change.sql for change in changes), history_insert(changes[-1])]
    return ";\n".join(statements) + ";"


def history_insert(change: SchemaChange) -> str:
    """Return the SQL that records all migration statements up to *change* as applied."""
    values = f"({change.migration}, {change.statement})"
    return f"INSERT INTO effactor_migrations (migration, statement) VALUES {values}"  # noqa: S608


def missing_changes() -> Transaction[list[SchemaChange]]:
    """List the migration statements that have not been applied to the store yet, in order."""
    rows = yield from execute("SELECT migration, statement FROM effactor_migrations")
    latest = max(((migration, statement) for migration, statement in rows), default=(0, 0))
    return [change for change in later_changes() if (change.migration, change.statement) > latest]


def check_format(path: str, stored_format: int) -> None:
    """Raise `StoreFailed` unless this release can use or migrate tables of the *stored_format*."""
    if stored_format > latest_format():
        raise StoreFailed(
            path,
            f"it has format {stored_format}, and {this_release()} reads formats up to "
            f"{latest_format()}; upgrade effactor",
        )
    if stored_format < FIRST_STORE_FORMAT:
        raise StoreFailed(path, too_old_message(f"format {stored_format}"))


def too_old_message(form: str = f"an early form of format {FIRST_STORE_FORMAT}") -> str:
    """Return the error message for a store that is too old to migrate."""
    return (
        f"it has {form}, from before version 0.1, which {this_release()} "
        "cannot read; finish its runs with the code that wrote it, and use a new one"
    )


def not_migrated_message() -> str:
    """Return the error message for a table or column that a pending migration would add."""
    return f"its tables lack a migration of {this_release()}; start a worker of this release first"


def this_release() -> str:
    """Return a text such as "effactor 0.3.0"."""
    from importlib.metadata import version  # imported here, because the import is slow

    return f"effactor {version('effactor')}"
