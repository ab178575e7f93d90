"""Advances the watermarks of an agent's tables while some of its sources send no events.

A partition's watermark is the event time of its slowest source. A source is a path on which events
reach the partition in order: one partition of each upstream topic. So a source that sends nothing
to the partition would keep its windows open forever. Silence does not show whether the source is
empty, or has a backlog because its worker is down. But we can find out from the broker:

1. Note the latest event time in the partition. That event was sent before now.
2. Wait until the agent's group has handled everything that is now in its topics, one topic after
   another.
3. Any event that arrives from now on was sent after step 1. If events are sent in the order of
   their times, all sources have reached the noted time.

A source whose events had earlier times during these steps is not idle, and holds the watermark
back.

Rejected: sending each source's current time to all partitions as a record. Nobody holds an empty
partition, so nobody would send its records. Also rejected: a plain timeout, which would make the
events in a backlog late.
"""

import asyncio
from datetime import datetime
from typing import Final

from effactor._internal.quoting import quoted
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._tables.assignment import AssignedTables
from effactor.stream_agents._windows.event_time import Clock, EventTimeStore
from effactor.topics._broker import Group

_IDLE_TIMEOUT: Final = 1.0
"""A source is considered idle after this many seconds without an event."""


async def advance_watermarks(tables: AssignedTables) -> None:
    """Keep advancing the watermarks and scheduling the removal of expired entries.

    This runs until the agent ends.
    """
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
            await asyncio.sleep(10 * _IDLE_TIMEOUT)
        for store in tables.timed_stores():
            if store.is_due():
                tables.tick(store)


async def _pass_idle_sources(tables: AssignedTables) -> None:
    """Advance the watermarks past idle sources, if that would make an entry expire.

    We note each store's current time, wait until the agent has caught up with its topics, and then
    move the watermark to the noted time. The module docstring explains why that is safe.
    """
    stores = [store for store in tables.timed_stores() if isinstance(store, EventTimeStore)]
    # Remember each store's current event time, keyed by the store's `Clock` object. If a store is
    # reloaded while we wait below, it gets a new `Clock`, so we do not apply an outdated time to
    # it.
    noted: dict[Clock, datetime] = {store.clock: store.idle_time() for store in stores}
    for clock in noted:
        clock.earliest = None
    await asyncio.sleep(_IDLE_TIMEOUT)
    if not any(
        store.clock in noted and store.any_expires_by(noted[store.clock]) for store in stores
    ):
        return
    for stage in tables.consumer.stages():
        await _catch_up(stage)
    for clock, time in noted.items():
        clock.idle_watermark = max(clock.idle_watermark, min(time, clock.earliest or time))


async def _count_sources(consumer: EventConsumer, partitions: dict[EventConsumer, int]) -> int:
    """Count the sources of events for one partition of *consumer*.

    Each route that an event can take through the upstream partitions counts as one source.
    *partitions* caches the partition count that the server reported for each upstream consumer.
    """
    if not consumer.previous:
        return 1
    count_partitions = consumer.system.groups.broker.count_partitions
    is_repartition_topic = bool(consumer.topic.parts[0].source)
    # Only the agent itself writes to an internal repartition topic. But anyone may write to the
    # topic in `through(topic)`, so count those direct writes as one more source.
    sources = 0 if is_repartition_topic else 1
    for stage in consumer.previous:
        if stage not in partitions:
            partitions[stage] = sum(len(group.ends) for group in await _groups(stage))
        now = max(partitions[stage], sum(map(count_partitions, stage.topic.parts)))
        sources += now * await _count_sources(stage, partitions)
    return sources


async def _groups(consumer: EventConsumer) -> list[Group]:
    """Return the state of the consumer group in each of *consumer*'s topics.

    This may wait, because Kafka reports a group only after assigning partitions to it.
    """
    broker = consumer.system.groups.broker
    groups: list[Group] = []
    for name in consumer.topic.topics:
        while (group := await broker.group(name, consumer.group)) is None:  # noqa: ASYNC110
            await asyncio.sleep(_IDLE_TIMEOUT)
        groups.append(group)
    return groups


async def _catch_up(consumer: EventConsumer) -> None:
    """Wait until the group has acknowledged every event that is now in *consumer*'s topics."""
    first = await _groups(consumer)
    now = first
    while not all(map(_has_passed, now, first, strict=False)):
        await asyncio.sleep(_IDLE_TIMEOUT / 4)
        now = await _groups(consumer)


def _has_passed(now: Group, before: Group) -> bool:
    # Ignore partitions that were added in the meantime, because they contain only newer events.
    partitions = zip(now.behind, now.ends, before.ends, strict=False)
    return all(end - behind >= former_end for behind, end, former_end in partitions)
