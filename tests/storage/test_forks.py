"""A store that was opened before a fork works in the child, or refuses."""

import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from run_module import command_for
from storage import forking_service

pytestmark = pytest.mark.process


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "shop.db"


def output_of(scenario: str, store: Path | str) -> list[str]:
    """Run a scenario until all its processes have ended; return the lines that they printed."""
    command = [*command_for(forking_service.__name__), scenario, str(store)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert "Traceback" not in ended.stderr
    assert "Task was destroyed" not in ended.stderr
    return ended.stdout.splitlines()


def rows_in(file: Path, table: str) -> int:
    with closing(sqlite3.connect(file)) as db:
        return len(db.execute(f"SELECT * FROM {table}").fetchall())  # noqa: S608


def test_a_database_that_was_only_created_works_in_the_child(file: Path) -> None:
    assert output_of("unused_database", file) == ["confirmed"]
    assert rows_in(file, "replies") == 1


def test_a_database_that_was_in_use_refuses_in_the_child(file: Path) -> None:
    assert output_of("used_database", file) == ["confirmed"] * 2 + ["refused"] * 3


def test_the_child_cannot_open_a_file_anew_that_was_in_use(file: Path) -> None:
    assert output_of("second_database", file) == ["confirmed", "refused"]


def test_the_exit_of_a_child_destroys_nothing_that_others_have_written(file: Path) -> None:
    assert output_of("child_that_exits_late", file) == ["confirmed"] * 2
    assert rows_in(file, "replies") == 2


def test_ownership_ends_with_the_process_although_its_child_lives(file: Path) -> None:
    assert output_of("crashing_owner", file) == ["owns"]


def test_a_child_connects_to_postgres_anew_and_the_parent_keeps_its_session(
    postgres_url: str,
) -> None:
    assert output_of("used_postgres", postgres_url) == ["own", "kept"]


def test_a_child_leaves_the_batches_of_its_parent_alone(postgres_url: str) -> None:
    # In each process the first caller runs alone. The parent has two batches, and the child one.
    assert output_of("full_batch", postgres_url) == ["160 rows in 5 commits"]
