"""What production uses: timeouts, bounded mailboxes, middleware, pools, names.

Each row compares with a classic asyncio actor that does the same work. The targets for asks with
these settings are in `calls` and `load`.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, override

from benchmarks.actors import Awaited, AwaitedState, Get, classic_direct
from benchmarks.asks import one_by_one
from benchmarks.classic import ClassicActor, Direct, stop_all
from benchmarks.measuring import Case, Effort, Row, compare, overhead, speedup
from benchmarks.tells import BURST, awaited_bursts
from effactor import (
    ActorRef,
    ActorSystem,
    Do,
    MemoryMailbox,
    Middleware,
    free_ask,
    free_tell,
    pool,
    program,
)

TOPIC = "production"

ROOM = 1000
"""Messages that fit into a bounded mailbox: as many as a burst has."""


class Bounded(Direct):
    """A classic actor whose senders wait for room in its queue."""

    __slots__ = ()

    def __init__(self, handler: Callable[[Any], Awaitable[Any]], room: int) -> None:
        super().__init__(handler)
        self._mailbox = asyncio.Queue(room)

    @override
    async def ask(self, message: Any) -> Any:
        reply = self._loop.create_future()
        await self._mailbox.put((message, reply))
        return await reply


class Pooled(Direct):
    """Four tasks that take from one queue."""

    __slots__ = ("_others",)

    def __init__(self, handler: Callable[[Any], Awaitable[Any]]) -> None:
        super().__init__(handler)
        self._others = [self._loop.create_task(self.serve()) for _ in range(3)]

    @override
    def stop(self) -> None:
        super().stop()
        for task in self._others:
            task.cancel()


class Layer(Middleware):
    """Hands each message on."""

    @override
    async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
        return await next_fn(ctx, message)


def layered() -> Direct:
    """Start a classic actor with one layer around its handler."""
    get = AwaitedState().get

    async def layer(message: Any) -> int:
        return await get(message)

    return Direct(layer)


@program
def free_bursts(ref: ActorRef[Any], rounds: int) -> Do[None, Any]:
    message = Get(1)
    for _ in range(rounds):
        for _ in range(BURST - 1):
            yield from free_tell(ref, message)
        yield from free_ask(ref, message)


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("production") as system:
        return [
            await with_timeout(effort, system),
            *await configured(effort, system),
            *await named(effort, system),
        ]


async def with_timeout(effort: Effort, system: ActorSystem) -> Row:
    n = effort.times(10_000)
    message = Get(1)
    ref = await system.spawn(Awaited)
    other = classic_direct()

    async def ours() -> None:
        ask = ref.ask
        for _ in range(n):
            await ask(message, timeout=5)

    async def classic() -> None:
        for _ in range(n):
            async with asyncio.timeout(5):
                await other.ask(message)

    measured = await compare(effort, Case("ours", n, ours), Case("classic", n, classic))
    await stop_all([other])
    what = "ask with timeout=5, async def, against asyncio.timeout"
    return speedup(TOPIC, what, measured, "ours", "classic")


async def configured(effort: Effort, system: ActorSystem) -> list[Row]:
    n = effort.times(10_000)
    rounds = effort.times(10)
    message = Get(1)
    get = AwaitedState().get

    async def asks(kind: str, ref: ActorRef[Any], other: ClassicActor) -> Row:
        measured = await compare(
            effort,
            Case("ours", n, lambda: one_by_one(ref.ask, message, n)),
            Case("classic", n, lambda: one_by_one(other.ask, message, n)),
        )
        await stop_all([other])
        return overhead(TOPIC, f"{kind}: ask", measured, "ours", "classic")

    async def tells(
        what: str, ours: Callable[[], Awaitable[None]], other: ClassicActor, baseline: float
    ) -> Row:
        measured = await compare(
            effort,
            Case("ours", rounds * BURST, ours),
            Case("classic", rounds * BURST, lambda: awaited_bursts(other.tell, other.ask, rounds)),
        )
        await stop_all([other])
        return overhead(TOPIC, what, measured, "ours", "classic", baseline)

    def awaited(ref: ActorRef[Any]) -> Callable[[], Awaitable[None]]:
        return lambda: awaited_bursts(ref.tell, ref.ask, rounds)

    def in_a_program(ref: ActorRef[Any]) -> Callable[[], Awaitable[None]]:
        return lambda: system.run_free(free_bursts(ref, rounds))

    bounded = await system.spawn(Awaited, mailbox=MemoryMailbox(ROOM))
    with_layer = await system.spawn(Awaited, middlewares=[Layer()])
    pooled = await system.spawn(pool(Awaited, 4))
    return [
        await asks("MemoryMailbox(1000)", bounded, Bounded(get, ROOM)),
        await asks("one middleware", with_layer, layered()),
        await tells("one middleware: tell", awaited(with_layer), layered(), 4.0),
        await tells("one middleware: free_tell", in_a_program(with_layer), layered(), 5.9),
        await asks("pool(C, 4)", pooled, Pooled(get)),
        await tells("pool(C, 4): tell", awaited(pooled), Pooled(get), 2.6),
        await tells("pool(C, 4): free_tell", in_a_program(pooled), Pooled(get), 4.4),
    ]


async def named(effort: Effort, system: ActorSystem) -> list[Row]:
    actors = effort.size(2000, tiny=10)

    async def ours() -> None:
        refs = [await system.spawn(Awaited, f"actor-{n}") for n in range(actors)]
        for ref in refs:
            await ref.stop()
        for ref in refs:
            await ref.join()

    async def classic() -> None:
        others = {f"actor-{n}": classic_direct() for n in range(actors)}
        # A task that is cancelled before its first step would do nothing at all.
        await others["actor-0"].ask(Get(1))
        await stop_all(others.values())

    measured = await compare(
        effort, Case("named", actors, ours), Case("classic named", actors, classic)
    )
    what = f"spawn with a name, stop and join of {actors:,} actors"
    return [speedup(TOPIC, what, measured, "named", "classic named", 2.7)]
