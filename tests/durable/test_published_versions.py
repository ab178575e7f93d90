"""Only a release has a version without ".dev", and what a release has published never changes."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from releases.versions import (
    JOURNALS,
    MIGRATIONS,
    ROOT,
    Checkout,
    ScratchRepository,
    UnknownHistory,
)

pytestmark = pytest.mark.process

FIRST_MIGRATION: Final = f"{MIGRATIONS}/0001_initial.sql"
TABLE: Final = "CREATE TABLE effactor_notes (note text);\n"

# ---------------------------------------------------------------- this repository


def test_the_version_is_a_development_version_except_for_a_release() -> None:
    assert Checkout(ROOT).why_version_is_wrong() == ""


def test_the_journals_of_published_versions_are_as_at_their_tags() -> None:
    assert Checkout(ROOT).changed_journals() == [], "restore them from the tag"


def test_the_migrations_of_published_versions_are_as_at_their_tags() -> None:
    assert Checkout(ROOT).changed_migrations() == [], "restore them, and add a new file instead"


# ---------------------------------------------------------------- scratch repositories


def write_journals(repository: ScratchRepository, release: str) -> None:
    for name in f"{release}.sql", f"{release}.json", f"{release}/names.json":
        repository.write(f"{JOURNALS}/{name}", f"the content of {name}\n")


@pytest.fixture
def repository(tmp_path: Path) -> ScratchRepository:
    """A repository before its first release."""
    repository = ScratchRepository(tmp_path / "repository")
    write_journals(repository, "0.1.0")
    repository.write(FIRST_MIGRATION, TABLE)
    repository.commit()
    return repository


@pytest.fixture
def after_two_releases(repository: ScratchRepository) -> ScratchRepository:
    repository.publish("0.1.0")
    write_journals(repository, "0.9.0")
    repository.write(f"{MIGRATIONS}/0002_more.sql", TABLE)
    repository.publish("0.9.0")
    write_journals(repository, "0.10.0")
    repository.commit("0.10.0.dev0")
    return repository


def clone_of(repository: ScratchRepository, *options: str) -> Checkout:
    folder = repository.root.with_name("clone")
    repository.git("clone", "--quiet", *options, repository.root.as_uri(), str(folder))
    return Checkout(folder)


def test_each_step_of_a_release_passes(repository: ScratchRepository) -> None:
    for release, following in ("0.1.0", "0.2.0.dev0"), ("0.2.0", "0.2.1.dev0"):
        assert repository.checkout.why_version_is_wrong() == ""
        repository.set_version(release)
        assert repository.checkout.why_version_is_wrong() == ""
        repository.commit()
        assert repository.checkout.why_version_is_wrong() == ""
        repository.git("tag", f"v{release}")
        assert repository.checkout.why_version_is_wrong() == ""
        repository.set_version(following)
        assert repository.checkout.why_version_is_wrong() == ""
        repository.commit()


def test_the_merge_of_a_pull_request_for_a_release_passes(repository: ScratchRepository) -> None:
    repository.git("switch", "--quiet", "--create", "release")
    repository.commit("0.1.0")
    repository.git("switch", "--quiet", "main")
    repository.git("merge", "--quiet", "--no-ff", "--no-edit", "release")
    assert repository.checkout.why_version_is_wrong() == ""


def test_a_commit_after_the_tag_needs_a_development_version(repository: ScratchRepository) -> None:
    repository.publish("0.1.0")
    repository.commit()
    assert "this commit is not v0.1.0; set the next" in repository.checkout.why_version_is_wrong()


def test_a_missing_tag_does_not_excuse_a_later_commit(repository: ScratchRepository) -> None:
    repository.publish("0.1.0")
    repository.commit()
    assert "there is no tag v0.1.0" in clone_of(repository, "--no-tags").why_version_is_wrong()


def test_a_published_release_gets_no_further_development_version(
    repository: ScratchRepository,
) -> None:
    repository.publish("0.1.0")
    repository.commit("0.1.0.dev1")
    assert repository.checkout.why_version_is_wrong().startswith("0.1.0 is published")


@pytest.mark.parametrize("version", ["0.2", "0.2.0rc1", "0.2.0+local"])
def test_other_forms_of_a_version_are_refused(repository: ScratchRepository, version: str) -> None:
    repository.set_version(version)
    with pytest.raises(ValueError, match="the version must be like"):
        Checkout(repository.root)


def test_the_previous_release_is_the_latest_earlier_tag(
    after_two_releases: ScratchRepository,
) -> None:
    repository = after_two_releases
    assert repository.checkout.previous_release() == "0.9.0"
    repository.publish("0.10.0")
    assert repository.checkout.previous_release() == "0.9.0"
    repository.commit("0.11.0.dev0")
    assert repository.checkout.previous_release() == "0.10.0"
    repository.git("switch", "--quiet", "--create", "fixes", "v0.1.0")
    repository.commit("0.1.1.dev0")
    assert repository.checkout.previous_release() == "0.1.0"


@pytest.mark.parametrize("option", ["--depth=1", "--depth=2", "--no-tags"])
def test_a_clone_that_may_lack_tags_passes_no_check(
    after_two_releases: ScratchRepository, option: str
) -> None:
    clone = clone_of(after_two_releases, option)
    checks = [clone.why_version_is_wrong, clone.why_journals_are_final, clone.previous_release]
    for check in *checks, clone.changed_journals, clone.changed_migrations:
        with pytest.raises(UnknownHistory, match="git fetch --unshallow --tags"):
            check()


def test_deleted_journals_do_not_hide_that_tags_are_missing(
    after_two_releases: ScratchRepository,
) -> None:
    clone = clone_of(after_two_releases, "--no-tags")
    shutil.rmtree(clone.root / JOURNALS)
    with pytest.raises(UnknownHistory, match="no tag precedes"):
        clone.changed_journals()


def test_before_the_first_release_a_shallow_clone_is_enough(repository: ScratchRepository) -> None:
    assert clone_of(repository, "--depth=1").why_version_is_wrong() == ""


def test_only_an_sdist_may_have_the_version_of_a_release_without_git(
    after_two_releases: ScratchRepository,
) -> None:
    # It is unpacked inside another repository, as packagers do.
    folder = after_two_releases.root / "unpacked"
    after_two_releases.checkout.install("0.9.0", folder)
    with pytest.raises(UnknownHistory):
        Checkout(folder).why_version_is_wrong()
    (folder / "PKG-INFO").write_text("Name: effactor\nVersion: 0.9.0\n", encoding="utf-8")
    assert Checkout(folder).why_version_is_wrong() == ""
    assert Checkout(folder).changed_journals() == []
    assert "is not a development version" in Checkout(folder).why_journals_are_final()


@pytest.mark.parametrize("version", ["0.1.0", "0.1.0.dev1"])
def test_write_journal_leaves_a_published_version_alone(
    repository: ScratchRepository, version: str
) -> None:
    repository.publish("0.1.0")
    repository.commit(version)
    support = shutil.copytree(ROOT / "tests/support", repository.root / "tests/support")
    command = [sys.executable, support / "run_module.py", "releases.write_journal"]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ended.returncode == 1
    assert ended.stderr.startswith("write_journal.py has changed nothing, because 0.1.0 is ")
    assert repository.checkout.changed_journals() == []


def test_the_journals_of_a_development_version_may_change(
    after_two_releases: ScratchRepository,
) -> None:
    after_two_releases.write(f"{JOURNALS}/0.10.0/names.json", "other names")
    assert after_two_releases.checkout.why_journals_are_final() == ""
    assert after_two_releases.checkout.changed_journals() == []


def test_a_change_of_published_journals_is_noticed(after_two_releases: ScratchRepository) -> None:
    repository = after_two_releases
    repository.write(f"{JOURNALS}/0.1.0.sql", "committed")
    (repository.root / JOURNALS / "0.1.0.json").unlink()
    repository.commit()
    repository.write(f"{JOURNALS}/0.9.0/names.json", "not committed")
    repository.write(f"{JOURNALS}/0.9.0/new.json", "not tracked")
    names = ["0.1.0.json", "0.1.0.sql", "0.9.0/names.json", "0.9.0/new.json"]
    assert repository.checkout.changed_journals() == [f"{JOURNALS}/{name}" for name in names]


@pytest.mark.parametrize("name", ["0001_initial.sql", "0002_more.sql"])
@pytest.mark.parametrize(
    "sql", [TABLE.replace("note ", "text "), TABLE * 2, f"-- format: 7\n{TABLE}", ""]
)
def test_a_change_of_a_published_migration_is_noticed(
    after_two_releases: ScratchRepository, name: str, sql: str
) -> None:
    after_two_releases.write(f"{MIGRATIONS}/{name}", sql)
    assert after_two_releases.checkout.changed_migrations() == [name]


def test_a_new_migration_and_a_new_comment_are_allowed(
    after_two_releases: ScratchRepository,
) -> None:
    after_two_releases.write(FIRST_MIGRATION, f"-- The notes of runs.\n{TABLE}")
    after_two_releases.write(f"{MIGRATIONS}/0003_new.sql", TABLE)
    assert after_two_releases.checkout.changed_migrations() == []
