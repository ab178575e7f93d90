"""The name of a test is a sentence, and the table of weaknesses names tests that exist."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]


@pytest.fixture(scope="module")
def names() -> set[str]:
    found: set[str] = set()
    for file in TESTS.rglob("test_*.py"):
        found.update(re.findall(r"def (test_\w+)", file.read_text(encoding="utf-8")))
    return found


def test_no_name_of_a_test_begins_or_ends_with_a_code(names: set[str]) -> None:
    code = re.compile(r"^test_[a-z]\d+_|_[wo]\d+$")
    assert sorted(name for name in names if code.search(name)) == []


def test_each_test_in_the_table_of_weaknesses_exists(names: set[str]) -> None:
    table = (TESTS / "seeds/weaknesses.md").read_text(encoding="utf-8")
    assert set(re.findall(r"(test_\w+)`", table)) - names == set()
