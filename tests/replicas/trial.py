"""Carry out a plan on three replicas, simulated or real, and check its history."""

import asyncio
from collections.abc import Sequence
from typing import Final, Protocol

from replicas.application import ARCHIVE, Ask, Job, Tell
from replicas.checker import assert_is_right, events_of
from replicas.drawing import REPLICAS, Burst, Fault, Plan
from replicas.history import Answered, Event

_POLL_INTERVAL: Final = 0.5


class Cluster(Protocol):
    """Three replicas with one store."""

    def history(self) -> list[Event]: ...

    async def send(self, replica: int, *requests: Ask | Tell) -> None:
        """Send messages at once, and wait until all asks have ended, or the replica is killed."""

    async def inject(self, fault: Fault) -> None:
        """Cause a fault, and return when it is over. A killed replica is replaced."""

    async def is_outbox_empty(self) -> bool:
        """Return whether no stored tell or timer can still arrive, not even as a duplicate."""
        ...


async def run_trial(cluster: Cluster, plan: Plan, *, seconds: float) -> list[Event]:
    """Return the history, or raise if it is wrong, or if the work has not ended after *seconds*."""

    async def send(burst: Burst) -> None:
        await asyncio.sleep(burst.at)
        await cluster.send(burst.replica, *burst.requests)

    async def inject(fault: Fault) -> None:
        await asyncio.sleep(fault.at)
        await cluster.inject(fault)

    try:
        async with asyncio.timeout(seconds):
            await asyncio.gather(*map(send, plan.bursts), *map(inject, plan.faults))
            await read_final_logs(cluster, (*plan.actors, ARCHIVE))
    finally:  # after a timeout, this names the asks that hang
        history = cluster.history()
        assert_is_right(history, has_faults=bool(plan.faults), has_cycles=plan.has_cycles)
    return history


async def read_final_logs(cluster: Cluster, actors: Sequence[str]) -> None:
    """Read each actor on each replica, until nothing else happens and nothing else can happen.

    Each read waits behind the messages that are still in the mailbox of its replica's copy.
    """
    reads = len(actors) * len(REPLICAS)

    def has_only_reads_since(start: int) -> bool:
        events = cluster.history()[start:]
        # A read has four events: it is asked, begins, ends and is answered.
        return len(events) == 4 * reads and len(events_of(Answered, events)) == reads

    while True:
        start = len(cluster.history())
        for replica in REPLICAS:
            asks = [Ask(actor, Job(f"final-{start}-{replica}-{actor}", "read")) for actor in actors]
            await cluster.send(replica, *asks)
        may_be_over = has_only_reads_since(start) and await cluster.is_outbox_empty()
        if may_be_over and has_only_reads_since(start):
            return
        await asyncio.sleep(_POLL_INTERVAL)
