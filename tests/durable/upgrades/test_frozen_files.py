"""A migration or a stored sample never changes once it is on main. No git tag is involved."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from releases.frozen import JOURNALS, LIST, MIGRATIONS, FrozenFiles
from releases.versions import FORMAT_6, FORMAT_7, FORMAT_8, OLDEST, ROOT, code_of

FIRST_MIGRATION = f"{MIGRATIONS}/0001_initial.sql"


def test_no_frozen_file_has_changed() -> None:
    assert FrozenFiles().changed() == [], "restore them, and add new files instead"


def test_each_migration_and_each_sample_is_frozen() -> None:
    assert FrozenFiles().not_frozen() == [], 'see "Change a stored record" in CONTRIBUTING.md'


@pytest.mark.process
def test_the_first_files_are_those_of_their_commits(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    """This also notices a change that comes with a new digest."""
    for commit, name in (OLDEST, OLDEST), (FORMAT_6, "0.1.0"):
        code = code_of(commit, tmp_path_factory.getbasetemp())
        for file in filter(lambda each: each.is_file(), (code / JOURNALS).rglob("*")):
            path = file.relative_to(code).as_posix().replace("0.1.0", name)
            assert (ROOT / path).read_text("utf-8") == file.read_text("utf-8"), path
    original = code_of(FORMAT_6, tmp_path_factory.getbasetemp()) / FIRST_MIGRATION
    assert (ROOT / FIRST_MIGRATION).read_text("utf-8") == original.read_text("utf-8")


@pytest.mark.process
@pytest.mark.parametrize("commit", [FORMAT_7, FORMAT_8])
def test_the_samples_and_migrations_of_a_later_format_are_those_of_its_commit(
    commit: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    released = code_of(commit, tmp_path_factory.getbasetemp())
    assert FrozenFiles(released).not_frozen() == []
    # Another test compares each file with its digest in this list.
    assert (ROOT / LIST).read_text("utf-8").startswith((released / LIST).read_text("utf-8"))


@pytest.fixture
def copy(tmp_path: Path) -> Path:
    """A copy of the frozen files, outside of any repository."""
    for folder in JOURNALS, MIGRATIONS:
        shutil.copytree(ROOT / folder, tmp_path / folder)
    return tmp_path


@pytest.mark.parametrize(
    "path", [FIRST_MIGRATION, f"{JOURNALS}/0.1.0.sql", f"{JOURNALS}/{OLDEST}/temporal.jsonl"]
)
def test_a_change_is_noticed_and_cannot_be_frozen(copy: Path, path: str) -> None:
    files = FrozenFiles(copy)
    with (copy / path).open("a", encoding="utf-8") as file:
        file.write("-- a comment\n")
    files.freeze()
    assert path in files.changed()
    (copy / path).unlink()
    assert path in files.changed()


def test_new_files_are_frozen_as_the_newest(copy: Path) -> None:
    files = FrozenFiles(copy)
    files.freeze()
    paths = [f"{MIGRATIONS}/9999_later.sql", f"{JOURNALS}/0.0.sql"]
    for path in paths:
        (copy / path).touch()
    assert files.not_frozen() == paths
    files.freeze()
    assert files.not_frozen() == []
    assert files.sample_names()[-1] == "0.0"


@pytest.mark.process
def test_write_journal_overwrites_no_frozen_samples(copy: Path) -> None:
    support = shutil.copytree(ROOT / "tests/support", copy / "tests/support")
    shutil.copy(ROOT / "pyproject.toml", copy)
    command = [sys.executable, support / "run_module.py", "releases.write_journal", "0.1.0"]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ended.returncode == 1
    assert ended.stderr.startswith("the samples 0.1.0 are frozen")
    assert FrozenFiles(copy).changed() == FrozenFiles().changed()
