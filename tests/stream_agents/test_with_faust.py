"""Stream agents exchange events and asks with real faust-streaming, over Kafka."""

import asyncio
import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

import pytest
from kafka_node import PEERS, KafkaAddress
from kafka_servers import new_name

from effactor.stream_agents import App, Record, StreamT

pytestmark = pytest.mark.campaign

PEER: Final = Path(__file__).with_name("faust_peer.py")


class Numbers(Record):  # Faust's class has another name
    a: int
    b: int


async def test_events_and_asks_go_in_both_directions(
    kafka_server: KafkaAddress, tmp_path: Path
) -> None:
    assert PEERS.exists(), "run `make faust`"
    name = new_name()
    app = App(name, broker=kafka_server.url)
    products: list[tuple[Any, Numbers]] = []

    @app.agent(app.topic(f"{name}-add", value_type=Numbers), name="add")
    async def add(stream: StreamT[Numbers]) -> AsyncIterator[int]:
        async for each in stream:
            yield each.a + each.b

    @app.agent(app.topic(f"{name}-products", value_type=Numbers), name="read")
    async def _(stream: StreamT[Numbers]) -> None:
        async for item in stream.items():
            products.append(item)  # noqa: PERF401 - the stream does not end

    # An app that is not started only asks: Faust runs this agent.
    client = App(f"{name}-client", broker=kafka_server.url, ask_timeout=60)
    pairs = client.topic(f"{name}-multiply", value_type=Numbers)
    multiply = client.agent(pairs, name="multiply")(add._function)

    async with app, asyncio.timeout(120):
        await multiply.send(key="early", value=Numbers(2, 3))
        pipe = asyncio.subprocess.PIPE
        peer = await asyncio.create_subprocess_exec(
            PEERS, PEER, name, kafka_server.url, cwd=tmp_path, stdin=pipe, stdout=pipe
        )
        try:
            assert peer.stdout is not None
            printed = asyncio.ensure_future(peer.stdout.readline())
            while not printed.done():  # the loop of a test must not be idle for long
                await asyncio.wait([printed], timeout=1)
            assert json.loads(printed.result()) == {"in an envelope": 7, "with headers": 11}
            assert await multiply.ask(key="late", value=Numbers(4, 5)) == 20
            while len(products) < 2:  # noqa: ASYNC110 - a list has no event
                await asyncio.sleep(0.05)
        finally:
            if peer.returncode is None:
                peer.kill()
            await peer.communicate(b"")
            await client.stop()
    assert dict(products) == {"early": Numbers(6, 0), "late": Numbers(20, 0)}
