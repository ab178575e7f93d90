"""A private name of another library that is gone gives an error that says what to do."""

import ast
import platform
import re
import sys
from importlib import import_module, metadata
from pathlib import Path
from typing import Final

import aiosqlite
import pytest
from returns.primitives.container import BaseContainer
from returns.result import Success

from effactor import pure
from effactor._internal import declared
from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor.interpreters import simulate
from effactor_interpreters.simulation.drivers import aiosqlite as aiosqlite_driver
from effactor_interpreters.simulation.drivers.installation import patch_drivers
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox import guard

ROOT: Final = Path(__file__).parents[2]


def sources_with_lists() -> dict[str, str]:
    """Find the modules that list private names; return their text by their name."""
    found: dict[str, str] = {}
    for root, package in ((ROOT, "effactor"), (ROOT / "interpreters", "effactor_interpreters")):
        for file in sorted((root / package).rglob("*.py")):
            text = file.read_text("utf-8")
            if "= PrivateNames(" in text:
                found[".".join(file.relative_to(root).with_suffix("").parts)] = text
    return found


def test_the_error_names_the_library_its_version_each_name_and_the_way_out() -> None:
    names = PrivateNames(
        "a feature",
        "pytest",
        Defined("pytest", "_gone"),
        Defined("_pytest.gone:Item", "name"),
        Used("_pytest.python:Function", "_gone"),
        Used("_pytest.python:Function", "_request"),
    )
    with pytest.raises(RuntimeError) as raised:
        names.check()
    assert str(raised.value) == (
        f"a feature needs private names that differ in pytest {pytest.__version__}: "
        "pytest._gone is missing; _pytest.gone.Item.name is missing; "
        "_pytest.python.Function does not use _gone. "
        "Upgrade effactor, or use another release of pytest and report this message"
    )


def test_a_library_without_metadata_has_the_version_of_its_module() -> None:
    names = PrivateNames("a feature", "_pytest", Defined("_pytest", "_gone"))
    with pytest.raises(RuntimeError, match=f"differ in _pytest {pytest.__version__}: "):
        names.check()


def test_a_module_without_code_to_read_is_not_refused() -> None:
    PrivateNames("a feature", PYTHON, Used("sys:exit", "_unknown")).check()


def test_a_changed_standard_library_stops_a_simulation(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guard._STANDARD_LIBRARY, "_has_passed", False)
    monkeypatch.delattr("selectors._PollLikeSelector")
    expected = f"Python {platform.python_version()}: selectors._PollLikeSelector.register is"
    with pytest.raises(RuntimeError, match=re.escape(expected)):
        simulate(pure(1))


def test_a_changed_driver_stops_each_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(aiosqlite_driver._AIOSQLITE, "_has_passed", False)
    monkeypatch.delattr(aiosqlite.Connection, "_connect")
    expected = f"aiosqlite {metadata.version('aiosqlite')}: aiosqlite.core.Connection._connect is"
    with pytest.raises(RuntimeError, match=expected):
        simulate(pure(1))
    patches = Patches()  # of a campaign with two runs
    try:
        for _ in range(2):
            with pytest.raises(RuntimeError, match=expected):
                patch_drivers(patches)
    finally:
        patches.undo()


def test_a_changed_container_of_returns_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    success = Success(1)
    monkeypatch.setattr(declared._RETURNS, "_has_passed", False)
    monkeypatch.delattr(BaseContainer, "_inner_value")
    with pytest.raises(RuntimeError, match=r"BaseContainer\._inner_value is missing"):
        declared.content_of(success)


def test_a_changed_pytest_is_named_at_the_import(monkeypatch: pytest.MonkeyPatch) -> None:
    module = "effactor_interpreters.testing.pytest_internals"
    monkeypatch.delitem(sys.modules, module, raising=False)
    monkeypatch.delattr("_pytest.fixtures.resolve_fixture_function")
    with pytest.raises(RuntimeError, match=r"_pytest\.fixtures\.resolve_fixture_function is miss"):
        import_module(module)


@pytest.mark.search
def test_each_module_with_a_list_says_so() -> None:
    docstrings = {
        module: ast.get_docstring(ast.parse(text)) for module, text in sources_with_lists().items()
    }
    assert [module for module, text in docstrings.items() if "private" not in str(text)] == []


@pytest.mark.process
def test_the_installed_libraries_have_each_name_that_is_listed() -> None:
    lists = [
        value
        for module in sources_with_lists()
        for value in vars(import_module(module)).values()
        if isinstance(value, PrivateNames)
    ]
    installed = [each for each in lists if each.library != "djangorestframework"]
    assert len(installed) > 30
    assert [each.explain(each.problems()) for each in installed if each.problems()] == []
