"""`signal(..., start=call)`: each hard case. test_random_rounds.py has the oracle."""

import asyncio
import re
import sys
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import DAY, Engine, engine_of, outsider, process, simulated, waits
from overlaps import new_tables
from postgres_node import PostgresNode
from releases.direct_tables import direct_tables
from waiting import until

from effactor import (
    Do,
    Timeout,
    fail,
    free_call,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    program,
)
from effactor.durable import Durable
from effactor.errors import Failed, RunCancelled, RunStuck
from effactor.programs import Again, never, step_key
from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.pruning import Cutoff
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.sql import (
    inbox,
    journal,
    old_signal_keys,
    rounds,
    run_ownership,
    statuses,
)
from effactor_interpreters.durable.sql.inbox import NewItem
from effactor_interpreters.durable.sql.round_secrets import PreviousRound
from effactor_interpreters.storage.transactions import execute

on_sql = on_engines("simulated", "sqlite", "postgres")
GO = "signal 'go'"


@program
def drain() -> Do[list[Any], Any]:
    values: list[Any] = []
    with suppress(Timeout):
        while True:
            values.append((yield from free_wait_for_signal("wanted").timeout(0.01)))
    return values


@program
def read_one(label: str = "") -> Do[Any, Any]:
    value = yield from free_wait_for_signal("wanted")
    return label, value, (yield from free_call(step_key))


@program
def gated(error: str = "") -> Do[None, Any]:
    """Read one signal, and end when the test says so."""
    yield from free_wait_for_signal("wanted", int)
    yield from free_wait_for_signal("go")
    if error == "bug":
        raise KeyError(error)
    if error:
        yield from fail(error)


@program
def fails_unread(seconds: float = 0) -> Do[None, Any]:
    yield from free_sleep(seconds)
    yield from fail("offline")


@program
def slow_cleanup() -> Do[None, Any]:
    yield from free_wait_for_signal("never").ensure(free_wait_for_signal("go"))


@program
def again(*, reads: bool) -> Do[Again, Any]:
    if reads:
        yield from free_wait_for_signal("wanted")
    return Again(fails_unread())


JOBS = (drain, read_one, gated, fails_unread, slow_cleanup, again)


async def send(durable: Durable, start: Any, *values: object) -> None:
    for value in values:
        await durable.signal("r", "wanted", value, key=str(value), start=start)


async def all_ended(durable: Durable) -> None:
    with suppress(Failed, RunCancelled):
        await durable.result("r")


async def rest(durable: Durable) -> list[Any]:
    """Return the signals that wait for the next round, and compare the status with them."""
    await all_ended(durable)
    count = (await durable.status("r")).waiting_signals
    await durable.signal("r", "wanted", "last", start=drain())
    *values, last = await durable.result("r")
    assert last == "last"
    assert count == len(values)
    return values


async def column(durable: Durable, query: str) -> list[object]:
    return [value for [value] in await engine_of(durable).database.read(partial(execute, query))]


@on_sql
async def test_an_id_is_free_again_and_each_round_has_its_own_call_and_keys(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        keys = set()
        starts = []
        for number, label in enumerate("abb", 1):
            await send(durable, read_one(label), number)
            *result, key = await durable.result("r")
            assert result == [label, number]
            assert re.fullmatch(r"r/[0-9a-f]{16}/\d", key)
            keys.add(key)
            status = await durable.status("r")
            starts.append(status.started)
            assert status.program == f"read_one('{label}')"
            assert (status.rounds, status.failed_rounds, status.last_failure_at) == (
                number,
                0,
                None,
            )
            assert len((await engine_of(durable).events("r")).events) == 4
            await asyncio.sleep(0.001)
        assert len(keys) == 3
        assert starts == sorted(set(starts))
        await durable.start(read_one("b"), id="r")  # which starts each id only once
        with pytest.raises(LookupError, match="has ended"):
            await durable.signal("r", "wanted")


@pytest.mark.thorough
@on_sql
async def test_unread_signals_begin_rounds_with_the_latest_start(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        await send(durable, gated("rejected"), 0)
        await send(durable, gated("replaced"), 1)
        await send(durable, read_one("new"), *range(2, 20))
        await send(durable, read_one("of a repeated webhook"), 1)
        await waits(durable, "r", GO)
        status = await durable.status("r")
        assert (status.rounds, status.waiting_signals) == (1, 19)
        await durable.signal("r", "go")
        assert (await durable.result("r"))[:2] == ("new", 19)
        status = await durable.status("r")
        assert status.program == "read_one('new')"
        assert (status.rounds, status.waiting_signals, status.failed_rounds) == (20, 0, 1)
        assert "rejected" in status.last_failure
        assert status.last_failure_at is not None
        assert status.last_failure_at <= status.started
        await send(durable, read_one(), 0, 19)
        assert await durable.status("r") == status


@on_sql
async def test_a_round_that_reads_nothing_is_repeated_only_for_a_new_signal(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        for number in 1, 2:
            await send(durable, fails_unread(), number)
            await all_ended(durable)
            assert (await durable.status("r")).failed_rounds == number
        assert await rest(durable) == [1, 2]


@pytest.mark.parametrize("start", [None, fails_unread(10)], ids=["plain", "with start"])
@simulated
async def test_a_signal_during_such_a_round_is_a_new_one(
    start: Any, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.clear()
    async with process(*JOBS) as durable:
        await send(durable, fails_unread(10), 1)
        await asyncio.sleep(5)
        await send(durable, start, 2)
        await all_ended(durable)
        assert (await durable.status("r")).rounds == 2
        assert caplog.text.count("the run 'r' has failed") == 2
        assert caplog.text.count("has ended without reading") == 1


def lines_about_waiting(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [line for line in caplog.messages if "has ended without reading" in line]


@pytest.mark.parametrize("verb", ["cancel", "terminate"])
@pytest.mark.parametrize("has_worker", [True, False])
@pytest.mark.parametrize("signals", [1, 3])
@simulated
async def test_the_signals_behind_a_stopped_round_are_logged_once_and_counted(
    verb: str, has_worker: bool, signals: int, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.clear()
    async with (process if has_worker else outsider)(*JOBS) as durable:
        await send(durable, gated(), *range(signals))
        await asyncio.sleep(5)
        for _ in range(2):
            await getattr(durable, verb)("r")
            await asyncio.sleep(5)
        left = signals - 1 if has_worker else signals
        assert (await durable.status("r")).waiting_signals == left
        counts = await engine_of(durable).signals_without_round()
        assert counts["gated"] == left
    line = (
        f"""a round of 'r' has ended without reading ["signal 'wanted'"]; """
        f"waiting signals: {left}, until a signal with start= begins the next round; "
        "send such a signal, and check that the workflow begins with free_wait_for_signal for "
        "these names"
    )
    assert lines_about_waiting(caplog) == ([line] if left else [])


@simulated
async def test_signals_that_later_rounds_have_read_are_counted_no_more() -> None:
    async with process(*JOBS) as durable:
        await send(durable, gated(), 0, 1)
        await asyncio.sleep(5)
        await durable.terminate("r")
        assert (await engine_of(durable).signals_without_round())["gated"] == 1
        await durable.signal("r", "go", start=gated())
        await durable.result("r")
        assert (await engine_of(durable).signals_without_round())["gated"] == 0


@pytest.mark.parametrize(("reads", "left"), [(True, []), (False, [1, 2])])
@simulated
async def test_a_read_before_an_again_counts(reads: bool, left: list[int]) -> None:
    async with process(*JOBS) as durable:
        await send(durable, fails_unread(), 1)
        await all_ended(durable)
        await send(durable, again(reads=reads), 2)
        assert await rest(durable) == left


@simulated
async def test_the_exit_of_a_child_is_neither_a_read_nor_a_new_signal() -> None:
    @program
    def parent() -> Do[None, Any]:
        yield from free_run_child(fails_unread())

    async with process(*JOBS, parent) as durable:
        await send(durable, parent(), 1)
        assert await rest(durable) == [1]


@on_sql
async def test_the_id_of_an_order_gets_no_rounds(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        await durable.start(read_one(), id="r")
        for _ in "running", "ended":
            with pytest.raises(ValueError, match=r"'r' belongs to read_one\(\), .* only once"):
                await send(durable, read_one(), 1)
            await send(durable, None, 2)
            assert (await durable.result("r"))[1] == 2
        assert (await durable.status("r")).rounds == 0


@on_sql
async def test_signals_wait_while_a_round_is_stuck(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        await send(durable, gated("bug"), 0)
        await durable.signal("r", "go")
        for number in 1, 2:
            await send(durable, drain(), number)
            with pytest.raises(RunStuck, match="KeyError"):
                await durable.result("r")
            assert (await durable.status("r")).waiting_signals == number
        await durable.fail("r")
        assert await durable.result("r") == [1, 2]
        assert "KeyError" in (await durable.status("r")).last_failure


@pytest.mark.thorough
@on_sql
async def test_unread_signals_outlast_cancel_and_terminate(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        for first, end in (0, durable.cancel), (100, durable.terminate), (200, durable.terminate):
            await send(durable, gated(), f"set aside {first}", *range(first, first + 20))
            await waits(durable, "r", GO)
            assert await end("r")
            with pytest.raises(RunCancelled):
                await durable.result("r")
            assert not await end("r")
            assert await rest(durable) == list(range(first + 1, first + 20))
        assert (await durable.status("r")).rounds == 6


@on_sql
async def test_a_signal_with_start_during_the_cleanup_begins_the_next_round(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        await send(durable, slow_cleanup(), 1)
        await waits(durable, "r", "signal 'never'")
        await durable.cancel("r")
        await waits(durable, "r", GO)
        await send(durable, drain(), 2)
        await durable.signal("r", "go")
        assert await durable.result("r") == [1, 2]


@simulated
async def test_a_cancellation_that_its_round_has_missed_reaches_no_later_round() -> None:
    async with process(*JOBS) as durable:
        await send(durable, gated(), 1)
        await waits(durable, "r", GO)
    async with outsider(*JOBS) as web:
        await web.signal("r", "go")
        await web.cancel("r")
        await send(web, drain(), 2)
    async with process(*JOBS) as durable:
        assert await durable.result("r") == [2]
        assert await rest(durable) == []


@pytest.mark.thorough
@simulated
async def test_a_new_round_stops_the_step_of_a_terminated_round_on_its_worker() -> None:
    running: list[str] = []

    async def work() -> None:
        running.append(step_key())
        try:
            await asyncio.sleep(DAY)
        finally:
            running.remove(step_key())

    @program
    def busy() -> Do[None]:
        yield from free_call(work)

    async with process(busy), outsider(busy) as web:
        for number in range(8):
            await send(web, busy(), number)
            await asyncio.sleep(1)
            assert len(running) == 1
            await web.terminate("r")


@simulated
async def test_a_fixed_id_of_a_child_makes_the_second_round_stuck() -> None:
    @program
    def parent() -> Do[None, Any]:
        yield from free_wait_for_signal("wanted")
        yield from free_run_child(drain(), id="fixed")

    async with process(drain, parent) as durable:
        await send(durable, parent(), 1, 2)
        with pytest.raises(RunStuck, match=r"'fixed' exists; leave out id=.*rounds.*free_uuid"):
            await durable.result("r")


@simulated
async def test_a_round_of_an_ended_id_waits_among_the_new_runs_without_its_timeouts() -> None:
    @program
    def hurried() -> Do[str, Any]:
        yield from free_call(asyncio.sleep, 1).timeout(5)
        yield from drain()
        return "in time"

    async with process(*JOBS, hurried) as durable:
        await send(durable, fails_unread(1), 1)
        await all_ended(durable)
    async with outsider(hurried) as web:
        await send(web, hurried(), 2)
        poll = await engine_of(web).database.read(partial(run_ownership.poll, "ada"))
        assert (len(poll.begun), len(poll.new)) == (0, 1)
    await asyncio.sleep(DAY)
    async with process(*JOBS, hurried) as durable:
        assert await durable.result("r") == "in time"


@simulated
async def test_senders_do_not_keep_a_round_alive_that_kills_its_workers() -> None:
    async with outsider(*JOBS) as web:
        await send(web, drain(), 1)
        crash = partial(execute, "UPDATE effactor_runs SET crashes = 9, strikes = 6")
        await engine_of(web).database.write(crash)
        await send(web, drain(), 2)
        assert await column(web, "SELECT crashes + strikes FROM effactor_runs") == [15]


@simulated
async def test_result_is_never_that_of_a_round_before_the_callers_signal() -> None:
    async with process(*JOBS) as durable:
        database = engine_of(durable).database
        read = database.read

        async def read_slowly(make: Any) -> Any:
            found = await read(make)
            if getattr(make, "func", None) is statuses.outcomes:
                await asyncio.sleep(2)
            return found

        await send(durable, gated(), 1)
        earlier_caller = asyncio.ensure_future(durable.result("r"))
        await asyncio.sleep(0.1)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(database, "read", read_slowly)
            await durable.signal("r", "go")
            await asyncio.sleep(1)
        await send(durable, fails_unread(10), 2)
        with pytest.raises(Failed):
            await durable.result("r")
        assert await earlier_caller is None


@simulated
async def test_a_driver_does_not_hand_the_end_of_its_round_to_a_caller_of_the_next() -> None:
    async with process(*JOBS) as durable:
        database = engine_of(durable).database
        write = database.write

        async def answer_late(make: Any, **options: bool) -> Any:
            answer = await write(make, **options)
            if await column(durable, "SELECT ended FROM effactor_rounds") == [1]:
                await asyncio.sleep(2)
            return answer

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(database, "write", answer_late)
            await send(durable, drain(), 1)
            await asyncio.sleep(1)
        await send(durable, fails_unread(10), 2)
        with pytest.raises(Failed):
            await durable.result("r")


@simulated
async def test_the_claim_of_a_terminated_round_does_not_replay_the_next_round() -> None:
    replays: list[None] = []

    @program
    def counted() -> Do[None, Any]:
        replays.append(None)
        yield from drain()

    async with process(gated, counted) as durable:
        database = engine_of(durable).database
        read = database.read

        async def read_late(make: Any) -> Any:
            if getattr(make, "func", None) is journal.read_page:
                await asyncio.sleep(2)
            return await read(make)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(database, "read", read_late)
            await send(durable, gated(), 1)
            await asyncio.sleep(1)
            await durable.terminate("r")
            await send(durable, counted(), 2)
            await durable.result("r")
    assert len(replays) == 1


@simulated
async def test_a_round_that_ends_in_the_grace_period_has_a_result() -> None:
    @program
    def busy() -> Do[str, Any]:
        yield from free_wait_for_signal("wanted")
        yield from free_call(asyncio.sleep, 2)
        return "done"

    async with process(busy, grace_period=5) as durable:
        await send(durable, busy(), 1)
        result = asyncio.ensure_future(durable.result("r"))
        await asyncio.sleep(1)
    assert await result == "done"


@simulated
async def test_a_round_that_is_cancelled_before_it_begins_leaves_its_signals() -> None:
    async with outsider(*JOBS) as web:
        await send(web, drain(), 1, 2, 3)
        await web.cancel("r")
    async with process(*JOBS) as durable:
        assert await rest(durable) == [1, 2, 3]


@pytest.mark.parametrize("is_second_round", [False, True])
@simulated
async def test_a_signal_at_which_the_body_raises_is_read(is_second_round: bool) -> None:
    @program
    def picky() -> Do[None, Any]:
        yield from free_wait_for_signal("wanted")
        raise KeyError((yield from free_wait_for_signal("wanted")))

    async with process(*JOBS, picky) as durable:
        if is_second_round:
            await send(durable, gated(), 0)
        await send(durable, picky(), 1, 2, 3)
        if is_second_round:
            await durable.signal("r", "go")
        with pytest.raises(RunStuck, match="KeyError"):
            await durable.result("r")
        count = (await durable.status("r")).waiting_signals
        await durable.terminate("r")
        assert (count, await rest(durable)) == (1, [3])


@dataclass(frozen=True)
class Upload:
    file: str


@simulated
async def test_terminate_frees_an_id_from_a_signal_whose_class_is_gone() -> None:
    async with outsider(*JOBS) as web:
        await send(web, drain(), Upload("old.csv"), 1)
    with pytest.MonkeyPatch.context() as deploy:
        deploy.delattr(sys.modules[__name__], "Upload")
        async with process(*JOBS) as durable:
            with pytest.raises(RunStuck, match="Upload"):
                await durable.result("r")
            await durable.terminate("r")
            assert await rest(durable) == [1]


@pytest.mark.thorough
@simulated
async def test_a_round_that_reads_nothing_does_not_rewrite_its_backlog() -> None:
    backlog = 300
    async with outsider(*JOBS) as web:
        await send(web, fails_unread(1), *range(backlog))
    async with process(*JOBS) as durable:
        await all_ended(durable)
        database = engine_of(durable).database
        count_changed_rows = partial(execute, "SELECT total_changes()")
        [[before]] = await database.write(count_changed_rows)
        await send(durable, fails_unread(1), "one more")
        await all_ended(durable)
        [[after]] = await database.write(count_changed_rows)
        assert after - before < backlog


# ---------------------------------------------------------------- prune and check

KEYS = "SELECT key FROM effactor_signal_keys ORDER BY key"


@on_sql
async def test_prune_deletes_only_the_old_keys_that_an_ended_round_has_read(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        await durable.signal("r", "misspelled", key="typo", start=gated())
        await send(durable, gated(), 1, 2, 3)
        await waits(durable, "r", GO)
        await durable.prune(0)
        assert await column(durable, KEYS) == ["1", "2", "3", "typo"]
        await durable.signal("r", "go")

        async def second_is_read() -> bool:
            status = await durable.status("r")
            return (status.rounds, status.waiting_signals) == (2, 2)

        await until(second_is_read)
        await durable.prune(DAY)
        assert await column(durable, KEYS) == ["1", "2", "3", "typo"]
        await durable.prune(0)
        assert await column(durable, KEYS) == ["2", "3", "typo"]
        await durable.terminate("r")
        assert await durable.prune(0) == 0
        assert await column(durable, KEYS) == ["3", "typo"]


@simulated
async def test_prune_visits_all_ids_and_deletes_those_without_waiting_signals() -> None:
    async with process(*JOBS) as durable:
        for run in "abcr":
            await durable.signal(run, "wanted", key="old", start=drain())
            await durable.result(run)
        for run in "abc":
            await durable.signal(run, "wanted", 1, key="new", start=gated())
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(old_signal_keys, "_BATCH_SIZE", 1)
            assert await durable.prune(0) == 1
        assert await column(durable, KEYS) == ["new"] * 3
        await send(durable, drain(), 1)
        assert (await durable.status("r")).rounds == 1


@simulated
async def test_prune_deletes_a_key_that_the_current_round_has_read_before_an_again() -> None:
    @program
    def continues() -> Do[Again, Any]:
        yield from free_wait_for_signal("wanted")
        return Again(read_one())

    async with process(read_one, continues) as durable:
        await send(durable, continues(), 1)
        await asyncio.sleep(DAY)
        await durable.prune(0)
        assert await column(durable, KEYS) == []


@pytest.mark.thorough
def test_one_transaction_of_prune_deletes_only_some_of_many_keys() -> None:
    """On Postgres, a statement that takes more than 10 seconds fails each time."""
    keys = 20_000
    fill = """
        WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < $1)
        INSERT INTO effactor_signal_keys SELECT 'r', n, 'wanted', n, 0 FROM numbers
    """
    with direct_tables() as tables:
        tables.insert("runs", id="r", next_round="yes")
        tables.write(execute(fill, keys))
        tables.write(old_signal_keys.prune(Cutoff(1.0), ""))
        assert 0 < len(tables.column("signal_keys", "n")) < keys


@on_sql
async def test_check_decodes_the_call_and_the_signals_of_the_next_round(engine: Engine) -> None:
    async with engine.process(*JOBS) as durable:
        await send(durable, gated(), 1)
        await send(durable, read_one(), 2)
        assert await durable.check() == {}
    async with engine.outsider(gated) as deploy:
        assert "next round cannot run: its program read_one" in (await deploy.check())["r"].reason
        await deploy.terminate("r")
        assert await deploy.check() == {}
        garble = partial(execute, "UPDATE effactor_inbox SET body = '{'")
        await engine_of(deploy).database.write(garble)
        assert "next round cannot run" in (await deploy.check())["r"].reason


# ---------------------------------------------------------------- wrong input


@on_engines("temporal")
async def test_temporal_refuses_start(engine: Engine) -> None:
    async with engine.outsider(*JOBS) as web:
        with pytest.raises(ValueError, match="start= needs runs in SQLite or Postgres"):
            await send(web, drain(), 1)


@pytest.mark.parametrize(
    ("where", "start", "error"),
    [
        ("temporal://host:7233/default/shop", drain(), "start= needs runs in SQLite or Postgres"),
        ("shop.db", drain, "signal: start must be"),
        ("shop.db", never(), "must be a call of a function with @program"),
        ("shop.db", gated(), "gated is not among the programs"),
    ],
    ids=["temporal", "no call", "no workflow", "unknown"],
)
@simulated
async def test_a_wrong_start_stores_nothing(where: str, start: Any, error: str) -> None:
    async with outsider(drain, path=where) as web:
        with pytest.raises((TypeError, ValueError), match=error):
            await send(web, start, 1)
        assert await web.runs() == []


# ---------------------------------------------------------------- transactions that overlap

CALL = ProgramCall("sync", "sync()", "digest", '["",[],{},{}]')
READ_ONE = PreviousRound(last_read=JournalEvent(1, 1.0, "signal", "wanted"))
ENDED = rounds.RoundEnd(Ending("succeeded", "", "null"), 1, READ_ONE, spare_secret="spare")  # noqa: S106


def delivery(key: str) -> Any:
    return rounds.deliver(NewItem("r", "signal", "wanted", "null", secret=key), key, CALL, 1.0)


@pytest.mark.parametrize("is_end_first", [True, False])
async def test_the_lock_of_the_row_decides_between_senders_and_the_end_of_a_round(
    postgres_server: PostgresNode, is_end_first: bool
) -> None:
    async with new_tables(postgres_server.new_schema()) as tables:
        second = await tables.write_during(delivery("a"), delivery("b"))
        assert second == inbox.DeliveryOutcome(is_stored=True, number=2)
        [claim] = await tables.write(run_ownership.claim("ada", 2.0, 1, are_new=True))
        update = journal.RunUpdate(claim.ownership, 0, [], "[]", [1, 2], 2)
        both = [rounds.end(update, ENDED, 3.0), delivery("c")]
        await tables.write_during(*(both if is_end_first else both[::-1]))
        with pytest.raises(run_ownership.LostRun):  # as after a commit whose answer was lost
            await tables.write(rounds.end(update, ENDED, 3.0))
        assert await tables.value("SELECT state FROM effactor_runs") == "running"
        assert await tables.value("SELECT ended FROM effactor_rounds") == 1
        assert await tables.value("SELECT n FROM effactor_inbox WHERE n > 0") == 3


def test_a_round_that_begins_at_once_is_a_new_round_for_the_next_owner_too() -> None:
    with direct_tables() as tables:
        tables.write(delivery("a"))
        [first] = tables.write(run_ownership.claim("ada", 2.0, 1, are_new=True))
        tables.write(rounds.end(journal.RunUpdate(first.ownership, 0, [], "[]", [], 1), ENDED, 3.0))
        tables.write(run_ownership.leave("ada", 4.0, is_orderly=False))
        [second] = tables.write(run_ownership.claim("bob", 5.0, 1))
        assert (second.generation, second.first_generation) == (1, 1)
