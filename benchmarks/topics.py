"""Topics in memory, against a queue of asyncio with a task that takes from it: one hop."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, override

from benchmarks.actors import Get
from benchmarks.measuring import Case, Comparison, Effort, Row, compare, overhead
from effactor import Actor, ActorSystem
from effactor.topics import Subscription, topic

TOPIC = "topics"

numbers = topic("numbers", Get)


class Counting:
    """Learns when a number of messages has been handled."""

    def __init__(self) -> None:
        self.left = 0
        self.done = asyncio.Event()

    def expect(self, number: int) -> None:
        self.left += number
        self.done.clear()

    async def handle(self) -> None:
        self.left -= 1
        if not self.left:
            self.done.set()


class Subscriber(Actor[Get]):
    """Counts the messages that it receives."""

    def __init__(self, counting: Counting, group: str | None = None) -> None:
        self.counting = counting
        self.group = group

    @override
    def subscriptions(self) -> list[Subscription[Any]]:
        return [Subscription(numbers, self.group)]

    @override
    async def on_receive(self, message: Get) -> None:
        await self.counting.handle()


async def rows(effort: Effort) -> list[Row]:
    """Measure messages one at a time, each handled before the next, and in bursts of 1000."""
    made: list[Row] = []
    for burst, how in ((1, "one at a time"), (1000, "in bursts")):
        measured = await hops(effort, burst)
        # An actor costs more than a queue does, above all in bursts, where a hop costs little.
        for name, what, baselines in (
            ("one", "publish to one actor", (1.9, 3.8)),
            ("ten", "publish to 10 actors, for each", (0.4, 0.9)),
            ("group", "publish to a consumer group", (None, 8.5)),
        ):
            baseline = baselines[burst > 1]
            made.append(overhead(TOPIC, f"{what}, {how}", measured, name, "hop", baseline))
    return made


async def hops(effort: Effort, burst: int) -> Comparison:
    """Compare topics with a hop over a queue."""
    rounds = max(1, effort.times(20_000) // burst)
    counting = Counting()
    message = Get(1)
    queue: asyncio.Queue[Get] = asyncio.Queue()

    async def take() -> None:
        while True:
            await queue.get()
            await counting.handle()

    async def send(put: Callable[[Get], Awaitable[None]], receivers: int) -> None:
        for _ in range(rounds):
            counting.expect(burst * receivers)
            for _ in range(burst):
                await put(message)
            await counting.done.wait()

    def publishing(name: str, subscribers: int, group: str | None = None) -> Case:
        async def run() -> None:
            async with ActorSystem("topics") as system:
                for _ in range(subscribers):
                    await system.spawn(lambda: Subscriber(counting, group))
                await send(partial(system.publish, numbers), subscribers)

        return Case(name, rounds * burst * subscribers, run)

    task = asyncio.create_task(take())
    measured = await compare(
        effort,
        Case("hop", rounds * burst, lambda: send(queue.put, 1)),
        publishing("one", 1),
        publishing("ten", 10),
        publishing("group", 1, "all"),
    )
    task.cancel()
    return measured
