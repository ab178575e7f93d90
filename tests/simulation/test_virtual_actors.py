"""Virtual actors under random workloads: what must hold at every moment, in every schedule."""

import asyncio
import random
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, ClassVar

import pytest
from effort import SEED, scaled

from effactor import (
    Actor,
    ActorRef,
    AfterIdle,
    MemoryMailbox,
    RegistryStore,
    StopPolicy,
    VirtualActorRegistry,
    free_ask,
    virtual,
)
from effactor.actors import MemoryRegistryStore, VirtualId
from effactor.errors import ActorStopped
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.runtime.system.actor_system import system_of

IDS = ("a", "b")


@dataclass(frozen=True)
class Order:
    """The *number*-th message of a sender to an id."""

    sender: str
    number: int
    fails: bool = False


class CannotStart(Exception):
    """What `on_started` raises now and then."""


@dataclass
class Journal:
    """What happened to the actors of one run."""

    alive: Counter[str] = field(default_factory=Counter[str])
    most: int = 0
    starts: int = 0
    restored: int = 0
    handled: dict[str, list[Order]] = field(default_factory=lambda: {i: [] for i in IDS})
    saved: dict[str, list[Order]] = field(default_factory=lambda: {i: [] for i in IDS})


class Entity(Actor[Order]):
    """Keeps what it has handled: loads it when it starts, saves it when it stops, slowly."""

    journal: ClassVar[Journal]
    may_fail_to_start: ClassVar[bool] = False

    def stop_policy(self) -> StopPolicy:
        return AfterIdle(seconds=0.3)

    async def on_started(self) -> None:
        self.id = self.context.self_ref.name
        journal = self.journal
        journal.starts += 1
        journal.alive[self.id] += 1
        journal.most = max(journal.most, journal.alive[self.id])
        await asyncio.sleep(random.choice((0, 0.1)))
        if self.may_fail_to_start and random.random() < 0.3:
            journal.alive[self.id] -= 1
            raise CannotStart(self.id)
        self.state = list(journal.saved[self.id])
        journal.restored += bool(self.state)

    async def on_receive(self, message: Order) -> int:
        self.state.append(message)
        self.journal.handled[self.id].append(message)
        await asyncio.sleep(random.choice((0, 0, 0.1)))
        if message.fails:
            raise RuntimeError(message)
        return message.number

    async def on_stopped(self) -> None:
        await asyncio.sleep(random.choice((0, 0.1)))
        self.journal.saved[self.id] = self.state
        self.journal.alive[self.id] -= 1


class SlowStore(RegistryStore):
    """A store on virtual time, which fails now and then."""

    def __init__(self) -> None:
        self.keys: set[str] = set()
        self.busy: Counter[str] = Counter()
        self.overlapped = False
        self.fails = False

    async def _call(self, key: str) -> None:
        self.busy[key] += 1
        self.overlapped = self.overlapped or self.busy[key] > 1
        await asyncio.sleep(random.choice((0, 0.1)))
        self.busy[key] -= 1
        if self.fails and random.random() < 0.3:
            raise ConnectionError(key)

    async def put(self, key: str) -> None:
        await self._call(key)
        self.keys.add(key)

    async def delete(self, key: str) -> None:
        await self._call(key)
        self.keys.discard(key)

    async def list_all(self) -> list[str]:
        return sorted(self.keys)


class Asker(Actor[Order]):
    """Sends from a handler."""

    def __init__(self, send: Callable[[Order], Any]) -> None:
        self.send = send

    async def on_receive(self, message: Order) -> None:
        await self.send(message)


async def workload(
    sim: Simulation,
    *,
    store: RegistryStore | None = None,
    senders: int = 3,
    messages: int = 5,
    deactivates: bool = True,
    fails: float = 0.0,
    crashes: bool = False,
    mailbox: MemoryMailbox | None = None,
) -> None:
    """Send at random, and check that everything was handled once, in order."""
    sim.allow(RuntimeError, CannotStart)
    journal = Entity.journal = Journal()
    system = sim.system
    registry = VirtualActorRegistry(system, store)
    deactivated: list[VirtualId] = []
    registry.on_deactivate(deactivated.append)
    sim.always(lambda: all(n <= 1 for n in journal.alive.values()), name="one instance an id")
    expected: dict[str, Counter[Order]] = {i: Counter() for i in IDS}
    excused: Counter[Order] = Counter()

    async def send(id_: str, order: Order) -> None:
        expected[id_][order] += 1
        how: dict[str, Any] = {} if mailbox is None else {"mailbox": mailbox}
        if random.random() < 0.5:
            await registry.tell(Entity, id_, order, **how)
            return
        try:
            if order.sender == "program":
                asked = free_ask(virtual(Entity, id_), order)
                answer = await system.run_free(asked)
            else:
                answer = await registry.ask(Entity, id_, order, **how)
            assert answer == order.number
        except CannotStart:
            excused[order] += 1
        except RuntimeError:
            assert order.fails
        except ActorStopped:
            assert crashes
            excused[order] += 1

    async def sender(name: str) -> None:
        for number in range(messages):
            await asyncio.sleep(random.choice((0, 0.1, 0.2, 0.3, 0.31, 0.5)))
            id_ = random.choice(IDS)
            order = Order(name, number, random.random() < fails)
            if name == "actor":
                await (await system.spawn(partial(Asker, partial(send, id_)))).ask(order)
            else:
                await send(id_, order)

    async def deactivator() -> None:
        for _ in range(messages):
            await asyncio.sleep(random.choice((0, 0.1, 0.3)))
            if random.random() < 0.7:
                await registry.deactivate(Entity, random.choice(IDS))
            else:
                await registry.deactivate_all()

    async def crasher() -> None:
        for _ in range(2):
            await asyncio.sleep(random.choice((0.1, 0.3, 0.5)))
            id_ = random.choice(IDS)
            if registry.is_active(Entity, id_):
                ref: ActorRef[Order] = ActorRef.at(VirtualId.of(Entity, id_).path)
                sim.crash(ref)
                journal.alive[id_] = 0

    names = [f"sender-{n}" for n in range(senders)] + ["program", "actor"]
    tasks = [asyncio.create_task(sender(name), name=name) for name in names]
    if deactivates:
        tasks.append(asyncio.create_task(deactivator()))
    if crashes:
        tasks.append(asyncio.create_task(crasher()))
    await asyncio.gather(*tasks)
    while registry.active_count:  # noqa: ASYNC110 - on virtual time
        await asyncio.sleep(0.1)
    dead = Counter(dead_letter.message for dead_letter in system.dead_letters)
    for id_ in IDS:
        handled = Counter(journal.handled[id_])
        assert all(count == 1 for count in handled.values()), "handled twice"
        lost = expected[id_] - handled - dead - excused
        assert not lost, f"lost: {lost}"
        if not (crashes or dead or excused):
            assert journal.saved[id_] == journal.handled[id_], "lost update"
        for name in names[:senders]:  # the others are another actor or run for each message
            numbers = [order.number for order in journal.handled[id_] if order.sender == name]
            assert numbers == sorted(numbers), f"order of {name} to {id_}: {numbers}"
    if not (crashes or Entity.may_fail_to_start or fails):
        assert not dead
        assert not excused
        assert len(deactivated) == journal.starts
    assert journal.most == 1
    assert not journal.alive.total()
    assert [path for path in system_of(system).cells if path.startswith("/virtual")] == []
    if isinstance(store, SlowStore) and not crashes:  # a crashed actor's calls never end
        assert not store.overlapped, "two calls for one key at the same time"
        assert store.fails or not store.keys
    sim.sometimes(journal.restored, "an actor comes back with its state")
    sim.sometimes(journal.starts > len(IDS) + 2, "an id is activated again and again")


def passes(scenario: Callable[[Simulation], Any], schedules: int = 20) -> None:
    verdict = explore(scenario, scaled(schedules), seed=SEED, strategy="random", max_delay=10)
    assert verdict.ok, str(verdict)


@pytest.fixture(autouse=True)
def starts_well() -> None:
    Entity.may_fail_to_start = False


@pytest.mark.search
def test_no_message_is_lost_and_no_instance_overlaps_another() -> None:
    passes(workload)


@pytest.mark.search
def test_with_a_slow_store() -> None:
    passes(lambda sim: workload(sim, store=SlowStore()))


@pytest.mark.search
def test_with_a_failing_store() -> None:
    def scenario(sim: Simulation) -> Any:
        store = SlowStore()
        store.fails = True
        return workload(sim, store=store, fails=0.2)

    passes(scenario)


@pytest.mark.search
def test_with_handlers_that_fail() -> None:
    passes(lambda sim: workload(sim, fails=0.3))


@pytest.mark.search
def test_with_starts_that_fail() -> None:
    Entity.may_fail_to_start = True
    passes(lambda sim: workload(sim, store=SlowStore(), fails=0.2))


@pytest.mark.search
def test_with_crashes() -> None:
    passes(lambda sim: workload(sim, store=SlowStore(), crashes=True, fails=0.1))


def test_a_crash_loses_the_messages_of_a_later_instance_too() -> None:
    class Slow(Actor[int]):
        async def on_receive(self, message: int) -> None:
            await asyncio.sleep(1)

        async def on_stopped(self) -> None:
            await asyncio.sleep(1)

    async def scenario(sim: Simulation) -> Any:
        registry = VirtualActorRegistry(sim.system)
        await registry.ask(Slow, "s", 0)
        stopping = asyncio.create_task(registry.deactivate(Slow, "s"))
        await asyncio.sleep(0.5)
        asks = [asyncio.create_task(registry.ask(Slow, "s", n)) for n in (1, 2)]
        await stopping
        await asyncio.sleep(0.5)  # the next instance handles the first of them
        sim.crash(ActorRef.at(VirtualId.of(Slow, "s").path))
        return [type(end) for end in await asyncio.gather(*asks, return_exceptions=True)]

    assert simulate(scenario).value == [ActorStopped, ActorStopped]


@pytest.mark.search
def test_with_a_mailbox_of_one() -> None:
    passes(lambda sim: workload(sim, mailbox=MemoryMailbox(1), senders=5, messages=4))


@pytest.mark.search
def test_a_shared_store_in_memory() -> None:
    passes(lambda sim: workload(sim, store=MemoryRegistryStore(), deactivates=False), 40)
