"""A condition, a result or an answer that a test states is used, or the test says so."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextvars import Context
from functools import partial
from typing import Any

import pytest
from provoked import warns_in_summary

from effactor import Do, fail, free_call, free_sleep, free_thread, program, pure, race
from effactor.errors import Violation
from effactor.interpreters import Simulation, dry_run, explore, replay, simulate
from effactor.programs import Died, FailedWith, Interrupted, Succeeded, free_wait_for_signal
from effactor.testing import crash_sweep, explore_races
from effactor.traces import Trace
from effactor_interpreters.current_test import collect_remarks

HERE = "test_stated_conditions.py:"


async def is_empty() -> bool:
    return False


async def no_items() -> AsyncIterator[bool]:
    yield False


@program
def nap() -> Do[None]:
    yield from free_sleep(1)


# ------------------------------------------------------------------------ conditions

CHECKS = ["always", "goal", "eventually", "sometimes"]
ALWAYS_TRUE: list[tuple[str, Callable[[], object]]] = [
    ("a coroutine", is_empty),
    ("an iterator", lambda: (n > 1 for n in [0])),
    ("an iterator", lambda: map(bool, [0])),
    ("an iterator", no_items),
    ("a pair of a bool and a str", lambda: (False, "sold twice")),
    ("a pair of a bool and a str", lambda: (True, "sold twice")),
    ("a function", lambda: lambda: False),
    ("a function", lambda: "a".isupper),
    ("a function", lambda: partial(bool, 0)),
]


def error_of(check: str, condition: Callable[[], object]) -> BaseException | None:
    def scenario(sim: Simulation) -> None:
        if check == "sometimes":
            sim.sometimes(condition(), "the case")
        else:
            getattr(sim, check)(condition)

    failure = explore(scenario, 1).failure
    return None if failure is None else failure.error


@pytest.mark.parametrize("check", CHECKS)
@pytest.mark.parametrize(("kind", "condition"), ALWAYS_TRUE)
def test_a_condition_that_cannot_be_false_is_refused(
    check: str, kind: str, condition: Callable[[], object]
) -> None:
    error = error_of(check, condition)
    assert isinstance(error, TypeError)
    assert f"the condition is {kind}, which is always true; " in str(error)
    assert check == "sometimes" or f"sim.{check} at {HERE}" in str(error)


@pytest.mark.parametrize(("kind", "condition"), ALWAYS_TRUE)
def test_a_sweep_refuses_a_check_that_cannot_be_false(
    kind: str, condition: Callable[[], object]
) -> None:
    async def check() -> object:
        return condition()

    verdict = crash_sweep(nap(), check)
    assert not verdict
    assert f"check ({HERE}" in str(verdict)
    assert f"the condition is {kind}" in str(verdict)


class Peekable:
    def __iter__(self) -> Peekable:
        return self

    def __next__(self) -> int:
        return 1

    def __bool__(self) -> bool:
        return True


@pytest.mark.parametrize("check", CHECKS)
@pytest.mark.parametrize("value", [1, "a", [0], ("a", "b"), (False, 1), (False,), Peekable(), int])
def test_a_condition_need_not_be_a_bool(check: str, value: object) -> None:
    assert error_of(check, lambda: value) is None


@pytest.mark.parametrize("check", CHECKS)
@pytest.mark.parametrize("value", [None, False, 0, ()])
def test_the_report_of_a_false_condition_mentions_only_none(check: str, value: object) -> None:
    error = error_of(check, lambda: value)
    assert isinstance(error, Violation)
    assert ("was None" in str(error)) == (value is None)


def test_the_report_blames_no_missing_return_if_the_condition_was_once_false() -> None:
    values = iter([False])
    error = error_of("eventually", lambda: next(values, None))
    assert isinstance(error, Violation)
    assert "was None" not in str(error)


def test_a_condition_may_be_none_before_it_becomes_true() -> None:
    def scenario(sim: Simulation) -> None:
        found: dict[str, int] = {}
        sim.eventually(lambda: found.get("seat"))
        sim.run(free_call(found.update, seat=1).then(nap()))

    assert explore(scenario, 2)


@pytest.mark.parametrize("outcome", [Succeeded(1), FailedWith(1), Died(KeyError()), Interrupted()])
def test_an_exit_refuses_bool(outcome: object) -> None:
    with pytest.raises(TypeError, match=r"write isinstance\(outcome, Succeeded\)"):
        bool(outcome)


# ------------------------------------------------------------------------ results


def test_a_run_is_true_unless_it_has_failed() -> None:
    failed = simulate(fail("no"))
    assert not failed
    assert not replay(fail("no"), failed.token)
    assert simulate(pure(0))


def test_a_dry_run_is_true_unless_it_has_failed() -> None:
    assert dry_run(pure(0))
    assert not dry_run(fail("no"))
    assert not dry_run(pure(0).map(lambda n: 1 / n))


def test_a_trace_without_an_outcome_is_true_if_it_has_records() -> None:
    assert simulate(nap()).trace
    assert not Trace(())


def false_with_sim(sim: Simulation) -> bool:
    return False


def false_in_a_thread() -> bool:
    return False


@pytest.mark.parametrize("scenario", [false_with_sim, false_in_a_thread, is_empty])
def test_a_search_and_its_replay_fail_if_the_scenario_returns_false(scenario: Any) -> None:
    failure = explore(scenario, 2).failure
    assert failure is not None
    assert f"{scenario.__name__} ({HERE}" in str(failure.error)
    assert "returned False" in str(replay(scenario, failure.token).error)


def test_an_order_in_which_the_scenario_returns_false_is_found_and_reduced() -> None:
    async def scenario() -> bool:
        ended: list[int] = []

        async def work(number: int) -> None:
            await asyncio.sleep(0.001)
            ended.append(number)

        await asyncio.gather(work(1), work(2))
        return ended == [1, 2]

    failure = explore(scenario, 20).failure
    assert failure is not None
    assert isinstance(failure.error, Violation)
    assert len(failure.deviations) == 1


def test_simulate_hands_false_to_its_caller_and_its_replay_has_the_same_digest() -> None:
    run = simulate(is_empty)
    assert run.ok
    assert run.value is False
    assert replay(is_empty, run.token).digest == run.digest


@pytest.mark.parametrize("scenario", [pure(False), lambda: 0, list, lambda: None])
def test_other_results_are_only_values(scenario: Any) -> None:
    assert explore(scenario, 2)


# ------------------------------------------------------------------------ answers


class Bank:
    def pay(self) -> str:
        return "paid"


def notify() -> None: ...


def test_the_class_of_an_exception_is_refused_as_an_answer() -> None:
    error = simulate(lambda sim: sim.answer(notify, TimeoutError)).error
    assert isinstance(error, TypeError)
    assert "write TimeoutError()" in str(error)
    with pytest.raises(TypeError, match=r"write TimeoutError\(\)"):
        dry_run(nap(), answers={notify: TimeoutError})


def test_another_class_is_called_as_an_answer() -> None:
    def scenario(sim: Simulation) -> object:
        sim.answer(notify, list)
        return sim.run(free_call(notify))

    assert simulate(scenario).value == []


def answer_for_another_bank(sim: Simulation) -> None:
    sim.answer(notify, None)
    sim.answer(Bank().pay, "declined")
    sim.run(free_thread(notify).then(free_call(Bank().pay)))


@pytest.mark.parametrize(
    "search",
    [
        lambda: explore(answer_for_another_bank, 3),
        lambda: explore_races(
            nap(), nap(), setup=answer_for_another_bank, observe=dict, schedules=3
        ),
    ],
    ids=["explore", "explore_races"],
)
def test_an_answer_that_no_run_has_used_is_a_warning(search: Callable[[], Any]) -> None:
    [warning] = search().warnings
    assert warning.startswith(f"no run has used the answer for Bank.pay of sim.answer at {HERE}")


def notifies_in_some_orders(sim: Simulation) -> bool | None:
    sim.answer(notify, None)
    first = sim.run(race(free_sleep(1).then(pure("a")), free_sleep(1).then(pure("b"))))
    if first == "b":
        sim.run(free_call(notify))
        return True
    return None


def test_an_answer_that_some_run_of_a_search_has_used_is_no_warning() -> None:
    assert explore(notifies_in_some_orders, 1, strategy="exhaustive").warnings
    assert not explore(notifies_in_some_orders, 50).warnings


def test_an_answer_that_some_run_of_a_test_has_used_is_no_warning() -> None:
    with collect_remarks() as remarks:
        values = {simulate(notifies_in_some_orders, seed).value for seed in range(12)}
    assert values == {None, True}
    assert not list(remarks.warnings)


def test_an_answer_that_a_later_answer_replaces_is_no_warning() -> None:
    def scenario(sim: Simulation) -> None:
        sim.answer(notify, 1)
        sim.answer(notify, 2)
        sim.run(free_call(notify))

    assert not explore(scenario, 1).warnings


def unused_in_a_dry_run() -> None:
    steps = free_call(notify).then(free_call(Bank().pay))
    dry_run(steps, answers={notify: None, Bank().pay: "declined"})


@pytest.mark.parametrize(
    "test",
    [unused_in_a_dry_run, lambda: simulate(answer_for_another_bank)],
    ids=["dry_run", "simulate"],
)
def test_the_unused_answer_of_one_run_is_a_warning_with_and_without_pytest(
    test: Callable[[], object],
) -> None:
    with collect_remarks() as remarks:
        test()
    [warning] = remarks.warnings
    assert "no run has used the answer for Bank.pay of " in warning
    assert HERE in warning
    with pytest.warns(RuntimeWarning) as caught:
        Context().run(test)
    assert [(str(each.message), each.filename) for each in caught] == [(warning, __file__)]


# ------------------------------------------------------------------------ signals of a sweep


@program
def approval() -> Do[None]:
    yield from free_wait_for_signal("submitted")
    yield from free_wait_for_signal("approved").timeout(60).exit()


@pytest.mark.search
@pytest.mark.parametrize("late_signals", [True, False])
@pytest.mark.parametrize("name", ["approved", "aproved"])
def test_a_signal_for_which_no_run_has_waited_is_a_warning(name: str, late_signals: bool) -> None:
    signals = {"submitted": 1, name: 1}
    verdict = crash_sweep(
        approval(), signals=signals, late_signals=late_signals, max_downtime=0, cancel=False
    )
    assert verdict
    if name == "approved":
        assert not verdict.warnings
    else:
        [warning] = verdict.warnings
        assert warning.startswith(f"no run has waited for 'aproved' of signals= at {HERE}")
        assert "waited for 'approved', 'submitted'" in warning


def test_the_warning_of_an_unused_answer_shows_no_arguments_of_its_function() -> None:
    with warns_in_summary("the answer for print of sim.answer"):
        assert simulate(lambda sim: sim.answer(partial(print, "a token"), None)).ok
