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
from effactor.stream_agents._handling import send
from effactor.topics._codecs import Envelope

if TYPE_CHECKING:
    from effactor.stream_agents._intake import Intake
    from effactor.stream_agents._timed_stores import TimedStore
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
    merges = intake.sources == UNKNOWN
    stores = [each for each in stores if (merges if each.has_event_time else is_own)]
    while stores and intake.next is None and not intake.is_over:
        try:
            if intake.sources == UNKNOWN:
                counts = [sum(len(each.ends) for each in await _groups(s)) for s in stages[:-1]]
                intake.sources = len(topic.parts) * prod(counts)
            for partition in await _pass_time(stages, stores, ticks=is_own):
                tick = Envelope(None, source=TICK)
                await send(intake.system, topic.parts[0], tick, None, partition)
        except Exception as error:
            intake.system.log.warning("%s: windows stay open for now: %s", group, quoted(error))
            await asyncio.sleep(10 * _IDLE)


async def _pass_time(stages: list[Intake], stores: list[TimedStore], *, ticks: bool) -> list[int]:
    """Do the three steps if that closes something; return the partitions that need a tick."""
    group = stages[0].group
    clocks = {store: store.clocks[group] for store in stores}
    noted = {store: store.latest for store in stores}
    for clock in clocks.values():
        clock.earliest = None
    await asyncio.sleep(_IDLE)
    if any(s.due(stages[-1], noted[s]) for s in stores if ticks or clocks[s].floor < noted[s]):
        for stage in stages:
            await _catch_up(stage)
        for store, clock in clocks.items():
            clock.floor = max(clock.floor, min(noted[store], clock.earliest or noted[store]))
    return sorted({each for s in stores if ticks for each in s.due(stages[-1], clocks[s].floor)})


async def _groups(intake: Intake) -> list[Group]:
    """Describe the group in each topic of an intake. Kafka knows it only once it has partitions."""
    names, group = intake.topic.topics, intake.system.topics.broker.group
    while True:
        found = [it for name in names if (it := await group(name, intake.group))]
        if len(found) == len(names):
            return found
        await asyncio.sleep(_IDLE)


async def _catch_up(intake: Intake) -> None:
    """Wait until the group has acknowledged what is in the topics of an intake now."""
    first = now = await _groups(intake)
    while any(
        end - behind < first_end
        for before, group in zip(first, now, strict=True)
        for behind, end, first_end in zip(group.behind, group.ends, before.ends, strict=True)
    ):
        await asyncio.sleep(_IDLE / 4)
        now = await _groups(intake)
