"""Shared commits on Postgres: the round trips and the processor time of a unit of work.

Processor time is that of the process and of the server together, and each commit waits for the
disk. Steps and handlers are `async def`, and do next to nothing. A round trip is a call of a method
of asyncpg's connection that sends SQL. That includes the polls and the renewals of leases, but not
the trip in which a connection prepares a statement for its first use.

This module uses only the public API, so that it can also measure an older commit.
"""

import asyncio
import gc
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager, contextmanager
from functools import partial
from importlib import import_module
from itertools import count
from statistics import median
from typing import Final, NamedTuple, override
from unittest.mock import patch

from benchmarks.durable import MILLI, at_once
from benchmarks.measuring import COUNT_MARGIN, TIME_MARGIN, Effort, Row, Target, at_most
from benchmarks.on_postgres import SETTINGS, Server, support
from effactor import Actor, ActorSystem, Do, free_call, free_run_child, gather, program, virtual
from effactor.durable import Durable

TOPIC = "commits"

BACKLOG: Final = 1000  # jobs

_SENDING_METHODS: Final = ("execute", "executemany", "fetch", "fetchmany", "fetchrow", "fetchval")
_WRITES_OF_ONE_ASKER: Final = 10
_TIMER_SECONDS: Final = 0.05
_POLL_SECONDS: Final = 0.02
_QUIET_SECONDS: Final = 0.03  # after so long without a round trip, a load has ended


# ---------------------------------------------------------------- workflows and actors


class Countdown:
    """Lets a load wait for so many steps or timers, without asking the database."""

    def __init__(self) -> None:
        self._left = 0
        self.has_ended = asyncio.Event()

    def restart(self, number: int) -> None:
        self._left = number
        self.has_ended = asyncio.Event()

    def count_one(self) -> None:
        self._left -= 1
        if self._left == 0:
            self.has_ended.set()


COUNTDOWN: Final = Countdown()


async def step() -> None:
    COUNTDOWN.count_one()


@program
def job(steps: int) -> Do[int]:
    for _ in range(steps):
        yield from free_call(step)
    return steps


@program
def parent(children: int) -> Do[int]:
    return sum((yield from gather([free_run_child(job(1)) for _ in range(children)])))


class Meter(Actor[str], persistent="meter"):
    writes = 0

    @override
    def save_state(self) -> int:
        return self.writes

    @override
    def load_state(self, state: int) -> None:
        self.writes = state

    @override
    async def on_receive(self, message: str) -> None:
        self.writes += 1
        if message == "set a timer":
            self.context.schedule_once(_TIMER_SECONDS, "ring")
        elif message == "ring":
            COUNTDOWN.count_one()


# ---------------------------------------------------------------- the loads


async def _no_preparation() -> None:
    pass


class Work(NamedTuple):
    """One sample is a call of *run*, which does so many *units*. *prepare* is not measured."""

    units: int
    run: Callable[[], Awaitable[object]]
    prepare: Callable[[], Awaitable[object]] = _no_preparation


type Opener = Callable[[str, int], AbstractAsyncContextManager[Work]]
"""Opens a load of some size on the database of a URL."""


@asynccontextmanager
async def _runs_at_once(url: str, runs: int) -> AsyncGenerator[Work]:
    ids = map(str, count())
    async with ActorSystem() as system, Durable(system, url, [job]) as durable:

        async def run(steps: int) -> int:
            return await durable.run(job(steps), id=next(ids))

        yield Work(runs, partial(at_once, run, runs, 1))


@asynccontextmanager
async def backlog(url: str, jobs: int) -> AsyncGenerator[Work]:
    """Enqueue jobs while no worker runs. A sample lasts from the start of a worker to its stop."""
    ids = map(str, count())

    async def enqueue() -> None:
        async with ActorSystem() as system:
            client = Durable(system, url, [job])
            await asyncio.gather(*(client.start(job(1), id=next(ids)) for _ in range(jobs)))

    async def work_off() -> None:
        COUNTDOWN.restart(jobs)
        async with ActorSystem() as system, Durable(system, url, [job]) as worker:
            await COUNTDOWN.has_ended.wait()
            while await worker.runs("running", limit=1):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_SECONDS)

    yield Work(jobs, work_off, enqueue)


@asynccontextmanager
async def _children(url: str, children: int) -> AsyncGenerator[Work]:
    ids = map(str, count())
    async with ActorSystem() as system, Durable(system, url, [job, parent]) as durable:
        yield Work(children, lambda: durable.run(parent(children), id=next(ids)))


@asynccontextmanager
async def _messages(url: str, actors: int, writes: int) -> AsyncGenerator[Work]:
    """Give each actor one asker, which waits for each answer before it asks again."""
    async with ActorSystem(store=url) as system:

        async def write(key: int) -> None:
            meter = virtual(Meter, str(key))
            for _ in range(writes):
                await system.ask(meter, "write")

        yield Work(actors * writes, lambda: asyncio.gather(*map(write, range(actors))))


@asynccontextmanager
async def _timers(url: str, actors: int) -> AsyncGenerator[Work]:
    meters = [virtual(Meter, str(key)) for key in range(actors)]
    async with ActorSystem(store=url) as system:

        async def set_and_ring() -> None:
            COUNTDOWN.restart(actors)
            await asyncio.gather(*(system.ask(meter, "set a timer") for meter in meters))
            await COUNTDOWN.has_ended.wait()

        yield Work(actors, set_and_ring)


@asynccontextmanager
async def _lone_runs(url: str, runs: int) -> AsyncGenerator[Work]:
    async with _runs_at_once(url, 1) as one_run:

        async def one_by_one() -> None:
            for _ in range(runs):
                await one_run.run()

        yield Work(runs, one_by_one)


@asynccontextmanager
async def _lone_steps(url: str, steps: int) -> AsyncGenerator[Work]:
    ids = map(str, count())
    async with ActorSystem() as system, Durable(system, url, [job]) as durable:
        yield Work(steps, lambda: durable.run(job(steps), id=next(ids)))


def _lone_messages(url: str, writes: int) -> AbstractAsyncContextManager[Work]:
    return _messages(url, actors=1, writes=writes)


class Load(NamedTuple):
    """A kind of work, with its target of round trips and its baseline of time, for each unit."""

    what: str
    open: Opener
    size: int
    round_trips: Target | None
    milliseconds: float


LOADS: Final = (
    Load("a run of one step, 100 at once", _runs_at_once, 100, None, 0.88),
    Load(f"a job from a backlog of {BACKLOG:,}", backlog, BACKLOG, at_most(1.0), 0.99),
    Load("a child, of 50", _children, 50, at_most(4.5), 2.0),
    Load(
        "a message to one of 100 persistent actors",
        partial(_messages, writes=_WRITES_OF_ONE_ASKER),
        100,
        at_most(0.3),
        0.18,
    ),
    Load("a timer that is set and rung, 100 at once", _timers, 100, at_most(3), 1.4),
    Load("a lone run of one step", _lone_runs, 50, at_most(12, COUNT_MARGIN), 2.9),
    Load("a lone step, in one run of 200", _lone_steps, 200, at_most(1.1, COUNT_MARGIN), 0.48),
    Load("a lone message", _lone_messages, 200, at_most(2, COUNT_MARGIN), 0.57),
)


# ---------------------------------------------------------------- measuring


class RoundTrips:
    """The number of calls with which the connections of asyncpg in this process have sent SQL."""

    def __init__(self) -> None:
        self.count = 0

    @contextmanager
    def counting(self) -> Generator[None]:
        connection_class = import_module("asyncpg").Connection
        with ExitStack() as patches:
            for name in _SENDING_METHODS:
                counted = self._counted(getattr(connection_class, name))
                patches.enter_context(patch.object(connection_class, name, counted))
            yield

    def _counted(self, method: Callable[..., object]) -> Callable[..., object]:
        def counted(*arguments: object, **options: object) -> object:
            self.count += 1
            return method(*arguments, **options)

        return counted

    async def until_quiet(self) -> None:
        """Wait for the writes that follow the last answer, such as the deletion of a rung timer."""
        earlier = None
        while earlier != self.count:
            earlier = self.count
            await asyncio.sleep(_QUIET_SECONDS)


class Cost(NamedTuple):
    """What one unit of work has cost."""

    round_trips: float
    seconds: float


async def sample(work: Work, server: Server) -> Cost:
    await work.prepare()
    gc.collect()
    round_trips = RoundTrips()
    with round_trips.counting():
        before = server.processor_time()
        await work.run()
        await round_trips.until_quiet()
        seconds = server.processor_time() - before
    return Cost(round_trips.count / work.units, seconds / work.units)


async def rows(effort: Effort) -> list[Row]:
    with support("postgres_node").new_postgres(settings=SETTINGS) as node:
        made: list[Row] = []
        for load in LOADS:
            made += await _rows_of(effort, load, Server(node.new_database(), node.process.pid))
        return made


async def _rows_of(effort: Effort, load: Load, server: Server) -> list[Row]:
    async with load.open(server.url, effort.size(load.size, tiny=2)) as work:
        await sample(work, server)  # opens the connections, and prepares the statements
        costs = [await sample(work, server) for _ in range(effort.repetitions)]
    round_trips = median(cost.round_trips for cost in costs)
    milliseconds = median(cost.seconds for cost in costs) * MILLI
    longest = at_most(load.milliseconds, TIME_MARGIN)
    return [
        Row(TOPIC, load.what, round_trips, "round trips", "", load.round_trips),
        Row(TOPIC, load.what, milliseconds, "ms", "of CPU, with the server", longest),
    ]
