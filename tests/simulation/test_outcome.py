"""`SimulatedRun.outcome` is the exit that a dry run and `exit()` give for the same program."""

from typing import Any, Never

import pytest

from effactor import (
    Actor,
    Died,
    FailedWith,
    HandlerFailed,
    Program,
    Succeeded,
    fail,
    free_ask,
    free_spawn,
    free_tell,
    pure,
    run_free,
)
from effactor.interpreters import Simulation, dry_run, replay, simulate

BUG = ZeroDivisionError("a bug")


def raise_bug(_value: object) -> Never:
    raise BUG


class Buggy(Actor[str]):
    def on_receive(self, message: str) -> None:
        raise ValueError(message)


@pytest.mark.parametrize(
    ("program", "expected"),
    [
        pytest.param(fail(BUG), FailedWith(BUG), id="failure"),
        pytest.param(pure(1).map(raise_bug), Died(BUG), id="defect"),
        pytest.param(fail("no"), FailedWith("no"), id="failure that is no exception"),
        pytest.param(pure(1), Succeeded(1), id="result"),
        pytest.param(pure(False), Succeeded(False), id="false result"),
    ],
)
def test_each_interpreter_gives_the_same_outcome(
    program: Program[Any, Any], expected: object
) -> None:
    run = simulate(program)
    assert run.outcome == expected
    assert replay(program, run.token).outcome == expected
    assert dry_run(program).outcome == expected
    assert run_free(program.exit()) == expected


def test_the_outcome_keeps_the_failure_that_the_error_unwraps() -> None:
    run = simulate(free_ask(Buggy, "ten"))
    assert isinstance(run.outcome, FailedWith)
    assert isinstance(run.outcome.error, HandlerFailed)
    assert run.outcome.error.cause is run.error


def test_a_run_that_fails_after_its_program_has_returned_has_died() -> None:
    run = simulate(free_spawn(Buggy).bind(lambda buggy: free_tell(buggy, "ten")))
    assert run.error is not None
    assert run.outcome == Died(run.error)


def test_the_outcome_of_a_scenario_function_is_not_that_of_its_programs() -> None:
    def recovers(sim: Simulation) -> str:
        with pytest.raises(ZeroDivisionError):
            sim.run(fail(BUG))
        return "recovered"

    assert simulate(recovers).outcome == Succeeded("recovered")
    assert simulate(lambda sim: sim.run(fail(BUG))).outcome == Died(BUG)
