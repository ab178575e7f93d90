"""The pages use public modules, and have a text for each link."""

import re
from pathlib import Path

from releases.versions import VERSION

ROOT = Path(__file__).parents[2]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]

# The builder of the documentation would fill in a title; an editor or a code host does not.
_LINK_WITHOUT_TEXT = re.compile(r"\[\]\(.*?\)|\{(?:doc|ref)\}`[^`<]*`")


def test_examples_import_only_from_public_modules() -> None:
    private = re.compile(r"(?:from|import) effactor(?:_interpreters|[\w.]*\._)[\w.]*")
    for file in (*PAGES, *ROOT.glob("docs/examples/*/*.py"), *ROOT.glob("notebooks/*.ipynb")):
        assert private.findall(file.read_text(encoding="utf-8")) == [], file


def test_the_citation_names_the_version() -> None:
    citation = (ROOT / "CITATION.cff").read_text(encoding="utf-8")
    assert f"\nversion: {VERSION}\n" in citation


def test_every_link_has_a_text() -> None:
    for pattern in ("*.md", "docs/**/*.md", "tests/**/*.md", "notebooks/*.ipynb"):
        for page in ROOT.glob(pattern):
            empty = _LINK_WITHOUT_TEXT.findall(page.read_text(encoding="utf-8"))
            assert not empty, f"{page}: {empty}"
