"""`scenario_of`: a test of pytest as a scenario."""

from __future__ import annotations

import importlib.util
import inspect
import sys
from typing import TYPE_CHECKING, Any, TypeAlias

import pytest
from _pytest.unittest import TestCaseFunction
from typing_extensions import override

from effactor_interpreters.testing.fixtures import fixtures, made_anew
from effactor_interpreters.testing.test_cases import run_test_case

if TYPE_CHECKING:
    from pathlib import Path

    from effactor_interpreters.simulation.scenario.simulation import Simulation

TestScenario: TypeAlias = "WithFixtures | Plain"


def scenario_of(item: pytest.Function) -> TestScenario:
    """Make the scenario of a test."""
    if isinstance(item, TestCaseFunction) or not set(made_anew(item)) <= {"sim"}:
        return WithFixtures(item)
    return Plain(item)


class WithFixtures:
    """A test with fixtures that pytest creates again for each schedule."""

    def __init__(self, item: pytest.Function) -> None:
        self.__name__: str = item.name
        self._item = item

    def __call__(self, sim: Simulation) -> Any:
        """Run the test in this simulation."""
        item: Any = self._item
        with fixtures(item, sim):
            if isinstance(item, TestCaseFunction):
                return run_test_case(item, sim)
            for value in item.funcargs.values():
                if isinstance(value, pytest.LogCaptureFixture):
                    value.clear()  # what other schedules have logged is not this one's
            names = item._fixtureinfo.argnames  # noqa: SLF001
            value = item.obj(**{name: item.funcargs[name] for name in names})
            return sim.run_coroutine(value) if inspect.iscoroutine(value) else value

    @override
    def __getstate__(self) -> Any:
        """Refuse to be sent to another process, where pytest does not run."""
        anew = ", ".join(name for name in made_anew(self._item) if name != "sim")
        raise TypeError(
            f"pytest creates these fixtures for each schedule, and only in this process: {anew}"
        )


class Plain:
    """A test without such fixtures. It is quicker, and can be sent to other processes."""

    def __init__(self, item: pytest.Function) -> None:
        node: Any = item
        names = node._fixtureinfo.argnames  # noqa: SLF001
        value_of = node._request.getfixturevalue  # noqa: SLF001
        self.__name__: str = item.name
        self._module: Any = node.module
        self._path = item.path
        classes = [each.name for each in item.listchain() if isinstance(each, pytest.Class)]
        self._place = (*classes, node.originalname)
        self._arguments = {name: value_of(name) for name in names if name != "sim"}
        self._takes_sim = "sim" in names

    def __call__(self, sim: Simulation) -> Any:
        """Run the test in this simulation; a method has a new instance each time."""
        found: Any = self._module
        for name in self._place:
            found = getattr(found, name)
            if inspect.isclass(found):
                found = found()
        return found(**self._arguments, **({"sim": sim} if self._takes_sim else {}))

    @override
    def __getstate__(self) -> dict[str, Any]:
        """Remember where the test's module is, in place of the module."""
        return {**vars(self), "_module": self._module.__name__}

    def __setstate__(self, state: dict[str, Any]) -> None:
        """Import the module from its file."""
        vars(self).update(state, _module=_module(state["_module"], state["_path"]))


def _module(name: str, path: Path) -> Any:
    """Import a file of tests under the name it has in the process that collected it."""
    if name in sys.modules:
        return sys.modules[name]
    spec = importlib.util.spec_from_file_location(name, path)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module
    spec.loader.exec_module(module)
    return module
