"""Run the test of an `unittest.IsolatedAsyncioTestCase` in the simulation."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from _pytest.unittest import TestCaseFunction

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from effactor_interpreters.simulation.scenario.simulation import Simulation


class _Runner:
    """Has the place of the `asyncio.Runner` that the test case would make."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim

    def get_loop(self) -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()

    def run(self, coroutine: Coroutine[Any, Any, Any], *, context: object = None) -> Any:
        del context
        return self._sim.run_coroutine(coroutine)


def run_test_case(item: Any, sim: Simulation) -> None:
    """Run a test with its `asyncSetUp`, `asyncTearDown` and the like."""
    case = item.instance
    vars(case)["_setupAsyncioRunner"] = lambda: setattr(case, "_asyncioRunner", _Runner(sim))
    vars(case)["_tearDownAsyncioRunner"] = lambda: None
    TestCaseFunction.runtest(item)
    # unittest raises nothing: it tells pytest's item.
    told, item._excinfo = item._excinfo, None  # noqa: SLF001
    if told:
        raise told[0].value
