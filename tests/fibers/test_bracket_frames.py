"""A `bracket` has its own kind of frame, which each reader of frames must treat like `ensure`."""

from types import SimpleNamespace

import pytest

from effactor import Deadlock, bracket, free_sleep, gather, program, pure
from effactor.coordination import Semaphore
from effactor.interpreters import simulate
from effactor_interpreters.fibers.frames import RELEASE
from effactor_interpreters.testing.crash_sweep.outages import has_cleanup_around


def test_a_program_that_the_use_returns_and_nobody_runs_fails_a_simulation():
    @program
    def nap():
        yield from bracket(pure(1), lambda seconds: pure(seconds).map(free_sleep), pure)

    with pytest.raises(TypeError, match="write bind in place of map"):
        _ = simulate(nap()).value


def test_a_deadlock_names_the_holder_of_a_permit():
    first = Semaphore(1)
    second = Semaphore(1)

    def take_both(outer, inner):
        return outer.with_permit(free_sleep(1).then(inner.with_permit(pure(None))))

    error = simulate(gather([take_both(first, second), take_both(second, first)])).error
    assert isinstance(error, Deadlock)
    assert "(held by /sim/gather#1 (gather, 2 of 2))" in str(error)


def test_the_sweep_knows_that_an_error_in_the_use_leads_to_a_cleanup():
    fiber = SimpleNamespace(frames=(RELEASE, (pure, 1, 1), None), parent=None)
    assert has_cleanup_around(fiber)


@pytest.mark.parametrize(("nodes_before", "calls"), list(enumerate([1023] * 3 + [1022] * 5)))
def test_brackets_run_out_of_fuel_where_they_did_in_the_first_release(nodes_before, calls):
    """Otherwise a durable run that it has begun could replay its branches in another order."""
    log = []

    def call(_resource):
        log.append("call")
        return pure(None)

    @program
    def busy():
        for _ in range(nodes_before):
            yield from pure(None)
        for _ in range(600):
            yield from bracket(pure(1), call, call)

    _ = simulate(gather([busy(), pure("other").map(log.append)])).value
    assert log.index("other") == calls
