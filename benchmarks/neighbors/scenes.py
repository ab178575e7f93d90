"""How an operation is measured among its neighbors, and the actors that all tables use.

A row is a function that fills a new system with neighbors, and returns a step. The step performs
the operation, and leaves as many neighbors as it has found, so that it can be repeated.

The garbage collector is off during a sample: its visits to a large heap are no part of an
operation.
"""

import asyncio
import gc
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from dataclasses import dataclass
from typing import Any, Final

from benchmarks.measuring import Effort
from effactor import Actor, ActorRef, ActorSystem, Terminated, handler
from effactor.actors import ActorContext
from effactor.brokers import MemoryBroker

FEW: Final = 50
MANY: Final = 5_000
LIMIT: Final = 3.0
"""How many times as long an operation may take among many neighbors as among few."""

HOUR: Final = 3600.0
_SAMPLES: Final = 3
_SAMPLE_SECONDS: Final = 0.03


@dataclass(frozen=True)
class Inside:
    """Lets an actor call a function with its context, and reply with the result."""

    function: Callable[[ActorContext], object]


@dataclass(frozen=True)
class Hold:
    """Keeps a handler waiting until the event is set."""

    event: asyncio.Event


@dataclass(frozen=True)
class Count:
    """Asks for a stream of numbers without an end."""

    before_each: Callable[[], Awaitable[object]] | None = None


class Puppet(Actor[Any]):
    """Does what its messages say."""

    @handler
    def echo(self, message: int) -> int:
        return message

    @handler
    def inside(self, message: Inside) -> object:
        return message.function(self.context)

    @handler
    async def hold(self, message: Hold) -> None:
        await message.event.wait()

    @handler
    async def count(self, message: Count) -> AsyncIterator[int]:
        while True:
            if message.before_each is not None:
                await message.before_each()
            yield 1

    @handler
    def terminated(self, _message: Terminated) -> None:
        pass


class Scene:
    """A system, the number of neighbors that it gets, and the tasks that wait in it."""

    def __init__(self, size: int, broker: MemoryBroker | None) -> None:
        self.size = size
        self.system = ActorSystem(broker=broker)
        self.hold = Hold(asyncio.Event())  # keeps a handler waiting until the scene ends
        self._tasks: set[asyncio.Task[object]] = set()

    async def spawn_many(self) -> list[ActorRef[Any]]:
        """Spawn an actor for each neighbor."""
        return [await self.system.spawn(Puppet) for _ in range(self.size)]

    def start(self, work: Coroutine[Any, Any, object]) -> None:
        """Start a task, which is cancelled when the scene ends."""
        _ = self.start_task(work)

    def start_task(self, work: Coroutine[Any, Any, object]) -> asyncio.Task[object]:
        """Do as `start`, and return the task."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def settle(self) -> None:
        """Let everything run that is ready."""
        waiting = None
        while waiting != self.system.waiting_messages():
            waiting = self.system.waiting_messages()
            # Actors and programs take turns in order of arrival, so this one is behind the others.
            for _ in range(3):
                await asyncio.sleep(0)
                last = await self.system.spawn(Puppet)
                await last.ask_nowait(0)
                await last.stop()
                await last.join()

    async def end(self) -> None:
        """Cancel the tasks, and shut the system down."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self.system.shutdown("now", together=True)


type Step = Callable[[], Awaitable[object]]
type Prepare = Callable[[Scene], Awaitable[Step]]


@dataclass(frozen=True)
class Operation:
    """A row of a table.

    Attributes:
        name: What the step does.
        neighbors: What there are many of.
        prepare: Makes the neighbors, and returns the step.
        for_each: Whether the step does its work for each neighbor. Its time is then divided.
        reason: Why the ratio may be above the limit; empty if it may not.
        broker: Makes the system's broker from the number of neighbors; None for the default.
    """

    name: str
    neighbors: str
    prepare: Prepare
    for_each: bool
    reason: str
    broker: Callable[[int], MemoryBroker] | None


class Table:
    """The operations of one module, in the order of their definitions."""

    def __init__(self) -> None:
        self.operations: list[Operation] = []

    def row(
        self,
        name: str,
        neighbors: str,
        *,
        for_each: bool = False,
        reason: str = "",
        broker: Callable[[int], MemoryBroker] | None = None,
    ) -> Callable[[Prepare], Prepare]:
        """Return a decorator that adds its function as an `Operation`."""
        if for_each:
            name = f"{name}, for each"

        def add(prepare: Prepare) -> Prepare:
            self.operations.append(Operation(name, neighbors, prepare, for_each, reason, broker))
            return prepare

        return add


@dataclass(frozen=True)
class Cost:
    """The CPU seconds of an operation among few neighbors, and among many."""

    operation: Operation
    with_few: float
    with_many: float

    @property
    def ratio(self) -> float:
        """How many times as long it takes among many."""
        return self.with_many / self.with_few


async def measure(operation: Operation, effort: Effort) -> Cost:
    """Measure an operation among few neighbors, and among many."""
    logging.disable(logging.ERROR)  # the rows cause dead letters and failures on purpose
    gc.disable()
    try:
        with_few = await _seconds(operation, FEW, effort)
        with_many = await _seconds(operation, effort.size(MANY, tiny=FEW), effort)
    finally:
        gc.enable()
        logging.disable(logging.NOTSET)
    return Cost(operation, with_few, with_many)


async def _seconds(operation: Operation, size: int, effort: Effort) -> float:
    gc.collect()
    broker = None if operation.broker is None else operation.broker(size)
    scene = Scene(size, broker)
    try:
        step = await operation.prepare(scene)
        await scene.settle()
        await step()  # the first one may do less than the others, or more
        # Other processes can only make a sample longer, so the shortest one counts.
        seconds = min([await _sample(step, effort) for _ in range(_SAMPLES)])
    finally:
        await scene.end()
    return seconds / size if operation.for_each else seconds


async def _sample(step: Step, effort: Effort) -> float:
    """Return the mean time of a step, which includes work that only some of the steps do."""
    steps = 0
    elapsed = 0.0
    begin = time.process_time()
    while elapsed < _SAMPLE_SECONDS * effort.scale:
        more = 1 + steps // 4  # reading the clock takes as long as a quick step
        for _ in range(more):
            await step()
        steps += more
        elapsed = time.process_time() - begin
    return elapsed / steps
