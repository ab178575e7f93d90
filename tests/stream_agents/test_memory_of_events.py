"""An agent does not keep the events that it has handled."""

import asyncio
import gc

from effactor.stream_agents import App, StreamT
from effactor.topics._broker import Batch


async def test_the_cancelled_heartbeats_of_an_agent_keep_no_batches() -> None:
    app = App("shop", lease=3600)
    counts = app.Table("counts", default=int)
    handled = asyncio.Queue()

    @app.agent(app.topic("counted-words", partitions=1), name="count")
    async def count(words: StreamT[str]) -> None:
        async for word in words:
            counts[word] += 1
            handled.put_nowait(word)

    # While an earlier timer is pending, such as this timeout, asyncio keeps cancelled timers.
    async with app, asyncio.timeout(60):
        for _ in range(20):
            await count.cast("a")
            await handled.get()
        batches = [each for each in gc.get_objects() if type(each) is Batch]
        assert sum(batch.topic == "counted-words" for batch in batches) <= 2
