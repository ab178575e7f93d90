"""The description in the package's metadata works on PyPI, where nobody can edit it later."""

import re
import runpy
import tomllib
from pathlib import Path
from typing import Final

import pytest
from hatchling.metadata.core import ProjectMetadata
from hatchling.plugin.manager import PluginManager

ROOT: Final = Path(__file__).parents[2]
README: Final = (ROOT / "README.md").read_text(encoding="utf-8")
DOCUMENTATION: Final = "https://docs.effactor.dev/en/"
ADDRESSES: Final = {"Documentation": DOCUMENTATION, "Repository": "https://code.effactor.dev"}


@pytest.fixture(scope="module")
def description() -> str:
    """The description that the build makes after the public addresses have been set."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    settings["project"]["urls"] = ADDRESSES
    return ProjectMetadata(str(ROOT), PluginManager(), settings).core.readme


def links_in(text: str) -> list[str]:
    prose = re.sub(r"(?ms)^```.*?^```$", "", text)
    return re.findall(r"\]\(([^)]+)\)", prose)


def test_each_link_and_picture_leads_to_a_file_of_the_documentation(description: str) -> None:
    others = links_in(description)
    others.remove(ADDRESSES["Repository"])
    assert len(others) == len(links_in(README))
    for link in others:
        assert link.startswith(DOCUMENTATION)
        path, _, _ = link.removeprefix(DOCUMENTATION).partition("#")
        assert not path.endswith(".md")
        assert (ROOT / "docs" / path.replace(".html", ".md")).is_file()


def test_the_description_installs_by_name(description: str) -> None:
    assert "\npip install effactor\n" in description
    assert re.findall(r"pip install '?\..*|make test|PyPI", description) == []


def test_the_description_has_the_examples_of_the_readme(description: str) -> None:
    example = re.compile(r"(?ms)^```(?:python|output|console)$.*?^```$")
    assert example.findall(description) == example.findall(README)


def test_code_and_absolute_links_stay_as_they_are() -> None:
    description_of = runpy.run_path(str(ROOT / ".ci/description.py"))["description_of"]
    text = "[a](https://python.org/a.md) [b](#b)\n\n```python\nhandlers[kind](effect)\n```\n"
    assert description_of(text, ADDRESSES) == text
