"""What a run stores, when it stores it, and what somebody who reads or writes the file can do."""

import asyncio
import json
import sqlite3
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from effort import SEED, scaled
from lives import DAY, as_main, engine_of, events_of, life, outsider, process, simulated, slow
from postgres_node import PostgresNode
from waiting import until

from effactor import (
    Do,
    free_call,
    free_log,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    pure,
)
from effactor.errors import RunCancelled, RunStuck
from effactor.interpreters import explore
from effactor.programs import Again
from effactor_interpreters.durable.records.events import Reaction, RunWait
from effactor_interpreters.durable.sql import inbox, journal, run_ownership
from effactor_interpreters.durable.sql.run_ownership import refuse
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Transaction
from effactor_interpreters.storage.values import shown


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "shop.db"


def sql(file: Path, statement: str, *values: object) -> list[Any]:
    with closing(sqlite3.connect(file)) as db, db:
        return db.execute(statement, values).fetchall()


def send_unnoticed(file: Path, name: str) -> None:
    """Store a signal with the value 7, as a process does whose hints do not arrive."""
    sql(file, "UPDATE runs SET inbox_count = 1")
    sql(file, "INSERT INTO inbox VALUES ('r', 1, 0, 'signal', ?, '7')", name)


@program
def counting(steps: int) -> Do[None]:
    for number in range(steps):
        yield from free_call(abs, number)
    yield from free_wait_for_signal("go")


async def waiting(durable: Any, run: str = "r") -> None:
    async def waits_for_a_signal() -> bool:
        return "signal" in str((await durable.status(run)).waits)

    await until(waits_for_a_signal)


# ------------------------------------------------------------ commits


async def test_a_step_starts_only_after_the_commit_that_has_its_entry(file: Path) -> None:
    def stored_names() -> list[str]:
        reactions = [Reaction.loads(text) for [text] in sql(file, "SELECT reaction FROM events")]
        return [entry.name for reaction in reactions for entry in reaction.begun.values()]

    body = free_call(abs, 1).then(free_call(stored_names))
    assert await life(body, path=file) == ["call abs", "call stored_names"]


async def test_a_run_of_n_steps_has_n_plus_two_commits(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    commits: list[bool] = []
    transact = SqliteDatabase.transact

    async def counted(self: SqliteDatabase, function: Any, *, writes: bool = True) -> Any:
        commits.append(writes)
        return await transact(self, function, writes=writes)

    body = gather([free_call(abs, number) for number in range(5)], concurrency=1)
    main = as_main(body)
    async with process(main, path=file) as durable:
        monkeypatch.setattr(SqliteDatabase, "transact", counted)
        await durable.run(main(), id="r")
        assert sum(commits) == 5 + 2


async def test_a_cancellation_that_is_stored_during_a_step_comes_before_the_next(
    file: Path,
) -> None:
    async def cancel_from_outside() -> None:
        async with outsider(path=file) as other:
            await other.cancel("r")

    performed: list[str] = []
    with pytest.raises(RunCancelled):
        await life(free_call(cancel_from_outside).then(free_call(performed.append, "a")), path=file)
    assert performed == []


async def test_a_timeout_reads_the_inbox_before_it_fires(file: Path) -> None:
    async def signal_from_outside() -> None:
        await asyncio.sleep(0)
        send_unnoticed(file, "go")

    body = gather(
        [free_wait_for_signal("go").timeout(0.05), free_call(signal_from_outside).then(pure(1))]
    )
    assert await life(body, path=file) == [7, 1]


@pytest.mark.search
def test_signals_that_come_between_commits_are_each_received_once() -> None:
    receive = free_wait_for_signal("n").tap(lambda number: free_call(abs, number))
    main = as_main(gather([receive] * 6, concurrency=1))

    async def scenario() -> None:
        async with process(main) as durable:
            await durable.start(main(), id="r")
            for number in range(6):
                await durable.signal("r", "n", number)
            assert await durable.result("r") == [*range(6)]

    verdict = explore(scenario, scaled(40), seed=SEED, strategy="random")
    assert verdict.ok, str(verdict)


async def test_an_owner_that_finds_its_event_number_taken_replays_the_journal(file: Path) -> None:
    def cancel_in_the_journal() -> None:
        sql(
            file, "INSERT INTO events VALUES ('r', 1, 0.0, 'cancel', '', '', '', '', '{}', 0, '[]')"
        )

    performed: list[str] = []
    with pytest.raises(RunCancelled):
        await life(
            free_call(cancel_in_the_journal).then(free_call(performed.append, "a")), path=file
        )
    assert performed == []
    assert sql(file, "SELECT 1 FROM events WHERE kind = 'step'") == []


async def test_a_signal_that_is_in_the_inbox_at_the_end_stays_in_the_journal(file: Path) -> None:
    def signal_from_outside() -> None:
        send_unnoticed(file, "a")

    await life(free_call(signal_from_outside), path=file)
    assert sql(file, "SELECT key, body FROM events WHERE kind = 'signal'") == [("a", "7")]


async def test_a_start_whose_caller_is_cancelled_still_runs(file: Path) -> None:
    async with process(counting, path=file) as durable:
        starting = asyncio.ensure_future(durable.start(counting(1), id="r"))
        await asyncio.sleep(0)
        starting.cancel()
        await until(durable.runs)
        await waiting(durable)


@pytest.mark.search
@pytest.mark.parametrize("how", ["check", "resume"])
async def test_a_long_replay_gives_the_event_loop_turns(file: Path, how: str) -> None:
    turns_at: list[int] = []
    turns = 0

    @program
    def long() -> Do[None]:
        yield from gather([free_call(abs, n).map(lambda _: turns_at.append(turns)) for n in steps])
        yield from free_wait_for_signal("go")

    async def count_turns() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    steps = range(1200)  # more than one page of events
    async with process(long, path=file) as durable:
        await durable.start(long(), id="r")
        await waiting(durable)
    turns_at.clear()
    counter = asyncio.ensure_future(count_turns())
    open_durable = outsider if how == "check" else process
    async with open_durable(long, path=file) as durable:
        if how == "check":
            assert await durable.check() == {}
        await until(lambda: len(turns_at) == len(steps))
    counter.cancel()
    assert max(turns_at.count(turn) for turn in set(turns_at)) <= 150


@program
def long_then_again(is_first: bool) -> Do[Any]:
    yield from gather([free_call(abs, number) for number in range(600 if is_first else 1)])
    yield from free_wait_for_signal("go")
    return Again(long_then_again(False))


@pytest.mark.search
async def test_a_journal_that_is_replaced_while_it_is_read_is_read_again(file: Path) -> None:
    async with process(long_then_again, path=file) as durable:
        await durable.start(long_then_again(True), id="r")
        await waiting(durable)
        database = engine_of(durable).database
        first_page = await database.read(lambda: journal.read_page("r"))
        await durable.signal("r", "go")
        await until(lambda: len(sql(file, "SELECT 1 FROM events")) == 2)
        assert len((await journal.read_events(database, "r", first_page)).events) == 2


@simulated
async def test_a_signal_that_comes_while_a_run_is_marked_as_stuck_is_not_missed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    attempts: list[None] = []

    @program
    def main() -> Do[object]:
        attempts.append(None)
        yield from pure(None)
        return object() if len(attempts) == 1 else "mended"

    def signal_and_refuse(*arguments: Any, **options: Any) -> Transaction[bool]:
        yield from inbox.send(inbox.NewItem("r", "signal", "again", "null"), 0.0)
        return (yield from refuse(*arguments, **options))

    monkeypatch.setattr(run_ownership, "refuse", signal_and_refuse)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        assert (await durable.status("r")).state == "succeeded"


# ------------------------------------------------------------ what later pages need


@pytest.mark.search
@simulated
async def test_the_journal_has_each_beginning_its_arguments_and_the_wait_that_lost() -> None:
    body = free_call(slow, "x" * 9000, 1).then(free_wait_for_signal("ok").timeout(5).attempt())
    await life(body.then(pure(None)))
    async with outsider() as durable:
        start, step, timeout, _ = [
            Reaction.loads(event.reaction) for event in await events_of(durable)
        ]
    arguments = start.begun["0"].arguments or {}
    assert list(arguments) == ["label", "seconds"]
    assert sum(map(len, arguments.values())) <= 2000
    assert step.begun["1"].text == "signal 'ok'"
    assert timeout.cancelled == ["1"]


async def test_a_run_has_its_program_its_waits_and_its_reason_as_fields(file: Path) -> None:
    async with process(counting, path=file) as durable:
        await durable.start(counting(0), id="r")
        await waiting(durable)
    [(waits, running_since)] = sql(file, "SELECT waits, state_changed FROM runs JOIN events")
    assert RunWait(*json.loads(waits)[0]).kind == "signal"
    sql(file, "UPDATE events SET reaction = replace(reaction, 'go', 'stop')")
    async with process(counting, path=file) as durable:
        with pytest.raises(RunStuck):
            await durable.result("r")
    [(name, difference, since)] = sql(file, "SELECT program, difference, state_changed FROM runs")
    assert name == "counting"
    assert json.loads(difference)["stored"] == "`signal 'stop'`"
    assert since > running_since


# ------------------------------------------------------------ SECURITY.md

SECRET = "sk_live_1234"  # noqa: S105


@dataclass
class Gateway:
    key: str

    def charge(self, *_: object) -> Gateway:
        return self

    def refuse(self) -> None:
        raise KeyError(self)


@dataclass
class Login:
    user: str
    password: str = field(repr=False)


@program
def paying(gateway: Gateway, ending: str) -> Do[None, Any]:
    yield from free_log("warning", "paying", gateway=gateway)
    yield from free_call(gateway.charge, [gateway])
    if ending == "step fails":
        yield from free_call(gateway.refuse)
    if ending == "refused":
        yield from free_call(len, [gateway, object()])
    raise ValueError(f"no use of {gateway}")


@pytest.mark.parametrize("ending", ["step fails", "refused", "body fails"])
async def test_nothing_of_a_shared_object_but_its_name_is_stored_or_shown(
    file: Path, ending: str, caplog: pytest.LogCaptureFixture
) -> None:
    gateway = Gateway(SECRET)
    async with process(paying, path=file, shared={"gateway": gateway}) as durable:
        await durable.start(paying(gateway, ending), id="r")
        await until(lambda: durable.runs("stuck"))
        assert SECRET not in repr(await durable.status("r"))
        await durable.fail("r")
        await until(lambda: durable.runs("failed"))
        assert "gateway" in (await durable.status("r")).program
    assert SECRET not in caplog.text
    assert SECRET not in str(sql(file, "SELECT * FROM runs JOIN events ON run = id"))


@pytest.mark.search
@simulated
async def test_a_hidden_field_is_in_no_text_of_a_run() -> None:
    login = Login("ada", SECRET)
    await life(free_call(bool, login).then(free_sleep(DAY)), 1)
    with pytest.raises(RunStuck) as stuck:
        await life(pure(login))
    async with outsider() as durable:
        texts = [event.what + event.reaction for event in await events_of(durable)]
    assert "Login(user=<str>)" in stuck.value.reason
    assert SECRET not in stuck.value.reason + "".join(texts)


@dataclass
class LoginFailed(Exception):
    user: str
    password: str = field(repr=False)


def log_in() -> None:
    raise LoginFailed("ada", SECRET)


async def test_a_hidden_field_of_an_exception_is_not_shown_or_logged(
    file: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with pytest.raises(RunStuck):
        await life(free_call(log_in), path=file)
    texts = [shown(body) for [body] in sql(file, "SELECT body FROM events")]
    assert "in log_in" in caplog.text
    assert SECRET not in caplog.text + "".join(texts)


@program
def paying_what_is_quoted() -> Do[Any]:
    cents = yield from free_call(abs, 100)
    yield from free_wait_for_signal("go")
    return (yield from free_call(str, cents))


async def test_whoever_writes_the_file_decides_what_a_program_sees(file: Path) -> None:
    async with process(paying_what_is_quoted, path=file) as durable:
        await durable.start(paying_what_is_quoted(), id="r")
        await waiting(durable)
    sql(file, "UPDATE events SET body = replace(body, '100', '1') WHERE kind = 'step'")
    async with process(paying_what_is_quoted, path=file) as durable:
        await durable.signal("r", "go")
        assert await durable.result("r") == "1"


@pytest.mark.search
async def test_whoever_writes_the_file_can_start_only_the_programs_and_names_no_step(
    file: Path,
) -> None:
    async with process(counting, path=file) as durable:
        for run in "program", "step":
            await durable.start(counting(1), id=run)
            await waiting(durable, run)
    sql(file, "UPDATE events SET key = 'paying' WHERE run = 'program' AND n = 0")
    sql(file, "UPDATE events SET reaction = replace(reaction, 'abs', 'exit') WHERE run = 'step'")
    async with process(counting, path=file) as durable:
        with pytest.raises(RunStuck, match="paying is not among the programs"):
            await durable.result("program")
        with pytest.raises(RunStuck, match="its journal has `call exit"):
            await durable.result("step")


async def test_whoever_writes_the_tables_of_postgres_can_do_the_same_and_no_more(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    async with process(counting, paying_what_is_quoted, path=postgres_url) as durable:
        await durable.start(paying_what_is_quoted(), id="value")
        await waiting(durable, "value")
        for run in "program", "step":
            await durable.start(counting(1), id=run)
            await waiting(durable, run)
    for change in (
        "body = replace(body, '100', '1') WHERE run = 'value' AND kind = 'step'",
        "key = 'paying' WHERE run = 'program' AND n = 0",
        "reaction = replace(reaction, 'abs', 'exit') WHERE run = 'step'",
    ):
        postgres_server.sql(f"UPDATE effactor_events SET {change}", postgres_url)  # noqa: S608
    async with process(counting, paying_what_is_quoted, path=postgres_url) as durable:
        for run in "value", "program", "step":
            await durable.signal(run, "go")
        assert await durable.result("value") == "1"
        with pytest.raises(RunStuck, match="paying is not among the programs"):
            await durable.result("program")
        with pytest.raises(RunStuck, match="its journal has `call exit"):
            await durable.result("step")
