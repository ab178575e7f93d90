"""The private names of pytest that a simulated test needs. Importing this module checks them.

`scenarios` uses most of them. It also tolerates three that differ between releases, and that are
not checked: `_getinstance` and `_instance` from pytest 8.2 on, and `_testcase` before.
"""

from __future__ import annotations

from typing import Any, Final

import pytest

from effactor._internal.private_names import Defined, PrivateNames, Used

_PYTEST: Final = PrivateNames(
    "a test in the simulator",
    "pytest",
    Defined("_pytest.fixtures", "resolve_fixture_function", arguments=2),
    Used("_pytest.fixtures:FixtureRequest", "_fixture_defs"),
    Used("_pytest.fixtures:FuncFixtureInfo", "name2fixturedefs"),
    Defined("_pytest.fixtures:FixtureManager", "getfixturedefs", arguments=3),
    Used("_pytest.python:Function", "_fixtureinfo"),
    Used("_pytest.python:Function", "_fixturemanager"),
    Used("_pytest.python:Function", "_request"),
    Used("_pytest.python:pytest_pyfunc_call", "argnames"),
    Defined("_pytest.python:Function", "_initrequest", arguments=1),
    Used("_pytest.python:PyobjMixin", "_obj"),
    Used("_pytest.runner:pytest_runtest_setup", "_setupstate"),
    Used("_pytest.runner:SetupState", "stack"),
    Defined("_pytest.runner:SetupState", "teardown_exact", arguments=2),
    Used("_pytest.unittest:TestCaseFunction", "_excinfo"),
    Used("_pytest.unittest:TestCaseFunction", "_explicit_tearDown"),
)
_PYTEST.check()

# After the check, whose error says more than an `ImportError`.
from _pytest.fixtures import resolve_fixture_function  # noqa: E402
from _pytest.unittest import TestCaseFunction  # noqa: E402

__all__ = ["TestCaseFunction", "module_of_fixture", "resolve_fixture_function"]


def module_of_fixture(item: pytest.Function, name: str) -> str | None:
    """Name the module that defines a fixture of a test; None if the test has no such fixture."""
    node: Any = item  # with its private attributes
    definitions = node._fixtureinfo.name2fixturedefs.get(name)  # noqa: SLF001
    if not definitions:
        return None
    return str(definitions[-1].func.__module__)  # the last one overrides the others
