"""Child runs, independent runs, limits, cron and progress: one suite for all engines.

`test_limits_on_sql.py` and `test_restarts_of_parents.py` have what needs virtual time or the
tables.
"""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from durable.every_engine import also_under_run_free, on_every_engine
from lives import DAY, BusyError, Engine, let_fail, ticking, waits
from waiting import until

from effactor import (
    ActorSystem,
    Died,
    Do,
    FailedWith,
    Program,
    Succeeded,
    fail,
    free_call,
    free_now,
    free_run_child,
    free_sleep,
    free_start,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
)
from effactor.coordination import Limit
from effactor.errors import RunCancelled, RunStuck
from effactor.programs import Again, free_cron, free_progress

SEEN: list[str] = []
DOOR = Limit("door", 1)


def note(text: str) -> None:
    SEEN.append(text)


async def noted(text: str) -> None:
    await until(lambda: text in SEEN)


async def result_of(
    engine: Engine,
    main: Callable[[], Program[Any, Any]],
    *others: Any,
    has_stuck_child: bool = False,
) -> Any:
    """Run a program to its end, also under `run_free`."""
    SEEN.clear()
    if engine.where is None:
        async with ActorSystem() as system:
            return await system.run_free(main())
    async with engine.process(main, *others) as durable:
        if has_stuck_child:
            await durable.start(main(), id=engine.id)
            await until(lambda: durable.runs("stuck", prefix=engine.id))
            [child] = await durable.runs("stuck", prefix=engine.id)
            await durable.fail(child.id)
        return await ticking(let_fail(durable, main(), engine.id))


# ---------------------------------------------------------------- children


@program
def end_as(how: str) -> Do[str | Again, str]:
    if how == "again":
        return Again(end_as("well"))
    if how == "failure":
        return (yield from fail("no stock"))
    if how == "defect":
        raise BusyError(7)
    return how


@program
def four_children() -> Do[list[Any]]:
    ways = ["well", "again", "failure", "defect"]
    return list((yield from gather([free_run_child(end_as(how)).exit() for how in ways])))


@pytest.mark.search
@also_under_run_free
async def test_a_parent_gets_the_result_failure_or_defect_of_its_child(engine: Engine) -> None:
    *exits, defect = await result_of(engine, four_children, end_as, has_stuck_child=True)
    assert exits == [Succeeded("well"), Succeeded("well"), FailedWith("no stock")]
    assert isinstance(defect, Died)
    assert repr(defect.defect) == "BusyError(7)"


@program
def tidy() -> Do[None]:
    work = free_call(note, "begun").then(free_sleep(DAY))
    yield from work.ensure(free_sleep(0.05).then(free_call(note, "tidied")))


@program
def impatient() -> Do[None]:
    yield from race(free_run_child(tidy()), free_call(noted, "begun"))
    yield from free_call(note, "continued")


@pytest.mark.search
@also_under_run_free
async def test_an_interrupt_cancels_a_child_and_waits_for_its_finalizers(engine: Engine) -> None:
    await result_of(engine, impatient, tidy)
    assert SEEN == ["begun", "tidied", "continued"]


@program
def noting(text: str) -> Do[None]:
    yield from free_call(note, text)


@program
def starting() -> Do[list[str]]:
    ids = [
        (yield from free_start(noting("first"), id="once")),
        (yield from free_start(noting("first"), id="once")),
        (yield from free_start(noting("third"))),
        (yield from free_start(noting("fourth"))),
    ]
    yield from gather([free_call(noted, text) for text in ("first", "third", "fourth")])
    return ids


@pytest.mark.search
@also_under_run_free
async def test_an_independent_run_starts_once_for_each_id(engine: Engine) -> None:
    ids = await result_of(engine, starting, noting)
    assert ids[:2] == ["once", "once"]
    assert len(set(ids)) == 3
    assert sorted(SEEN) == ["first", "fourth", "third"]


@program
def approval() -> Do[Any]:
    yield from free_call(note, "asked")
    return (yield from free_wait_for_signal("go"))


@program
def parent(child: str) -> Do[Any]:
    yield from free_progress({"children": 1})
    return (yield from free_run_child(approval(), id=child))


@pytest.mark.search
@on_every_engine
async def test_a_child_starts_once_and_its_exit_reaches_a_later_process(engine: Engine) -> None:
    SEEN.clear()
    async with engine.process(parent, approval) as durable:
        await durable.start(parent("child"), id=engine.id)
        await waits(durable, engine.id, "child run 'child'")
        await waits(durable, "child", "signal 'go'")
        assert (await durable.status(engine.id)).progress == {"children": 1}
        with pytest.raises(ValueError, match="reserved for child runs, limits and inboxes"):
            await durable.signal(engine.id, "\texit\tchild")
    async with engine.process(parent, approval) as durable:
        await durable.signal("child", "go", "yes")
        assert await ticking(durable.result(engine.id)) == "yes"
    assert SEEN == ["asked"]


@on_every_engine
async def test_the_id_of_another_run_is_a_defect_of_free_run_child(engine: Engine) -> None:
    async with engine.process(parent, approval) as durable:
        await durable.start(approval(), id="taken")
        with pytest.raises(ValueError, match="free_run_child: a run with the id 'taken' exists"):
            await ticking(let_fail(durable, parent("taken"), engine.id))
        assert (await durable.status("taken")).state == "running"


@on_every_engine
async def test_a_parent_learns_that_an_operator_has_cancelled_its_child(engine: Engine) -> None:
    async with engine.process(parent, approval) as durable:
        await durable.start(parent("child"), id=engine.id)
        await waits(durable, "child", "signal 'go'")
        await durable.cancel("child")
        with pytest.raises(RunCancelled, match="the run 'child' was cancelled"):
            await ticking(durable.result(engine.id))
        assert (await durable.status(engine.id)).state == "failed"


@on_every_engine
async def test_a_child_that_is_not_among_the_programs_waits_for_a_deployment(
    engine: Engine,
) -> None:
    async with engine.process(parent) as durable:
        with pytest.raises(
            RunStuck, match=r"free_run_child: approval is not among the programs.*add it"
        ):
            await ticking(durable.run(parent("child"), id=engine.id))
    async with engine.process(parent, approval) as durable:
        await waits(durable, "child", "signal 'go'")
        await durable.signal("child", "go", "yes")
        assert await ticking(durable.result(engine.id)) == "yes"


# ---------------------------------------------------------------- limits


async def visit(name: str) -> None:
    """Stay until a second visitor has come, so that two are inside together."""
    SEEN.append(f"+{name}")
    await until(lambda: len(SEEN) >= 2)
    await asyncio.sleep(0.01)
    SEEN.append(f"-{name}")


@program
def visitor(name: str) -> Do[None]:
    yield from Limit("room", 2).with_permit(free_call(visit, name))


@program
def crowd() -> Do[None]:
    yield from gather([free_run_child(visitor(name)) for name in "abcdef"])


@pytest.mark.search
@also_under_run_free
async def test_as_many_runs_hold_a_permit_as_the_limit_has(engine: Engine) -> None:
    await result_of(engine, crowd, visitor)
    moves = [1 if seen.startswith("+") else -1 for seen in SEEN]
    assert len(moves) == 12
    assert max(sum(moves[:end]) for end in range(12)) == 2


@program
def paced() -> Do[list[float]]:
    begun = yield from free_now()
    times = yield from gather([Limit("api", 2, per=0.2).with_permit(free_now()) for _ in range(5)])
    return sorted((time - begun).total_seconds() for time in times)


@also_under_run_free
async def test_a_rate_delays_the_starts_beyond_its_size(engine: Engine) -> None:
    times = await result_of(engine, paced)
    assert times[2] > 0.199
    assert times[4] > 0.399


@program
def leaving_the_line() -> Do[str, Any]:
    waiting = DOOR.with_permit(free_call(note, "never")).timeout(0.05)
    yield from DOOR.with_permit(waiting.attempt())
    yield from DOOR.with_permit(fail("no stock")).attempt()
    return (yield from DOOR.with_permit(pure("inside")))


@also_under_run_free
async def test_an_interrupted_waiter_and_a_failed_holder_keep_no_permit(engine: Engine) -> None:
    assert await result_of(engine, leaving_the_line) == "inside"
    assert SEEN == []


@program
def growing() -> Do[str]:
    return (yield from DOOR.with_permit(Limit("door", 2).with_permit(pure("inside"))))


@program
def shrinking() -> Do[str, Any]:
    second = DOOR.with_permit(pure("inside")).timeout(0.05).lash(lambda _: pure("outside"))
    return (yield from Limit("door", 2).with_permit(second))


@also_under_run_free
async def test_the_latest_size_of_a_limit_wins_if_it_is_larger(engine: Engine) -> None:
    assert await result_of(engine, growing) == "inside"


@also_under_run_free
async def test_the_latest_size_of_a_limit_wins_if_it_is_smaller(engine: Engine) -> None:
    assert await result_of(engine, shrinking) == "outside"


def exporting(size: int) -> Any:
    @program
    def export() -> Do[None]:
        yield from Limit("exports", size).with_permit(free_wait_for_signal("done"))

    return export


@pytest.mark.search
@on_every_engine
async def test_a_deployment_that_raises_a_limit_serves_those_who_wait(engine: Engine) -> None:
    old = exporting(1)
    async with engine.process(old) as durable:
        await durable.start(old(), id="first")
        await waits(durable, "first", "signal 'done'")
        for run in ("second", "third"):
            await durable.start(old(), id=run)
            await waits(durable, run, "permit of Limit 'exports'")
    async with engine.process(exporting(3)) as durable:
        for run in ("second", "third"):
            await waits(durable, run, "signal 'done'")


@program
def holder(name: str) -> Do[None]:
    yield from DOOR.with_permit(free_call(note, name).then(free_wait_for_signal("go")))


@program
def passer(name: str) -> Do[None]:
    yield from DOOR.with_permit(free_call(note, name))


@pytest.mark.search
@on_every_engine
async def test_a_permit_and_its_line_survive_their_process(engine: Engine) -> None:
    SEEN.clear()
    async with engine.process(holder, passer) as durable:
        await durable.start(holder("first"), id="first")
        await waits(durable, "first", "signal 'go'")
        for name in ("z", "a"):
            await durable.start(passer(name), id=name)
            await waits(durable, name, "permit of Limit 'door'")
    async with engine.process(holder, passer) as durable:
        await durable.start(passer("m"), id="m")
        await waits(durable, "m", "permit of Limit 'door'")
        await durable.signal("first", "go")
        await ticking(durable.result("m"))
    assert SEEN == ["first", "z", "a", "m"]


# ---------------------------------------------------------------- a forced end


@program
def middle() -> Do[Any]:
    return (yield from DOOR.with_permit(free_run_child(tidy(), id="grandchild")))


@program
def grandparent() -> Do[str]:
    try:
        yield from free_run_child(middle(), id="middle")
    except RunCancelled as error:
        return str(error)
    return "it has ended by itself"


def changed_middle() -> Any:
    @program
    def middle() -> Do[None]:
        yield from free_call(note, "other code")

    return middle


@pytest.mark.search
@on_every_engine
async def test_terminate_returns_permits_cancels_children_and_tells_the_parent(
    engine: Engine,
) -> None:
    SEEN.clear()
    async with engine.process(grandparent, middle, tidy, passer) as durable:
        await durable.start(grandparent(), id=engine.id)
        await noted("begun")
        await waits(durable, engine.id, "child run 'middle'")
        await durable.start(passer("next"), id="next")
        await waits(durable, "next", "permit of Limit 'door'")
    async with engine.process(grandparent, changed_middle(), tidy, passer) as durable:
        with pytest.raises(RunStuck):
            await ticking(durable.result("middle"))
        await durable.terminate("middle")
        assert await ticking(durable.result(engine.id)) == "the run 'middle' was cancelled"
        await ticking(durable.result("next"))
        with pytest.raises(RunCancelled):
            await ticking(durable.result("grandchild"))
    assert "tidied" in SEEN


# ---------------------------------------------------------------- schedules


@program
def catching_up(last: datetime = datetime(1999, 1, 1, 3, tzinfo=UTC)) -> Do[Again | None]:
    due = yield from free_cron("0 3 * * *", timezone="Asia/Tokyo", after=last)
    yield from free_run_child(noting(f"{due:%d %H:%M%z}"))
    return Again(catching_up(due)) if due.day < 3 else None


@pytest.mark.search
@also_under_run_free
async def test_a_schedule_catches_up_on_each_time_that_it_has_missed(engine: Engine) -> None:
    await result_of(engine, catching_up, noting)
    assert SEEN == ["02 03:00+0900", "03 03:00+0900"]


@pytest.mark.search
@on_every_engine
async def test_a_changed_cron_expression_counts_from_the_replay_that_sees_it(
    engine: Engine,
) -> None:
    def scheduled(expression: str) -> Any:
        @program
        def report() -> Do[float]:
            began = yield from free_now()
            due = yield from free_cron(expression, after=began - timedelta(hours=1))
            yield from free_wait_for_signal("go")
            return (due - began).total_seconds()

        return report

    leap_day = "0 0 29 2 *"
    await engine.suspend(scheduled(leap_day), at="timer")
    await engine.suspend(scheduled("* * * * * *"))
    # This replay comes later, and with a third expression. It must find the same time.
    assert 0 < await engine.finish(scheduled("0 3 * * *"), signals="go") < 100
