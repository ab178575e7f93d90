"""The table of workflows in each interpreter. Each time is that of a whole run."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, Final
from unittest.mock import AsyncMock

from benchmarks import with_dbos
from benchmarks.measuring import Effort, Row
from benchmarks.wide.features import FEATURES, Desk, child, make_lines, step, storing, workflow
from benchmarks.wide.timing import row
from effactor import ActorSystem, Succeeded
from effactor.durable import Durable
from effactor.interpreters import Simulation, dry_run, simulate
from effactor.traces import Trace

_SMALL: Final = 2
_dbos_step = with_dbos.DBOS.step()(step)
_dbos_lines = with_dbos.DBOS.step()(make_lines)


@with_dbos.DBOS.workflow()  # type: ignore[untyped-decorator]  # see `DBOS`
async def _dbos_workflow(feature: str, size: int) -> None:
    await FEATURES[feature].twin(_dbos_step, size)


@with_dbos.DBOS.workflow()  # type: ignore[untyped-decorator]  # see `DBOS`
async def _dbos_storing(size: int) -> int:
    return len(await _dbos_lines(size))


async def _each_feature(
    effort: Effort,
    section: str,
    large: int,
    ours: Callable[[str, int], Awaitable[object]],
    peer: str,
    theirs: Callable[[str, int], Awaitable[object]],
) -> list[Row]:
    return [
        await row(
            effort,
            section,
            f"{feature}, {size:,} in a run",
            partial(ours, feature, size),
            peer,
            partial(theirs, feature, size),
        )
        for feature in FEATURES
        for size in effort.size((_SMALL, large), tiny=(_SMALL,))
    ]


def _twin(feature: str, size: int) -> Awaitable[object]:
    return FEATURES[feature].twin(step, size)


async def live(effort: Effort, _folder: Path) -> list[Row]:
    async with ActorSystem() as system:
        await system.spawn(Desk, "desk")

        def ours(feature: str, size: int) -> Awaitable[object]:
            return system.run_free(workflow(feature, size))

        return await _each_feature(effort, "programs", 1000, ours, "asyncio", _twin)


async def simulated(effort: Effort, _folder: Path) -> list[Row]:
    """Compare one simulated order with a test on a new event loop. Each needs a free thread."""

    def ours(feature: str, size: int) -> None:
        def scenario(sim: Simulation) -> None:
            sim.spawn(Desk, "desk")
            sim.run(workflow(feature, size))

        _ = simulate(scenario).value  # raises if the run has failed

    async def test(feature: str, size: int) -> None:
        await _twin(feature, size)

    return await _each_feature(
        effort,
        "simulator",
        200,
        lambda feature, size: asyncio.to_thread(ours, feature, size),
        "asyncio.run",
        lambda feature, size: asyncio.to_thread(asyncio.run, test(feature, size)),
    )


def _trace(feature: str, size: int) -> Trace:
    answers = {int: 0} if feature == "an inbox" else {}
    trace = dry_run(workflow(feature, size), answers=answers)
    if trace.outcome != Succeeded(None):
        raise AssertionError(trace.outcome)
    return trace


async def dry(effort: Effort, _folder: Path) -> list[Row]:
    async def ours(feature: str, size: int) -> None:
        _trace(feature, size)

    def theirs(feature: str, size: int) -> Awaitable[object]:
        return FEATURES[feature].twin(AsyncMock(return_value=0), size)

    rows = await _each_feature(effort, "dry run", 200, ours, "AsyncMock", theirs)
    return rows + [each async for each in _pictures(effort)]


async def _pictures(effort: Effort) -> AsyncIterator[Row]:
    """Compare a dry run and its picture with a mock and its printed list of calls."""

    async def ours(draw: Callable[[Trace], str], size: int) -> None:
        draw(_trace("bracket", size))

    async def theirs(size: int) -> None:
        mock = AsyncMock(return_value=0)
        await FEATURES["bracket"].twin(mock, size)
        str(mock.mock_calls)

    for draw in (Trace.__str__, Trace.to_mermaid, Trace.to_json, Trace.to_html):
        for size in effort.size((_SMALL, 200), tiny=(_SMALL,)):
            what = f"bracket, {size:,} in a run, and {draw.__name__}"
            picture = partial(ours, draw, size)
            yield await row(effort, "dry run", what, picture, "AsyncMock", partial(theirs, size))


async def durable(effort: Effort, folder: Path) -> list[Row]:
    ids = map(str, count())
    async with (
        ActorSystem() as system,
        Durable(system, folder / "runs.db", [workflow, child, storing]) as runs,
    ):
        await system.spawn(Desk, "desk")

        def ours(feature: str, size: int) -> Awaitable[Any]:
            return runs.run(workflow(feature, size), id=next(ids))

        def store(size: int) -> Awaitable[Any]:
            return runs.run(storing(size), id=next(ids))

        with with_dbos.launched(folder / "dbos.db"):
            rows = await _each_feature(effort, "durable", 30, ours, "DBOS", _dbos_workflow)
            for size in effort.size((_SMALL, 1000), tiny=(_SMALL,)):
                what = f"a step returns {size:,} dataclasses"
                theirs = partial(_dbos_storing, size)
                rows.append(
                    await row(effort, "durable", what, partial(store, size), "DBOS", theirs)
                )
            return rows
