"""A class name is defined once in the library, so that a search for it finds one class."""

from __future__ import annotations

import ast
from collections import defaultdict
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
PACKAGES: Final = (ROOT / "effactor", ROOT / "interpreters" / "effactor_interpreters")

EXCEPTIONS: Final = {
    # These keep the names that AutoGen gives them.
    "CancellationToken": "effactor/compat/autogen/_contexts.py",
    "MessageEvent": "effactor/compat/autogen/_observer.py",
    "Subscription": "effactor/compat/autogen/_ids.py",
    # The public class is the user's handle of the engine's class of the same name.
    "Fiber": "effactor/programs/_fork_and_join.py",
    # `worlds()` for Hypothesis draws this; the runtime's `World` is what it simulates.
    "World": "interpreters/effactor_interpreters/testing/hypothesis_worlds.py",
}
"""Public classes that may share their name with one other class, each with its file."""


@pytest.fixture(scope="module")
def files_by_class() -> dict[str, set[str]]:
    """Map the name of each class to the files that define it.

    One file may define a class twice: once for type checkers, and once for run time.
    """
    files: dict[str, set[str]] = defaultdict(set)
    for package in PACKAGES:
        for file in package.rglob("*.py"):
            for node in ast.walk(ast.parse(file.read_text("utf-8"))):
                if isinstance(node, ast.ClassDef):
                    files[node.name].add(file.relative_to(ROOT).as_posix())
    return files


def test_a_class_name_is_defined_once(files_by_class: dict[str, set[str]]) -> None:
    repeated: list[str] = []
    for name, files in sorted(files_by_class.items()):
        counted = files - {EXCEPTIONS.get(name)}
        if len(counted) > 1:
            repeated.append(f"{name}: {', '.join(sorted(counted))}")
    assert not repeated, "\n".join(["give one of each a more exact name:", *repeated])


def test_each_exception_is_needed(files_by_class: dict[str, set[str]]) -> None:
    for name, file in EXCEPTIONS.items():
        assert file in files_by_class[name]
        assert len(files_by_class[name]) > 1, name
