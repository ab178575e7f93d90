"""`make mutants` gives the right verdict, also where tests share caches and fixtures."""

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

pytestmark = [pytest.mark.process, pytest.mark.campaign]  # the tool is no part of the gate

MODULE: Final = """
from functools import cache


@cache
def cached():
    return 1


def of_a_fixture():
    return 2


def unchecked():
    return 3


def never_called():
    return 4
"""

TESTS: Final = """
import pytest

from effactor.sample import cached, of_a_fixture, unchecked


@pytest.fixture(scope="module")
def shared():
    return {"built": of_a_fixture()}


def test_that_prepares(shared):
    shared["cached"] = cached()


def test_that_depends_on_it(shared):
    unchecked()
    assert "cached" in shared


def test_that_calls_nothing(shared):
    assert shared == {"built": 2, "cached": 1}
"""


def test_only_the_mutants_survive_that_no_test_notices(tmp_path: Path) -> None:
    for folder in (".ci", "effactor", "tests"):
        (tmp_path / folder).mkdir()
    shutil.copy(Path(__file__).parents[2] / ".ci/mutants.py", tmp_path / ".ci")
    (tmp_path / "effactor/__init__.py").touch()
    (tmp_path / "effactor/sample.py").write_text(MODULE, encoding="utf-8")
    (tmp_path / "tests/test_sample.py").write_text(TESTS, encoding="utf-8")
    command = [sys.executable, ".ci/mutants.py", "effactor/sample.py", "tests/test_sample.py"]
    environment = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    output = subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)
    assert output.splitlines() == [
        "effactor/sample.py:15: unchecked: survived",
        "- return 3",
        "+ return 4",
        "",
        "effactor/sample.py:19: never_called: not covered by any test",
        "- return 4",
        "+ return 5",
        "",
        "4 mutants: 2 killed, 2 survived (1 of them not covered by any test), 0 timed out",
    ]
