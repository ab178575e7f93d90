"""The table, the buffer and the readers of the progress log, each alone. They are quick to run."""

import asyncio
import math
from collections.abc import Iterator
from functools import partial
from types import SimpleNamespace
from typing import Any, cast
from unittest.mock import Mock

import pytest
from lives import simulated
from releases.direct_tables import DirectTables, direct_tables

from effactor._steps.progress import ProgressAttempt
from effactor.durable import ProgressEntry
from effactor.errors import RunStuck, RunSuspended, StoreFailed
from effactor_interpreters.durable.sql import progress_buffer, progress_log, progress_readers
from effactor_interpreters.durable.sql.inbox import UnknownRun
from effactor_interpreters.durable.sql.progress_buffer import ProgressBuffer
from effactor_interpreters.durable.sql.progress_log import PROGRESS, Batch, LogPosition, StoredBatch
from effactor_interpreters.durable.sql.progress_readers import ProgressReaders
from effactor_interpreters.durable.sql.run_ownership import ENDED, LostRun, Ownership
from effactor_interpreters.storage.database import Hints
from effactor_interpreters.storage.values import Values

OWNED = Ownership("r", "ada", 1)


@pytest.fixture
def tables() -> Iterator[DirectTables]:
    with direct_tables() as made:
        made.insert("runs", id="r", owner="ada", epoch=1, state="running")
        yield made


async def settle() -> None:
    for _ in range(8):
        await asyncio.sleep(0)


# ---------------------------------------------------------------- the table


def entries_after(tables: DirectTables, after: int) -> list[ProgressEntry]:
    position = LogPosition("r", after)
    page = tables.write(progress_log.read_pages([position]))[position]
    return progress_log.entries_in(page, position, Values())


def test_a_batch_is_stored_once_and_only_by_the_owner(tables: DirectTables) -> None:
    first = Batch(1, ["k\t1\t1", 'k\t0\t"a b"'])
    tables.write(progress_log.append(OWNED, [first]))
    tables.write(progress_log.append(OWNED, [first, Batch(2, ["\t0\t3"])]))
    tables.update("runs", epoch=2)
    with pytest.raises(LostRun):
        tables.write(progress_log.append(OWNED, [first._replace(number=3)]))
    tables.write(progress_log.append(OWNED._replace(epoch=2), [first]))
    assert tables.column("progress", "latest") == ['"a b"', "3", '"a b"']
    assert entries_after(tables, 1)[:3] == [
        (2, "a b", "k", False),
        (3, 3, "", False),
        (4, 1, "k", True),
    ]
    tables.update("progress", head="x")
    with pytest.raises(RunStuck, match=r"'r'.*its progress log is damaged"):
        entries_after(tables, 0)


def test_several_batches_that_are_sent_again_are_stored_once(tables: DirectTables) -> None:
    batches = [Batch(1, ["\t0\t1"]), Batch(2, ["\t0\t2"])]
    for _ in range(2):
        tables.write(progress_log.append(OWNED, batches))
    assert tables.column("progress", "latest") == ["1", "2"]


def test_old_batches_are_deleted_from_time_to_time(
    tables: DirectTables, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(progress_log, "KEPT_BYTES", 8)
    monkeypatch.setattr(progress_log, "_TRIM_INTERVAL", 8)
    oldest: list[int] = []
    for number in range(1, 7):
        tables.write(progress_log.append(OWNED, [Batch(number, ["\t0\t0"])]))
        oldest.append(entries_after(tables, 0)[0].number)
    assert oldest == [1, 1, 1, 3, 3, 5]
    assert len(entries_after(tables, 4)) == 2
    for after in 1, 3:
        with pytest.raises(LookupError, match=f"entries {after + 1} to 4 of the run 'r'"):
            entries_after(tables, after)


# ---------------------------------------------------------------- the buffer


def new_world() -> Mock:
    return Mock(clock=Mock(return_value=0.0), is_on_loop=Mock(return_value=True))


def test_the_buffer_wakes_its_driver_at_once_and_then_by_one_timer() -> None:
    world = new_world()
    wake = Mock()
    buffer = ProgressBuffer("r", world, wake)
    attempt = ProgressAttempt("k")
    assert not buffer.is_due
    assert buffer.take(["9"]) == [Batch(1, ["\t0\t9"])]
    for _ in range(2):
        buffer.add("0", attempt)
    assert buffer.is_due
    wake.assert_called_once()
    buffer.take()
    timer = world.call_later.return_value
    for number, stop in enumerate([buffer.take, buffer.close], 1):
        buffer.add("0", attempt)
        assert not buffer.is_due
        assert world.call_later.call_count == number
        stop()
        assert timer.cancel.call_count == number
    buffer.take()
    buffer.add("0", attempt)
    assert world.call_later.call_count == 2
    buffer.take()
    seconds, fire, _ = world.call_later.call_args.args
    assert seconds == 0.05
    fire()
    assert buffer.take() == []
    assert not buffer.is_due
    world.clock.return_value = 0.05
    world.is_on_loop.return_value = False
    buffer.add("0", attempt)
    assert not buffer.is_due
    world.from_thread.call_args.args[1]()
    assert buffer.is_due


def test_the_buffer_limits_its_batches_and_its_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(progress_buffer, "_BATCH_BYTES", 10)
    monkeypatch.setattr(progress_buffer, "_MOST_WAITING_BYTES", 6)
    buffer = ProgressBuffer("r", new_world(), Mock())
    add = partial(buffer.add, "0", ProgressAttempt("k"))
    for first in 1, 3:
        for _ in range(3):
            add()
        with pytest.raises(RuntimeError, match="of the run 'r' wait for the database"):
            add()
        assert {each.number: len(each.lines) for each in buffer.take()} == {first: 2, first + 1: 1}
        with pytest.raises(RuntimeError):
            add()
        buffer.on_stored()


async def test_the_buffer_drops_a_replaced_attempt_and_flushes_what_is_being_written() -> None:
    buffer = ProgressBuffer("r", new_world(), Mock())
    old = ProgressAttempt("k")
    new = ProgressAttempt("k")
    await buffer.flush()
    buffer.add("0", old)
    assert buffer.is_due
    first = asyncio.ensure_future(buffer.flush())
    await settle()
    for attempt in new, old, new:
        buffer.add("0", attempt)
    assert buffer.take(["9"]) == [Batch(1, ["k\t1\t0", "k\t1\t0", "k\t0\t0", "\t0\t9"])]
    during_write = asyncio.ensure_future(buffer.flush())
    await settle()
    buffer.add("0", new)
    last = asyncio.ensure_future(buffer.flush())
    await settle()
    assert buffer.is_due
    flushes = [first, during_write, last]
    assert not any(each.done() for each in flushes)
    buffer.on_stored()
    await settle()
    assert [each.done() for each in flushes] == [True, True, False]
    buffer.take()
    after_take = asyncio.ensure_future(buffer.flush())
    buffer.close()
    await settle()
    for flush in last, after_take:
        with pytest.raises(LostRun, match="r"):
            flush.result()


async def test_a_flush_waits_for_the_last_entry_of_a_write() -> None:
    buffer = ProgressBuffer("r", new_world(), Mock())
    await buffer.flush()
    for _ in range(2):
        buffer.add("0", ProgressAttempt("k"))
        buffer.take()
        flush = asyncio.ensure_future(buffer.flush())
        await settle()
        assert not flush.done()
        buffer.on_stored()
        await flush


# ---------------------------------------------------------------- the readers


class Reading:
    """Readers of a database that answers at once, or raises the next of its *errors*."""

    def __init__(self, tables: DirectTables, poll_interval: float = math.inf) -> None:
        self.errors: list[Exception] = []
        self.polls = 0
        self.hints = Hints()
        self._tables = tables
        database = SimpleNamespace(read=self._read, hints=self.hints, poll_interval=poll_interval)
        self.readers = ProgressReaders(cast("Any", database), Mock(new_context=lambda: None))

    async def _read(self, make: Any) -> Any:
        self.polls += 1
        if self.errors:
            raise self.errors.pop()
        return self._tables.write(make())

    async def ask(self, after: int, run: str = "r") -> asyncio.Future[Any]:
        answer = asyncio.ensure_future(self.readers.read(LogPosition(run, after)))
        await settle()
        return answer

    async def hint(self, topic: str) -> None:
        self.hints.send(topic)
        await settle()


async def test_one_poll_serves_all_readers_and_ends_with_the_last(tables: DirectTables) -> None:
    reading = Reading(tables)
    leaves, stays = [await reading.ask(0) for _ in range(2)]
    with pytest.raises(UnknownRun, match="other"):
        (await reading.ask(0, "other")).result()
    with pytest.raises(LookupError, match="after is 1, but the log of the run 'r' ends at 0"):
        (await reading.ask(1)).result()
    tables.write(progress_log.append(OWNED, [Batch(1, ["\t0\t1"])]))
    reading.hints.send(PROGRESS)
    leaves.cancel()
    await settle()
    assert stays.result() == [StoredBatch(1, "\t0\t1")]
    await reading.hint(PROGRESS)
    assert reading.polls == 5

    leaves, stays = [await reading.ask(1) for _ in range(2)]
    leaves.cancel()
    reading.readers.suspend()
    await settle()
    with pytest.raises(RunSuspended, match="'r'"):
        stays.result()

    at_end = await reading.ask(1)
    tables.update("runs", state="succeeded")
    tables.insert("events", run="r", n=1, kind="end", body="the exit")
    await reading.hint(ENDED)
    assert at_end.result() == "the exit"
    tables.update("runs", state="stuck", owner=None)
    assert isinstance((await reading.ask(1)).exception(), RunStuck)


async def test_readers_wait_only_through_an_outage_of_a_database_that_has_answered(
    tables: DirectTables, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(progress_readers, "_LONGEST_PAUSE", 0)
    outage = StoreFailed("db", "it restarts")
    reading = Reading(tables)
    reading.errors = [outage]
    assert (await reading.ask(0)).exception() is outage
    reader = await reading.ask(0)
    for outages in 1, 2:
        reading.errors = [outage] * outages
        await reading.hint(PROGRESS)
        assert not reading.errors
        assert caplog.text.count("it restarts") == outages
    reading.errors = [KeyError()]
    await reading.hint(PROGRESS)
    assert isinstance(reader.exception(), KeyError)


@simulated
async def test_many_hints_cause_few_polls_and_so_does_an_outage() -> None:
    with direct_tables() as tables:
        tables.insert("runs", id="r", state="running")
        reading = Reading(tables, poll_interval=1000)
        reader = await reading.ask(0)
        for polls in 5, 6:
            for _ in range(9):
                await asyncio.sleep(0.01)
                await reading.hint(PROGRESS)
            assert reading.polls == polls
            reading.errors = [StoreFailed("db", "it restarts")]
        reader.cancel()
