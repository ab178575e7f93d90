"""The timers of a persistent actor are stored with its commit, and ring once for all replicas."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from lease_rows import query, store_of
from lives import DAY, simulated
from replicas.copies import (
    ADA,
    BOB,
    SERVER,
    Diary,
    SlowHandler,
    cancel,
    clock,
    every,
    on_each_store,
    once,
    read,
    replicas,
    until_delivered,
    with_simulation,
)
from waiting import eventually, until

from effactor import (
    ActorSystem,
    Message,
    SendOptions,
    VirtualActorRegistry,
    virtual,
)
from effactor.actors import Middleware, cancel_timer, schedule_once
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.runtime.outbox import limits, relay, track_delivery
from effactor_interpreters.runtime.outbox.relays import outbox_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox import timers
from effactor_interpreters.storage.transactions import execute


class Bell:
    """Notes when a `Diary` handles a line, in seconds from now. It fails while `is_broken`."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.times: list[float] = []
        self.is_broken = False
        self._began = clock()
        monkeypatch.setattr(Diary, "on_line", self._ring)

    def _ring(self, _line: str) -> None:
        self.times.append(round(clock() - self._began, 4))
        if self.is_broken:
            raise ValueError("the feed is down")


async def listed(system: ActorSystem) -> list[tuple[str, str]]:
    now = system_of(system).world.now().timestamp()
    entries = await store_of(system).database.read(partial(outbox.list_entries, 100, now))
    return [(entry.receiver, entry.state) for entry in entries]


async def make_timers_due(system: ActorSystem) -> None:
    await query(system, "UPDATE effactor_channels SET expires = 0")
    store_of(system).database.hints.wake_all()


@pytest.mark.thorough
@on_each_store
async def test_a_timer_is_replaced_or_cancelled_from_another_replica(
    first: ActorSystem, second: ActorSystem
) -> None:
    long_name = "\0" * 2000
    await first.ask(ADA, once(DAY, "replaced", "a"))
    await first.ask(ADA, once(DAY, "cancelled", long_name))
    await first.ask(BOB, once(DAY, "of another actor", "a"))
    await second.ask(ADA, lambda _: schedule_once(0.01, "new", ADA, name="a").map(bool))
    await second.ask(ADA, lambda _: cancel_timer(long_name))
    await second.ask(ADA, cancel("unknown"))
    await eventually(partial(listed, first), [("timer a", "scheduled")])
    assert await first.ask(ADA, read) == ["new"]
    assert await query(first, "SELECT sender FROM effactor_channels") == [("diary/bob",)]
    gauge = await outbox_of(system_of(first)).gauge("effactor.outbox.entries")
    assert [reading.value for reading in gauge] == [0, 0]


@on_each_store
async def test_the_age_of_the_outbox_is_that_of_its_oldest_due_entry(
    first: ActorSystem, second: ActorSystem
) -> None:
    async def age_in_days() -> int:
        [reading] = await outbox_of(system_of(second)).gauge("effactor.outbox.due.age")
        return round(reading.value / DAY)

    for days in 1, 2, 3:
        await first.ask(ADA, once(days * DAY, "ring", str(days)))
    assert await age_in_days() == 0
    await query(first, "UPDATE effactor_outbox SET at = at - $1", 5.0 * DAY)
    assert await age_in_days() == 4
    await query(first, "UPDATE effactor_outbox SET state = 'set_aside' WHERE receiver = 'timer 1'")
    assert await age_in_days() == 3


@on_each_store
async def test_equal_timers_without_a_name_each_ring(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, lambda diary: [once(0, "ring")(diary) for _ in range(2)])
    await until_delivered(first)
    assert await second.ask(ADA, read) == ["ring", "ring"]


@pytest.mark.thorough
@on_each_store
async def test_a_timer_whose_message_waits_can_still_be_cancelled_or_replaced(
    first: ActorSystem, second: ActorSystem
) -> None:
    async def change_while_it_waits(timer: object, change: object) -> list[str]:
        await first.ask(ADA, lambda diary: diary.lines.clear())
        await first.ask(ADA, timer)
        slow = SlowHandler()
        await slow.begin(first)
        await first.tell(ADA, change)
        await make_timers_due(first)
        queue: Any = system_of(first).cells[ADA.path].queue
        await until(lambda: len(queue) == 2)
        await slow.end()
        await until(lambda: not outbox_of(system_of(first)).holders())
        assert await first.ask(ADA, read) == ["slow"]
        await make_timers_due(first)
        await until_delivered(first)
        lines: list[str] = await first.ask(ADA, read)
        return lines

    await second.shutdown()
    for timer in once(DAY, "old", "job"), every(DAY):
        assert await change_while_it_waits(timer, cancel("job")) == ["slow"]
        assert await change_while_it_waits(timer, once(DAY, "new", "job")) == ["slow", "new"]


@dataclass(frozen=True)
class SlowCount(Message[int]):
    async def __call__(self, diary: Diary) -> int:
        diary.lines.append("counted")
        await asyncio.sleep(10)
        return len(diary.lines)


@pytest.mark.thorough
@with_simulation
async def test_a_timer_that_is_cancelled_after_its_handler_lost_the_lease_needs_no_reply(
    sim: Simulation, caplog: pytest.LogCaptureFixture
) -> None:
    async with replicas(1) as [first]:
        await first.ask(ADA, lambda _: schedule_once(1, SlowCount(), ADA, name="a").map(bool))
        await asyncio.sleep(5)
        async with replicas(1) as [second]:
            sim.pause_replica(first)
            # As if the cancellation had been sent before the timer was due.
            await query(second, "UPDATE effactor_outbox SET at = at + 100")
            await second.ask(ADA, cancel("a"))
            sim.resume_replica(first)
            assert await first.ask(ADA, read) == []


@pytest.mark.thorough
@on_each_store
async def test_a_periodic_timer_ticks_until_it_is_cancelled(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, every(0.05))
    await second.ask(ADA, every(0.05))
    await until(partial(second.ask, ADA, lambda diary: len(diary.lines) >= 3))
    await second.ask(ADA, cancel("job"))
    lines = await second.ask(ADA, read)
    await until_delivered(first)
    assert await first.ask(ADA, read) == lines


class DeclinedError(Exception):
    pass


@dataclass(frozen=True)
class Decline(Message[None, DeclinedError]):
    error: type[Exception]

    def __call__(self, diary: Diary) -> None:
        diary.context.schedule_once(1, "lost")
        diary.context.cancel_timer("kept")
        raise self.error


@pytest.mark.parametrize("error", [DeclinedError, OSError])
@simulated
async def test_a_handler_that_fails_changes_no_timer(error: type[Exception]) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, once(5, "kept", "kept"))
        with pytest.raises(error):
            await system.ask(ADA, Decline(error), options=SendOptions(id="one"))
        await asyncio.sleep(6)
        assert await system.ask(ADA, read) == ["kept"]


@pytest.mark.parametrize("store", [SERVER, "shop.db"])
@simulated
async def test_a_timer_wakes_its_actor_in_a_new_process_on_time(
    monkeypatch: pytest.MonkeyPatch, store: str
) -> None:
    bell = Bell(monkeypatch)
    async with replicas(1, store) as [system]:
        await system.ask(ADA, once(3, "soon"))
        await system.ask(ADA, once(14 * DAY, "late"))
    async with replicas(3, store):
        await asyncio.sleep(15 * DAY)
    assert bell.times == [3, 14 * DAY]


@with_simulation
async def test_a_process_that_lacks_the_class_says_what_to_write(
    sim: Simulation, log: pytest.LogCaptureFixture
) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, once(100, "ring"))
        await query(system, "UPDATE effactor_channels SET needs = replace(needs, 'copies', 'gone')")
    async with replicas(1) as [system]:
        await asyncio.sleep(99)
        assert not log.text
        await asyncio.sleep(12)
    assert "has due timers for diary" in log.text
    assert "VirtualActorRegistry(system, actors=[Diary])" in log.text
    async with replicas(1) as [system]:
        VirtualActorRegistry(system, actors=[Diary])
        await until_delivered(system)


@simulated
async def test_the_timer_of_a_spawned_actor_waits_for_its_next_start() -> None:
    async with replicas(1) as [system]:
        diary = await system.spawn(Diary, "one")
        await diary.ask(once(1, "ring"))
        await diary.stop()
        await asyncio.sleep(3)
        diary = await system.spawn(Diary, "one")
        await until_delivered(system)
        assert await diary.ask(read) == ["ring"]


@pytest.mark.parametrize(
    ("again", "times"),
    [(every(10), [10, 20]), (every(9), [13, 22]), (every(10, "other"), [14, 24])],
)
@simulated
async def test_only_an_equal_every_keeps_its_schedule(
    monkeypatch: pytest.MonkeyPatch, again: object, times: list[int]
) -> None:
    bell = Bell(monkeypatch)
    async with replicas() as (first, second):
        await first.ask(ADA, every(10.0))
        await asyncio.sleep(4)
        await second.ask(ADA, again)
        await asyncio.sleep(21)
    assert bell.times == times


@simulated
async def test_missed_ticks_become_one(monkeypatch: pytest.MonkeyPatch) -> None:
    bell = Bell(monkeypatch)
    async with replicas(1) as [system]:
        await system.ask(ADA, every(10))
    await asyncio.sleep(47)
    async with replicas(3):
        await asyncio.sleep(15)
    assert bell.times == [47, 50, 60]


@pytest.mark.parametrize(("downtime", "times"), [(0, [100, 200]), (349, [100, 450, 500])])
@simulated
async def test_a_process_that_dies_just_after_a_tick_costs_no_tick_and_repeats_none(
    monkeypatch: pytest.MonkeyPatch, downtime: int, times: list[int]
) -> None:
    bell = Bell(monkeypatch)
    with monkeypatch.context() as patch:
        patch.setattr(timers, "schedule_next_tick", lambda *_: execute("SELECT 1"))
        async with replicas(1) as [system]:
            await system.ask(ADA, every(100))
            await asyncio.sleep(101)
    await asyncio.sleep(downtime)
    async with replicas(1):
        await asyncio.sleep(120)
    assert bell.times == times


@simulated
async def test_a_tick_can_replace_its_own_timer(monkeypatch: pytest.MonkeyPatch) -> None:
    def on_line(diary: Diary, line: str) -> None:
        if line == "tick":
            diary.context.schedule_once(50, "last", name="job")

    monkeypatch.setattr(Diary, "on_line", on_line)
    async with replicas() as (first, second):
        await first.ask(ADA, every(10))
        await asyncio.sleep(59)
        assert await second.ask(ADA, read) == ["tick"]
        await until_delivered(first)
        assert await second.ask(ADA, read) == ["tick", "last"]


ATTEMPT_TIMES = [0, 1, 3, 7, 15, 31, 63, 123, 183, 243]


def despite_failures(scenario: Callable[[], Any]) -> None:
    async def allowing(sim: Simulation) -> object:
        sim.allow(ValueError)
        return await scenario()

    run = simulate(allowing, jitter=0)
    assert run.value, run.error


@pytest.mark.thorough
def test_a_failing_tick_is_retried_each_minute_for_ever(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario() -> bool:
        bell = Bell(monkeypatch)
        bell.is_broken = True
        async with replicas(3) as [system, *_]:
            await system.ask(ADA, every(1000))
            await asyncio.sleep(1400)
            bell.is_broken = False
            await asyncio.sleep(700)
            assert await system.ask(ADA, read) == ["tick", "tick"]
        assert [time - 1000 for time in bell.times] == [*ATTEMPT_TIMES, 303, 363, 423, 1000]
        return True

    despite_failures(scenario)


@pytest.mark.thorough
def test_a_failing_single_timer_is_set_aside_until_an_operator_retries_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scenario() -> bool:
        bell = Bell(monkeypatch)
        bell.is_broken = True
        async with replicas(3) as [system, *_]:
            await system.ask(ADA, once(0, "ring", "end"))
            await asyncio.sleep(1000)
            assert bell.times == ATTEMPT_TIMES
            assert await listed(system) == [("timer end", "set_aside")]
            bell.is_broken = False
            await store_of(system).database.write(partial(outbox.retry, [], 0))
        async with replicas(1) as [system]:
            await until_delivered(system)
            assert await system.ask(ADA, read) == ["ring"]
        return True

    despite_failures(scenario)


@simulated
async def test_a_middleware_that_skips_a_tick_does_not_end_the_timer() -> None:
    class Holiday(Middleware):
        async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
            return None if 5 < clock() - began < 15 else await next_fn(ctx, message)

    began = clock()
    async with replicas(1) as [system]:
        diary = await system.spawn(Diary, "one", middlewares=[Holiday()])
        await diary.ask(every(10))
        await asyncio.sleep(35)
        assert await diary.ask(read) == ["tick", "tick"]


@pytest.mark.thorough
@simulated
async def test_the_id_of_a_timer_can_be_passed_on(monkeypatch: pytest.MonkeyPatch) -> None:
    async def on_line(diary: Diary, line: str) -> None:
        message = diary.context.message
        if line == "ring":
            await BOB.tell(message.correlation_id, options=SendOptions(id=message.id))

    monkeypatch.setattr(Diary, "on_line", on_line)
    async with replicas(1) as [system]:
        await system.ask(ADA, once(1, "ring"), options=SendOptions(correlation_id="order 7"))
        await until_delivered(system)
        assert await system.ask(BOB, read) == ["order 7"]


@simulated
async def test_more_due_timers_than_a_relay_takes_at_once_ring_without_a_pause(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(limits, "MAX_RECEIVERS_OF_GROUP", 2)
    monkeypatch.setattr(limits, "CLAIMED_AT_ONCE", 2)
    bell = Bell(monkeypatch)
    async with replicas(1) as [system]:
        for number in range(9):
            await system.ask(virtual(Diary, str(number)), once(5, "ring"))
        await asyncio.sleep(9)
    assert bell.times == [5] * 9


@pytest.mark.process
async def test_a_timer_that_is_due_soon_does_not_wait_for_the_next_poll(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(relay, "_INTERVAL", DAY)
    monkeypatch.setattr(limits, "MAX_RECEIVERS_OF_GROUP", 2)
    monkeypatch.setattr(limits, "CLAIMED_AT_ONCE", 2)
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        await system.ask(ADA, lambda diary: [once(0.01, "ring")(diary) for _ in range(9)])
        await until_delivered(system)


@pytest.mark.thorough
@on_each_store
async def test_the_timers_of_an_actor_ring_in_the_order_of_their_times(
    first: ActorSystem, second: ActorSystem
) -> None:
    for hours, name in enumerate("fbdaec", 1):
        await first.ask(ADA, once(hours * 3600, name, name))
    await query(first, "UPDATE effactor_channels SET expires = expires - 86400")
    for system in first, second:
        store_of(system).database.hints.wake_all()
    await until_delivered(first)
    assert "".join(await second.ask(ADA, read)) == "fbdaec"


@simulated
async def test_the_backlog_of_one_actor_delays_no_other_actor(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(limits, "MAX_RECEIVERS_OF_GROUP", 2)
    monkeypatch.setattr(limits, "CLAIMED_AT_ONCE", 2)
    bell = Bell(monkeypatch)
    async with replicas(1) as [system]:
        await system.ask(ADA, lambda diary: [once(1, "ring")(diary) for _ in range(9)])
        await system.ask(BOB, once(2.5, "ring"))
        slow = SlowHandler()
        await slow.begin(system)
        await asyncio.sleep(10)
        assert bell.times == [2.5]
        await slow.end()
        await until_delivered(system)


@simulated
async def test_a_single_timer_that_sets_itself_again_does_not_ring_early(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def on_line(diary: Diary, line: str) -> None:
        diary.context.schedule_once(100, line, name="again")

    monkeypatch.setattr(Diary, "on_line", on_line)
    async with replicas(1) as [system]:
        await system.ask(ADA, once(100, "ring", "again"))
        await asyncio.sleep(250)
        assert await system.ask(ADA, read) == ["ring", "ring"]


class Parent(Diary, persistent="parent"):
    async def on_started(self) -> None:
        await self.context.spawn(Diary, "child")


async def set_timer_of_child(delay: float) -> None:
    async with replicas(1) as [system]:
        await system.ask(
            virtual(Parent, "a/b"), lambda it: it.context.children["child"].ask(once(delay, "ring"))
        )


@pytest.mark.parametrize(("downtime", "time"), [(0, 100), (150, 150)])
@simulated
async def test_the_timer_of_a_child_starts_its_virtual_parent(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, downtime: int, time: int
) -> None:
    bell = Bell(monkeypatch)
    await set_timer_of_child(100)
    await asyncio.sleep(downtime)
    async with replicas(3):
        await asyncio.sleep(200)
    assert bell.times == [time]
    assert not caplog.text


@simulated
async def test_a_parent_that_fails_to_start_for_a_timer_is_tried_again_after_a_pause(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def fail(_parent: Parent) -> None:
        raise ValueError("the feed is down")

    bell = Bell(monkeypatch)
    await set_timer_of_child(1)
    async with replicas(1):
        with monkeypatch.context() as patch:
            patch.setattr(Parent, "on_started", fail)
            await asyncio.sleep(5)
        await asyncio.sleep(10)
    assert bell.times == [11]


@simulated
async def test_an_equal_every_stores_the_present_name_of_a_class_that_has_moved(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    bell = Bell(monkeypatch)
    async with replicas(1) as [system]:
        await system.ask(ADA, every(10))
        await query(system, "UPDATE effactor_channels SET needs = replace(needs, 'copies', 'old')")
        await query(system, "UPDATE effactor_outbox SET needs = replace(needs, 'copies', 'old')")
        await system.ask(ADA, every(10))
    for _ in range(2):
        async with replicas(1):
            await asyncio.sleep(11)
    assert bell.times == [10, 20]


@pytest.mark.thorough
@simulated
async def test_a_slow_tick_beside_a_quick_timer_is_not_taken_for_a_crash(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def on_line(_diary: Diary, line: str) -> None:
        await asyncio.sleep(200 if line == "slow" else 0)

    monkeypatch.setattr(Diary, "on_line", on_line)
    async with replicas(3) as [system, *_]:
        await system.ask(ADA, every(1000, "slow"))
        await asyncio.sleep(1000)
        await system.ask(BOB, every(6))
        await asyncio.sleep(199)
        await system.ask(BOB, cancel("job"))
        await asyncio.sleep(1100)
        assert await system.ask(ADA, read) == ["slow", "slow"]
    assert not caplog.text


@pytest.mark.parametrize("mode", ["now", "graceful"])
@pytest.mark.parametrize("moment", ["claim", "advance"])
@simulated
async def test_a_replica_that_shuts_down_leaves_its_claimed_timer_to_another_in_order(
    monkeypatch: pytest.MonkeyPatch, mode: Any, moment: str
) -> None:
    async def write_slowly(make: Any, **options: Any) -> object:
        result = await write(make, **options)
        if make().__name__ == moment and not has_claimed.is_set():
            has_claimed.set()
            await asyncio.sleep(2)
        return result

    has_claimed = asyncio.Event()
    async with replicas(1) as [first]:
        await first.ask(ADA, once(10, "a"))
        await first.ask(ADA, once(11, "b"))
        write = store_of(first).database.write
        monkeypatch.setattr(store_of(first).database, "write", write_slowly)
        await has_claimed.wait()
        async with replicas(1) as [second]:
            await asyncio.sleep(1.5)
            await first.shutdown(mode)
            await asyncio.sleep(10)
            assert await second.ask(ADA, read) == ["a", "b"]


def test_a_failing_timer_lets_the_later_timers_of_its_actor_pass(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def scenario() -> bool:
        async with replicas() as (first, second):
            await first.ask(ADA, every(1, "no number"))
            await first.ask(ADA, once(1, "no number"))
            await first.ask(ADA, once(1.5, "7"))
            await asyncio.sleep(1.9)
            assert await second.ask(ADA, read) == ["7"]
        return True

    monkeypatch.setattr(Diary, "on_line", lambda _diary, line: int(line))
    despite_failures(scenario)
    assert "diary/ada has failed to handle its timer 'job', and will retry" in caplog.text


@pytest.mark.thorough
@on_each_store
async def test_a_timer_that_a_dead_process_has_claimed_rings_before_the_later_ones(
    first: ActorSystem, second: ActorSystem
) -> None:
    for name in "abc":
        await first.ask(ADA, once(DAY, name, name))
    await query(first, "UPDATE effactor_channels SET holder = 'dead' WHERE receiver = 'timer c'")
    await make_timers_due(first)
    await until_delivered(first)
    assert await second.ask(ADA, read) == ["c", "a", "b"]


@simulated
async def test_a_timer_whose_handler_a_shutdown_cancels_stays_ahead_of_the_later_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Diary, "on_line", lambda *_: asyncio.sleep(10))
    async with replicas(1) as [system]:
        await system.ask(ADA, once(1, "a"))
        await system.ask(ADA, once(2, "b"))
        await asyncio.sleep(5)
        await system.shutdown("now")
    async with replicas(1) as [system]:
        await asyncio.sleep(30)
        assert await system.ask(ADA, read) == ["a", "b"]


async def test_storing_the_next_tick_does_not_deadlock_with_a_commit_that_cancels_the_timer(
    postgres_url: str,
) -> None:
    async with replicas(1, postgres_url) as [system]:
        await system.ask(ADA, every(DAY))
        [[tick]] = await query(system, "SELECT id FROM effactor_outbox")
        track = outbox.HeldTrack("diary/ada", "timer job", "", "")
        next_tick = partial(timers.schedule_next_tick, track, tick, 1, 0)
        database: Any = store_of(system).database
        commit = await getattr(database, "_connect")()  # noqa: B009 - it is private
        try:
            await commit.execute(f'SET search_path = "{database.schema}"')
            async with commit.transaction():
                await commit.execute("DELETE FROM effactor_channels")
                storing = asyncio.ensure_future(database.write(next_tick))
                blocked = "SELECT 1 FROM pg_stat_activity WHERE $1 = ANY(pg_blocking_pids(pid))"
                await until(partial(query, system, blocked, commit.get_server_pid()))
                await commit.execute("SELECT 1 FROM effactor_outbox FOR UPDATE NOWAIT")
                await commit.execute("DELETE FROM effactor_outbox")
        finally:
            await commit.close()
        await storing
        assert await query(system, "SELECT 1 FROM effactor_channels") == []


@pytest.mark.process
async def test_a_timer_that_holds_up_the_others_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(track_delivery, "_SLOW_AFTER", 0)
    monkeypatch.setattr(relay, "_INTERVAL", 0.01)
    monkeypatch.setattr(Diary, "on_line", lambda *_: until(lambda: caplog.text))
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        await system.ask(ADA, once(0, "ring", "end"))
        await until_delivered(system)
    assert "diary/ada has not finished its timer end after 0 s" in caplog.text


@pytest.mark.thorough
@simulated
async def test_a_timer_whose_actor_stops_just_after_the_claim_stays_ahead_of_the_later_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def stop_and_run(delivery: track_delivery.TimerDelivery) -> None:
        await diary.stop()
        await diary.join()
        await run(delivery)

    run = track_delivery.TimerDelivery.run
    async with replicas(1) as [system]:
        diary = await system.spawn(Diary, "one")
        await diary.ask(once(1, "a"))
        await diary.ask(once(1.5, "b"))
        with monkeypatch.context() as patch:
            patch.setattr(track_delivery.TimerDelivery, "run", stop_and_run)
            await asyncio.sleep(3)
        diary = await system.spawn(Diary, "one")
        await until_delivered(system)
        assert await diary.ask(read) == ["a", "b"]
