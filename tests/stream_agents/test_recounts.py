"""The values of tables are those of a recount of all events, whatever fails or comes again."""

import asyncio
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Final, NamedTuple

import pytest
from effort import scaled
from hypothesis import given, settings
from hypothesis import strategies as st
from stream_agents.held_commits import HeldCommits
from worlds import World, in_one_of_each

from effactor.schedules import spaced
from effactor.stream_agents import App, Record, StreamT, hopping
from effactor.topics import Broker

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
PARTITION_OF: Final = {"a": 1, "b": 1, "d": 0, "e": 0}


class Payment(Record):
    key: str
    time: int
    number: int


class Values(NamedTuple):
    sums: dict[str, int]
    lists: dict[str, list[int]]
    windows: dict[str, dict[datetime, int]]


class Worker:
    """An app that counts payments. The first attempt at each one in *failing* fails."""

    def __init__(self, broker: Broker, failing: set[int]) -> None:
        self.app = app = App("bank", broker=broker)
        self.payments = app.topic("payments", value_type=Payment, partitions=2)
        self.sums = app.GlobalTable("sums", default=int)
        self.lists = app.GlobalTable("lists", default=list[int])
        windows = hopping(10, 5, time="time", late=5)
        self.windowed = app.GlobalTable("windowed", default=int, windows=windows)

        @app.agent(self.payments, name="count", max_attempts=100, pause=spaced(0.001))
        async def count(stream: StreamT[Payment]) -> None:
            async for payment in stream:
                self.sums[payment.key] += payment.number
                self.lists[payment.key].append(payment.number)
                self.windowed[payment.key] += payment.number
                if payment.number in failing:
                    failing.remove(payment.number)
                    raise ConnectionError

    def replicas(self) -> Values:
        windows = {key: self.windowed.windows(key) for key in self.windowed}
        return Values(dict(self.sums), dict(self.lists), windows)

    async def snapshots(self) -> Values:
        tables = (self.sums, self.lists, self.windowed)
        snapshots: list[Any] = [await table.snapshot() for table in tables]
        return Values(*snapshots)


@dataclass
class Recount:
    """The tables as a plain loop computes them, and the numbers of the payments that were late."""

    values: Values = field(default_factory=lambda: Values(defaultdict(int), defaultdict(list), {}))
    late: set[int] = field(default_factory=set[int])
    clocks: list[int] = field(default_factory=lambda: [0, 0])

    def count(self, payment: Payment) -> None:
        partition = PARTITION_OF[payment.key]
        clock = self.clocks[partition] = max(self.clocks[partition], payment.time)
        self.values.sums[payment.key] += payment.number
        self.values.lists[payment.key].append(payment.number)
        windows = self.values.windows.setdefault(payment.key, defaultdict(int))
        starts = [s for s in range(-5, 99, 5) if s <= payment.time < s + 10 and clock < s + 15]
        for start in starts:
            windows[EPOCH + timedelta(seconds=start)] += payment.number
        if not starts:
            self.late.add(payment.number)
        self._close_windows()

    def _close_windows(self) -> None:
        for key, windows in list(self.values.windows.items()):
            last_closed = EPOCH + timedelta(seconds=self.clocks[PARTITION_OF[key]] - 15)
            for start in [start for start in windows if start <= last_closed]:
                del windows[start]
            if not windows:
                del self.values.windows[key]


class Step(NamedTuple):
    """A payment, and what happens before it is sent."""

    key: str
    time: int
    happening: str


HAPPENINGS: Final = ["nothing", "fail", "hold", "hold", "deliver", "refuse", "new epoch", "restart"]
any_step = st.builds(Step, st.sampled_from("abde"), st.integers(0, 60), st.sampled_from(HAPPENINGS))


@pytest.mark.search
@in_one_of_each
@settings(max_examples=scaled(10))
@given(st.lists(any_step, min_size=10, max_size=30), st.booleans())
def test_tables_equal_a_recount_of_all_events(
    world: World, steps: list[Step], encode: bool
) -> None:
    async def body(_: object) -> None:
        commits = HeldCommits("bank-count", encode=encode)
        recount = Recount()
        failing: set[int] = set()
        worker = Worker(commits.broker, failing)
        await worker.app.start()
        for number, step in enumerate(steps):
            match step.happening:
                case "fail":
                    failing.add(number)
                case "hold":
                    commits.hold()
                case "deliver":
                    commits.deliver()
                case "refuse" | "new epoch":
                    commits.refuse(ends_epoch=step.happening == "new epoch")
                case "restart":
                    await worker.app.stop()
                    worker = Worker(commits.broker, failing)
                    await worker.app.start()
                case _:
                    pass
            payment = Payment(step.key, step.time, number)
            recount.count(payment)
            await worker.payments.send(key=payment.key, value=payment)
            await asyncio.sleep(0.01)
        commits.deliver()
        await asyncio.sleep(2)
        assert worker.replicas() == recount.values
        assert await worker.snapshots() == recount.values
        await worker.app.stop()
        dead_letters = await commits.broker.dead_letters()
        late = [worker.payments.plain._decode(each.message).number for each in dead_letters]
        assert sorted(late) == sorted(recount.late)

    world.run(body)
