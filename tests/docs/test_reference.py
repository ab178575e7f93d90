"""Each public name is described on one page of the reference."""

import importlib
import pkgutil
import re
from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest

import effactor

PAGES = sorted((Path(__file__).parents[2] / "docs" / "api").glob("*.md"))
_MODULE = re.compile(r"^\.\. automodule:: (\S+)\n((?:   :.*\n)*)", re.MULTILINE)
_OBJECT = re.compile(
    r"^\.\. auto(?:class|exception|function):: (effactor(?:\.[a-z]\w*)*)\.(\w+)(?:\(\))?$",
    re.MULTILINE,
)
_TYPE = re.compile(r"^\.\. py:(?:type|data|decorator):: (\w+)$", re.MULTILINE)


def described(page: str) -> set[int]:
    """Return the `id` of each object that a page describes."""
    names = set[tuple[str, str]]()
    for module, options in _MODULE.findall(page):
        given = dict(re.findall(r":([\w-]+): ?(.*)", options))
        exported = getattr(importlib.import_module(module), "__all__", ())
        if "members" in given:
            members = given["members"].split(", ") if given["members"] else exported
            names |= {(module, name) for name in members}
        names -= {(module, name) for name in given.get("exclude-members", "").split(", ")}
        names |= {(module, name) for name in _TYPE.findall(page)}
    names |= {*_OBJECT.findall(page)}
    return {id(getattr(importlib.import_module(module), name)) for module, name in names}


def modules() -> list[Any]:
    names = [module.name for module in pkgutil.walk_packages(effactor.__path__, "effactor.")]
    public = [name for name in names if "._" not in name and ".django." not in name]
    loaded = [importlib.import_module(name) for name in public]
    return [effactor, *(module for module in loaded if hasattr(module, "__all__"))]


def test_each_public_module_has_a_page() -> None:
    titles = {page.read_text(encoding="utf-8").partition("\n")[0] for page in PAGES}
    assert {f"# {module.__name__}" for module in modules()} <= titles


def test_the_page_of_effactor_links_to_each_of_its_names() -> None:
    page = (PAGES[0].parent / "effactor.md").read_text(encoding="utf-8")
    assert sorted(re.findall(r"`~effactor(?:\.\w+)?\.(\w+)`", page)) == sorted(effactor.__all__)


@pytest.mark.search
def test_each_public_name_is_described_on_one_page() -> None:
    pages = defaultdict[int, list[str]](list)
    for page in PAGES:
        for value in described(page.read_text(encoding="utf-8")):
            pages[value].append(page.name)
    wrong: dict[str, list[str]] = {}
    for module in modules():
        for name in module.__all__:
            its_pages = pages[id(getattr(module, name))]
            if len(its_pages) != 1:
                wrong[f"{module.__name__}.{name}"] = its_pages
    assert wrong == {}
