"""Long keys fit into the indexes of the outbox on Postgres, and stored keys keep their spelling."""

from base64 import urlsafe_b64encode
from collections.abc import Callable
from functools import partial
from itertools import product
from random import Random

import pytest
from overlaps import Tables, new_tables
from postgres_node import PostgresNode
from waiting import until

from effactor import Actor, ActorSystem, actormethod, virtual
from effactor_interpreters.runtime.outbox.limits import MAX_TRACKS_OF_RECEIVER, DeliveryLimits
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox import timers
from effactor_interpreters.storage.outbox.needs import Need
from effactor_interpreters.storage.outbox.track_keys import backlog_name
from effactor_interpreters.storage.transactions import as_key, execute

LEASE = outbox.TrackLease("holder", 0.0)
NEED = Need("virtual", "wallet", "shop.wallets:Wallet")
rings: list[None] = []


def token(size: int, seed: str) -> str:
    """Return a text that Postgres cannot compress."""
    return urlsafe_b64encode(Random(seed).randbytes(size)).decode()[:size]


def chinese(size: int, seed: str) -> str:
    """Return a text of *size* bytes, which has twice as many in JSON."""
    return "".join(map(chr, Random(seed).sample(range(0x4E00, 0x9F00), size // 3)))


def timer(name: str, need: Need = NEED) -> timers.NewTimer:
    timer_id = timers.TimerId.new("/a", "", "0" * 32)
    return timers.NewTimer(name, 0.0, timer_id, need._replace(timer="once").text, "[]")


async def receivers_in(tables: Tables) -> list[str]:
    rows = await tables.database.read(partial(execute, "SELECT receiver FROM effactor_channels"))
    return [receiver for [receiver] in rows]


async def test_no_mix_of_long_texts_overflows_an_index(postgres_server: PostgresNode) -> None:
    sizes = (30, 200, 900, 1100, 1300, 6000)
    async with new_tables(postgres_server.new_schema()) as tables:
        for case in product((token, chinese), sizes, sizes, ("virtual", "/", "/virtual/a/")):
            text, sender_size, receiver_size, kind = case
            sender = as_key(text(sender_size, f"sender {case[1:]}"))
            name = text(receiver_size, "receiver")
            need = NEED if kind == "virtual" else Need("actor", kind + name)
            entry = outbox.NewEntry(name, need.with_failures(9).text, "id", "[]")
            tracks = await tables.write(outbox.add(sender, 1, [entry, entry], LEASE, 0.0))
            assert [len(track.entries) for track in tracks] == [2]
            await tables.write(outbox.move_to_backlog(tracks, 0.0))
            await tables.write(timers.apply(sender, 2, timer(name, need), 0.0))
            await tables.write(timers.apply(sender, 3, timers.CancelledTimer(name), 0.0))
        assert not any(name.startswith(outbox.TIMER_PREFIX) for name in await receivers_in(tables))


async def test_a_track_that_just_fits_has_room_for_its_backlog(
    postgres_server: PostgresNode,
) -> None:
    async with new_tables(postgres_server.new_schema()) as tables:
        for size in range(900, 1200, 20):
            need = Need("actor", f"/{token(size, 'path')}")
            entry = outbox.NewEntry(token(198, "receiver"), need.with_failures(9).text, "id", "[]")
            sender = token(1300, f"sender {size}")
            [track] = await tables.write(outbox.add(sender, 1, [entry], LEASE, 0.0))
            await tables.write(outbox.move_to_backlog([track], 0.0))
        assert await tables.value("SELECT count(*) FROM effactor_channels WHERE holder <> ''") == 0


async def test_keys_that_fit_keep_their_spelling(postgres_server: PostgresNode) -> None:
    receiver = token(1100, "receiver")
    entry = outbox.NewEntry(receiver, NEED.text, "id", "[]")
    async with new_tables(postgres_server.new_schema()) as tables:
        await tables.write(outbox.add(token(1100, "sender"), 1, [entry], LEASE, 0.0))
        assert await receivers_in(tables) == [receiver]


async def test_a_stored_track_that_fits_only_when_compressed_keeps_its_spelling(
    postgres_server: PostgresNode,
) -> None:
    sender = "s" * 1300
    name = "r" * 1300
    async with new_tables(postgres_server.new_schema()) as tables:
        await tables.write(
            outbox.add("s", 1, [outbox.NewEntry(name, NEED.text, "1", "")], LEASE, 0)
        )
        await tables.write(timers.apply("s", 1, timer(name), 0.0))
        await tables.write(execute("UPDATE effactor_channels SET sender = $1", sender))
        await tables.write(execute("UPDATE effactor_outbox SET sender = $1", sender))
        later = outbox.NewEntry(name, NEED.text, "2", "")
        assert await tables.write(outbox.add(sender, 2, [later], LEASE, 0.0)) == []
        await tables.write(timers.apply(sender, 2, timers.CancelledTimer(name), 0.0))
        assert await receivers_in(tables) == [name]


@pytest.mark.parametrize("spelling", [backlog_name, str], ids=["digest", "whole"])
def test_the_backlog_of_a_long_name_counts_the_deliveries_of_its_receiver(
    spelling: Callable[[str], str],
) -> None:
    receiver = token(900, "receiver")
    backlog = NEED._replace(backlog_of=spelling(receiver))
    limits = DeliveryLimits(lambda: 0.0)
    assert limits.claim_size(backlog) > 0
    for sender in range(MAX_TRACKS_OF_RECEIVER + 1):
        limits.add(NEED, outbox.HeldTrack(str(sender), receiver, NEED.text, "holder"))
    assert limits.claim_size(backlog) == 0


class Alarm(Actor, persistent="alarm"):
    @actormethod
    def remind(self, delay: float) -> None:
        self.context.schedule_once(delay, Alarm.ring(), name=token(1300, "timer"))

    @actormethod
    def ring(self) -> None:
        rings.append(None)

    def save_state(self) -> None:
        pass

    def load_state(self, state: None) -> None:
        pass


async def test_the_timer_of_an_actor_with_a_long_name_rings(postgres_server: PostgresNode) -> None:
    rings.clear()
    async with ActorSystem(store=postgres_server.new_schema()) as system:
        alarm = await system.spawn(Alarm, token(5000, "actor"))
        await alarm.ask(Alarm.remind(0.01))
        await until(lambda: rings)


class House(Actor, persistent="house"):
    async def on_started(self) -> None:
        self.alarm = await self.context.spawn(Alarm, "alarm")

    @actormethod
    async def remind(self) -> None:
        await self.alarm.ask(Alarm.remind(3600))

    def save_state(self) -> None:
        pass

    def load_state(self, state: None) -> None:
        pass


async def test_the_timer_of_a_child_starts_its_virtual_parent_with_a_long_id(
    postgres_server: PostgresNode,
) -> None:
    rings.clear()
    store = postgres_server.new_schema()
    async with ActorSystem(store=store) as system:
        await system.ask(virtual(House, token(5000, "house")), House.remind())
    async with new_tables(store) as tables:
        await tables.write(execute("UPDATE effactor_channels SET expires = expires - 3600"))
        await tables.write(execute("UPDATE effactor_outbox SET at = at - 3600"))
    async with ActorSystem(store=store):
        await until(lambda: rings)
