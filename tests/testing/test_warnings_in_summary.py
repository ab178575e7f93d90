"""The warnings of each kind of run reach pytest's summary, although the test passes."""

from typing import TYPE_CHECKING

import pytest
from plugin_sessions import AUTO

if TYPE_CHECKING:
    from plugin_sessions import Session

_TESTS = """
from hypothesis import given, settings
from effactor import free_sleep, program
from effactor.interpreters import explore, replay, simulate
from effactor.testing import crash_sweep, explore_races, worlds
from effactor_interpreters.simulation.scenario.recording import RecordedChoices

@pytest.fixture(scope="module", autouse=True)
def each_run_warns():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(RecordedChoices, "warnings", ("take care",))
        yield

@program
def nap():
    yield from free_sleep(1)

@pytest.fixture
def verdict():
    return explore(nap(), 2)

def test_sim(sim): pass
@pytest.mark.explore
def test_mark(): pass
def test_explore(): assert explore(nap(), 2).ok
async def test_async(): assert explore(nap(), 2).ok
def test_fixture(verdict): assert verdict.ok
def test_simulate(): assert simulate(nap()).ok and simulate(nap()).ok
def test_replay(): assert replay(nap(), TOKEN).ok
def test_races(): assert explore_races(nap(), nap(), observe=dict, schedules=2).ok
def test_sweep(): assert crash_sweep(nap(), max_downtime=0, cancel=False).ok
@settings(max_examples=2, deadline=None)
@given(worlds(schedules=2))
def test_worlds(world): world.run(nap())
def test_without_a_run(): pass

TOKEN = simulate(nap()).token
"""
_WARNED = "sim mark explore async fixture simulate replay races sweep worlds"


@pytest.mark.parametrize(
    "options",
    [pytest.param((), marks=pytest.mark.search), pytest.param(("-n1",), marks=pytest.mark.process)],
    ids=["one process", "xdist"],
)
def test_each_test_shows_each_of_its_warnings_once(
    session: Session, options: tuple[str, ...]
) -> None:
    result = session(_TESTS, "--effactor-schedules=2", *AUTO, *options)
    result.assert_outcomes(passed=11)
    shown = [line for line in result.outlines if line.endswith("take care")]
    assert shown == [f"test_it.py::test_{name}: take care" for name in _WARNED.split()]
