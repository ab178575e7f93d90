"""A simulated test sees the date of freezegun or time-machine, or fails and names the library."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from time import sleep, time
from typing import Any

import pytest

from effactor import free_now
from effactor.errors import EscapedEffect
from effactor.interpreters import Simulation, explore, simulate

pytestmark = pytest.mark.process

LEAP_DAY = datetime(2028, 2, 29, 12, tzinfo=UTC)


def travel(library: str, *, tick: bool = False) -> Any:
    if library == "freezegun":
        return __import__("freezegun").freeze_time(LEAP_DAY, tick=tick)
    return __import__("time_machine").travel(LEAP_DAY, tick=tick)


def readings(sim: Simulation) -> set[float]:
    return {time(), datetime.now(UTC).timestamp(), sim.run(free_now()).timestamp()}


each_library = pytest.mark.parametrize("library", ["freezegun", "time-machine"])


@each_library
def test_a_run_begins_at_the_date_around_it_and_its_time_passes(library: str) -> None:
    def scenario(sim: Simulation) -> set[float]:
        sleep(60)
        return readings(sim)

    with travel(library):
        assert simulate(scenario).value == {LEAP_DAY.timestamp() + 60}
        assert datetime.now(UTC) == LEAP_DAY
    assert simulate(lambda: datetime.now(UTC).year).value == 2000


@each_library
def test_all_runs_under_a_ticking_clock_begin_at_one_whole_second(library: str) -> None:
    seen: set[datetime] = set()
    with travel(library, tick=True):
        assert explore(lambda: seen.add(datetime.now(UTC)), 3).ok
    [began] = seen
    assert began.microsecond == 0
    assert timedelta(0) <= began - LEAP_DAY < timedelta(hours=1)


@each_library
@pytest.mark.parametrize(
    "move", [lambda _, clock: clock.move_to(LEAP_DAY), lambda library, _: travel(library).start()]
)
def test_a_run_cannot_move_the_date_around_it(library: str, move: Callable[..., object]) -> None:
    with travel(library) as clock:
        error = simulate(lambda: move(library, clock)).error
    assert isinstance(error, EscapedEffect)
    assert error.call == library


def test_time_machine_cannot_start_in_a_run_or_between_runs() -> None:
    error = simulate(lambda: travel("time-machine").start()).error
    assert isinstance(error, EscapedEffect)
    assert error.call == "time-machine"
    with pytest.raises(EscapedEffect, match="time-machine"):
        simulate(lambda: None, reset=lambda: travel("time-machine").start())


def test_freezegun_freezes_each_run_that_starts_it_and_the_code_after_them() -> None:
    def scenario(sim: Simulation) -> set[float]:
        with travel("freezegun"):
            return readings(sim)

    for _ in range(2):
        assert simulate(scenario).value == {LEAP_DAY.timestamp()}
        with travel("freezegun"):
            assert time() == LEAP_DAY.timestamp()
