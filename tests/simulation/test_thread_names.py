"""Reports call a thread by its name, and nothing else depends on that name."""

import itertools
import re
import threading
import time
from collections.abc import Callable

import pytest

from effactor.interpreters import SimulationFailure, explore, replay, simulate


def race_of(next_name: Callable[[], str | None]) -> Callable[[], None]:
    """Return a scenario with two threads, which fails if the second thread runs first."""

    def scenario() -> None:
        log: list[int] = []

        def work(number: int) -> None:
            time.sleep(0)
            log.append(number)

        threads = [threading.Thread(target=work, args=(n,), name=next_name()) for n in (1, 2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert log == [1, 2]

    return scenario


def failure_of(scenario: Callable[[], None]) -> SimulationFailure:
    failure = explore(scenario).failure
    assert failure is not None
    return failure


def ever_new_names() -> Callable[[], str]:
    numbers = itertools.count()
    return lambda: f"worker-{next(numbers)}"


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("names", "first", "second"),
    [
        (("mailer", "printer"), "mailer#1", "printer#1"),
        ((None, None), "work#1", "work#2"),
        (("mailer", "mailer"), "mailer#1", "mailer#2"),
        (("work", None), "work#1", "work#2"),
        (("shard-7", "mail.sender"), "shard-7#1", "mail.sender#1"),
    ],
)
def test_a_report_calls_a_thread_by_its_name_or_else_by_its_function(
    names: tuple[str | None, ...], first: str, second: str
) -> None:
    report = failure_of(race_of(itertools.cycle(names).__next__)).explain()
    assert f"before the thread {first} began" in report
    assert f"the thread {second} began" in report


def test_a_report_of_a_deadlock_calls_a_thread_by_its_name() -> None:
    def scenario() -> None:
        thread = threading.Thread(target=threading.Event().wait, name="mailer")
        thread.start()
        thread.join()

    assert "the thread mailer#1 waits for" in failure_of(scenario).explain()


def test_an_uncaught_error_names_its_thread_but_not_in_the_digest() -> None:
    next_name = ever_new_names()

    def scenario() -> None:
        thread = threading.Thread(target=lambda: 1 / 0, name=next_name())
        thread.start()
        thread.join()

    run = simulate(scenario)
    assert run.error is not None
    assert "has ended the thread worker-0#1" in run.error.__notes__[0]
    assert simulate(scenario).digest == run.digest


@pytest.mark.thorough
def test_names_that_differ_in_each_run_change_neither_token_nor_digest() -> None:
    unnamed = race_of(lambda: None)
    named = race_of(ever_new_names())
    expected = failure_of(unnamed)
    failure = failure_of(named)
    assert isinstance(failure.error, AssertionError)
    assert failure.token == expected.token
    assert failure.deviations == expected.deviations
    assert replay(named, failure.token).digest == replay(unnamed, failure.token).digest


@pytest.mark.thorough
def test_a_report_has_one_name_for_a_thread_whose_name_differs_in_each_run() -> None:
    failure = failure_of(race_of(ever_new_names()))
    report = failure.explain()
    assert "write log from worker-" in report
    assert len(set(re.findall(r"worker-\d+", report + failure.html()))) == 2
