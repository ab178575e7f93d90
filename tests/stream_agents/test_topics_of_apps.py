"""The topics of an app behave alike on all brokers: partitions, concurrency and encoding."""

import asyncio
import re
import sys
from collections import Counter
from collections.abc import AsyncIterator, Callable
from dataclasses import make_dataclass
from fractions import Fraction
from functools import partial
from typing import Any

import pytest
from worlds import FakeClockLoop, World

from effactor import ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import AskTimeout, Unencodable
from effactor.schedules import spaced
from effactor.stream_agents import App, Record, StreamAgent, StreamT
from effactor.topics import Broker, Subscription, topic

Connect = Callable[..., "Broker"]
Run = Callable[[Callable[[Connect], Any]], Any]


@pytest.fixture
def run() -> Run:
    """Run a scenario by a virtual clock. It gets a function that returns a process's broker."""

    async def body(scenario: Callable[[Connect], Any]) -> Any:
        memory: list[MemoryBroker] = []

        def connect(**options: Any) -> Broker:
            memory.append(MemoryBroker(**options))
            return memory[0]

        return await scenario(connect)

    def in_a_loop(scenario: Callable[[Connect], Any]) -> Any:
        with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
            return runner.run(body(scenario))

    return in_a_loop


class Worker:
    """An app whose agent takes as many seconds as an event says, and fails for negative ones."""

    def __init__(self, broker: Broker, concurrency: int = 1, partitions: int | None = None) -> None:
        self.app = App("shop", broker=broker)
        self.jobs = self.app.topic("jobs", value_type=int, partitions=partitions)
        self.begun: list[int] = []
        self.results: list[int] = []
        self.busy: Counter[Any] = Counter()  # by key
        self.most = 0
        self.speed = 1
        self.partitions: dict[Any, int] = {}  # the partition of each key
        results = self.app.topic("results", value_type=int)
        self.agent: StreamAgent[int, int] = self.app.agent(
            self.jobs,
            name="work",
            concurrency=concurrency,
            sink=[results],
            max_attempts=2,
            pause=spaced(3),
        )(self.work)
        self.app.agent(results, name="collect")(self.collect)

    async def work(self, stream: StreamT[int]) -> AsyncIterator[int]:
        async for event in stream.events():
            self.begun.append(event.value)
            self.partitions[event.key] = event.partition
            self.busy[event.key] += 1
            self.most = max(self.most, self.busy.total())
            await asyncio.sleep(abs(event.value) / self.speed)
            self.busy[event.key] -= 1
            if event.value < 0:
                raise ValueError(event.value)
            yield event.value

    async def collect(self, stream: StreamT[int]) -> None:
        async for value in stream:
            self.results.append(value)


def test_concurrency_needs_no_partitions_and_may_change_while_events_wait(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        for before, concurrency in ((4, 10), (10, 3), (3, 1)):
            sender, worker = Worker(connect(), before), Worker(broker := connect(), concurrency)
            for _ in range(20):
                await sender.agent.cast(1)
            await sender.app.stop()
            async with worker.app:
                await asyncio.sleep(2 + 20 / concurrency)
                assert (worker.results, worker.most) == ([1] * 20, concurrency)
                assert [group.behind for group in await broker.groups("jobs")] == [(0,)]

    run(scenario)


def test_events_of_one_key_stay_in_order_under_concurrency(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        worker = Worker(connect(), 4)
        async with worker.app:
            for seconds, key in ((9, "a"), (5, "b"), (1, "b"), (2, "a")):
                await worker.agent.cast(seconds, key=key)
            seen: list[Any] = []
            for _ in range(3):
                await asyncio.sleep(4)
                seen.append(worker.begun[:])
            assert seen == [[9, 5], [9, 5, 1], [9, 5, 1, 2]]

    run(scenario)


def test_an_event_that_fails_under_concurrency_costs_only_itself(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        worker = Worker(broker := connect(), 2)
        async with worker.app:
            for seconds in (2, -1, 3, 4, -5):
                await worker.agent.cast(seconds)
            await asyncio.sleep(40)
            dead_letters = [dead_letter.message.data for dead_letter in await broker.dead_letters()]
        assert sorted(worker.begun) == [-5, -5, -1, -1, 2, 3, 4]
        assert (worker.results, dead_letters) == ([2, 3, 4], [b"-1", b"-5"])

    run(scenario)


@pytest.mark.parametrize(("timeout", "again"), [(None, [3, 4]), (1, [9, 1, 2, 3, 4])])
def test_a_worker_with_concurrency_that_stops_loses_and_doubles_no_output(
    run: Run, timeout: float | None, again: list[int]
) -> None:
    async def scenario(connect: Connect) -> None:
        first, second = Worker(connect(), 2), Worker(connect(), 2)
        await first.app.start()
        for seconds in (9, 1, 2, 3, 4):
            await first.agent.cast(seconds)
        await asyncio.sleep(2)
        # With another member, which reads nothing, the worker does not drain its group.
        (group,) = await connect().groups(first.agent.topic.name)
        events = topic(group.topic, int, partitions=len(group.behind))
        async with (
            ActorSystem(broker=connect()) as other,
            other.messages(Subscription(events, group.name)),
        ):
            await first.app.stop(timeout=timeout)
        async with second.app:
            await asyncio.sleep(40)
        assert (second.begun, first.results + second.results) == (again, [9, 1, 2, 3, 4])

    run(scenario)


def test_no_output_is_doubled_when_a_lease_ends_under_concurrency(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        first, second = Worker(connect(), 2), Worker(connect(), 2)
        second.speed = 100
        async with first.app:
            for seconds in (200, 1, 2):
                await first.agent.cast(seconds)
            await asyncio.sleep(5)
            async with second.app:
                await asyncio.sleep(400)
        assert first.begun == first.results + second.results == [200, 1, 2]

    run(scenario)


@pytest.mark.parametrize("declared", [None, 8])
def test_a_topic_that_exists_keeps_its_partitions(run: Run, declared: int | None) -> None:
    async def scenario(connect: Connect) -> None:
        old, new = Worker(connect(), 1, 3), Worker(broker := connect(), 2, declared)
        async with old.app:
            await old.agent.kvjoin((key, 0) for key in range(12))
        async with new.app:
            await new.agent.kvjoin((key, 0) for key in range(12))
            assert [len(group.behind) for group in await broker.groups("jobs")] == [3]
        assert new.partitions == old.partitions
        assert {*new.partitions.values()} == {0, 1, 2}

    run(scenario)


def test_senders_and_sinks_lose_nothing_in_full_partitions(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        worker, got = Worker(connect(capacity=2)), list[int]()

        @worker.app.agent(worker.app.topic("results", value_type=int), name="slow")
        async def slow(stream: StreamT[int]) -> None:
            async for value in stream:
                await asyncio.sleep(20)
                got.append(value)

        async with worker.app:
            for seconds in range(9):
                await worker.agent.cast(seconds)
            await asyncio.sleep(300)
        assert got == list(range(9))

    run(scenario)


def test_an_ask_that_timed_out_before_it_was_stored_is_cancelled(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        worker = Worker(connect(capacity=1))
        async with worker.app:
            await worker.agent.cast(5, key="a")
            with pytest.raises(AskTimeout):
                await worker.agent.ask(1, key="a", timeout=1)
            await worker.agent.ask(2, key="a")
        assert worker.begun == [5, 2]

    run(scenario)


@pytest.mark.parametrize("groups", [False, True])
def test_waiting_events_are_decoded_by_their_fields_after_a_renaming(
    run: Run, *, groups: bool
) -> None:
    def release(broker: Broker, name: str) -> tuple[StreamAgent[Any, Any], Any, list[Any]]:
        line = make_dataclass(f"{name}Line", [("cents", int)])
        order: Any = make_dataclass(name, [("line", line)])
        app, got = App("shop", broker=broker), list[Any]()

        @app.agent(app.topic("orders", value_type=order), name="save")
        async def save(stream: StreamT[Any]) -> None:
            async for each in stream.group_by(lambda _: 1, name="one") if groups else stream:
                await asyncio.sleep(100 if name == "Order" else 0)
                got.append(each)

        return save, order(line(5)), got

    async def scenario(connect: Connect) -> None:
        old, sent, _ = release(connect(), "Order")
        new, expected, got = release(connect(), "Purchase")
        await old.cast(sent)
        await old.send(value=sent, reply_to="receipts")  # in an envelope
        if groups:  # then they wait in the topic of `group_by`
            await old.topic.app.start()
            await asyncio.sleep(1)
        await old.topic.app.stop(timeout=1)
        async with new.topic.app:
            await asyncio.sleep(10)
        assert got == [expected] * 2

    run(scenario)


class Order(Record):
    lines: list[int]


class RefusedError(Exception):
    pass


async def test_an_app_in_memory_refuses_what_a_server_refuses(world: World) -> None:
    app = App("shop")
    history = app.Table("history", default=list[Any])

    @app.agent(name="fails")
    async def fails(stream: StreamT[Any]) -> AsyncIterator[Any]:
        async for what in stream:
            if what == "table":
                history["a"].append(Order([]))
            if what == "error":
                raise RefusedError("no")
            yield Fraction(1, 2) if what == "reply" else None

    async with fails.test_context() as agent:
        with pytest.raises(Unencodable, match=re.escape("app.topic(..., value_type=...)")):
            await agent.put(Fraction(1, 2))
        with pytest.raises(Unencodable, match=re.escape("app.Table('history', type=")):
            await agent.put("table")
        with pytest.raises(Unencodable, match=re.escape("`-> AsyncIterator[...]`")):
            await agent.put("reply")
        with pytest.raises(RefusedError):
            await agent.put("error")
        with pytest.raises(RuntimeError, match="RefusedError: no"):
            await fails.ask("error")


def test_an_app_names_the_extra_that_it_needs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "msgspec", None)
    with pytest.raises(ImportError, match=r"App.*its extra `json`"):
        asyncio.run(App("shop").start())


async def test_an_agent_in_memory_gets_a_copy_of_an_event(world: World) -> None:
    app, order = App("shop"), Order([1])

    @app.agent(name="empties")
    async def empties(stream: StreamT[Order]) -> AsyncIterator[int]:
        async for each in stream:
            yield each.lines.pop()

    async with app:
        assert (await empties.ask(order), order.lines) == (1, [1])


def reading(broker: Broker, *names: str) -> tuple[App, list[list[int]]]:
    """Return an app with agents of the topic "orders", and what each of them gets."""
    app, lists = App("reader", broker=broker), [list[int]() for _ in names]

    async def hears(stream: StreamT[int], heard: list[int]) -> None:
        async for value in stream:
            heard.append(value)  # noqa: PERF401 - one by one

    for name, heard in zip(names, lists, strict=True):
        app.agent(app.topic("orders"), name=name)(partial(hears, heard=heard))
    return app, lists


@pytest.mark.parametrize("number", [3, 13])
@pytest.mark.parametrize("loop", ["none", "ended", "running"])
def test_a_topic_keeps_all_events_for_its_first_agents_and_its_senders_wait(
    run: Run, caplog: pytest.LogCaptureFixture, number: int, loop: str
) -> None:
    async def scenario(connect: Connect) -> list[list[int]]:
        async with App("sender", broker=connect(capacity=10)) as sender:
            orders = sender.topic("orders")

            async def look() -> None:
                async for _ in orders.stream():
                    pass

            await orders.send(value=0)
            looking = asyncio.create_task(asyncio.sleep(0) if loop == "none" else look())
            await asyncio.sleep(1)
            sends = [asyncio.create_task(orders.send(value=it)) for it in range(1, number)]
            await asyncio.sleep(1)
            if loop == "ended":
                looking.cancel()
            await asyncio.sleep(11)
            assert sum(not it.done() for it in sends) == max(0, number - 10)
            assert ("no agent has ever read it" in caplog.text) == (number > 10)
            app, heard = reading(connect(capacity=10), "one", "other")
            async with app:
                await asyncio.gather(*sends)
                await asyncio.sleep(1)
            looking.cancel()
            return heard

    assert run(scenario) == 2 * [list(range(number))]


def test_a_loop_without_a_group_makes_room_by_what_it_has_read(run: Run) -> None:
    async def scenario(connect: Connect) -> list[int]:
        async with App("viewer", broker=connect(capacity=10)) as app:
            orders, seen = app.topic("orders"), list[int]()

            async def look() -> None:
                async for value in orders.stream():
                    seen.append(value)

            looking = asyncio.create_task(look())
            await asyncio.sleep(1)
            for value in range(35):
                await orders.send(value=value)
            await asyncio.sleep(1)
            looking.cancel()
            return seen

    assert run(scenario) == list(range(35))


def test_an_agent_continues_when_its_sink_is_full_and_loses_nothing(
    run: Run, caplog: pytest.LogCaptureFixture
) -> None:
    async def scenario(connect: Connect) -> list[list[int]]:
        first = App("first", broker=connect(capacity=10))

        @first.agent(name="passes")
        async def passes(stream: StreamT[int]) -> None:
            async for value in stream:
                await first.topic("orders").send(value=value)

        async with first:
            for value in range(15):
                await passes.cast(value)
            await asyncio.sleep(30)
        assert caplog.text.count("orders is full of events, and no agent has ever read it") == 1
        app, heard = reading(connect(capacity=10), "late")
        async with app:
            await asyncio.sleep(1)
        return heard

    assert run(scenario) == [list(range(15))]


@pytest.mark.parametrize("number", [10, 12])
def test_what_a_loop_has_read_is_released_only_for_an_event_that_needs_room(
    run: Run, number: int
) -> None:
    async def scenario(connect: Connect) -> list[list[int]]:
        async with App("viewer", broker=connect(capacity=10, overflow="reject")) as viewer:
            orders = viewer.topic("orders")

            async def look() -> None:
                async for _ in orders.stream():
                    pass

            looking = asyncio.create_task(look())
            for burst in (range(9), range(9, number)):
                await asyncio.sleep(1)
                await asyncio.gather(*(orders.send(value=value) for value in burst))
            await asyncio.sleep(1)
            looking.cancel()
        app, heard = reading(connect(capacity=10), "late")
        async with app:
            await asyncio.sleep(1)
        return heard

    assert run(scenario) == [list(range(10)) if number == 10 else [9, 10, 11]]


def test_a_group_with_another_number_of_partitions_hides_no_events_from_the_first_agent(
    run: Run,
) -> None:
    async def scenario(connect: Connect) -> list[int]:
        async with App("sender", broker=connect()) as sender:
            for value in range(8):
                await sender.topic("orders", partitions=4).send(value=value)
        fewer = Subscription(topic("orders", int, partitions=2), group="plain")
        async with ActorSystem(broker=connect()) as system, asyncio.timeout(5):
            with pytest.raises(ValueError, match="has 4 partitions, not 2"):
                _ = [each async for each in system.messages(fewer)]
        app, [heard] = reading(connect(), "late")
        async with app:
            await asyncio.sleep(1)
        return sorted(heard)

    assert run(scenario) == list(range(8))
