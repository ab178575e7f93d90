"""The leases of actors on real stores: renewals, expiry, lost connections and lost answers."""

import asyncio
import math
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import pytest
from common import between_messages
from faulty_network import FaultyNetwork
from lease_rows import end_leases, query, store_of, take
from meters import Meters
from postgres_node import PostgresNode, Role
from replicas.copies import (
    ADA,
    BOB,
    Diary,
    SlowHandler,
    read,
    replicas,
    until_wanted,
)
from waiting import eventually, until

from effactor import (
    ActorSystem,
    SendOptions,
    virtual,
)
from effactor.errors import AskTimeout, Deadlock
from effactor.interpreters import trace_messages
from effactor_interpreters.runtime.persistence import leases, renewals_in_blocks
from effactor_interpreters.storage import actor_leases
from effactor_interpreters.storage.database import CommitUnknown
from effactor_interpreters.storage.lease_thread import THREAD_NAME
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.postgres import hints as postgres_hints
from effactor_interpreters.storage.store import ActorCommit, StoredName

pytestmark = pytest.mark.process

NAME = StoredName("diary", "ada", "diary/ada")
SECONDS_LEFT = "SELECT expires - {CLOCK $1} FROM effactor_actors"


@pytest.fixture(params=["file", "postgres_url", "pgbouncer_url"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param == "file":
        return str(tmp_path / "shop.db")
    return str(request.getfixturevalue(request.param))


async def until_renewed(system: ActorSystem) -> None:
    [[latest]] = await query(system, "SELECT max(expires) FROM effactor_actors")
    not_renewed = "SELECT name FROM effactor_actors WHERE expires <= $1"
    await eventually(partial(query, system, not_renewed, latest), [])


async def test_all_leases_are_renewed_again_and_again(store: str) -> None:
    async with replicas(1, store) as [system]:
        await system.ask(ADA, read)
        await until(lambda: all(task.get_name() != "actor leases" for task in asyncio.all_tasks()))
        ada = SlowHandler()
        bob = SlowHandler()
        await ada.begin(system, ADA)
        await bob.begin(system, BOB)
        await until_renewed(system)
        await until_renewed(system)
        await asyncio.gather(ada.end(), bob.end())
    assert len(asyncio.all_tasks()) == 1


async def test_a_renewal_needs_no_connection_of_the_pool(postgres_url: str) -> None:
    async with (
        replicas(1, f"{postgres_url}?pool_size=1") as [system],
        replicas(1, postgres_url) as [observer],
    ):
        slow = SlowHandler()
        await slow.begin(system)
        pool = vars(store_of(system).database)["_pool"]
        connection = await pool.acquire(100)
        await until_renewed(observer)
        pool.release(connection)
        await slow.end()


async def test_each_repeat_is_logged_and_counted_and_stores_no_longer_lease(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def lose_twice(diary: Diary) -> None:
        diary.lines.append("once")
        await until_renewed(system)
        [[seconds]] = await query(system, SECONDS_LEFT, time.time())
        lengths.append(round(seconds / 1000))
        if len(lengths) < 3:
            await end_leases(system)

    monkeypatch.setattr(leases, "LEASE", 1000)
    lengths: list[int] = []
    meters = Meters()
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        trace_messages(system, meter_provider=meters.provider)
        await system.ask(ADA, lose_twice)
        assert await system.ask(ADA, read) == ["once"]
        await meters.until("handler.repeats", {"shop Diary function": 2})
    assert lengths == [1, 1, 1]
    assert caplog.text.count("again for a message of type function, because its lease ended") == 2


async def test_a_repeated_handler_keeps_its_lease_while_it_blocks_but_not_for_ever(
    store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def until_renewals_end() -> None:
        async with replicas(1, store) as [observer]:
            now.return_value = leases.LEASE - 0.1
            await until_renewed(observer)
            await until_renewed(observer)
            [[seconds]] = await query(observer, SECONDS_LEFT, time.time())
            assert seconds <= leases.LEASE
            now.return_value = leases.LEASE + 0.1
            await until(lambda: all(each.name != THREAD_NAME for each in threading.enumerate()))

    async def lose_and_block(diary: Diary) -> None:
        diary.lines.append("once")
        runs.append(None)
        if len(runs) == 1:
            await end_leases(system)
            return
        with ThreadPoolExecutor() as executor:
            executor.submit(asyncio.run, until_renewals_end()).result()

    runs: list[None] = []
    now = Mock(return_value=0)
    monkeypatch.setattr(leases, "_RENEWAL_INTERVAL", 0.02)
    monkeypatch.setattr(renewals_in_blocks, "time", Mock(monotonic=now))
    async with replicas(1, store) as [system]:
        await system.ask(ADA, lose_and_block)
        assert await system.ask(ADA, read) == ["once"]


async def test_only_an_expired_lease_is_taken_over_and_its_holder_cannot_commit(store: str) -> None:
    async with replicas(1, store) as [system]:
        dead = await take(store_of(system), NAME)
        await query(system, "UPDATE effactor_actors SET expires = expires + 1000")
        with pytest.raises(AskTimeout):
            await system.ask(ADA, read, timeout=0.2)
        await between_messages(system, ADA.path)  # the actor has stopped waiting too
        await query(system, "UPDATE effactor_actors SET expires = 1")
        assert await system.ask(ADA, read) == []
        await query(system, "UPDATE effactor_actors SET version = $1", dead.version)
        assert await store_of(system).save(NAME, dead, ActorCommit("[]", [])) is None


async def test_a_lease_ends_early_only_if_it_is_silent_and_its_connection_is_gone(
    postgres_url: str,
) -> None:
    async with replicas(1, postgres_url) as [system]:
        database = store_of(system).database
        await until(lambda: database.hints.backend)
        lease = (await take(store_of(system), NAME)).lease
        await query(system, "UPDATE effactor_actors SET expires = expires + 1000")
        seen = await database.write_unflushed(partial(actor_leases.want, lease, 0))
        assert seen is not None
        assert seen.backend == database.hints.backend
        assert not seen._replace(now=seen.expires - 4.1).may_be_dead
        assert seen._replace(now=seen.expires - 3.9).may_be_dead
        assert seen._replace(now=seen.expires - 300).may_be_dead
        assert not seen._replace(now=seen.expires - 0.1, backend=None).may_be_dead
        revoke = partial(actor_leases.revoke_if_dead, lease)
        assert not await database.write(partial(revoke, seen))
        await query(system, "UPDATE effactor_actors SET backend = -1")
        before_a_renewal = seen._replace(expires=seen.expires - 1)
        assert not await database.write(partial(revoke, before_a_renewal))
        assert await database.write(partial(revoke, seen))


@pytest.mark.parametrize("url", ["postgres_url", "pgbouncer_url"])
async def test_a_renewal_names_the_listening_connection_unless_a_pooler_is_between(
    url: str, request: pytest.FixtureRequest
) -> None:
    async with replicas(1, request.getfixturevalue(url)) as [system]:
        slow = SlowHandler()
        await slow.begin(system)
        await query(system, "UPDATE effactor_actors SET backend = -1")
        await until_renewed(system)
        is_known = partial(query, system, "SELECT backend > 0 FROM effactor_actors")
        await eventually(is_known, [(True if url == "postgres_url" else None,)])
        await slow.end()


async def test_a_process_does_not_wait_for_a_lease_that_it_has_failed_to_release(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        [[holder]] = await system.ask(
            ADA, lambda _: query(system, "SELECT holder FROM effactor_actors")
        )
        await query(system, "UPDATE effactor_actors SET holder = $1, expires = 1e12", holder)
        assert await system.ask(ADA, "next", timeout=60) == ["next"]
    assert not caplog.text


async def test_a_release_wakes_a_waiter_without_a_poll(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leases, "_poll_pause", lambda *_: math.inf)
    async with replicas(2, postgres_url) as (first, second):
        await until(lambda: store_of(second).database.hints.backend)
        await first.ask(ADA, read)
        # The first handler takes its change back, and so releases without a commit.
        for slow in SlowHandler(lambda diary: diary.lines.clear()), SlowHandler():
            await slow.begin(first)
            reading = asyncio.ensure_future(second.ask(ADA, read, timeout=60))
            await until_wanted(first)
            await slow.end()
            await reading


@pytest.mark.parametrize("markers", [("diary/ada", "INSERT 0 1"), ("second line", "SELECT 1")])
async def test_a_lost_answer_to_the_take_or_the_commit_repeats_no_handler(
    postgres_url: str, markers: tuple[str, ...], caplog: pytest.LogCaptureFixture
) -> None:
    network = FaultyNetwork(postgres_url)
    async with network.open() as url, replicas(1, url) as [system]:
        await system.ask(ADA, "first")
        answer = network.hold_answer(*markers)
        answer.lose()
        assert await system.ask(ADA, "second line") == ["first", "second line"]
        assert answer.is_held.is_set()
    assert not caplog.text


async def test_a_former_holder_neither_renews_nor_frees_the_next_lease(store: str) -> None:
    async with replicas(1, store) as [system]:
        database = store_of(system).database
        former = (await take(store_of(system), NAME, "former")).lease
        await end_leases(system)
        await take(store_of(system), NAME, "next")
        before = await query(system, "SELECT * FROM effactor_actors")
        await database.write(partial(actor_leases.renew, [former], 1000, None))
        await database.write(partial(actor_leases.release, former))
        assert not await database.write(partial(actor_leases.revoke, former))
        assert await query(system, "SELECT * FROM effactor_actors") == before


async def test_even_the_first_lease_of_a_process_names_its_connection(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgres_hints, "_FIRST_ATTEMPT_TIMEOUT", 100)
    async with replicas(1, postgres_url) as [system]:
        await take(store_of(system), NAME)
        assert await query(system, "SELECT backend > 0 FROM effactor_actors") == [(True,)]


@pytest.mark.parametrize("messages", [1, 3], ids=["alone", "in a shared commit"])
async def test_a_self_ask_is_a_deadlock_even_if_its_lease_needed_a_new_connection(
    postgres_url: str, messages: int
) -> None:
    network = FaultyNetwork(postgres_url)
    async with network.open() as url, replicas(1, url) as [system]:
        await system.ask(ADA, "started")
        errors: list[Deadlock] = []

        async def ask_itself(_diary: Diary) -> None:
            try:
                await system.ask(ADA, read)
            except Deadlock as error:
                errors.append(error)

        network.forget()
        for _ in range(messages):
            await system.tell(ADA, ask_itself)
        await until(lambda: len(errors) == messages)


async def test_renewals_continue_after_their_connection_was_silently_dropped(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 1000)
    network = FaultyNetwork(postgres_url)
    async with (
        network.open() as url,
        replicas(1, url) as [system],
        replicas(1, postgres_url) as [observer],
    ):
        slow = SlowHandler()
        await slow.begin(system)
        await until_renewed(observer)
        network.drop_silently()
        await until_renewed(observer)
        await until_renewed(observer)
        network.cut()
        assert await slow.end() == ["slow"]


async def test_a_lone_message_takes_two_calls_of_the_store(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        await system.ask(ADA, read)  # the first start of a class also stores its service
        database = store_of(system).database
        unflushed = Mock(wraps=database.write_unflushed)
        flushed = Mock(wraps=database.write)
        monkeypatch.setattr(database, "write_unflushed", unflushed)
        monkeypatch.setattr(database, "write", flushed)
        monkeypatch.setattr(leases, "_RENEWAL_INTERVAL", 1000)
        await system.ask(ADA, "write")
        assert (unflushed.call_count, flushed.call_count) == (1, 1)
        await system.ask(ADA, read)
        assert (unflushed.call_count, flushed.call_count) == (3, 1)


async def test_a_self_ask_in_on_started_is_a_deadlock_even_if_the_load_needed_a_new_connection(
    postgres_url: str,
) -> None:
    class Curious(Diary, persistent="curious"):
        async def on_started(self) -> None:
            await self.context.self_ref.ask(read)

    network = FaultyNetwork(postgres_url)
    async with network.open() as url, replicas(1, url) as [system]:
        await system.ask(ADA, "started")
        network.forget()
        with pytest.raises(Deadlock):
            await system.ask(virtual(Curious, "cy"), read, timeout=60)


async def test_on_a_full_server_the_renewals_use_the_pool(postgres_server: PostgresNode) -> None:
    role = Role(postgres_server, 2)
    async with replicas(1, f"{role.url}&pool_size=1") as [system]:
        await until(lambda: store_of(system).database.hints.backend)
        slow = SlowHandler()
        await slow.begin(system)
        await until_renewed(system)
        await until_renewed(system)
        assert await slow.end() == ["slow"]


async def test_a_commit_in_one_statement_whose_answer_never_comes_may_have_been_stored(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 2)
    network = FaultyNetwork(postgres_url)
    options = SendOptions(id="one")
    async with network.open() as url, replicas(1, url) as [system]:
        await system.ask(ADA, "first")
        network.hold_answer("second line", "SELECT 1")
        with pytest.raises(CommitUnknown, match="the change may have been stored"):
            await system.ask(ADA, "second line", options=options)
        assert await system.ask(ADA, "third") == ["first", "second line", "third"]
        assert await system.ask(ADA, "second line", options=options) == ["first", "second line"]


async def test_a_lost_answer_to_a_takeover_does_not_fail_the_message(postgres_url: str) -> None:
    network = FaultyNetwork(postgres_url)
    async with network.open() as url, replicas(1, url) as [system]:
        await take(store_of(system), NAME, "a dead process")
        await query(system, "UPDATE effactor_actors SET expires = 1")
        # Only the request that revokes the lease has the length of the reservation as a value.
        answer = network.hold_answer("a dead process")
        answer.markers += (struct.pack("!d", actor_leases.RESERVATION),)
        answer.lose()
        assert await system.ask(ADA, "next") == ["next"]
        assert answer.is_held.is_set()
