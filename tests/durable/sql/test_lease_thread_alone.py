"""`LeaseThread` and `watch_worker_loop`, with a fake database and a clock that the test moves."""

import asyncio
import threading
from collections.abc import AsyncIterator, Callable
from functools import partial
from types import SimpleNamespace
from typing import Any, NamedTuple, override
from unittest.mock import Mock

import pytest
from waiting import TIMEOUT

from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.sql import loop_watch
from effactor_interpreters.storage.lease_thread import LeaseThread
from effactor_interpreters.storage.postgres.database import ServerIsFull
from effactor_interpreters.storage.transactions import Transaction, execute

LEASE = 10  # so the thread checks once a second


class Call(NamedTuple):
    """A transaction that the database has got, and the thread in which it has run."""

    sql: str
    thread: str
    options: dict[str, bool]


class Database:
    """Has the methods of `PostgresDatabase` that the thread uses, and is its own reserved pool."""

    def __init__(self) -> None:
        self.calls: list[Call] = []
        self.is_full = False
        self.is_closed = False

    def new_reserved_pool(self) -> Database:
        return self

    def close(self) -> None:
        self.is_closed = True

    def replace_connections(self) -> None:
        self.is_full = False

    async def write(self, make: Callable[[], Transaction[Any]], **options: bool) -> str:
        self.calls.append(Call(next(make()).sql, threading.current_thread().name, options))
        return "result"

    read = write

    async def write_on(
        self, pool: object, make: Callable[[], Transaction[Any]], **options: bool
    ) -> str:
        assert pool is self
        if self.is_full:
            raise ServerIsFull
        return await self.write(make, **options)


class ManualLoop(asyncio.SelectorEventLoop):
    now = 0.0

    @override
    def time(self) -> float:
        return self.now


class Worker:
    """Owns a `LeaseThread`. Its methods without `async` block the loop of the test."""

    def __init__(self) -> None:
        self.database = Database()
        self.loop = ManualLoop()
        self.hangs: list[float] = []
        database: Any = self.database
        self.thread = LeaseThread(database, LOG)

    async def start(self) -> None:
        def on_hang() -> None:
            self.hangs.append(self.loop.now)

        self.thread.start(partial(loop_watch.watch_worker_loop, self.thread, LEASE, on_hang))
        await self.thread.reserve_connection()
        self.stand_still(0)
        await asyncio.sleep(0)  # the first turn, which the thread waits for

    def block(self, seconds: int) -> None:
        for _ in range(seconds):
            self.stand_still(1)

    def stand_still(self, seconds: float) -> None:
        """Move the clock at once, and wait until the thread has reacted and has logged."""

        async def react() -> None:
            self.loop.now += seconds
            for _ in range(5):
                await asyncio.sleep(0)

        asyncio.run_coroutine_threadsafe(react(), self.loop).result(TIMEOUT)
        join_threads("effactor-lease-log")


def join_threads(name: str) -> None:
    for thread in threading.enumerate():
        if thread.name == name:
            assert thread.daemon
            thread.join(TIMEOUT)
            assert not thread.is_alive()


@pytest.fixture
async def worker(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Worker]:
    worker = Worker()
    monkeypatch.setattr(asyncio, "new_event_loop", lambda: worker.loop)
    monkeypatch.setattr(loop_watch, "time", SimpleNamespace(monotonic=worker.loop.time))
    yield worker
    monkeypatch.undo()
    worker.thread.stop()
    join_threads("effactor-lease")
    join_threads("effactor-lease-log")  # or a late line would reach the next test
    assert worker.loop.is_closed()
    assert worker.database.is_closed


async def test_a_block_gets_a_warning_after_0_3_leases_and_ends_the_lease_after_30(
    worker: Worker, caplog: pytest.LogCaptureFixture
) -> None:
    await worker.start()
    worker.block(1 + 2)  # the first check still finds the last turn
    assert not caplog.records
    worker.block(1)
    [warning] = caplog.records
    assert warning.levelname == "WARNING"
    assert "blocked for 3 s, so all its runs wait; it keeps them for up to 300 s" in warning.message
    assert "in block\n    self.stand_still(1)\n  File" in warning.message
    assert warning.message.index("worker.block(1)") < warning.message.index("in stand_still")
    worker.block(297)
    assert worker.hangs == [301]
    error = caplog.records[-1]
    assert error.levelname == "ERROR"
    assert "blocked for 300 s, so it leaves its runs" in error.message
    assert "worker.block(297)" in error.message
    worker.block(10)
    assert worker.hangs == [301]
    assert caplog.records[-1] is error


@pytest.mark.parametrize(
    ("lines", "warnings_at"),
    [
        ("aaaaaaaa", "..a....."),
        ("aaaabbbbcccc", "..a...b...c."),
        ("aabbbb", "..b..."),
        ("abbbbb", "..b..."),
        ("abcdefgh", "..c....."),
        ("aaabbabba", "..a......"),
        ("aaabbbaaabbb", "..a..b......"),
    ],
)
def test_within_one_block_only_a_new_line_at_which_the_loop_stays_gets_a_further_warning(
    lines: str, warnings_at: str
) -> None:
    """Each letter is the line at which one check finds the loop."""
    block = loop_watch._Block()
    found = [line if block.add_check(((line, 1),)) else "." for line in lines]
    assert "".join(found) == warnings_at


async def test_a_second_line_of_one_block_gets_its_own_warning(
    worker: Worker, caplog: pytest.LogCaptureFixture
) -> None:
    await worker.start()
    worker.block(1 + 3)
    # The innermost frames vary, so it may take some checks until three in a row are the same.
    while len(caplog.records) < 2 and not worker.hangs:
        worker.block(1)  # the second line
    assert caplog.records[1].levelname == "WARNING"
    assert "# the second line" in caplog.messages[1]


async def test_a_loop_that_never_turns_after_the_start_is_reported(
    worker: Worker, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    lost: list[object] = []
    monkeypatch.setattr(worker.thread, "call_on_worker_loop", lost.append)
    await worker.start()
    worker.block(3)
    [text] = caplog.messages
    assert "blocked for 3 s" in text


async def test_each_turn_of_the_loop_begins_the_count_anew(
    worker: Worker, caplog: pytest.LogCaptureFixture
) -> None:
    await worker.start()
    for _ in range(3):
        worker.block(1 + 2)
        await asyncio.sleep(0)
    assert not caplog.records
    for _ in range(2):
        worker.block(1 + 3)
        await asyncio.sleep(0)
    assert ["blocked for 3 s" in text for text in caplog.messages] == [True, True]


async def test_a_pause_of_the_process_is_reported_and_is_no_block(
    worker: Worker, caplog: pytest.LogCaptureFixture
) -> None:
    await worker.start()
    worker.stand_still(1 + 2.5)
    assert not caplog.records
    for seconds in 3, 1000:
        worker.stand_still(1 + seconds)
        assert caplog.records[-1].levelname == "WARNING"
        text = f"stood still for {seconds}.0 s, and could not renew its lease of 10 s"
        assert text in caplog.messages[-1]
    assert len(caplog.records) == 2
    assert not worker.hangs


async def test_a_pause_is_reported_although_the_worker_stops_the_thread_before_its_next_check(
    worker: Worker, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    await worker.start()
    # The thread's loop keeps its time, so only the stop ends the thread's sleep.
    monkeypatch.setattr(loop_watch, "time", SimpleNamespace(monotonic=lambda: 1 + 20))
    worker.thread.stop()
    join_threads("effactor-lease")
    join_threads("effactor-lease-log")
    [text] = caplog.messages
    assert "stood still for 20.0 s" in text


async def test_a_thread_that_cannot_start_closes_its_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    worker = Worker()
    with monkeypatch.context() as patches:
        patches.setattr(asyncio, "new_event_loop", lambda: worker.loop)
        patches.setattr(threading.Thread, "start", Mock(side_effect=RuntimeError("no thread")))
        with pytest.raises(RuntimeError, match="no thread"):
            await worker.start()
    assert worker.loop.is_closed()


async def test_a_task_that_fails_is_logged_and_one_that_is_stopped_is_not(
    worker: Worker, caplog: pytest.LogCaptureFixture
) -> None:
    defect = ZeroDivisionError()
    cleaned: list[str] = []

    async def fail() -> None:
        raise defect

    async def wait() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            cleaned.append("wait")

    async def spawn() -> None:
        for work in fail(), wait(), asyncio.sleep(0):
            worker.thread.spawn(work)

    await worker.start()
    await worker.thread.run(spawn())
    worker.stand_still(0)
    worker.thread.stop()
    join_threads("effactor-lease")
    join_threads("effactor-lease-log")
    [record] = caplog.records
    assert record.levelname == "ERROR"
    assert record.message == "the thread that renews this replica's lease has failed"
    assert record.exc_info is not None
    assert record.exc_info[1] is defect
    assert cleaned == ["wait"]


@pytest.mark.parametrize("is_full", [False, True])
async def test_on_a_full_server_the_start_makes_room_for_itself_and_for_the_pool(
    worker: Worker, is_full: bool
) -> None:
    worker.database.is_full = is_full
    await worker.start()
    own, *of_pool = worker.database.calls
    options = {"is_one_statement": True, "waits_for_room": is_full}
    assert own == Call("SELECT 1", "effactor-lease", options)
    assert of_pool == [Call("SELECT 1", threading.current_thread().name, {})] * is_full


@pytest.mark.parametrize("options", [{}, {"is_one_statement": True}])
async def test_a_write_uses_the_loop_of_the_worker_only_while_the_server_is_full(
    worker: Worker, options: dict[str, bool]
) -> None:
    await worker.start()
    for worker.database.is_full in True, False:
        write = worker.thread.write(partial(execute, "SELECT 2"), **options)
        assert await worker.thread.run(write) == "result"
    _ping, borrowed, own = worker.database.calls
    common = {"is_one_statement": False, **options}
    assert borrowed.thread == threading.current_thread().name
    assert borrowed.options == {**common, "is_repeatable": True}
    assert own == Call("SELECT 2", "effactor-lease", {**common, "waits_for_room": False})
