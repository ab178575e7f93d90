"""The pytest plugin: the fixture `sim`, the mark `explore`, the options, and saved tokens.

pytest loads this module in each session if effactor is installed. So it imports nothing of effactor
before a test needs it.
"""

from __future__ import annotations

from functools import partial
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any

import pytest

from effactor_interpreters.testing.options import add_options, check_configuration
from effactor_interpreters.testing.session_summary import collected

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor_interpreters.simulation.scenario.simulation import Simulation

_FINDING = pytest.StashKey[Any]()


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declare the options."""
    add_options(parser)


def pytest_configure(config: pytest.Config) -> None:
    """Register the mark; collect findings where reports come together."""
    config.addinivalue_line(
        "markers",
        "explore(schedules=1000, seed=0, strategy='portfolio', time='async', ...): run an async "
        "test, or a test with the fixture sim, under many schedules; the arguments are those of "
        "effactor.interpreters.explore",
    )
    check_configuration(config)
    if not hasattr(config, "workerinput"):
        from effactor_interpreters.testing.session_summary import Told

        config.pluginmanager.register(Told(config), "effactor-told")


@pytest.fixture
def sim(request: pytest.FixtureRequest) -> Simulation:
    """The simulation of the test, which runs under many schedules.

    A test with this fixture, `def` or `async def`, is a scenario. It runs again for each schedule,
    with new fixtures, and fails if one schedule fails.
    """
    from effactor_interpreters.testing.scenarios import SIM

    simulation: Simulation | None = request.node.stash.get(SIM, None)
    if simulation is None:
        pytest.fail(
            (
                "the fixture sim is available only if the test or one of its fixtures has the "
                "parameter sim"
            ),
            pytrace=False,
        )
    return simulation


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Run explored tests in the simulator, instead of pytest-asyncio and similar plugins."""
    if not isinstance(item, pytest.Function):
        return
    # The fixture may be somebody else's of the same name.
    named = item._fixtureinfo.name2fixturedefs.get("sim", ())  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
    takes_sim = any(found.func.__module__ == __name__ for found in named[-1:])
    # The mark of a class or module is for those of its tests that can be explored.
    marked = any(mark.name == "explore" for mark in item.own_markers)
    is_async = iscoroutinefunction(item.obj)
    if getattr(item.obj, "is_hypothesis_test", False) and (takes_sim or marked):
        pytest.fail(
            "sim cannot be used together with @given; use world=worlds() from effactor.testing "
            "instead of sim",
            pytrace=False,
        )
    if marked and not takes_sim and not is_async:
        pytest.fail(
            "a test with pytest.mark.explore must be async or use the fixture sim",
            pytrace=False,
        )
    options = item.config.option
    asked = takes_sim or (is_async and item.get_closest_marker("explore") is not None)
    if asked or (is_async and (options.explore or options.effactor_replay)):
        from effactor_interpreters.testing.scenario_runs import run_test, set_up
        from effactor_interpreters.testing.session_summary import Finding

        finding = item.stash[_FINDING] = Finding()
        vars(item)["setup"] = partial(set_up, item)
        vars(item)["runtest"] = partial(run_test, item, finding, asked=asked)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Count the hits of the worlds of a test."""
    __tracebackhide__ = True
    with collected() as hits:
        result = yield
    if hits:
        from effactor_interpreters.testing.session_summary import Finding

        item.stash[_FINDING] = Finding(hits)
    return result


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the failure and the notes to the report."""
    report = yield
    finding = item.stash.get(_FINDING, None) if call.when == "call" else None
    if finding is not None:
        report.effactor_finding = finding.as_data()  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue]
        if finding.story:
            report.sections.append(("effactor", finding.story))
    return report
