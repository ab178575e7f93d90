"""The copies of a persistent actor take turns, and an ask to one of them always completes."""

import asyncio
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from lease_rows import query, store_of
from lives import simulated
from replicas.copies import (
    ADA,
    BOB,
    Diary,
    SlowHandler,
    clock,
    on_each_store,
    read,
    replicas,
    until_wanted,
    with_simulation,
)
from waiting import eventually, until

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    SendOptions,
    free_ask,
    gather,
    virtual,
)
from effactor.errors import ActorStopped, AskTimeout, Deadlock, StoreFailed
from effactor.interpreters import Simulation
from effactor_interpreters.runtime.persistence import leases
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage import actor_leases
from effactor_interpreters.storage.actor_leases import LeaseStatus
from effactor_interpreters.storage.store import StoredName

HOLDERS = "SELECT holder FROM effactor_actors WHERE holder <> ''"


@on_each_store
async def test_a_read_waits_for_the_handler_on_another_replica(
    first: ActorSystem, second: ActorSystem
) -> None:
    slow = SlowHandler()
    await slow.begin(first)
    reading = asyncio.ensure_future(second.ask(ADA, read))
    await until_wanted(first)
    assert await second.ask(BOB, "free") == ["free"]
    await slow.end()
    assert await reading == ["slow"]
    assert slow.runs == 1


@on_each_store
async def test_only_a_read_with_an_id_stores_its_reply(
    first: ActorSystem, second: ActorSystem
) -> None:
    for system in first, second:
        await system.ask(ADA, read)
    await second.ask(ADA, read, options=SendOptions(id="one"))
    assert await query(first, "SELECT id FROM effactor_replies") == [("one",)]


@on_each_store
async def test_each_way_to_end_a_handler_releases_the_lease(
    first: ActorSystem, second: ActorSystem
) -> None:
    for message in "write", read, lambda _: 1 / 0:
        with suppress(ZeroDivisionError):
            await first.ask(ADA, message)
        assert await query(second, HOLDERS) == []
    slow = SlowHandler()
    await slow.begin(first)
    await first.shutdown("now")
    await eventually(partial(query, second, HOLDERS), [])
    with pytest.raises(ActorStopped):
        await slow.end()


@on_each_store
async def test_a_graceful_shutdown_waits_for_the_turn_of_its_messages(
    first: ActorSystem, second: ActorSystem
) -> None:
    slow = SlowHandler()
    await slow.begin(first)
    await second.tell(ADA, "last")
    closing = asyncio.ensure_future(second.shutdown())
    await until_wanted(first)
    await slow.end()
    await closing
    assert await first.ask(ADA, read) == ["slow", "last"]


@pytest.mark.thorough
@on_each_store
async def test_an_ask_that_is_given_up_while_it_waits_is_not_handled(
    first: ActorSystem, second: ActorSystem
) -> None:
    slow = SlowHandler()
    await slow.begin(first)
    asking = asyncio.ensure_future(second.ask(ADA, "late"))
    await until_wanted(first)
    asking.cancel()
    await asyncio.wait([asking])
    await slow.end()
    assert await first.ask(ADA, read) == ["slow"]
    assert await second.ask(ADA, read) == ["slow"]


@on_each_store
async def test_a_repeated_id_gets_the_first_reply_with_or_without_a_wait(
    first: ActorSystem, second: ActorSystem
) -> None:
    options = SendOptions(id="one")
    for system in first, second:
        assert await system.ask(ADA, "once", options=options) == ["once"]
    slow = SlowHandler()
    await slow.begin(first)
    asking = asyncio.ensure_future(second.ask(ADA, "once", options=options))
    await until_wanted(first)
    await slow.end()
    assert await asking == ["once"]


@on_each_store
async def test_a_self_ask_is_a_deadlock_even_after_a_wait(
    first: ActorSystem, second: ActorSystem
) -> None:
    slow = SlowHandler()
    await slow.begin(first)
    asking = asyncio.ensure_future(second.ask(ADA, lambda _: second.ask(ADA, read)))
    await until_wanted(first)
    await slow.end()
    with pytest.raises(Deadlock):
        await asking


@pytest.mark.thorough
@on_each_store
async def test_rows_without_a_state_are_not_listed_and_are_pruned_unless_leased(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(virtual(Diary, "cy"), read)
    with pytest.raises(ZeroDivisionError):
        await first.ask(BOB, lambda _: 1 / 0)
    slow = SlowHandler()
    await slow.begin(first)
    assert await second.persistent_ids(Diary) == ["cy"]
    assert await store_of(second).prune(0)
    assert await query(second, "SELECT id FROM effactor_actors ORDER BY id") == [("ada",), ("cy",)]
    await slow.end()


@simulated
async def test_waiters_get_their_turns_in_order_and_without_delay() -> None:
    async def write(system: ActorSystem, line: str) -> None:
        for _ in range(3):
            await system.ask(ADA, lambda diary: asyncio.sleep(10, diary.lines.append(line)))

    async with replicas(3) as systems:
        async with asyncio.timeout(90.001), asyncio.TaskGroup() as group:
            for system, line in zip(systems, "abc", strict=True):
                group.create_task(write(system, line))
                await asyncio.sleep(1)
        assert "".join(await systems[0].ask(ADA, read)) == "abcabcabc"


@simulated
async def test_each_read_wakes_the_next_of_many_waiters(monkeypatch: pytest.MonkeyPatch) -> None:
    async def take_late(*arguments: Any) -> object:
        await asyncio.sleep(0.0001)  # so that taking clears the wishes of the other waiters
        return await take(*arguments)

    monkeypatch.setattr(leases, "_SHORTEST_POLL", 1)
    async with replicas(5) as systems:
        await systems[0].ask(ADA, "stored")
        take = store_of(systems[1]).take
        monkeypatch.setattr(store_of(systems[1]), "take", take_late)
        async with asyncio.timeout(0.051), asyncio.TaskGroup() as group:
            for system in systems:
                group.create_task(system.ask(ADA, lambda _: asyncio.sleep(0.01)))
                await asyncio.sleep(0.001)
        assert not any(leases.leases_of(system_of(system)).is_in_use for system in systems)
        assert "actor leases" not in [task.get_name() for task in asyncio.all_tasks()]


@simulated
async def test_a_waiter_notices_a_release_that_comes_just_before_it_sleeps(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def answer_after_the_release(make: Any) -> object:
        answer = await write(make)
        if isinstance(answer, LeaseStatus):
            await slow.end()
        return answer

    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        write = store_of(second).database.write_unflushed
        monkeypatch.setattr(store_of(second).database, "write_unflushed", answer_after_the_release)
        assert await second.ask(ADA, read, timeout=1) == ["slow"]


# ---------------------------------------------------------------- kills and pauses


@with_simulation
async def test_a_simulated_kill_frees_the_lease_at_once(
    sim: Simulation, log: pytest.LogCaptureFixture
) -> None:
    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        writing = asyncio.ensure_future(second.ask(ADA, "next", timeout=0.1))
        await until_wanted(second)
        sim.kill_replica(first)
        assert await writing == ["next"]
        with pytest.raises(ActorStopped):
            await slow.end()


@with_simulation
async def test_a_paused_replica_loses_its_lease_after_five_seconds(
    sim: Simulation, log: pytest.LogCaptureFixture
) -> None:
    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        sim.pause_replica(first)
        began = clock()
        assert await second.ask(ADA, "next") == ["next"]
        assert clock() - began == pytest.approx(5)
        sim.resume_replica(first)
        assert await slow.end() == ["next", "slow"]
    assert "the lease of diary/ada is taken from a process that has died, was paused" in log.text
    assert log.text.count("diary/ada runs its handler again") == 1


@with_simulation
async def test_a_lease_that_nobody_wanted_outlasts_a_pause(
    sim: Simulation, log: pytest.LogCaptureFixture
) -> None:
    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        sim.pause_replica(first)
        await asyncio.sleep(20)
        sim.resume_replica(first)
        await asyncio.sleep(1)
        with pytest.raises(AskTimeout):
            await second.ask(ADA, read, timeout=60)
        await slow.end()
        assert slow.runs == 1


# ---------------------------------------------------------------- cycles of asks


class Relay(Actor[ActorRef[Any]]):
    async def on_receive(self, message: ActorRef[Any]) -> object:
        return await message.ask(read)


async def ask_directly(diary: Diary, other: ActorRef[Any]) -> None:
    await diary.context.system.ask(other, read)


async def ask_in_a_task(diary: Diary, other: ActorRef[Any]) -> None:
    await asyncio.create_task(diary.context.system.ask(other, read))


async def ask_in_branches(diary: Diary, other: ActorRef[Any]) -> None:
    await diary.context.run_free(gather([free_ask(other, read), free_ask(other, read)]))


async def ask_through_an_ordinary_actor(diary: Diary, other: ActorRef[Any]) -> None:
    helper = await diary.context.spawn(Relay)
    await helper.ask(other)


async def ask_in_a_cycle(
    first: ActorSystem, second: ActorSystem, ask: Any, *, is_queued: bool
) -> None:
    async def try_to_ask(other: ActorRef[Any], diary: Diary) -> str:
        try:
            await ask(diary, other)
        except AskTimeout as error:
            return str(error)
        return ""

    ada = SlowHandler(partial(try_to_ask, BOB))
    bob = SlowHandler(partial(try_to_ask, ADA))
    await ada.begin(first, ADA)
    await bob.begin(second, BOB)
    if is_queued:
        await first.tell(BOB, "ahead")
        await second.tell(ADA, "ahead")
        await until_wanted(first)
    error = max(await asyncio.gather(ada.end(), bob.end()))
    assert "diary/ada" in error
    assert "diary/bob" in error
    assert "busy on another replica" in error
    assert "reply to None" not in error
    assert await first.ask(BOB, read) == (["slow", "ahead"] if is_queued else ["slow"])


ASKS = [ask_directly, ask_in_a_task, ask_in_branches, ask_through_an_ordinary_actor]


@pytest.mark.parametrize("is_queued", [False, True])
@pytest.mark.parametrize("ask", ASKS)
@simulated
async def test_a_cycle_across_replicas_ends_after_thirty_seconds(
    ask: Any, *, is_queued: bool
) -> None:
    async with replicas() as (first, second):
        began = clock()
        await ask_in_a_cycle(first, second, ask, is_queued=is_queued)
        assert 30 <= clock() - began < 31


@pytest.mark.parametrize("is_queued", [False, True])
@pytest.mark.parametrize("ask", ASKS)
async def test_a_cycle_ends_on_postgres(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch, ask: Any, *, is_queued: bool
) -> None:
    monkeypatch.setattr(leases, "LONGEST_NESTED_WAIT", 0.1)
    async with replicas(2, postgres_url) as (first, second):
        # An actor that is already active gets the ask on the sender's stack.
        await first.ask(BOB, read)
        await second.ask(ADA, read)
        await ask_in_a_cycle(first, second, ask, is_queued=is_queued)


@simulated
async def test_other_asks_wait_for_longer_than_thirty_seconds() -> None:
    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        helper = await second.spawn(Relay)
        cy = virtual(Diary, "cy")
        asks = asyncio.gather(
            second.ask(ADA, read),
            helper.ask(ADA),
            second.ask(BOB, lambda _: free_ask(cy, lambda _: free_ask(ADA, read, timeout=200))),
        )
        await asyncio.sleep(100)
        await slow.end()
        assert list(await asks) == [["slow"]] * 3


@simulated
async def test_only_the_innermost_ask_that_waits_for_the_lease_fails() -> None:
    async def recover(_diary: Diary) -> None:
        with pytest.raises(AskTimeout):
            await ADA.ask(read)
        await asyncio.sleep(50)

    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        await second.tell(ADA, "keeps waiting")
        await second.ask(BOB, lambda _: virtual(Diary, "cy").ask(recover))
        await slow.end()


@simulated
async def test_each_nested_ask_has_its_own_thirty_seconds_and_then_leaves_the_mailbox() -> None:
    async def wait(delay: float) -> float:
        await asyncio.sleep(delay)
        began = clock()
        with pytest.raises(AskTimeout):
            await ADA.ask(read)
        return round(clock() - began, 2)

    async def ask_twice(_diary: Diary) -> list[float]:
        return list(await asyncio.gather(wait(0), wait(0.4)))

    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        await second.tell(ADA, "keeps waiting")
        await until_wanted(first)
        assert await second.ask(BOB, ask_twice) == [30, 30]
        queue: Any = system_of(second).cells[ADA.path].queue
        assert len(queue) == 0
        await slow.end()


@pytest.mark.process
async def test_a_nested_ask_that_was_answered_does_not_limit_the_next_ask_to_its_target(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ask_and_stay_busy(_diary: Diary) -> None:
        await second.ask(ADA, read)
        is_answered.set()
        await may_end.wait()

    monkeypatch.setattr(leases, "LONGEST_NESTED_WAIT", 0)
    is_answered = asyncio.Event()
    may_end = asyncio.Event()
    async with replicas(2, str(tmp_path / "shop.db")) as (first, second):
        await second.ask(ADA, read)  # an active actor gets the ask on the sender's stack
        await second.tell(BOB, ask_and_stay_busy)
        await is_answered.wait()
        slow = SlowHandler()
        await slow.begin(first)
        reading = asyncio.ensure_future(second.ask(ADA, read))
        await until_wanted(first)
        await slow.end()
        may_end.set()
        assert await reading == ["slow"]


# ---------------------------------------------------------------- unusual ends of a message


class Abort(BaseException):
    pass


@on_each_store
async def test_a_base_exception_leaves_neither_a_lease_nor_a_change(
    first: ActorSystem, second: ActorSystem
) -> None:
    def abort(diary: Diary) -> None:
        diary.lines.append("lost")
        raise Abort

    for messages in [abort], ["a", "b", abort, "c"]:
        await asyncio.gather(*(first.ask(ADA, each) for each in messages), return_exceptions=True)
        await eventually(partial(query, second, HOLDERS), [])
    assert sorted(await second.ask(ADA, read)) == ["a", "b", "c"]


@pytest.mark.thorough
@with_simulation
async def test_a_tell_that_expires_or_is_cut_off_while_it_waits_is_a_dead_letter(
    sim: Simulation, log: pytest.LogCaptureFixture
) -> None:
    async with replicas(3) as (first, second, third):
        slow = SlowHandler()
        await slow.begin(first)
        await second.tell(ADA, "stale", options=SendOptions(time_to_live=1))
        await third.tell(ADA, "cut off")
        await asyncio.sleep(2)
        await third.shutdown("now")
        await slow.end()
        assert await second.ask(ADA, read) == ["slow"]
        assert [letter.message for letter in second.dead_letters] == ["stale"]
        assert [letter.message for letter in third.dead_letters] == ["cut off"]


@simulated
async def test_a_waiter_that_has_given_up_leaves_nothing_behind() -> None:
    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        with pytest.raises(AskTimeout):
            await second.ask(ADA, read, timeout=1)
        await slow.end()
        await asyncio.sleep(1)
        for system in first, second:
            own = leases.leases_of(system_of(system))
            assert not own.is_in_use
            assert not vars(own)["_alarms"]
            assert not any(vars(vars(own)["_nested_asks"]).values())
        assert list(vars(store_of(first).database.hints)["_listeners"]) == ["outbox"]


@simulated
async def test_a_deletion_that_is_cancelled_while_it_takes_the_lease_frees_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def take_and_hang(*arguments: Any) -> None:
        await take(*arguments)
        await asyncio.Event().wait()

    async with replicas(1) as [system]:
        take = store_of(system).take
        monkeypatch.setattr(store_of(system), "take", take_and_hang)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(system.delete_state(ADA), 1)
        assert await query(system, HOLDERS) == []


@pytest.mark.parametrize("error", [StoreFailed("shop.db", "it is away"), asyncio.CancelledError()])
@simulated
async def test_a_lease_whose_release_fails_is_not_renewed(
    monkeypatch: pytest.MonkeyPatch, error: BaseException
) -> None:
    async with replicas(1) as [system]:
        own = leases.leases_of(system_of(system))
        lease = own.new_lease(store_of(system), StoredName("diary", "ada", "diary/ada"), None)
        await own.take(lease, (), lambda: True)
        monkeypatch.setattr(actor_leases, "release", Mock(side_effect=error))
        with suppress(asyncio.CancelledError):
            await own.release(lease)
        assert not own.is_in_use


@pytest.mark.parametrize(
    ("holder", "backend", "waited", "pause"),
    [
        ("other", 7, 0, 0.02),
        ("other", 7, 1, 0.25),
        ("other", 7, 60, 0.4),
        ("other", None, 0, 0.002),
        ("other", None, 60, 0.1),
        ("", 7, 60, 0.1),
    ],
)
def test_a_waiter_polls_rarely_only_if_a_notification_will_wake_it(
    holder: str, backend: int | None, waited: float, pause: float
) -> None:
    database = Mock(hints=Mock(backend=backend))
    status = LeaseStatus(holder, expires=200, backend=None, now=100 + waited)
    assert leases._poll_pause(database, status, 100) == pause


@simulated
async def test_a_restart_that_a_shutdown_cancels_is_not_logged_as_failed(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, "started")
        load = Mock(side_effect=lambda _: asyncio.sleep(100))
        monkeypatch.setattr(store_of(system), "state", load)
        with pytest.raises(ZeroDivisionError):
            await system.ask(ADA, lambda _: 1 / 0)
        await until(lambda: load.called)
        caplog.clear()
        await system.shutdown("now")
    assert not caplog.text
    assert load.call_count == 1
