"""The entry point of the pytest plugin: the options, the marks, and the choice of the other parts.

pytest loads this module in each session if effactor is installed, also in projects that do not use
effactor, and whatever the release of pytest is.

Invariants:

* A test that uses nothing of effactor has the same result with and without the plugin.
* This module and its imports work on every pytest that runs on our oldest Python, which means
  pytest 6.2.5 with pluggy 0.13. What needs a newer release is in `hooks`.
* The package `effactor` is imported only when a test or an option needs it.
* Three of our names have no prefix: the fixture `sim`, the mark `explore` and the option `--races`.
  If the project or another plugin declares the same name, it wins.
"""

# An old pytest evaluates the annotations of hooks and fixtures, and lacks the quoted names.
# ruff: noqa: UP037

from collections.abc import Callable, Sequence

import pytest

from effactor_interpreters.testing import old_pytest, sim_fixture
from effactor_interpreters.testing.options import add_options, races_urls
from effactor_interpreters.testing.server_options import (
    add_server_options,
    configured_reset,
    configured_servers,
)


def pytest_addoption(parser: "pytest.Parser", pluginmanager: "pytest.PytestPluginManager") -> None:
    """Register the options, and the parts of the plugin that suit this session."""
    add_options(parser)
    add_server_options(parser)
    # Of two plugins with the same fixture, pytest prefers the one that was registered later.
    if not sim_fixture.is_defined_by_any(pluginmanager.get_plugins()):
        pluginmanager.register(sim_fixture, "effactor-sim")
    if old_pytest.version_problem():
        pluginmanager.register(old_pytest, "effactor-old-pytest")
    else:
        from effactor_interpreters.testing import hooks

        pluginmanager.register(hooks, "effactor-hooks")


def pytest_configure(config: "pytest.Config") -> None:
    """Register the marks."""
    config.addinivalue_line("markers", sim_fixture.MARK_DECLARATION)
    config.addinivalue_line(
        "markers",
        "effactor_races(route, other_route=None): with --races, race these requests of the test, "
        "even if another test sends them too; without --races, skip the test",
    )


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("effactor_races") and not races_urls(item.config):
        pytest.skip("it repeats a race, which needs --races")


@pytest.fixture(scope="session")
def effactor_servers(pytestconfig: "pytest.Config") -> Sequence[str]:
    """The URLs of the real servers that explored tests may reach, as in `explore(servers=)`.

    The default is the setting `effactor_servers` of pytest's configuration. Override the fixture
    for a URL that is known only at run time.
    """
    return configured_servers(pytestconfig)


@pytest.fixture(scope="session")
def effactor_reset(pytestconfig: "pytest.Config") -> Callable[[], object] | None:
    """The function that resets the servers before each run, as in `explore(reset=)`.

    The default is the setting `effactor_reset` of pytest's configuration. Override the fixture
    for a function that needs other fixtures.
    """
    return configured_reset(pytestconfig)
