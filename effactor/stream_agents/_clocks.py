"""What lets time pass in the tables of an agent while some of its sources send nothing.

The clock of a partition is the least of the clocks of its sources. A source is a way by which
events reach it in order: a partition of each topic before it. So a source that sends nothing to the
partition would keep its windows open for ever. Silence does not tell whether the source is empty,
or has a backlog and a worker that is down. But the broker can tell:

1. Note the latest time in the table. The event that had it was sent before now.
2. Wait until the agent's group has handled all that is in its topics now, one topic after another.
3. Each event that comes now was sent after step 1. If events are sent in the order of their times,
   all sources have reached the time that was noted.

A source whose events had earlier times during these steps is not idle, and holds the clock back.

Rejected: marks with the time that a source has reached, sent to all partitions. Nobody holds an
empty partition, so nobody would send its marks. And a timeout alone, which makes a backlog late.
"""

from __future__ import annotations

import asyncio
from math import prod
from sys import maxsize
from typing import TYPE_CHECKING, Final

from effactor._quoting import quoted
from effactor.stream_agents._timed_stores import TimedStore, Windowed
from effactor.topics._codecs import Envelope

if TYPE_CHECKING:
    from datetime import datetime

    from effactor.stream_agents._intake import Intake
    from effactor.topics._broker import Group

TICK: Final = "tick"
"""The `source` of an envelope without an event. It lets a partition remove what has ended."""

UNKNOWN: Final = maxsize
"""The number of sources of a partition, until the broker has told it."""

_IDLE: Final = 1.0
"""Seconds for which a source must have sent nothing to be idle."""


async def keep_time(intake: Intake, stores: list[TimedStore]) -> None:
    """Move the clocks of an agent's tables, for as long as it takes its events from *intake*."""
    stages, group, topic = [intake], intake.group, intake.topic
    while stages[0].previous is not None:
        stages.insert(0, stages[0].previous)
    # Other programs may read the other topics, and would not know a tick.
    is_own = topic.name.startswith(f"{group}.by-") or group == f"{topic.app.id}-{topic.name}"
    merges = len(stages) > 1 or len(topic.parts) > 1
    timed = {each: each for each in stores if isinstance(each, Windowed) and each.windows.time}
    stores = [each for each in stores if (merges if each in timed else is_own)]
    while stores and intake.next is None and not intake.is_over:
        noted = {store: store.latest for store in stores}
        clocks = {store: timed[store].clocks[group] for store in stores if store in timed}
        for clock in clocks.values():
            clock.earliest = None
        try:
            if clocks and intake.sources == UNKNOWN:
                counts = [sum(len(each.behind) for each in await _groups(s)) for s in stages[:-1]]
                intake.sources = len(topic.parts) * prod(counts) or UNKNOWN
            await asyncio.sleep(_IDLE)
            if not _due(group, noted):
                continue
            for stage in stages:
                await _catch_up(stage)
            for store, clock in clocks.items():
                noted[store] = min(noted[store], clock.earliest or noted[store])
                clock.floor = max(clock.floor, noted[store])
            for partition in _due(group, noted) if is_own else ():
                tick = Envelope(None, source=TICK)
                waits = intake.system.topics.broker.publish(
                    topic.parts[0], tick, None, None, partition
                )
                if waits is not None:
                    await waits
        except Exception as error:
            intake.system.log.warning("%s: windows stay open for now: %s", group, quoted(error))
            await asyncio.sleep(10 * _IDLE)


def _due(group: str, clocks: dict[TimedStore, datetime]) -> list[int]:
    """List the partitions in which a group has something to remove."""
    return sorted(
        {
            partition
            for store, clock in clocks.items()
            for partition, its in store.groups.items()
            if its == group and store.is_due(partition, clock)
        }
    )


async def _groups(intake: Intake) -> list[Group]:
    groups = intake.system.topics.broker.groups
    return [
        it for name in intake.topic.topics for it in await groups(name) if it.name == intake.group
    ]


async def _catch_up(intake: Intake) -> None:
    """Wait until the group has acknowledged what is in the topics of an intake now."""
    first = now = await _groups(intake)
    if len(now) < len(intake.topic.topics):
        raise LookupError(f"the broker does not know how far the group is in {intake.topic!r}")
    while any(
        behind > end - first_end
        for before, group in zip(first, now, strict=True)
        for behind, end, first_end in zip(group.behind, group.ends, before.ends, strict=True)
    ):
        await asyncio.sleep(_IDLE / 4)
        now = await _groups(intake)
