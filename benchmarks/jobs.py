"""Jobs for each tenant: a signal that starts its run, and a worker behind a backlog.

The cost of a call is the processor time of the sender and of the server together. No worker runs
meanwhile. DBOS gets the same job into a queue that deduplicates by the tenant.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial
from importlib import import_module
from itertools import count
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final

from benchmarks.durable import in_a_loop, in_a_process
from benchmarks.measuring import Case, Effort, Row, at_most, compare, overhead, speedup
from benchmarks.on_postgres import SETTINGS, Server, support
from effactor import ActorSystem, Do, free_call, free_wait_for_signal, program
from effactor.durable import Durable
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.durable.sql import inbox

TOPIC = "jobs"

CALLS: Final = 50
BACKLOG: Final = 100_000
FEW_SIGNALS: Final = 200
MANY_SIGNALS: Final = 10_000
ROUNDS: Final = 15  # in one sample

_FILL_BACKLOG: Final = """
    INSERT INTO effactor.effactor_runs (id, program, state, started, state_changed, wake)
    SELECT 'due ' || n, 'sync', 'running', n, n, n FROM generate_series(1, $1) AS n
"""


@program
def sync() -> Do[Any]:
    return (yield from free_wait_for_signal("wanted"))


@program
def render() -> Do[float]:
    return (yield from free_call(time.monotonic))


_TURNS: Final[dict[int, asyncio.Queue[None]]] = {}
"""The rounds that may still pass their step, by the size of their backlog."""


async def take_turn(backlog: int) -> None:
    await _TURNS[backlog].get()
    _TURNS[backlog].task_done()


@program
def one_job(backlog: int) -> Do[None]:
    yield from free_wait_for_signal("job")
    yield from free_call(take_turn, backlog)


async def rows(effort: Effort) -> list[Row]:
    made: list[Row] = []
    with support("postgres_node").new_postgres(settings=SETTINGS) as node:
        for measure in _costs, _behind_backlog, _rounds_behind_signals:
            server = Server(node.new_database(), node.process.pid)
            made += in_a_process(in_a_loop, measure, effort, server)
    return made


async def _costs(effort: Effort, server: Server) -> list[Row]:
    calls = effort.size(CALLS, tiny=2)

    async def start_and_signal(run: str) -> None:
        await durable.start(sync(), id=run)
        await durable.signal(run, "wanted", key="event")

    async def signal_with_start(run: str) -> None:
        await durable.signal(run, "wanted", key="event", start=sync())

    def case(name: str, call: Callable[[str], Awaitable[object]]) -> Case:
        numbers = count()

        async def run() -> None:
            for _ in range(calls):
                await call(f"{name} {next(numbers)}")

        return Case(name, calls, run)

    async with ActorSystem() as system:
        durable = Durable(system, server.url, [sync])
        async with durable:  # each of these ids has had a round
            ended = [f"later {number}" for number in range(calls * (effort.repetitions + 1))]
            for run in ended:
                await durable.signal(run, "wanted", start=sync())
            await asyncio.gather(*map(durable.result, ended))
        cases = [case("both", start_and_signal)]
        cases += [case(name, signal_with_start) for name in ("first", "later")]
        with import_module("benchmarks.with_dbos").deduplicated_queue(server.url) as enqueue:
            cases.append(case("DBOS", enqueue))
            comparison = await compare(effort, *cases, clock=server.processor_time)
    made = [
        overhead(
            TOPIC, f"a {name} round, against start and signal", comparison, name, "both", baseline
        )
        for name, baseline in {"first": 1.4 / 1.9, "later": 1.8 / 1.9}.items()
    ]
    what = "DBOS: a later round, against its deduplicated queue"
    made.append(speedup(TOPIC, what, comparison, "later", "DBOS"))
    return made


async def _behind_backlog(effort: Effort, server: Server) -> list[Row]:
    """Measure from the start of a run by another system until its first step."""
    backlog = effort.times(BACKLOG)
    ids = map(str, count())
    programs = [sync, render]

    async def delays() -> list[float]:
        seconds: list[float] = []
        for _ in range(effort.size(10, tiny=1)):
            began = time.monotonic()
            seconds.append(await client.run(render(), id=next(ids)) - began)
        return seconds

    made: list[Row] = []
    connection = await import_module("asyncpg").connect(server.url)
    async with (
        ActorSystem() as web,
        ActorSystem() as system,
        Durable(system, server.url, programs, only=[render]),
    ):
        client = Durable(web, server.url, programs)
        await delays()  # Postgres keeps a plan from the sixth use of a statement on
        await connection.execute(_FILL_BACKLOG, backlog)
        for when, statement in ("stale statistics", "CHECKPOINT"), ("after ANALYZE", "ANALYZE"):
            await connection.execute(statement)
            seconds = await delays()
            what = f"a run beside {backlog:,} due runs, {when}"
            detail = f"until its first step; at most {max(seconds):.3f} s"
            made.append(Row(TOPIC, what, median(seconds), "s", detail, at_most(0.2)))
    await connection.close()
    return made


async def _rounds_behind_signals(effort: Effort, server: Server) -> list[Row]:
    made: list[Row] = []
    with TemporaryDirectory() as folder:
        for name, where in ("SQLite", f"{folder}/runs.db"), ("Postgres", server.url):
            async with ActorSystem() as system:
                durable = Durable(system, where, [one_job])
                few = await _rounds_case(effort, durable, "few", FEW_SIGNALS)
                many = await _rounds_case(
                    effort, durable, "many", effort.size(MANY_SIGNALS, tiny=300)
                )
                async with durable:
                    comparison = await compare(effort, few, many, clock=server.processor_time)
            what = f"{name}: a round behind {MANY_SIGNALS:,} signals, against {FEW_SIGNALS}"
            made.append(overhead(TOPIC, what, comparison, "many", "few", 1.0))
    return made


async def _rounds_case(effort: Effort, durable: Durable, tenant: str, backlog: int) -> Case:
    """Queue so many signals that *backlog* are left after the last sample."""
    turns = asyncio.Queue[None]()
    _TURNS[backlog] = turns
    await durable.signal(tenant, "job", start=one_job(backlog))
    signals = backlog + ROUNDS * (effort.repetitions + 1)
    items = [inbox.NewItem(tenant, "signal", "job", "1")] * signals
    await sql_engine_of("", durable).database.write(partial(inbox.send_all, items, time.time()))

    async def run() -> None:
        for _ in range(ROUNDS):
            turns.put_nowait(None)
        await turns.join()

    return Case(tenant, ROUNDS, run)
