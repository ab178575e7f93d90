"""Scenarios about topics over a Redis server. `cluster` has the processes and their faults."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from simulation.runtime.cluster import LOSSES, SESSION_TIMEOUT, STRIKES, Cluster
from simulation.runtime.topics import LEASE, MAX_ATTEMPTS, Clerk, Hearer, Note, Record

from effactor.topics import Subscription, free_subscribe, topic

if TYPE_CHECKING:
    from simulation.runtime.cluster import Process
    from simulation.runtime.play import Play

    from effactor import ActorSystem
    from effactor.topics import Topic

GROUPS: Final = ("billing", "audit")
MESSAGES: Final = 3


class Handling(Record):
    """Also knows which partition is handled by whom."""

    def __init__(self, play: Play, notes: Topic[Note]) -> None:
        super().__init__(play)
        self.notes = notes
        # Since when each member handles a message, by group and partition.
        self.busy: defaultdict[tuple[str, int], dict[Any, float]] = defaultdict(dict)

    def begins_with(self, group: str, note: Note, member: Any) -> dict[Any, float]:
        """Check that nobody else has the partition, if no process is slower than its timers."""
        now = asyncio.get_running_loop().time()
        busy = self.busy[group, self.notes.partition_of(note.key)]
        others = [since for other, since in busy.items() if other is not member]
        self.play.ledger.demand(
            self.play.world.conditions.max_delay > 0 or now >= max([-LEASE, *others]) + LEASE / 2,
            "one member at a time has a partition, for half a lease at least",
            *(group, note, now, busy),
        )
        busy[member] = now
        return busy


class Worker(Clerk):
    """Handles messages of a group in one of the processes."""

    record: Handling

    async def on_receive(self, message: Note) -> None:
        busy = self.record.begins_with(str(self.subscription.group), message, self)
        try:
            await super().on_receive(message)
        finally:
            busy.pop(self)


class Shop(Cluster):
    """Processes with members of consumer groups."""

    def __init__(self, play: Play) -> None:
        super().__init__(play)
        self.notes = topic(
            "notes", Note, key=lambda note: note.key, partitions=play.random.randint(1, 3)
        )
        self.record = Handling(play, self.notes)
        self.groups = GROUPS[: play.random.randint(1, 2)]

    async def start(self) -> Process:
        """Start a process with a member of each group."""
        process = await self.connect(f"process-{len(self.processes)}")
        for group in self.groups:
            subscription = Subscription(self.notes, group, max_attempts=MAX_ATTEMPTS, lease=LEASE)
            worker = partial(Worker, self.record, subscription, declares=True)
            await process.system.spawn(worker, group)
            self.record.begins.setdefault(group, len(self.record.positions))
        return process

    async def publish(self, system: ActorSystem, key: str) -> None:
        """Publish some messages, one after the other."""
        play = self.play
        for _ in range(MESSAGES):
            seconds = play.random.choice([0.0, 0.0, 0.5, 2.0])
            note = Note(play.number(), key, seconds)
            self.record.published(note)
            await system.publish(self.notes, note)
            if play.chance(0.3):
                await asyncio.sleep(play.pause())

    def demand_all_handled(self, why: str) -> None:
        """Check that no message is left."""
        left = [self.record.left(group) for group in self.groups]
        self.play.ledger.demand(not any(left), why, left)

    async def ends(self) -> None:
        """Let a healthy process handle what is left, then judge."""
        self.is_calm = True
        await self.start()
        for _ in range(20):
            if any(map(self.record.left, self.groups)):
                await asyncio.sleep(SESSION_TIMEOUT)
        self.demand_all_handled("no message of a group is lost")
        await self.finish()


async def processes_in_trouble(play: Play) -> None:
    """The server, processes and connections fail; each message is handled all the same."""
    shop = Shop(play)
    publisher = await shop.start()  # which lives until the end
    for _ in range(play.random.randint(1, 2)):
        await shop.start()
    shop.is_calm = False
    tasks = [asyncio.create_task(shop.publish(publisher.system, key)) for key in "ab"]
    await shop.trouble(STRIKES)
    await asyncio.gather(*tasks)  # every publish ends
    await shop.ends()


async def processes_in_calm(play: Play) -> None:
    """Connections are lost, and subscribers still hear each message once, in the order of keys."""
    shop = Shop(play)
    publisher, other = await shop.start(), await shop.start()
    heard: list[int] = []
    hearer = await other.system.spawn(partial(Hearer, heard))
    await other.system.run_free(free_subscribe(shop.notes, hearer))
    await asyncio.sleep(1)  # until the server knows
    shop.is_calm = False
    tasks = [asyncio.create_task(shop.publish(publisher.system, key)) for key in "ab"]
    await shop.trouble(LOSSES)
    await asyncio.gather(*tasks)
    await asyncio.sleep(SESSION_TIMEOUT)
    play.ledger.demand(sorted(heard) == sorted(shop.record.positions), "all hear all, once", heard)
    shop.demand_all_handled("members that wait are woken for a message")
    await shop.ends()


SCENARIOS = (processes_in_trouble, processes_in_calm)

CONDITIONS: Final[dict[str, dict[str, Any]]] = {"processes_in_calm": {"max_delay": 0}}
