"""A user's mistake is not silent, and pytest's output names the mistake or its line."""

import json
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Final

import pytest
from fragments import DOCS

Result = SimpleNamespace
"""It has the fields of `Result` in mistake_oracle.py, which only a script can import."""

pytestmark = pytest.mark.process

UNTESTED: Final = "Code that no test runs"
ROWS: Final = {
    "forgotten refine": UNTESTED,  # it matters only if the call raises
    "typo in an assignment": "A misspelled name that you define",
    "forgotten parentheses": "A wrong value",
    "forgotten return": "A wrong value",
    "tell for ask": "A tell in place of an ask",
    "return for assert": "A check that checks nothing",
}
"""The kinds of mistakes that may be silent, each with its row in the page on tests."""

SLOW_TO_QUICK: Final = ("concert", "sensors", "offers", "auction", "bookshop")
"""The applications of the gate's sample, which takes each kind from the last that has it."""

DEAR_KINDS: Final = (
    *("clock in a body", "time.sleep in a body", "limit inside itself"),
    *("typo in a signal", "unlisted workflow"),
)
"""Each of these takes as long as five to ten other mistakes, so only the campaign plants them."""


def planted(folder: Path, *options: str) -> list[Result]:
    """Run the oracle, which also fails if an application without a mistake is not green."""
    file = folder / "results.json"
    script = Path(__file__).with_name("mistake_oracle.py")
    subprocess.run([sys.executable, script, "--json", file, *options], check=True)
    return [Result(**fields) for fields in json.loads(file.read_text(encoding="utf-8"))]


def with_outcome(outcome: str, results: list[Result]) -> list[Result]:
    return [result for result in results if result.outcome == outcome]


def silent_and_not_listed(results: list[Result]) -> list[Result]:
    silent = with_outcome("silent", results)
    return [result for result in silent if result.is_tested and result.kind not in ROWS]


@pytest.mark.parametrize("row", sorted(set(ROWS.values())))
def test_the_page_on_tests_lists_each_mistake_that_may_be_silent(row: str) -> None:
    page = (DOCS / "simulation/tests.md").read_text(encoding="utf-8")
    section = page.partition("## Mistakes that effactor cannot notice")[2].partition("\n## ")[0]
    assert f"\n| {row} |" in section


@pytest.mark.parametrize(
    "options",
    [
        pytest.param(["--application", *SLOW_TO_QUICK, "--without", *DEAR_KINDS], id="quick"),
        pytest.param([], id="all", marks=pytest.mark.campaign),
    ],
)
def test_a_mistake_of_each_kind_is_explained_unless_it_is_known_not_to_be(
    tmp_path: Path, options: list[str]
) -> None:
    results = planted(tmp_path, "--sample", *options)
    assert len(results) >= 40
    assert silent_and_not_listed(results) == []
    assert {result.kind for result in with_outcome("misleading", results)} <= {*ROWS}


@pytest.mark.campaign
@pytest.mark.timeout(3600)
def test_few_mistakes_are_silent_or_misleading(tmp_path: Path) -> None:
    results = planted(tmp_path)
    misleading = with_outcome("misleading", results)
    assert len(results) >= 300
    assert silent_and_not_listed(results) == []
    assert len(with_outcome("silent", results)) <= 0.03 * len(results)
    assert sum(result.kind != "tell for ask" for result in misleading) <= 0.06 * len(results)
