"""A stored message whose handler raises a declared error is set aside, and can be retried."""

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import ClassVar

import pytest
from lease_rows import query, store_of
from lives import simulated
from replicas.copies import ADA, BOB, Diary, on_each_store, read, replicas, until_delivered
from waiting import eventually

from effactor import ActorSystem, Message, SendOptions
from effactor_interpreters.storage.outbox import entries as outbox


class FrozenError(Exception):
    pass


@dataclass(frozen=True)
class Deposit(Message[None, FrozenError]):
    is_frozen: ClassVar[bool] = True
    attempts: ClassVar[int] = 0

    def __call__(self, diary: Diary) -> None:
        Deposit.attempts += 1
        diary.lines.append("deposit")
        if Deposit.is_frozen:
            raise FrozenError


def freeze() -> None:
    Deposit.is_frozen = True
    Deposit.attempts = 0


async def check_that_a_retry_runs_the_handler(system: ActorSystem, lines: list[str]) -> None:
    states = partial(query, system, "SELECT state, attempts FROM effactor_outbox")
    await eventually(states, [("set_aside", 1)])
    assert Deposit.attempts == 1
    [[error]] = await query(system, "SELECT error FROM effactor_outbox")
    assert "return from the handler instead" in error
    assert await system.ask(BOB, read) == lines
    Deposit.is_frozen = False
    await store_of(system).database.write(partial(outbox.retry, [], 0))
    store_of(system).database.hints.wake_all()
    await until_delivered(system)
    assert await system.ask(BOB, read) == [*lines, "deposit"]


@pytest.mark.thorough
@on_each_store
async def test_a_refused_tell_is_set_aside_at_once(first: ActorSystem, second: ActorSystem) -> None:
    async def pay(_diary: Diary) -> None:
        await BOB.tell(Deposit())
        await BOB.tell("later")

    freeze()
    await first.ask(ADA, pay)
    await check_that_a_retry_runs_the_handler(second, ["later"])


@pytest.mark.thorough
@on_each_store
async def test_so_is_a_single_timer(first: ActorSystem, second: ActorSystem) -> None:
    freeze()
    await first.ask(BOB, lambda diary: bool(diary.context.schedule_once(0, Deposit())))
    await check_that_a_retry_runs_the_handler(second, [])


@simulated
async def test_a_refused_tick_is_logged_and_the_timer_continues(
    caplog: pytest.LogCaptureFixture,
) -> None:
    freeze()
    async with replicas(1) as [system]:
        await system.ask(BOB, lambda diary: bool(diary.context.every(10, Deposit(), name="job")))
        await asyncio.sleep(25)
    assert Deposit.attempts == 2
    assert "diary/bob continues with its next tick: its handler has refused it" in caplog.text


@simulated
async def test_the_declared_error_of_an_ask_is_still_its_stored_reply() -> None:
    freeze()
    async with replicas(1) as [system]:
        for _ in range(2):
            with pytest.raises(FrozenError):
                await system.ask(BOB, Deposit(), options=SendOptions(id="one"))
    assert Deposit.attempts == 1
