"""A decided race is a result, which a timeout does not take while the losers stop."""

from itertools import count

import pytest
from every_interpreter import in_every_interpreter, live, simulation

from effactor import Timeout, at_least, free_call, free_sleep, gather, program, pure, race
from effactor.coordination import Semaphore
from effactor.programs import first_success, never, scoped

WAYS = {
    "race": race,
    "first_success": first_success,
    "at_least": lambda *branches: at_least(1, *branches).map(lambda quorum: quorum.succeeded[0]),
}


def decided(way="race", *, stops_for=10):
    return WAYS[way](free_sleep(1).then(pure("job")), never().ensure(free_sleep(stops_for)))


@program
def within_five_seconds(shape):
    try:
        return (yield from SHAPES[shape]().timeout(5))
    except Timeout:
        return "Timeout"


SHAPES = {
    **{way: lambda way=way: decided(way) for way in WAYS},
    "in a timeout": lambda: decided().timeout(3),
    "beside another": lambda: gather([decided(), decided(stops_for=7)]),
    "before a wait": lambda: decided().then(never()),
    "beside a wait": lambda: gather([decided(), never()]),
}


@in_every_interpreter
def test_the_winner_of_a_race_survives_a_timeout_during_the_cleanup_of_the_loser(interpreter):
    for shape in [*WAYS, "in a timeout"]:
        assert interpreter(within_five_seconds(shape)) == "job", shape
    assert interpreter(within_five_seconds("beside another")) == ["job", "job"]


@in_every_interpreter
def test_the_timeout_expires_when_the_program_waits_for_anything_else(interpreter):
    for shape in ["before a wait", "beside a wait"]:
        assert interpreter(within_five_seconds(shape)) == "Timeout", shape


@pytest.mark.parametrize("order", [list, reversed])
@in_every_interpreter
def test_a_loser_gets_the_permit_of_a_branch_whose_next_step_is_late(interpreter, order):
    @program
    def workflow():
        lock = Semaphore(1)
        holder = lock.with_permit(decided(stops_for=7).then(gather([free_sleep(100_000)])))
        needing = race(free_sleep(2), never().ensure(lock.with_permit(pure(None))))
        yield from gather(order([holder.then(never()), needing]))

    with pytest.raises(Timeout):
        interpreter(workflow().timeout(5))


@in_every_interpreter
def test_a_loop_of_races_does_not_defer_its_timeout_for_ever(interpreter):
    ended = set()  # a replay adds the same numbers again

    @program
    def races_for_ever():
        for number in count():
            yield from race(gather([pure(None)]), never().ensure(free_sleep(2)))
            ended.add(number)

    with pytest.raises(Timeout):
        interpreter(races_for_ever().timeout(5))
    assert ended == {0, 1, 2}


@pytest.mark.parametrize("interpreter", [live, simulation])
def test_an_inner_timeout_releases_no_fork_that_an_earlier_outer_one_holds(interpreter):
    begun = []
    inner = decided().then(free_call(begun.append, "late").fork()).then(never())
    with pytest.raises(Timeout):
        interpreter(scoped(inner.timeout(5).attempt().then(never())).timeout(3))
    assert begun == []
