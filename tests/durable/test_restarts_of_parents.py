"""`restart` of runs that have children or permits."""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING, Any

import pytest
from every_engine import on_engines
from lives import BusyError, Engine, as_main, events_of, process, simulated
from waiting import until

from effactor import Do, free_call, free_run, free_signal, free_sleep, gather, program
from effactor.coordination import Limit

if TYPE_CHECKING:
    from effactor.interpreters import Durable

DONE: list[str] = []
BROKEN: set[str] = set()
DOOR = Limit("door", 1)


def work(name: str) -> str:
    if name in BROKEN:
        raise BusyError(name)
    DONE.append(name)
    return name


@program
def job(name: str, seconds: float = 0) -> Do[str]:
    yield from free_sleep(seconds)
    return (yield from free_call(work, name))


async def run_until_it_fails(durable: Durable, main: Any, broken: str) -> None:
    DONE.clear()
    BROKEN.add(broken)
    with pytest.raises(BusyError):
        await durable.run(main(), id="r")
    BROKEN.clear()


@pytest.mark.search
@on_engines("simulated", "temporal")
async def test_a_failed_child_begins_anew_and_its_siblings_that_succeeded_do_not(
    engine: Engine,
) -> None:
    main = as_main(gather([free_run(job("a")), free_run(job("b"), id="b")], concurrency=1))
    async with engine.process(main, job) as durable:
        await run_until_it_fails(durable, main, "b")
        await durable.restart("r")
        assert list(await durable.result("r")) == ["a", "b"]
        assert (await durable.status("b")).state == "failed"
    assert DONE == ["a", "b"]


@program
def job_after(name: str, earlier: str) -> Do[str]:
    yield from free_call(is_done, earlier)
    return (yield from job(name))


async def is_done(name: str) -> None:
    await until(lambda: name in DONE)


@pytest.mark.search
@on_engines("simulated", "temporal")
async def test_children_that_the_failure_has_cancelled_begin_anew_only_with_at(
    engine: Engine,
) -> None:
    main = as_main(gather([free_run(job_after("a", "b")), free_run(job("b", 0.1))]))
    async with engine.process(main, job, job_after) as durable:
        await run_until_it_fails(durable, main, "b")
        with pytest.raises(ValueError, match="has then performed `cancel the child run") as refusal:
            await durable.restart("r")
        [event] = re.findall(r"has failed at event (\d+)", str(refusal.value))
        await durable.restart("r", at=int(event))
        assert list(await durable.result("r")) == ["a", "b"]
    assert DONE == ["b", "a"]


@pytest.mark.search
@simulated
async def test_a_child_that_was_starting_at_the_failure_begins_anew_although_it_has_an_id() -> None:
    main = as_main(gather([free_call(work, "b"), free_run(job("a", 60), id="a")]))
    async with process(main, job) as durable:
        await run_until_it_fails(durable, main, "b")
        events = await events_of(durable)
        [failure] = [event.number for event in events if event.what == "call work('b')"]
        await durable.restart("r", at=failure)
        assert list(await durable.result("r")) == ["b", "a"]
    assert DONE == ["b", "a"]


@pytest.mark.search
@simulated
async def test_at_repeats_a_child_but_refuses_to_repeat_one_whose_id_is_taken() -> None:
    children = free_run(job("a"), id="a").then(free_run(job("b")))
    main = as_main(children.then(free_call(work, "c")))
    async with process(main, job) as durable:
        await run_until_it_fails(durable, main, "c")
        with pytest.raises(ValueError, match=r"at=1 would start the child 'a' .* choose at=2 "):
            await durable.restart("r", at=1)
        await durable.restart("r", at=2)
        assert await durable.result("r") == "c"
    assert DONE == ["a", "b", "b", "c"]


@program
def two_steps() -> Do[Any]:
    yield from free_call(work, "charge")
    yield from free_call(work, "ship")
    return (yield from free_signal("go"))


@pytest.mark.search
@on_engines("simulated", "postgres")
async def test_a_parent_waits_again_for_a_child_that_was_restarted(engine: Engine) -> None:
    main = as_main(free_run(two_steps(), id="child"))
    async with engine.process(main, two_steps) as durable:
        await run_until_it_fails(durable, main, "ship")
        await durable.restart("child")
        await durable.restart("r")
        await durable.signal("child", "go", "shipped")
        assert await durable.result("r") == "shipped"
    assert DONE == ["charge", "ship"]


@on_engines("temporal")
async def test_on_temporal_a_parent_is_restarted_only_after_the_end_of_its_restarted_child(
    engine: Engine,
) -> None:
    main = as_main(free_run(two_steps(), id="child"))
    async with engine.process(main, two_steps) as durable:
        await run_until_it_fails(durable, main, "ship")
        await durable.restart("child")
        with pytest.raises(ValueError, match="'child' of the run 'r' was restarted, and has not"):
            await durable.restart("r")
        await durable.signal("child", "go", "shipped")
        await durable.result("child")
        await durable.restart("r")
        assert await durable.result("r") == "shipped"
    assert DONE == ["charge", "ship"]


@pytest.mark.search
@simulated
async def test_a_parent_takes_the_result_of_a_child_that_has_since_succeeded() -> None:
    main = as_main(free_run(job("a"), id="child"))
    async with process(main, job) as durable:
        await run_until_it_fails(durable, main, "a")
        await durable.restart("child")
        await durable.result("child")
        await durable.restart("r")
        assert await durable.result("r") == "a"
    assert DONE == ["a"]


@pytest.mark.search
@simulated
async def test_the_second_exit_of_a_restarted_child_does_not_reach_its_parent() -> None:
    main = as_main(free_run(job("a"), id="child").exit().then(free_signal("go")))
    BROKEN.add("a")
    async with process(main, job) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(10)
        BROKEN.clear()
        changed = (await durable.status("r")).changed
        await durable.restart("child")
        assert await durable.result("child") == "a"
        await asyncio.sleep(10)
        assert (await durable.status("r")).changed == changed


@pytest.mark.search
@simulated
async def test_a_restarted_run_keeps_the_permit_that_it_had_and_waits_anew_for_another() -> None:
    second = DOOR.with_permit(job("b")).delayed(1)
    main = as_main(gather([DOOR.with_permit(job("a", 2)), second]))

    @program
    def holder() -> Do[Any]:
        return (yield from DOOR.with_permit(free_signal("go")))

    async with process(main, holder) as durable:
        await run_until_it_fails(durable, main, "a")
        await durable.start(holder(), id="holder")
        await asyncio.sleep(10)
        await durable.restart("r")
        await until(lambda: DONE)
        await asyncio.sleep(10)
        assert (await durable.status("r")).waits == ("permit of Limit 'door'",)
        await durable.signal("holder", "go")
        assert list(await durable.result("r")) == ["a", "b"]
