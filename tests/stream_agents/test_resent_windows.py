"""The dead letter of a window comes again to an agent, which may have changed meanwhile."""

import asyncio
from typing import Any

import pytest

from effactor.brokers import MemoryBroker
from effactor.interpreters import Simulation, simulate
from effactor.stream_agents import App, StreamT, tumbling


def version(broker: MemoryBroker, seen: list[Any], name: str, report: Any) -> App:
    """Make an app whose agent gets lists of one time each, unless they come together."""
    app = App("shop", broker=broker)
    minutes = tumbling(60, time=float)
    tables = [app.Table(name, default=int, windows=minutes, on_window_close=report)] if name else []

    @app.agent(app.topic("times", partitions=1), name="counts", tables=tables, max_attempts=1)
    async def counts(stream: StreamT[Any]) -> None:
        async for times in stream.batch(3, within=1):
            seen.append(times)
            if times == [1]:
                tables[0]["site"] += 1

    return app


@pytest.mark.parametrize("table", ["errors", "another", ""])
def test_it_is_a_unit_of_its_own_that_the_function_never_gets(table: str) -> None:
    broker = MemoryBroker(encode=True)
    seen: list[Any] = []

    async def scenario(sim: Simulation) -> None:
        sim.allow(Exception)
        async with version(broker, [], "errors", lambda *_: 1 / 0) as app:
            for time in 1, 70:
                await app.agents["counts"].cast(time)
                await asyncio.sleep(5)
        [letter] = await broker.dead_letters()
        async with version(broker, seen, table, lambda *window: seen.append(window[-1])) as app:
            await app.agents["counts"].cast(71)
            await broker.resend(letter)
            await asyncio.sleep(5)
        reasons = [each.reason for each in await broker.dead_letters()]
        if table == "errors":
            assert (seen, reasons) == ([[71], 1], [])
        else:
            assert seen == [[71]]
            assert reasons == ["the events of this topic close no windows of table 'errors'"]

    run = simulate(scenario, max_delay=0)
    if run.error is not None:
        raise run.error
