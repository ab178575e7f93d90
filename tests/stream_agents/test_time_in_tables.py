"""Windows close and keys expire at the right time, and once."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, Final

import pytest
from effort import scaled
from hypothesis import given, settings
from hypothesis import strategies as st
from kafka_node import KafkaAddress
from kafka_servers import new_name
from stream_agents.held_commits import stored_entries
from waiting import until
from worlds import World, in_one_of_each

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.errors import MessageDropped
from effactor.interpreters import Simulation, simulate
from effactor.stream_agents import App, Record, StreamT, hopping, tumbling
from effactor.topics import Broker, Subscription

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class View(Record):
    page: str
    at: float


def simulated(body: Callable[[], Awaitable[Any]], *allowed: type[Exception]) -> Any:
    async def scenario(sim: Simulation) -> Any:
        for cls in allowed:
            sim.allow(cls)
        return await body()

    run = simulate(scenario, max_steps=200_000)
    if run.error is not None:
        raise run.error
    return run.value


def into(closed: list[Any]) -> Callable[[Any, datetime, int], None]:
    return lambda key, start, value: closed.append((key, start, value))


class Site:
    """A worker that counts the views of each page and minute, and sends the totals to a topic."""

    def __init__(
        self, broker: Broker, closed: list[Any], way: str = "group_by", name: str = "site"
    ) -> None:
        self.app = app = App(name, broker=broker)
        names = [f"{name}-views", f"{name}-more"][: 2 if "topics" in way else 1]
        self.topics = [app.topic(each, value_type=View, partitions=3) for each in names]
        between = app.topic(f"{name}-between", value_type=View, partitions=2)
        totals = app.topic(f"{name}-totals")

        async def report(page: str, start: datetime, count: int) -> None:
            await totals.send(value=[page, int(start.timestamp()), count])

        minutes = tumbling(60, time=View.at)
        self.views = app.Table("views", default=int, windows=minutes, on_window_close=report)

        @app.agent(app.topic(*names, value_type=View, partitions=3), name="count")
        async def count(stream: StreamT[View]) -> None:
            if way == "twice":
                stream = stream.group_by(lambda view: int(view.at) % 5, name="time")
            if way == "through":
                stream = stream.through(between)
            async for view in stream.group_by(View.page):
                self.views[view.page] += 1

        @app.agent(totals, name="hear")
        async def hear(stream: StreamT[Any]) -> None:
            async for total in stream:
                closed.append(tuple(total))  # noqa: PERF401 - one by one


def totals_of(views: list[View]) -> list[tuple[str, int, int]]:
    """Count the views of all minutes but the last."""
    last = max(view.at for view in views) // 60
    counts = Counter((view.page, int(view.at // 60)) for view in views if view.at // 60 < last)
    return sorted((page, 60 * minute, count) for (page, minute), count in counts.items())


# Some views come from one source, while no worker runs, or one, or two.
steps = st.tuples(
    st.integers(0, 5),
    st.sampled_from(["a", "b", "abcde"]),
    st.sampled_from([1, 3, 110]),
    st.integers(0, 2),
    st.sampled_from([0, 0, 0.5, 5]),
)


@pytest.mark.search
@pytest.mark.parametrize("way", ["group_by", "twice", "through", "topics and group_by"])
@settings(max_examples=scaled(5))
@given(st.lists(steps, min_size=3, max_size=6))
def test_events_that_were_sent_in_order_are_never_late_and_each_window_closes_once(
    way: str, steps: list[Any]
) -> None:
    views: list[View] = []
    closed: list[Any] = []

    async def body() -> Any:
        memory = MemoryBroker()

        def site() -> Site:
            return Site(memory, closed, way)

        sender, workers = site(), [site()]
        await workers[0].app.start()
        for source, pages, number, running, pause in [*steps, (0, "a", 1, 1, 0)]:
            while len(workers) > running:
                await workers.pop(0).app.stop()
            while len(workers) < running:
                workers.append(site())
                await workers[-1].app.start()
            for _ in range(number):
                views.append(View(pages[len(views) % len(pages)], 7 * len(views)))
                to = sender.topics[source % len(sender.topics)]
                await to.send(value=views[-1], partition=source % 3)
            await asyncio.sleep(pause)
        for page in "abcde":  # because the time of a partition is that of its own events
            views.append(View(page, views[-1].at))
            await sender.topics[0].send(value=views[-1], partition=0)
        with suppress(TimeoutError):
            async with asyncio.timeout(30):
                await until(lambda: len(closed) >= len(totals_of(views)))
        await asyncio.sleep(3)  # in which a window could close again
        dead_letters = await workers[0].app._connected().system.groups.broker.dead_letters()
        for each in (*workers, sender):
            await each.app.stop()
        return dead_letters

    assert simulated(body) == []
    assert sorted(closed) == totals_of(views)


@pytest.mark.search
def test_a_source_whose_worker_hangs_is_not_idle() -> None:
    async def body() -> Any:
        broker, closed = MemoryBroker(), list[Any]()
        site = Site(broker, closed)
        async with site.app:
            await asyncio.sleep(1)
        await site.topics[0].send(value=View("a", 0), partition=0)
        hangs = broker._backend.join(
            Subscription(site.topics[0].parts[0], "site-count", lease=600), print
        )
        assert hangs.take()
        async with site.app:
            for second in (1, 100, 200):
                await site.topics[0].send(value=View("a", second), partition=2)
            await asyncio.sleep(300)
            before = closed.copy()
            hangs.leave()
            await asyncio.sleep(5)
        return before, closed

    assert simulated(body) == ([], [("a", 0, 2), ("a", 60, 1)])


@pytest.mark.search
def test_the_clock_is_the_least_of_the_sources_that_send_and_waits_for_no_other() -> None:
    async def body() -> Any:
        broker, closed = MemoryBroker(), list[Any]()
        site, seen = Site(broker, closed), list[int]()
        async with site.app:
            for source, second in ((0, 0), (0, 500), (1, 130), (2, 10), (2, 70)):
                await site.topics[0].send(value=View("a", second), partition=source)
                await asyncio.sleep(0.01)
                seen.append(len(closed))
            for _ in range(50):  # the others are idle, and this one is behind them
                await site.topics[0].send(value=View("a", 71), partition=2)
                await asyncio.sleep(0.2)
            seen.append(len(closed))
            await asyncio.sleep(3)
        async with site.app:
            await site.topics[0].send(value=View("a", 72), partition=2)
            await asyncio.sleep(1)
        return seen, closed, [each.reason for each in await broker.dead_letters()]

    seen, closed, dead_letters = simulated(body)
    assert seen == [0, 0, 0, 0, 1, 1]
    assert closed == [("a", 0, 2), ("a", 60, 51), ("a", 120, 1)]
    assert dead_letters == ["it is late: its windows have closed"]


def test_those_who_write_to_the_topic_of_a_through_are_a_source_too() -> None:
    async def body() -> Any:
        app = App("site")
        closed: list[Any] = []
        minutes = tumbling(60, time=View.at)
        views = app.Table("views", default=int, windows=minutes, on_window_close=into(closed))
        between = app.topic("between", value_type=View, partitions=1)

        @app.agent(app.topic("views", value_type=View, partitions=1))
        async def count(stream: StreamT[View]) -> None:
            async for view in stream.through(between):
                views[view.page] += 1

        async with app:
            await asyncio.sleep(5)
            await count.cast(View("a", 0))
            await count.cast(View("a", 130))
            await asyncio.sleep(0.1)
            await between.send(value=View("a", 10))
            await asyncio.sleep(5)
        return closed

    assert simulated(body) == [("a", EPOCH, 2)]


@pytest.mark.search
def test_windows_close_while_sources_are_never_empty_and_send_to_other_partitions() -> None:
    async def body() -> Any:
        app, closed = App("site"), list[Any]()
        seconds = tumbling(1, time=View.at)
        views = app.Table("views", default=int, windows=seconds, on_window_close=into(closed))

        @app.agent(app.topic("a", "b", value_type=View, partitions=2))
        async def count(stream: StreamT[View]) -> None:
            async for view in stream.group_by(View.page):
                views[view.page] += 1
                await count.cast(View(view.page, view.at + 0.25), partition=0)
                await asyncio.sleep(0.25)

        async with app:
            await count.cast(View("a", 0), partition=0)
            await asyncio.sleep(10)
            return [count for _, _, count in closed[:5]]

    assert simulated(body) == [4] * 5


def test_a_backlog_is_not_late_on_kafka(kafka_server: KafkaAddress) -> None:
    views = [View(f"page {second % 7}", second) for second in range(800)]
    closed: list[Any] = []

    async def main() -> None:
        site = Site(KafkaBroker(kafka_server.address), closed, name=new_name())
        for first in range(0, 800, 100):  # the last partition stays empty
            to, part = site.topics[0], first // 100 % 2
            await asyncio.gather(*(to.send(value=v, partition=part) for v in views[first:][:100]))
        async with site.app, asyncio.timeout(100):
            while len(closed) < len(totals_of(views)):  # noqa: ASYNC110 - a server is at work
                await asyncio.sleep(0.05)

    asyncio.run(main())
    assert sorted(closed) == totals_of(views)


@pytest.mark.parametrize("time", [4e9, 946688400.0, 1.7e12], ids=["future", "an hour", "ms"])
def test_an_event_from_the_far_future_is_a_dead_letter_at_once(time: float) -> None:
    async def body() -> Any:
        broker = MemoryBroker()
        app, attempts = App("site", broker=broker), list[float]()
        views = app.Table("views", default=int, windows=tumbling(60, time=float))
        total = app.Table("total", default=int)

        @app.agent(name="count")
        async def count(stream: StreamT[float]) -> None:
            async for second in stream:
                attempts.append(second)
                total["all"] += 1
                views["home"] += 1

        async with app:
            for second in (0.0, time, 1.0):
                await count.cast(second)
            await asyncio.sleep(1)
            (dead_letter,) = await broker.dead_letters()
            assert (
                "the event's time" in dead_letter.reason or "in seconds since" in dead_letter.reason
            )
            assert attempts == [0, time, 1]
            assert await total.snapshot() == {"all": 2}
            assert await views.snapshot() == {"home": {EPOCH: 2}}

    simulated(body, ValueError)


async def test_ahead_says_how_far_in_the_future_an_event_may_be(world: World) -> None:
    app = App("site")
    views = app.Table("views", default=int, windows=tumbling(60, time=float, ahead=86400))

    @app.agent(name="count")
    async def count(stream: StreamT[float]) -> AsyncIterator[None]:
        async for _ in stream:
            views["home"] += 1
            yield

    async with app:
        now = app._connected().system.now().timestamp()
        await count.ask(now + 80_000)
        await count.ask(now + 160_000)  # from the latest time in the table
        with pytest.raises(RuntimeError, match=r"more than 1 day.*increase ahead="):
            await count.ask(now + 250_000)


@in_one_of_each
@pytest.mark.parametrize("loop", ["plain", "lists"])
def test_closed_windows_are_part_of_the_event_that_closes_them(world: World, loop: str) -> None:
    """The second call fails once. Then the first one does not count, and the event comes again."""

    async def body(_: object) -> Any:
        app, calls, heard = App("site"), list[str](), list[str]()
        closed, sums = app.topic("closed", value_type=str), app.Table("sums", default=int)

        async def report(page: str, start: datetime, pages: list[str]) -> None:
            calls.append(page)
            await asyncio.sleep(0.01)
            sums[page] += len(pages)
            pages.clear()
            await closed.send(value=f"{page} {start:%S}")
            if calls == ["a", "b"]:
                raise ConnectionError

        windows = hopping(20, 10, time=View.at)
        views = app.Table("views", default=list[str], windows=windows, on_window_close=report)

        @app.agent(name="count")
        async def count(stream: StreamT[View]) -> None:
            async for (view,) in stream.batch(1) if loop == "lists" else stream.map(lambda v: [v]):
                sums["events"] += 1
                for pages in views[view.page].values():
                    pages.append(view.page)

        @app.agent(closed)
        async def hear(stream: StreamT[str]) -> None:
            async for text in stream:
                heard.append(text)

        async with app:
            for view in (View("a", 10), View("a", 11), View("b", 12), View("c", 35)):
                await count.cast(view)
            await asyncio.sleep(5)
            assert heard == ["a 00", "b 00", "a 10", "b 10"]
            assert await sums.snapshot() == {"events": 4, "a": 4, "b": 2}
            assert list(await views.snapshot()) == ["c"]

    world.run(body)


def test_windows_close_at_their_end_also_those_of_other_keys_and_after_a_restart() -> None:
    """Then neither the worker nor the broker keeps their keys."""

    async def body() -> None:
        broker = MemoryBroker()
        app = App("site", broker=broker)
        views = app.Table("views", default=int, windows=tumbling(60, time=int))

        @app.agent(app.topic("views"), name="count")
        async def count(stream: StreamT[int | None]) -> AsyncIterator[Any]:
            async for page, second in stream.items():
                if second is not None:
                    views[page] += 1
                yield {"pages": list(views), "size": len(views), "is_there": page in views}

        async with app:
            await count.kvjoin([("a", 0), ("b", 59), ("a", 1)])
        async with app:
            assert await views.snapshot() == {"a": {EPOCH: 2}, "b": {EPOCH: 1}}
            await count.ask(60, key="c")
            assert await count.ask(None, key="a") == {"pages": ["c"], "size": 1, "is_there": False}
        stored = await stored_entries(broker._backend, "site-views-windows-changelog")
        assert list(stored) == ["1970-01-01T00:01:00.000000+00:00/c"]

    simulated(body)


def test_a_list_of_events_has_no_windows_so_its_events_come_singly() -> None:
    async def body() -> Any:
        app = App("site")
        views = app.Table("views", default=int, windows=tumbling(60, time=int, late=60))

        @app.agent(name="count")
        async def count(stream: StreamT[int]) -> None:
            async for seconds in stream.batch(3):
                views["home"] += len(seconds)

        async with app:
            for second in (0, 1, 60):
                await count.cast(second)
            await asyncio.sleep(1)
            return list((await views.snapshot())["home"].values())

    assert simulated(body) == [2, 1]


def test_fixed_times_of_recent_years_are_not_the_future_of_a_simulation() -> None:
    async def body() -> Any:
        app = App("site")
        views = app.Table("views", default=int, windows=tumbling(60, time=float))

        @app.agent(name="count")
        async def count(stream: StreamT[float]) -> AsyncIterator[Any]:
            async for _ in stream:
                views["home"] += 1
                yield [sum(views.windows("home").values()), "home" in views, *views, len(views)]

        async with app:
            with pytest.raises(RuntimeError, match="ahead="):
                await count.ask(datetime.now(UTC).timestamp() + 365 * 86400)
            return await count.ask(datetime(2024, 5, 1, tzinfo=UTC).timestamp())

    assert simulated(body) == [1, True, "home", 1]  # and the event sees its own change


@pytest.mark.parametrize("asks", [False, True])
def test_a_window_that_cannot_be_reported_costs_only_itself(asks: bool) -> None:
    async def body() -> Any:
        broker, closed = MemoryBroker(), list[str]()
        app = App("site", broker=broker)
        totals = app.Table("totals", default=int)

        def report(page: str, _start: datetime, count: int) -> None:
            closed.append(page)
            totals[page] += count // (page != "bad")

        minutes = tumbling(60, time=View.at)
        views = app.Table("views", default=int, windows=minutes, on_window_close=report)

        @app.agent(name="count", max_attempts=3)
        async def count(stream: StreamT[View]) -> None:
            async for view in stream:
                views[view.page] += 1

        async with app:
            for view in (View("a", 0), View("bad", 1), View("b", 2), View("a", 60), View("a", 120)):
                with suppress(MessageDropped):
                    await (count.ask if asks else count.cast)(view)
            await asyncio.sleep(10)
            (dead_letter,) = await broker.dead_letters()
            assert (
                "on_window_close(<str>, 1970-01-01 00:00:00+00:00, 1) failed" in dead_letter.reason
            )
            assert await totals.snapshot() == {"a": 2, "b": 1}
            assert closed.count("bad") == 3

    simulated(body, ZeroDivisionError)


def test_on_window_close_uses_other_tables_with_the_key_of_its_window() -> None:
    """That is not the key of the event that closes it; and a tick has none."""

    async def body() -> None:
        app = App("site")
        totals = app.Table("totals", default=int)

        def report(key: tuple[str, str], _start: datetime, count: int) -> None:
            page, _browser = key
            totals[page] += count

        views = app.Table("views", default=int, windows=tumbling(5), on_window_close=report)

        @app.agent(app.topic("views", partitions=2), name="count")
        async def count(stream: StreamT[str]) -> None:
            async for page, browser in stream.items():
                views[page, browser] += 1

        async with app:
            for second, page in enumerate("abde"):
                await count.cast("lynx", key=page, timestamp=10 * second)
            await asyncio.sleep(10)
            assert await totals.snapshot() == dict.fromkeys("abde", 1)

    simulated(body)


@pytest.mark.search
def test_keys_and_windows_continue_when_group_by_is_added() -> None:
    broker = MemoryBroker()
    closed: list[Any] = []

    async def run(pages: str, seconds: float, *, is_grouped: bool) -> dict[str, int]:
        app = App("site", broker=broker)
        total = app.Table("total", default=int)
        recent = app.Table("recent", default=int, expires=30)
        views = app.Table("views", default=int, windows=tumbling(60), on_window_close=into(closed))

        @app.agent(app.topic("views", value_type=str, partitions=4), name="count")
        async def count(stream: StreamT[str]) -> None:
            async for page in stream.group_by(str, name="page") if is_grouped else stream:
                total[page] += 1
                recent[page] += 1
                views[page] += 1

        async with app:
            for page in pages:
                await count.cast(page, key=None if is_grouped else page)
            await asyncio.sleep(seconds)
            return await total.snapshot()

    async def body() -> None:
        await run("abcde", 1, is_grouped=False)  # "e" has a partition of its own
        assert await run("abcd", 70, is_grouped=True) == {"a": 2, "b": 2, "c": 2, "d": 2, "e": 1}
        assert await stored_entries(broker._backend, "site-recent-changelog") == {}

    simulated(body)
    totals = sorted((page, count) for page, _, count in closed)
    assert totals == [("a", 2), ("b", 2), ("c", 2), ("d", 2), ("e", 1)]


def test_options_that_do_not_go_together_are_refused() -> None:
    define: Any = App("site").Table
    with pytest.raises(ValueError, match="'x': on_window_close needs windows"):
        define("x", on_window_close=print)
    with pytest.raises(ValueError, match=r"'x': expires is for tables without windows.*late="):
        define("x", default=int, windows=tumbling(60), expires=90)
    with pytest.raises(ValueError, match="'x': expires must be"):
        define("x", expires=0)
    for argument in ("type", "key_type"):
        with pytest.raises(TypeError, match=f"'x': {argument} must be .*got 5"):
            define("x", **{argument: 5})
    with pytest.raises(TypeError, match="'x': on_window_close must take the key, the start and"):
        define("x", default=int, windows=tumbling(60), on_window_close=divmod)
