"""The parts of the gate are together the whole gate. A test that is in none would never fail."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Final

import pytest
from chosen_parts import parts_needed_by
from kinds import NEED_LIBRARIES
from parts import GATE, NEEDED_BY, PARTS
from ruamel.yaml import YAML

ROOT: Final = Path(__file__).parents[2]
ALL_PARTS: Final = sorted(GATE)
# Neither make nor pytest may take the arguments of the session that runs this test.
ENVIRONMENT: Final = {
    name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "PYTEST_"))
}


def run(*command: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, cwd=ROOT, env=ENVIRONMENT | variables, capture_output=True, text=True, check=False
    )


def collected(*arguments: str) -> list[str]:
    """List the ids of the tests that pytest selects."""
    done = run(sys.executable, "-m", "pytest", *arguments, "--collect-only", "--quiet", "-n0")
    assert done.returncode == 0, done.stdout + done.stderr
    ids, _, _ = done.stdout.partition("\n\n")
    return ids.splitlines()


def arguments_of_pytest(*target: str) -> list[str]:
    """Return the arguments with which a target of the Makefile calls pytest."""
    # Without the number of processes, which only the shell can calculate.
    done = run("make", "--dry-run", "WAITING=", *target)
    commands = done.stdout.replace("\\\n", "").splitlines()
    [pytest_command] = [command for command in commands if command.startswith("pytest ")]
    return shlex.split(pytest_command)[1:]


def assert_each_test_is_in_one_part(collect: Callable[..., list[str]]) -> list[str]:
    """Compare the parts with the whole gate, and return the tests of `make test`."""
    unmarked = collect(*arguments_of_pytest("test"))  # the part `check`
    in_parts = Counter(unmarked)
    for part in PARTS:
        in_parts.update(collect(*arguments_of_pytest("test-marked", f"PART={part}")))
    in_gate = Counter(collect("-p", "no:django", "tests", "docs", "README.md"))
    assert list(in_gate - in_parts) == [], "these are in no part"
    assert list(in_parts - in_gate) == [], "these are in two parts, or not in the gate"
    together = collect(*arguments_of_pytest("test-marked", f"PART={' '.join(PARTS)}"))
    assert Counter([*unmarked, *together]) == in_gate
    assert [test for test in unmarked if test.startswith(NEED_LIBRARIES)] == []
    return unmarked


EACH_KIND: Final = """
import pytest

MARKS = ["thorough", "search", "process", "campaign"]
KINDS = ["unmarked", *(pytest.param(name, marks=getattr(pytest.mark, name)) for name in MARKS)]

@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("engine", ["sqlite", "temporal", "postgres"])
def test_it(kind, engine): ...
"""
PAGES: Final = """
from sybil import Sybil
from sybil.parsers.myst import PythonCodeBlockParser

pytest_collect_file = Sybil([PythonCodeBlockParser()], pattern="*.md").pytest()
"""


@pytest.mark.thorough
def test_each_kind_of_test_in_each_folder_is_in_exactly_one_part(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini(
        "[pytest]\naddopts = -m 'not campaign' --import-mode=importlib -p kinds -p xdist.plugin\n"
        "markers =\n thorough\n search\n process\n campaign"
    )
    pytester.makeconftest(PAGES)
    folders = {folder for part in PARTS.values() for folder in part.folders} - {"."}
    folders |= {"tests/of_no_part", "docs/examples", "tests/durable/durable_agents"}
    pytester.makepyfile(**{f"{folder}/test_it": EACH_KIND for folder in folders})
    pages = ["README", "docs/guide", "docs/examples/guide"]
    pytester.makefile(".md", **dict.fromkeys(pages, "```python\npass\n```\n"))

    def collect(*arguments: str) -> list[str]:
        calls = pytester.inline_run(*arguments, "--collect-only", "--quiet", "-n0")
        items = calls.getcall("pytest_collection_finish").session.items
        assert items
        return [item.nodeid for item in items]

    unmarked = assert_each_test_is_in_one_part(collect)
    assert "tests/of_no_part/test_it.py::test_it[sqlite-unmarked]" in unmarked


@pytest.mark.process
@pytest.mark.campaign
def test_so_is_each_test_of_the_project() -> None:
    assert_each_test_is_in_one_part(collected)


@pytest.mark.parametrize("arguments", [["sq"], [""], ["sql", "doc"], ["sql|temporal"]])
def test_the_gate_refuses_an_unknown_part_and_names_all_parts(arguments: list[str]) -> None:
    done = run(".ci/run", *arguments)
    assert done.returncode == 2
    [names] = re.findall(r"name some of (.*);", done.stderr)
    assert sorted(names.split(", ")) == ALL_PARTS


STUB: Final = """#!/bin/sh
echo "$*" >> "$CALLS"
case "$* " in "$FAILING "*) exit 1 ;; esac
"""


def marked(parts: str) -> list[str]:
    return ["setup", f"servers PART={parts}", f"test-marked PART={parts}"]


OF_SQL: Final = ["test-sqlite-plans", "test-batches"]
OF_VERSIONS: Final = [
    "test-python TARGET=test-fresh",
    "test-python TARGET=test-core",
    "test-dist",
    "lint-workflows",
]
TARGETS_OF_PARTS: Final = {
    **{part: marked(part) for part in PARTS},
    "check": ["setup", "check", "test-fresh"],
    "docs": [*marked("docs"), "docs", "demo"],
    "versions": ["venv", *OF_VERSIONS],
    "sql": [*marked("sql"), *OF_SQL],
    "docs check hosts": [*marked("hosts docs"), "check", "test-fresh", "demo"],
    "": [*marked(" ".join(PARTS)), "check", "demo", *OF_SQL, *OF_VERSIONS],
}


class StubbedGate:
    """A copy of the gate, whose `make` only notes its target."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        scripts = ".ci/run", "tests/support/parts.py", "tests/support/chosen_parts.py"
        for name in (*scripts, "Makefile", ".gitignore"):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name)
        for name in (".venv/bin/make", ".venv/bin/uv"):
            self.write(name, STUB)
            (folder / name).chmod(0o700)
        (folder / ".venv/bin/python3").symlink_to(sys.executable)
        self.write(".venv/calls", "")

    def write(self, name: str, text: str = "text") -> None:
        (self._folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self._folder / name).write_text(text, encoding="utf-8")

    def git(self, command: str) -> None:
        identity = "-c", "user.name=test", "-c", "user.email=test@example.com"
        done = run(
            "git", "-C", self._folder, *identity, *command.split(), GIT_CONFIG_GLOBAL=os.devnull
        )
        assert done.returncode == 0, done.stderr

    def commit(self) -> None:
        self.git("add --all")
        self.git("commit --message=change")

    def run(self, arguments: str, failing: str = "") -> subprocess.CompletedProcess[str]:
        return run(
            self._folder / ".ci/run",
            *arguments.split(),
            PATH=f"{self._folder / '.venv/bin'}:{os.environ['PATH']}",
            CALLS=str(self._folder / ".venv/calls"),
            FAILING=failing,
        )

    def targets(self) -> list[str]:
        calls = (self._folder / ".venv/calls").read_text(encoding="utf-8")
        return re.findall(r"(?m)^(?!venv --)\S+(?: TARGET=\S+| PART=\w+(?: [a-z]+)*)?", calls)


@pytest.mark.thorough
@pytest.mark.parametrize("parts", TARGETS_OF_PARTS)
def test_a_part_makes_its_targets_and_no_others(parts: str, tmp_path: Path) -> None:
    gate = StubbedGate(tmp_path)
    assert gate.run(parts).returncode == 0
    assert sorted(gate.targets()) == sorted(TARGETS_OF_PARTS[parts])


@pytest.mark.thorough
@pytest.mark.parametrize("part", ["check", "docs", "versions", "sql", ""])
def test_a_part_fails_if_any_of_its_targets_does(part: str, tmp_path: Path) -> None:
    gate = StubbedGate(tmp_path)
    for target in TARGETS_OF_PARTS[part]:
        assert gate.run(part, failing=target).returncode == 1, target


@pytest.fixture
def cloned(tmp_path: Path) -> StubbedGate:
    """A gate on the branch `work`, whose upstream is `main`."""
    gate = StubbedGate(tmp_path)
    gate.write("effactor/streams/old.py")
    gate.git("init --initial-branch=main")
    gate.commit()
    gate.git("switch --create work --track main")
    return gate


def first_line(gate: StubbedGate, arguments: str) -> str:
    return gate.run(arguments).stdout.partition("\n")[0]


@pytest.mark.thorough
def test_without_a_change_nothing_runs(cloned: StubbedGate) -> None:
    assert first_line(cloned, "--changed") == "nothing has changed"
    assert cloned.targets() == []


@pytest.mark.thorough
def test_commits_and_uncommitted_and_untracked_files_are_changes(cloned: StubbedGate) -> None:
    cloned.write("effactor/django/committed.py")
    cloned.commit()
    cloned.write("effactor/streams/old.py", "edited")
    cloned.write("notebooks/new folder/caf\N{LATIN SMALL LETTER E WITH ACUTE}.ipynb")
    assert first_line(cloned, "--changed") == "parts of the gate: check sql streams docs"
    assert first_line(cloned, "--changed HEAD") == "parts of the gate: check streams docs"


@pytest.mark.thorough
def test_named_parts_run_beside_those_that_a_change_needs(cloned: StubbedGate) -> None:
    cloned.write("effactor/django/new.py")
    assert first_line(cloned, "hosts --changed") == "parts of the gate: check sql hosts"


@pytest.mark.thorough
def test_a_moved_file_needs_the_parts_of_both_places(cloned: StubbedGate) -> None:
    cloned.git("mv effactor/streams effactor/django")
    assert first_line(cloned, "--changed") == "parts of the gate: check sql streams"


@pytest.mark.thorough
def test_a_later_commit_of_the_upstream_is_no_change(cloned: StubbedGate) -> None:
    cloned.git("switch main")
    cloned.write("effactor/django/theirs.py")
    cloned.commit()
    cloned.git("switch work")
    assert first_line(cloned, "--changed") == "nothing has changed"


@pytest.mark.thorough
@pytest.mark.parametrize("arguments", ["--changed", "--changed mian"])
def test_without_a_commit_to_compare_with_the_gate_asks_for_one(
    cloned: StubbedGate, arguments: str
) -> None:
    cloned.git("branch --unset-upstream")
    done = cloned.run(arguments)
    assert done.returncode == 2
    assert "name a commit, as in `--changed main`" in done.stderr


INTERPRETERS: Final = "interpreters/effactor_interpreters"


@pytest.mark.parametrize(
    ("path", "parts"),
    [
        (f"{INTERPRETERS}/hosts/new_folder/new.py", {"hosts", "simulation"}),
        (f"{INTERPRETERS}/durable/new.py", {"sql", "temporal"}),
        (f"{INTERPRETERS}/durable/temporal/new.py", {"temporal"}),
        (f"{INTERPRETERS}/hosts_of_another_kind/new.py", GATE),
        (f"{INTERPRETERS}/threads/new.py", GATE),
        ("effactor/_steps/new.py", GATE),
        ("pyproject.toml", GATE),
        ("tests/support/new.py", GATE),
        ("tests/durable/new.json", GATE),
        ("tests/durable/new_folder/test_new.py", {"sql", "temporal"}),
        ("tests/hosts/test_new.py", {"hosts"}),
    ],
)
def test_a_path_needs_the_parts_of_its_innermost_entry_and_an_unknown_one_needs_all(
    path: str, parts: set[str]
) -> None:
    assert parts_needed_by([path]) == {"check", *parts}


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("path", "parts"),
    [("tests/hosts/helper.py", "sql streams hosts"), ("docs/page.md", "sql docs")],
)
def test_a_helper_or_a_page_needs_the_parts_that_use_it(
    cloned: StubbedGate, path: str, parts: str
) -> None:
    cloned.write("tests/topics/between.py", "from hosts.helper import name")
    cloned.write("tests/cli/test_it.py", 'from topics import between\nblocks("page.md")')
    cloned.commit()
    cloned.write(path)
    assert first_line(cloned, "--changed HEAD") == f"parts of the gate: check {parts}"


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("user", "code", "parts"),
    [
        ("tests/cli/test_it.py", 'command_for("hosts.helper")', "check sql hosts"),
        ("tests/support/shared.py", "from hosts import helper", " ".join(GATE)),
    ],
)
def test_a_helper_is_also_used_by_its_dotted_name_or_through_the_shared_helpers(
    cloned: StubbedGate, user: str, code: str, parts: str
) -> None:
    cloned.write(user, code)
    cloned.commit()
    cloned.write("tests/hosts/helper.py")
    assert first_line(cloned, "--changed HEAD") == f"parts of the gate: {parts}"


def test_each_entry_has_a_path_that_exists_and_names_parts() -> None:
    """After a move, its files would get the parts of the folder around it."""
    assert [path for path in [*NEEDED_BY, *NEED_LIBRARIES] if not (ROOT / path).exists()] == []
    assert {part for parts in NEEDED_BY.values() for part in parts} <= set(GATE)


def test_a_part_installs_its_own_servers_and_no_others() -> None:
    commands = run("make", "--dry-run", "test-marked", "PART=docs").stdout
    packages = re.findall(r"debian-package (\S+)", commands)
    assert packages == ["chromium", "postgresql", "redis-server"]


@pytest.mark.parametrize("parts", ["", " ".join(PARTS)])
def test_the_gate_does_not_install_the_libraries_of_the_benchmarks(parts: str) -> None:
    commands = run("make", "--dry-run", "test-marked", f"PART={parts}").stdout
    assert "autogen-core" in commands
    assert "faust-streaming" in commands
    assert re.findall(r"requirements/\w+\.txt", commands) == []


def test_the_help_fits_on_a_screen_or_two() -> None:
    lines = run("make", "help").stdout.splitlines()
    assert any(line.startswith("  demo-kafka ") for line in lines)
    assert len(lines) <= 48


def test_the_workflow_for_github_runs_each_part() -> None:
    workflow = YAML(typ="safe").load(
        (ROOT / ".github/workflows/ci.yml").read_text(encoding="utf-8")
    )
    assert sorted(workflow["jobs"]["part"]["strategy"]["matrix"]["part"]) == ALL_PARTS


def test_the_campaign_has_each_part_but_check() -> None:
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    names = re.findall(r"^campaign-(\w+):", makefile, re.MULTILINE)
    assert sorted([*names, "check"]) == ALL_PARTS


def test_each_folder_of_a_part_exists() -> None:
    """After a rename, its tests would silently move to `simulation`."""
    folders = [folder for part in PARTS.values() for folder in part.folders]
    assert [folder for folder in folders if not (ROOT / folder).is_dir()] == []
