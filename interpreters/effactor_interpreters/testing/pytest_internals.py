"""The private names of pytest that a simulated test needs. Importing this module checks them.

`scenarios` uses most of them. It also uses three names that only some releases have, and that are
therefore not checked: `_getinstance` and `_instance` from pytest 8.2 on, and `_testcase` before.

These uses can go when pytest has a public way to set up a test again. The names are defined in:
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/fixtures.py
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/python.py
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/runner.py
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/unittest.py
"""

from typing import Final

from effactor._internal.private_names import Defined, PrivateNames, Used

_PYTEST: Final = PrivateNames(
    "a test in the simulator",
    "pytest",
    Defined("_pytest.fixtures", "resolve_fixture_function", arguments=2),
    Used("_pytest.fixtures:FixtureRequest", "_fixture_defs"),
    Defined("_pytest.fixtures:FixtureDef", "finish", arguments=2),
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

# Import these names only after checking that they exist. The check gives a more helpful message
# than an `ImportError`.
from _pytest.fixtures import resolve_fixture_function  # noqa: E402
from _pytest.unittest import TestCaseFunction  # noqa: E402

__all__ = ["TestCaseFunction", "resolve_fixture_function"]
