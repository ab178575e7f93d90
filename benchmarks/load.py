"""Under load: 1,000 askers at the same time, and a saga.

Each asker is a task, as a request of a service is. Each row compares with a classic asyncio actor
that has the same feature, or with the same saga written by hand.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final

from benchmarks.actors import Awaited, AwaitedState, Get, classic_direct
from benchmarks.asks import gathered, one_by_one
from benchmarks.classic import ClassicActor, Direct, stop_all
from benchmarks.measuring import Case, Effort, Row, compare, overhead
from benchmarks.production import Bounded, Layer, Pooled, layered
from effactor import (
    ActorRef,
    ActorSystem,
    AskTimeout,
    Do,
    MemoryMailbox,
    free_ask,
    gather,
    pool,
    program,
    recurs,
)

TOPIC = "load"

ASKERS: Final = 1000
TIMEOUT: Final = 5.0
ATTEMPTS: Final = 3


class Timed(Direct):
    """A classic actor whose askers wait for a limited time."""

    __slots__ = ()

    async def ask_within(self, message: Any, *, timeout: float) -> Any:
        """Send a message and wait for its reply."""
        reply = self._loop.create_future()
        self._mailbox.put_nowait((message, reply))
        async with asyncio.timeout(timeout):
            return await reply


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("load") as system:
        return [*await at_once(effort, system), *await sagas(effort, system)]


async def askers(system: ActorSystem) -> dict[str, tuple[Any, Any, ClassicActor]]:
    """Start the actors; return for each feature our ask, the classic ask, and the classic actor."""
    get = AwaitedState().get
    kinds: dict[str, tuple[ActorRef[Any], ClassicActor]] = {
        "plain": (await system.spawn(Awaited), classic_direct()),
        "mailbox of 1,000": (
            await system.spawn(Awaited, mailbox=MemoryMailbox(1000)),
            Bounded(get, 1000),
        ),
        "mailbox of 100": (
            await system.spawn(Awaited, mailbox=MemoryMailbox(100)),
            Bounded(get, 100),
        ),
        "one middleware": (await system.spawn(Awaited, middlewares=[Layer()]), layered()),
        "pool of 4": (await system.spawn(pool(Awaited, 4)), Pooled(get)),
    }
    made: dict[str, tuple[Any, Any, ClassicActor]] = {
        kind: (ref.ask, other.ask, other) for kind, (ref, other) in kinds.items()
    }
    ref = await system.spawn(Awaited)
    timed = Timed(get)
    ours = partial(ref.ask, timeout=TIMEOUT)
    theirs = partial(timed.ask_within, timeout=TIMEOUT)
    return made | {"timeouts": (ours, theirs, timed)}


async def at_once(effort: Effort, system: ActorSystem) -> list[Row]:
    rounds = effort.times(10)
    message = Get(1)

    async def again_and_again(ask: Callable[[Any], Awaitable[Any]]) -> None:
        await asyncio.gather(*[one_by_one(ask, message, rounds) for _ in range(ASKERS)])

    loads: dict[str, Callable[[Any], Any]] = {
        "1,000 tasks ask once": lambda ask: gathered(ask, message, rounds),
        f"1,000 tasks ask {rounds} times": again_and_again,
    }
    actors = await askers(system)
    made: list[Row] = []
    for what, load in loads.items():
        for kind, (ours, theirs, _) in actors.items():
            measured = await compare(
                effort,
                Case("ours", rounds * ASKERS, partial(load, ours)),
                Case("classic", rounds * ASKERS, partial(load, theirs)),
            )
            made.append(overhead(TOPIC, f"{what}, {kind}", measured, "ours", "classic", 1))
    await stop_all(other for _, _, other in actors.values())
    return made


@program
def saga(
    stock: ActorRef[Get], bank: ActorRef[Get], post: ActorRef[Get], email: ActorRef[Get]
) -> Do[int, Any]:
    """Reserve, pay with retries, then ship and notify at the same time."""
    held = yield from free_ask(stock, Get(1), timeout=TIMEOUT)
    paid = yield from free_ask(bank, Get(held), timeout=TIMEOUT).retry(recurs(ATTEMPTS - 1))
    shipped, sent = yield from gather(
        [free_ask(post, Get(paid), timeout=TIMEOUT), free_ask(email, Get(paid), timeout=TIMEOUT)]
    )
    return shipped + sent


async def saga_by_hand(stock: Timed, bank: Timed, post: Timed, email: Timed) -> int:
    """Do the same with classic actors."""
    held = await stock.ask_within(Get(1), timeout=TIMEOUT)
    failures = 0
    while True:
        try:
            paid = await bank.ask_within(Get(held), timeout=TIMEOUT)
            break
        except TimeoutError:
            failures += 1
            if failures == ATTEMPTS:
                raise
    shipped, sent = await asyncio.gather(
        post.ask_within(Get(paid), timeout=TIMEOUT), email.ask_within(Get(paid), timeout=TIMEOUT)
    )
    return int(shipped + sent)


async def saga_of_asks(
    stock: ActorRef[Get], bank: ActorRef[Get], post: ActorRef[Get], email: ActorRef[Get]
) -> int:
    """Do the same with effactor's actors, but without a program."""
    held = await stock.ask(Get(1), timeout=TIMEOUT)
    failures = 0
    while True:
        try:
            paid = await bank.ask(Get(held), timeout=TIMEOUT)
            break
        except AskTimeout:
            failures += 1
            if failures == ATTEMPTS:
                raise
    shipped, sent = await asyncio.gather(
        post.ask(Get(paid), timeout=TIMEOUT), email.ask(Get(paid), timeout=TIMEOUT)
    )
    return shipped + sent


async def sagas(effort: Effort, system: ActorSystem) -> list[Row]:
    rounds = effort.times(2)
    refs: list[Any] = [await system.spawn(Awaited) for _ in range(4)]
    others = [Timed(AwaitedState().get) for _ in range(4)]
    ways: dict[str, Callable[[], Awaitable[int]]] = {
        "program": lambda: system.run_free(saga(*refs)),
        "classic actors": lambda: saga_by_hand(*others),
        "effactor's actors": lambda: saga_of_asks(*refs),
    }

    async def alone(run: Callable[[], Awaitable[int]]) -> None:
        for _ in range(rounds * ASKERS):
            await run()

    async def together(run: Callable[[], Awaitable[int]]) -> None:
        for _ in range(rounds):
            await asyncio.gather(*[run() for _ in range(ASKERS)])

    made: list[Row] = []
    for what, load in {"one saga at a time": alone, "1,000 sagas at once": together}.items():
        cases = [Case(way, rounds * ASKERS, partial(load, run)) for way, run in ways.items()]
        measured = await compare(effort, *cases)
        made += [
            overhead(TOPIC, f"{what}, against by hand with {way}", measured, "program", way, 1)
            for way in ("classic actors", "effactor's actors")
        ]
    await stop_all(others)
    return made
