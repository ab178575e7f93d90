"""Limits and children on SQL: exact times, deployments, repeated and late steps, and the tables."""

import asyncio
from contextlib import AsyncExitStack
from datetime import datetime
from functools import partial
from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import DAY, BusyError, Engine, as_main, engine_of, events_of, process, simulated
from waiting import until

from effactor import (
    Do,
    fail,
    free_call,
    free_run_child,
    free_sleep,
    free_start,
    free_wait_for_signal,
    gather,
    program,
    pure,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.programs import Again, free_cron
from effactor_interpreters.durable.performing import permits
from effactor_interpreters.durable.performing.run_steps import (
    StartRun,
    TakePermit,
    permit_signal,
)
from effactor_interpreters.durable.records.child_ids import default_id
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.durable.sql import journal, replica
from effactor_interpreters.durable.sql.run_ownership import DUE, LostRun, Ownership
from effactor_interpreters.storage.transactions import Transaction, execute

TABLES = ("limits", "tickets", "rests", "children")
STARTS: list[float] = []


async def rows_of(durable: Durable, sql: str) -> list[tuple[Any, ...]]:
    return [tuple(row) for row in await engine_of(durable).database.read(partial(execute, sql))]


async def row_counts(durable: Durable) -> dict[str, int]:
    counts: dict[str, int] = {}
    for name in TABLES:
        if rows := await rows_of(durable, f"SELECT 1 FROM effactor_{name}"):  # noqa: S608
            counts[name] = len(rows)
    return counts


def note_start() -> None:
    STARTS.append(round(asyncio.get_running_loop().time()))


def limited_by(limit: Limit, seconds: float = 0) -> Any:
    """Return a version of the program `job`."""

    @program
    def job() -> Do[None]:
        yield from limit.with_permit(free_call(note_start).then(free_sleep(seconds)))

    return job


async def start_jobs(durable: Durable, job: Any, number: int) -> None:
    STARTS.clear()
    for index in range(number):
        await durable.start(job(), id=f"job/{index}")


# ---------------------------------------------------------------- rates


@pytest.mark.search
@simulated
async def test_a_rate_counts_starts_however_long_they_run() -> None:
    job = limited_by(Limit("api", 2, per=60), seconds=DAY)
    async with process(job) as durable:
        await start_jobs(durable, job, 5)
        await asyncio.sleep(1000)
    assert STARTS == [0, 0, 60, 60, 120]


@pytest.mark.search
@simulated
async def test_after_a_downtime_a_rate_still_holds() -> None:
    job = limited_by(Limit("api", 2, per=60))
    async with process(job) as durable:
        await start_jobs(durable, job, 7)
        await asyncio.sleep(10)
    await asyncio.sleep(990)
    async with process(job):
        await asyncio.sleep(1000)
    assert STARTS == [0, 0, 1000, 1000, 1060, 1060, 1120]


@pytest.mark.search
@simulated
async def test_waiters_that_time_out_neither_lengthen_nor_shorten_a_rest() -> None:
    STARTS.clear()
    call = Limit("api", 1, per=60).with_permit(free_call(note_start))
    main = as_main(call.then(call.timeout(25).retry(5)))
    async with process(main) as durable:
        await durable.run(main(), id="r")
    assert STARTS == [0, 60]


# ---------------------------------------------------------------- deployments


@pytest.mark.search
@pytest.mark.parametrize(
    ("old", "new", "seconds", "starts"),
    [
        (Limit("api", 1), Limit("api", 3), 100, [0, 10, 10, 100, 110]),
        (Limit("api", 3), Limit("api", 1), 100, [0, 0, 0, 100, 200]),
        (Limit("api", 2, per=60), Limit("api", 1, per=100), 0, [0, 0, 60, 60, 160]),
    ],
    ids=["larger", "smaller", "a smaller rate"],
)
@simulated
async def test_a_deployment_changes_the_size_of_a_limit_in_use(
    old: Limit, new: Limit, seconds: float, starts: list[int]
) -> None:
    job = limited_by(old, seconds)
    async with process(job) as durable:
        await start_jobs(durable, job, 5)
        await asyncio.sleep(10)
    async with process(limited_by(new, seconds)):
        await asyncio.sleep(1000)
    assert starts == STARTS


@pytest.mark.search
@simulated
async def test_a_larger_limit_holds_when_the_replica_with_the_old_code_has_left() -> None:
    old = limited_by(Limit("api", 1), DAY)
    server = "postgresql://db/shop"
    async with AsyncExitStack() as new_replica:
        async with process(old, path=server) as durable:
            await start_jobs(durable, old, 3)
            await asyncio.sleep(10)
            new = limited_by(Limit("api", 3), DAY)
            with pytest.MonkeyPatch.context() as patch:  # the old replica claims the woken run
                joined = await new_replica.enter_async_context(process(new, path=server))
                patch.setattr(engine_of(joined).replica, "_pending_creations", replica.MAX_RUNS)
                engine_of(durable).database.hints.send(DUE)
                await asyncio.sleep(10)
            assert len(STARTS) == 1
        await asyncio.sleep(10)
    assert len(STARTS) == 3


@simulated
async def test_a_name_that_is_no_longer_in_use_may_have_another_size() -> None:
    first = Limit("api", 1, per=60).with_permit(pure(None))
    main = as_main(first.then(free_sleep(60)).then(Limit("api", 5).with_permit(pure("done"))))
    async with process(main) as durable:
        assert await durable.run(main(), id="r") == "done"


# ---------------------------------------------------------------- repeated and late steps


@program
def waiting() -> Do[Any]:
    return (yield from free_call(asyncio.sleep, DAY))


async def ownership_of_waiting_run(durable: Durable) -> Ownership:
    await durable.start(waiting(), id="r")
    [row] = await rows_of(durable, "SELECT id, owner, epoch FROM effactor_runs")
    return Ownership(*row)


async def perform(durable: Durable, operation: Any, key: str, ownership: Ownership) -> str:
    replica = engine_of(durable).replica
    assert replica is not None
    step = DurableStep("0", key, operation, "", {}, secret="label-secret")  # noqa: S106
    return (await replica.engine_steps.perform(step, ownership)).body


@pytest.mark.search
@on_engines("simulated", "postgres")
async def test_a_replaced_owner_takes_no_permit_and_starts_no_child(engine: Engine) -> None:
    async with engine.process(waiting) as durable:
        replaced = await ownership_of_waiting_run(durable)
    async with engine.process(waiting) as durable:
        child: Any = waiting()
        for late in (TakePermit("door", 1, 0.0), StartRun(child, None, is_awaited=True)):
            with pytest.raises(LostRun):
                await perform(durable, late, "late", replaced)
        present = engine_of(durable).replica
        assert present is not None
        with pytest.raises(LostRun):
            await present.engine_steps.resize(Limit("door", 2), replaced)
        assert await row_counts(durable) == {}


@pytest.mark.search
@on_engines("simulated", "postgres")
async def test_a_step_that_is_repeated_with_its_key_has_one_effect(engine: Engine) -> None:
    async with engine.process(waiting) as durable:
        ownership = await ownership_of_waiting_run(durable)
        child: Any = waiting()
        steps = {
            "holds": TakePermit("door", 1, 0.0),
            "waits": TakePermit("door", 1, 0.0),
            "starts": StartRun(child, "child", is_awaited=True),
        }
        for key, step in steps.items():
            first = await perform(durable, step, key, ownership)
            assert await perform(durable, step, key, ownership) == first
        assert await row_counts(durable) == {"limits": 1, "tickets": 2, "children": 1}
        assert await rows_of(durable, "SELECT holding, waiting FROM effactor_limits") == [(1, 1)]


@program
def failing() -> Do[None, BusyError]:
    yield from free_wait_for_signal("go")
    yield from fail(BusyError())


async def start_child_that_fails(durable: Durable, ownership: Ownership) -> None:
    child: Any = failing()
    await perform(durable, StartRun(child, "child", is_awaited=True), "start", ownership)
    await durable.signal("child", "go")
    with pytest.raises(BusyError):
        await durable.result("child")


@pytest.mark.search
@on_engines("simulated", "postgres")
async def test_prune_keeps_a_child_whose_start_its_parent_may_repeat(engine: Engine) -> None:
    async with engine.process(waiting, failing) as durable:
        await start_child_that_fails(durable, await ownership_of_waiting_run(durable))
        assert await durable.prune(0) == 0


@pytest.mark.search
@simulated
async def test_a_commit_that_arrives_after_an_again_is_not_stored() -> None:
    async with process(waiting) as durable:
        ownership = await ownership_of_waiting_run(durable)
        [start] = await events_of(durable)
        late = journal.RunUpdate(ownership, 0, [start._replace(number=1)], "[]", [], 0)
        database = engine_of(durable).database
        await database.write(partial(execute, "UPDATE effactor_runs SET generation = 1"))
        with pytest.raises(LostRun):
            await database.write(partial(journal.append_one, late))


@simulated
async def test_a_permit_that_is_returned_twice_serves_one_ticket() -> None:
    def request(key: str) -> permits.PermitRequest:
        return permits.PermitRequest(Limit("door", 1), "r", key, 0.0)

    def scenario() -> Transaction[list[str]]:
        for ticket in "abc":
            yield from permits.take(request(ticket))
        yield from permits.give_back(request("return"), "a", was_used=True)
        yield from permits.give_back(request("return"), "a", was_used=True)
        return [grant.ticket for grant in (yield from permits.holders())]

    async with process() as durable:
        assert await engine_of(durable).database.write(scenario) == ["b"]


# ---------------------------------------------------------------- nothing is left behind


@program
def by_key(user: int) -> Do[None]:
    yield from Limit(f"rate/{user}", 1, per=1).with_permit(pure(None))
    yield from Limit(f"user/{user}", 1).with_permit(pure(None))


@pytest.mark.search
@on_engines("simulated", "postgres")
async def test_prune_leaves_no_row_of_limits_or_children(engine: Engine) -> None:
    main = as_main(gather([free_run_child(by_key(1)), free_run_child(by_key(2))]))
    async with engine.process(main, by_key) as durable:
        await durable.run(main(), id="r")

        async def is_empty() -> bool:
            await durable.prune(0)
            return not await row_counts(durable)

        await until(is_empty)


@pytest.mark.search
@simulated
async def test_rates_that_nobody_uses_are_forgotten_without_prune() -> None:
    async with process(by_key) as durable:
        for user in range(5):
            await durable.run(by_key(user), id=f"user/{user}")
            await asyncio.sleep(2)
        assert await row_counts(durable) == {"limits": 1, "rests": 1}


@program
def rounds(left: int) -> Do[Again | None]:
    yield from free_wait_for_signal("next")
    return Again(rounds(left - 1)) if left else None


@simulated
async def test_a_permit_that_comes_too_late_is_dropped_by_again_and_is_no_unread_signal(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with process(rounds) as durable:
        await durable.start(rounds(1), id="r")
        for _ in range(2):
            assert [event.kind for event in await events_of(durable)] == ["start"]
            await engine_of(durable).signal("r", permit_signal("door", "gone"), "0.0")
            await asyncio.sleep(1)
            assert (await durable.status("r")).unread_signals == ()
            await durable.signal("r", "next")
            await asyncio.sleep(1)
        assert (await durable.status("r")).state == "succeeded"
    assert "without receiving" not in caplog.text


def test_the_ids_in_a_chain_of_runs_do_not_grow() -> None:
    run = "first"
    for _ in range(100):
        run = default_id(f"{run}/0123abcd/0")
    assert len(run) <= 120


# ---------------------------------------------------------------- schedules


@program
def report() -> Do[None]:
    yield from pure(None)


@program
def nightly() -> Do[Again]:
    due = yield from free_cron("0 3 * * *")
    yield from free_start(report(), id=f"report/{due:%d}")
    return Again(nightly())


@simulated
async def test_after_a_downtime_a_schedule_fires_once() -> None:
    async with process(nightly, report) as durable:
        await durable.start(nightly(), id="nightly")
        await asyncio.sleep(DAY)
    await asyncio.sleep(3 * DAY)
    async with process(nightly, report) as durable:
        await asyncio.sleep(DAY)
        reports = await durable.runs(prefix="report/")
    assert [run.id for run in reports] == ["report/01", "report/02", "report/05"]


@pytest.mark.search
@simulated
async def test_a_changed_expression_fires_at_its_next_time_and_not_for_the_past() -> None:
    def schedule(expression: str) -> Any:
        @program
        def reports(after: datetime | None = None) -> Do[Again]:
            due = yield from free_cron(expression, after=after)
            yield from free_start(report(), id=f"report/{due:%d}")
            return Again(reports(due))

        return reports

    for expression, days in (("0 3 1 * *", 19.5), ("0 3 * * *", 2)):
        reports = schedule(expression)
        async with process(reports, report) as durable:
            await durable.start(reports(), id="reports")
            await asyncio.sleep(days * DAY)
            started = [run.id for run in await durable.runs(prefix="report/")]
    assert started == ["report/01", "report/21", "report/22"]


@simulated
async def test_prune_deletes_the_jobs_of_a_schedule_that_never_ends() -> None:
    async with process(nightly, report) as durable:
        await durable.start(nightly(), id="nightly")
        await asyncio.sleep(3 * DAY)
        assert await durable.prune(DAY) == 2
