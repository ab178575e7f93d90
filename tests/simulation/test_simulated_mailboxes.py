"""Mailboxes under the simulator: whatever the order, each message is accounted for once."""

import asyncio
import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, get_args

import pytest
from effort import SEED, scaled

from effactor import (
    Actor,
    ActorRef,
    MemoryMailbox,
    Message,
    SendOptions,
    free_ask,
    free_tell,
    handler,
)
from effactor.actors import CancellationToken, Order, Overflow
from effactor.actors._ref import HowToStop
from effactor.errors import ActorStopped, AskFailed, AskTimeout, MailboxFull, MessageDropped
from effactor.interpreters import Simulation, explore

pytestmark = pytest.mark.search

PRODUCERS = 3
MESSAGES = 4
SCHEDULES = scaled(16)


@dataclass(frozen=True)
class Job(Message[int]):
    who: int
    n: int


def scenario_of(
    overflow: Overflow, order: Order, mode: HowToStop | None, failing: bool
) -> Callable[[Simulation], Any]:
    async def scenario(sim: Simulation) -> None:
        handled: list[Job] = []
        refused: list[Job] = []
        busy: list[Job] = []

        class Worker(Actor[Job]):
            @handler
            async def job(self, message: Job) -> int:
                assert not busy, "one at a time"
                busy.append(message)
                handled.append(message)
                try:
                    await asyncio.sleep(0.1 * (message.n % 2))
                finally:
                    busy.remove(message)
                if failing and message.n == 1:
                    raise ValueError(message)
                return message.n

        sim.allow(ValueError)
        system = sim.system
        ref = await system.spawn(Worker, "worker", mailbox=MemoryMailbox(2, overflow, order=order))
        token = CancellationToken()

        async def send(who: int, n: int, ref: ActorRef[Any]) -> None:
            message = Job(who, n)
            options = SendOptions(priority=who, cancellation=token if n == MESSAGES - 1 else None)
            try:
                if who == 0:
                    await ref.tell(message, options=options)
                elif who == 1:
                    assert await ref.ask(message, options=options) == n
                elif n % 2:
                    await system.run_free(free_tell(ref, message, options=options))
                else:
                    await system.run_free(free_ask(ref, message, options=options))
            except MailboxFull:
                refused.append(message)
            except ActorStopped as error:
                if not error.delivered:
                    refused.append(message)
            except AskFailed, ValueError:
                # Dropped, cancelled or failed: handled or not, its sender knows.
                if message not in handled:
                    refused.append(message)

        async def produce(who: int) -> None:
            for n in range(MESSAGES):
                await send(who, n, ref)

        async def disturb() -> None:
            await asyncio.sleep(0.15)
            token.cancel()
            if mode is not None:
                await ref.stop(mode)

        await asyncio.gather(*(produce(who) for who in range(PRODUCERS)), disturb())
        await ref.stop()
        await ref.join()
        # A told message whose handler was cancelled by its token is a dead letter, too.
        dead_letters: Any = vars(sim)["_world"].record.dead_letters
        dead = [
            dead_letter.subject
            for dead_letter in dead_letters
            if dead_letter.subject not in handled or dead_letter.subject.n < MESSAGES - 1
        ]
        everything = Counter([*handled, *refused, *dead])
        expected = Counter(Job(who, n) for who in range(PRODUCERS) for n in range(MESSAGES))
        assert everything == expected, (
            f"lost {[*(expected - everything)]}, twice {[*(everything - expected)]}"
        )
        for who in (0, 1):  # each program of the third is a sender of its own
            mine = [message.n for message in handled if message.who == who]
            assert mine == sorted(mine), "FIFO per sender"

    return scenario


@pytest.mark.parametrize("failing", [False, True], ids=["", "failing"])
@pytest.mark.parametrize("mode", [None, "graceful", "after_current", "now"])
@pytest.mark.parametrize("order", get_args(Order))
@pytest.mark.parametrize("overflow", get_args(Overflow))
def test_each_message_is_handled_refused_or_a_dead_letter(
    overflow: Overflow, order: Order, mode: HowToStop | None, failing: bool
) -> None:
    verdict = explore(
        scenario_of(overflow, order, mode, failing), SCHEDULES, seed=SEED, strategy="random"
    )
    assert verdict.failure is None, verdict.failure.explain()


def test_a_reply_on_its_way_belongs_to_a_message_that_was_handled() -> None:
    async def scenario(sim: Simulation) -> None:
        handled: list[str] = []

        class Worker(Actor[str]):
            @handler
            def work(self, message: str) -> None:
                handled.append(message)

        ref = await sim.system.spawn(Worker)
        try:
            await ref.ask("work", options=SendOptions(time_to_live=1), timeout=2)
        except MessageDropped:
            assert not handled
        except AskTimeout:
            assert handled

    assert explore(scenario, schedules=50, max_delay=math.inf).ok
