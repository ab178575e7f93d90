"""The transactions of persistent actors and of their outbox on real Postgres, when they meet."""

from collections.abc import AsyncIterator

import pytest
from lease_rows import take
from overlaps import Tables, new_tables
from postgres_node import PostgresNode

from effactor.errors import StoreFailed
from effactor_interpreters.storage import store as store_module
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox import timers
from effactor_interpreters.storage.outbox.entries import (
    HeldTrack,
    NewEntry,
    OutboxEntry,
    TrackLease,
    TrackProgress,
)
from effactor_interpreters.storage.store import (
    ActorCommit,
    Store,
    StoredName,
    StoredReply,
)
from effactor_interpreters.storage.transactions import Transaction, execute

NOW = 100.0
NEEDS = "card"
LEASE = TrackLease("ada", expires=NOW)
CARD = StoredName("card", "ada", "card/ada")
REPLY = StoredReply("deposit", NOW, "Deposit 00", "5")


@pytest.fixture
async def tables(postgres_server: PostgresNode) -> AsyncIterator[Tables]:
    async with new_tables(postgres_server.new_schema()) as made:
        yield made


def entry(entry_id: str) -> NewEntry:
    return NewEntry("receiver", NEEDS, entry_id, "null")


def add(entry_id: str, version: int) -> Transaction[list[HeldTrack]]:
    return outbox.add("sender", version, [entry(entry_id)], LEASE, NOW)


def advance_past_entries(track: HeldTrack) -> Transaction[list[OutboxEntry]]:
    return outbox.advance(track, TrackProgress(delivered=track.entries), limit=10)


def claim(holder: str) -> Transaction[list[HeldTrack]]:
    return outbox.claim(TrackLease(holder, NOW + 10), NEEDS, NOW, [holder], limit=10)


async def test_a_holder_finds_an_entry_that_is_added_while_it_empties_its_track(
    tables: Tables,
) -> None:
    [track] = await tables.write(add("first", version=1))
    found = await tables.write_during(add("second", version=2), advance_past_entries(track))
    assert [each.id for each in found] == ["second"]


async def test_an_entry_that_is_added_while_its_track_is_deleted_opens_a_new_one(
    tables: Tables,
) -> None:
    [old] = await tables.write(add("first", version=1))
    opened = await tables.write_during(advance_past_entries(old), add("second", version=2))
    assert len(opened) == 1
    assert await tables.value("SELECT count(*) FROM effactor_channels") == 1


async def test_an_entry_that_is_added_while_the_last_one_is_discarded_keeps_its_track(
    tables: Tables,
) -> None:
    await tables.write(add("first", version=1))
    await tables.write_during(add("second", version=2), outbox.discard(["first"]))
    assert await tables.value("SELECT count(*) FROM effactor_channels") == 1


async def test_of_two_claims_at_once_only_the_first_gets_the_track(tables: Tables) -> None:
    await tables.write(add("first", version=1))
    assert await tables.write_during(claim("bob"), claim("eve")) == []
    assert await tables.value("SELECT holder FROM effactor_channels") == "bob"


async def test_a_new_holder_begins_with_the_first_entry_that_is_left(tables: Tables) -> None:
    await tables.write(add("first", version=1))
    await tables.write(add("second", version=2))
    [track] = await tables.write(claim("bob"))
    found = await tables.write(outbox.advance(track, TrackProgress(), limit=10))
    assert [each.id for each in found] == ["first", "second"]


async def test_a_repeated_save_of_an_unchanged_state_loses_against_the_first(
    tables: Tables,
) -> None:
    store = Store(tables.database)
    await store.save(CARD, await take(store, CARD), ActorCommit("5", [REPLY]))
    loaded = await take(store, CARD)
    unchanged = ActorCommit("5", [REPLY._replace(id="balance")], keeps_lease=True)
    assert await store.save(CARD, loaded, unchanged) is not None
    assert await store.save(CARD, loaded, unchanged) is None


async def test_no_reply_is_stored_if_what_its_handler_has_sent_cannot_be(tables: Tables) -> None:
    await tables.write(execute("ALTER TABLE effactor_outbox ADD CONSTRAINT no_rows CHECK (false)"))
    store = Store(tables.database)
    loaded = await take(store, CARD)
    with pytest.raises(StoreFailed, match="no_rows"):
        await store.save(CARD, loaded, ActorCommit("5", [REPLY], [entry("receipt")], LEASE))
    assert await store.state(CARD) is None
    assert await store.replies(CARD, [REPLY.id]) == {}


@pytest.mark.parametrize("is_tick_first", [True, False])
async def test_the_next_tick_of_a_timer_does_not_outlast_the_deletion_of_its_actor(
    tables: Tables, is_tick_first: bool
) -> None:
    tick = timers.TimerId.new("/card", "digest", "0" * 32)
    timer = timers.NewTimer("poll", NOW, tick, NEEDS, "null")
    await tables.write(timers.apply(CARD.key, 1, timer, NOW))
    track = HeldTrack(CARD.key, "timer poll", NEEDS, "bob")
    next_tick = timers.schedule_next_tick(track, tick.text, 1, NOW)
    if is_tick_first:
        await tables.write_during(next_tick, timers.cancel_all(CARD.key))
    else:
        await tables.write_during(timers.cancel_all(CARD.key), next_tick)
    assert await tables.value("SELECT count(*) FROM effactor_channels") == 0
    assert await tables.value("SELECT count(*) FROM effactor_outbox") == 0


async def test_pruning_keeps_the_row_of_an_actor_that_tells_while_the_statement_runs(
    tables: Tables,
) -> None:
    def delete_and_tell() -> Transaction[None]:
        yield from execute("SELECT pg_advisory_xact_lock(7)")
        yield from execute("UPDATE effactor_actors SET version = version + 2")
        yield from outbox.add(CARD.key, 4, [entry("bye")], LEASE, NOW)

    store = Store(tables.database)
    await store.save(CARD, await take(store, CARD), ActorCommit(None, [REPLY]))
    # The statement takes its snapshot, and then waits for that commit before it locks any row.
    waiting = "WHERE (SELECT pg_advisory_xact_lock(7) IS NOT NULL) AND kind IS NULL"
    slow_prune = store_module._PRUNE_EMPTY_ROWS.replace("WHERE kind IS NULL", waiting)
    assert waiting in slow_prune
    assert not await tables.write_during(delete_and_tell(), execute(slow_prune, NOW, 10))
    await tables.write(outbox.discard(["bye"]))
    assert await tables.write(execute(slow_prune, NOW, 10))
