"""Each public name, method and option is shown to users, and each name and method has a test.

To be shown, it occurs in an example, or as code on a page that someone has written. The generated
reference does not count, because it lists everything. The modules in `effactor.compat` need tests
but no page: they have the names of other libraries.

These tests compare words, so they cannot tell two methods of one name apart.
"""

from __future__ import annotations

import importlib
import inspect
import json
import pkgutil
import re
from pathlib import Path
from typing import TYPE_CHECKING, Final

import pytest

import effactor
from effactor.compat import autogen, messaging

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

ROOT: Final = Path(__file__).parents[2]
_CODE: Final = re.compile(r"(`+)(.+?)\1", re.DOTALL)  # a block, or a span in a sentence


@pytest.fixture(scope="module")
def used_words() -> set[str]:
    code = [example.read_text("utf-8") for example in ROOT.glob("docs/examples/**/*.py")]
    for notebook in ROOT.glob("notebooks/*.ipynb"):  # a name in an output is not a use
        code += ["".join(cell["source"]) for cell in json.loads(notebook.read_bytes())["cells"]]
    for page in (ROOT / "README.md", *ROOT.glob("docs/**/*.md")):
        text = page.read_text("utf-8")
        is_generated = "{eval-rst}" in text or page.name == "command-line.md"
        if not is_generated:
            code += [match[2] for match in _CODE.finditer(text)]
    return set(re.findall(r"\w+", " ".join(code)))


@pytest.fixture(scope="module")
def tested_words() -> set[str]:
    # The files in `tests/api` list names without using them.
    tests = [path for path in ROOT.glob("tests/**/*.py") if path.parent.name != "api"]
    return {word for path in tests for word in re.findall(r"\w+", path.read_text("utf-8"))}


def public_values() -> Iterator[tuple[str, object]]:
    for found in pkgutil.iter_modules(effactor.__path__):
        if found.name.startswith("_") or found.name == "compat":
            continue
        module = importlib.import_module(f"effactor.{found.name}")
        for name in getattr(module, "__all__", ()):
            yield name, getattr(module, name)


def public_methods() -> Iterator[tuple[str, str]]:
    """Yield the name of the class and of the member, for each public method and property."""
    for class_name, value in public_values():
        if not inspect.isclass(value):
            continue
        foreign_bases = [base for base in value.__mro__ if "effactor" not in base.__module__]
        for name, member in inspect.getmembers(value):
            is_method = inspect.isroutine(member) or isinstance(member, property)
            is_foreign = any(hasattr(base, name) for base in foreign_bases)
            if is_method and not is_foreign and is_public(name):
                yield class_name, name


def is_public(name: str) -> bool:
    return not name.startswith("_")


def functions_of(value: object) -> Iterator[Callable[..., object]]:
    """Yield a function itself, or the constructor and the public methods of a class."""
    if inspect.isfunction(value):
        yield value
    if not inspect.isclass(value):
        return
    for name, method in inspect.getmembers(value, inspect.isroutine):
        # The arguments of an error are its data, which only the library passes.
        is_constructor = name == "__init__" and not issubclass(value, BaseException)
        is_ours = str(getattr(method, "__module__", "")).startswith("effactor")
        if is_ours and (is_constructor or is_public(name)):
            yield method


def test_each_public_name_is_used(used_words: set[str]) -> None:
    assert [name for name, _ in public_values() if name not in used_words] == []


def test_each_public_method_is_used(used_words: set[str]) -> None:
    assert [f"{cls}.{name}" for cls, name in public_methods() if name not in used_words] == []


def test_each_public_name_has_a_test(tested_words: set[str]) -> None:
    names = [*(name for name, _ in public_values()), *autogen.__all__, *messaging.__all__]
    assert [name for name in names if name not in tested_words] == []


def test_each_public_method_has_a_test(tested_words: set[str]) -> None:
    assert [f"{cls}.{name}" for cls, name in public_methods() if name not in tested_words] == []


def test_each_option_is_used(used_words: set[str]) -> None:
    unused = [
        f"{function.__qualname__}({parameter.name}=)"
        for _, value in public_values()
        for function in functions_of(value)
        for parameter in inspect.signature(function).parameters.values()
        if parameter.kind is parameter.KEYWORD_ONLY
        and is_public(parameter.name)
        and parameter.name not in used_words
    ]
    assert unused == []
