"""A function in a thread lets others run when it sleeps, or waits for a lock or a socket."""

import _thread
import asyncio
import http.client
import logging
import queue
import re
import select
import signal
import socket
import sqlite3
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Any

import anyio.from_thread
import anyio.to_thread
import pytest

from effactor import Actor, free_ask
from effactor.errors import Deadlock, EscapedEffect, Livelock
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.internals import patches
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.run import Setup

HERE = r"test_thread_waits\.py:\d+"

# All of these are older than any simulation.
LOCK = threading.Lock()
OTHER_LOCK = threading.Lock()
RLOCK = threading.RLock()
CONDITION = threading.Condition()
GUARDS: dict[str, AbstractContextManager[object]] = {
    "Lock": LOCK,
    "RLock": RLOCK,
    "Condition": CONDITION,
    "Semaphore": threading.Semaphore(),
}


def passes(scenario: Any, schedules: int = 20) -> None:
    verdict = explore(scenario, schedules)
    assert verdict.ok, verdict


def error_of(scenario: Any, schedules: int = 50) -> BaseException:
    failure = explore(scenario, schedules).failure
    assert failure is not None
    return failure.error


async def in_threads(*functions: Callable[[], object]) -> list[object]:
    return await asyncio.gather(*map(asyncio.to_thread, functions))


class Account:
    def __init__(self, guard: AbstractContextManager[object] | None = None) -> None:
        self.balance = 0
        self.guard = guard or nullcontext()

    def deposit(self) -> None:
        with self.guard:
            balance = self.balance
            time.sleep(0.05)
            self.balance = balance + 5


# ------------------------------------------------------------------ sleeps and locks


@pytest.mark.search
def test_a_lost_update_is_found_shown_and_replayed() -> None:
    async def scenario() -> None:
        account = Account()

        async def later() -> None:
            await asyncio.sleep(0.5)
            await asyncio.to_thread(account.deposit)

        await asyncio.gather(asyncio.to_thread(account.deposit), later())
        assert account.balance == 10

    failure = explore(scenario, 100).failure
    assert failure is not None
    assert re.search(rf"the thread of later#1 continued after time.sleep at {HERE}", str(failure))
    replays = [replay(scenario, failure.token) for _ in range(2)]
    assert isinstance(replays[0].error, AssertionError)
    assert replays[0].digest == replays[1].digest


@pytest.mark.search
@pytest.mark.parametrize("name", GUARDS)
def test_a_lock_of_a_module_mends_a_lost_update(name: str) -> None:
    async def scenario() -> None:
        account = Account(GUARDS[name])
        await in_threads(account.deposit, account.deposit, account.deposit)
        assert account.balance == 15

    passes(scenario)


def test_a_run_with_a_handler_in_a_thread_does_not_claim_all_schedules() -> None:
    class Blocking(Actor[str]):
        def on_receive(self, message: str) -> None:
            time.sleep(1)

    async def scenario(sim: Simulation) -> None:
        blocking = await sim.system.spawn(Blocking, dispatcher="thread")
        await blocking.ask("work")

    verdict = explore(scenario, strategy="exhaustive")
    assert "not tried: thread switches other than at sleeps" in str(verdict)


def test_a_run_with_a_thread_does_not_claim_all_schedules() -> None:
    async def scenario() -> None:
        await asyncio.to_thread(int)

    verdict = explore(scenario, strategy="exhaustive")
    assert "all schedules" not in str(verdict)
    assert "not tried: thread switches other than at sleeps" in str(verdict)


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["exhaustive"])
def test_others_may_run_between_two_locked_sections(strategy: Any) -> None:
    async def scenario() -> None:
        stock = [1]

        def buy() -> None:
            with LOCK:
                is_in_stock = stock[0] > 0
            with LOCK:
                stock[0] -= is_in_stock

        async def later() -> None:
            await asyncio.to_thread(int)
            await asyncio.to_thread(buy)

        await asyncio.gather(asyncio.to_thread(buy), later())
        assert stock == [0]

    assert not explore(scenario, strategy=strategy).ok


@pytest.mark.search
@pytest.mark.parametrize("name", ["Condition", "Semaphore"])
def test_others_may_run_where_the_standard_library_takes_a_lock_for_the_user(name: str) -> None:
    async def scenario() -> None:
        account = Account()

        def deposit() -> None:
            balance = account.balance
            with GUARDS[name]:
                account.balance = balance + 5

        await in_threads(deposit, deposit)
        assert account.balance == 10

    assert isinstance(error_of(scenario), AssertionError)


@pytest.mark.parametrize("spins_on_lock", [False, True])
def test_time_passes_while_a_thread_busy_waits(*, spins_on_lock: bool) -> None:
    async def scenario() -> None:
        lock = threading.Lock()
        lock.acquire()

        def spin() -> None:
            while spins_on_lock and not lock.acquire(blocking=False):
                pass
            while not spins_on_lock and lock.locked():
                time.sleep(0)

        asyncio.get_running_loop().call_later(0.01, lock.release)
        await asyncio.to_thread(spin)

    assert simulate(scenario, max_steps=500).ok


@pytest.mark.search
def test_a_function_that_takes_a_lock_very_often_does_not_use_up_the_steps() -> None:
    def count() -> None:
        items = queue.Queue[int]()
        for item in range(1000):
            with LOCK:
                items.put(item)

    async def scenario() -> None:
        await asyncio.to_thread(count)

    verdict = explore(scenario, 1, max_steps=900)
    assert verdict.ok, verdict
    assert "further thread switches at calls that need not wait" in str(verdict)


@pytest.mark.search
def test_a_search_tries_both_orders_of_the_threads_of_two_actors() -> None:
    order: list[str] = []
    orders: set[str] = set()

    class Worker(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await asyncio.to_thread(order.append, message)

    def scenario(sim: Simulation) -> None:
        order.clear()
        sim.run_all([free_ask(sim.spawn(Worker, name), name) for name in "ab"])
        orders.add("".join(order))

    assert explore(scenario, strategy="deviations").ok
    assert orders == {"ab", "ba"}


def test_the_lock_of_a_log_handler_may_be_held_over_a_sleep() -> None:
    class Slow(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            time.sleep(1)

    log = logging.Logger("slow")  # noqa: LOG001 - of this test alone
    log.addHandler(Slow())

    async def scenario() -> float:
        await in_threads(partial(log.error, "one"), partial(log.error, "two"))
        return time.monotonic()

    assert simulate(scenario).value == 2


def test_calls_that_overlap_have_threads_of_their_own() -> None:
    local = threading.local()

    def remember(name: str) -> str:
        local.name = name
        time.sleep(1)
        return str(local.name)

    async def scenario() -> None:
        assert await in_threads(partial(remember, "a"), partial(remember, "b")) == ["a", "b"]

    passes(scenario, 5)


@pytest.mark.search
def test_what_threads_give_to_the_loop_arrives_in_order() -> None:
    async def scenario() -> None:
        loop = asyncio.get_running_loop()
        log: list[str] = []
        has_sent = threading.Event()

        def first() -> None:
            loop.call_soon_threadsafe(log.append, "first")
            has_sent.set()

        def second() -> None:
            has_sent.wait()
            loop.call_soon_threadsafe(log.append, "second")

        await in_threads(second, first)
        assert log == ["first", "second"]

    passes(scenario)


# ------------------------------------------------------------------ other waits


@pytest.mark.parametrize("kind", [queue.Queue, queue.SimpleQueue])
def test_a_thread_waits_for_a_queue(kind: Any) -> None:
    async def scenario() -> None:
        jobs = kind()
        asyncio.get_running_loop().call_later(5, jobs.put, "tea")
        with pytest.raises(queue.Empty):
            await asyncio.to_thread(jobs.get, timeout=2)
        assert await asyncio.to_thread(jobs.get) == "tea"
        assert time.monotonic() == 5

    passes(scenario, 5)


@pytest.mark.search
def test_a_thread_that_was_notified_waits_for_the_lock_of_the_condition() -> None:
    async def scenario() -> None:
        items: list[str] = []

        def consume() -> float:
            with CONDITION, CONDITION:
                CONDITION.wait_for(lambda: items)
            return time.monotonic()

        def produce() -> None:
            CONDITION.acquire()
            items.append("tea")
            CONDITION.notify()
            time.sleep(3)
            CONDITION.release()

        assert await in_threads(consume, produce) == [3, None]

    passes(scenario)


@pytest.mark.search
def test_a_callback_of_a_future_runs_in_the_worker_and_may_wait_for_the_loop() -> None:
    async def scenario() -> None:
        loop = asyncio.get_running_loop()
        answers = asyncio.Queue[str]()

        def ask_the_loop(_future: object) -> None:
            answer = asyncio.run_coroutine_threadsafe(asyncio.sleep(1, "tea"), loop).result()
            loop.call_soon_threadsafe(answers.put_nowait, answer)

        ThreadPoolExecutor().submit(int).add_done_callback(ask_the_loop)
        assert await answers.get() == "tea"

    passes(scenario, 3)


def test_a_thread_waits_for_the_loop() -> None:
    def ask(loop: asyncio.AbstractEventLoop) -> list[object]:
        return [
            asyncio.run_coroutine_threadsafe(asyncio.sleep(1, "a"), loop).result(),
            anyio.from_thread.run(asyncio.sleep, 1, "b"),
            anyio.from_thread.run_sync(str, "c"),
        ]

    async def scenario() -> None:
        assert await anyio.to_thread.run_sync(ask, asyncio.get_running_loop()) == ["a", "b", "c"]

    passes(scenario, 5)


def test_a_wait_for_a_lock_times_out_on_virtual_time() -> None:
    async def scenario() -> tuple[bool, float]:
        with LOCK:
            is_taken = await asyncio.to_thread(lambda: LOCK.acquire(timeout=60))
        return is_taken, time.monotonic()

    assert simulate(scenario).value == (False, 60)


@pytest.mark.search
def test_a_timeout_that_only_guards_a_test_is_no_failure() -> None:
    def wait(loop: asyncio.AbstractEventLoop) -> None:
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0.1), loop).result(timeout=0.5)

    async def scenario() -> None:
        await asyncio.to_thread(wait, asyncio.get_running_loop())

    verdict = explore(scenario, 20)
    assert verdict.ok, verdict
    assert "TimeoutError (came early)" in verdict.allowed


def test_endless_polling_is_a_livelock() -> None:
    def poll() -> None:
        while True:
            time.sleep(0.1)

    async def scenario() -> None:
        await asyncio.to_thread(poll)

    assert isinstance(simulate(scenario, max_steps=100).error, Livelock)


# ------------------------------------------------------------------ the loop's thread waits


@pytest.mark.search
def test_the_loop_waits_for_a_lock_that_a_suspended_thread_holds() -> None:
    async def scenario() -> None:
        account = Account(LOCK)

        async def on_the_loop() -> None:
            await asyncio.sleep(0.01)
            account.deposit()

        await asyncio.gather(asyncio.to_thread(account.deposit), on_the_loop())
        assert account.balance == 10

    passes(scenario)


def test_threads_run_and_tasks_do_not_while_the_loop_waits_for_a_future() -> None:
    async def scenario() -> None:
        account = Account()
        task = asyncio.create_task(asyncio.sleep(0))
        with ThreadPoolExecutor() as pool:
            for future in [pool.submit(account.deposit), pool.submit(account.deposit)]:
                future.result()
        assert account.balance == 5, "both have read before one of them has written"
        assert not task.done()

    verdict = explore(scenario, 2)
    assert verdict.ok, verdict
    assert "while the event loop waits" in str(verdict)


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["portfolio", "exhaustive"])
def test_the_order_of_threads_is_a_choice_while_the_loop_waits(strategy: Any) -> None:
    async def scenario() -> None:
        log: list[str] = []
        with ThreadPoolExecutor() as pool:
            list(pool.map(log.append, "ab"))
        assert log == ["a", "b"]

    failure = explore(scenario, strategy=strategy).failure
    assert failure is not None
    assert "the thread append#1 began before the thread of the test began" in str(failure)
    assert isinstance(replay(scenario, failure.token).error, AssertionError)


def test_a_task_that_waits_for_threads_cannot_swallow_what_a_strategy_raises() -> None:
    def choose(_position: int, _options: object) -> int:
        raise LookupError

    async def scenario(_sim: Simulation) -> None:
        with suppress(LookupError), ThreadPoolExecutor() as pool:
            list(pool.map(str, "ab"))

    with guarded():
        run = Setup(scenario, 0, 100, Conditions()).run(choose)
    assert isinstance(run.error, LookupError)


@pytest.mark.parametrize("timeout", [None, 1])
def test_a_loop_that_polls_for_a_thread_in_vain_is_a_livelock(timeout: float | None) -> None:
    def poll() -> None:
        while not threading.Event().wait(timeout):
            pass

    async def scenario() -> None:
        future = ThreadPoolExecutor().submit(poll)
        while not future.done():
            time.sleep(5)  # noqa: ASYNC251 - it is to block the loop

    assert isinstance(simulate(scenario, max_steps=100).error, Livelock)


def test_a_loop_that_waits_for_a_thread_that_waits_for_it_is_a_deadlock() -> None:
    async def scenario() -> None:
        done = threading.Event()
        asyncio.get_running_loop().call_soon(done.set)
        with suppress(Deadlock):
            ThreadPoolExecutor().submit(lambda: done.wait(None)).result()

    error = simulate(scenario).error
    assert isinstance(error, Deadlock)
    assert re.match(rf"/scenario waits at {HERE} for a concurrent.futures.Future", error.waiting[0])
    assert re.match(
        rf"the thread of the test waits for a threading.Event at {HERE}", error.waiting[1]
    )


# ------------------------------------------------------------------ deadlocks


@pytest.mark.parametrize("has_heartbeat", [False, True])
def test_two_locks_in_opposite_order_are_a_deadlock(*, has_heartbeat: bool) -> None:
    def take(first: _thread.LockType, second: _thread.LockType) -> None:
        with first:
            time.sleep(0.01)
            with second:
                pass

    async def beat() -> None:
        while has_heartbeat:  # noqa: ASYNC110
            await asyncio.sleep(0.1)

    async def scenario() -> None:
        takers = in_threads(partial(take, LOCK, OTHER_LOCK), partial(take, OTHER_LOCK, LOCK))
        await asyncio.gather(takers, beat())

    error = simulate(scenario, max_steps=100).error
    assert isinstance(error, Deadlock)
    sentence = rf"the thread of \S+ waits for a threading.Lock at {HERE} \(held by the thread of"
    assert len(re.findall(sentence, str(error))) == 2
    assert "acquire in the same order everywhere" in str(error)
    assert not LOCK.locked()


def test_a_task_that_holds_the_lock_that_its_thread_needs_is_a_deadlock() -> None:
    async def scenario() -> None:
        with RLOCK:
            await asyncio.to_thread(Account(RLOCK).deposit)

    error = simulate(scenario).error
    assert isinstance(error, Deadlock)
    assert error.cycle
    assert "the test waits for the thread of the test" in str(error)
    assert "(held by the test)" in str(error)


# ------------------------------------------------------------------ the end of a run


def test_suspended_threads_are_unwound_and_leave_nothing() -> None:
    log: list[str] = []

    def without_finally() -> None:
        LOCK.acquire()
        RLOCK.acquire()
        time.sleep(60)
        log.append("never")

    def needs_a_lock_to_clean_up() -> None:
        try:
            with CONDITION:
                CONDITION.wait()
        finally:
            with LOCK:
                log.append("cleaned up")

    async def scenario() -> None:
        await asyncio.wait_for(in_threads(needs_a_lock_to_clean_up, without_finally), 5)

    before = set(threading.enumerate())
    assert isinstance(simulate(scenario).error, TimeoutError)
    assert set(threading.enumerate()) <= before
    assert log == ["cleaned up"]
    assert not LOCK.locked()
    assert repr(RLOCK).startswith("<unlocked")
    assert repr(CONDITION).endswith(", 0)>"), "nobody stands in its line"


def test_an_interrupt_during_a_turn_does_not_let_the_function_leave_the_simulation() -> None:
    log: list[str] = []
    handled = queue.SimpleQueue[None]()
    real_get = handled.get

    def interrupt(*_: object) -> None:
        handled.put(None)
        raise KeyboardInterrupt

    def work() -> None:
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGUSR1)
        real_get()
        time.sleep(0.001)
        log.append("continued")

    async def scenario() -> None:
        await asyncio.to_thread(work)

    threads = set(threading.enumerate())
    before = signal.signal(signal.SIGUSR1, interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            simulate(scenario)
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert set(threading.enumerate()) <= threads
    assert not log


def test_the_classes_of_locks_are_the_real_ones_afterwards() -> None:
    async def scenario() -> None:
        await asyncio.to_thread(int)

    def methods() -> list[dict[str, object]]:
        kinds = (type(LOCK), type(RLOCK), queue.SimpleQueue, threading.Condition, sqlite3.Cursor)
        return [dict(vars(kind)) for kind in kinds]

    before = methods()
    simulate(scenario)
    assert methods() == before


def test_an_interrupt_while_the_patches_are_undone_leaves_none(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    real_set = vars(patches)["_set_in_c_class"]

    def interrupt(*_: object) -> None:
        monkeypatch.setattr(patches, "_set_in_c_class", real_set)
        raise KeyboardInterrupt

    async def scenario() -> None:
        await asyncio.to_thread(int)
        monkeypatch.setattr(patches, "_set_in_c_class", interrupt)

    before = dict(vars(sqlite3.Cursor))
    with pytest.raises(KeyboardInterrupt):
        simulate(scenario)
    assert dict(vars(sqlite3.Cursor)) == before


def test_an_interrupt_while_a_thread_starts_leaves_none(monkeypatch: pytest.MonkeyPatch) -> None:
    real_start = threading.Thread.start
    started: list[threading.Thread] = []

    def start(thread: threading.Thread) -> None:
        real_start(thread)
        started.append(thread)
        raise KeyboardInterrupt

    monkeypatch.setattr(threading.Thread, "start", start)
    with pytest.raises(KeyboardInterrupt):
        simulate(partial(in_threads, int))
    started[0].join(5)
    assert not started[0].is_alive()


def test_with_takes_and_releases_a_lock_on_the_loop_by_the_real_methods() -> None:
    async def scenario() -> list[bool]:
        methods = (LOCK.__enter__, LOCK.__exit__)
        return [hasattr(method, "__code__") for method in methods]

    assert simulate(scenario).value == [False, False]


@pytest.mark.parametrize("was_taken_inside", [False, True])
def test_a_thread_outside_of_the_simulation_may_hold_a_lock(*, was_taken_inside: bool) -> None:
    lock = threading.Lock()
    orders = queue.SimpleQueue[None]()
    answers = queue.SimpleQueue[None]()

    def hold() -> None:
        orders.get()
        with lock:
            answers.put(None)
            threading.Event().wait(0.02)

    def let_it_take_the_lock() -> None:
        orders.put(None)
        answers.get()

    async def scenario() -> None:
        if was_taken_inside:
            Account(lock).deposit()
            let_it_take_the_lock()
        await asyncio.to_thread(Account(lock).deposit)

    outside = threading.Thread(target=hold)
    outside.start()
    if not was_taken_inside:
        let_it_take_the_lock()
    assert simulate(scenario).ok
    outside.join()


def test_a_thread_outside_of_the_simulation_may_hold_the_condition_that_has_woken_it() -> None:
    condition = threading.Condition()
    progress = queue.SimpleQueue[None]()

    def export() -> None:
        with condition:
            progress.put(None)
            condition.wait()
            progress.put(None)
            time.sleep(0.02)

    async def scenario() -> None:
        with condition:
            condition.notify()
        progress.get()
        with condition:
            pass

    outside = threading.Thread(target=export)
    outside.start()
    progress.get()
    with condition:  # It is free once the thread waits.
        pass
    assert simulate(scenario).ok
    outside.join()


def test_the_loop_does_not_hang_on_a_simple_queue_that_nobody_can_fill(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scenario() -> None:
        queue.SimpleQueue[None]().get()

    monkeypatch.setattr(threading, "active_count", lambda: 1)  # pytest's plugins may have threads
    assert isinstance(simulate(scenario).error, Deadlock)


# ------------------------------------------------------------------ sockets


async def serve_counter(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, row: list[int]
) -> None:
    """Answer `GET /` with the value, and `GET /5` by storing 5."""
    with closing(writer):
        path = (await reader.readuntil(b"\r\n\r\n")).split()[1]
        row[0] = int(path[1:] or row[0])
        writer.write(b"HTTP/1.0 200 OK\r\n\r\n%d" % row[0])


def get(path: str) -> int:
    with closing(http.client.HTTPConnection("counter.test", timeout=30)) as connection:
        connection.request("GET", path)
        return int(connection.getresponse().read())


@pytest.mark.process
@pytest.mark.parametrize("is_locked", [False, True])
def test_a_def_endpoint_with_a_blocking_client_loses_an_update_unless_it_locks(
    *, is_locked: bool
) -> None:
    import fastapi
    import httpx

    app = fastapi.FastAPI()

    @app.post("/deposit")
    def deposit() -> int:
        with LOCK if is_locked else nullcontext():
            return get(f"/{get('/') + 5}")

    async def scenario() -> None:
        row = [0]
        await asyncio.start_server(partial(serve_counter, row=row), "counter.test", 80)
        transport = httpx.ASGITransport(app)
        async with httpx.AsyncClient(transport=transport, base_url="http://bank") as client:
            await asyncio.gather(client.post("/deposit"), client.post("/deposit"))
        assert row == [10], "an update is lost"

    if is_locked:
        passes(scenario, 5)
    else:
        assert "an update is lost" in str(simulate(scenario).error)


@pytest.mark.search
def test_threads_share_the_only_connection_of_a_pool_of_redis() -> None:
    import redis

    pool_class: Any = redis.BlockingConnectionPool  # It has no annotations.
    pool = pool_class(1, host="cache.test", protocol=2)
    client = redis.Redis(connection_pool=pool)

    async def count(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        total = 0
        while header := await reader.readline():
            lines = [await reader.readline() for _ in range(2 * int(header[1:]))]
            total += lines[1] == b"INCRBY\r\n"
            writer.write(b":%d\r\n" % total)
        writer.close()

    async def scenario() -> None:
        pool.reset()
        await asyncio.start_server(count, "cache.test", 6379)
        increment = partial(client.incr, "visits")
        assert set(await in_threads(increment, increment)) == {1, 2}
        pool.disconnect()

    passes(scenario, 10)


def test_threads_accept_select_and_send_more_than_the_buffers_hold() -> None:
    data = bytes(6_000_000)

    def receive(listener: socket.socket) -> int:
        with listener.accept()[0] as connection:
            assert select.select([connection], [], [], 1) == ([], [], [])
            assert select.select([connection], [], []) == ([connection], [], [])
            return sum(map(len, iter(partial(connection.recv, len(data)), b"")))

    def send() -> None:
        with socket.create_connection(("127.0.0.1", 80)) as connection:
            time.sleep(5)
            connection.sendall(data)

    async def scenario() -> list[object]:
        with socket.create_server(("127.0.0.1", 80)) as listener:
            return await in_threads(partial(receive, listener), send)

    assert simulate(scenario).value == [len(data), None]


def test_a_socket_times_out_on_virtual_time() -> None:
    async def scenario() -> float:
        with socket.create_server(("counter.test", 80)), pytest.raises(TimeoutError):
            await asyncio.to_thread(get, "/")
        return time.monotonic()

    assert simulate(scenario).value == 30


def test_a_loop_that_blocks_while_a_thread_waits_for_a_server_is_refused() -> None:
    async def scenario() -> None:
        await asyncio.start_server(partial(serve_counter, row=[0]), "counter.test", 80)
        ThreadPoolExecutor().submit(get, "/").result()

    error = simulate(scenario).error
    assert isinstance(error, EscapedEffect)
    assert "waits for socket.recv" in str(error)


# ------------------------------------------------------------------ SQLite


@pytest.mark.search
def test_others_may_run_between_two_statements() -> None:
    async def scenario() -> None:
        with closing(sqlite3.connect(":memory:", check_same_thread=False)) as connection:
            connection.execute("CREATE TABLE account AS SELECT 0 AS balance")

            def deposit() -> None:
                (balance,) = connection.execute("SELECT balance FROM account").fetchone()
                connection.execute("UPDATE account SET balance = ?", [balance + 5])

            await in_threads(deposit, deposit)
            assert connection.execute("SELECT balance FROM account").fetchone() == (10,), "lost"

    assert "lost" in str(error_of(scenario))


def test_the_run_that_sets_up_a_connection_only_warms_up() -> None:
    pragmas = ["PRAGMA foreign_keys = ON"]

    def query() -> None:
        with closing(sqlite3.connect(":memory:")) as connection:
            while pragmas:
                connection.execute(pragmas.pop())
            connection.execute("SELECT 1")

    async def scenario() -> None:
        await asyncio.to_thread(query)

    assert explore(scenario, 1, reset=lambda: None).ok


@pytest.mark.parametrize(
    ("begin", "seconds", "errors", "took"),
    [
        ("BEGIN IMMEDIATE", 1, [], 2),
        ("BEGIN IMMEDIATE", 60, ["database is locked"], 60),  # longer than the timeout
        ("BEGIN", 1, ["database is locked"], 1),  # One of two readers that write fails at once.
    ],
)
def test_a_statement_waits_for_a_locked_database_as_in_sqlite(
    tmp_path: Path, begin: str, seconds: float, errors: list[str], took: int
) -> None:
    def connect() -> closing[sqlite3.Connection]:
        connection = sqlite3.connect(tmp_path / "bank.db")
        connection.execute("PRAGMA synchronous = OFF")
        return closing(connection)

    def deposit() -> None:
        with connect() as connection, connection:
            connection.execute(begin)
            (balance,) = connection.execute("SELECT balance FROM account").fetchone()
            time.sleep(seconds)
            connection.executemany("UPDATE account SET balance = ?", iter([(balance + 5,)]))

    async def scenario() -> None:
        calls = [asyncio.to_thread(deposit), asyncio.to_thread(deposit)]
        results = await asyncio.gather(*calls, return_exceptions=True)
        assert [str(error) for error in results if error] == errors
        assert int(time.monotonic()) == took

    with connect() as connection:
        connection.execute("CREATE TABLE account AS SELECT 0 AS balance")
        assert simulate(scenario).error is None
        (balance,) = connection.execute("SELECT balance FROM account").fetchone()
    assert balance == 5 * (2 - len(errors))


def test_a_wait_without_code_of_the_user_is_reported_without_a_line() -> None:
    async def scenario(_sim: object) -> None:
        await asyncio.to_thread(threading.Event().wait)

    report = str(simulate(scenario).error)
    assert "waits for a threading.Event" in report
    assert "threading.py" not in report
