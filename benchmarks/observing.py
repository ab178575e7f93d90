"""What it costs that somebody looks on: a layer of middleware, a listener.

Each side is effactor's, with and without; so what is judged is an overhead. It is compared with the
same by hand: no more than what a user would have to write without actors. That much is the price of
Python's calls. (How many times longer an ask takes says little: the quicker the ask, the more.)
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from typing_extensions import override

from benchmarks.actors import Awaited, Get, Plain
from benchmarks.asks import one_by_one
from benchmarks.measuring import NANO, Case, Comparison, Effort, Row, compare, micros, overhead
from benchmarks.tells import BURST, bursts
from effactor import Actor, ActorSystem, Middleware
from effactor.actors import MiddlewareContext, Next

TOPIC = "observing"

KINDS: Final[tuple[tuple[str, Callable[[], Actor[Any]]], ...]] = (
    ("async def", Awaited),
    ("def", Plain),
)


async def rows(effort: Effort) -> list[Row]:
    return [
        *await with_a_layer(effort),
        *await with_a_second_layer(effort),
        *await with_a_listener(effort),
    ]


class PassOn(Middleware):
    """Does nothing but call on."""

    @override
    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        return await next_fn(ctx, message)


def ignore(_event: object) -> None:
    """Listen, and do nothing."""


def cases(effort: Effort, sides: dict[str, Any]) -> list[Case]:
    """Make the asks and the tells of each side.

    Args:
        effort: How long.
        sides: A ref by what is in front of the names of its cases.

    Returns:
        The cases `... ask` and `... tell`.
    """
    n = effort.times(20_000)
    rounds = effort.times(20)
    message = Get(1)

    def ask(ref: Any) -> Callable[[], Any]:
        return lambda: one_by_one(ref.ask, message, n)

    def tell(ref: Any) -> Callable[[], Any]:
        return lambda: bursts(ref.tell_nowait, ref.ask, rounds)

    return [
        case
        for name, ref in sides.items()
        for case in (
            Case(f"{name} ask", n, ask(ref)),
            Case(f"{name} tell", rounds * BURST, tell(ref)),
        )
    ]


async def with_a_layer(effort: Effort) -> list[Row]:
    async with ActorSystem("middleware") as system:
        sides: dict[str, Any] = {}
        for kind, actor in KINDS:
            sides[f"{kind}, bare"] = await system.spawn(actor)
            sides[f"{kind}, observed"] = await system.spawn(actor, middlewares=[PassOn()])
        measured = await compare(effort, *cases(effort, sides), *by_hand(effort))
    return costs(measured, "through one layer of middleware", "layer", 10)


async def with_a_second_layer(effort: Effort) -> list[Row]:
    async with ActorSystem("layers") as system:
        sides: dict[str, Any] = {}
        for kind, actor in KINDS:
            sides[f"{kind}, bare"] = await system.spawn(actor, middlewares=[PassOn()])
            sides[f"{kind}, observed"] = await system.spawn(actor, middlewares=[PassOn()] * 2)
        measured = await compare(effort, *cases(effort, sides))
    made: list[Row] = []
    for act in ("ask", "tell"):
        for kind, _ in KINDS:
            ours = f"{kind}, observed {act}"
            bare = f"{kind}, bare {act}"
            what = f"{act}, {kind}, through a second layer of it"
            made.append(overhead(TOPIC, what, measured, ours, bare, 1.25))
    return made


async def with_a_listener(effort: Effort) -> list[Row]:
    async with ActorSystem("bare") as bare, ActorSystem("observed") as observed:
        sides: dict[str, Any] = {}
        for kind, actor in KINDS:
            sides[f"{kind}, bare"] = await bare.spawn(actor)
            sides[f"{kind}, observed"] = await observed.spawn(actor)
        with observed.events.subscribe(ignore):
            measured = await compare(effort, *cases(effort, sides), *by_hand(effort))
    return costs(measured, "with a listener", "listener", 6)


@dataclass(slots=True)
class Context:
    """What middleware must be told, at least."""

    actor_ref: Any
    sender: Any
    kind: str


@dataclass(slots=True)
class Record:
    """What a listener must be told, at least."""

    context: Context
    message: Any
    at: float


def by_hand(effort: Effort) -> tuple[Case, ...]:
    """Make the same without actors: a coroutine around another one, three calls of a listener."""
    n = effort.times(20_000)
    message = Get(1)
    receive = PassOn().on_receive
    clock = asyncio.get_running_loop().time
    listen: Callable[[Any], object] = ignore

    async def handle(message: Get) -> int:
        return message.number

    async def innermost(_ctx: Any, message: Any) -> Any:
        return await handle(message)

    async def bare() -> None:
        for _ in range(n):
            await handle(message)

    async def layered() -> None:
        for _ in range(n):
            context: Any = Context(None, None, "ask")
            await receive(context, message, innermost)

    async def heard() -> None:
        for _ in range(n):
            context = Context(None, None, "ask")
            listen(Record(context, message, clock()))
            listen(Record(context, message, clock()))
            await handle(message)
            listen(Record(context, message, clock()))

    return Case("bare", n, bare), Case("layer", n, layered), Case("listener", n, heard)


def costs(measured: Comparison, observed: str, by_hand: str, target: float) -> list[Row]:
    """Make the rows of what being observed costs a message, against the same by hand."""
    least = measured.seconds(by_hand) - measured.seconds("bare")
    made: list[Row] = []
    for act in ("ask", "tell"):
        for kind in ("async def", "def"):
            with_it = f"{kind}, observed {act}"
            without = f"{kind}, bare {act}"
            cost = measured.seconds(with_it) - measured.seconds(without)
            detail = (
                f"{cost * NANO:.0f} ns against {least * NANO:.0f} ns; "
                f"{micros(measured, with_it)} with it, {micros(measured, without)} without"
            )
            what = f"{act}, {kind}, {observed}"
            unit = "x the cost by hand"
            made.append(Row(TOPIC, what, cost / least, unit, detail, target, at_least=False))
    return made
