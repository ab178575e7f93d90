"""The terms that the search of the site knows. test_pages.py tries the search in a browser."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[2]
PAGES = sorted((ROOT / "docs").rglob("*.md"))


def test_the_search_terms_and_its_questions_name_pages_that_exist() -> None:
    terms = tomllib.loads((ROOT / "docs/_search/terms.toml").read_text("utf-8"))
    questions = tomllib.loads(Path(__file__).with_name("questions.toml").read_text("utf-8"))
    named = {*terms, *" ".join(questions.values()).split()}
    assert {name for name in named if ROOT / f"docs/{name}.md" not in PAGES} == set()


def test_no_two_pages_want_to_be_first_for_the_same_term() -> None:
    terms = tomllib.loads((ROOT / "docs/_search/terms.toml").read_text("utf-8"))
    lists = [page["first"] for page in terms.values() if "first" in page]
    # Like the search, ignore case and punctuation.
    words = [re.findall(r"\w+", term.lower()) for term in ",".join(lists).split(",")]
    assert [term for term in words if words.count(term) > 1] == []
