"""Any replica with the broker publishes what a persistent actor has stored for a topic."""

import asyncio
import gc
import json
import weakref
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any, Final
from unittest import mock

import pytest
from lease_rows import query
from lives import DAY, simulated
from replicas.copies import ADA, SERVER, until_delivered

from effactor import Actor, ActorSystem
from effactor.brokers import MemoryBroker
from effactor.topics import Codec, Topic, topic
from effactor_interpreters.brokers.memory import MemoryBackend
from effactor_interpreters.runtime.outbox.receivers import Receivers
from effactor_interpreters.runtime.topics import postgres_broker


@dataclass(frozen=True)
class Bid:
    amount: Decimal


BID: Final = Bid(Decimal(5))


def room(name: str) -> Topic[Bid]:
    """Return a topic that no module has in a variable, and that only its own codec can read."""
    return topic(f"rooms.{name}", Bid, codec=Codec().with_(Bid, name="the bid"))


async def leave_entry(store: str, broker: Any, published: Topic[Any], *messages: object) -> None:
    """Let a process end before it has published what its handler has stored."""

    async def publish(_diary: object) -> None:
        for message in messages:
            await system.publish(published, message, key="key")

    with mock.patch.object(Receivers, "send", side_effect=ConnectionError):
        async with ActorSystem(store=store, broker=broker) as system:
            await system.ask(ADA, publish)


async def query_store(sql: str, *values: object) -> list[tuple[Any, ...]]:
    """Run a statement in a process that delivers nothing."""
    with mock.patch.object(Receivers, "meets", return_value=False):
        async with ActorSystem(store=SERVER) as system:
            return await query(system, sql, *values)


async def publish_for_another_process(store: str, broker: Any, watcher: ActorSystem) -> None:
    async with watcher, watcher.messages(room("lobby")) as bids:
        await leave_entry(store, broker, room("lobby"), BID)
        async with ActorSystem(store=store, broker=broker) as system:
            await until_delivered(system)
            await system.delete_state(ADA)
        assert await anext(aiter(bids)) == BID


async def test_a_replica_that_has_never_used_the_topic_publishes_on_postgres(
    postgres_url: str,
) -> None:
    await publish_for_another_process(postgres_url, postgres_url, ActorSystem(broker=postgres_url))


@pytest.mark.parametrize("kind", ["postgres", "memory", "encoding memory"])
@simulated
async def test_and_so_it_does_in_a_simulation(kind: str) -> None:
    broker = SERVER if kind == "postgres" else MemoryBroker(encode=kind != "memory")
    await publish_for_another_process(SERVER, broker, ActorSystem(broker=broker))


@simulated
async def test_a_process_without_the_broker_leaves_the_message_to_one_that_has_it(
    caplog: pytest.LogCaptureFixture,
) -> None:
    await leave_entry(SERVER, SERVER, room("lobby"), BID)
    await asyncio.sleep(DAY)
    async with ActorSystem(store=SERVER) as worker:
        await asyncio.sleep(60)
        assert await query(worker, "SELECT attempts FROM effactor_outbox") == [(0,)]
        assert "with the broker= that the publisher had (postgresql)" in caplog.text
        async with ActorSystem(store=SERVER, broker=SERVER):
            await until_delivered(worker)


@pytest.mark.thorough
@simulated
async def test_a_stored_topic_keeps_its_partitions_and_none_still_deletes_a_key() -> None:
    prices: Topic[int | None] = topic("prices", int | None, partitions=3, compact=True)
    broker = MemoryBroker(encode=True)
    await leave_entry(SERVER, broker, prices, 1, None)
    with mock.patch.object(MemoryBackend, "accept") as accept:
        async with ActorSystem(store=SERVER, broker=broker) as system:
            await until_delivered(system)
    calls = [call.args for call in accept.call_args_list]
    assert [(used.partitions, used.compact) for used, *_ in calls] == [(3, True)] * 2
    assert [is_removed for _, _, _, is_removed, *_ in calls] == [False, True]


@simulated
async def test_the_dead_letter_of_an_encoded_message_shows_only_its_type() -> None:
    await leave_entry(SERVER, MemoryBroker(encode=True), room("lobby"), BID)
    with mock.patch.object(MemoryBackend, "publish", side_effect=ValueError):
        async with ActorSystem(store=SERVER) as system:
            await asyncio.sleep(600)
            [dead_letter] = system.dead_letters
    assert (dead_letter.message, dead_letter.target) == ("<an encoded the bid>", "rooms.lobby")


@simulated
async def test_a_message_of_almost_one_mebibyte_is_stored() -> None:
    texts = topic("texts", str)
    text = "x" * (2**20 - 1000)
    async with ActorSystem(broker=SERVER) as watcher, watcher.messages(texts) as messages:
        await leave_entry(SERVER, SERVER, texts, text)
        assert await query_store("SELECT count(*) FROM effactor_outbox") == [(1,)]
        async with ActorSystem(store=SERVER, broker=SERVER):
            assert await anext(aiter(messages)) == text


NEWS: Final = topic("news", str)


class Reporter(Actor[str]):
    """Stands for a publisher whose module declares its topic."""

    def on_receive(self, message: str) -> None:
        pass


async def leave_unencoded_entry(published: Topic[Any], *messages: object) -> None:
    """Leave the first message as commit d51329ad0 has stored it, and the others in today's form."""
    await leave_entry(SERVER, None, published, *messages)
    needs = json.dumps(["topic", published.name, f"{__name__}:Reporter", ""])
    await query_store("UPDATE effactor_channels SET needs = $1, expires = 0", needs)
    first_three = "json_remove(body, '$[3]', '$[3]', '$[3]', '$[3]')"
    await query_store(f"UPDATE effactor_outbox SET body = {first_three} WHERE n = 0")  # noqa: S608


@simulated
async def test_an_unencoded_entry_is_published_with_the_declaration_beside_its_publisher() -> None:
    await leave_unencoded_entry(NEWS, "first", "second")
    async with ActorSystem(broker=SERVER) as watcher, watcher.messages(NEWS) as news:
        async with ActorSystem(store=SERVER, broker=SERVER) as system:
            await until_delivered(system)
        assert [await anext(aiter(news)) for _ in range(2)] == ["first", "second"]


async def poll_again(system: ActorSystem) -> None:
    await system.spawn(Reporter)  # in a simulation, only a new receiver makes the outbox poll
    await until_delivered(system)


@pytest.mark.parametrize("declares", ["subscriber", "publisher"])
@simulated
async def test_an_unencoded_entry_waits_for_the_codec_of_its_topic(
    declares: str, caplog: pytest.LogCaptureFixture
) -> None:
    lobby = room("lobby")
    await leave_unencoded_entry(lobby, BID)
    async with (
        ActorSystem(broker=SERVER) as watcher,
        watcher.messages(lobby) as bids,
        ActorSystem(store=SERVER, broker=SERVER) as system,
    ):
        await asyncio.sleep(60)
        assert "subscribe to the topic rooms.lobby" in caplog.text
        if declares == "subscriber":
            async with system.messages(lobby):
                await poll_again(system)
        else:
            await system.ask(ADA, lambda _diary: system.publish(lobby, Bid(Decimal(6))))
            await poll_again(system)
        assert await anext(aiter(bids)) == BID


@simulated
async def test_without_a_broker_an_unencoded_entry_needs_no_declaration() -> None:
    await leave_unencoded_entry(room("lobby"), BID)
    async with ActorSystem(store=SERVER) as system:
        await until_delivered(system)
        assert not system.dead_letters


def test_topics_of_one_type_share_their_codec() -> None:
    assert topic("rooms.a", Bid).codec is topic("rooms.b", Bid).codec
    assert topic("rooms.a", Bid).codec != topic("rooms.a", str).codec


@pytest.mark.process
async def test_the_outbox_keeps_no_topic_in_memory(tmp_path: Path) -> None:
    codecs: list[weakref.ref[Codec]] = []

    async def publish(_diary: object) -> None:
        lobby = room("lobby")
        codecs.append(weakref.ref(lobby.codec))
        await system.publish(lobby, BID)

    async with ActorSystem(store=tmp_path / "shop.db") as system:
        await system.ask(ADA, publish)
        await until_delivered(system)
        gc.collect()
        assert [codec() for codec in codecs] == [None]


@pytest.mark.thorough
@simulated
async def test_a_stored_broadcast_that_is_too_large_is_set_aside_and_the_next_arrives(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(postgres_broker, "_MAX_LINE", 1000)
    news = topic("news", str)
    # The message fits, so its handler stores it. Its line does not fit.
    await leave_entry(SERVER, SERVER, news, "x" * 990, "small")
    async with ActorSystem(store=SERVER, broker=SERVER) as system, system.messages(news) as texts:
        assert await anext(aiter(texts)) == "small"
        assert await query(system, "SELECT 1 FROM effactor_outbox WHERE attempts = 10")
