"""The tables are a file format: code that works on a new file must work on one of a release."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from typing import TYPE_CHECKING

import pytest
from releases.released_runs import JOURNALS, load

from effactor_interpreters.storage.sqlite import SqliteDatabase

if TYPE_CHECKING:
    from pathlib import Path

COLUMNS = """
    SELECT tables.name || '.' || columns.name || ' ' || columns.type
    FROM sqlite_master AS tables, pragma_table_info(tables.name) AS columns
    WHERE tables.type = 'table' ORDER BY tables.name, columns.cid
"""


def columns_after_opening(file: Path) -> list[str]:
    SqliteDatabase(str(file))  # which creates the tables that are missing
    with closing(sqlite3.connect(file)) as connection:
        return [column for [column] in connection.execute(COLUMNS)]


@pytest.mark.parametrize("journal", sorted(JOURNALS.glob("*.sql")), ids=lambda path: path.stem)
def test_the_file_of_a_release_has_the_columns_of_a_new_file(journal: Path, tmp_path: Path) -> None:
    released = tmp_path / "released.db"
    load(journal.read_text(encoding="utf-8"), released)
    assert columns_after_opening(released) == columns_after_opening(tmp_path / "new.db")
