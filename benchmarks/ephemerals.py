"""Actors that live for one message, beside classic ones that are started, asked and ended.

Both sides have an actor for each message, and end when all of them have: effactor by
`self.context`, in a handler; asyncio by a task with a queue each, and a future for each reply.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from typing_extensions import override

from benchmarks.actors import Awaited, Get, Pause, classic
from benchmarks.measuring import Case, Comparison, Effort, Row, compare, overhead, speedup
from effactor import Actor, ActorSystem

TOPIC = "ephemerals"

ASKS = 13
"""What a child may cost at most, all in, as a number of asks of an actor that lives."""


class Boss(Actor[Any]):
    """Awaits what it is sent, as its handler."""

    @override
    async def on_receive(self, message: Callable[[Boss], Awaitable[Any]]) -> None:
        await message(self)


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("ephemerals") as system:
        boss = await system.spawn(Boss)
        living = await system.spawn(Awaited)

        async def asks(times: int) -> None:
            for _ in range(times):
                await living.ask(Get(1))

        async def compared(
            size: int, ours: Callable[[Boss], Awaitable[Any]], theirs: Callable[[], Awaitable[Any]]
        ) -> Comparison:
            rounds = effort.times(2_000 // size)

            async def repeated(self: Boss) -> None:
                for _ in range(rounds):
                    await ours(self)

            async def classics() -> None:
                for _ in range(rounds):
                    await theirs()

            return await compare(
                effort,
                Case("ours", rounds * size, lambda: boss.ask(repeated)),
                Case("classic", rounds * size, classics),
                Case("asks", rounds * size, partial(asks, rounds * size)),
            )

        get = Get(1)
        pause = Pause(1)
        measured = {
            "context.ask": await compared(
                1, lambda self: self.context.ask(Awaited, get), partial(_asked, get)
            ),
            "context.sequence of 50": await compared(
                50,
                lambda self: self.context.sequence([(Awaited, get)] * 50),
                partial(gathered, get, 50),
            ),
            "context.traverse of 100": await compared(
                100,
                lambda self: self.context.traverse([get] * 100, Awaited),
                partial(gathered, get, 100),
            ),
            "the same if the handlers sleep 0 s": await compared(
                100,
                lambda self: self.context.traverse([pause] * 100, Awaited),
                partial(gathered, pause, 100),
            ),
        }
    return [row for what, comparison in measured.items() for row in _rows(what, comparison)]


def _rows(what: str, comparison: Comparison) -> list[Row]:
    waits = "sleep" in what
    return [
        speedup(TOPIC, f"{what}, against a task each", comparison, "ours", "classic", 1),
        overhead(TOPIC, "... against an ask", comparison, "ours", "asks", None if waits else ASKS),
    ]


async def _asked(message: Get | Pause) -> None:
    actor = classic()
    await actor.ask(message)
    actor.stop()
    await actor.join()


async def gathered(message: Get | Pause, size: int) -> None:
    await asyncio.gather(*[_asked(message) for _ in range(size)])
