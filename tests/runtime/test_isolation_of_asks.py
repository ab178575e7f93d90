"""An ask leaves nothing behind for the next one, and overtakes nothing."""

import asyncio
import gc
import weakref
from collections import Counter
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from threading import Thread
from typing import Any

import pytest

from effactor import Actor, ActorRef, ActorSystem, AskTimeout, Deadlock, ThreadedMailbox, pool
from effactor_interpreters.live.world import LiveWorld

USER = ContextVar("user", default="nobody")


@dataclass
class Job:
    run: Callable[[], Any]


class Worker(Actor[Job]):
    def on_receive(self, message: Job) -> Any:
        return message.run()


async def end_within_a_timeout() -> None:
    async with asyncio.timeout(100):  # noqa: ASYNC100 - the handler must not wait
        pass


async def ask_later(worker: ActorRef[Job]) -> None:
    await asyncio.sleep(0)
    await worker.ask(Job(int))


async def ask_itself(worker: ActorRef[Job]) -> None:
    """Let an actor ask itself; stop it after a second, if the deadlock is not found."""
    timer = asyncio.get_running_loop().call_later(1, worker.stop_nowait, "now")
    try:
        await worker.ask(Job(lambda: worker.ask(Job(int))))
    finally:
        timer.cancel()


async def test_a_timeout_in_an_earlier_handler_hides_no_deadlock() -> None:
    async with ActorSystem() as system:
        worker = await system.spawn(Worker)
        await worker.ask(Job(end_within_a_timeout))
        with pytest.raises(Deadlock):
            await ask_itself(worker)


async def test_a_timeout_in_an_earlier_handler_of_the_same_batch_hides_no_deadlock() -> None:
    async with ActorSystem() as system:
        worker = await system.spawn(Worker)
        worker.tell_nowait(Job(end_within_a_timeout))
        with pytest.raises(Deadlock):
            await ask_itself(worker)


async def test_a_handler_that_cancels_itself_and_returns_does_not_cancel_the_next_one() -> None:
    def cancel_itself() -> None:
        task = asyncio.current_task()
        assert task is not None
        task.cancel()

    async with ActorSystem() as system:
        worker = await system.spawn(Worker)
        worker.tell_nowait(Job(cancel_itself))
        assert await worker.ask(Job(lambda: asyncio.sleep(0, "done"))) == "done"


async def test_the_rest_of_a_slice_is_not_added_to_the_next_turn_of_the_loop() -> None:
    milliseconds = Counter[int]()  # of work, by the turn of the loop
    turn = 0

    def count_turn() -> None:
        nonlocal turn
        turn += 1

    def compute() -> None:
        milliseconds[turn] += 1

    world = LiveWorld()
    world.clock = lambda: milliseconds.total() / 1000
    async with ActorSystem(_world=world) as system:
        worker = await system.spawn(Worker)
        await worker.ask(Job(compute))
        await asyncio.sleep(0)
        count_turn()
        asyncio.get_running_loop().call_soon(count_turn)
        for _ in range(20):
            await worker.ask(Job(compute))
    assert milliseconds[1] <= 10


async def test_an_idle_driver_keeps_no_message_alive() -> None:
    async with ActorSystem() as system:
        worker = await system.spawn(Worker)
        job = Job(int)
        alive = weakref.ref(job)
        await worker.ask(job)
        del job
        gc.collect()
        assert alive() is None


async def test_an_ask_that_is_cancelled_in_the_mailbox_is_not_handled() -> None:
    handled: list[str] = []
    async with ActorSystem() as system:
        worker = await system.spawn(Worker)
        gate = asyncio.get_running_loop().create_future()
        worker.tell_nowait(Job(lambda: asyncio.wait_for(gate, None)))
        asker = asyncio.create_task(worker.ask(Job(lambda: handled.append("cancelled"))))
        await asyncio.sleep(0)
        gate.set_result(None)  # so the worker continues before the asker learns of its end
        asker.cancel()
        await worker.ask(Job(lambda: handled.append("wanted")))
    assert handled == ["wanted"]


async def test_the_timer_of_an_answered_ask_keeps_no_message_alive() -> None:
    async with ActorSystem() as system:
        worker = await system.spawn(Worker)
        job = Job(lambda: asyncio.sleep(0))
        alive = weakref.ref(job)
        await worker.ask(job, timeout=3600)
        del job
        gc.collect()
        assert alive() is None


async def test_a_worker_does_not_see_the_variables_of_its_earlier_message() -> None:
    async with ActorSystem() as system:
        workers = await system.spawn(pool(Worker, 1))
        await workers.ask(Job(lambda: USER.set("ann")))
        assert await workers.ask(Job(USER.get)) == "nobody"


async def test_a_deadlock_names_the_pool_that_was_asked() -> None:
    async with ActorSystem() as system:
        workers = await system.spawn(pool(Worker, 1), "pool")
        asker = await system.spawn(Worker, "asker")
        await workers.ask(Job(int))
        with pytest.raises(Deadlock) as raised:
            await asker.ask(Job(lambda: workers.ask(Job(lambda: ask_later(asker)))))
    assert "/pool " in str(raised.value)


class Sleeper(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await asyncio.sleep(50)


class Delegator(Actor[str]):
    def __init__(self, waits: list[int]) -> None:
        self.waits = waits

    async def on_receive(self, message: str) -> None:
        loop = asyncio.get_running_loop()
        began = loop.time()
        await self.ask(Sleeper, message)
        self.waits.append(round(loop.time() - began))


async def test_a_callers_timeout_does_not_reach_an_ephemeral_actor_of_the_handler(
    system: ActorSystem,
) -> None:
    waits: list[int] = []
    delegator = await system.spawn(lambda: Delegator(waits))
    with pytest.raises(AskTimeout):
        await delegator.ask("work", timeout=5)
    await asyncio.sleep(100)
    assert waits == [50]


async def test_an_ask_does_not_overtake_what_another_thread_has_told() -> None:
    handled: list[str] = []
    async with ActorSystem() as system:
        worker = await system.spawn(Worker, mailbox=ThreadedMailbox())
        thread = Thread(target=worker.tell_nowait, args=[Job(lambda: handled.append("told"))])
        thread.start()
        thread.join()
        await worker.ask(Job(lambda: handled.append("asked")))
    assert handled == ["told", "asked"]
