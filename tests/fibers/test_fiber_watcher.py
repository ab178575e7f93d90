"""A fiber tells its watcher where it is, so that warnings can name the user's line."""

import asyncio
import inspect
from typing import Any

import pytest

from effactor import Actor, Do, free_ask, free_call, program, pure, run_free
from effactor.interpreters import Simulation, dry_run, simulate
from effactor_interpreters.fibers.diagnosis.fiber_watcher import (
    FiberWatcher,
    open_watchers,
    running_fibers,
)
from effactor_interpreters.fibers.diagnosis.source_lines import line_of_operation


@program
def inner() -> Do[int]:
    return (yield from pure(1))


@program
def knows_its_line() -> Do[bool]:
    """Let a helper and another fiber end, and then ask for the line of an operation."""
    yield from inner()
    run_free(inner())
    frame = inspect.currentframe()
    assert frame is not None
    line = yield from free_call(line_of_operation)
    return line == f"test_fiber_watcher.py:{frame.f_lineno - 1}"


class Asked(Actor[str]):
    def on_receive(self, message: str) -> Any:
        return knows_its_line()


def test_an_operation_has_the_line_of_its_do_block() -> None:
    def scenario(sim: Simulation) -> Any:
        return sim.run_all([knows_its_line(), free_ask(sim.spawn(Asked), "line")])

    assert simulate(scenario).value == [True, True]


def test_an_operation_has_its_line_after_a_step_has_waited_and_raised() -> None:
    async def refuse() -> None:
        await asyncio.sleep(1)
        raise KeyError

    @program
    def recovers() -> Do[bool]:
        with pytest.raises(KeyError):
            yield from free_call(refuse)
        frame = inspect.currentframe()
        assert frame is not None
        line = yield from free_call(line_of_operation)
        return line == f"test_fiber_watcher.py:{frame.f_lineno - 1}"

    assert simulate(recovers()).value


def test_a_watcher_forgets_a_fiber_that_has_raised() -> None:
    with FiberWatcher():
        with pytest.raises(ZeroDivisionError):
            run_free(inner().map(lambda number: number / 0))
        assert running_fibers() == {}


def test_live_fibers_do_not_look_for_a_watcher_after_a_test_has_ended() -> None:
    dry_run(inner())
    simulate(inner())
    assert open_watchers == []
