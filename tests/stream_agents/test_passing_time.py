"""Time passes in tables by the timestamps of records, and also while no event comes."""

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from itertools import pairwise
from typing import Any, Final, NamedTuple

import pytest
from kafka_servers import new_name
from stream_agents.held_commits import HeldCommits, stored_entries
from waiting import until
from worlds import Simulated, World

from effactor.brokers import MemoryBroker
from effactor.errors import ActorStopped
from effactor.schedules import spaced
from effactor.stream_agents import App, StreamT, Table, hopping, tumbling
from effactor.stream_agents._windows.kinds import Windows
from effactor.topics import Broker

simulated = pytest.mark.parametrize("world", [Simulated(0)], ids=["simulated-0"])

NOW: Final = datetime(2000, 1, 1, tzinfo=UTC).timestamp()  # when a simulation begins
OLD: Final = NOW - 3600
MINUTES: Final = tumbling(60)


class Closed(NamedTuple):
    page: str
    start: float
    views: int


class Site:
    """An app that counts views. The key of a view is its page, and its value says what it does.

    Attributes:
        closed: What `on_window_close` has sent to a topic, and so has counted.
        calls: The times at which it was called.
        failures: How many of its next calls fail.
        seen: The values that the agent's function has got.
    """

    def __init__(
        self,
        broker: Broker | str,
        windows: Windows = MINUTES,
        *,
        name: str = "site",
        partitions: int = 1,
    ) -> None:
        self.closed: list[Closed] = []
        self.calls: list[float] = []
        self.failures = 0
        self.seen: list[Any] = []
        self.app = app = App(name, broker=broker)
        self.topic = app.topic(f"{name}-views", partitions=partitions)
        self._totals = app.topic(f"{name}-totals")
        self.views = app.Table("views", default=int, windows=windows, on_window_close=self._report)
        self.count = app.agent(self.topic, name="count", max_attempts=3, pause=spaced(5))(
            self._count
        )
        app.agent(self._totals, name="hear")(self._hear)

    async def _count(self, stream: StreamT[Any]) -> None:
        async for page, value in stream.items():
            self.seen.append(value)
            if value == "fails twice" and self.seen.count(value) <= 2:
                raise ConnectionError
            self.views[page] += 1

    async def _report(self, page: str, start: datetime, views: int) -> None:
        self.calls.append(asyncio.get_running_loop().time())
        await self._totals.send(value=[page, start.timestamp(), views])
        if self.failures:
            self.failures -= 1
            raise ConnectionError

    async def _hear(self, stream: StreamT[Any]) -> None:
        async for total in stream:
            self.closed.append(Closed(*total))

    async def view(self, timestamp: float | None = None, value: Any = "view") -> None:
        await self.topic.send(key="a", value=value, timestamp=timestamp)

    async def dead_letters(self) -> list[str]:
        broker = self.app._connected().system.groups.broker
        return [each.reason for each in await broker.dead_letters()]


# ------------------------------------------------------------ timestamps


@pytest.fixture(
    params=[
        "memory",
        pytest.param("kafka_server", marks=pytest.mark.process),
    ]
)
def broker(request: pytest.FixtureRequest) -> Any:
    if request.param == "memory":
        return MemoryBroker()
    return request.getfixturevalue(request.param).url


@pytest.mark.search
def test_a_backlog_is_counted_by_its_timestamps_and_all_of_it_ends_without_another_event(
    broker: Broker | str,
) -> None:
    """Other programs may read the topic, so nothing is added to it."""
    name = new_name()
    site = Site(broker, name=name, partitions=2)
    visitors = site.app.Table("visitors", default=int, expires=0.5)

    @site.app.agent(site.topic, name="visit")
    async def visit(stream: StreamT[str]) -> None:
        async for event in stream.events():
            visitors[event.key] += 1

    async def main() -> None:
        for minute in range(10):
            await site.view(OLD + 60 * minute + 59.9)
        async with site.app, asyncio.timeout(100):
            await until(lambda: len(site.closed) >= 10)
            server = site.app._connected().system.groups.broker
            while await stored_entries(server, f"{name}-visitors-changelog"):  # noqa: ASYNC110
                await asyncio.sleep(0.1)
            assert await site.views.snapshot() == {}
            group = await server.group(site.topic.name, site.count.group)
            assert group is not None
            assert sum(group.ends) == 10

    if isinstance(broker, MemoryBroker):
        Simulated(0).run(lambda _: main())
    else:
        asyncio.run(main())
    assert site.closed == [Closed("a", OLD + 60 * minute, 1) for minute in range(10)]
    assert site.seen == ["view"] * 10


@simulated
async def test_old_records_are_not_late_because_their_producer_is_slow(world: World) -> None:
    site = Site(MemoryBroker())
    async with site.app:
        for second in range(0, 130, 10):
            await site.view(OLD + second)
            await asyncio.sleep(4)
        assert await site.dead_letters() == []
    assert site.closed == [Closed("a", OLD, 6), Closed("a", OLD + 60, 6)]


@pytest.mark.search
@simulated
@pytest.mark.parametrize("skew", [0.9, 1.5])
async def test_the_clocks_of_two_producers_may_differ_by_a_second(
    world: World, skew: float
) -> None:
    site = Site(MemoryBroker())
    async with site.app:
        await asyncio.sleep(58)
        for tenth in range(580, 630):
            await site.view(NOW + tenth / 10)
            await site.view(NOW + tenth / 10 - skew)
            await asyncio.sleep(0.1)
        late = len(await site.dead_letters())
        assert bool(late) == (skew > 1)
        await asyncio.sleep(60)
    assert sum(window.views for window in site.closed) == 100 - late


@simulated
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("timestamp", [None, OLD, NOW + 50], ids=["now", "old", "ahead"])
async def test_an_idle_window_closes_once_when_its_time_has_passed(
    world: World, timestamp: float | None, *, restarts: bool
) -> None:
    """An old record is at the start of its window. One that is ahead waits for the time of day."""
    site = Site(MemoryBroker())
    await site.app.start()
    await site.view(timestamp)
    await asyncio.sleep(30)
    if restarts:
        await site.app.stop()
        await site.app.start()
    await asyncio.sleep(29)
    assert site.closed == []
    await asyncio.sleep(4)
    assert len(site.closed) == 1
    await site.app.stop()
    async with site.app:
        await asyncio.sleep(5)
        assert await site.views.snapshot() == {}
    assert site.closed == [Closed("a", OLD if timestamp == OLD else NOW, 1)]


@simulated
async def test_the_times_in_events_do_not_advance_while_none_comes(world: World) -> None:
    site = Site(MemoryBroker(), tumbling(10, time=float))
    async with site.app:
        await site.view(value=NOW)
        await asyncio.sleep(30)
        await site.view(value=NOW + 1)
        await site.view(value=NOW + 10)
        await asyncio.sleep(1)
    assert site.closed == [Closed("a", NOW, 2)]


@simulated
async def test_records_that_have_waited_for_a_worker_are_not_late(world: World) -> None:
    """Although the time of day has passed their window, and they fail at first."""
    site = Site(MemoryBroker())
    async with site.app:
        await site.view()
        await asyncio.sleep(1)
    await site.view(value="fails twice")
    await asyncio.sleep(600)
    async with site.app:
        await asyncio.sleep(80)
    assert site.closed == [Closed("a", NOW, 2)]


# ------------------------------------------------------------ ticks


@simulated
async def test_a_tick_waits_for_the_event_that_the_function_has(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    app = App("site")
    visits = app.Table("visits", default=int, expires=2)
    attempts: list[str] = []

    async def visit(page: str) -> None:
        attempts.append(page)
        if page == "slow":
            await asyncio.sleep(10)
        else:
            visits[page] += 1

    @app.agent(name="count")
    async def count(stream: StreamT[str]) -> None:
        async for page in stream:
            await visit(page)

    async with app:
        await count.cast("quick")
        await asyncio.sleep(1)
        await count.cast("slow")
        await asyncio.sleep(9)
        broker = app._connected().system.groups.broker
        assert list(await stored_entries(broker, "site-visits-changelog")) == ["quick"]
        await asyncio.sleep(3)
        assert await stored_entries(broker, "site-visits-changelog") == {}
    assert attempts == ["quick", "slow"]
    assert "failed" not in caplog.text


@simulated
@pytest.mark.parametrize("failures", [2, 3])
async def test_a_tick_has_the_attempts_and_pauses_of_an_event(world: World, failures: int) -> None:
    site = Site(MemoryBroker(), tumbling(1))
    site.failures = failures
    async with site.app:
        await site.view()
        await asyncio.sleep(30)
        assert await site.views.snapshot() == {}
        reasons = [each.reason for each in site.app._connected().actor_system.dead_letters]
    assert [round(later - earlier) for earlier, later in pairwise(site.calls)] == [5, 5]
    if failures == 2:
        assert site.closed == [Closed("a", NOW, 1)]
        assert reasons == []
    else:
        assert site.closed == []
        (reason,) = reasons
        assert "on_window_close(<str>, 2000-01-01 00:00:00+00:00, 1) failed" in reason


@simulated
@pytest.mark.parametrize("ends_epoch", [False, True])
async def test_a_window_whose_tick_is_refused_closes_once(
    world: World, *, ends_epoch: bool
) -> None:
    commits = HeldCommits("site-count")
    site = Site(commits.broker, tumbling(1))
    async with site.app:
        await site.view()
        await asyncio.sleep(0.1)
        commits.hold()
        await asyncio.sleep(5)
        assert len(site.calls) == 1
        commits.refuse(ends_epoch=ends_epoch)
        await asyncio.sleep(5)
    assert site.closed == [Closed("a", NOW, 1)]


@simulated
@pytest.mark.parametrize("comes_back", [False, True])
async def test_the_tick_of_a_worker_that_has_lost_its_partition_does_not_count(
    world: World, *, comes_back: bool
) -> None:
    commits = HeldCommits("site-count")
    first = Site(commits.broker, tumbling(1))
    first.failures = 1  # so it has its tick for five seconds
    second = Site(commits.broker, tumbling(1))
    async with first.app, second.app:
        await first.view()
        await asyncio.sleep(4)
        assert len(first.calls) == 1
        commits.move_partitions()
        await asyncio.sleep(0.1)
        if comes_back:
            await second.app.stop()
        await asyncio.sleep(20)
    assert len(second.calls) == (0 if comes_back else 1)
    assert first.closed + second.closed == [Closed("a", NOW, 1)]


# ------------------------------------------------------------ refused commits


@simulated
@pytest.mark.parametrize("ends_epoch", [False, True])
async def test_the_clocks_of_windows_go_back_with_events_that_were_refused(
    world: World, *, ends_epoch: bool
) -> None:
    """If they were kept, the later event would have closed the window of the earlier one."""
    commits = HeldCommits("site-count")
    site = Site(commits.broker, tumbling(60, time=float))
    async with site.app:
        commits.hold()
        await site.view(value=0)
        await site.view(value=100)
        await asyncio.sleep(5)
        commits.refuse(ends_epoch=ends_epoch)
        await asyncio.sleep(5)
        assert await site.dead_letters() == []
    assert site.seen == [0, 100, 0, 100]
    assert site.closed == [Closed("a", 0, 1)]


@simulated
async def test_an_expired_key_stays_gone_if_its_removal_is_refused(world: World) -> None:
    commits = HeldCommits("site-count")
    app, visits = visiting(commits.broker, expires=10)
    async with app:
        for page in "ab":
            await app.agents["count"].ask(page, key=page)
            await asyncio.sleep(4)
        commits.hold()
        await asyncio.sleep(4)
        commits.refuse()
        assert await app.agents["count"].ask("?", key="a") == ["b"]
        await asyncio.sleep(1.5)
        assert await visits.snapshot() == {"b": 1}
        assert list(await stored_entries(commits.broker._backend, "site-visits-changelog")) == ["b"]


# ------------------------------------------------------------ expiry


def visiting(broker: Broker, expires: float | None) -> tuple[App, Table[int]]:
    """Return an app whose agent counts a page unless it is "?", and replies with all pages."""
    app = App("site", broker=broker)
    visits = app.Table("visits", default=int, expires=expires)

    @app.agent(app.topic("views"), name="count")
    async def count(stream: StreamT[str]) -> AsyncIterator[list[str]]:
        async for page, value in stream.items():
            if value != "?":
                visits[page] += 1
            assert len(visits) == len(list(visits))
            assert (page in visits) == (visits[page] > 0)
            yield sorted(visits)

    return app, visits


@simulated
async def test_a_key_that_is_not_changed_expires(world: World) -> None:
    broker = MemoryBroker()
    app, visits = visiting(broker, expires=10)
    count = app.agents["count"]
    async with app:
        await count.kvjoin([(page, page) for page in "abc"])
        await asyncio.sleep(6)
        await count.ask("a", key="a")
    async with app:
        await asyncio.sleep(3.9)
        assert await count.ask("?", key="b") == ["a", "b", "c"]
        await asyncio.sleep(0.2)
        assert await visits.snapshot() == {"a": 2}
        assert await count.ask("?", key="b") == ["a"]
        await asyncio.sleep(2)
        assert list(await stored_entries(broker._backend, "site-visits-changelog")) == ["a"]
        await count.ask("b", key="b")
        await asyncio.sleep(0.1)
        assert await visits.snapshot() == {"a": 2, "b": 1}


@simulated
async def test_keys_that_are_older_than_the_option_expire_although_workers_restart(
    world: World,
) -> None:
    broker = MemoryBroker()
    before, _ = visiting(broker, expires=None)
    async with before:
        await before.agents["count"].ask("a", key="a")
    await asyncio.sleep(100)
    app, visits = visiting(broker, expires=10)
    async with app:
        await asyncio.sleep(8)
        assert await visits.snapshot() == {"a": 1}
    async with app:
        await asyncio.sleep(5)
        assert await stored_entries(broker._backend, "site-visits-changelog") == {}


@simulated
async def test_keys_stay_when_the_option_is_removed(world: World) -> None:
    broker = MemoryBroker()
    before, _ = visiting(broker, expires=10)
    async with before:
        await before.agents["count"].kvjoin([(page, page) for page in "ab"])
    app, visits = visiting(broker, expires=None)
    async with app:
        await asyncio.sleep(100)
        await app.agents["count"].ask("a", key="a")
        await asyncio.sleep(1)
        assert await visits.snapshot() == {"a": 2, "b": 1}


# ------------------------------------------------------------ other windows


@simulated
@pytest.mark.parametrize("windows", [tumbling(3600), hopping(60, 30)], ids=["size", "step"])
@pytest.mark.parametrize("seconds", [1, 70], ids=["open", "closed"])
async def test_the_windows_of_a_table_cannot_change(
    world: World, windows: Windows, seconds: float
) -> None:
    """Also if all have closed: a new window would overlap them, and its events would be late."""
    asyncio.get_running_loop().set_exception_handler(lambda _loop, _context: None)
    broker = MemoryBroker()
    before = Site(broker)
    async with before.app:
        await before.view()
        await asyncio.sleep(seconds)
    changed = Site(broker, windows)
    async with changed.app:
        with pytest.raises(ActorStopped, match=r"windows of 60.0 s, one every 60.0 s.*new name"):
            await changed.count.ask("view", key="a")
    assert changed.seen == []


@pytest.mark.search
@simulated
async def test_a_closed_window_stays_closed_when_late_grows(world: World) -> None:
    broker = MemoryBroker()
    before = Site(broker, tumbling(60, time=float))
    async with before.app:
        for second in (0, 60):
            await before.view(value=second)
        await asyncio.sleep(1)
    changed = Site(broker, tumbling(60, time=float, late=600))
    async with changed.app:
        for second in (1, 130, 61, 720):
            await changed.view(value=second)
        await asyncio.sleep(1)
        assert await changed.dead_letters() == ["it is late: its windows have closed"]
    assert before.closed + changed.closed == [Closed("a", 0, 1), Closed("a", 60, 2)]
