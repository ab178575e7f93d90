"""Durable workflows on Postgres, and DBOS on the same server, which syncs each commit.

Processor time is that of the process and of the server together. Each side gets a new process and
a new database in each round, so that its polling does not count against the other. Of the two forms
of DBOS, `def` and `async def`, the cheaper one counts. Steps do nothing. The *floor* is what no
durable step can avoid: one row, appended and committed through asyncpg.
"""

import asyncio
import os
import signal
import sys
import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from importlib import import_module
from itertools import count
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

from benchmarks.call_counts import Calls
from benchmarks.durable import (
    COUNTED_STEPS,
    CREATE_FLOOR,
    FLOOR_BODY,
    MILLI,
    OURS,
    approval,
    at_once,
    calls_of_step,
    counting,
    in_a_loop,
    in_a_process,
)
from benchmarks.measuring import (
    MEMORY_MARGIN,
    RATIO_MARGIN,
    TIME_MARGIN,
    Comparison,
    Effort,
    Row,
    at_least,
    at_most,
)
from benchmarks.memory import resident
from effactor import ActorSystem, Do, free_run_child, gather, program
from effactor.coordination import Limit
from effactor.durable import Durable

TOPIC = "on_postgres"

QUEUE_WIDTH: Final = 10  # runs at once
WAITING: Final = 300_000
LEASE: Final = 10.0  # seconds, as by default
IDLE_SECONDS: Final = 4.0
# Without autovacuum the statistics stay stale, as they do in the minute before it comes.
SETTINGS: Final = ("--fsync=on", "--shared_buffers=128MB", "--autovacuum=off", "--max_wal_size=4GB")


class Server(NamedTuple):
    """An empty database, and the first process of its server."""

    url: str
    pid: int

    def processor_time(self) -> float:
        """Return the seconds that this process and all processes of the server have used."""
        children = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text(encoding="ascii")
        seconds = time.process_time()
        for pid in self.pid, *children.split():
            with suppress(OSError):  # it has ended, and is counted below
                nanoseconds = Path(f"/proc/{pid}/schedstat").read_text(encoding="ascii").split()[0]
                seconds += int(nanoseconds) / 1e9
        fields = Path(f"/proc/{self.pid}/stat").read_text(encoding="ascii").split()
        ticks_of_ended_children = int(fields[15]) + int(fields[16])
        return seconds + ticks_of_ended_children / os.sysconf("SC_CLK_TCK")

    async def cost(self, work: Awaitable[object]) -> float:
        """Return the processor time of some work that has not begun."""
        before = self.processor_time()
        await work
        return self.processor_time() - before


def support(module: str) -> Any:
    """Import a module of the tests. By name, because they are no package."""
    folder = str(Path(__file__).parents[1] / "tests" / "support")
    if folder not in sys.path:
        sys.path.append(folder)
    return import_module(module)


async def rows(effort: Effort) -> list[Row]:
    with support("postgres_node").new_postgres(settings=SETTINGS) as node:

        def new_server() -> Server:
            return Server(node.new_database(), node.process.pid)

        return [
            _calls(new_server()),
            *_costs(effort, new_server),
            *await _takeovers(effort, new_server),
            *_waiting(effort, new_server()),
        ]


def _calls(server: Server) -> Row:
    calls: Calls = in_a_process(in_a_loop, calls_of_step, server.url)
    return calls.row(TOPIC, f"a step, in one run of {COUNTED_STEPS}", 558)


# ---------------------------------------------------------------- costs, beside DBOS


@dataclass(frozen=True)
class Workflows:
    """Each function performs one run, and returns its argument.

    Attributes:
        steps: A run of so many steps.
        children: A run of so many children at once, each with one step.
        queued: A run of so many steps, of which `QUEUE_WIDTH` may be performed at once.
    """

    steps: Callable[[int], Awaitable[int]]
    children: Callable[[int], Awaitable[int]]
    queued: Callable[[int], Awaitable[int]]


@dataclass(frozen=True)
class Load:
    """Concurrent *runs* of one workflow with one *size*, and how much cheaper ours was."""

    what: str
    workflow: Callable[[Workflows], Callable[[int], Awaitable[int]]]
    runs: int
    size: int
    baseline: float | None


LOADS: Final = (
    Load("a step, in one run of 200", lambda each: each.steps, 1, 200, None),
    Load("a step, in 100 runs of 3", lambda each: each.steps, 100, 3, 2.4),
    Load("a child run, of 50 at once", lambda each: each.children, 1, 50, None),
    Load(f"a queued run, of 100, {QUEUE_WIDTH} at once", lambda each: each.queued, 100, 1, 1.8),
)


@program
def parent(children: int) -> Do[int]:
    return sum((yield from gather([free_run_child(counting(1)) for _ in range(children)])))


@program
def queued(steps: int) -> Do[int]:
    return (yield from Limit("queue", QUEUE_WIDTH).with_permit(counting(steps)))


@asynccontextmanager
async def _ours(url: str) -> AsyncGenerator[Workflows]:
    ids = map(str, count())
    async with ActorSystem() as system, Durable(system, url, [counting, parent, queued]) as durable:
        yield Workflows(
            lambda steps: durable.run(counting(steps), id=next(ids)),
            lambda children: durable.run(parent(children), id=next(ids)),
            lambda steps: durable.run(queued(steps), id=next(ids)),
        )


async def _costs_of(effort: Effort, side: str, server: Server) -> list[float]:
    """Return the processor time of one operation of each load."""
    if side == OURS:
        opened = _ours(server.url)
    else:
        opened = import_module("benchmarks.with_dbos").on_postgres(server.url, side)
    costs: list[float] = []
    async with opened as workflows:
        await at_once(workflows.steps, effort.size(30, tiny=1), 3)  # opens the connections
        for load in LOADS:
            run = load.workflow(workflows)
            runs = effort.size(load.runs, tiny=1)
            size = effort.size(load.size, tiny=1)
            await at_once(run, min(runs, 20), min(size, 20))  # prepares the statements
            cost = await server.cost(at_once(run, runs, size))
            costs.append(cost / (runs * size))
    return costs


async def _cost_of_floor(server: Server) -> float:
    """Return the processor time of one bare append."""
    connection = await import_module("asyncpg").connect(server.url)
    await connection.execute(CREATE_FLOOR)
    numbers = count()

    async def append(number_of_rows: int) -> None:
        for _ in range(number_of_rows):
            await connection.execute("INSERT INTO floor VALUES ($1, $2)", next(numbers), FLOOR_BODY)

    await append(20)
    cost = await server.cost(append(COUNTED_STEPS))
    await connection.close()
    return cost / COUNTED_STEPS


def _costs(effort: Effort, new_server: Callable[[], Server]) -> list[Row]:
    forms = ["def", "async def"]
    sides = [OURS, *forms]
    comparisons = [Comparison({side: [] for side in sides}, {}) for _ in LOADS]
    floors: list[float] = []
    for _ in range(effort.times(3)):
        floors.append(in_a_process(in_a_loop, _cost_of_floor, new_server()))
        for side in sides:
            costs = in_a_process(in_a_loop, _costs_of, effort, side, new_server())
            for comparison, cost in zip(comparisons, costs, strict=True):
                comparison.samples[side].append(cost)
    made: list[Row] = []
    for load, comparison in zip(LOADS, comparisons, strict=True):
        detail = f"of CPU; floor of a step: {median(floors) * MILLI:.2g} ms"
        made.append(Row(TOPIC, load.what, comparison.seconds(OURS) * MILLI, "ms", detail))
        best = min(forms, key=comparison.seconds)
        detail = f"against {comparison.seconds(best) * MILLI:.3g} ms; {best}"
        ratio = comparison.ratio(best, OURS)
        detail += comparison.spread(best, OURS)
        target = None if load.baseline is None else at_least(load.baseline, RATIO_MARGIN)
        made.append(Row(TOPIC, f"DBOS: {load.what}", ratio, "x", detail, target))
    return made


# ---------------------------------------------------------------- takeover


async def _takeovers(effort: Effort, new_server: Callable[[], Server]) -> list[Row]:
    faults = signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM
    lease = effort.size(LEASE, tiny=2.0)
    with support("real_replicas").new_launcher() as launcher:
        return [await _takeover(launcher, new_server().url, fault, lease) for fault in faults]


async def _takeover(launcher: object, url: str, fault: signal.Signals, lease: float) -> Row:
    """Measure the time until another replica has begun a step of each run."""
    runs = 20
    through = support("replica_programs").through
    with TemporaryDirectory() as folder:
        async with support("real_replicas").new_cluster(launcher, url, Path(folder)) as cluster:
            notes = cluster.notes
            victim = await cluster.start(lease, has_network=False)
            for number in range(runs):
                await cluster.client.start(through("first", "second"), id=str(number))
            await notes.wait_for("begun", "first", count=runs)
            survivor = await cluster.start(lease, has_network=False)
            began = time.monotonic()
            victim.send(fault)
            if fault == signal.SIGTERM:
                await notes.wait_for("suspending")
                notes.open_gates("first")
            last = await notes.wait_for("begun", pid=survivor.pid, count=runs)
            repeated = len(notes.find("begun", "first", survivor.pid))
    what = f"takeover of {runs} runs after {fault.name}"
    detail = f"lease {lease:g} s; {repeated} steps repeated"
    if fault == signal.SIGTERM:
        return Row(TOPIC, what, last.at - began, "s", detail, at_most(2), lost=repeated)
    return Row(TOPIC, what, last.at - began, "s", detail, at_most(lease + 2))


# ---------------------------------------------------------------- many runs that wait

_COPY_WAITING_RUN: Final = """
    INSERT INTO effactor_runs (id, program, call, digest, state, started, state_changed, wake)
    SELECT 'copy ' || copy, program, call, digest, state, started, state_changed, wake + copy / 10.0
    FROM effactor_runs, generate_series(1, {copies}) AS copy WHERE id = 'original';
    INSERT INTO effactor_events
    SELECT 'copy ' || copy, n, at, kind, key, what, body, detail, reaction, is_settled, waits
    FROM effactor_events, generate_series(1, {copies}) AS copy WHERE run = 'original'
"""


def _waiting(effort: Effort, server: Server) -> list[Row]:
    runs = effort.times(WAITING)
    return [
        *in_a_process(in_a_loop, _while_tables_grow, effort, server, runs),
        *in_a_process(in_a_loop, _in_new_replica, effort, server, runs),
    ]


async def _while_tables_grow(effort: Effort, server: Server, runs: int) -> list[Row]:
    """Measure a replica that has made its plans for small tables, before and after ANALYZE."""
    connection = await import_module("asyncpg").connect(server.url)
    await connection.execute("SET search_path = effactor")
    ids = map(str, count())
    async with ActorSystem() as system, Durable(system, server.url, [approval]) as durable:

        async def use(number_of_runs: int) -> None:
            for _ in range(effort.size(number_of_runs, tiny=1)):
                run = next(ids)
                await durable.start(approval(3), id=run)
                await durable.signal(run, "approved")
                await durable.result(run)
                await durable.runs(after=await durable.status(run), limit=20)

        await durable.start(approval(1), id="original")
        await use(10)
        await connection.execute("ANALYZE")
        await use(20)  # Postgres keeps a plan from the sixth use of a statement on
        await _until_evicted(connection, "original")
        await connection.execute(_COPY_WAITING_RUN.format(copies=runs))

        made: list[Row] = []
        for when, statement, baseline in (
            ("stale statistics", "CHECKPOINT", 5),
            ("after ANALYZE", "ANALYZE", 1),
        ):
            await connection.execute(statement)
            made.append(await _idle(effort, server, f"{runs:,} runs wait, {when}", baseline))
    await connection.close()
    return made


async def _until_evicted(connection: Any, run: str) -> None:
    for _ in range(300):
        if await connection.fetchval("SELECT owner FROM effactor_runs WHERE id = $1", run) is None:
            return
        await asyncio.sleep(0.1)
    raise AssertionError(f"the run {run} only waits, but is still in memory")


async def _in_new_replica(effort: Effort, server: Server, runs: int) -> list[Row]:
    what = f"{runs:,} runs wait, new replica"
    began = time.perf_counter()
    async with ActorSystem() as system, Durable(system, server.url, [approval]) as durable:
        await durable.signal(f"copy {runs}", "approved")
        await durable.result(f"copy {runs}")
        seconds = time.perf_counter() - began
        idle = await _idle(effort, server, what, baseline=1)
        megabytes = resident() / 1e6
    return [
        Row(
            TOPIC, f"{what}: start", seconds, "s", "until a run has ended", at_most(1, TIME_MARGIN)
        ),
        Row(
            TOPIC,
            f"{what}: memory",
            megabytes,
            "MB",
            "all of the process",
            at_most(60, MEMORY_MARGIN),
        ),
        idle,
    ]


async def _idle(effort: Effort, server: Server, what: str, baseline: float) -> Row:
    seconds = effort.size(IDLE_SECONDS, tiny=0.01)
    percent = 100 * await server.cost(asyncio.sleep(seconds)) / seconds
    return Row(TOPIC, f"{what}: idle", percent, "%", "of a core", at_most(baseline, TIME_MARGIN))
