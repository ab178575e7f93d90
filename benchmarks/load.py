"""Under load: 1,000 askers at the same time, and a saga.

Each asker is a task, as a request of a service is. Each row compares with a classic asyncio actor
that has the same feature, or with the same saga written by hand.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final, NamedTuple

from benchmarks.actors import Awaited, AwaitedState, Get, Pause, classic_direct
from benchmarks.asks import gathered, one_by_one
from benchmarks.classic import ClassicActor, Direct, stop_all
from benchmarks.measuring import Case, Effort, Row, compare, overhead
from benchmarks.production import Bounded, Layer, Pooled, layered
from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AskTimeout,
    Do,
    MemoryMailbox,
    free_ask,
    gather,
    handler,
    pool,
    program,
    recurs,
)

TOPIC = "load"

ASKERS: Final = 1000
TIMEOUT: Final = 5.0
ATTEMPTS: Final = 3
WAIT: Final = 0.001  # seconds, as for a quick query

ASK_BASELINES: Final = {
    "plain": (0.9, 0.8),
    "timeouts": (0.5, 0.4),
    "mailbox of 1,000": (1.1, 1.1),
    "mailbox of 100": (0.8, 0.8),
    "one middleware": (1.5, 2.0),
    "pool of 4": (1.3, 1.6),
    "the handler waits": (1.4, 1.9),
}
"""Multiples of a classic actor's time: if each task asks once, and if it asks again and again."""

SAGA_BASELINES: Final = {
    "one saga at a time": {"classic actors": 1.0, "effactor's actors": 2.5},
    "1,000 sagas at once": {"classic actors": 1.5, "effactor's actors": 2.8},
}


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
        return [
            *await at_once(effort, system),
            *await sagas(effort, system),
            *await waiting_sagas(effort, system),
        ]


class Askers(NamedTuple):
    """Two actors with the same feature."""

    ours: Callable[[Any], Awaitable[Any]]
    theirs: Callable[[Any], Awaitable[Any]]
    classic: ClassicActor
    message: object = Get(1)


async def askers(system: ActorSystem) -> dict[str, Askers]:
    """Start the actors of each feature."""
    state = AwaitedState()

    async def pair(classic: ClassicActor, actor: Any = Awaited, **how: Any) -> Askers:
        ref = await system.spawn(actor, **how)
        return Askers(ref.ask, classic.ask, classic)

    timed = Timed(state.get)
    with_timeouts = Askers(
        partial((await system.spawn(Awaited)).ask, timeout=TIMEOUT),
        partial(timed.ask_within, timeout=TIMEOUT),
        timed,
    )
    return {
        "plain": await pair(classic_direct()),
        "timeouts": with_timeouts,
        "mailbox of 1,000": await pair(Bounded(state.get, 1000), mailbox=MemoryMailbox(1000)),
        "mailbox of 100": await pair(Bounded(state.get, 100), mailbox=MemoryMailbox(100)),
        "one middleware": await pair(layered(), middlewares=[Layer()]),
        "pool of 4": await pair(Pooled(state.get), pool(Awaited, 4)),
        "the handler waits": (await pair(Direct(state.pause)))._replace(message=Pause(1)),
    }


async def at_once(effort: Effort, system: ActorSystem) -> list[Row]:
    rounds = effort.times(10)

    async def once(ask: Callable[[Any], Awaitable[Any]], message: object) -> None:
        await gathered(ask, message, rounds)

    async def again_and_again(ask: Callable[[Any], Awaitable[Any]], message: object) -> None:
        await asyncio.gather(*[one_by_one(ask, message, rounds) for _ in range(ASKERS)])

    loads = {"1,000 tasks ask once": once, f"1,000 tasks ask {rounds} times": again_and_again}
    actors = await askers(system)
    made: list[Row] = []
    for feature, pair in actors.items():
        for (what, load), baseline in zip(loads.items(), ASK_BASELINES[feature], strict=True):
            measured = await compare(
                effort,
                Case("ours", rounds * ASKERS, partial(load, pair.ours, pair.message)),
                Case("classic", rounds * ASKERS, partial(load, pair.theirs, pair.message)),
            )
            row = f"{what}, {feature}"
            made.append(overhead(TOPIC, row, measured, "ours", "classic", baseline))
    await stop_all(pair.classic for pair in actors.values())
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
    at_a_time = effort.size(ASKERS, tiny=10)
    refs: list[Any] = [await system.spawn(Awaited) for _ in range(4)]
    others = [Timed(AwaitedState().get) for _ in range(4)]
    ways: dict[str, Callable[[], Awaitable[int]]] = {
        "program": lambda: system.run_free(saga(*refs)),
        "classic actors": lambda: saga_by_hand(*others),
        "effactor's actors": lambda: saga_of_asks(*refs),
    }

    async def alone(run: Callable[[], Awaitable[int]]) -> None:
        for _ in range(rounds * at_a_time):
            await run()

    async def together(run: Callable[[], Awaitable[int]]) -> None:
        for _ in range(rounds):
            await asyncio.gather(*[run() for _ in range(at_a_time)])

    made: list[Row] = []
    for what, load in {"one saga at a time": alone, "1,000 sagas at once": together}.items():
        cases = [Case(way, rounds * at_a_time, partial(load, run)) for way, run in ways.items()]
        measured = await compare(effort, *cases)
        made += [
            overhead(
                TOPIC, f"{what}, against by hand with {way}", measured, "program", way, baseline
            )
            for way, baseline in SAGA_BASELINES[what].items()
        ]
    await stop_all(others)
    return made


class Waiting(Actor[Get]):
    """Its handler waits, as for a database."""

    @handler
    async def get(self, message: Get) -> int:
        await asyncio.sleep(WAIT)
        return message.number


async def waiting_sagas(effort: Effort, system: ActorSystem) -> list[Row]:
    """Compare the program with `async def`, one saga at a time, with the same waiting actors."""
    times = effort.times(100)
    refs: list[Any] = [await system.spawn(Waiting) for _ in range(4)]

    async def as_program() -> None:
        for _ in range(times):
            await system.run_free(saga(*refs))

    async def by_hand() -> None:
        for _ in range(times):
            await saga_of_asks(*refs)

    cases = Case("program", times, as_program), Case("by hand", times, by_hand)
    made: list[Row] = []
    for name, clock in {"CPU time": time.process_time, "latency": time.perf_counter}.items():
        measured = await compare(effort, *cases, clock=clock)
        what = f"a saga whose handlers wait 1 ms, against by hand: {name}"
        made.append(overhead(TOPIC, what, measured, "program", "by hand"))
    return made
