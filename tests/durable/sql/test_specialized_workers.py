"""`Durable(..., only=[...])`. test_random_rounds.py kills and deploys real workers of two kinds."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import AbstractAsyncContextManager, suppress
from functools import partial
from typing import Any

import pytest
from lives import DAY, as_main, engine_of, outsider, process, simulated, slow, waits
from postgres_node import PostgresNode
from releases.direct_tables import direct_tables
from waiting import eventually

from effactor import Do, free_call, free_run_child, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck
from effactor.programs import Again
from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.sql import children, routing, run_ownership
from effactor_interpreters.storage.transactions import Transaction, execute

SIMULATED = "postgresql://db/shop"
NO_WORKER = "no worker for render is alive; start one"


def on_postgres(test: Callable[[str], Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Run a test, whose one argument is a URL, on a simulated server and on a real one."""

    def run(is_real: bool, request: pytest.FixtureRequest) -> None:
        if is_real:
            asyncio.run(test(request.getfixturevalue("postgres_url")))
        else:
            simulated(test)(SIMULATED)

    both = [False, pytest.param(True, marks=pytest.mark.process)]
    return pytest.mark.parametrize("is_real", both, ids=["simulated", "real"])(run)


@program
def render(pages: int = 0) -> Do[list[Any], Any]:
    yield from free_call(slow, "load", 0.01).timeout(600)
    done: list[Any] = []
    for _ in range(pages):
        done.append((yield from free_wait_for_signal("page")))  # noqa: PERF401 - a comprehension cannot yield
    return done


@program
def render_all() -> Do[list[Any], Any]:
    """Its name begins with that of another workflow."""
    return (yield from free_run_child(render(), id="child"))


@program
def prepare(*, continues: bool) -> Do[Again | None, Any]:
    yield from free_wait_for_signal("go")
    return Again(render(20)) if continues else None


WORKFLOWS = (render, render_all, prepare)


def worker(url: str, *only: Any, knows: Any = WORKFLOWS) -> AbstractAsyncContextManager[Durable]:
    return process(*knows, path=url, only=only or None, lease=600)


async def reason_of(durable: Durable, run: str) -> str:
    return (await durable.status(run)).reason


@pytest.mark.thorough
@on_postgres
async def test_runs_wait_for_a_worker_of_their_workflow_and_say_so(url: str) -> None:
    async with worker(url, render_all) as web:
        await web.start(render(), id="own")
        await web.start(render_all(), id="parent")
        await waits(web, "parent", "child run 'child', which has no worker")
        reasons = {status.id: status.reason for status in await web.runs("running")}
        assert reasons == {"own": NO_WORKER, "parent": "", "child": NO_WORKER}
        counts = await engine_of(web).runs_without_worker()
        assert counts == {"render": 2, "render_all": 0, "prepare": 0}
        ages = await engine_of(web).due_ages()
        assert {name: age > 0 for name, age in ages.items()} == {
            name: count > 0 for name, count in counts.items()
        }
        async with worker(url, render):
            assert await web.result("own") == []
            assert await web.result("parent") == []
        assert await reason_of(web, "own") == ""
        assert not any((await engine_of(web).runs_without_worker()).values())


@simulated
async def test_a_caller_is_warned_once_of_a_missing_worker(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.clear()
    async with worker(SIMULATED, prepare) as web:
        results = asyncio.gather(*(web.run(render(), id=run) for run in "ab"))
        await asyncio.sleep(DAY)
        async with worker(SIMULATED):  # which runs everything
            await results
    assert caplog.text.count("no worker for render is alive") == 1


@pytest.mark.thorough
@on_postgres
async def test_only_the_workers_of_a_workflow_must_refuse_its_run(url: str) -> None:
    old = as_main(free_wait_for_signal("go"))
    new = as_main(free_call(slow, "new", 0).then(free_wait_for_signal("go")))
    async with worker(url, render, knows=[render, old]) as web:
        async with worker(url, old, knows=[old]):
            await web.start(old(), id="r")
            await waits(web, "r", "signal 'go'")
        async with worker(url, new, knows=[new]):
            with pytest.raises(RunStuck):
                await web.result("r")
            with pytest.raises(ValueError, match="fit"):
                await web.resume("r")
            async with worker(url, render):  # it would never claim the run, and so does not wake it
                due = await engine_of(web).database.read(routing.due_runs)
                assert due == {"main": routing.DueRuns(None, has_freed=False)}
            async with worker(url, old, knows=[old]):
                await web.signal("r", "go", "rolled back")
                assert await web.result("r") == "rolled back"


@pytest.mark.thorough
@on_postgres
async def test_a_workflow_that_no_replica_knows_is_stuck(url: str) -> None:
    async with outsider(render, path=url) as web, worker(url, prepare, knows=[prepare]):
        async with worker(url, render_all):
            await web.start(render(), id="r")
            assert await reason_of(web, "r") == NO_WORKER
        with pytest.raises(RunStuck, match="render is not among the programs"):
            await web.result("r")
        async with worker(url, render):
            assert await web.result("r") == []


@pytest.mark.thorough
@on_postgres
async def test_a_cancelled_child_that_has_never_begun_ends_at_once(url: str) -> None:
    async with worker(url, render_all) as web:
        for end, run in (web.cancel, "parent"), (web.terminate, "parent"), (web.cancel, "child"):
            await web.start(render_all(), id="parent")
            await waits(web, "parent", "child run 'child', which has no worker")
            results = asyncio.gather(*map(web.result, ("child", "parent")), return_exceptions=True)
            assert await end(run)
            assert [type(error) for error in await results] == [RunCancelled, RunCancelled]
            assert await web.prune(0) == 2


@pytest.mark.parametrize("is_specialized", [False, True])
@simulated
async def test_a_child_that_an_again_has_moved_runs_its_cleanup(is_specialized: bool) -> None:
    notes: list[str] = []

    def note(text: str) -> None:
        notes.append(text)

    @program
    def use() -> Do[None, Any]:
        yield from free_wait_for_signal("never").ensure(free_call(note, "returned"))

    @program
    def rent() -> Do[Again, Any]:
        yield from free_call(note, "rented")
        return Again(use())

    parent = as_main(free_run_child(rent()))
    workflows = [parent, rent, use]
    only = [parent, rent] if is_specialized else []
    async with worker(SIMULATED, *only, knows=workflows) as web:
        await web.start(parent(), id="parent")
        await asyncio.sleep(10)
        await web.cancel("parent")
        await asyncio.sleep(10)
        async with worker(SIMULATED, use, knows=workflows):
            with pytest.raises(RunCancelled):
                await web.result("parent")
    assert notes == ["rented", "returned"]


def test_children_that_have_never_begun_end_in_few_statements() -> None:
    def count_statements(transaction: Transaction[None]) -> Transaction[int]:
        count = 0
        with suppress(StopIteration):
            statement = next(transaction)
            while True:
                count += 1
                statement = transaction.send((yield statement))
        return count

    backlog = 100
    with direct_tables() as tables:
        for child in map(str, range(backlog)):
            tables.insert("runs", id=child, program="render", state="running")
            tables.insert("children", child=child, parent="parent", is_awaited=True)
        cancel = children.cancel_all("parent", Ending("cancelled", "", "null"), 1.0)
        statements = tables.write(count_statements(cancel))
        assert tables.column("runs", "state") == ["cancelled"] * backlog
        assert statements < backlog


@pytest.mark.thorough
@on_postgres
async def test_an_again_or_a_round_of_another_workflow_moves_to_its_worker(url: str) -> None:
    async with worker(url, prepare) as web:
        await web.start(prepare(continues=True), id="again")
        await web.signal("round", "page", 0, start=prepare(continues=False))
        await web.signal("again", "page", 0)
        for run, start in ("again", None), ("round", render(20)):
            for page in range(1, 20):
                await web.signal(run, "page", page, start=start)
            await web.signal(run, "go")
            await eventually(partial(reason_of, web, run), NO_WORKER)
        assert (await web.status("round")).waiting_signals == 20
        if url == SIMULATED:
            await asyncio.sleep(DAY)  # no timeout runs while the run waits for its worker
        async with worker(url, render):
            for run in "again", "round":
                assert await web.result(run) == list(range(20))


@pytest.mark.parametrize(
    ("where", "only", "error"),
    [
        ("shop.db", [render], "only= needs runs in Postgres, because one process"),
        ("temporal://host:7233/default/shop", [render], "on Temporal, give these workers a task"),
        (SIMULATED, [], "only is empty"),
        (SIMULATED, [prepare], "only has prepare, which is not among the programs"),
        (SIMULATED, render, "only must be a list of functions"),
        (SIMULATED, "render", "only must be a list of functions, got 'render'"),
        (SIMULATED, [render()], "only must be functions with @program, .* without calling it"),
    ],
)
@simulated
async def test_a_wrong_only_is_refused(where: str, only: Any, error: str) -> None:
    with pytest.raises((TypeError, ValueError), match=error):
        await process(render, path=where, only=only).__aenter__()


async def test_a_worker_reads_no_run_in_the_backlog_of_another_workflow(
    postgres_server: PostgresNode,
) -> None:
    rows_read = """
        SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables
        WHERE relname = 'effactor_runs' AND schemaname = $1
    """

    def poll() -> Transaction[int]:
        workflows = routing.Workflows(["sync", "render"], ["render"])
        yield from run_ownership.join("ada", 600.0, workflows, is_alone=False)
        [[before]] = yield from execute(rows_read, url.partition("?schema=")[2])
        for _ in range(8):  # from the sixth use of a statement on, Postgres may keep one plan
            yield from run_ownership.poll("ada", by_program=True)
            yield from routing.due_runs()
            yield from run_ownership.claim("ada", 1e9, 1, program="render")
            yield from run_ownership.claim("ada", 1e9, 1, are_new=True, program="render")
        [[after]] = yield from execute(rows_read, url.partition("?schema=")[2])
        return int(after - before)

    url = postgres_server.new_schema()
    async with outsider(path=url) as durable:
        database = engine_of(durable).database
        await database.write(poll)  # which makes plans for empty tables
        fill = """
            INSERT INTO effactor_runs (id, program, state, wake, epoch)
            SELECT n, CASE WHEN n < 5000 THEN 'sync' ELSE 'render' END, 'running', n, n % 2
            FROM generate_series(1, 10000) AS n;
            ANALYZE effactor_runs
        """
        postgres_server.sql(fill, url)
        assert await database.write(poll) < 500
