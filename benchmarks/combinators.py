"""Programs at once, in time and with resources, beside what asyncio has for the same.

Every alternative asks the same actors. Both sides repeat their one thing in a loop: a
do-block, or a coroutine.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Coroutine
from functools import partial
from importlib import import_module
from typing import Any

from benchmarks.actors import Awaited, Get
from benchmarks.measuring import Case, Comparison, Effort, Row, compare, overhead
from effactor import (
    ActorSystem,
    Do,
    Program,
    free_ask,
    free_call,
    free_sleep,
    gather,
    program,
    race,
    recurs,
)
from effactor.coordination import Queue, Semaphore

TOPIC = "combinators"

BRANCHES = 1000
LONG = 60.0
"""Seconds that never pass in a benchmark."""

FAILURES = 3


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("combinators") as system:
        return [
            await at_once(effort, system),
            await first_of_two(effort, system),
            await limited(effort, system),
            *await retried(effort, system),
            *await coordinated(effort, system),
        ]


@program
def again(times: int, part: Callable[[], Program[Any, Any]]) -> Do[None, Any]:
    for _ in range(times):
        yield from part()


async def repeated(times: int, part: Callable[[], Awaitable[Any]]) -> None:
    for _ in range(times):
        await part()


async def _compared(
    effort: Effort,
    system: ActorSystem,
    operations: int,
    ours: Callable[[], Program[Any, Any]],
    others: dict[str, Callable[[], Coroutine[Any, Any, object]]],
) -> Comparison:
    """Compare a program, as the case "ours", with coroutines that do the same.

    Both sides build what they run anew each time.
    """

    def case(name: str, part: Callable[[], Coroutine[Any, Any, object]]) -> Case:
        return Case(name, operations, partial(repeated, operations, part))

    return await compare(
        effort,
        Case("ours", operations, lambda: system.run_free(again(operations, ours))),
        *(case(name, part) for name, part in others.items()),
    )


async def at_once(effort: Effort, system: ActorSystem) -> Row:
    rounds = effort.times(10)
    ref = await system.spawn(Awaited)
    message = Get(1)

    def ours() -> Awaitable[object]:
        return system.run_free(gather([free_ask(ref, message) for _ in range(BRANCHES)]))

    async def theirs() -> None:
        await asyncio.gather(*[ref.ask(message) for _ in range(BRANCHES)])

    measured = await compare(
        effort,
        Case("ours", rounds * BRANCHES, partial(repeated, rounds, ours)),
        Case("asyncio", rounds * BRANCHES, partial(repeated, rounds, theirs)),
    )
    what = "gather of 1,000 asks, against asyncio.gather"
    return overhead(TOPIC, what, measured, "ours", "asyncio", 1.1)


async def _race(*coroutines: Coroutine[Any, Any, Any]) -> Any:
    """Answer what the first answers, when the others have ended too, as `race` does."""
    tasks = [asyncio.ensure_future(coroutine) for coroutine in coroutines]
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    for task in pending:
        with contextlib.suppress(asyncio.CancelledError):
            await task
    return done.pop().result()


async def first_of_two(effort: Effort, system: ActorSystem) -> Row:
    n = effort.times(2_000)
    ref = await system.spawn(Awaited)
    message = Get(1)
    measured = await _compared(
        effort,
        system,
        n,
        lambda: race(free_ask(ref, message), free_sleep(LONG)),
        {"asyncio": lambda: _race(ref.ask(message), asyncio.sleep(LONG))},
    )
    what = "race of an ask and a sleep, against asyncio.wait"
    return overhead(TOPIC, what, measured, "ours", "asyncio", 0.5)


async def limited(effort: Effort, system: ActorSystem) -> Row:
    ref = await system.spawn(Awaited)
    message = Get(1)

    def one() -> Program[Any, Any]:
        return free_ask(ref, message).timeout(LONG)

    async def within() -> None:
        async with asyncio.timeout(LONG):
            await ref.ask(message)

    measured = await _compared(effort, system, effort.times(2_000), one, {"timeout": within})
    what = "timeout of an ask, against asyncio.timeout"
    return overhead(TOPIC, what, measured, "ours", "timeout", 1.8)


class Refused(Exception):
    """What `_Flaky` fails with."""


class _Flaky:
    """Refuses a few times before it accepts."""

    def __init__(self) -> None:
        self.left = FAILURES

    def __call__(self) -> int:
        if not self.left:
            self.left = FAILURES
            return 1
        self.left -= 1
        raise Refused


async def retried(effort: Effort, system: ActorSystem) -> list[Row]:
    tenacity: Any = import_module("tenacity")
    n = effort.times(5_000)
    ours = _Flaky()
    theirs = _Flaky()

    async def loop() -> None:
        for _ in range(FAILURES + 1):
            try:
                theirs()
            except Refused:
                continue
            return

    async def attempt() -> int:
        return theirs()

    decorate = tenacity.retry(
        retry=tenacity.retry_if_exception_type(Refused),
        stop=tenacity.stop_after_attempt(FAILURES + 1),
    )
    with_retry = await _compared(
        effort,
        system,
        n,
        lambda: free_call(ours).refine(Refused).retry(recurs(FAILURES)),
        {"a loop": loop, "tenacity": decorate(attempt)},
    )
    return [
        overhead(TOPIC, f"retry, three failures, against {other}", with_retry, "ours", other)
        for other in ("a loop", "tenacity")
    ]


@program
def through(queue: Queue[int], times: int) -> Do[None, Any]:
    for _ in range(times):
        yield from queue.put(1)
        yield from queue.get()


async def through_asyncio(queue: asyncio.Queue[int], times: int) -> None:
    for _ in range(times):
        await queue.put(1)
        await queue.get()


async def coordinated(effort: Effort, system: ActorSystem) -> list[Row]:
    n = effort.times(5_000)
    ref = await system.spawn(Awaited)
    message = Get(1)
    ours = Semaphore(1)
    theirs = asyncio.Semaphore(1)

    async def with_permit() -> None:
        async with theirs:
            await ref.ask(message)

    permits = await _compared(
        effort,
        system,
        n,
        lambda: ours.with_permit(free_ask(ref, message)),
        {"asyncio": with_permit},
    )
    items: Queue[int] = Queue()
    other: asyncio.Queue[int] = asyncio.Queue()
    passed = await compare(
        effort,
        Case("ours", n, lambda: system.run_free(through(items, n))),
        Case("asyncio", n, lambda: through_asyncio(other, n)),
    )
    return [
        overhead(TOPIC, "with_permit of an ask, against asyncio", permits, "ours", "asyncio"),
        overhead(TOPIC, "put and get, against asyncio.Queue", passed, "ours", "asyncio"),
    ]
