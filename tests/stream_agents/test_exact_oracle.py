"""Random agents of all allowed steps, with failures, stops and crashes, are exact.

Each event has its effect on tables and topics exactly once, or is a dead letter that was itself at
fault. The oracle is a plain recount of the plan.
"""

import asyncio
import re
from bisect import insort
from collections import Counter
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

import pytest
from effort import FACTOR, scaled
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st
from kafka_node import KafkaAddress
from stream_agents.deployments import Deployment
from waiting import until

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.interpreters import Simulation, simulate
from effactor.schedules import spaced
from effactor.stream_agents import App, Record, StreamT, Table, tumbling
from effactor.topics._broker import Output

START: Final = 1_500_000_000  # the time of the first event; one follows every second
WINDOW: Final = 4  # seconds
MOST_UPSETS: Final = 3
MAX_ATTEMPTS: Final = MOST_UPSETS + 4  # each upset may cost a healthy event an attempt

WAYS_TO_FAIL: Final = ["raises", "breaks", "returns", "is caught", "in a step"]
WAYS_TO_EDIT: Final = ["in place", "and assigns", "and keeps it", "only reads"]


class Item(Record):
    """An event. If it has a *fault*, that happens once, or else for poison always."""

    number: int
    key: str
    at: int
    fault: str = ""
    is_poison: bool = False
    is_slow: bool = False
    is_counted: bool = True  # in the windows
    edit: str = "in place"  # one of `WAYS_TO_EDIT`
    is_partner: bool = False  # whether it is of the other side of the join


@dataclass
class Account:
    """It is equal to itself after each change, as a class that compares by its id is."""

    effects: list[int] = field(default_factory=list[int], compare=False)


@dataclass
class Total:
    amount: int = 0
    effects: list[int] = field(default_factory=list[int])


@dataclass
class Ledger:
    """The agent changes its nested records in place, before it may fail."""

    total: Total = field(default_factory=Total)
    by_parity: list[Total] = field(default_factory=lambda: [Total(), Total()])
    by_effect: dict[str, Total] = field(default_factory=dict[str, Total])

    def add(self, effect: int) -> None:
        own = self.by_effect.setdefault(str(effect), Total())
        for total in (self.total, self.by_parity[effect % 2], own):
            total.amount += effect
            insort(total.effects, effect)


@dataclass(frozen=True)
class Plan:
    """An agent, its events, and what happens to its workers after so many of them were sent."""

    steps: list[str]
    last: str
    size: int
    has_windows: bool
    items: list[Item]
    upsets: dict[int, str]

    def is_kept(self, item: Item) -> bool:
        return "filter" not in self.steps or bool(item.fault) or item.number % 4 != 3


@st.composite
def plans(draw: st.DrawFn) -> Plan:
    last = draw(st.sampled_from(["plain", "batch", "join"]))
    names = ["map", "filter", "events", "items", "group_by", "through"]
    steps = draw(st.lists(st.sampled_from(names), unique=True))
    items: list[Item] = []
    for number in range(draw(st.integers(4, 16))):
        item = Item(number, draw(st.sampled_from("abd")), START + number)
        item.is_partner = last == "join" and draw(st.booleans())
        if not item.is_partner:
            item.fault = draw(st.sampled_from(["", "", "", "", *WAYS_TO_FAIL]))
            if item.fault == "in a step" and "map" not in steps:
                item.fault = ""
            item.is_poison = bool(item.fault) and draw(st.booleans())
            item.is_slow = draw(st.booleans())
            item.edit = draw(st.sampled_from(WAYS_TO_EDIT))
            item.is_counted = draw(st.booleans())
        items.append(item)
    kinds = st.sampled_from(["stop", "cancel", "crash", "second worker"])
    upsets = draw(st.dictionaries(st.integers(0, len(items) - 1), kinds, max_size=MOST_UPSETS))
    has_windows = last != "join" and draw(st.booleans())
    return Plan(steps, last, draw(st.integers(2, 5)), has_windows, items, upsets)


class Effects(NamedTuple):
    """What the events have done. `Run.expected` counts the same without effactor."""

    debits: dict[str, int]
    credits: dict[str, list[int]]
    ledgers: dict[str, Ledger]
    sent: list[int]
    yielded: list[int]
    windows: list[tuple[str, float, int]]  # each key, start and count, closed or open


class Caught(Exception):
    """What the agent catches around its loop."""


def crash(app: App) -> None:
    """Let nothing more of a worker reach the broker."""

    def refuse(_where: object, _position: object, outputs: Sequence[Output] = ()) -> bool:
        for output in outputs:
            output.done(False)
        return False

    def take_nothing(**_how: object) -> None:
        pass

    consumers: Any = app._connected().system.groups.readers
    for member in [member for consumer in consumers for member in consumer._members]:
        member.acknowledge = refuse
        member.commit = refuse
        member.take = take_nothing


class Editor:
    """Changes the ledgers of one worker."""

    def __init__(self, ledgers: Table[Ledger]) -> None:
        self.ledgers = ledgers
        self.kept: list[Ledger] = []

    def edit(self, item: Item, effect: int) -> None:
        ledger = self.ledgers[item.key]
        if item.edit != "only reads":
            ledger.add(effect)
        if item.edit == "and assigns":
            self.ledgers[item.key] = ledger
        if item.edit == "and keeps it":
            self.kept.append(ledger)

    def change_kept_ledgers(self) -> None:
        """Change the objects of earlier events, which must not change the table."""
        while self.kept:
            self.kept.pop().add(-1)


class Run:
    """One run of a plan."""

    def __init__(self, plan: Plan, deployment: Deployment) -> None:
        self.plan = plan
        self.deployment = deployment
        self.failed: set[int] = set()
        self.heard: dict[str, list[Any]] = {"sent": [], "yielded": [], "closed": []}
        self.client = App(f"{deployment.id}-client", broker=deployment.connect())
        for name in self.heard:
            self.hear(name)

    def topic(self, app: App, name: str) -> Any:
        kind = object if name in self.heard else Item
        return app.topic(f"{self.deployment.id}-{name}", value_type=kind, partitions=2)

    def hear(self, name: str) -> None:
        @self.client.agent(self.topic(self.client, name), name=name)
        async def hear(stream: StreamT[Any]) -> None:
            async for value in stream:
                self.heard[name].append(value)

    # ------------------------------------------------------------ the agent

    def fails(self, item: Item, *ways: str) -> bool:
        if item.fault not in ways or (item.number in self.failed and not item.is_poison):
            return False
        self.failed.add(item.number)
        return True

    def checked(self, item: Item) -> Item:
        if self.fails(item, "in a step"):
            raise ValueError(item.number)
        return item

    def units(self, app: App, stream: StreamT[Item]) -> Any:
        plan = self.plan
        for step in plan.steps:
            if step == "map":
                stream = stream.map(self.checked)
            elif step == "filter":
                stream = stream.filter(plan.is_kept)
            elif step == "events":
                stream = stream.events().map(lambda event: event.value)
            elif step == "items":
                stream = stream.items().map(lambda pair: pair[1])
            elif step == "group_by":
                stream = stream.group_by(Item.key)
            else:
                stream = stream.through(self.topic(app, "between"))
        if plan.last == "join":
            sides = stream & self.topic(app, "partners").stream()
            return sides.join("key", within=1000, time="at", late=1000)
        return stream.batch(plan.size, within=0.1) if plan.last == "batch" else stream

    async def start_worker(self) -> App:
        app = self.deployment.app(lease=10)
        sent, yielded, closed = (self.topic(app, name) for name in self.heard)

        async def report(key: str, start: datetime, count: int) -> None:
            await closed.send(value=[key, start.timestamp(), count])

        self.debits = debits = app.Table("debits", default=int)
        self.credits = credits_ = app.Table("credits", default=Account)
        self.ledgers = ledgers = app.Table("ledgers", default=Ledger)
        tables: list[Any] = [debits, credits_, ledgers]
        if self.plan.has_windows:
            windows = tumbling(WINDOW, time=Item.at)
            tables.append(app.Table("w", default=int, windows=windows, on_window_close=report))
        self.windows = tables[3:]
        editor = Editor(ledgers)

        async def handle(stream: StreamT[Item]) -> AsyncIterator[int]:
            while True:
                with suppress(Caught):
                    async for unit in self.units(app, stream):
                        if self.plan.last != "join":  # the pairs of an event share their objects
                            editor.change_kept_ledgers()
                        ways: list[str] = []
                        for item, effect in self.effects_of(unit):
                            debits[item.key] += effect
                            editor.edit(item, effect)
                            await sent.send(value=effect)
                            for table in tables[3:] * item.is_counted:
                                table[item.key] += 1
                            await asyncio.sleep(0.05 * item.is_slow)
                            if self.fails(item, *WAYS_TO_FAIL[:-1]):
                                ways.append(item.fault)
                                continue
                            credits_[item.key].effects.append(effect)
                            yield effect
                        if "raises" in ways:
                            raise ValueError(unit)
                        if "is caught" in ways:
                            raise Caught
                        if "returns" in ways:
                            return
                        if ways:
                            break

        rules: Any = {"max_attempts": MAX_ATTEMPTS, "pause": spaced(0.01)}
        app.agent(self.topic(app, "in"), name="it", tables=tables, sink=[yielded], **rules)(handle)
        await app.start()
        return app

    def effects_of(self, unit: Any) -> list[tuple[Item, int]]:
        """List the items of a unit, each with a number that only it has."""
        if self.plan.last == "join":
            item, partner = unit
            return [(item, 100 * (partner.number + 1) + item.number + 1)]
        items: list[Item] = unit if self.plan.last == "batch" else [unit]
        return [(item, item.number + 1) for item in items]

    # ------------------------------------------------------------ the oracle

    def expected(self, dead: list[int]) -> Effects:
        plan = self.plan
        alive = [item for item in plan.items if item.number not in dead]
        own = [item for item in alive if not item.is_partner and plan.is_kept(item)]
        units: list[Any] = [own] if plan.last == "batch" else list(own)
        if plan.last == "join":
            units = [(a, b) for a in own for b in alive if b.is_partner and a.key == b.key]
        effects = [each for unit in units for each in self.effects_of(unit)]
        by_key: dict[str, list[int]] = {}
        ledgers: dict[str, Ledger] = {}
        for item, effect in effects:
            if item.edit != "only reads":
                ledgers.setdefault(item.key, Ledger()).add(effect)
            by_key.setdefault(item.key, []).append(effect)
        numbers = sorted(effect for _, effect in effects)
        counted = [item for item in own if plan.has_windows and item.is_counted]
        counts = Counter((item.key, item.at - item.at % WINDOW) for item in counted)
        return Effects(
            debits={key: sum(each) for key, each in by_key.items()},
            credits={key: sorted(each) for key, each in by_key.items()},
            ledgers=ledgers,
            sent=numbers,
            yielded=numbers,
            windows=sorted((key, start, count) for (key, start), count in counts.items()),
        )

    async def found(self) -> Effects:
        windows: list[Any] = [tuple(window) for window in self.heard["closed"]]
        for table in self.windows:
            for key, counts in (await table.snapshot()).items():
                windows += [(key, at.astimezone(UTC).timestamp(), n) for at, n in counts.items()]
        credits_ = {key: each.effects for key, each in (await self.credits.snapshot()).items()}
        if self.plan.last != "join":
            assert all(each == sorted(each) for each in credits_.values()), "a key is out of order"
        return Effects(
            debits=await self.debits.snapshot(),
            credits={key: sorted(each) for key, each in credits_.items()},
            ledgers=await self.ledgers.snapshot(),
            sent=sorted(self.heard["sent"]),
            yielded=sorted(self.heard["yielded"]),
            windows=sorted(windows),
        )

    async def dead(self) -> list[int]:
        letters = await self.client._connected().system.groups.broker.dead_letters()
        own = [repr(each.message) for each in letters if each.group == f"{self.deployment.id}-it"]
        return sorted(int(re.findall(r"number\W+(\d+)", text)[0]) for text in own)

    def is_at_fault(self, number: int) -> bool:
        """An event of a join is one unit with its pairs, so a poisoned pair is its fault, too."""
        item = self.plan.items[number]
        partners = [each for each in self.plan.items if item.is_partner and each.key == item.key]
        return item.is_poison or any(each.is_poison for each in partners)

    async def check_closed_windows(self, dead: list[int]) -> None:
        """No window is open whose end a later event of its key has passed, counted or not."""
        plan = self.plan
        alive = [item for item in plan.items if item.number not in dead and plan.is_kept(item)]
        for table in self.windows if plan.last == "plain" else ():
            for key, counts in (await table.snapshot()).items():
                latest = max(item.at for item in alive if item.key == key)
                assert latest < min(counts).timestamp() + WINDOW

    async def is_settled(self) -> bool:
        return await self.found() == self.expected(await self.dead())

    async def play(self) -> None:
        workers = [await self.start_worker()]
        for item in self.plan.items:
            topic = self.topic(self.client, "partners" if item.is_partner else "in")
            await topic.send(key=item.key, value=item)
            upset = self.plan.upsets.get(item.number)
            if upset is None:
                continue
            await asyncio.sleep(2 if self.deployment.is_kafka else 0.03 * item.number)
            if upset != "second worker":
                worker = workers.pop(0)
                if upset == "crash":
                    crash(worker)
                await worker.stop(timeout=10 if upset == "stop" else 0)
            workers.append(await self.start_worker())
        with suppress(TimeoutError):
            await until(self.is_settled, interval=1)
        await asyncio.sleep(3)  # for what must not come
        dead = await self.dead()
        assert await self.found() == self.expected(dead)
        await self.check_closed_windows(dead)
        assert len(dead) == len(set(dead))
        assert all(map(self.is_at_fault, dead))
        assert [worker._connected().ended for worker in workers] == [None] * len(workers)


async def check(plan: Plan, deployment: Deployment) -> None:
    async def scenario(_: Deployment) -> None:
        run = Run(plan, deployment)
        async with run.client:
            await run.play()

    await deployment.run(scenario)


@pytest.mark.search
@settings(max_examples=scaled(25), deadline=None)
@given(plans(), st.integers(0, 1000))
def test_random_agents_are_exact_in_the_simulator(plan: Plan, seed: int) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(Exception)
        broker = MemoryBroker(encode=True)
        await check(plan, Deployment(lambda: broker))

    run = simulate(scenario, seed=seed, max_steps=1_000_000)
    if run.error is not None:
        raise run.error


@pytest.mark.campaign
@settings(
    max_examples=min(4 * FACTOR, 20),  # each takes a quarter of a minute
    deadline=None,
    phases=[Phase.generate],
    suppress_health_check=[HealthCheck.too_slow],
)
@given(plan=plans())
def test_random_agents_are_exact_on_kafka(kafka_server: KafkaAddress, plan: Plan) -> None:
    asyncio.run(check(plan, Deployment(lambda: KafkaBroker(kafka_server.address), is_kafka=True)))
