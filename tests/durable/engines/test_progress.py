"""The progress log: each hard case. test_random_progress.py has the oracle."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import DAY, SERVICE, Engine, as_main, engine_of, outsider, process, simulated, waits
from postgres_node import new_postgres
from progress_writers import Scribe, Text
from sqlalchemy import NullPool, create_engine, event, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_thread,
    free_wait_for_signal,
    handler,
    program,
    run_free,
    virtual,
)
from effactor._steps.scopes import new_attempt
from effactor.durable import Durable, DurableClient, ProgressEntry
from effactor.errors import Failed, RunCancelled, RunStuck, RunSuspended, StoreFailed, Unencodable
from effactor.interpreters import Simulation, simulate
from effactor.programs import Again, Call, checkpoint, free_progress, step_attempt, step_progress
from effactor.sqlalchemy import transaction
from effactor_interpreters.durable.sql import statuses
from effactor_interpreters.durable.sql.progress_buffer import ProgressBuffer
from effactor_interpreters.runtime.persistence.actor_record import ActorRecord
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.transactions import Transaction, execute

on_sql = on_engines("simulated", "sqlite", "postgres", "pgbouncer")
MIB = 1 << 20


async def log_of(durable: Durable, run: str = "r", after: int = 0) -> list[ProgressEntry]:
    return [entry async for entry in durable.read_progress(run, after=after)]


async def values_of(durable: Durable, run: str = "r", after: int = 0) -> list[Any]:
    """Return the values of a log, followed by the class of the error with which it ends."""
    values: list[Any] = []
    try:
        async for entry in durable.read_progress(run, after=after):
            values.append(entry.value)  # noqa: PERF401 - they are needed after an error
    except Exception as error:
        values.append(type(error))
    return values


def texts_in(entries: list[ProgressEntry]) -> list[str]:
    texts: dict[str, str] = {}
    for entry in entries:
        texts[entry.key] = ("" if entry.is_first else texts[entry.key]) + entry.value
    return list(texts.values())


def write(*values: object) -> None:
    for value in values:
        step_progress(value)


async def write_and_hang(*values: object) -> None:
    write(*values)
    await asyncio.Event().wait()


@program
def two_parts() -> Do[None, Any]:
    yield from free_thread(write, 1)
    yield from free_wait_for_signal("go")
    yield from free_call(write, 2, 3)


@on_sql
async def test_entries_arrive_while_their_step_runs_and_a_new_attempt_replaces_them(
    engine: Engine,
) -> None:
    odd = "a\tb\nc\u2028\0é"
    main = as_main(free_progress({"n": (1,)}).then(free_call(write_and_hang, "", odd)))
    async with engine.outsider(main) as web:
        await web.start(main(), id="r")
        reader = web.read_progress("r")
        async with engine.process(main):
            assert await anext(reader) == ProgressEntry(1, {"n": (1,)}, "", is_first=False)
            entries = [await anext(reader), await anext(reader)]
            assert (await web.status("r")).progress == odd
        async with engine.process(main):
            entries += [await anext(reader), await anext(reader)]
            await web.cancel("r")
            with pytest.raises(RunCancelled):
                await anext(reader)
        assert [entry.number for entry in entries] == [2, 3, 4, 5]
        assert texts_in(entries) == [odd]
        assert await values_of(web, after=4) == [odd, RunCancelled]


@on_sql
async def test_a_reader_gets_all_entries_and_then_the_error(engine: Engine) -> None:
    def flaky() -> None:
        write(step_attempt())
        if step_attempt() == 1:
            raise KeyError

    main = as_main(free_call(flaky).then(free_progress("last")).then(fail("rejected")))
    async with engine.process(main) as durable:
        await durable.start(main(), id="r")
        assert await values_of(durable) == [1, RunStuck]
        await durable.resume("r")
        assert await values_of(durable, after=1) == [2, "last", Failed]


@on_sql
async def test_numbers_continue_through_again_and_rounds_and_a_child_has_its_own_log(
    engine: Engine,
) -> None:
    @program
    def child() -> Do[None]:
        yield from free_call(write, "of the child")

    @program
    def job(value: str = "") -> Do[Again | None, Any]:
        yield from free_progress(value)
        if value == "a":
            yield from free_run_child(child(), id="child")
        return None if value else Again(job((yield from free_wait_for_signal("wanted"))))

    async with engine.process(job, child) as durable:
        for value in "ab":
            await durable.signal("r", "wanted", value, start=job())
        assert await values_of(durable) == ["", "a", "", "b"]
        await durable.signal("r", "wanted", "c", start=job())
        assert await values_of(durable, after=4) == ["", "c"]
        assert await values_of(durable, "child") == ["of the child"]
        await durable.prune(0)
        assert await values_of(durable) == [LookupError]
        await durable.run(child(), id="r")
        assert await values_of(durable) == ["of the child"]


@on_sql
async def test_a_deploy_may_add_entries_to_the_body(engine: Engine) -> None:
    old = as_main(free_progress("old").then(free_wait_for_signal("go")))
    new = as_main(
        free_progress("early").then(free_wait_for_signal("go")).then(free_progress("late"))
    )
    await engine.suspend(old)
    await engine.finish(new, signals="go")
    async with engine.outsider() as web:
        assert await values_of(web, engine.id) == ["old", "late"]


@on_sql
async def test_a_checkpoint_has_its_own_key_and_waits_for_its_entries(engine: Engine) -> None:
    async def answer() -> None:
        for attempt in "12":
            with suppress(KeyError):
                async with new_attempt():
                    write(attempt)
                    await checkpoint("stored", write, "a", "b")
                    assert (await durable.status("r")).progress in {"b", "c", "2"}
                    await checkpoint("fails", write_and_raise)

    def write_and_raise() -> None:
        write("c")
        raise KeyError

    main = as_main(free_call(answer))
    async with engine.process(main) as durable:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(ProgressBuffer, "_schedule_write", lambda _: None)
            await durable.run(main(), id="r")
        entries = await log_of(durable)
    assert [entry.value for entry in entries] == list("1abc2c")
    assert texts_in(entries) == ["2", "ab", "c"]


@pytest.mark.parametrize(
    ("old_start", "new_start"), [(0, 60), (0, 5), (5, 0)], ids=["skipped", "repeated", "late"]
)
@simulated
async def test_a_checkpoint_that_outlives_its_attempt_leaves_a_whole_text(
    old_start: int, new_start: int
) -> None:
    async def write_slowly() -> None:
        for letter in "abc":
            write(letter)
            await asyncio.sleep(10)

    async def write_after(seconds: int) -> None:
        await asyncio.sleep(seconds)
        await checkpoint("text", write_slowly)

    async def fail() -> None:
        await asyncio.sleep(1)
        raise KeyError

    async def answer() -> None:
        with suppress(KeyError):
            async with new_attempt():
                await asyncio.gather(write_after(old_start), fail())
        async with new_attempt():
            await write_after(new_start)
        await asyncio.sleep(60)

    main = as_main(free_call(answer))
    async with process(main) as durable:
        await durable.run(main(), id="r")
        assert texts_in(await log_of(durable)) == ["abc"]


@on_sql
async def test_a_persistent_actor_commits_after_its_entries_and_replaces_them_if_it_loses(
    engine: Engine,
) -> None:
    save = ActorRecord.save
    seen: list[Any] = []

    async def lose_once(*arguments: Any) -> bool:
        seen.append((await durable.status("r")).progress)
        return len(seen) > 1 and await save(*arguments)

    main = as_main(free_ask(virtual(Scribe, "ada"), Text("text", "call", 2, 0)))
    async with engine.process(main) as durable:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(ProgressBuffer, "_schedule_write", lambda _: None)
            patch.setattr(ActorRecord, "save", lose_once)
            await durable.run(main(), id="r")
        entries = await log_of(durable)
    assert [entry.is_first for entry in entries] == [True, False, True, False]
    assert seen == [entries[1].value, entries[3].value]


@pytest.mark.process
@pytest.mark.parametrize("is_async", [False, True])
async def test_a_transaction_commits_after_its_entries_and_has_its_own_key(
    postgres_url: str, is_async: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    happened: list[str] = []
    conflicts = iter(["DO $$ BEGIN RAISE serialization_failure; END $$", "SELECT 1"])
    url = postgres_url.replace("postgresql:", "postgresql+psycopg:")
    blocking = create_engine(url, poolclass=NullPool)
    awaiting = create_async_engine(url, poolclass=NullPool)

    def book(session: Session) -> None:
        write("a", "b")
        session.execute(text(next(conflicts)))
        event.listen(session, "after_commit", lambda _: happened.append("commit"))

    async def book_async(session: AsyncSession) -> None:
        await session.run_sync(book)

    step = transaction(sessionmaker(blocking))(book)
    if is_async:
        step = transaction(async_sessionmaker(awaiting))(book_async)

    async def outer() -> None:
        write("outer")
        await system.run_free(step())

    def on_stored(buffer: ProgressBuffer) -> None:
        happened.append(f"{buffer.batch_count} stored")
        original(buffer)

    original = ProgressBuffer.on_stored
    monkeypatch.setattr(ProgressBuffer, "_schedule_write", lambda _: None)
    monkeypatch.setattr(ProgressBuffer, "on_stored", on_stored)
    main = as_main(free_call(outer))
    async with ActorSystem() as system, Durable(system, postgres_url, [main]) as durable:
        await durable.run(main(), id="r")
        assert texts_in(await log_of(durable)) == ["outer", "ab"]
    assert happened.index("1 stored") < happened.index("commit")


@on_sql
async def test_entries_of_tasks_that_outlive_their_attempt_or_step_are_ignored(
    engine: Engine,
) -> None:
    tasks: list[asyncio.Task[None]] = []
    may_write = asyncio.Event()

    async def late() -> None:
        await may_write.wait()
        write("late")

    async def release() -> None:
        may_write.set()
        await tasks.pop()
        may_write.clear()

    async def leave_tasks() -> None:
        with suppress(KeyError):
            async with new_attempt():
                write("stays, because the next attempt writes nothing")
                tasks.append(asyncio.create_task(late()))
                raise KeyError
        await release()
        tasks.append(asyncio.create_task(late()))

    main = as_main(free_call(leave_tasks).then(free_call(release)))
    async with engine.process(main) as durable:
        await durable.run(main(), id="r")
        assert await values_of(durable) == ["stays, because the next attempt writes nothing"]


@simulated
async def test_the_driver_writes_at_once_and_then_every_50_ms() -> None:
    async def tokens() -> None:
        for number in range(6):
            write(number)
            await asyncio.sleep(0.021)
        await asyncio.sleep(1)
        write("after a pause")
        await asyncio.sleep(1)

    main = as_main(free_progress("begun").then(free_call(tokens)))
    clock = asyncio.get_running_loop().time
    async with process(main) as durable:
        await durable.start(main(), id="r")
        times = [clock() async for _ in durable.read_progress("r")]
    delays = [round((time - times[0]) * 1000) for time in times]
    assert delays == [0, 0, 50, 50, 100, 100, 150, 1126]


@pytest.mark.thorough
@on_sql
async def test_a_fast_writer_is_stopped_and_a_run_keeps_its_latest_16_mib(engine: Engine) -> None:
    half = "x" * (MIB // 2)

    def flood() -> None:
        write(*[half] * 32)
        with pytest.raises(RuntimeError, match="16 MiB of entries of the run 'r' wait"):
            write("too much")
        with pytest.raises(Unencodable):
            write(threading.Lock())

    def write_more() -> None:
        write(*[half] * 4)

    main = as_main(free_call(flood).then(free_call(write_more)))
    async with engine.process(main) as durable:
        await durable.run(main(), id="r")
        assert [entry.number for entry in await log_of(durable)] == list(range(5, 37))
        assert (await anext(durable.read_progress("r", after=4))).number == 5
        for after in 1, 3:
            with pytest.raises(LookupError, match=f"entries {after + 1} to 4 of the run 'r' were"):
                await log_of(durable, after=after)
        with pytest.raises(LookupError, match="after is 37, but the log of the run 'r' ends at 36"):
            await log_of(durable, after=37)


@simulated
async def test_a_step_that_waits_for_its_entries_does_not_keep_its_worker_from_leaving() -> None:
    async def stubborn() -> None:
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(DAY)
        write("never stored")

    async def step() -> None:
        await checkpoint("stubborn", stubborn)

    main = as_main(free_call(step))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        reader = asyncio.ensure_future(values_of(durable))
        await asyncio.sleep(1)
    assert await reader == [RunSuspended]
    async with outsider() as web:
        assert (await engine_of(web).latest_checkpoints("r", 1)).total == 0


# ---------------------------------------------------------------- readers


@on_engines("sqlite", "postgres", "pgbouncer")
async def test_a_client_reads_with_a_plain_iterator(engine: Engine) -> None:
    client = DurableClient(engine.where, [two_parts], service=SERVICE)

    def read() -> list[object]:
        client.start(two_parts(), id="r")
        # More readers than the client has connections, and none of them reads on.
        vanished = [client.read_progress("r") for _ in range(8)]
        assert {next(reader).value for reader in vanished} == {1}
        with pytest.raises(TimeoutError, match=r"'r' has written no entry in 0\.05 s"):
            next(client.read_progress("r", after=1, timeout=0.05))
        client.signal("r", "go")
        return [entry.value for entry in vanished[0]]

    async with engine.process(two_parts):
        assert await asyncio.to_thread(read) == [2, 3]
    await asyncio.to_thread(client.close)


@pytest.mark.process
async def test_a_reader_survives_a_restart_of_the_database(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    with new_postgres() as server:
        url = server.new_schema()
        async with outsider(two_parts, path=url) as web:
            async with process(two_parts, path=url):
                await web.start(two_parts(), id="r")
                await waits(web, "r", "signal 'go'")
            reader = web.read_progress("r")
            await anext(reader)
            await asyncio.to_thread(server.stop)
            with monkeypatch.context() as patch:
                patch.setattr(driver, "STATEMENT_TIMEOUT", 0.2)  # so that the outage is a long one
                second = asyncio.ensure_future(anext(reader))
                await until(lambda: "read_progress waits for the database" in caplog.text)
                async with outsider(path=url) as stranger:
                    assert await values_of(stranger, after=1) == [StoreFailed]
            await asyncio.to_thread(server.start)
            async with process(two_parts, path=url):
                await web.signal("r", "go")
                assert (await second).value == 2
                assert [entry.value async for entry in reader] == [3]


@simulated
async def test_a_damaged_log_fails_only_its_own_readers() -> None:
    main = as_main(free_progress(1))
    async with process(main) as durable:
        for run in "ab":
            await durable.run(main(), id=run)
        damage = partial(execute, "UPDATE effactor_progress SET head = NULL WHERE run = 'a'")
        await engine_of(durable).database.write(damage)
        found = await asyncio.gather(*(values_of(durable, run) for run in "ab"))
        assert found == [[RunStuck], [1]]


@pytest.mark.parametrize("after", ["7", None, -1, 1.0])
@simulated
async def test_a_wrong_after_is_refused_by_the_call(after: Any) -> None:
    async with outsider() as web:
        with pytest.raises((TypeError, ValueError), match="read_progress: after must be"):
            web.read_progress("r", after=after)


# ---------------------------------------------------------------- where there is no log


async def has_only_the_progress_of_the_body(engine: Engine) -> None:
    main = as_main(
        free_progress("body").then(free_call(write, "step")).then(free_wait_for_signal("go"))
    )
    async with engine.process(main) as durable:
        await durable.start(main(), id="r")
        await waits(durable, "r", "signal 'go'")
        assert (await durable.status("r")).progress == "body"
        with pytest.raises(ValueError, match="read_progress: the runs must be in SQLite"):
            durable.read_progress("r")


test_temporal_has_no_log = on_engines("temporal")(has_only_the_progress_of_the_body)


@simulated
async def test_nor_has_a_simulated_temporal() -> None:
    await has_only_the_progress_of_the_body(Engine("temporal://host:7233/default/shop", {}))


@simulated
async def test_step_progress_does_nothing_under_run_free_and_raises_in_a_durable_body() -> None:
    @program
    def wrong() -> Do[None]:
        write(1)
        yield from free_progress(2)

    async with ActorSystem() as system, Durable(system, "shop.db", [wrong]) as durable:
        await system.run_free(free_call(write, object()).then(free_thread(write, 1)))
        with pytest.raises(RunStuck, match="yield from free_progress"):
            await durable.run(wrong(), id="r")


def test_step_progress_does_nothing_if_a_test_calls_the_function_of_a_step() -> None:
    write(1, object())
    inline = {Call: lambda call: call.function(*call.args, **call.kwargs)}
    run_free(free_thread(write, 1).then(free_call(write, 2)), inline)


def test_step_progress_raises_outside_of_steps_in_another_thread() -> None:
    with ThreadPoolExecutor(1) as thread, pytest.raises(RuntimeError, match="is not in a step"):
        thread.submit(write, 1).result()


async def write_in_a_thread_without_context() -> None:
    await asyncio.get_running_loop().run_in_executor(None, write, 1)


@program
def writes_in_its_body(place: str) -> Do[None]:
    if place == "first":
        write(1)
    yield from free_call(write, "step")
    if place == "after a step":
        write(1)
    if place == "in a callback":
        yield from free_thread(write, "step").map(write)
    if place == "in a thread":
        yield from free_call(write_in_a_thread_without_context)


@pytest.mark.parametrize("is_simulated", [False, True])
@pytest.mark.parametrize("place", ["first", "after a step", "in a callback", "in a thread"])
def test_a_worker_on_the_main_thread_refuses_progress_that_it_would_lose(
    tmp_path: Path, place: str, *, is_simulated: bool
) -> None:
    async def scenario() -> None:
        file = str(tmp_path / "runs.db")
        async with ActorSystem() as system, Durable(system, file, [writes_in_its_body]) as durable:
            with pytest.raises(RunStuck, match=r"step_progress: .* is not (in )?a step"):
                await durable.run(writes_in_its_body(place), id="r")

    if is_simulated:
        assert simulate(scenario).error is None
    else:
        asyncio.run(scenario())


# ---------------------------------------------------------------- the end of a log


@on_sql
async def test_a_reader_learns_that_the_run_waits_only_for_a_stuck_child(engine: Engine) -> None:
    @program
    def child() -> Do[int]:
        return (yield from free_call(int, "x"))

    main = as_main(free_progress(1).then(free_run_child(child())))
    async with engine.process(main, child) as durable:
        await durable.start(main(), id="r")
        assert await values_of(durable) == [1, RunStuck]


@simulated
async def test_a_reader_gets_the_entries_that_are_stored_while_it_reads_the_outcome() -> None:
    outcomes = statuses.outcomes

    def after_one_more_entry(runs: list[str]) -> Transaction[object]:
        late = "INSERT OR IGNORE INTO effactor_progress VALUES ('r', 2, 9, 0, 2, '\t0\t', '2')"
        yield from execute(late)
        return (yield from outcomes(runs))

    main = as_main(free_progress(1))
    async with process(main) as durable:
        await durable.run(main(), id="r")
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(statuses, "outcomes", after_one_more_entry)
            assert await values_of(durable, after=1) == [2]


def test_a_reader_outlives_the_kill_of_the_simulated_replica_through_which_it_reads() -> None:
    async def scenario(sim: Simulation) -> list[Any]:
        async with ActorSystem() as system, Durable(system, "shop.db", [two_parts]) as first:
            await first.start(two_parts(), id="r")
            reader = asyncio.ensure_future(values_of(first))
            await asyncio.sleep(1)
            sim.kill_replica(system)
            async with Durable(sim.system, "shop.db", [two_parts]) as second:
                await second.signal("r", "go")
                return await reader

    assert simulate(scenario, jitter=0).value == [1, 2, 3]


class Stubborn(Actor[str], persistent="stubborn"):
    @handler
    async def finish(self, _message: str) -> None:
        write("a")
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(2)
        await asyncio.sleep(1)
        write("b")

    def save_state(self) -> None:
        return None

    def load_state(self, state: None) -> None:
        pass


@simulated
async def test_an_actor_that_outlives_its_step_stores_no_reply_with_half_a_text() -> None:
    main = as_main(free_ask(virtual(Stubborn, "ada"), "go"))
    async with ActorSystem(store="shop.db") as system:
        durable = Durable(system, "shop.db", [main], actors=[Stubborn], grace_period=0)
        async with durable:
            await durable.start(main(), id="r")
            await asyncio.sleep(1)
        await asyncio.sleep(5)
        async with durable:
            assert await values_of(durable) == ["a", "a", "b"]


@simulated
async def test_nor_is_a_checkpoint_stored_that_has_written_after_the_end_of_its_step() -> None:
    tasks: list[asyncio.Task[None]] = []

    async def write_late() -> None:
        await asyncio.sleep(2)
        write("dropped")

    async def leave_a_task() -> None:
        tasks.append(asyncio.create_task(checkpoint("late", write_late)))
        await asyncio.sleep(1)

    main = as_main(free_call(leave_a_task).then(free_call(asyncio.sleep, 5)))
    async with process(main) as durable:
        await durable.run(main(), id="r")
        assert (await engine_of(durable).latest_checkpoints("r", 1)).total == 0
