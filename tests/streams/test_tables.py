"""Tables: the values are those of a recount of all events, whatever fails or comes again."""

from __future__ import annotations

import asyncio
import json
from collections import defaultdict
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, NamedTuple

import pytest
from hypothesis import given
from hypothesis import strategies as st
from worlds import Simulated, in_one_of_each

from effactor import ActorSystem
from effactor.interpreters import MemoryBroker, explore
from effactor.stream_agents import App, hopping, tumbling
from effactor.stream_agents._handling import Changes, last_entries, origin_of
from effactor.stream_agents._tables import Tables
from effactor.streams._join import Both
from effactor.topics import topic
from effactor.topics._broker import Batch, Output
from effactor_interpreters.runtime.interface.services import Services
from effactor_interpreters.runtime.system.actor_system import public_of
from effactor_interpreters.runtime.system.current_system import current_system

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from worlds import World

    from effactor.interpreters import Simulation

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class Event(NamedTuple):
    key: str
    time: int
    number: int = 1


def services() -> Services:
    """Return those of the current system."""
    return Services(public_of(current_system("test")))


def begin(event: Event, partition: int = 0, *, concurrency: int = 1, source: str = "") -> Changes:
    """Begin to handle an event, as a consumer does."""
    system = services()

    def dead_letter(_batch: Any, _number: int, *details: Any) -> None:
        system.dead_letter(*details)

    consumer: Any = SimpleNamespace(system=system, group="sums", concurrency=concurrency, sources=1)
    consumer.topic = SimpleNamespace(
        topics=["events"], parts=[topic("events", object, partitions=9)]
    )
    member: Any = SimpleNamespace(dead_letter=dead_letter)
    batch = Batch("events", partition, 0, [], 0, 0)
    origin = origin_of(consumer, "events")
    changes = Changes(event, system.now(), (member, batch, 0), source, origin)
    changes.consumer = consumer
    changes.number = 1
    consumer.handled = 0
    return changes


def acknowledge(outputs: list[Output], *, is_stored: bool = True) -> None:
    broker: Any = services().groups.broker
    for publication, done in last_entries(outputs):
        if is_stored:
            broker.accept(*publication)
        done(is_stored)


def save(changes: Changes) -> None:
    """Acknowledge an event with what it changes."""
    changes.count()
    acknowledge(changes.outputs)


class Process:
    """The tables of one process, and an agent that counts events."""

    def __init__(self) -> None:
        self.tables = Tables("bank")
        self.sums = self.tables.table("sums", default=int)
        self.lists = self.tables.table("lists", default=list[int])
        windows = hopping(10, 5, time="time", late=5)
        self.windowed = self.tables.table("windowed", default=int, windows=windows)

    async def handle(self, event: Event, partition: int = 0) -> None:
        save(self.change(event, partition))

    def change(self, event: Event, partition: int) -> Changes:
        changes = begin(event, partition)
        self.sums[event.key] += event.number
        self.lists[event.key].append(event.number)
        self.windowed[event.key] += event.number
        return changes

    def values(self) -> Any:
        return (
            dict(self.sums),
            dict(self.lists),
            {k: self.windowed.windows(k) for k in self.windowed},
        )


def recount(history: list[list[Event]]) -> tuple[Any, set[Event]]:
    """Count all events of all partitions in a loop; return also those that were late."""
    sums: defaultdict[str, int] = defaultdict(int)
    lists: defaultdict[str, list[int]] = defaultdict(list)
    windowed: defaultdict[str, defaultdict[datetime, int]] = defaultdict(lambda: defaultdict(int))
    late: set[Event] = set()
    for events in history:
        clock = 0
        for event in events:
            clock = max(clock, event.time)
            sums[event.key] += event.number
            lists[event.key].append(event.number)
            seconds = [s for s in range(-5, 99, 5) if s <= event.time < s + 10 and clock < s + 15]
            for start in seconds:
                windowed[event.key][EPOCH + timedelta(seconds=start)] += event.number
            if not seconds:
                late.add(event)
        for key in {event.key for event in events}:
            for begin in list(windowed[key]):
                if begin + timedelta(seconds=15) <= EPOCH + timedelta(seconds=clock):
                    del windowed[key][begin]
    return (sums, lists, {key: values for key, values in windowed.items() if values}), late


def run_with(world: World, body: Callable[[ActorSystem], Awaitable[Any]], **options: Any) -> Any:
    async def main(_: ActorSystem) -> Any:
        async with ActorSystem("bank", broker=MemoryBroker(**options)) as system:
            return await body(system)

    return world.run(main)


events = st.lists(st.tuples(st.sampled_from("xy"), st.integers(0, 60)), min_size=4, max_size=15)
# The next event of a partition is handled, or fails. Or those that were handled are acknowledged.
# Or the process loses its partitions to another one, which has just started, or has its tables
# already. It learns only later that the broker has refused its last events.
happenings = st.lists(
    st.tuples(
        st.integers(0, 1),
        st.sampled_from(["handle", "handle", "handle", "fail", "acknowledge", "lose"]),
        st.integers(0, 4),
    ),
    min_size=10,
    max_size=40,
)


@in_one_of_each
@given(st.tuples(events, events), happenings, st.booleans())
def test_tables_equal_a_recount_of_all_events(
    world: World, given: tuple[list[Any], list[Any]], happenings: list[Any], encode: bool
) -> None:
    history = [
        [Event(f"{key}{part}", time, number) for number, (key, time) in enumerate(events)]
        for part, events in enumerate(given)
    ]

    async def body(system: ActorSystem) -> Any:
        processes = [Process(), Process()]
        for process in processes:
            await process.tables.restore(Services(system))
        following = [0, 0]  # the next event of each partition
        stored = [0, 0]
        waiting: list[Output] = []
        refused: list[Output] = []
        rest = [(part, "handle", 0) for part in (0, 1) for _ in range(20)]
        for part, what, number in [*happenings, *rest, (0, "acknowledge", 0)]:
            if what == "acknowledge":
                acknowledge(waiting)
                acknowledge(refused, is_stored=False)
                waiting = []
                refused = []
                stored = following.copy()
            elif what == "lose":
                acknowledge(refused, is_stored=False)
                refused = waiting
                waiting = []
                following = stored.copy()
                processes.reverse()
                if number % 2:
                    processes[0].tables.close()
                    processes[0] = Process()
                    await processes[0].tables.restore(Services(system))
            elif following[part] < len(history[part]):
                changes = processes[0].change(history[part][following[part]], part)
                if what == "fail":
                    changes.forget()
                changes.count()
                waiting += changes.outputs
                if what == "handle":
                    following[part] += 1
        restored = Process()
        await restored.tables.restore(Services(system))
        dead_letters = {dead_letter.message for dead_letter in system.dead_letters}
        return [process.values() for process in (*processes, restored)], dead_letters

    values, dead_letters = run_with(world, body, encode=encode)
    expected, late = recount(history)
    assert values == [expected] * 3
    assert dead_letters == late


def test_only_code_that_handles_an_event_changes_tables(world: World) -> None:
    async def body(system: ActorSystem) -> None:
        process = Process()
        with pytest.raises(RuntimeError, match="'sums' has no values before its app has started"):
            len(process.sums)
        await process.tables.restore(Services(system))
        with pytest.raises(RuntimeError, match="'sums': only an agent that handles an event"):
            process.sums["a"] = 1
        await process.handle(Event("a", 0))
        with pytest.raises(RuntimeError, match="only an agent that handles an event"):
            process.sums["a"] += 1  # this task may continue after its event
        assert process.sums["a"] == 1

    run_with(world, body)


def test_an_agent_with_concurrency_may_only_read_tables(world: World) -> None:
    async def body(system: ActorSystem) -> None:
        process = Process()
        await process.tables.restore(Services(system))
        await process.handle(Event("a", 0, 5))
        changes = begin(Event("a", 0), concurrency=3)
        assert process.sums["a"] == 5
        assert process.lists["a"] == [5]
        assert process.lists["b"] == []
        with pytest.raises(RuntimeError, match="'sums': an agent with concurrency=3 can only read"):
            process.sums["a"] += 1
        save(changes)
        changes = begin(Event("a", 0), concurrency=3)
        process.lists["a"].append(6)
        with pytest.raises(
            RuntimeError, match="'lists': an agent with concurrency=3 can only read"
        ):
            save(changes)

    run_with(world, body)


def test_reading_a_key_does_not_add_it_and_a_removed_one_is_gone(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        process = Process()
        broker = Services(system).groups.broker
        await process.tables.restore(Services(system))
        for event in (Event("a", 0), Event("b", 0)):
            await process.handle(event)
        changes = begin(Event("a", 0))
        assert process.sums["c"] == 0
        assert process.lists["c"] == []
        del process.sums["a"]
        assert "a" not in process.sums
        with pytest.raises(KeyError):
            del process.sums["a"]
        process.sums["a"] += 7
        del process.sums["b"]
        save(changes)
        logs = [topic(f"bank-{name}-changelog", object) for name in ("sums", "lists")]
        return dict(process.sums), [sorted(await broker.latest(log)) for log in logs]

    assert run_with(world, body) == ({"a": 7}, [["a"], ["a", "b"]])


class Bank:
    """An app with two topics and an agent that counts their events, which `stream` combines."""

    def __init__(self, stream: Callable[[Any, Any], Any]) -> None:
        self.app = App("bank")
        self.topics = [self.app.topic(name, value_type=Event) for name in "ab"]
        self.sums = self.app.Table("sums", default=int)

        @self.app.agent(self.topics[0])
        async def count(events: Any) -> None:
            async for _ in stream(events, self.topics[1].stream()):
                self.sums["all"] += 1

    async def run(self, system: ActorSystem) -> dict[Any, int]:
        """Send ten events to each topic; return what the table has then."""
        del system
        await self.app.start()
        await asyncio.sleep(1)
        for number in range(10):
            for each in self.topics:
                await each.send(value=Event("k", number))
        await asyncio.sleep(30)
        values = dict(self.sums)
        await self.app.stop()
        return values


def test_events_of_merged_streams_are_all_counted(world: World) -> None:
    assert world.run(Bank(lambda a, b: a & b).run) == {"all": 20}


def test_agents_that_change_a_key_at_once_lose_no_event(world: World) -> None:
    """The slower ones fail, and handle their events again. Two of them get the same events."""
    app = App("bank")
    topics = [app.topic(name, value_type=int) for name in "ab"]
    sums = app.Table("sums", default=int)

    async def add(stream: Any) -> None:
        async for number in stream:
            before = sums["all"]
            await asyncio.sleep(0.01)
            sums["all"] = before + number

    for number, each in enumerate((*topics, topics[0])):
        app.agent(each, name=f"agent {number}")(add)

    async def body(_: ActorSystem) -> Any:
        async with app:
            for number in (1, 10, 100):
                for each in topics:
                    await each.send(value=number)
            await asyncio.sleep(30)
            return sums["all"]

    assert world.run(body) == 333


def test_code_that_handles_joined_events_cannot_change_tables(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    """Only the last pair counts: it comes of one event, whose partner was handled before."""
    bank = Bank(lambda a, b: Both(a, b).join("time", within=1000, time="time"))
    assert world.run(bank.run) == {"all": 1}
    assert "this code handles several events together" in caplog.text


def test_two_processes_count_each_event_once_in_any_order() -> None:
    """One of them is cancelled in the midst of an event, and the other one gets it again."""

    def process(broker: MemoryBroker) -> tuple[App, Any, Any]:
        app = App("bank", broker=broker)
        events = app.topic("events", value_type=Event, partitions=2)
        sums = app.Table("sums", default=int)

        @app.agent(events, name="count")
        async def count(stream: Any) -> None:
            async for event in stream:
                await asyncio.sleep(0.01)
                sums[event.key] += event.number

        return app, events, sums

    async def scenario(_: Simulation) -> None:
        broker = MemoryBroker()
        (first, events, _) = process(broker)
        (second, _, sums) = process(broker)
        async with second:
            await first.start()
            for number in (1, 10, 100, 1000):
                for key in "ab":
                    await events.send(value=Event(key, 0, number), key=key)
            await asyncio.sleep(0.015)
            await first.stop(timeout=0)
            await asyncio.sleep(100)
            assert dict(sums) == {"a": 1111, "b": 1111}

    verdict = explore(scenario, schedules=100, max_delay=100)
    assert verdict.ok, verdict


def test_the_values_in_windows_may_change_in_place(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        tables = Tables("bank")
        table = tables.table("x", default=list[int], windows=hopping(2, 1, time="time"))
        await tables.restore(Services(system))
        for number in (1, 2):
            changes = begin(Event("a", 1))
            for values in table["a"].values():
                values.append(number)
            save(changes)
        return list(table.windows("a").values())

    assert run_with(world, body, encode=True) == [[1, 2], [1, 2]]


def test_changes_in_place_keep_no_closed_window_and_say_who_is_late(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        tables = Tables("bank")
        table = tables.table("x", default=list[int], windows=tumbling(10, time="time"))
        await tables.restore(Services(system))
        for time in (0, 10, 20, 5):
            changes = begin(Event("a", time))
            for values in table["a"].values():
                values.append(time)
            save(changes)
        changelog = topic("bank-x-windows-changelog", object)
        entries = (await Services(system).groups.broker.latest(changelog)).values()
        values = [json.loads(it.data)["value"] for it in entries if it.type_name.endswith("Entry")]
        return values, [dead_letter.message.time for dead_letter in system.dead_letters]

    assert run_with(world, body) == ([[20]], [5])


# The next tests are about bugs of Faust's tables.


def test_the_keys_of_a_table_have_no_expired_windows(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        process = Process()
        await process.tables.restore(Services(system))
        for event in (Event("old", 0), Event("new", 100)):
            await process.handle(event)
        return list(process.windowed), len(process.windowed), "old" in process.windowed

    assert run_with(world, body) == (["new"], 1, False)


def test_windows_of_the_time_of_day_expire_without_events() -> None:
    async def body(system: ActorSystem) -> Any:
        tables = Tables("bank")
        table = tables.table("minutes", default=int, windows=tumbling(60))
        await tables.restore(Services(system))
        changes = begin(Event("a", 0))
        table["a"] += 1
        save(changes)
        before = list(table)
        await asyncio.sleep(60)
        return before, list(table)

    assert Simulated(0).run(body) == (["a"], [])


def test_windows_expire_after_a_recovery(world: World) -> None:
    """Also those of keys that get no more events: neither process nor broker keeps them."""

    async def body(system: ActorSystem) -> Any:
        process = Process()
        await process.tables.restore(Services(system))
        for number in range(100):
            await process.handle(Event(f"key {number}", 0))
        restored = Process()
        await restored.tables.restore(Services(system))
        assert len(restored.windowed) == 100
        await restored.handle(Event("new", 100))
        return list(
            await Services(system).groups.broker.latest(
                topic("bank-windowed-windows-changelog", object)
            )
        )

    assert [key[-3:] for key in run_with(world, body)] == ["n 0", "new", "new"]


def test_no_window_expires_before_its_end(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        tables = Tables("bank")
        table = tables.table("minutes", default=int, windows=tumbling(60, time="time"))
        await tables.restore(Services(system))
        for event in (Event("a", 0), Event("b", 59), Event("a", 1)):
            changes = begin(event)
            table[event.key] += 1
            save(changes)
        return table.windows("a")

    assert run_with(world, body) == {EPOCH: 2}


async def test_an_event_that_was_refused_closes_no_windows(world: World) -> None:
    """As if a worker takes too long for it: it comes again, and perhaps never counts."""
    process = Process()
    await process.tables.restore(services())
    for time in (100, 0):
        changes = begin(Event("a", time))
        process.windowed["a"] += 1
        if time:
            changes.count()
            acknowledge(changes.outputs, is_stored=False)
        else:
            save(changes)
    assert list(process.windowed.windows("a").values()) == [1, 1]


def test_a_table_is_refused_if_it_makes_no_sense(world: World) -> None:
    async def body(system: ActorSystem) -> None:
        process = Process()
        define: Any = process.tables.table
        with pytest.raises(ValueError, match="'sums': the app has a table of this name"):
            define("sums")
        with pytest.raises(TypeError, match="'x': default must be a function"):
            define("x", default=0)
        with pytest.raises(TypeError, match="'x': default must be a function"):
            define("x", windows=tumbling(60))
        await process.tables.restore(Services(system))
        with pytest.raises(RuntimeError, match="'x': tables are read when the app starts"):
            define("x")
        changes = begin(Event("a", 0))
        wrong: Any = process.windowed
        with pytest.raises(TypeError, match="has a value for each window, got 5"):
            wrong["a"] = 5
        wrong = process.sums
        with pytest.raises(TypeError, match=r"a tuple or a model, got 1\.5"):
            wrong[1.5] = 5
        save(changes)

    run_with(world, body)


async def test_the_clocks_of_sources_go_back_with_events_that_were_refused(world: World) -> None:
    process = Process()
    await process.tables.restore(services())
    for source, time, is_stored in (("x", 100, False), ("y", 100, True), ("x", 0, True)):
        changes = begin(Event("a", time), source=source)
        changes.consumer.sources = 2
        process.windowed["a"] += 1
        changes.count()
        acknowledge(changes.outputs, is_stored=is_stored)
    assert len(process.windowed.windows("a")) == 4


def test_an_expired_key_stays_gone_if_its_removal_is_refused() -> None:
    async def body(system: ActorSystem) -> Any:
        tables = Tables("bank")
        table = tables.table("x", default=int, expires=10)
        await tables.restore(Services(system))
        for key, is_stored in (("a", True), ("b", True), ("c", False)):
            changes = begin(Event(key, 0))
            table[key] += 1
            changes.count()
            acknowledge(changes.outputs, is_stored=is_stored)
            await asyncio.sleep(6 if is_stored else 0)
        return dict(table)

    assert Simulated(0).run(body) == {"b": 1}
