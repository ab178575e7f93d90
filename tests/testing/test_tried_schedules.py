"""pytest's summary says in one line how many schedules the simulated tests that pass have tried."""

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from plugin_sessions import Session

ONE_ORDER = """
def test_alone(sim):
    pass
"""
MANY_ORDERS = """
def test_crowd(sim):
    lose(sim, 4)
"""
FAILING = """
def test_lost(sim):
    assert lose(sim) == 2
"""
FIVE = "--effactor-schedules=5"


def counts_in(result: pytest.RunResult) -> list[str]:
    return [line.strip("- ") for line in result.outlines if "simulated test" in line]


@pytest.mark.parametrize("options", [(), ("-q",)])
def test_a_passing_test_says_how_many_schedules_it_has_tried(
    session: Session, options: tuple[str, ...]
) -> None:
    result = session(MANY_ORDERS, FIVE, *options)
    assert counts_in(result) == ["effactor: 1 simulated test passed in 5 schedules"]
    result.stdout.no_fnmatch_line("*= effactor =*")  # that section has the warnings


def test_a_complete_search_says_so(session: Session) -> None:
    expected = "effactor: 1 simulated test passed in 1 schedule (all schedules tried)"
    assert counts_in(session(ONE_ORDER)) == [expected]


@pytest.mark.parametrize("options", [(), pytest.param(("-n2",), marks=pytest.mark.process)])
def test_a_suite_gets_one_line_for_its_passing_tests(
    session: Session, options: tuple[str, ...]
) -> None:
    result = session(ONE_ORDER + MANY_ORDERS + FAILING, FIVE, *options)
    assert counts_in(result) == ["effactor: 2 simulated tests passed in 6 schedules (1 to 5 each)"]
    result.stdout.no_fnmatch_line("*test_crowd*")


@pytest.mark.thorough
def test_a_verbose_session_has_the_count_of_each_test(session: Session) -> None:
    result = session(MANY_ORDERS + ONE_ORDER, FIVE, "-v")
    lines = [
        "test_it.py::test_alone: 1 schedule (all schedules tried)",
        "test_it.py::test_crowd: 5 schedules",
    ]
    result.stdout.fnmatch_lines(lines, consecutive=True)


@pytest.mark.thorough
def test_a_test_that_fails_after_its_search_is_not_counted(session: Session) -> None:
    hook = """
import pytest

@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    yield
    raise AssertionError
"""
    session(hook, name="conftest")
    result = session(ONE_ORDER)
    result.assert_outcomes(failed=1)
    assert counts_in(result) == []


def test_a_schedule_that_the_search_repeats_counts_once(session: Session) -> None:
    few_orders = """
import asyncio

@pytest.mark.explore(strategy="random", schedules=100)
async def test_two_timers():
    await asyncio.gather(asyncio.sleep(1), asyncio.sleep(1))
"""
    [line] = counts_in(session(few_orders))
    tried = line.removeprefix("effactor: 1 simulated test passed in ").split()[0]
    assert 1 < int(tried) < 100


def test_tests_with_the_same_count_name_it_once(session: Session) -> None:
    result = session(MANY_ORDERS + MANY_ORDERS.replace("crowd", "other_crowd"), FIVE)
    assert counts_in(result) == ["effactor: 2 simulated tests passed in 10 schedules (5 each)"]


@pytest.mark.parametrize(("body", "schedules"), [("lose(sim, 4)", 6), ("None", 4)])
def test_a_test_with_hypothesis_counts_the_schedules_of_all_its_runs(
    session: Session, body: str, schedules: int
) -> None:
    with_worlds = f"""
from effactor.testing import World, worlds
from hypothesis import example, given, settings

@settings(max_examples=1, database=None, derandomize=True)
@given(world=worlds(schedules=3))
@example(world=World())
def test_data(world):
    world.run(lambda sim: {body})
    world.run(lambda sim: {body})
"""
    [line] = counts_in(session(with_worlds))
    assert line == f"effactor: 1 simulated test passed in {schedules} schedules"


def test_a_session_without_simulated_tests_gets_no_line(session: Session) -> None:
    assert counts_in(session("def test_plain(): pass")) == []


def test_a_very_quiet_session_gets_no_line(session: Session) -> None:
    assert counts_in(session(ONE_ORDER, "-qq")) == []
