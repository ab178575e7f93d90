"""Keys of signals, unread signals and lists of runs: one suite for all engines."""

import asyncio
from datetime import timedelta
from typing import Any

import pytest
from durable.every_engine import on_every_engine
from lives import BusyError, Engine, ticking
from waiting import until

from effactor import Do, free_call, free_wait_for_signal, program
from effactor.errors import RunCancelled, RunStuck
from effactor.programs import Again, free_progress
from effactor_interpreters.runtime.system.run_status import LISTED_UNREAD

BROKEN: list[bool] = []


@program
def waiting() -> Do[Any]:
    return (yield from free_wait_for_signal("go"))


@on_every_engine
async def test_the_status_lists_the_signals_that_nobody_has_read(engine: Engine) -> None:
    async with engine.outsider(waiting) as web:
        await web.start(waiting(), id="r")
        await web.signal("r", "og")
        assert (await web.status("r")).unread_signals == ("og",)  # no process has seen it

        async def is_waiting() -> bool:
            return bool((await web.status("r")).waits)

        async with engine.process(waiting):
            await until(is_waiting)
            assert (await web.status("r")).unread_signals == ("og",)  # it is in the journal
            await web.signal("r", "go")
            await ticking(web.result("r"))
        assert (await web.status("r")).unread_signals == ("og",)


@on_every_engine
async def test_a_terminated_run_still_lists_its_unread_signals(engine: Engine) -> None:
    async with engine.outsider(waiting) as web:
        await web.start(waiting(), id="r")
        await web.signal("r", "in the journal")

        async def is_waiting() -> bool:
            return bool((await web.status("r")).waits)

        async with engine.process(waiting):
            await until(is_waiting)
        await web.signal("r", "in the inbox")
        await web.signal("r", "in the inbox")  # a name is listed once
        assert await web.terminate("r")

        assert (await web.status("r")).unread_signals == ("in the journal", "in the inbox")


@on_every_engine
async def test_a_status_lists_only_the_first_names_of_many_unread_signals(engine: Engine) -> None:
    names = [f"signal {number}" for number in range(LISTED_UNREAD + 1)]
    async with engine.outsider(waiting) as web:
        await web.start(waiting(), id="r")
        for name in names:
            await web.signal("r", name)

        assert (await web.status("r")).unread_signals == tuple(names[:-1])


def book() -> None:
    if BROKEN:
        raise BusyError


@program
def two_outcomes(first: object = None) -> Do[Any]:
    if first is None:
        yield from free_progress("begun")
        return Again(two_outcomes((yield from free_wait_for_signal("outcome"))))
    yield from free_wait_for_signal("book")
    yield from free_call(book)
    return [first, (yield from free_wait_for_signal("outcome"))]


@pytest.mark.search
@on_every_engine
async def test_a_signal_counts_once_for_its_key_also_after_again_resume_and_the_end(
    engine: Engine,
) -> None:
    BROKEN[:] = [True]
    async with engine.process(two_outcomes) as durable:

        async def send_the_first() -> None:
            await durable.signal(engine.id, "outcome", "declined", key="a")

        await durable.start(two_outcomes(), id=engine.id)
        await send_the_first()
        await send_the_first()
        await engine.waits(durable, "signal 'book'")
        await send_the_first()
        await durable.signal(engine.id, "book")
        with pytest.raises(RunStuck):
            await ticking(durable.result(engine.id))
        BROKEN.clear()
        await durable.resume(engine.id)
        await send_the_first()
        await durable.signal(engine.id, "outcome", "paid", key="b")
        assert await ticking(durable.result(engine.id)) == ["declined", "paid"]
        await send_the_first()
        with pytest.raises(LookupError, match="has ended"):
            await durable.signal(engine.id, "outcome", "late", key="c")
        status = await durable.status(engine.id)
    assert status.unread_signals == ()
    assert status.progress == "begun"


@pytest.mark.search
@on_every_engine
async def test_runs_are_filtered_and_listed_in_pages(engine: Engine) -> None:
    async def ids(*state: Any, **filters: Any) -> list[str]:
        return [status.id for status in await durable.runs(*state, **filters)]

    async def is_listed() -> bool:
        return await ids("cancelled") == ["a/2"] and len(await ids("running")) == 3

    async with engine.process(waiting, two_outcomes) as durable:
        await durable.start(two_outcomes(), id=engine.id)
        await asyncio.sleep(0.01)  # so that the others start later
        await durable.start(two_outcomes(), id="a/1")
        for run in "a/2", "a%'":
            await durable.start(waiting(), id=run)
        await durable.signal(engine.id, "outcome", "paid")  # its `Again` must not move it
        await engine.waits(durable, "signal 'book'")
        await durable.cancel("a/2")
        with pytest.raises(RunCancelled):
            await ticking(durable.result("a/2"))
        await until(is_listed)
        assert await ids(program=two_outcomes) == [engine.id, "a/1"]
        assert await ids("running", program="two_outcomes", prefix="a/") == ["a/1"]
        assert await ids(prefix="a%'") == ["a%'"]
        first, second = await durable.runs(limit=2)
        assert first.id == engine.id
        assert len(await ids(since=first.started + timedelta(seconds=0.005))) == 3
        assert await ids(after=first, limit=1) == [second.id]
        assert [first.id, second.id, *await ids(after=second)] == await ids()
