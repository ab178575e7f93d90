"""What a stranger reads first: the top of the README, the package's summary, and the changelog."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path
from typing import Final

import effactor

ROOT: Final = Path(__file__).parents[2]
README: Final = (ROOT / "README.md").read_text(encoding="utf-8")


def test_the_first_screen_of_the_readme_links_to_a_guide_for_each_reason() -> None:
    first_screen, _, _ = README.partition("```python")
    assert first_screen.count("\n") <= 25
    assert re.findall(r"\]\(docs/(\S+)\.md\)", first_screen) == [
        "start/first-workflow",
        "testing/find-races",
        "durable/first-workflow",
    ]


def test_the_readme_shows_the_three_reasons_before_effects() -> None:
    first_words = re.findall(r"(?m)^## (\w+)", README)
    assert first_words[:4] == ["Run", "Find", "Crash", "Define"]


def test_the_readme_imports_no_class_that_could_be_taken_for_ours() -> None:
    assert re.findall(r"(?m)^from returns.*", README) == []


def test_the_package_has_one_summary_that_names_the_three_reasons() -> None:
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    summary = settings["project"]["description"]
    assert re.search("Actor workflows.*races.*existing tests.*survive crashes", summary)
    assert str(effactor.__doc__).startswith(f"{summary}\n")
    assert summary in (ROOT / "CITATION.cff").read_text(encoding="utf-8")


def test_the_changelog_of_the_first_version_fits_a_screen_and_links_to_the_promises() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    _, _, first_version = changelog.partition("\n## 0.1.0")
    assert first_version.count("\n") <= 40
    assert "](SECURITY.md#compatibility)" in first_version
