"""The table of versions is true, and is the only place where users meet the hash of a commit."""

import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Final, NamedTuple

import pytest
from releases.versions import (
    FORMAT_6,
    FORMAT_7,
    FORMAT_8,
    OLDEST,
    ROOT,
    VERSION,
    code_of,
    environment_for,
)

from effactor_interpreters.durable.records import formats
from effactor_interpreters.storage import schema

PAGE: Final = ROOT / "docs/storage/upgrades.md"
COMMITS: Final = {"0.3": FORMAT_8, "0.2": FORMAT_7, "0.1": FORMAT_6, "before 0.1": OLDEST}

# The word before it tells an unknown commit from an id or a key. A link to the source of another
# project has a slash there.
_COMMIT: Final = re.compile(
    "|".join([r"\b[Cc]ommit\s+`?[0-9a-f]{7,40}\b", *(commit[:7] for commit in COMMITS.values())])
)

# Before version 0.2, there was no `START_FORMAT`.
_PRINT_FORMATS: Final = """
from effactor_interpreters.durable.records import formats
from effactor_interpreters.storage import schema
print(getattr(formats, "START_FORMAT", formats.FORMAT), formats.FORMAT, schema.latest_format())
"""


class Row(NamedTuple):
    """A row of the table, without its version."""

    commit: str
    formats: list[int]  # of a new run, of the newest readable run, and of the tables


def table() -> dict[str, Row]:
    """Map each version to its row, the newest first."""
    section = PAGE.read_text("utf-8").partition("## Versions")[2].partition("\n## ")[0]
    rows: dict[str, Row] = {}
    for line in re.findall(r"(?m)^\| (.*\d) \|$", section):
        version, commit, *numbers = line.split(" | ")
        rows[version] = Row(commit.strip("`"), [int(number) for number in numbers])
    return rows


def output_with(commit: str, parent: Path, *arguments: str) -> str:
    """Run Python with the effactor of an earlier commit, and return what it prints."""
    code = code_of(commit, parent)
    command = [sys.executable, *arguments]
    return subprocess.check_output(command, cwd=code, env=environment_for(code), text=True)


def test_the_first_row_has_the_version_and_the_formats_of_this_code() -> None:
    version, row = next(iter(table().items()))
    assert VERSION.startswith(f"{version}.")
    assert row.formats == [formats.START_FORMAT, formats.FORMAT, schema.latest_format()]


def test_the_other_rows_have_the_commits_that_the_tests_of_upgrades_run() -> None:
    earlier = list(table().items())[1:]
    assert {version: row.commit for version, row in earlier} == COMMITS


def test_the_changelog_begins_with_this_version_and_has_a_section_for_each_row() -> None:
    sections = re.findall(r"(?m)^## (\S+)", (ROOT / "CHANGELOG.md").read_text("utf-8"))
    assert sections[0] == VERSION.removesuffix(".0")
    without_patches = [section for section in sections if section.count(".") == 1]
    assert [*without_patches, "before 0.1"] == list(table())


@pytest.mark.thorough
def test_no_other_page_and_no_module_of_the_library_names_a_commit() -> None:
    # A migration is frozen, so its comments keep their commits.
    patterns = ["*.md", "benchmarks/*.md", "docs/**/*.md", "notebooks/*.ipynb"]
    patterns += ["effactor/**/*.py", "interpreters/**/*.py", "interpreters/*.md"]
    files = [file for pattern in patterns for file in ROOT.glob(pattern)]
    sources = [file for file in files if "_build" not in file.relative_to(ROOT).parts]
    assert [file for file in sources if _COMMIT.search(file.read_text("utf-8"))] == [PAGE]


@pytest.mark.process
@pytest.mark.parametrize("version", COMMITS)
def test_an_earlier_row_has_the_formats_of_its_commit(
    version: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    printed = output_with(COMMITS[version], tmp_path_factory.getbasetemp(), "-c", _PRINT_FORMATS)
    assert [int(number) for number in printed.split()] == table()[version].formats


@pytest.mark.process
@pytest.mark.parametrize("version", ["0.1", "0.2"])
def test_the_command_of_the_page_tells_the_first_two_versions_apart(
    version: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    [arguments] = re.findall(r"(?m)^python (-P -c .*)", PAGE.read_text("utf-8"))
    printed = output_with(COMMITS[version], tmp_path_factory.getbasetemp(), *shlex.split(arguments))
    assert printed == f"{version}\n"
