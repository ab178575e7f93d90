"""A `datetime` keeps its `ZoneInfo` in events, replies and tables."""

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from stream_agents.held_commits import stored_entries

from effactor.brokers import MemoryBroker
from effactor.interpreters import Simulation, simulate
from effactor.stream_agents import App, Record, StreamT, tumbling
from effactor.topics import _zones

BERLIN = ZoneInfo("Europe/Berlin")
SLOT = datetime(2027, 3, 18, 9, tzinfo=BERLIN)
REPEATED = datetime(2027, 10, 31, 2, 30, tzinfo=BERLIN)


class Visit(Record):
    patient: str
    at: datetime


def clinic(broker: MemoryBroker) -> App:
    app = App("clinic", broker=broker)
    slots = app.Table("slots", type=Visit)

    @app.agent(app.topic("visits", value_type=Visit), name="book", tables=[slots])
    async def book(visits: StreamT[Visit]) -> AsyncIterator[datetime]:
        async for visit in visits.group_by(Visit.patient):
            slot = slots.setdefault(visit.patient, visit)
            slot.at += timedelta(weeks=1)
            yield slot.at

    return app


async def test_a_weekly_slot_keeps_its_hour_when_the_clocks_change_and_after_a_restart() -> None:
    broker = MemoryBroker(encode=True)
    replies: list[object] = []
    for _ in range(2):
        async with clinic(broker) as app:
            replies += [await app.agents["book"].ask(Visit("ada", SLOT)) for _ in range(2)]
    assert repr(replies) == repr([SLOT + timedelta(weeks=weeks) for weeks in (1, 2, 3, 4)])
    entries = await stored_entries(broker._backend, "clinic-slots-changelog")
    assert entries["ada"].startswith(b'{"patient":"ada","at":"2027-04-15T09:00:00+02:00"}\0')


async def test_a_worker_that_lacks_a_zone_does_not_remove_it_by_reading(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Slot(Record):  # a local class cannot be pickled, so only its JSON shows a change
        at: datetime

    broker = MemoryBroker(encode=True)

    async def entries_after_a_visit() -> object:
        app = App("clinic", broker=broker)
        slots = app.Table("slots", type=Slot)

        @app.agent(name="book", tables=[slots])
        async def book(patients: StreamT[str]) -> AsyncIterator[int]:
            async for patient in patients:
                yield slots.setdefault(patient, Slot(SLOT)).at.hour

        async with app:
            await book.ask("ada")
        return await stored_entries(broker._backend, "clinic-slots-changelog")

    with_zone = await entries_after_a_visit()
    monkeypatch.setattr(_zones, "_parsed", lambda _detail: _zones._TimeDetail(0, None, None))
    assert await entries_after_a_visit() == with_zone


async def test_a_key_may_have_a_time_in_the_hour_that_repeats() -> None:
    app = App("clinic", broker=MemoryBroker(encode=True))
    counts = app.Table("counts", default=int, key_type=tuple[str, datetime])

    @app.agent(app.topic("visits", value_type=Visit, partitions=1), name="count", tables=[counts])
    async def count(visits: StreamT[Visit]) -> AsyncIterator[int]:
        async for visit in visits:
            counts[visit.patient, visit.at] += 1
            yield counts[visit.patient, visit.at]

    async with app:
        times = [REPEATED, REPEATED.replace(fold=1), REPEATED]
        assert [await count.ask(Visit("ada", at)) for at in times] == [1, 1, 2]


def test_windows_follow_the_instants_and_their_dead_letters_keep_the_zones() -> None:
    broker = MemoryBroker(encode=True)
    app = App("clinic", broker=broker)
    failures = [ConnectionError()]
    closed: list[tuple[datetime, list[datetime]]] = []

    def report(_patient: str, start: datetime, times: list[datetime]) -> None:
        if failures:
            raise failures.pop()
        closed.append((start, times))

    minutes = tumbling(60, time=Visit.at)
    seen = app.Table("seen", default=list[datetime], windows=minutes, on_window_close=report)
    topic = app.topic("visits", value_type=Visit, partitions=1)

    @app.agent(topic, name="note", tables=[seen], max_attempts=1)
    async def note(visits: StreamT[Visit]) -> None:
        async for visit in visits:
            seen[visit.patient] += [visit.at]

    async def scenario(sim: Simulation) -> None:
        sim.allow(ConnectionError)
        async with app:
            # The second visit is 40 minutes later, although its wall clock is earlier.
            for at in REPEATED, REPEATED.replace(minute=10, fold=1):
                await note.cast(Visit("ada", at))
                await asyncio.sleep(5)
            [dead_letter] = await broker.dead_letters()
            await broker.resend(dead_letter)
            await asyncio.sleep(5)

    assert simulate(scenario, max_delay=0).error is None
    assert repr(closed) == repr([(REPEATED.astimezone(UTC), [REPEATED])])
