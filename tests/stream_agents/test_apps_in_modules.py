"""An app that a module defines at import, before any loop runs, in memory and on Kafka."""

import asyncio
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from kafka_node import KafkaAddress
from worlds import World

from effactor.errors import ActorStopped, MessageDropped

POST_OFFICE = """
from effactor import stream_agents as faust

class Parcel(faust.Record):
    town: str
    kilos: float

app = faust.App("post-office")
weighed = app.topic("post-weighed", value_type=Parcel)
posted = app.topic("post-posted", value_type=Parcel)
notices = app.topic("post-notices")
sorted_parcels = []

@app.agent(weighed)
async def postage(parcels):
    async for parcel in parcels:
        yield 3 * parcel.kilos

@app.agent(posted)
async def sorter(parcels):
    async for parcel in parcels.group_by(Parcel.town):
        sorted_parcels.append(parcel)

async def read_notices(board):
    async for notice in notices.stream():
        board.append(notice)
"""

CUSTOMER = """
import asyncio
from post_office import Parcel, postage

asking = postage.ask(Parcel(town="Ghent", kilos=1.5))
print(asyncio.new_event_loop().run_until_complete(asking))
"""


@pytest.fixture(autouse=True)
def _post_office(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    (tmp_path / "post_office.py").write_text(POST_OFFICE, encoding="utf-8")
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    yield
    sys.modules.pop("post_office", None)


async def check_grouping(office: Any) -> None:
    parcel = office.Parcel("Ghent", 2.0)
    async with office.app:
        with pytest.raises(MessageDropped, match="the agent sent no reply"):
            await office.sorter.ask(parcel)
    assert office.sorted_parcels == [parcel]


async def check_stream_without_an_agent(office: Any) -> None:
    board: list[object] = []
    await office.app.start()
    reading = asyncio.create_task(office.read_notices(board))
    async with asyncio.timeout(60):
        while not board:  # a stream gets only what is sent after it has begun
            await office.notices.send(value={"closed": "Monday"})
            await asyncio.sleep(0.1)
    await office.app.stop()
    await reading
    assert board[0] == {"closed": "Monday"}


async def test_an_agent_replies_only_once_its_app_has_started(world: World) -> None:
    office = import_module("post_office")
    parcel = office.Parcel(town="Ghent", kilos=2.0)
    with pytest.raises(ActorStopped, match="post-office has not started"):
        await office.postage.ask(parcel)
    async with office.app:
        assert await office.postage.ask(parcel) == 6.0


@pytest.mark.thorough
async def test_an_ask_follows_its_event_through_a_grouping(world: World) -> None:
    await check_grouping(import_module("post_office"))


@pytest.mark.thorough
async def test_a_stream_needs_no_agent_and_ends_with_its_app(world: World) -> None:
    await check_stream_without_an_agent(import_module("post_office"))


async def test_groupings_and_streams_without_an_agent_run_on_kafka(
    kafka_server: KafkaAddress, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("EFFACTOR_BROKER", kafka_server.url)
    office = import_module("post_office")
    await check_stream_without_an_agent(office)
    await check_grouping(office)


async def test_a_script_asks_the_agent_of_another_process_without_starting_the_app(
    kafka_server: KafkaAddress, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("EFFACTOR_BROKER", kafka_server.url)
    (tmp_path / "customer.py").write_text(CUSTOMER, encoding="utf-8")
    async with import_module("post_office").app:
        script = await asyncio.create_subprocess_exec(
            sys.executable, "customer.py", cwd=tmp_path, stdout=asyncio.subprocess.PIPE
        )
        printed, _ = await script.communicate()
    assert printed == b"4.5\n"
