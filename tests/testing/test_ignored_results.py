"""pytest notices a failed result, a world or a mark that a test has not used."""

import re
from typing import TYPE_CHECKING

import pytest
from plugin_sessions import AUTO

if TYPE_CHECKING:
    from plugin_sessions import Session

pytestmark = pytest.mark.search

_HEAD = """
import asyncio, unittest
from hypothesis import example, given, settings, strategies as st
from effactor import fail, free_call, free_sleep, program, pure
from effactor.interpreters import explore, replay, simulate
from effactor.testing import World, crash_sweep, explore_races, worlds

few = settings(max_examples=10, deadline=None, database=None, derandomize=True)

@program
def nap():
    yield from free_sleep(1)

def broken(): raise KeyError("seat")
"""


def outcome_of(session: Session, body: str) -> tuple[set[str], str]:
    """Return the names of the tests that have failed, and the output."""
    result = session(_HEAD + body, *AUTO, "--effactor-schedules=2")
    output = result.stdout.str()
    assert result.ret in {pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED}
    assert "errors" not in result.parseoutcomes()
    return set(re.findall(r"^FAILED \S*::test_(\w+)", output, re.MULTILINE)), output


def test_a_test_fails_if_it_never_touches_a_failed_verdict(session: Session) -> None:
    body = """
@pytest.fixture
def verdict(): return explore(broken, 1)

def test_explore(): explore(broken, 1)
def test_sweep(): crash_sweep(nap(), lambda: False)
def test_races(): explore_races(broken, broken)
def test_not_none(): assert explore(broken, 1) is not None
def test_fixture(verdict): pass
async def test_thread(): await asyncio.to_thread(explore, broken, 1)
def test_second():
    assert not explore(broken, 1)
    explore(broken, 1)
class TestCase(unittest.TestCase):
    def test_case(self): explore(broken, 1)

def test_passing(): explore(nap(), 1)
def test_ok(verdict): assert not verdict.ok
def test_failure(): assert explore(broken, 1).failure
def test_print(): print(crash_sweep(nap(), lambda: False))
def test_repr(): print([explore(broken, 1)])
def test_skip():
    explore(broken, 1)
    pytest.skip()
"""
    failed, output = outcome_of(session, body)
    expected = "explore sweep races not_none fixture thread second case"
    assert failed == set(expected.split())
    assert re.search(r"E .*: crash_sweep at test_it.py:\d+ has found a failure, and the", output)
    assert re.search(r"^ +KeyError: 'seat'$", output, re.MULTILINE)


def test_a_false_ok_without_assert_is_a_warning(session: Session) -> None:
    body = """
def test_verdict(): explore(broken, 1).ok
def test_run(): simulate(broken).ok
def test_passing(): explore(nap(), 1).ok; simulate(nap()).ok
def test_checked(): assert not explore(broken, 1).ok and not simulate(broken).ok
"""
    failed, output = outcome_of(session, body)
    assert not failed
    warned = re.findall(r'test_(\w+): .ok is False at test_it.py:\d+.* write "assert"', output)
    assert warned == ["verdict", "run"]


def test_a_false_result_of_a_world_that_the_test_drops_is_a_warning(session: Session) -> None:
    body = """
@few
@given(worlds())
def test_dropped(world): world.run(lambda sim: False)
@few
@given(worlds())
def test_others(world):
    assert world.run(lambda sim: False) is False
    world.run(lambda sim: None)
    world.run(pure(False))
"""
    failed, output = outcome_of(session, body)
    assert not failed
    assert re.findall(r"test_(\w+): the scenario has returned False", output) == ["dropped"]


def test_a_failed_run_whose_error_is_never_read_is_a_warning(session: Session) -> None:
    body = """
def test_simulate(): simulate(broken)
def test_value(): assert simulate(broken).value != 2
def test_replay():
    run = simulate(broken)
    assert not run
    replay(broken, run.token)
def test_error(): assert simulate(broken).error
def test_print(): print(simulate(broken))
def test_passing(): simulate(nap())
"""
    failed, output = outcome_of(session, body)
    assert failed == {"value"}
    warned = re.findall(r"::test_(\w+): \w+ at test_it.py:\d+ failed with KeyError", output)
    assert warned == ["simulate", "replay"]


def test_a_simulated_test_fails_if_it_returns_false(session: Session) -> None:
    body = """
def test_sim(sim): return False
def test_fixtures(sim, monkeypatch): return False
@pytest.mark.explore
async def test_async(): return False
@pytest.mark.explore
def test_plain(): return False
def test_true(sim): return True
"""
    failed, output = outcome_of(session, body)
    assert failed == {"sim", "fixtures", "async", "plain"}
    assert "not deterministic" not in output


def test_a_hypothesis_test_fails_if_no_example_runs_its_world(session: Session) -> None:
    body = """
shared = worlds(schedules=1)

@few
@given(shared)
def test_runs(world): assert world.run(lambda: False) is False

@few
@given(shared)
def test_never(world): pass

@few
@given(shared, worlds())
def test_second(one, other): one.run_all([nap()])

@few
@given(shared, st.booleans())
def test_some(world, wants):
    if wants: world.run(nap())

@few
@given(world=shared)
@example(world=World(simulate(lambda: False).token))
def test_example(world): assert world.run(lambda: False) is False
"""
    failed, output = outcome_of(session, body)
    assert failed == {"never", "second"}
    assert re.search(r"never runs the world of worlds\(\) at test_it.py:\d+", output)


def test_a_hypothesis_test_fails_if_no_example_can_have_its_faults(session: Session) -> None:
    body = """
from effactor.faults import Faults

shared = worlds(schedules=1, faults=Faults(external=True))

def stubbed(sim):
    sim.answer(broken, 1)
    sim.run(free_call(broken).exit())

@few
@given(shared, st.booleans())
def test_some(world, calls): world.run(stubbed if calls else nap())

@few
@given(shared)
def test_never(world): world.run(nap())

@few
@given(worlds(schedules=1))
def test_without_faults(world): world.run(nap())
"""
    failed, output = outcome_of(session, body)
    assert failed == {"never"}
    assert "none of the faults that the test asks for can happen in it (external)" in output


def test_an_answer_that_no_example_and_no_schedule_uses_is_in_the_summary(session: Session) -> None:
    body = """
def scenario(sim, function, calls):
    sim.answer(function, 1)
    if calls: sim.run(free_call(function))

@few
@given(worlds(schedules=2), st.booleans())
def test_some(world, calls): world.run(lambda sim: scenario(sim, min, calls))

@few
@given(worlds(schedules=2))
def test_none(world): world.run(lambda sim: scenario(sim, max, False))

def test_used(sim): scenario(sim, abs, True)
def test_unused(sim): scenario(sim, len, False)
"""
    failed, output = outcome_of(session, body)
    assert not failed
    assert re.findall(r"::test_(\w+): no run has used", output) == ["none", "unused"]


def test_the_summary_names_each_class_whose_mark_has_skipped_a_test(session: Session) -> None:
    body = """
@pytest.mark.explore
class TestMixed:
    async def test_async(self): pass
    def test_plain(self): pass
    def test_other(self): pass

@pytest.mark.explore
class TestSimulated:
    async def test_async(self): pass
    def test_sim(self, sim): pass
    @pytest.mark.explore
    def test_marked(self): pass

def test_outside(): pass
"""
    failed, output = outcome_of(session, body)
    assert not failed
    assert re.findall(r"(\S+): the plain def tests", output) == ["test_it.py::TestMixed"]


def test_a_world_raises_the_failure_of_a_later_schedule(session: Session) -> None:
    body = """
@few
@given(worlds(schedules=3))
def test_later(world):
    runs = []
    def scenario(sim):
        runs.append(1)
        if len(runs) > 1: broken()
    world.run(scenario)
"""
    failed, _ = outcome_of(session, body)
    assert failed == {"later"}


def test_a_verdict_of_a_shared_fixture_may_be_read_by_a_later_test(session: Session) -> None:
    body = """
@pytest.fixture(scope="module")
def verdicts():
    explore(broken).ok
    return [explore(broken), explore(broken)]

@pytest.mark.parametrize("index", [0, 1])
def test_shared(verdicts, index): assert not verdicts[index]

@pytest.fixture
def verdict(): return explore(broken)

def test_own(verdict): pass
"""
    failed, output = outcome_of(session, body)
    assert failed == {"own"}
    assert "test_shared[0]: .ok is False" in output


def test_a_marked_plain_test_that_simulates_fails_and_does_not_hang(session: Session) -> None:
    body = """
@pytest.mark.explore
def test_nested(): assert explore(nap())
"""
    failed, output = outcome_of(session, body)
    assert failed == {"nested"}
    assert "remove @pytest.mark.explore from a test that" in output
