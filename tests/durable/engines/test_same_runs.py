"""One service drives runs in memory and durable runs, and gets the same answers."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import pytest
from durable.every_engine import ENGINES, on_engines
from lives import Engine
from rides import (
    WORKFLOWS,
    NoDriver,
    book,
    dispatcher,
    first_of_two,
    metered_ride,
    paid_ride,
    refused_ride,
    ride,
    shuttle,
    stop,
    tour,
)
from waiting import until

from effactor import ActorSystem, Do, Effect, Runs, handle, perform, program, pure
from effactor.errors import RunCancelled

everywhere = on_engines("run_free", "simulated-run_free", *ENGINES)


@dataclass(frozen=True)
class Fare(Effect[int]):
    miles: int


@program
def priced(miles: int) -> Do[int, Any, Fare]:
    return (yield from perform(Fare(miles)))


production = handle(Fare)(lambda fare: pure(3 * fare.miles))


@asynccontextmanager
async def open_runs(engine: Engine, **options: Any) -> AsyncGenerator[Runs]:
    if engine.where is None:
        async with ActorSystem() as system:
            yield system.runs
    else:
        async with engine.process(*WORKFLOWS, priced, **options) as durable:
            yield durable


async def signal_once_started(runs: Runs, run: str, name: str, value: object = None) -> None:
    """Signal a run that another run is about to start."""

    async def is_accepted() -> bool:
        try:
            await runs.signal(run, name, value)
        except LookupError:
            return False
        return True

    await until(is_accepted)


@everywhere
async def test_a_signal_reaches_only_the_run_that_it_names(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        with pytest.raises(LookupError, match="no run with the id 'r3'"):
            await stop(runs, "r3", "too early")
        for run in "r1", "r2", "r3":
            await book(runs, run, f"rider of {run}")
        for run in "r2", "r3", "r1":
            await stop(runs, run, f"end of {run}")
        for run in "r1", "r2", "r3":
            assert await runs.result(run) == [f"rider of {run}", f"end of {run}"]
        with pytest.raises(LookupError, match="the run 'r1' has ended, and receives no signal"):
            await stop(runs, "r1", "too late")
        for verb in runs.cancel, runs.result:
            with pytest.raises(LookupError, match="no run with the id 'r4'"):
                await verb("r4")


@everywhere
async def test_an_id_stands_for_one_call(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        await book(runs, "r", "ada")
        await runs.start(ride(rider="ada", stops=1), id="r")
        await stop(runs, "r", "park")
        assert await runs.run(ride("ada"), id="r") == ["ada", "park"]
        with pytest.raises(ValueError, match="'r' belongs to ride with other arguments"):
            await book(runs, "r", "eve")
        with pytest.raises(ValueError, match="run: the id 'r' belongs to ride, not to shuttle"):
            await runs.run(shuttle(), id="r")


@everywhere
async def test_a_key_stands_for_one_signal_also_after_the_end(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        await runs.start(ride("ada", 2), id="r")
        await stop(runs, "r", "park", event="e1")
        await stop(runs, "r", "park", event="e1")
        with pytest.raises(ValueError, match="'e1' with a signal of another name"):
            await runs.signal("r", "paid", key="e1")
        await stop(runs, "r", "zoo", event="e2")
        assert await runs.result("r") == ["ada", "park", "zoo"]
        await stop(runs, "r", "zoo", event="e2")
        with pytest.raises(LookupError, match="has ended"):
            await stop(runs, "r", "pier", event="e3")


@everywhere
async def test_a_signal_that_was_set_aside_frees_its_key(engine: Engine) -> None:
    async with open_runs(engine) as runs:

        async def is_free(key: str) -> bool:
            try:
                await runs.signal("r", "unread", key=key)
            except ValueError:
                return False
            return True

        await runs.start(metered_ride(), id="r")
        await runs.signal("r", "paid", "before its wait", key="early")
        await runs.signal("r", "paid", 2, key="kept")
        await stop(runs, "r", 1)
        await until(lambda: is_free("early"))
        await stop(runs, "r", "during its wait", event="late")
        await until(lambda: is_free("late"))
        assert not await is_free("kept")
        await stop(runs, "r", 3)
        assert await runs.result("r") == [1, 2, 3]


@everywhere
async def test_each_reader_gets_the_failure(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        await runs.start(refused_ride(), id="r")
        await stop(runs, "r", None)
        for _ in range(2):
            with pytest.raises(NoDriver):
                await runs.result("r")
        assert not await runs.cancel("r")


@everywhere
async def test_a_cancelled_run_raises_run_cancelled(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        await book(runs, "r1", "ada")
        await runs.start(paid_ride(), id="r2")
        assert await runs.cancel("r1")
        with pytest.raises(RunCancelled, match="'r1'"):
            await runs.result("r1")
        assert not await runs.cancel("r1")
        await stop(runs, "r2", "park")
        await runs.signal("r2", "paid")
        assert await runs.result("r2") == "park"


@everywhere
async def test_a_run_continues_when_its_caller_is_cancelled(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        caller = asyncio.create_task(runs.run(ride("ada", 2), id="r"))
        await signal_once_started(runs, "r", "stop", "park")
        caller.cancel()
        await asyncio.wait([caller])
        await stop(runs, "r", "zoo")
        assert await runs.result("r") == ["ada", "park", "zoo"]


@everywhere
async def test_the_oldest_signal_wins_a_race_and_signals_outlast_again(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        await runs.start(first_of_two(), id="race")
        for name, value in ("paid", 1), ("stop", 2), ("go", 3):
            await runs.signal("race", name, value)
        assert await runs.result("race") == [1, 2]
        await runs.start(shuttle(), id="shuttle")
        await stop(runs, "shuttle", "there")
        await stop(runs, "shuttle", "back")
        assert await runs.result("shuttle") == ("there", "back")


@everywhere
async def test_a_child_has_its_own_id_and_its_own_signals(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        await runs.start(tour("leg"), id="tour")
        await stop(runs, "tour", "for the parent")
        await signal_once_started(runs, "leg", "stop", "for the child")
        assert await runs.result("tour") == [["leg", "for the child"], "for the parent"]
        assert await runs.result("leg") == ["leg", "for the child"]


@everywhere
async def test_a_child_is_cancelled_by_its_id_or_with_its_parent(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        for number in "12":
            await runs.start(tour(f"leg{number}"), id=f"tour{number}")
            await signal_once_started(runs, f"leg{number}", "unread")
        await runs.cancel("leg1")
        await stop(runs, "tour1", "home")
        assert await runs.result("tour1") == ["the run 'leg1' was cancelled", "home"]
        await runs.cancel("tour2")
        for run in "tour2", "leg2":
            with pytest.raises(RunCancelled, match=run):
                await runs.result(run)


@everywhere
async def test_a_run_of_free_start_is_reached_by_its_id(engine: Engine) -> None:
    async with open_runs(engine) as runs:
        assert await runs.run(dispatcher("r"), id="dispatcher") == "r"
        await book(runs, "r", "ada")
        await stop(runs, "r", "park")
        assert await runs.result("r") == ["ada", "park"]


@everywhere
async def test_the_same_line_starts_a_workflow_with_its_handlers(engine: Engine) -> None:
    async with open_runs(engine, handlers=production) as runs:
        await runs.start(production(priced(2)), id="r")
        assert await runs.run(production(priced(miles=2)), id="r") == 6
        assert await runs.run(priced(2), id="r") == 6
        with pytest.raises(ValueError, match="the id 'r' belongs to priced"):
            await runs.start(production(priced(3)), id="r")
