"""The function calls of the operations whose times other topics compare with asyncio's.

A count notices a regression that the noise of a time would hide. The runtime reads a clock to
decide when it yields to the event loop. We stop that clock, so that a slow machine counts the same.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final
from unittest.mock import patch

from benchmarks.actors import Awaited, Get, Pause
from benchmarks.asks import one_by_one
from benchmarks.call_counts import CallCounter
from benchmarks.combinators import LONG, again, through
from benchmarks.load import saga
from benchmarks.measuring import Effort, Row
from benchmarks.production import Layer
from benchmarks.programs import drawing
from benchmarks.simulator import four_checkouts
from benchmarks.topics import Counting, Subscriber, numbers
from effactor import ActorSystem, MemoryMailbox, Program, free_ask, free_sleep, gather, pool, race
from effactor.coordination import Queue, Semaphore
from effactor.interpreters import explore
from effactor_interpreters.live import world
from effactor_interpreters.runtime.system.actor_system import system_of

TOPIC = "calls"

MESSAGE: Final = Get(1)

type Work = Callable[[ActorSystem, int], Awaitable[object]]
"""Repeats one operation so many times."""


def queued_asks(actor: Any = Awaited, message: object = MESSAGE, **options: Any) -> Work:
    """Ask through the mailbox, as most asks do under load."""

    async def work(system: ActorSystem, times: int) -> None:
        system_of(system).time_slice.disable()
        ref = await system.spawn(actor, **options)
        await one_by_one(ref.ask, message, times)

    return work


def tells(actor: Any = Awaited, **options: Any) -> Work:
    async def work(system: ActorSystem, times: int) -> None:
        ref = await system.spawn(actor, **options)
        await one_by_one(ref.tell, MESSAGE, times)
        await ref.ask(MESSAGE)  # handled after all tells

    return work


async def spawns(system: ActorSystem, times: int) -> None:
    for number in range(times):
        ref = await system.spawn(Awaited, f"actor-{number}")
        await ref.stop()
        await ref.join()


def publishing(group: str | None) -> Work:
    async def work(system: ActorSystem, times: int) -> None:
        counting = Counting()
        await system.spawn(lambda: Subscriber(counting, group))
        counting.expect(times)
        await one_by_one(partial(system.publish, numbers), MESSAGE, times)
        await counting.done.wait()

    return work


def around_an_ask(combine: Callable[[Program[int, Any]], Program[Any, Any]]) -> Work:
    async def work(system: ActorSystem, times: int) -> None:
        ref = await system.spawn(Awaited)
        await system.run_free(again(times, lambda: combine(free_ask(ref, MESSAGE))))

    return work


async def sagas(system: ActorSystem, times: int) -> None:
    refs: list[Any] = [await system.spawn(Awaited) for _ in range(4)]
    for _ in range(times):
        await system.run_free(saga(*refs))


async def simulated_runs(_system: ActorSystem, times: int) -> None:
    explore(four_checkouts, times, seed=0, strategy="portfolio")


OPERATIONS: Final[dict[str, tuple[Work, float]]] = {
    "a queued ask": (queued_asks(), 66.4),
    "a queued ask, with a bounded mailbox": (queued_asks(mailbox=MemoryMailbox(100)), 77.6),
    "a queued ask, with one middleware": (queued_asks(middlewares=[Layer()]), 86.6),
    "a queued ask of a pool of 4": (queued_asks(pool(Awaited, 4)), 100),
    "a queued ask of a handler that waits": (queued_asks(message=Pause(1)), 93.4),
    "a tell": (tells(), 3.7),
    "a tell through one middleware": (tells(middlewares=[Layer()]), 21.4),
    "a tell to a pool of 4": (tells(pool(Awaited, 4)), 11.8),
    "starting and stopping an actor with a name": (spawns, 27.7),
    "publishing to one actor": (publishing(group=None), 19.2),
    "publishing to a consumer group": (publishing(group="all"), 41.2),
    "one operation of a program": (lambda system, times: system.run_free(drawing(times)), 5.7),
    "a gather of ten asks": (around_an_ask(lambda ask: gather([ask] * 10)), 292),
    "a race of an ask and a sleep": (around_an_ask(lambda ask: race(ask, free_sleep(LONG))), 74.5),
    "a timeout of an ask": (around_an_ask(lambda ask: ask.timeout(LONG)), 43.5),
    "an ask under a semaphore": (around_an_ask(Semaphore(1).with_permit), 45.6),
    "an item of a queue": (lambda system, times: system.run_free(through(Queue(), times)), 26.7),
    "the saga": (sagas, 188),
    "a simulated run of 20 steps": (simulated_runs, 2710),
}
"""The work of each row, and its baseline."""


async def _in_a_new_system(work: Work, times: int) -> None:
    # `float` always returns 0.0. Like the real clock, it is not a Python function.
    with patch.object(world, "monotonic", float):
        async with ActorSystem() as system:
            await work(system, times)


async def rows(effort: Effort) -> list[Row]:
    times = effort.size(1000, tiny=2)
    counter = CallCounter()
    made: list[Row] = []
    for what, (work, baseline) in OPERATIONS.items():
        await _in_a_new_system(work, 2)  # imports modules, and fills caches
        calls = await counter.count(_in_a_new_system(work, times), times)
        made.append(calls.row(TOPIC, what, baseline))
    return made
