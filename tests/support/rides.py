"""Workflows and service functions that know only `Runs`, for the tests of runs with ids."""

from typing import Any, Final

from effactor import (
    Do,
    Runs,
    fail,
    free_call,
    free_run_child,
    free_start,
    free_thread,
    free_wait_for_signal,
    program,
    race,
    recurs,
)
from effactor.errors import RunCancelled
from effactor.programs import Again, free_progress, step_attempt, step_progress


class NoDriver(Exception):
    pass


@program
def ride(rider: str, stops: int = 1) -> Do[list[object]]:
    """Return the rider, and the values of *stops* signals called "stop"."""
    seen: list[object] = [rider]
    for _ in range(stops):
        place = yield from free_wait_for_signal("stop")
        seen.append(place)
        yield from free_progress(seen)
    return seen


@program
def metered_ride() -> Do[list[int]]:
    """Return the values of two signals called "stop" that are numbers, and the "paid" between."""
    first = yield from free_wait_for_signal("stop", int)
    paid = yield from free_wait_for_signal("paid", int)
    return [first, paid, (yield from free_wait_for_signal("stop", int))]


@program
def refused_ride() -> Do[None, NoDriver]:
    yield from free_wait_for_signal("stop")
    yield from free_progress("no driver")
    yield from fail(NoDriver())


@program
def paid_ride() -> Do[object]:
    """However this ends, its cleanup waits for the signal "paid"."""
    return (yield from free_wait_for_signal("stop").ensure(free_wait_for_signal("paid")))


@program
def first_of_two() -> Do[list[object]]:
    """After the signal "go", race for "stop" and "paid" twice."""
    yield from free_wait_for_signal("go")
    either = race(free_wait_for_signal("stop", int), free_wait_for_signal("paid"))
    first = yield from either
    second = yield from either
    return [first, second]


@program
def shuttle(seen: tuple[object, ...] = ()) -> Do[tuple[object, ...] | Again]:
    seen += ((yield from free_wait_for_signal("stop")),)
    yield from free_progress(seen)
    return seen if len(seen) == 2 else Again(shuttle(seen))


@program
def tour(leg: str | None) -> Do[list[object]]:
    """Run a ride as a child with the id *leg*, and then wait for a signal of the same name."""
    first: object
    try:
        first = yield from free_run_child(ride("leg"), id=leg)
    except (RunCancelled, ValueError) as error:
        first = str(error)
    return [first, (yield from free_wait_for_signal("stop"))]


@program
def dispatcher(run: str) -> Do[str]:
    try:
        return (yield from free_start(ride("ada"), id=run))
    except ValueError as error:
        return str(error)


def drive(miles: int) -> None:
    """Report each mile. The first attempt breaks down after its last one."""
    for mile in range(miles):
        step_progress({"mile": mile, "attempt": step_attempt()})
    if step_attempt() == 1:
        raise NoDriver


async def park() -> None:
    step_progress("parking")
    step_progress(None)


@program
def tracked_ride(miles: int) -> Do[object, Any]:
    """Report progress from the body, from a repeated thread and from a coroutine."""
    yield from free_progress("booked")
    yield from free_thread(drive, miles).retry(recurs(1), on=NoDriver)
    place = yield from free_wait_for_signal("stop").timeout(3600)
    yield from free_call(park)
    yield from free_call(park)
    return place


WORKFLOWS: Final[tuple[Any, ...]] = (
    ride,
    metered_ride,
    refused_ride,
    paid_ride,
    first_of_two,
    shuttle,
    tour,
    dispatcher,
    tracked_ride,
)


async def book(runs: Runs, run: str, rider: str) -> None:
    await runs.start(ride(rider), id=run)


async def stop(runs: Runs, run: str, place: object, event: str | None = None) -> None:
    await runs.signal(run, "stop", place, key=event)
