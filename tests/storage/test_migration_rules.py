"""A migration has only the statements that the rules in storage/schema.py allow.

One text serves SQLite and Postgres, so we allow only what means the same in both.
"""

import re
import sqlite3
from contextlib import closing
from typing import Final

import pytest

from effactor_interpreters.storage.schema import changes_in, migration_files
from effactor_interpreters.storage.transactions import for_sqlite

NAME: Final = r"[a-z][a-z0-9_]*"
OWN_NAME: Final = rf"effactor_{NAME}"
CONSTANTS_BY_TYPE: Final = {
    r"text(?: \{BYTEWISE\})?": r"'(?:[^'{$]*|\{\})'",  # a brace or a $ could begin a placeholder
    "bigint": r"-?\d+",
    "float8": r"-?\d+(?:\.\d+)?",
    "boolean": "(?:true|false|TRUE|FALSE)",
}


def type_with(constraints: str) -> str:
    """Return a pattern for each type with *constraints*, where CONSTANT is one of that type."""
    options = [
        name + constraints.replace("CONSTANT", constant)
        for name, constant in CONSTANTS_BY_TYPE.items()
    ]
    return f"(?:{'|'.join(options)})"


# The previous release inserts rows without the new column, so each row must be valid without it.
ADDED_TYPE: Final = type_with("(?:(?: NOT NULL)? DEFAULT CONSTANT)?")
NEW_TYPE: Final = type_with("(?: NOT NULL| PRIMARY KEY| UNIQUE| DEFAULT CONSTANT)*")
KEY: Final = rf"(?:PRIMARY KEY|UNIQUE) \({NAME}(?:, {NAME})*\)"
PART_OF_TABLE: Final = rf"(?:{NAME} {NEW_TYPE}|{NAME} \{{SERIAL\}}|{KEY})"

ADD_COLUMN: Final = re.compile(rf"ALTER TABLE {OWN_NAME} ADD COLUMN {NAME} {ADDED_TYPE}")
CREATE_TABLE: Final = re.compile(
    rf"CREATE TABLE (?:IF NOT EXISTS )?(?P<table>{OWN_NAME}) "
    rf"\( ?{PART_OF_TABLE}(?:, {PART_OF_TABLE})* ?\)(?: \{{WITHOUT_ROWID\}})?"
)
CREATE_INDEX: Final = re.compile(
    rf"CREATE (?:UNIQUE )?INDEX (?:IF NOT EXISTS )?{OWN_NAME} ON (?P<table>{OWN_NAME}) \(.+"
)

REPAIRS: Final = {(2, 1), (2, 2), (2, 3), (2, 4)}
"""The statements that complete the earliest stores: a key, and indexes on existing tables."""


def refused_statements(files: dict[str, str]) -> list[str]:
    refused: list[str] = []
    migrations_by_table: dict[str, int] = {}
    for change in changes_in(files):
        if (change.migration, change.statement) in REPAIRS:
            continue
        sql = " ".join(change.sql.split())
        if table := CREATE_TABLE.fullmatch(sql):
            is_allowed = table["table"] not in migrations_by_table
            migrations_by_table.setdefault(table["table"], change.migration)
        elif index := CREATE_INDEX.fullmatch(sql):
            is_allowed = migrations_by_table.get(index["table"]) == change.migration
        else:
            is_allowed = ADD_COLUMN.fullmatch(sql) is not None
        if not is_allowed:
            refused.append(sql)
    return refused


def with_migrations(*texts: str) -> dict[str, str]:
    files = migration_files()
    for text in texts:
        files[f"{len(files) + 1:04}_later.sql"] = text
    return files


def test_our_migrations_follow_the_rules() -> None:
    assert refused_statements(migration_files()) == [], "see the rules in storage/schema.py"


ADD: Final = "ALTER TABLE effactor_runs ADD COLUMN"
NOTES: Final = "CREATE TABLE effactor_notes (note text);"
INDEX: Final = "CREATE INDEX effactor_notes_sorted ON effactor_notes (note)"


@pytest.mark.parametrize(
    "sql",
    [
        f"{ADD} color text",
        f"{ADD} color text {{BYTEWISE}} NOT NULL DEFAULT 'dark red'",
        f"{ADD} options text DEFAULT '{{}}'; {ADD} weight float8 DEFAULT -1.5",
        f"{ADD} is_urgent boolean NOT NULL DEFAULT false  -- DROP TABLE; in a comment",
        "CREATE TABLE effactor_notes (n {SERIAL}, run text NOT NULL, UNIQUE (n, run))",
        f"{NOTES} {INDEX} WHERE note IS NOT NULL",
    ],
)
def test_a_migration_may_add_columns_and_tables(sql: str) -> None:
    files = with_migrations(sql)
    assert refused_statements(files) == []
    with closing(sqlite3.connect(":memory:")) as db:
        for change in changes_in(files):
            db.execute(for_sqlite(change.sql))


@pytest.mark.parametrize(
    "sql",
    [
        "ALTER TABLE effactor_runs RENAME COLUMN reason TO cause",
        "ALTER TABLE effactor_runs RENAME TO effactor_jobs",
        "ALTER TABLE effactor_runs DROP COLUMN reason",
        "alter table effactor_runs drop reason",
        "DROP TABLE effactor_marks",
        "DROP INDEX effactor_runs_due",
        "UPDATE effactor_runs SET reason = ''",
        "DELETE FROM effactor_marks",
        "INSERT INTO effactor_service (id, name) VALUES (1, 'shop')",
        "CREATE INDEX effactor_runs_by_call ON effactor_runs (call)",
        "CREATE VIEW effactor_ids AS SELECT id FROM effactor_runs",
        "CREATE TABLE effactor_ids AS SELECT id FROM effactor_runs",
        "CREATE TABLE IF NOT EXISTS effactor_marks (run text)",
        "CREATE TABLE notes (note text)",
        "CREATE TABLE effactor_notes (run text REFERENCES effactor_runs (id))",
        "CREATE TABLE effactor_notes (run text, FOREIGN KEY (run) REFERENCES effactor_runs (id))",
        f"{ADD} color text NOT NULL",
        f"{ADD} color text UNIQUE",
        f"{ADD} color text CHECK (state <> 'stuck')",
        f"{ADD} seen float8 DEFAULT {{NOW}}",
        f"{ADD} seen text DEFAULT CURRENT_TIMESTAMP",
        f"{ADD} n {{SERIAL}}",
        "-- format: 7\nDROP TABLE effactor_marks",
        # These are for Postgres only.
        "ALTER TABLE effactor_runs ALTER COLUMN reason SET NOT NULL",
        "ALTER TABLE effactor_runs ALTER COLUMN epoch TYPE integer",
        "ALTER TABLE effactor_runs ADD CONSTRAINT known CHECK (state <> '')",
        "CREATE INDEX CONCURRENTLY effactor_runs_by_call ON effactor_runs (call)",
        "TRUNCATE effactor_marks",
        f"{ADD} color text, DROP COLUMN reason",
        f"{ADD} weight float8 DEFAULT random()",
        f"{ADD} options jsonb",
        # These are for SQLite only.
        "PRAGMA user_version = 9",
        f"{ADD} is_urgent boolean DEFAULT 0",
        f"{ADD} weight bigint DEFAULT ''",
    ],
)
def test_any_other_statement_is_refused(sql: str) -> None:
    files = with_migrations(f"{NOTES.replace('notes', 'first')}\n{sql}")
    assert refused_statements(files) == [sql.splitlines()[-1]]


def test_an_index_must_be_in_the_file_of_its_table() -> None:
    assert refused_statements(with_migrations(NOTES, INDEX)) == [INDEX]


@pytest.mark.parametrize("literal", ["'a;b'", "'a--b'"])
def test_a_literal_that_would_be_cut_is_refused(literal: str) -> None:
    assert refused_statements(with_migrations(f"{ADD} color text DEFAULT {literal}")) != []
