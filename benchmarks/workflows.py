"""Small workflows under `run_free`, against the same work written by hand with asyncio.

Each run builds its program anew, as a request would. By hand, an actor is a task that reads an
`asyncio.Queue`, and calls no handler. Where the steps *wait*, each handler and each called function
awaits `asyncio.sleep(0)`.
"""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final, NamedTuple, override

from benchmarks.classic import ClassicActor, stop_all
from benchmarks.combinators import repeated
from benchmarks.measuring import Case, Effort, Row, compare, overhead
from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_tell,
    gather,
    program,
    race,
    recurs,
)

TOPIC = "workflows"

TIMEOUT: Final = 5.0
ATTEMPTS: Final = 3
AT_ONCE: Final = 1000

BASELINES: Final = {
    "a saga": (1.8, 3.2),
    "1,000 sagas at once": (3.3, 3.9),
    "an ask": (0.8, 3.7),
    "five tells and five asks": (2.2, 3.7),
    "an ask with a timeout": (1.0, 3.9),
    "an ask with a retry": (3.2, 6.3),
    "a gather of ten asks": (1.0, 2.6),
    "a race of two asks": (0.9, 2.5),
    "a call with a timeout": (9.0, 9.4),
    "a gather of ten calls": (3.9, 3.3),
}
"""Multiples of the time by hand: if no step waits, and if each does."""


class Echo(Actor[int]):
    async def on_receive(self, message: int) -> int:
        return message


class WaitingEcho(Actor[int]):
    async def on_receive(self, message: int) -> int:
        await asyncio.sleep(0)
        return message


async def echo(value: int) -> int:
    return value


async def waiting_echo(value: int) -> int:
    await asyncio.sleep(0)
    return value


class ClassicEcho(ClassicActor):
    """Replies with the message."""

    __slots__ = ("_waits",)

    def __init__(self, *, waits: bool) -> None:
        self._waits = waits
        super().__init__()

    @override
    async def serve(self) -> None:
        while True:
            message, reply = await self._mailbox.get()
            if self._waits:
                await asyncio.sleep(0)
            if reply is not None and not reply.done():
                reply.set_result(message)


Function = Callable[[int], Awaitable[int]]


@program
def saga(ref: ActorRef[int], call: Function) -> Do[int, Any]:
    first: int = yield from free_ask(ref, 1, timeout=TIMEOUT)
    second: int = yield from free_ask(ref, 2).timeout(TIMEOUT).retry(recurs(ATTEMPTS - 1))
    rest: list[int] = yield from gather([free_ask(ref, 3), free_call(call, 4)])
    return first + second + sum(rest)


async def saga_by_hand(ask: Function, call: Function) -> int:
    async with asyncio.timeout(TIMEOUT):
        first = await ask(1)
    for _ in range(ATTEMPTS):
        try:
            async with asyncio.timeout(TIMEOUT):
                second = await ask(2)
        except TimeoutError:
            continue
        return first + second + sum(await asyncio.gather(ask(3), call(4)))
    raise TimeoutError


@program
def chain(ref: ActorRef[int]) -> Do[None, Any]:
    for number in range(5):
        yield from free_tell(ref, number)
        yield from free_ask(ref, number)


async def chain_by_hand(actor: ClassicActor) -> None:
    for number in range(5):
        await actor.tell(number)
        await actor.ask(number)


async def limited_by_hand(work: Function) -> int:
    async with asyncio.timeout(TIMEOUT):
        return await work(1)


async def retried_by_hand(ask: Function) -> int:
    for _ in range(ATTEMPTS):
        try:
            return await ask(1)
        except TimeoutError:
            continue
    raise TimeoutError


async def race_by_hand(*actors: ClassicActor) -> object:
    tasks = [asyncio.create_task(actor.ask(1)) for actor in actors]
    done, losers = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for loser in losers:
        loser.cancel()
    return done.pop().result()


class Sides(NamedTuple):
    """Two ways to do the same, and how many workflows each of them runs."""

    ours: Callable[[], Awaitable[object]]
    by_hand: Callable[[], Awaitable[object]]
    workflows: int = 1


def _shapes(
    system: ActorSystem, refs: list[ActorRef[int]], classics: list[ClassicEcho], call: Function
) -> dict[str, Sides]:
    ref, other = refs
    ask = classics[0].ask
    run = system.run_free
    return {
        "a saga": Sides(lambda: run(saga(ref, call)), lambda: saga_by_hand(ask, call)),
        "1,000 sagas at once": Sides(
            lambda: asyncio.gather(*[run(saga(ref, call)) for _ in range(AT_ONCE)]),
            lambda: asyncio.gather(*[saga_by_hand(ask, call) for _ in range(AT_ONCE)]),
            AT_ONCE,
        ),
        "an ask": Sides(lambda: run(free_ask(ref, 1)), lambda: ask(1)),
        "five tells and five asks": Sides(
            lambda: run(chain(ref)), lambda: chain_by_hand(classics[0])
        ),
        "an ask with a timeout": Sides(
            lambda: run(free_ask(ref, 1).timeout(TIMEOUT)), lambda: limited_by_hand(ask)
        ),
        "an ask with a retry": Sides(
            lambda: run(free_ask(ref, 1).retry(recurs(ATTEMPTS - 1))), lambda: retried_by_hand(ask)
        ),
        "a gather of ten asks": Sides(
            lambda: run(gather([free_ask(ref, number) for number in range(10)])),
            lambda: asyncio.gather(*[ask(number) for number in range(10)]),
        ),
        "a race of two asks": Sides(
            lambda: run(race(free_ask(ref, 1), free_ask(other, 1))), lambda: race_by_hand(*classics)
        ),
        "a call with a timeout": Sides(
            lambda: run(free_call(call, 1).timeout(TIMEOUT)), lambda: limited_by_hand(call)
        ),
        "a gather of ten calls": Sides(
            lambda: run(gather([free_call(call, number) for number in range(10)])),
            lambda: asyncio.gather(*[call(number) for number in range(10)]),
        ),
    }


async def _rows_with(effort: Effort, system: ActorSystem, *, waits: bool) -> list[Row]:
    refs: list[ActorRef[int]] = [
        await system.spawn(WaitingEcho if waits else Echo) for _ in range(2)
    ]
    classics = [ClassicEcho(waits=waits) for _ in range(2)]
    made: list[Row] = []
    for name, sides in _shapes(system, refs, classics, waiting_echo if waits else echo).items():
        assert await sides.ours() == await sides.by_hand(), name
        times = max(1, effort.times(300) // sides.workflows)
        measured = await compare(
            effort,
            Case("ours", times * sides.workflows, partial(_repeat, times, sides.ours)),
            Case("by hand", times * sides.workflows, partial(_repeat, times, sides.by_hand)),
        )
        what = f"{name}, if each step waits" if waits else name
        made.append(overhead(TOPIC, what, measured, "ours", "by hand", BASELINES[name][waits]))
    await stop_all(classics)
    return made


async def _repeat(times: int, work: Callable[[], Awaitable[object]]) -> None:
    await repeated(times, work)
    await asyncio.sleep(0)  # each side pays for the cancelled timers that it leaves to the loop


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("workflows") as system:
        return [
            *await _rows_with(effort, system, waits=False),
            *await _rows_with(effort, system, waits=True),
        ]
