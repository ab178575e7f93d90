"""Persistent actors on replicas that share a Postgres server or a SQLite file.

Each replica is a process of its own, and each commit waits for the disk. Messages have no id, and
their handlers send nothing. The server counts the statements, including BEGIN, SET and COMMIT. The
SQLite files are in the current folder, because the folder for temporary files may be in memory.
"""

import asyncio
import multiprocessing
import sqlite3
import time
from collections.abc import Callable, Generator
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing, contextmanager
from datetime import timedelta
from functools import partial
from multiprocessing.synchronize import Event
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from threading import Barrier
from typing import Any, Final, NamedTuple, override
from uuid import uuid4

from benchmarks.durable import MILLI, in_a_loop, in_a_process
from benchmarks.measuring import COUNT_MARGIN, Effort, Row, Target, at_most
from benchmarks.memory import resident
from benchmarks.on_postgres import SETTINGS, Server, support
from effactor import Actor, ActorSystem, virtual

TOPIC = "replicas"

TIMERS: Final = 100_000
IDLE_SECONDS: Final = 5.0
_LONGEST_WAIT: Final = 120.0  # seconds, after which we assume that another process has failed
_START_SECONDS: Final = 1.0
_SPAWN: Final = multiprocessing.get_context("spawn")


class Tally(Actor[str | Event], persistent="tally"):
    count = 0

    @override
    def save_state(self) -> int:
        return self.count

    @override
    def load_state(self, state: int) -> None:
        self.count = state

    @override
    async def on_receive(self, message: str | Event) -> int:
        if message == "write":
            self.count += 1
        elif message == "set a timer":
            self.context.schedule_once(timedelta(days=14), "write")
        elif isinstance(message, Event):
            message.set()
            await asyncio.sleep(_LONGEST_WAIT)  # the process is killed here
        return self.count


TALLY: Final = virtual(Tally, "hot")


# ---------------------------------------------------------------- the two stores


class PostgresStore:
    """A new database on the server *node*, which is a `PostgresNode` of the tests."""

    name = "Postgres"
    longest_takeover = 2.0

    def __init__(self, node: Any) -> None:
        self._node = node
        self.address: str = node.new_database()
        # Reads the processor time of the calling process and the server.
        self.clock: Callable[[], float] = Server(self.address, node.process.pid).processor_time

    def execute(self, script: str) -> None:
        self._node.sql(f"SET search_path = effactor; {script}", self.address)

    def statements(self) -> int:
        """Return how many statements the server has run for all stores."""
        (count,) = self._node.sql(
            "SELECT coalesce(sum(calls), 0) FROM pg_stat_statements "
            "JOIN pg_database ON oid = dbid WHERE datname <> current_database()"
        )
        return int(count)

    def server_seconds(self) -> float:
        return self.clock() - time.process_time()


class SqliteStore:
    """A new file in *folder*. It has no server that could use time or count statements."""

    name = "SQLite"
    longest_takeover = 6.0

    def __init__(self, folder: str) -> None:
        self.address = str(Path(folder, f"{uuid4().hex}.db"))
        self.clock: Callable[[], float] = time.process_time

    def execute(self, script: str) -> None:
        with closing(sqlite3.connect(self.address)) as connection:
            connection.executescript(script.replace("effactor_", ""))  # its tables have no prefix

    def statements(self) -> int:
        return 0

    def server_seconds(self) -> float:
        return 0.0


type Store = PostgresStore | SqliteStore


@contextmanager
def store_factories() -> Generator[list[Callable[[], Store]]]:
    """Start a server, and yield one function for each kind of store that makes an empty store."""
    settings = (*SETTINGS, "--shared_preload_libraries=pg_stat_statements")
    with (
        support("postgres_node").new_postgres(settings=settings) as node,
        TemporaryDirectory(dir=".") as folder,
    ):
        node.sql("CREATE EXTENSION pg_stat_statements")
        yield [partial(PostgresStore, node), partial(SqliteStore, folder)]


async def rows(effort: Effort) -> list[Row]:
    made: list[Row] = []
    with store_factories() as factories:
        for new_store in factories:
            for load in LOADS:
                made += load_rows(effort, new_store(), load)
            made.append(await takeover_row(new_store()))
            made += await timer_rows(effort, new_store())
    return made


# ---------------------------------------------------------------- the cost of a message


class Load(NamedTuple):
    """In each of the *replicas*, each of the *askers* sends *asks* requests, one after another."""

    what: str
    request: str
    replicas: int
    askers: int
    asks: int
    statements: Target | None = None


LOADS: Final = (
    Load(
        "a lone write", "write", replicas=1, askers=1, asks=500, statements=at_most(2, COUNT_MARGIN)
    ),
    Load(
        "a lone read", "read", replicas=1, askers=1, asks=500, statements=at_most(2, COUNT_MARGIN)
    ),
    Load("a hot key, 30 writers on 3 replicas", "write", replicas=3, askers=10, asks=40),
    Load("a hot key, 3 writers on 3 replicas", "write", replicas=3, askers=1, asks=200),
)


class Usage(NamedTuple):
    """What the replicas and the server have used in one round, and how many seconds it lasted."""

    replica_seconds: float
    server_seconds: float
    statements: int
    duration: float


def _usage_of_rounds(store: Store, load: Load, rounds: int) -> list[Usage]:
    """Let all replicas begin each round together, and read the server's counters in between."""
    of_server: list[Usage] = []
    with _SPAWN.Manager() as manager, ProcessPoolExecutor(load.replicas, _SPAWN) as pool:
        barrier = manager.Barrier(load.replicas + 1, timeout=_LONGEST_WAIT)
        replicas = [
            pool.submit(in_a_loop, _ask_in_rounds, store.address, load, rounds, barrier)
            for _ in range(load.replicas)
        ]
        try:
            barrier.wait()  # the replicas have warmed up
            for _ in range(rounds):
                statements = store.statements()
                seconds = store.server_seconds()
                barrier.wait()
                began = time.perf_counter()
                barrier.wait()
                duration = time.perf_counter() - began
                seconds = store.server_seconds() - seconds
                of_server.append(Usage(0.0, seconds, store.statements() - statements, duration))
            barrier.wait()  # the replicas may shut down
        finally:
            # If a replica has failed, this raises its error.
            of_replicas: list[list[float]] = [replica.result() for replica in replicas]
    return [
        usage._replace(replica_seconds=sum(times[number] for times in of_replicas))
        for number, usage in enumerate(of_server)
    ]


async def _ask_in_rounds(address: str, load: Load, rounds: int, barrier: Barrier) -> list[float]:
    """Be one replica, and return its processor time in each round."""
    times: list[float] = []
    async with ActorSystem(store=address) as system:

        async def ask(request: str, asks: int) -> None:
            for _ in range(asks):
                await system.ask(TALLY, request)

        await ask("write", min(load.asks, 20))  # opens connections, and prepares statements
        await asyncio.to_thread(barrier.wait)
        for _ in range(rounds):
            await asyncio.to_thread(barrier.wait)
            before = time.process_time()
            await asyncio.gather(*(ask(load.request, load.asks) for _ in range(load.askers)))
            await asyncio.to_thread(barrier.wait)
            times.append(time.process_time() - before)
        await asyncio.to_thread(barrier.wait)
    return times


def load_rows(effort: Effort, store: Store, load: Load) -> list[Row]:
    load = load._replace(asks=effort.times(load.asks))
    messages = load.replicas * load.askers * load.asks
    rounds = _usage_of_rounds(store, load, effort.repetitions)
    what = f"{store.name}: {load.what}"
    own = median(each.replica_seconds for each in rounds) / messages
    rate = messages / median(each.duration for each in rounds)
    made = [
        Row(TOPIC, what, own * MILLI, "ms", "of CPU in the replicas"),
        Row(TOPIC, what, rate, "asks/s", "by the clock"),
    ]
    if isinstance(store, PostgresStore):
        total = median(each.replica_seconds + each.server_seconds for each in rounds) / messages
        statements = median(each.statements for each in rounds) / messages
        made += [
            Row(TOPIC, f"{what}, with the server", total * MILLI, "ms", "of CPU"),
            Row(TOPIC, what, statements, "statements", "", load.statements),
        ]
    return made


# ---------------------------------------------------------------- a killed replica


async def _become_busy(address: str, is_busy: Event) -> None:
    async with ActorSystem(store=address) as system:
        # On Postgres, a death is noticed by the replica's listening connection. That connection
        # opens in the background, and until then a lease lasts its full time.
        await asyncio.sleep(_START_SECONDS)
        await system.ask(TALLY, is_busy)


async def takeover_row(store: Store) -> Row:
    """Kill a replica in the middle of a handler, and time an ask of that actor on another one."""
    is_busy = _SPAWN.Event()
    victim = _SPAWN.Process(target=in_a_loop, args=(_become_busy, store.address, is_busy))
    async with ActorSystem(store=store.address) as system:
        await system.ask(TALLY, "write")
        victim.start()
        try:
            if not await asyncio.to_thread(is_busy.wait, _LONGEST_WAIT):
                raise AssertionError("the other replica has not begun its handler")
        finally:
            began = time.perf_counter()
            victim.kill()
            victim.join()
        await system.ask(TALLY, "write", timeout=_LONGEST_WAIT)
        seconds = time.perf_counter() - began
    what = f"{store.name}: a busy actor answers after kill -9"
    return Row(TOPIC, what, seconds, "s", "", at_most(store.longest_takeover))


# ---------------------------------------------------------------- timers that are not due

_COPY_TIMER: Final = """
    CREATE TEMPORARY TABLE copies AS
    WITH RECURSIVE numbers (number) AS (
        SELECT 2 UNION ALL SELECT number + 1 FROM numbers WHERE number < {timers}
    )
    SELECT * FROM {table}, numbers;
    UPDATE copies SET sender = sender || number, {change};
    ALTER TABLE copies DROP COLUMN number;
    INSERT INTO {table} SELECT * FROM copies
"""
_CHANGES_OF_COPIES: Final = {
    "effactor_outbox": "id = id || number",
    "effactor_channels": "expires = expires + number",
}


class IdleCost(NamedTuple):
    percent_of_core: float
    megabytes: float


async def _idle_cost(address: str, clock: Callable[[], float], seconds: float) -> IdleCost:
    async with ActorSystem(store=address) as system:
        await system.ask(TALLY, "write")  # creates the tables of a new file
        await asyncio.sleep(seconds / 5)  # lets the start of the system finish
        before = clock()
        await asyncio.sleep(seconds)
        return IdleCost(100 * (clock() - before) / seconds, resident() / 1e6)


async def timer_rows(effort: Effort, store: Store) -> list[Row]:
    """Compare an idle replica beside many timers with an idle replica beside none."""
    timers = effort.times(TIMERS)
    seconds = effort.size(IDLE_SECONDS, tiny=0.01)

    def measure() -> IdleCost:
        cost: IdleCost = in_a_process(in_a_loop, _idle_cost, store.address, store.clock, seconds)
        return cost

    without = measure()
    async with ActorSystem(store=store.address) as system:
        await system.ask(TALLY, "set a timer")
    for table, change in _CHANGES_OF_COPIES.items():
        store.execute(_COPY_TIMER.format(table=table, change=change, timers=timers))
    if isinstance(store, PostgresStore):
        store.execute("ANALYZE; CHECKPOINT")  # as the server would have done while the tables grew
    beside = measure()
    what = f"{store.name}: {timers:,} timers add to an idle replica"
    percent = beside.percent_of_core - without.percent_of_core
    detail = f"of a core, with any server; to {without.percent_of_core:.2g} %"
    megabytes = beside.megabytes - without.megabytes
    return [
        Row(TOPIC, what, percent, "%", detail, at_most(1)),
        Row(TOPIC, what, megabytes, "MB", f"to {without.megabytes:.0f} MB", at_most(10)),
    ]
