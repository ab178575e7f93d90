"""The parts of the gate are together the whole gate. A test that is in none would never fail."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Final

import pytest
import yaml
from parts import PARTS

ROOT: Final = Path(__file__).parents[2]
ALL_PARTS: Final = sorted([*PARTS, "check", "versions"])
# Neither make nor pytest may take the arguments of the session that runs this test.
ENVIRONMENT: Final = {
    name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "PYTEST_"))
}


def run(*command: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, cwd=ROOT, env=ENVIRONMENT, capture_output=True, text=True, check=False
    )


def collected(*arguments: str) -> list[str]:
    """List the ids of the tests that pytest selects."""
    done = run(sys.executable, "-m", "pytest", *arguments, "--collect-only", "--quiet", "-n0")
    assert done.returncode == 0, done.stdout + done.stderr
    ids, _, _ = done.stdout.partition("\n\n")
    return ids.splitlines()


def collected_by_make(*arguments: str) -> list[str]:
    """List the ids of the tests that a target of the Makefile runs."""
    # Without processes and servers: a dry run would still call the shell, and install Temporal.
    done = run("make", "--dry-run", "WAITING=", "SERVERS=", *arguments)
    commands = done.stdout.replace("\\\n", "").splitlines()
    [pytest_command] = [command for command in commands if command.startswith("pytest ")]
    return collected(*shlex.split(pytest_command)[1:])


@pytest.mark.process
@pytest.mark.timeout(900)  # it imports all tests three times
def test_each_test_of_the_gate_is_in_exactly_one_part() -> None:
    unmarked = collected_by_make("test")  # the part `check`
    in_parts = Counter(unmarked)
    for part in PARTS:
        in_parts.update(collected_by_make("test-marked", f"PART={part}"))
    in_gate = Counter(collected("-p", "no:django", "tests", "docs", "README.md"))
    assert list(in_gate - in_parts) == [], "these are in no part"
    assert list(in_parts - in_gate) == [], "these are in two parts, or not in the gate"
    # The root conftest.py leaves this folder out in the environment of `make test`.
    assert [test for test in unmarked if test.startswith("tests/durable_agents/")] == []


@pytest.mark.parametrize("arguments", [["sq"], [""], ["sql", "docs"], ["sql temporal"]])
def test_the_gate_refuses_an_unknown_part_and_names_all_parts(arguments: list[str]) -> None:
    done = run(".ci/run", *arguments)
    assert done.returncode == 2
    [names] = re.findall(r"name one of (.*);", done.stderr)
    assert sorted(names.split(", ")) == ALL_PARTS


def test_the_workflow_for_github_runs_each_part() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text(encoding="utf-8"))
    assert sorted(workflow["jobs"]["part"]["strategy"]["matrix"]["part"]) == ALL_PARTS


def test_the_campaign_has_each_part_but_check() -> None:
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    names = re.findall(r"^campaign-(\w+):", makefile, re.MULTILINE)
    assert sorted([*names, "check"]) == ALL_PARTS


def test_each_folder_of_a_part_exists() -> None:
    """After a rename, its tests would silently move to `simulation`."""
    folders = [folder for part in PARTS.values() for folder in part.folders]
    assert [folder for folder in folders if not (ROOT / folder).is_dir()] == []
