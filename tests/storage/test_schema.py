"""The tables are a file format: code that works on a new file must work on one of a release."""

from pathlib import Path

import pytest
from releases.layouts import migrate, sqlite_layout
from releases.released_runs import JOURNALS, load


@pytest.mark.parametrize("journal", sorted(JOURNALS.glob("*.sql")), ids=lambda path: path.stem)
def test_a_migrated_file_has_the_layout_of_a_new_file(journal: Path, tmp_path: Path) -> None:
    released = tmp_path / "released.db"
    load(journal.read_text(encoding="utf-8"), released)
    migrate(released)
    assert sqlite_layout(released) == sqlite_layout(tmp_path / "new.db")
