"""The benchmark of published bugs counts only a failure that the fix ends."""

import pytest

from benchmarks.bugs.published_bugs.__main__ import Result, Search

PASSES = Search(1000, "")


@pytest.mark.parametrize(
    ("before", "after", "cell", "is_found"),
    [
        ([Search(n, "bug") for n in (9, 1, 4)], PASSES, "4", True),
        ([Search(9, "bug"), Search(4, "bug"), PASSES], PASSES, "9 (1 missed)", False),
        ([Search(9, "bug"), PASSES, PASSES], PASSES, "> 1,000 (2 missed)", False),
        ([PASSES], PASSES, "not found", False),
        ([Search(9, "bug")], Search(4, "another"), "9", False),
        ([Search(1, "socket")], Search(1, "socket"), "cannot run", False),
    ],
)
def test_what_a_tool_did_is_told(
    before: list[Search], after: Search, cell: str, is_found: bool
) -> None:
    result = Result(before, after)
    assert (result.cell(), result.is_found) == (cell, is_found)
