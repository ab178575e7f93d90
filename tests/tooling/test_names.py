"""The name of a test is a sentence."""

from __future__ import annotations

import re
from pathlib import Path

TESTS = Path(__file__).parents[1]


def test_no_name_of_a_test_begins_or_ends_with_a_code() -> None:
    names: set[str] = set()
    for file in TESTS.rglob("test_*.py"):
        names.update(re.findall(r"def (test_\w+)", file.read_text(encoding="utf-8")))
    code = re.compile(r"^test_[a-z]\d+_|_[wo]\d+$")
    assert sorted(name for name in names if code.search(name)) == []
