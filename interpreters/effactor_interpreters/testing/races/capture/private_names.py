"""The private names of other libraries that `pytest --races` uses, and their checks.

`own_connections` also copies two attributes of SQLAlchemy's `Session`. They are not checked,
because they are copied only if they exist.

pytest's names can go when it publicly exposes a test's arguments, the test behind a wider-scoped
fixture request, and a unittest test's pending failure:
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/python.py
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/fixtures.py
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/unittest.py

`_callTearDown` can go when unittest has a hook that runs before `tearDown`:
https://github.com/python/cpython/blob/v3.14.8/Lib/unittest/case.py

`_sessions` can go when SQLAlchemy has a public way to list all sessions:
https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/orm/session.py
"""

import sys
from typing import Final

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.simulation.drivers import shared_clients
from effactor_interpreters.testing.races.capture import django_support

_USER: Final = "effactor"

_PYTEST: Final = PrivateNames(
    _USER,
    "pytest",
    Used("_pytest.python:Function", "_fixtureinfo"),
    Used("_pytest.fixtures:FixtureRequest", "_pyfuncitem"),
    Used("_pytest.unittest:TestCaseFunction", "_excinfo"),
)
_UNITTEST: Final = PrivateNames(_USER, PYTHON, Used("unittest.case:TestCase", "_callTearDown"))
_SESSIONS: Final = PrivateNames(_USER, "sqlalchemy", Defined("sqlalchemy.orm.session", "_sessions"))

_BY_MODULE: Final = {
    "sqlalchemy.orm.session": _SESSIONS,
    "sqlalchemy": shared_clients.SQLALCHEMY,
    **django_support.PRIVATE_NAMES,
}
"""Maps a module to the private names that must exist if the tests have imported that module."""


def check_test_runners() -> None:
    """Raise `RuntimeError` if pytest or unittest lacks a private name that we use."""
    _PYTEST.check()
    _UNITTEST.check()


def missing_private_name() -> str:
    """Return an error message if an imported library lacks a private name that we use, else ""."""
    for module, names in _BY_MODULE.items():
        if module in sys.modules and (problems := names.problems()):
            return names.explain(problems)
    return ""
