"""Real workers on Redis count each event once, although they are killed and paused.

For Kafka, see the campaign in tests/brokers/test_kafka_cluster.py.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack
from subprocess import PIPE, Popen
from typing import Final

import counting_worker
import pytest
from counting_worker import PARTITIONS, Counted, Sale, Shop, connect
from kafka_servers import new_name
from redis_servers import RedisServer
from waiting import until

from effactor.stream_agents import App, StreamT

pytestmark = pytest.mark.campaign

EVENTS: Final = 10_000
ITEMS: Final = 100


@pytest.fixture
def processes() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


async def test_three_workers_count_exactly_once_across_two_kills_and_a_long_pause(
    redis_server: RedisServer, processes: ExitStack
) -> None:
    url = redis_server.url
    name = new_name()
    shop = Shop(name, url)  # which only sends, and reads the table: no agent of it runs here
    audit = App(f"{name}-audit", broker=connect(name, url))
    sales = [Sale(f"item {number % ITEMS}", number) for number in range(EVENTS)]
    counted: list[Counted] = []
    sent: list[int] = []
    present: set[tuple[int, int]] = set()

    @audit.agent(audit.topic(shop.yielded.name, value_type=Counted), name="read-yielded")
    async def _(stream: StreamT[Counted]) -> None:
        async for each in stream:
            if each.sale.number < 0:
                present.add((-each.sale.number, each.worker))
            else:
                counted.append(each)

    @audit.agent(audit.topic(shop.sent.name, value_type=Sale), name="read-sent")
    async def _(stream: StreamT[Sale]) -> None:
        async for each in stream:
            sent.append(each.number)  # noqa: PERF401 - the stream does not end

    async def quarter(number: int, workers: list[Popen[bytes]], fault: int = 0) -> None:
        """When all workers have partitions, send events, during which the first has a fault."""
        async with asyncio.timeout(120):
            while not present >= {(number, each.pid) for each in workers}:
                for partition in range(PARTITIONS):
                    await shop.sales.send(value=Sale("", -number), partition=partition)
                await asyncio.sleep(0.2)
        workers[0].send_signal(fault)
        end = number * EVENTS // 4
        part = sales[end - EVENTS // 4 : end]
        await asyncio.gather(*(shop.sales.send(key=each.item, value=each) for each in part))
        await until(lambda: len({each.sale.number for each in counted}) == end)

    async with audit, AsyncExitStack() as stack:
        stack.push_async_callback(shop.app.stop)
        command = [sys.executable, counting_worker.__file__, name, url]
        paused, first, second = workers = [Popen(command, stdin=PIPE) for _ in range(3)]  # noqa: ASYNC220
        for worker in workers:
            processes.enter_context(worker)
            processes.callback(worker.kill)

        await quarter(1, [paused, first, second], signal.SIGUSR2)
        assert os.WIFSTOPPED(os.waitpid(paused.pid, os.WUNTRACED | os.WNOHANG)[1])  # noqa: ASYNC222
        await quarter(2, [first, second], signal.SIGUSR1)
        paused.send_signal(signal.SIGCONT)
        await quarter(3, [second, paused], signal.SIGUSR1)
        assert first.poll() == -signal.SIGKILL
        assert second.poll() == -signal.SIGKILL
        await quarter(4, [paused])

        right = Counter(each.item for each in sales)
        await until(lambda: len(set(sent)) == EVENTS)
        assert await shop.sold.snapshot() == right
    assert sorted(sent) == list(range(EVENTS))
    # The sales of an item have the counts 1, 2, 3, ..., in their order.
    found = sorted((each.sale.number, each.count) for each in counted)
    assert found == [(number, number // ITEMS + 1) for number in range(EVENTS)]
