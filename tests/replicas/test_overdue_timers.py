"""An actor's overdue timers come before a new message, and its missed ticks become one."""

import asyncio
from typing import Any
from unittest import mock

import pytest
from lease_rows import query, store_of
from lives import DAY, simulated
from replicas.copies import (
    ADA,
    BOB,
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
)
from waiting import until

from effactor import ActorSystem, MemoryMailbox
from effactor.actors import Middleware
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.runtime.outbox.relay import OutboxRelay
from effactor_interpreters.runtime.system.actor_system import system_of


async def leave_timers_to_a_dead_process(system: ActorSystem) -> None:
    """Make all timers overdue by days, but keep the outbox from delivering them for a while."""
    held = "UPDATE effactor_channels SET holder = 'dead', expires = {CLOCK $1} + 9"
    await query(system, held, system_time(system))
    await query(system, "UPDATE effactor_outbox SET at = at - $1", 10.0 * DAY)


def system_time(system: ActorSystem) -> float:
    return system_of(system).world.now().timestamp()


async def let_the_outbox_finish(system: ActorSystem) -> None:
    await query(system, "UPDATE effactor_channels SET expires = 0")
    store_of(system).database.hints.wake_all()
    await until_delivered(system)


@pytest.mark.thorough
@on_each_store
async def test_overdue_timers_come_in_order_and_once_before_messages_that_keep_their_order(
    first: ActorSystem, second: ActorSystem
) -> None:
    for days, name in enumerate("cab", 1):
        await first.ask(ADA, once(days * DAY, name, name))
    await leave_timers_to_a_dead_process(first)
    for text in "123":
        await second.tell(ADA, text)
    assert "".join(await second.ask(ADA, read)) == "cab123"
    await let_the_outbox_finish(first)
    assert "".join(await first.ask(ADA, read)) == "cab123"


@pytest.mark.thorough
@on_each_store
async def test_only_the_messages_that_were_sent_after_its_time_wait_for_a_timer(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, once(DAY, "ring"))
    slow = SlowHandler()
    await slow.begin(first)
    await leave_timers_to_a_dead_process(first)
    for text in "1234":
        await first.tell(ADA, text)
    # The margins exceed the error of our estimate of the server's clock.
    due = system_time(first) + 0.1
    await query(first, "UPDATE effactor_outbox SET at = $1", due)
    await until(lambda: system_time(first) > due + 0.1)
    for text in "56":
        await first.tell(ADA, text)
    await slow.end()
    lines = await first.ask(ADA, read)
    assert await second.ask(ADA, read) == lines
    assert lines == ["slow", *"1234", "ring", *"56"]


@pytest.mark.thorough
def test_a_state_that_has_expired_during_a_downtime_does_not_come_back(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def on_line(diary: Diary, line: str) -> list[str]:
        if line == "expire":
            diary.context.delete_state()
        else:
            diary.context.schedule_once(1800, "expire", name="idle")
        return diary.lines

    async def scenario() -> None:
        for _ in range(2):
            async with replicas() as (first, _second):
                assert await first.ask(ADA, "visit") == ["visit"]
            await asyncio.sleep(DAY)

    monkeypatch.setattr(Diary, "on_line", on_line)
    verdict = explore(scenario, 20)
    assert verdict.ok, str(verdict)


@simulated
async def test_a_message_cannot_cancel_a_timer_that_has_waited_behind_another() -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, once(1, "a", "a"))
        await system.ask(ADA, once(2, "b", "b"))
        await system.ask(ADA, once(4, "c", "c"))
        slow = SlowHandler()
        await slow.begin(system)
        await asyncio.sleep(3)
        await system.tell(ADA, cancel("b"))
        await asyncio.sleep(2)
        await slow.end()
        assert await system.ask(ADA, read) == ["slow", "a", "b", "c"]


@pytest.mark.thorough
@pytest.mark.parametrize(("days_ago", "lines"), [(10, ["paid", "end"]), (8, ["end", "paid"])])
@simulated
async def test_a_stored_tell_waits_only_for_the_timers_that_were_due_when_it_was_stored(
    days_ago: int, lines: list[str]
) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, once(DAY, "end"))
        await leave_timers_to_a_dead_process(system)
        with mock.patch.object(OutboxRelay, "_begin_or_queue"):
            await system.ask(BOB, lambda _: ADA.tell("paid"))
        age = "UPDATE effactor_outbox SET at = at - $1 WHERE sender = 'diary/bob'"
        await query(system, age, days_ago * DAY)
        await query(system, "UPDATE effactor_channels SET expires = 0 WHERE sender = 'diary/bob'")
        store_of(system).database.hints.wake_all()
        await until_delivered(system)
        assert await system.ask(ADA, read) == lines


@simulated
async def test_a_middleware_that_calls_again_does_not_let_the_message_pass() -> None:
    class Insisting(Middleware):
        async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
            try:
                return await next_fn(ctx, message)
            except Exception:
                return await next_fn(ctx, message)

    async with replicas(1) as [system]:
        diary = await system.spawn(Diary, "a", middlewares=[Insisting()], mailbox=MemoryMailbox(1))
        await diary.ask(once(DAY, "ring"))
        await leave_timers_to_a_dead_process(system)
        assert await diary.ask("new") == ["ring", "new"]


def test_a_failing_timer_is_tried_once_for_all_messages_and_holds_up_none(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(ValueError)
        async with replicas(1) as [system]:
            await system.ask(ADA, once(DAY, "no number"))
            await leave_timers_to_a_dead_process(system)
            assert [await system.ask(ADA, text) for text in "12"] == [1, 2]

    def on_line(_diary: Diary, line: str) -> int:
        lines.append(line)
        return int(line)

    lines: list[str] = []
    monkeypatch.setattr(Diary, "on_line", on_line)
    assert simulate(scenario, jitter=0).error is None
    assert lines == ["no number", "1", "2"]


@pytest.mark.parametrize(
    ("busy_for", "tick_takes", "times"), [(55, 0, [55, 60, 70]), (0, 25, [10, 35, 40, 50, 60, 70])]
)
@pytest.mark.parametrize("busy_replica", [0, 1])
@simulated
async def test_the_ticks_that_a_busy_actor_has_missed_become_one(
    monkeypatch: pytest.MonkeyPatch,
    busy_for: int,
    tick_takes: int,
    times: list[int],
    busy_replica: int,
) -> None:
    async def on_line(_diary: Diary, _line: str) -> None:
        ticks.append(round(clock() - began))
        await asyncio.sleep(tick_takes if len(ticks) == 1 else 0)

    ticks: list[int] = []
    monkeypatch.setattr(Diary, "on_line", on_line)
    began = clock()
    async with replicas() as systems:
        await systems[0].ask(ADA, every(10))
        await systems[busy_replica].ask(ADA, lambda _: asyncio.sleep(busy_for))
        await asyncio.sleep(75 - busy_for)
    assert ticks == times


@simulated
async def test_the_ticks_of_a_downtime_become_one_although_a_process_had_claimed_the_first() -> (
    None
):
    async with replicas(1) as [system]:
        await system.ask(ADA, every(100))
        await query(system, "UPDATE effactor_channels SET holder = 'dead'")
    await asyncio.sleep(450)
    async with replicas(1) as [system]:
        assert await system.ask(ADA, read) == ["tick"]
        await asyncio.sleep(40)
        assert await system.ask(ADA, read) == ["tick"]
