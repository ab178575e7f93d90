"""Asks are handled on their sender's stack, but never hold the event loop for long.

Time passes only where a test says so, on a clock of its own.
"""

import asyncio
import gc
import weakref
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

import pytest
from worlds import Live

from effactor import Actor, ActorSystem, AskTimeout, MemoryMailbox, free_ask, pool, traverse
from effactor_interpreters.live.world import LiveWorld

MILLISECOND = 0.001
LONGEST_TURN = 15
"""Milliseconds: a slice, a drain of the run queue, and the handlers that overrun these."""


class Machine:
    """A clock, and the milliseconds of work in each turn of the event loop."""

    def __init__(self) -> None:
        self.now = 0.0
        self.turn = 0
        self.work = Counter[int]()
        self._next_turn = asyncio.get_running_loop().call_soon(self._count_turn)
        world = LiveWorld()
        world.clock = lambda: self.now
        self.system = ActorSystem(_world=world)

    def _count_turn(self) -> None:
        self.turn += 1
        self._next_turn = asyncio.get_running_loop().call_soon(self._count_turn)

    def compute(self, milliseconds: int) -> None:
        self.now += milliseconds * MILLISECOND
        self.work[self.turn] += milliseconds

    def close(self) -> None:
        self._next_turn.cancel()


@pytest.fixture
async def machine() -> AsyncIterator[Machine]:
    machine = Machine()
    async with machine.system:
        yield machine
    machine.close()


class Computing(Actor[int]):
    """Computes for as many milliseconds as the message says."""

    def __init__(self, machine: Machine) -> None:
        self.machine = machine

    def on_receive(self, message: int) -> int:
        self.machine.compute(message)
        return self.machine.turn


SETTINGS: dict[str, Any] = {
    "plain": {},
    "bounded": {"mailbox": MemoryMailbox(50)},
    "concurrent": {"concurrency": 8},
}
KINDS = [*SETTINGS, "pool"]


async def computing(machine: Machine, kind: str = "plain") -> Any:
    def factory() -> Computing:
        return Computing(machine)

    if kind == "pool":
        return await machine.system.spawn(pool(factory, 4))
    return await machine.system.spawn(factory, **SETTINGS[kind])


@pytest.mark.parametrize("kind", KINDS)
async def test_the_first_ask_of_a_task_is_not_queued_however_long_its_neighbours_work(
    machine: Machine, kind: str
) -> None:
    ref = await computing(machine, kind)

    async def request() -> int:
        machine.compute(20)
        turn = machine.turn
        handled_in: int = await ref.ask(0)
        return handled_in - turn

    assert set(await asyncio.gather(*[request() for _ in range(200)])) == {0}


async def test_an_ask_after_a_pause_is_not_queued(machine: Machine) -> None:
    ref = await computing(machine)
    for _ in range(5):
        turn = machine.turn
        assert await ref.ask(20) == turn
        await asyncio.sleep(0)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("is_eager", [False, True])
async def test_many_askers_do_not_hold_the_loop(
    machine: Machine, kind: str, is_eager: bool
) -> None:
    ref = await computing(machine, kind)
    loop = asyncio.get_running_loop()
    if is_eager:
        loop.set_task_factory(asyncio.eager_task_factory)
    try:
        await asyncio.gather(*[ref.ask(1) for _ in range(500)])
    finally:
        loop.set_task_factory(None)
    assert machine.work.total() == 500
    assert max(machine.work.values()) <= LONGEST_TURN


@pytest.mark.parametrize("who_computes", ["the handler", "the asker"])
async def test_a_task_that_keeps_asking_does_not_hold_the_loop(
    machine: Machine, who_computes: str
) -> None:
    ref = await computing(machine)
    for _ in range(200):
        if who_computes == "the handler":
            await ref.ask(1)
        else:
            machine.compute(1)
            await ref.ask(0)
    assert max(machine.work.values()) <= LONGEST_TURN


async def test_a_handler_that_keeps_asking_does_not_hold_the_loop(machine: Machine) -> None:
    ref = await computing(machine)

    class Relay(Actor[int]):
        async def on_receive(self, message: int) -> None:
            machine.compute(1)
            await ref.ask(0)

    class Boss(Actor[int]):
        async def on_receive(self, message: int) -> None:
            for _ in range(message):
                await relay.ask(0)

    relay = await machine.system.spawn(Relay)
    boss = await machine.system.spawn(Boss)
    await boss.ask(200)
    assert max(machine.work.values()) <= LONGEST_TURN


async def test_programs_and_ephemeral_actors_do_not_hold_the_loop(machine: Machine) -> None:
    class Child(Actor[int]):
        def on_receive(self, message: int) -> None:
            machine.compute(message)

    class Boss(Actor[int]):
        async def on_receive(self, message: int) -> None:
            await self.context.traverse([1] * message, Child)

    ref = await computing(machine)
    boss = await machine.system.spawn(Boss)
    await boss.ask(200)
    await machine.system.run_free(traverse([1] * 200, lambda n: free_ask(ref, n)))
    assert machine.work.total() == 400
    assert max(machine.work.values()) <= LONGEST_TURN


def test_the_time_of_a_handler_on_its_askers_stack_counts_towards_the_timeout() -> None:
    class Slow(Actor[int]):
        async def on_receive(self, message: int) -> None:
            vars(asyncio.get_running_loop())["_now"] += message  # it computes
            await asyncio.sleep(60)

    async def body(system: ActorSystem) -> float:
        ref = await system.spawn(Slow)
        began = asyncio.get_running_loop().time()
        with pytest.raises(AskTimeout):
            await ref.ask(3, timeout=5)
        return asyncio.get_running_loop().time() - began

    assert Live().run(body) == pytest.approx(5, abs=0.01)


async def test_the_task_that_has_asked_last_is_not_kept_alive(machine: Machine) -> None:
    ref = await computing(machine)
    task = asyncio.create_task(ref.ask(0))
    await task
    task_reference = weakref.ref(task)
    del task
    await asyncio.sleep(0)
    gc.collect()
    assert task_reference() is None
