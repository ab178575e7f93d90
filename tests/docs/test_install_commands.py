"""No page, notebook, docstring or message tells a user to fetch the name `effactor` from PyPI.

Until the first release, anybody can register that name, and the user would install their code.
"""

import re
import tomllib
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
INSTALL_PAGE: Final = ROOT / "docs/start/install.md"
FOLDERS: Final = ["benchmarks", "docs", "effactor", "interpreters", "notebooks"]
SUFFIXES: Final = {".html", ".ipynb", ".md", ".py", ".sh", ".yaml"}

_INSTALLER: Final = r"(?:(?:pip3?|pipx|uv tool) install|(?:uv|poetry|pdm) add|uvx)\b[^`\n]*?"
# In `effactor[cli] @ URL`, pip takes the package from the URL.
BY_NAME: Final = re.compile(
    rf"""(?:{_INSTALLER}[ '"]effactor(?![\w./-])|(?<![\w/])effactor(?=\[))(?:\[[^]]*\])?+(?! @)"""
)
FROM_SOURCE: Final = re.compile(rf"""{_INSTALLER}(?:[ '"]\.(?![\w.])|effactor)""")


def texts_for_users() -> dict[Path, str]:
    paths = [path for folder in FOLDERS for path in (ROOT / folder).rglob("*")]
    return {
        path: path.read_text("utf-8")
        for path in [*ROOT.glob("*.md"), *paths]
        if path.suffix in SUFFIXES and "_build" not in path.relative_to(ROOT).parts
    }


@pytest.mark.parametrize(
    ("text", "fetches_the_name"),
    [
        ("pip install effactor", True),
        ("pip install -r requirements.txt pytest 'effactor[postgres]'", True),
        ("uv add effactor==0.1", True),
        ("Install `effactor[json,kafka]`.", True),
        ("needs {package}: effactor[{extra}]", True),
        ("pip install '.[cli]'", False),
        ('pip install "/effactor[cli,redis]"', False),
        ("pip install vendor/effactor-*.whl", False),
        ('pip install "effactor[cli] @ git+$REPOSITORY"', False),
        ("Run `pip install tzdata`, and effactor knows the zones.", False),
    ],
)
def test_the_search_tells_a_name_from_a_path_or_a_url(text: str, fetches_the_name: bool) -> None:
    assert bool(BY_NAME.search(text)) == fetches_the_name


@pytest.mark.thorough
def test_no_text_installs_effactor_by_name() -> None:
    texts = texts_for_users()
    if "on PyPI yet" not in texts[INSTALL_PAGE]:  # the name is ours
        del texts[INSTALL_PAGE]
    found = {str(path): BY_NAME.findall(text) for path, text in texts.items()}
    assert {path: commands for path, commands in found.items() if commands} == {}


@pytest.mark.thorough
def test_only_the_readme_and_the_page_on_installing_have_commands_that_install_effactor() -> None:
    pages = {
        path
        for path, text in texts_for_users().items()
        if path.suffix in {".md", ".ipynb"} and FROM_SOURCE.search(text)
    }
    assert pages == {ROOT / "README.md", INSTALL_PAGE}


def test_the_page_on_installing_has_a_row_for_each_extra() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    rows = re.findall(r"(?m)^\| `([\w-]+)` \|", INSTALL_PAGE.read_text("utf-8"))
    assert sorted(rows) == sorted(project["optional-dependencies"])
