"""What production uses: timeouts, bounded mailboxes, middleware, pools, names.

Each row compares with a classic asyncio actor that does the same work. The targets for asks with
these settings are those under load, in `load`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from typing_extensions import override

from benchmarks.actors import Awaited, AwaitedState, Get, Plain, classic_direct
from benchmarks.asks import one_by_one
from benchmarks.classic import ClassicActor, Direct, stop_all
from benchmarks.measuring import Case, Effort, Row, compare, overhead, speedup
from benchmarks.tells import BURST, awaited_bursts
from effactor import Actor, ActorSystem, MemoryMailbox, Message, Middleware, handler, pool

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

    @override
    async def tell(self, message: Any) -> None:
        await self._mailbox.put((message, None))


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


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("production") as system:
        return [
            *await with_timeouts(effort, system),
            *await configured(effort, system),
            *await named(effort, system),
        ]


class Waits(Message[None]):
    """Is not replied to before the end of the measurement."""


class Blocked(Actor[Waits]):
    """Its asker waits, with a timeout."""

    def __init__(self, end: asyncio.Event) -> None:
        self.end = end

    @handler
    async def wait(self, message: Waits) -> None:
        await self.end.wait()


async def with_timeouts(effort: Effort, system: ActorSystem) -> list[Row]:
    n = effort.times(10_000)
    message = Get(1)
    end = asyncio.Event()
    awaited = await system.spawn(Awaited)
    plain = await system.spawn(Plain)
    other = classic_direct()
    blocked = await system.spawn(lambda: Blocked(end))

    async def ours(ask: Callable[..., Awaitable[Any]]) -> None:
        for _ in range(n):
            await ask(message, timeout=5)

    async def classic() -> None:
        for _ in range(n):
            async with asyncio.timeout(5):
                await other.ask(message)

    async def beside(ask: Callable[..., Awaitable[Any]]) -> None:
        pending = asyncio.ensure_future(blocked.ask(Waits(), timeout=3600))
        await asyncio.sleep(0)
        await one_by_one(ask, message, n)
        end.set()
        await pending
        end.clear()

    measured = await compare(
        effort,
        Case("timeout, async", n, lambda: ours(awaited.ask)),
        Case("timeout, def", n, lambda: ours(plain.ask)),
        Case("classic timeout", n, classic),
        Case("async", n, lambda: one_by_one(awaited.ask, message, n)),
        Case("def", n, lambda: one_by_one(plain.ask, message, n)),
        Case("beside, async", n, lambda: beside(awaited.ask)),
        Case("beside, def", n, lambda: beside(plain.ask)),
    )
    await stop_all([other])
    shown = {"async": "async def", "def": "def"}
    made: list[Row] = []
    for kind in ("async", "def"):
        what = f"ask with timeout=5, {shown[kind]}, against asyncio.timeout"
        made.append(speedup(TOPIC, what, measured, f"timeout, {kind}", "classic timeout"))
    for kind in ("async", "def"):
        what = f"ask, {shown[kind]}, while another ask has a timeout"
        made.append(overhead(TOPIC, what, measured, f"beside, {kind}", kind, 1.1))
    return made


async def configured(effort: Effort, system: ActorSystem) -> list[Row]:
    n = effort.times(10_000)
    rounds = effort.times(10)
    message = Get(1)
    get = AwaitedState().get
    kinds: dict[str, tuple[Any, ClassicActor, float]] = {
        "MemoryMailbox(1000)": (
            await system.spawn(Awaited, mailbox=MemoryMailbox(ROOM)),
            Bounded(get, ROOM),
            2,
        ),
        "one middleware": (
            await system.spawn(Awaited, middlewares=[Layer()]),
            layered(),
            3,
        ),
        "pool(C, 4)": (await system.spawn(pool(Awaited, 4)), Pooled(get), 2),
        "concurrency=4": (await system.spawn(Awaited, concurrency=4), Pooled(get), 2),
    }
    made: list[Row] = []
    for kind, (ref, other, for_tell) in kinds.items():

        def asks(name: str, to: Any) -> Case:
            return Case(name, n, lambda: one_by_one(to.ask, message, n))

        def tells(name: str, to: Any) -> Case:
            return Case(name, rounds * BURST, lambda: awaited_bursts(to.tell, to.ask, rounds))

        measured = await compare(
            effort,
            asks("ask", ref),
            asks("classic ask", other),
            tells("tell", ref),
            tells("classic tell", other),
        )
        await stop_all([other])
        made += [
            overhead(TOPIC, f"{kind}: ask", measured, "ask", "classic ask"),
            overhead(TOPIC, f"{kind}: tell", measured, "tell", "classic tell", for_tell),
        ]
    return made


async def named(effort: Effort, system: ActorSystem) -> list[Row]:
    actors = 2000  # in a quick run too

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
    return [speedup(TOPIC, what, measured, "named", "classic named", 4)]
