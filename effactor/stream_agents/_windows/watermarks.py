"""`keep_time` lets time pass in the stores of an agent while some of its sources send nothing.

The watermark of a partition is the least time of its sources. A source is a way by which events
reach it in order: a partition of each topic before it. So a source that sends nothing to the
partition would keep its windows open for ever. Silence does not tell whether the source is empty,
or has a backlog and a worker that is down. But the broker can tell:

1. Note the latest time in the partition. The event that had it was sent before now.
2. Wait until the agent's group has handled all that is in its topics now, one topic after another.
3. Each event that comes now was sent after step 1. If events are sent in the order of their times,
   all sources have reached the time that was noted.

A source whose events had earlier times during these steps is not idle, and holds the watermark
back.

Rejected: records with the time that a source has reached, sent to all partitions. Nobody holds an
empty partition, so nobody would send its records. And a timeout alone, which makes a backlog late.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from effactor._internal.quoting import quoted
from effactor.stream_agents._windows.event_time import Clock, EventTimeStore

if TYPE_CHECKING:
    from datetime import datetime

    from effactor.stream_agents._loop.consumer import EventConsumer
    from effactor.stream_agents._tables.assignment import AssignedTables
    from effactor.topics._broker import Group

_IDLE: Final = 1.0
"""Seconds for which a source must have sent nothing to be idle."""


async def keep_time(tables: AssignedTables) -> None:
    """Move the watermarks of an agent's stores, and make their ticks, until the agent ends."""
    partitions: dict[EventConsumer, int] = {}
    while not tables.consumer.is_over:
        consumer = tables.consumer
        try:
            if any(isinstance(store, EventTimeStore) for store in tables.timed_stores()):
                tables.sources = await _count_sources(consumer, partitions)
            await _pass_idle_sources(tables)
        except Exception as error:
            consumer.system.log.warning(
                "%s: windows stay open for now: %s", consumer.group, quoted(error)
            )
            await asyncio.sleep(10 * _IDLE)
        for store in tables.timed_stores():
            if store.is_due():
                tables.tick(store)


async def _pass_idle_sources(tables: AssignedTables) -> None:
    """Do the three steps, if that ends an entry."""
    stores = [store for store in tables.timed_stores() if isinstance(store, EventTimeStore)]
    # By clock, because a store gets a new one when it is restored.
    noted: dict[Clock, datetime] = {store.clock: store.idle_time() for store in stores}
    for clock in noted:
        clock.earliest = None
    await asyncio.sleep(_IDLE)
    if not any(store.clock in noted and store.ends_by(noted[store.clock]) for store in stores):
        return
    for stage in tables.consumer.stages():
        await _catch_up(stage)
    for clock, time in noted.items():
        clock.idle_watermark = max(clock.idle_watermark, min(time, clock.earliest or time))


async def _count_sources(consumer: EventConsumer, partitions: dict[EventConsumer, int]) -> int:
    """Count the ways by which events reach one partition of a consumer.

    Args:
        consumer: The consumer.
        partitions: How many the topics of each earlier stage had when the server was asked.
    """
    if not consumer.previous:
        return 1
    count_partitions = consumer.system.groups.broker.count_partitions
    is_repartition_topic = bool(consumer.topic.parts[0].source)
    sources = 0 if is_repartition_topic else 1  # others may write to the topic of a `through`
    for stage in consumer.previous:
        if stage not in partitions:
            partitions[stage] = sum(len(group.ends) for group in await _groups(stage))
        now = max(partitions[stage], sum(map(count_partitions, stage.topic.parts)))
        sources += now * await _count_sources(stage, partitions)
    return sources


async def _groups(consumer: EventConsumer) -> list[Group]:
    """Describe the group in each topic of a consumer. Kafka knows it once it has partitions."""
    broker = consumer.system.groups.broker
    groups: list[Group] = []
    for name in consumer.topic.topics:
        while (group := await broker.group(name, consumer.group)) is None:  # noqa: ASYNC110
            await asyncio.sleep(_IDLE)
        groups.append(group)
    return groups


async def _catch_up(consumer: EventConsumer) -> None:
    """Wait until the group has acknowledged what is in the topics of a consumer now."""
    first = await _groups(consumer)
    now = first
    while not all(map(_has_passed, now, first)):
        await asyncio.sleep(_IDLE / 4)
        now = await _groups(consumer)


def _has_passed(now: Group, before: Group) -> bool:
    # A partition that was added since has only later events.
    partitions = zip(now.behind, now.ends, before.ends, strict=False)
    return all(end - behind >= former_end for behind, end, former_end in partitions)
