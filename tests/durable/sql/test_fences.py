"""The transactions of owners, claims and senders on real Postgres, at the moments when they meet.

No replica runs here. Each test plays the replicas "ada" and "bob" itself.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from functools import partial
from typing import cast

import pytest
from durable.sql.lease_without_thread import lease_without_thread
from overlaps import Tables, new_tables
from postgres_node import PostgresNode

from effactor import ActorSystem
from effactor.errors import RunStuck
from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.sql import commands, inbox, journal, progress_log, run_ownership
from effactor_interpreters.durable.sql.checkpoints import SqlCheckpoints
from effactor_interpreters.durable.sql.inbox import NewItem
from effactor_interpreters.durable.sql.replica_leases import Lease
from effactor_interpreters.durable.sql.run_ownership import LostRun, Ownership
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.checkpoints import CheckpointRow
from effactor_interpreters.storage.transactions import Transaction, execute

NOW = 100.0
LEASE = 600.0
CALL = ProgramCall("main", "main()", "digest", "{}")
OWNED = Ownership("r", "ada", 0)
STEP = JournalEvent(1, NOW, "step", key="0", is_settled=True)
MISFIT = RunStuck("r", "the code does not fit")


@pytest.fixture
async def tables(postgres_server: PostgresNode) -> AsyncIterator[Tables]:
    """The replica "ada" owns the run "r", whose journal has only its start."""
    async with new_tables(postgres_server.new_schema()) as made:
        await made.write(join("ada"))
        await made.write(commands.create("r", CALL, NOW, "ada"))
        yield made


def join(name: str) -> Transaction[None]:
    return run_ownership.join(name, LEASE, is_alone=False)


def expire(name: str) -> Transaction[object]:
    return run_ownership.renew(name, -LEASE)


def raise_epoch() -> Transaction[object]:
    """Change only the epoch, as if the same replica had lost the run and claimed it again."""
    return execute("UPDATE effactor_runs SET epoch = epoch + 1")


def update_with(*events: JournalEvent) -> journal.RunUpdate:
    return journal.RunUpdate(
        OWNED, generation=0, events=events, waits="[]", inbox_fed=[], inbox_read=0
    )


def release(wake: float | None = NOW) -> Transaction[float | None]:
    return run_ownership.release(OWNED, wake, inbox_read=0, now=NOW)


def refuse() -> Transaction[run_ownership.Refusal]:
    return run_ownership.refuse(OWNED, MISFIT, inbox_read=0, now=NOW, is_suspect=False)


def end() -> Transaction[object]:
    return journal.end(update_with(STEP), Ending("succeeded", "", "null"), 2, [], NOW)


async def events_after_start(tables: Tables) -> list[JournalEvent]:
    page = await journal.read_events(tables.database, "r")
    return page.events[1:]


# ---------------------------------------------------------------- owners


async def test_a_run_that_has_an_owner_cannot_be_claimed(tables: Tables) -> None:
    assert await tables.write(run_ownership.claim("bob", NOW, 1, are_new=True)) == []
    await tables.write(raise_epoch())
    assert await tables.write(run_ownership.claim("bob", NOW, 1)) == []


async def test_of_two_claims_at_once_only_the_first_gets_the_run(tables: Tables) -> None:
    await tables.write(release())
    first = run_ownership.claim("ada", NOW, 1)
    second = run_ownership.claim("bob", NOW, 1)
    assert await tables.write_during(first, second) == []
    assert await tables.value("SELECT owner FROM effactor_runs") == "ada"


async def test_a_claim_raises_the_epoch(tables: Tables) -> None:
    await tables.write(execute("UPDATE effactor_runs SET owner = NULL"))
    [claim] = await tables.write(run_ownership.claim("bob", NOW, 1, are_new=True))
    assert claim.ownership == Ownership("r", "bob", 1)


LOSSES_OF_THE_OWNER: dict[str, Callable[[], Transaction[object]]] = {
    "release": release,
    "refusal": refuse,
    "end": end,
    "hand-over": lambda: run_ownership.leave("ada", NOW, is_orderly=True),
    "crash": lambda: run_ownership.leave("ada", NOW, is_orderly=False),
}


@pytest.mark.parametrize("how", LOSSES_OF_THE_OWNER)
async def test_a_run_that_loses_its_owner_gets_a_new_epoch(tables: Tables, how: str) -> None:
    await tables.write(LOSSES_OF_THE_OWNER[how]())
    assert await tables.value("SELECT owner FROM effactor_runs") is None
    assert await tables.value("SELECT epoch FROM effactor_runs") == 1


async def test_a_takeover_frees_a_run_only_after_the_lease_of_its_owner(tables: Tables) -> None:
    await tables.write(run_ownership.take_over(NOW))
    assert await tables.value("SELECT owner FROM effactor_runs") == "ada"
    await tables.write(expire("ada"))
    await tables.write(run_ownership.take_over(NOW))
    assert await tables.value("SELECT owner FROM effactor_runs") is None


async def test_a_replica_that_has_checked_its_lease_keeps_it_until_the_commit(
    tables: Tables,
) -> None:
    await tables.write(expire("ada"))
    await tables.write_during(run_ownership.is_living("ada"), run_ownership.take_over(NOW))
    assert await tables.value("SELECT owner FROM effactor_runs") == "ada"


# ---------------------------------------------------------------- a write meets a takeover

WRITES_OF_THE_OWNER: dict[str, Callable[[], Transaction[object]]] = {
    "one event": lambda: journal.append_one(update_with(STEP)),
    "any update": lambda: journal.append(update_with(STEP), NOW, resets_crashes=False),
    "last events": lambda: journal.store_last_events(update_with(STEP)),
    "again": lambda: journal.continue_as_new(update_with(), CALL, [], NOW),
    "end": end,
    "refusal": refuse,
    "progress": lambda: progress_log.append(OWNED, [progress_log.Batch(1, ["\t0\t1"])]),
}


@pytest.mark.parametrize("write", WRITES_OF_THE_OWNER)
async def test_a_write_that_meets_a_takeover_waits_for_it_and_is_refused(
    tables: Tables, write: str
) -> None:
    with pytest.raises(LostRun):
        await tables.write_during(raise_epoch(), WRITES_OF_THE_OWNER[write]())
    assert await events_after_start(tables) == []


async def test_a_release_that_meets_a_takeover_leaves_the_run_to_its_new_owner(
    tables: Tables,
) -> None:
    await tables.write_during(raise_epoch(), release())
    assert await tables.value("SELECT owner FROM effactor_runs") == "ada"


class UnsuspectedRun:
    def is_suspect_step(self, position: str) -> bool:
        return False

    def clear_suspicion(self) -> None:
        pass


async def test_a_checkpoint_that_meets_a_takeover_waits_for_it_and_is_refused(
    tables: Tables,
) -> None:
    no_lease = cast("Lease", None)  # only `check_owner` uses it
    checkpoints = SqlCheckpoints(tables.database, no_lease, OWNED, 0, UnsuspectedRun())
    row = CheckpointRow("work", "path", "", "pay", step="0", at=NOW, number=0, body="null")
    with pytest.raises(LostRun):
        await tables.overlap(raise_epoch(), partial(checkpoints.write, row))


# ---------------------------------------------------------------- the number of an event is taken


async def test_a_settled_event_is_not_overwritten_by_a_delayed_attempt(tables: Tables) -> None:
    await tables.write(journal.append_one(update_with(STEP)))
    delayed = STEP._replace(is_settled=False)
    with pytest.raises(LostRun):
        await tables.write(journal.append_one(update_with(delayed)))
    assert await events_after_start(tables) == [STEP]


async def test_an_owner_that_finds_one_number_taken_stores_nothing_of_its_commit(
    tables: Tables,
) -> None:
    await tables.write(journal.append_one(update_with(STEP)))
    update = update_with(STEP, STEP._replace(number=2))
    with pytest.raises(LostRun):
        await tables.write(journal.append(update, NOW, resets_crashes=False))
    assert await events_after_start(tables) == [STEP]


# ---------------------------------------------------------------- the database has gone back

AFTER_A_GAP = update_with(STEP._replace(number=2))
WRITES_AFTER_A_GAP: dict[str, Callable[[], Transaction[object]]] = {
    "one event": lambda: journal.append_one(AFTER_A_GAP),
    "any update": lambda: journal.append(AFTER_A_GAP, NOW, resets_crashes=False),
    "last events": lambda: journal.store_last_events(AFTER_A_GAP),
    "again": lambda: journal.continue_as_new(AFTER_A_GAP, CALL, [], NOW),
    "end": lambda: journal.end(update_with(), Ending("succeeded", "", "null"), 2, [], NOW),
}


@pytest.mark.parametrize("write", WRITES_AFTER_A_GAP)
async def test_an_event_is_not_stored_without_its_predecessor(tables: Tables, write: str) -> None:
    with pytest.raises(LostRun):
        await tables.write(WRITES_AFTER_A_GAP[write]())
    assert await events_after_start(tables) == []


@pytest.mark.parametrize("lost_seconds", [0, 1])
async def test_a_lease_ends_if_the_database_has_lost_its_last_renewal(
    tables: Tables, lost_seconds: int
) -> None:
    async with ActorSystem() as system:
        lease = lease_without_thread(
            tables.database, "bob", LEASE, system_of(system).world, renews=False
        )
        await lease.take()
        go_back = "UPDATE effactor_replicas SET expires = expires - $1"
        await tables.write(execute(go_back, lost_seconds))
        await lease._renew()
        assert lease.is_valid() is (lost_seconds == 0)


async def test_a_renewal_tells_when_its_server_has_started(tables: Tables) -> None:
    renewal = await tables.write(run_ownership.renew("ada", LEASE))
    started = await tables.value("SELECT extract(epoch FROM pg_postmaster_start_time())::float8")
    assert renewal is not None
    assert renewal.server_started == started


# ---------------------------------------------------------------- senders


def signal(name: str) -> NewItem:
    return NewItem("r", "signal", name, "null")


@pytest.mark.parametrize("timer", [None, NOW + 3600], ids=["no timer", "a later timer"])
async def test_a_release_that_meets_a_sender_wakes_the_run_at_once(
    tables: Tables, timer: float | None
) -> None:
    wake = await tables.write_during(inbox.send(signal("go"), NOW), release(wake=timer))
    assert wake == NOW


async def test_items_that_are_sent_at_once_are_numbered_by_their_commits_without_gaps(
    tables: Tables,
) -> None:
    await tables.write_during(inbox.send(signal("first"), NOW), inbox.send(signal("second"), NOW))
    items = await tables.write(inbox.read_items("r"))
    assert {item.number: item.key for item in items} == {1: "first", 2: "second"}


async def test_a_signal_that_is_sent_twice_at_once_counts_once_for_its_key(tables: Tables) -> None:
    deliver = partial(inbox.deliver, signal("go"), "key", NOW)
    repetition = await tables.write_during(deliver(), deliver())
    assert repetition.is_stored
    assert await tables.value("SELECT count(*) FROM effactor_inbox WHERE kind = 'signal'") == 1


# ---------------------------------------------------------------- stuck runs


async def test_a_refusal_that_meets_a_join_leaves_the_run_to_the_new_replica(
    tables: Tables,
) -> None:
    refusal = await tables.write_during(join("bob"), refuse())
    assert not refusal.is_last


async def test_a_refused_run_is_stuck_only_when_the_last_other_replica_has_left(
    tables: Tables,
) -> None:
    await tables.write(join("bob"))
    await tables.write(join("eve"))
    await tables.write(refuse())
    await tables.write(run_ownership.leave("eve", NOW, is_orderly=True))
    assert await tables.value("SELECT state FROM effactor_runs") == "running"
    await tables.write(run_ownership.leave("bob", NOW, is_orderly=True))
    assert await tables.value("SELECT state FROM effactor_runs") == "stuck"


async def test_a_takeover_that_makes_a_run_stuck_logs_an_error(
    tables: Tables, caplog: pytest.LogCaptureFixture
) -> None:
    async with ActorSystem() as system:
        lease = lease_without_thread(
            tables.database, "ada", LEASE, system_of(system).world, renews=False
        )
        await lease.take()
        await tables.write(join("bob"))
        await tables.write(refuse())
        await tables.write(expire("bob"))
        has_taken_over = asyncio.Event()
        tables.database.hints.listen(run_ownership.DUE, has_taken_over.set)
        await lease._renew()
        await has_taken_over.wait()
    errors = [record.getMessage() for record in caplog.records if record.levelname == "ERROR"]
    assert errors == [str(MISFIT)]
