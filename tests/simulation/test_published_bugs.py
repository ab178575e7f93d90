"""The benchmark of published bugs counts only a failure that the fix ends."""

from __future__ import annotations

import asyncio
import sys

import pytest

from benchmarks.published_bugs.__main__ import Result, Search
from benchmarks.published_bugs.catalogue import BUGS
from benchmarks.published_bugs.searching import with_effactor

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


@pytest.mark.search
def test_the_bug_of_wait_for_is_found_in_the_python_that_has_it() -> None:
    bug = next(bug for bug in BUGS if bug.name == "wait_for")
    _, error = with_effactor(bug, asyncio, 0, 30)
    assert ("ignored its cancellation" in error) is (sys.version_info < (3, 12))
