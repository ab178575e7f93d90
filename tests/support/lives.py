"""What the tests of durable workflows share: one life of a process, and a workload."""

import asyncio
import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from functools import wraps
from typing import Any, cast
from uuid import uuid4

from waiting import until

from effactor import Actor, ActorSystem, Do, Message, Program, handler, program
from effactor._internal.context_managers import asynccontextmanager
from effactor._internal.lazy_annotations import signature
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.interpreters import simulate
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.sql.engine import SqlEngine

# The seeds of a simulated test. The gate leaves the further orders to the campaign.
FIRST_ORDER = (0,)
FURTHER_ORDERS = (1, 2)

DAY = 86_400
SUSPENDED = "suspended"
# One version of a program may come from `as_main`, and the next from the module of a test.
SERVICE = "lives+tests"


class BusyError(Exception):
    pass


@dataclass(frozen=True)
class Note(Message[int]):
    text: str
    seconds: float = 0


@dataclass(frozen=True)
class Knock(Message[int, BusyError]):
    pass


@dataclass(frozen=True)
class Read(Message[list[str]]):
    pass


class Book(Actor[Note | Knock | Read], persistent="book"):
    """Not idempotent: a repeated or lost message shows in its notes."""

    def __init__(self) -> None:
        self.notes: list[str] = []

    @handler
    async def note(self, message: Note) -> int:
        await asyncio.sleep(message.seconds)
        self.notes.append(message.text)
        return len(self.notes)

    @handler
    def knock(self, _: Knock) -> int:
        raise BusyError(len(self.notes))

    @handler
    def read(self, _: Read) -> list[str]:
        return self.notes

    def save_state(self) -> list[str]:
        return self.notes

    def load_state(self, state: list[str]) -> None:
        self.notes = state


async def slow(label: str, seconds: float) -> str:
    await asyncio.sleep(seconds)
    return label


def as_main(body: Program[Any, Any, Any]) -> Callable[[], Program[Any, Any, Any]]:
    """Return a version of the program `main`."""

    @program
    def main() -> Do[Any, Any, Any]:
        return (yield from body)

    return main


@asynccontextmanager
async def process(*programs: Any, path: Any = "shop.db", **more: Any) -> AsyncGenerator[Durable]:
    """A new system that owns the runs of a file. It cancels its steps at once when it ends."""
    more.setdefault("actors", [Book])
    more.setdefault("grace_period", 0)
    more.setdefault("service", SERVICE)
    async with (
        ActorSystem("shop", renames=more.pop("renames", None)) as system,
        Durable(system, path, programs, **more) as durable,
    ):
        yield durable


@asynccontextmanager
async def outsider(
    *programs: Any, path: Any = "shop.db", renames: Any = None
) -> AsyncGenerator[Durable]:
    """A process that does not own the runs."""
    async with ActorSystem("web", renames=renames) as system:
        yield Durable(system, path, programs, service=SERVICE)


async def life(body: Program[Any, Any, Any], seconds: float | None = None, **more: Any) -> Any:
    """Run *body* as the run "r" to its end, or shut down after some seconds."""
    main = as_main(body)
    async with process(main, **more) as durable:
        running = asyncio.ensure_future(durable.run(main(), id="r"))
        await asyncio.wait([running], timeout=seconds)
        if running.done():
            return running.result()
        running.cancel()
        return SUSPENDED


async def let_fail(durable: Durable, call: Program[Any, Any, Any], run: str = "r") -> Any:
    """Run a program to its end, with an operator who answers `fail` to each exception."""
    await durable.start(call, id=run)
    while True:
        try:
            return await durable.result(run)
        except RunStuck as error:
            if error.__cause__ is None:
                raise
        await durable.fail(run)


def engine_of(durable: Durable) -> SqlEngine:
    engine = durable._engine
    assert isinstance(engine, SqlEngine)
    return engine


async def events_of(durable: Durable, run: str = "r") -> list[JournalEvent]:
    """Read the journal of a run on SQLite."""
    return (await engine_of(durable).events(run)).events


async def waits(durable: Durable, run: str, text: str) -> None:
    """Wait until a run exists, and waits for exactly this."""

    async def is_waiting() -> bool:
        try:
            return text in (await durable.status(run)).waits
        except LookupError:
            return False

    await until(is_waiting)


@dataclass
class Engine:
    """A file or a queue of Temporal, with the id of one run there. It is used in real time."""

    where: Any
    options: dict[str, Any]
    id: str = field(default_factory=lambda: uuid4().hex)
    ended: list[str] = field(default_factory=list[str])  # the ids of runs, for a replay

    def process(self, *programs: Any, **more: Any) -> AbstractAsyncContextManager[Durable]:
        """A new system that performs the runs."""
        return process(*programs, path=self.where, **self.options, **more)

    @asynccontextmanager
    async def outsider(self, *programs: Any) -> AsyncGenerator[Durable]:
        """A process that performs nothing."""
        async with ActorSystem("web") as system:
            yield Durable(system, self.where, programs, service=SERVICE, **self.options)

    async def waits(self, durable: Durable, what: str) -> None:
        """Wait until the run waits for *what*."""

        async def is_waiting() -> bool:
            status = await durable.status(self.id)
            return any(what in wait for wait in status.waits)

        await until(is_waiting)

    async def suspend(self, main: Any, *args: Any, at: str = "signal 'go'") -> None:
        """Start the run, and shut down when it waits."""
        async with self.process(main) as durable:
            await durable.start(main(*args), id=self.id)
            await self.waits(durable, at)

    async def finish(self, main: Any, *args: Any, signals: str = "") -> Any:
        """Run it to its end in a new process, which sends it signals of these names."""
        async with self.process(main) as durable:
            for name in signals.split():
                await durable.signal(self.id, name)
            self.ended.append(self.id)
            return await ticking(durable.run(main(*args), id=self.id))


async def ticking(work: Awaitable[Any]) -> Any:
    """Wait for what may be silent for longer than `hanging` allows: a timeout of Temporal."""
    task = asyncio.ensure_future(work)
    await until(task.done)
    return task.result()


def run_in_orders(test: Callable[[], Awaitable[None]], seeds: tuple[int, ...]) -> None:
    """Run a test in the simulator, once for each seed."""

    async def scenario() -> bool:
        await test()
        return True

    for seed in seeds:
        ended = simulate(scenario, seed, jitter=0)
        if ended.error is not None:
            raise ended.error
        assert ended.value


def simulated[**P](test: Callable[P, Awaitable[None]]) -> Callable[P, None]:
    """Run a test in virtual time, on the real SQL in memory, in three orders.

    The fixture `order_seeds` divides the orders into two cases. A direct call runs all three.
    """

    @wraps(test)
    def run(
        *args: Any, order_seeds: tuple[int, ...] = FIRST_ORDER + FURTHER_ORDERS, **kwargs: Any
    ) -> None:
        run_in_orders(lambda: test(*args, **kwargs), order_seeds)

    parameters = signature(test).parameters.values()
    seeds = inspect.Parameter("order_seeds", inspect.Parameter.KEYWORD_ONLY)
    vars(run)["__signature__"] = inspect.Signature([*parameters, seeds])
    return cast("Callable[P, None]", run)  # only pytest passes `order_seeds`
