"""Run one program live, in the simulator, in a dry run and durably."""

from collections.abc import Mapping
from typing import Any, Protocol

import pytest
from lives import life
from worlds import Live

from effactor import Program
from effactor.errors import RunStuck
from effactor.interpreters import dry_run, simulate
from effactor_interpreters.fibers.synchronous import answer_of


class Interpreter(Protocol):
    """Returns the result of a program, or raises its error. Only the dry run uses *answers*."""

    def __call__(
        self, program: Program[Any, Any], answers: Mapping[Any, Any] | None = None
    ) -> Any: ...


def live(program: Program[Any, Any], answers: object = None) -> Any:
    return Live().run(lambda system: system.run_free(program))


def simulation(program: Any, answers: object = None) -> Any:
    run = simulate(program)
    if run.error is not None:
        raise run.error
    return run.value


def dry(program: Program[Any, Any], answers: Mapping[Any, Any] | None = None) -> Any:
    outcome = dry_run(program, answers=answers).outcome
    assert outcome is not None
    return answer_of(outcome)


def durable(program: Program[Any, Any], answers: object = None) -> Any:
    async def scenario() -> Any:
        try:
            return await life(program)
        except RunStuck as stuck:
            # Not `fail`, which replays the program: some tests give it objects that work once.
            raise stuck if stuck.__cause__ is None else stuck.__cause__ from None

    return simulation(scenario)


in_every_interpreter = pytest.mark.parametrize("interpreter", [live, simulation, dry, durable])
