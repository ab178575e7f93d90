"""Stream agents of several workers over a Redis server."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Any

from effactor import stream_agents as faust

if TYPE_CHECKING:
    from remote.conftest import Connect, Run

    from effactor.stream_agents import StreamAgent


class Add(faust.Record):
    account: str
    cents: int


def worker(connect: Connect, heard: list[str]) -> tuple[faust.App, StreamAgent[Add, str]]:
    """Make the same app as another process does."""
    app = faust.App("bank", broker=connect())
    adds = app.topic("adds", value_type=Add, partitions=3)
    balances = app.Table("balances", default=int)
    changes = app.topic("changes", value_type=str)

    @app.agent(adds, name="add", sink=[changes])
    async def add(stream: faust.StreamT[Add]) -> AsyncIterator[str]:
        async for event in stream.group_by("account"):
            balances[event.account] += event.cents
            yield f"{event.account} {balances[event.account]}"

    @app.agent(changes, name="change")
    async def change(stream: faust.StreamT[str]) -> None:
        async for text in stream:
            heard.append(text)  # noqa: PERF401 - one by one

    return app, add


def test_workers_share_events_and_tables_also_when_one_stops(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        heard: list[str] = []
        first, _ = worker(connect, heard)
        second, _ = worker(connect, heard)
        _, add = worker(connect, heard)  # which only asks
        await first.start()
        await second.start()
        replies = [await add.ask(Add(name, 1), key=number) for number, name in enumerate("aabbab")]
        await first.stop()
        replies += [await add.ask(Add(name, 1), key=name) for name in "ab"]
        await asyncio.sleep(5)
        await second.stop()
        await add.topic.app.stop()
        return replies, heard

    replies, heard = run(scenario)
    assert replies == ["a 1", "a 2", "b 1", "b 2", "a 3", "b 3", "a 4", "b 4"]
    assert sorted(heard) == sorted(replies)


def test_events_wait_for_the_first_worker_and_while_workers_restart(run: Run) -> None:
    async def scenario(connect: Connect) -> list[str]:
        heard: list[str] = []
        _, add = worker(connect, [])  # which only sends
        for _ in range(2):
            await add.cast(Add("a", 1), key="a")
            ask = asyncio.create_task(add.ask(Add("a", 1), key="a"))
            await asyncio.sleep(1)
            async with worker(connect, [])[0]:
                heard.append(await ask)
        await add.topic.app.stop()
        return heard

    assert run(scenario) == ["a 2", "a 4"]
