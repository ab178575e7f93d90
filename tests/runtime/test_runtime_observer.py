"""What the runtime only reports goes to an observer, which a world need not implement."""

import inspect
from annotationlib import Format
from types import NoneType
from typing import get_type_hints

import pytest

from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.state.runtime_observer import RuntimeObserver
from effactor_interpreters.simulation.stepping.observing import SimulationObserver

METHODS = [
    name
    for name, member in vars(RuntimeObserver).items()
    if inspect.isfunction(member) and not name.startswith("__")
]


def test_production_has_the_observer_that_ignores_everything() -> None:
    assert type(LiveWorld().observer) is RuntimeObserver


@pytest.mark.parametrize("name", METHODS)
def test_an_observer_returns_nothing_on_which_the_runtime_could_depend(name: str) -> None:
    for observer in (RuntimeObserver, SimulationObserver):
        hints = get_type_hints(getattr(observer, name), format=Format.FORWARDREF)
        assert hints["return"] is NoneType


def test_the_simulator_uses_all_that_the_runtime_reports() -> None:
    assert set(METHODS) <= vars(SimulationObserver).keys()
