"""The private names of other libraries that `pytest --races` uses, and their checks.

Two attributes of SQLAlchemy's `Session` are copied as far as a release has them, and are not
checked: see `own_connections`.
"""

from __future__ import annotations

import sys
from typing import Final

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used
from effactor_interpreters.simulation.drivers import django, shared_clients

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
_DJANGO_CLIENT: Final = PrivateNames(
    _USER, "django", Used("django.test.client:AsyncClientHandler", "_body_file")
)
_REST_FRAMEWORK: Final = PrivateNames(
    _USER, "djangorestframework", Used("rest_framework.test:ForceAuthClientHandler", "_force_user")
)

_BY_MODULE: Final = {
    "sqlalchemy.orm.session": _SESSIONS,
    "sqlalchemy": shared_clients.SQLALCHEMY,
    "django.db": django.CONNECTIONS,
    "django.test.client": _DJANGO_CLIENT,
    "rest_framework.test": _REST_FRAMEWORK,
}
"""What is needed here or in the simulator if a test has loaded the module."""


def check_test_runners() -> None:
    """Raise `RuntimeError` if pytest or unittest lacks a name."""
    _PYTEST.check()
    _UNITTEST.check()


def missing_private_name() -> str:
    """Say which names a library that is loaded lacks; empty if there are none."""
    for module, names in _BY_MODULE.items():
        if module in sys.modules and (problems := names.problems()):
            return names.explain(problems)
    return ""
