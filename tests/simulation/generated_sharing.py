"""Small scenarios, made at random, whose actors share asyncio's locks and the like."""

from __future__ import annotations

import asyncio
import random
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from effactor import Actor, handler

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.interpreters import Simulation

Script: TypeAlias = list[tuple[str, int]]


class Worker(Actor[list[Any]]):
    """Does what a message says with what all workers have."""

    def __init__(self, lock: Any, event: Any, condition: Any, queue: Any, future: Any) -> None:
        self.lock: asyncio.Lock = lock
        self.event: asyncio.Event = event
        self.condition: asyncio.Condition = condition
        self.queue: asyncio.Queue[int] = queue
        self.future: asyncio.Future[int] = future

    @handler
    async def run(self, script: list[Any]) -> list[object]:
        """Do one after the other, whatever becomes of each, and tell how they ended."""
        came: list[object] = []
        for name, n in script:
            try:
                came.append(await getattr(self, name)(n))
            except Exception as error:
                came.append(type(error).__name__)
        return came

    async def hold(self, n: int) -> bool:
        """Take the lock, perhaps for a while, and tell whether it was free."""
        was_free = not self.lock.locked()
        async with self.lock:
            if n == 1:
                await asyncio.sleep(0)
        return was_free

    async def signal(self, n: int) -> bool:
        """Set the event or take it back, and tell whether it was set."""
        was_set = self.event.is_set()
        (self.event.set if n == 1 else self.event.clear)()
        return was_set

    async def hear(self, _: int) -> bool:
        """Wait for the event."""
        async with asyncio.timeout(1):
            return await self.event.wait()

    async def notify(self, n: int) -> None:
        """Wake who waits for the condition."""
        async with self.condition:
            self.condition.notify(n)

    async def expect(self, _: int) -> bool:
        """Wait for the condition."""
        async with asyncio.timeout(1), self.condition:
            return await self.condition.wait()

    async def put(self, n: int) -> None:
        """Put something into the queue, if there is room for it."""
        self.queue.put_nowait(n)

    async def get(self, _: int) -> int:
        """Take something out of the queue."""
        async with asyncio.timeout(1):
            return await self.queue.get()

    async def settle(self, n: int) -> bool:
        """Settle the future, and tell whether nobody had."""
        if not self.future.done():
            self.future.set_result(n)
            return True
        return False


OPERATIONS: Final = ("hold", "signal", "hear", "notify", "expect", "put", "get", "settle")


def sharing(seed: int, outcomes: set[str]) -> Callable[[Simulation], Awaitable[None]]:
    """Make a scenario.

    Args:
        seed: Which one.
        outcomes: What its runs come to is added here.

    Returns:
        The scenario: two actors that do one to three things each.
    """
    draw = random.Random(seed)
    scripts: list[Script] = [
        [(draw.choice(OPERATIONS), draw.randrange(1, 3)) for _ in range(draw.randrange(1, 4))]
        for _ in range(2)
    ]

    async def scenario(sim: Simulation) -> None:
        shared = (asyncio.Lock(), asyncio.Event(), asyncio.Condition(), asyncio.Queue[int](1))
        future = asyncio.get_running_loop().create_future()
        workers = [sim.spawn(lambda: Worker(*shared, future), name) for name in "ab"]
        came = await asyncio.gather(
            *(worker.ask(script) for worker, script in zip(workers, scripts, strict=True))
        )
        outcomes.add(repr(came))

    return scenario
