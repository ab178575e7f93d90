"""Asks: one after another, and many at once."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from benchmarks.actors import (
    Awaited,
    Get,
    Pause,
    Plain,
    WithMethod,
    classic,
    classic_direct,
    classic_plain_direct,
)
from benchmarks.call_counts import CallCounter, Calls
from benchmarks.classic import Dispatching, stop_all
from benchmarks.crowds import Crowd, classic_crowd, our_crowd
from benchmarks.durable import in_a_loop, in_a_process
from benchmarks.measuring import Case, Effort, Row, compare, overhead, speedup
from effactor import ActorSystem

TOPIC = "asks"


_Ask = Callable[[Any], Awaitable[Any]]


async def one_by_one(ask: _Ask, message: object, times: int) -> None:
    for _ in range(times):
        await ask(message)


async def gathered(ask: _Ask, message: object, rounds: int) -> None:
    for _ in range(rounds):
        await asyncio.gather(*[ask(message) for _ in range(1000)])


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("asks") as system:
        timed = [*await sequential(effort, system), *await concurrent(effort, system)]
        timed.append(await method_row(effort, system))
    return [*timed, calls_row()]


def calls_row() -> Row:
    calls: Calls = in_a_process(in_a_loop, _calls_of_ask)
    return calls.row(TOPIC, "one by one, async def", 9)


async def _calls_of_ask() -> Calls:
    """Count the cheapest of several asks, because now and then an ask lets other tasks run."""
    counter = CallCounter()
    async with ActorSystem() as system:
        ref = await system.spawn(Awaited)
        return min([await counter.count(one_by_one(ref.ask, Get(1), 1), 1) for _ in range(100)])


async def sequential(effort: Effort, system: ActorSystem) -> list[Row]:
    n = effort.times(20_000)
    message = Get(1)
    awaited = await system.spawn(Awaited)
    plain = await system.spawn(Plain)

    others = {
        "classic async": classic_direct(),
        "classic def": classic_plain_direct(),
    }

    def case(name: str, ask: _Ask) -> Case:
        return Case(name, n, lambda: one_by_one(ask, message, n))

    measured = await compare(
        effort,
        case("async", awaited.ask),
        case("def", plain.ask),
        *(case(name, other.ask) for name, other in others.items()),
    )
    await stop_all(others.values())
    return [
        speedup(TOPIC, "one by one, async def", measured, "async", "classic async", 5.5),
        speedup(TOPIC, "one by one, def", measured, "def", "classic def", 5.8),
    ]


async def method_row(effort: Effort, system: ActorSystem) -> Row:
    """Build a message for each ask, as a caller does: `WithMethod.get(1)` against `Get(1)`."""
    n = effort.times(20_000)
    with_method = await system.spawn(WithMethod)
    plain = await system.spawn(Plain)

    async def ask_method() -> None:
        for number in range(n):
            await with_method.ask(WithMethod.get(number))

    async def ask_class() -> None:
        for number in range(n):
            await plain.ask(Get(number))

    measured = await compare(effort, Case("method", n, ask_method), Case("class", n, ask_class))
    return overhead(TOPIC, "a method's message, against a class", measured, "method", "class")


async def concurrent(effort: Effort, system: ActorSystem) -> list[Row]:
    rounds = effort.times(10)
    message = Get(1)
    pause = Pause(1)
    ours = await our_crowd(system, 1)
    theirs = classic_crowd(1, lambda get: Dispatching({Get: get}))
    ref = await system.spawn(Awaited)
    other = classic()

    def case(name: str, crowd: Crowd, ask: _Ask) -> Case:
        return Case(name, rounds * 1000, lambda: gathered(ask, message, rounds), crowd.handled)

    def alone(name: str, ask: _Ask) -> Case:
        return Case(name, rounds * 200, lambda: one_by_one(ask, pause, rounds * 200))

    measured = await compare(
        effort,
        case("ask", ours, ours.to[0].ask),
        case("classic ask", theirs, theirs.to[0].ask),
        case("ask_nowait", ours, ours.to[0].ask_nowait),
        case("classic ask_nowait", theirs, theirs.to[0].ask_nowait),
        alone("pause", ref.ask),
        alone("classic pause", other.ask),
    )
    await stop_all([other])
    await ours.stop()
    await theirs.stop()
    return [
        speedup(TOPIC, "1,000 at once, gather of ask", measured, "ask", "classic ask"),
        speedup(
            TOPIC,
            "1,000 at once, gather of ask_nowait",
            measured,
            "ask_nowait",
            "classic ask_nowait",
        ),
        speedup(TOPIC, "one by one, the handler sleeps 0 s", measured, "pause", "classic pause"),
    ]
