"""On SQL, a release leaves alone the runs that only a later release can read."""

# ruff: noqa: S608 - its own SQL

import asyncio
import json
from functools import partial
from importlib.metadata import version
from typing import Any, Final
from unittest.mock import patch

import pytest
from durable.every_engine import on_engines
from format_6 import starting_in_format_6
from lives import Engine, as_main, engine_of, outsider, process, simulated
from waiting import eventually

from effactor import Do, free_call, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck, RunTooNew
from effactor.programs import Again, free_progress, free_run_child
from effactor_interpreters.durable.records import formats
from effactor_interpreters.durable.records.events import Reaction, RunWait
from effactor_interpreters.durable.records.formats import FIRST_FORMAT, FORMAT, START_FORMAT
from effactor_interpreters.durable.records.programs import format_in_call
from effactor_interpreters.storage.records import record_from
from effactor_interpreters.storage.transactions import execute

NEXT: Final = FORMAT + 1
REASON: Final = f"has format {NEXT}, and effactor {version('effactor')} reads"
on_sql = on_engines("simulated", "sqlite", "postgres")
main = as_main(free_progress(1).then(free_wait_for_signal("go")))


async def sql(durable: Durable, statement: str) -> list[Any]:
    rows = await engine_of(durable).database.write(partial(execute, statement))
    return [tuple(row) for row in rows]


async def set_format(engine: Engine, number: int, more: str = "") -> None:
    async with engine.outsider() as durable:
        await sql(durable, f"UPDATE effactor_runs SET format = {number} {more}")


@on_sql
async def test_each_verb_but_signal_and_cancel_names_the_version(engine: Engine) -> None:
    await engine.suspend(main)
    await set_format(engine, NEXT)
    async with engine.process(main) as durable:
        verbs: list[Any] = [durable.status, durable.result, durable.history, durable.resume]
        verbs += [durable.fail, durable.terminate, lambda run: anext(durable.read_progress(run))]
        verbs += [lambda run: durable.run(main(), id=run)]
        for verb in verbs:
            with pytest.raises(RunTooNew, match=REASON):
                await verb(engine.id)
        unchecked = (await durable.check())[engine.id]
        assert REASON in unchecked.reason
        assert "is stuck" not in str(unchecked)
        await durable.signal(engine.id, "go", 7)
        await durable.start(main(), id="other")
        await durable.signal("other", "go", 8)
        assert await durable.result("other") == 8
        [listed] = await durable.runs("running")
        assert REASON in listed.reason
    await set_format(engine, FORMAT)
    assert await engine.finish(main) == 7


@on_sql
async def test_a_cancellation_waits_for_the_later_release(engine: Engine) -> None:
    async with engine.outsider(main) as durable:
        await durable.signal(engine.id, "other", start=main())
        await set_format(engine, NEXT)
        assert await durable.cancel(engine.id)
        assert await sql(durable, "SELECT state FROM effactor_runs") == [("running",)]
    await set_format(engine, FORMAT)
    async with engine.process(main) as durable:
        with pytest.raises(RunCancelled):
            await durable.result(engine.id)


@on_sql
async def test_no_worker_and_no_prune_changes_the_row_of_such_a_run(engine: Engine) -> None:
    await engine.suspend(main)
    for state, wake in ("running", 0), ("stuck", "NULL"), ("paused", 0), ("succeeded", "NULL"):
        await set_format(engine, NEXT, f", state = '{state}', wake = {wake}, refused_by = 'gone'")
        async with engine.outsider() as outsider:
            before = await sql(outsider, "SELECT * FROM effactor_runs")
            async with engine.process(main) as durable:
                assert await durable.prune(0) == 0
            assert await sql(outsider, "SELECT * FROM effactor_runs") == before


@on_sql
async def test_a_refused_run_waits_for_no_replica_that_cannot_read_it(engine: Engine) -> None:
    await engine.suspend(main)
    async with engine.process(as_main(free_call(abs, 1))) as durable:
        columns = "name, expires, latest_format"
        await sql(durable, f"INSERT INTO effactor_replicas ({columns}) VALUES ('old', 1e11, 1)")
        await durable.signal(engine.id, "go")
        with pytest.raises(RunStuck):
            await durable.result(engine.id)


@program
def rising(is_first: bool) -> Do[Any]:
    yield from free_wait_for_signal("first")
    yield from free_call(abs, 1)
    yield from free_wait_for_signal("second")
    yield from free_wait_for_signal("third")
    return Again(rising(is_first=False)) if is_first else None


@on_engines("simulated")  # in real time the run could leave memory, and this release not claim it
async def test_the_format_rises_with_the_first_new_record_until_again_deletes_it(
    engine: Engine,
) -> None:
    with patch.dict(formats._FORMATS_OF_KINDS, step=NEXT):
        async with engine.process(rising) as durable:

            async def state() -> object:
                [status] = await durable.runs()
                return status.waits, await sql(durable, "SELECT format FROM effactor_runs")

            await durable.start(rising(is_first=True), id=engine.id)
            for name, number in ("first", START_FORMAT), ("second", NEXT), ("third", NEXT):
                await eventually(state, ((f"signal {name!r}",), [(number,)]))
                await durable.signal(engine.id, name)
            await eventually(state, (("signal 'first'",), [(START_FORMAT,)]))


@on_sql
async def test_each_new_round_has_the_format_of_its_start(engine: Engine) -> None:
    async with engine.outsider(main) as durable:
        with patch.dict(formats._FORMATS_OF_KINDS, start=NEXT):
            await durable.signal(engine.id, "go", start=main())
        assert await sql(durable, "SELECT format FROM effactor_runs") == [(NEXT,)]
        await set_format(engine, NEXT, ", state = 'succeeded'")
        await durable.signal(engine.id, "go", start=main())
        assert (await durable.status(engine.id)).state == "running"


@program
def goes_on() -> Do[Any]:
    match (yield from free_wait_for_signal("go")):
        case "again":
            return Again(goes_on())
        case "child":
            return (yield from free_run_child(main(), id="child"))
    return None


async def formats_of(durable: Durable, run: str) -> tuple[int, int]:
    """Return the format of a run's row, and that of its start event."""
    joined = "effactor_runs JOIN effactor_events ON run = id AND n = 0"
    [(of_row, body)] = await sql(durable, f"SELECT format, body FROM {joined} WHERE id = '{run}'")
    return of_row, format_in_call(body)


@pytest.mark.parametrize("way", ["again", "child", "next round", "later round"])
@simulated
async def test_a_run_keeps_format_6_until_something_new_begins(way: str) -> None:
    async with outsider(goes_on) as durable:
        with starting_in_format_6():
            await durable.signal("r", "unread", start=goes_on())
    async with process(goes_on, main) as durable:
        await asyncio.sleep(1)
        assert await formats_of(durable, "r") == (FIRST_FORMAT, FIRST_FORMAT)
        if way == "later round":
            await durable.cancel("r")
            await durable.signal("r", "unread", start=goes_on())
        else:
            await durable.signal("r", "go", way)
        await asyncio.sleep(1)
        newest = "child" if way == "child" else "r"
        assert await formats_of(durable, newest) == (START_FORMAT, START_FORMAT)


@program
def parent() -> Do[Any]:
    return (yield from free_run_child(main(), id="child"))


@on_sql
async def test_the_wait_for_a_child_is_recognized_whatever_its_text_is(engine: Engine) -> None:
    async with engine.process(parent, main) as durable:
        await durable.start(parent(), id=engine.id)
        await engine.waits(durable, "child run 'child'")
    async with engine.outsider() as durable:
        await sql(durable, "UPDATE effactor_events SET waits = replace(waits, 'child run', 'job')")
        assert (await durable.status(engine.id)).waits == ("job 'child', which has no worker",)


@on_sql
async def test_a_repair_that_stores_a_new_record_raises_the_format(engine: Engine) -> None:
    broken = as_main(free_call(int, "no number"))
    async with engine.process(broken) as durable:
        with pytest.raises(RunStuck):
            await durable.run(broken(), id=engine.id)
    async with engine.outsider() as durable:
        with patch.dict(formats._FORMATS_OF_KINDS, {"set aside": NEXT}):
            await durable.resume(engine.id)
        assert await sql(durable, "SELECT format FROM effactor_runs") == [(NEXT,)]


@on_sql
async def test_a_line_of_progress_may_have_a_later_field(engine: Engine) -> None:
    await engine.suspend(main)
    async with engine.outsider() as durable:
        await sql(durable, "UPDATE effactor_progress SET head = head || 'later\t'")
        assert (await anext(durable.read_progress(engine.id))).value == 1


@on_sql
async def test_a_call_may_have_a_later_part(engine: Engine) -> None:
    await engine.suspend(main)
    async with engine.outsider() as durable:
        longer = f"replace(body, ',{START_FORMAT}]', ',0,{START_FORMAT}]')"
        await sql(durable, f"UPDATE effactor_events SET body = {longer} WHERE n = 0")
        await durable.signal(engine.id, "go", 7)
    assert await engine.finish(main) == 7


def test_a_record_may_have_a_later_field_but_lack_no_required_one() -> None:
    wait = RunWait("0", "step", "pay")
    assert record_from(RunWait, [*wait, "later"]) == wait
    assert record_from(RunWait, wait._asdict() | {"later": 1}) == wait
    for damaged in ["0"], {"later": 1}, "abcd":
        with pytest.raises(ValueError, match="it is not a RunWait"):
            record_from(RunWait, damaged)
    assert Reaction.loads(json.dumps({"raises": 1, "later": 1})) == Reaction(raises=1)
