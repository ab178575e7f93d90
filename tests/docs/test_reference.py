"""Each public name is described on one page of the reference."""

from __future__ import annotations

import importlib
import pkgutil
import re
from collections import defaultdict
from pathlib import Path
from typing import Any

import effactor

PAGES = sorted((Path(__file__).parents[2] / "docs" / "reference").glob("*.md"))
_MODULE = re.compile(r"^\.\. automodule:: (\S+)\n((?:   :.*\n)*)", re.MULTILINE)
_CLASS = re.compile(r"^\.\. autoclass:: (effactor\.\w+)\.(\w+)$", re.MULTILINE)
_TYPE = re.compile(r"^\.\. py:type:: (\w+)$", re.MULTILINE)


def described(page: str) -> set[Any]:
    names = set[tuple[str, str]]()
    for module, options in _MODULE.findall(page):
        given = dict(re.findall(r":([\w-]+): ?(.*)", options))
        exported = getattr(importlib.import_module(module), "__all__", ())
        members = given["members"].split(", ") if given["members"] else exported
        names |= {(module, name) for name in (*members, *_TYPE.findall(page))}
        names -= {(module, name) for name in given.get("exclude-members", "").split(", ")}
    names |= {*_CLASS.findall(page)}
    return {id(getattr(importlib.import_module(module), name)) for module, name in names}


def test_each_public_name_is_described_on_one_page() -> None:
    pages = defaultdict[int, list[str]](list)
    for page in PAGES:
        for value in described(page.read_text(encoding="utf-8")):
            pages[value].append(page.name)
    wrong: dict[str, list[str]] = {}
    for found in ["", *(f".{each.name}" for each in pkgutil.iter_modules(effactor.__path__))]:
        module = importlib.import_module(f"effactor{found}")
        for name in getattr(module, "__all__", ()):
            on = pages[id(getattr(module, name))]
            if len(on) != 1:
                wrong[f"{module.__name__}.{name}"] = on
    assert wrong == {}
