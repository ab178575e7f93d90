"""Each test that the table in weaknesses.md names is there."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

_HERE = Path(__file__).parent
_TESTS = _HERE.parent
_ROW = re.compile(r"^\| ([WO]\d+): .* \| (.*) \|$", re.MULTILINE)
_TABLE = (_HERE / "weaknesses.md").read_text(encoding="utf-8")
_NAME = re.compile(r"`((?:test_\w+\.py::)?test_\w+)`")
NAMED = [
    (weakness, name) for weakness, tests in _ROW.findall(_TABLE) for name in _NAME.findall(tests)
]
WANTED = {
    *(f"W{n}" for n in (*range(1, 15), *range(16, 22), 24, 25, 26, 28, *range(30, 39), 40)),
    *(f"O{n}" for n in (1, 2, 3, 4, 6, 7, 9, 10, 12)),
}


def names_in(path: Path) -> set[str]:
    """Return the names of the test functions of a module that pytest collects."""
    tree = ast.parse(path.read_text(encoding="utf-8"))
    functions = (
        node for node in tree.body if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
    )
    return {node.name for node in functions if node.name.startswith("test_")}


@pytest.fixture(scope="module")
def tests_by_file() -> dict[str, set[str]]:
    """List the tests of all modules."""
    return {
        path.relative_to(_TESTS).as_posix(): names_in(path)
        for path in sorted(_TESTS.rglob("test_*.py"))
    }


def test_each_weakness_has_a_row_with_a_test() -> None:
    assert {weakness for weakness, _ in NAMED} == WANTED


@pytest.mark.parametrize(("weakness", "name"), NAMED)
def test_each_test_of_the_table_exists(
    weakness: str, name: str, tests_by_file: dict[str, set[str]]
) -> None:
    module, _, function = name.rpartition("::")
    paths = [path for path, names in tests_by_file.items() if function in names]
    assert any(path.endswith(module) for path in paths), f"{weakness}: {name} is not there"


def test_each_numbered_test_is_in_the_table(tests_by_file: dict[str, set[str]]) -> None:
    here = {name for names in tests_by_file.values() for name in names}
    prefixes = tuple(f"test_{weakness[0].lower()}{int(weakness[1:]):02}_" for weakness in WANTED)
    numbered = {name for name in here if name.startswith(prefixes)}
    assert numbered <= {name for _, name in NAMED}
