"""The fixture `sim`, and the questions whether a test asks for the simulator.

This module is a plugin of its own, so that a session can do without it if another plugin has a
fixture `sim`. It must work on an old pytest too: see `plugin`.

It reads private names of pytest, because pytest has no public way to ask who defines a fixture:
https://github.com/pytest-dev/pytest/blob/9.2.0/src/_pytest/fixtures.py
They are not checked here, because the check must not fail a test that does not use effactor.
Without `_fixtureinfo`, our fixture runs as an ordinary one, and `pytest_internals` names the
problem. Without the names in `_FIXTURE_MARKERS`, our fixture may hide that of another plugin.
"""

# An old pytest evaluates the annotations of fixtures, and the simulator must not load for that.
# ruff: noqa: UP037

from collections.abc import Iterable
from inspect import getattr_static, getmembers_static, iscoroutinefunction
from typing import TYPE_CHECKING, Final

import pytest

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.simulation import Simulation

MARK_DECLARATION: Final = (
    "explore(schedules=1000, seed=0, strategy='portfolio', max_delay=1.0, ...): run a test under "
    "many schedules; the arguments are those of effactor.interpreters.explore"
)

_TELLING_ARGUMENTS: Final = frozenset({"schedules", "faults", "max_delay", "servers", "reset"})
"""The arguments that show that a mark `explore` is ours, although the project has declared one."""

# The attribute in which `@pytest.fixture` stores its arguments: from pytest 8.4 on, and before.
_FIXTURE_MARKERS: Final = ("_fixture_function_marker", "_pytestfixturefunction")


@pytest.fixture
def sim(request: pytest.FixtureRequest) -> "Simulation":
    """The simulation of the test, which runs under many schedules.

    A test with this fixture, `def` or `async def`, is a scenario. It runs again for each schedule,
    with new fixtures, and fails if one schedule fails.
    """
    from effactor_interpreters.testing.scenarios import SIM

    simulation: Simulation | None = request.node.stash.get(SIM, None)
    if simulation is None:
        pytest.fail(
            "the fixture sim is available only if the test or one of its fixtures has the "
            "parameter sim",
            pytrace=False,
        )
    return simulation


def is_defined_by_any(plugins: Iterable[object]) -> bool:
    """Return whether one of the plugins has a fixture named `sim`."""
    for plugin in plugins:
        # The static functions run no code of the plugin, such as a property or a lazy object.
        for attribute, value in getmembers_static(plugin):
            if _fixture_name(attribute, value) == "sim":
                return True
    return False


def _fixture_name(attribute: str, value: object) -> str | None:
    """Return the name by which tests ask for a plugin's attribute, or None if it is no fixture."""
    if not callable(value):
        return None
    for marker_name in _FIXTURE_MARKERS:
        marker = getattr_static(value, marker_name, None)
        if marker is not None:
            return getattr(marker, "name", None) or attribute
    return None


def takes_our_sim(item: pytest.Item) -> bool:
    """Return whether the test uses our fixture `sim`, not another fixture or a parameter."""
    fixtures = getattr(item, "_fixtureinfo", None)
    definitions = getattr(fixtures, "name2fixturedefs", {}).get("sim")
    if not definitions or "sim" not in getattr(item, "fixturenames", ()):
        return False
    in_use = definitions[-1]  # the last definition overrides the others
    return getattr(in_use.func, "__module__", None) == __name__


def asks_for_simulator(item: pytest.Function) -> bool:
    """Return whether the test uses our fixture `sim`, or the mark `explore` applies to it."""
    if takes_our_sim(item) or has_own_mark(item):
        return True
    # The mark of a class or module applies only to async tests.
    return bool(our_marks(item)) and iscoroutinefunction(item.obj)


def has_own_mark(item: pytest.Function) -> bool:
    return any(is_our_mark(mark, item.config) for mark in item.own_markers)


def our_marks(item: pytest.Item) -> list[pytest.Mark]:
    """Return our marks `explore` of a test, of its class and of its module, the closest first."""
    return [mark for mark in item.iter_markers("explore") if is_our_mark(mark, item.config)]


def is_our_mark(mark: pytest.Mark, config: pytest.Config) -> bool:
    """Return whether *mark* is `explore`, and not a mark of that name that the project declares."""
    if mark.name != "explore":
        return False
    if _TELLING_ARGUMENTS.intersection(mark.kwargs):
        return True
    declarations: list[str] = config.getini("markers")
    return all("effactor" in line for line in declarations if _name_of_mark(line) == "explore")


def _name_of_mark(declaration: str) -> str:
    """Return the name in a line such as `slow(seconds): takes long`."""
    return declaration.partition(":")[0].partition("(")[0].strip()
