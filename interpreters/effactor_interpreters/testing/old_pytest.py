"""The plugin's hooks on a pytest that is too old. They only refuse what needs a newer release.

effactor does not depend on pytest, so pip installs it beside any release.
"""

# An old pytest evaluates the annotations of hooks and fixtures, and lacks the quoted names.
# ruff: noqa: UP037

import re
from typing import Final

import pluggy
import pytest

from effactor_interpreters.testing.options import add_races_option, given_options
from effactor_interpreters.testing.sim_fixture import asks_for_simulator

_OLDEST_PYTEST: Final = (8, 0)
_OLDEST_PLUGGY: Final = (1, 3)  # as pytest 8.0 requires


def version_problem() -> str:
    """Return the end of an error text if pytest or pluggy is too old for `hooks`, else ""."""
    for library, oldest in (pytest, _OLDEST_PYTEST), (pluggy, _OLDEST_PLUGGY):
        # A copy that was built without its metadata has the version "unknown".
        numbers = re.match(r"(\d+)\.(\d+)", library.__version__)
        if numbers and tuple(map(int, numbers.groups())) < oldest:
            name = library.__name__
            needed = ".".join(map(str, oldest))
            return (
                f"needs {name} {needed} or later, but this is {name} {library.__version__}; "
                f"run: pip install --upgrade '{name}>={needed}'"
            )
    return ""


# `trylast` makes this hook run after pytest has loaded the `conftest.py` files.
@pytest.hookimpl(trylast=True)
def pytest_load_initial_conftests(parser: "pytest.Parser", args: list[str]) -> None:
    add_races_option(parser, args)


def pytest_configure(config: "pytest.Config") -> None:
    if given := given_options(config):
        raise pytest.UsageError(f"effactor's option {given[0]} {version_problem()}")


def pytest_runtest_setup(item: pytest.Item) -> None:
    if isinstance(item, pytest.Function) and asks_for_simulator(item):
        pytest.fail(
            f"a test with effactor's fixture sim or its mark explore {version_problem()}",
            pytrace=False,
        )
