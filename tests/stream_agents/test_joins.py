"""The join of an agent's stream with a topic: each pair counts exactly once, on every broker."""

import asyncio
import json
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from operator import methodcaller
from typing import Any, Final, TypeAlias, override

import pytest
from effort import scaled
from hypothesis import given, settings
from hypothesis import strategies as st
from kafka_servers import new_name
from waiting import until
from worlds import ONE_OF_EACH, marks_of

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.errors import MessageDropped
from effactor.programs import pure
from effactor.schedules import spaced
from effactor.stream_agents import App, Record, Serde, StreamT, tumbling
from effactor.streams._join import KeptItems
from effactor.topics import Broker, StoredDeadLetter, Subscription
from effactor.topics._codecs import TopicEnvelope

type Run = Callable[[Callable[[Shop], Awaitable[None]]], None]
Numbers: TypeAlias = tuple[int | None, int | None]  # noqa: UP040

SERVERS: Final = {"kafka": "kafka_server"}
START: Final = 1_500_000_000  # the seconds since 1970 from which the times of events count


class Order(Record):
    number: int
    customer: str | None
    at: float


class Payment(Record):
    number: int
    customer: str | None
    at: float


def pairs_as_they_are(pairs: Any) -> Any:
    return pairs


@dataclass
class Shop:
    """The workers of one app, whose agent sends the numbers of each pair to a topic.

    Attributes:
        results: What that topic has, and so what has counted.
        check: Is called with each pair, and may raise.
        steps: Makes the stream that the agent reads from that of the pairs.
    """

    new_broker: Callable[[], Broker]
    id: str = "shop"
    partitions: int = 3
    results: list[Numbers] = field(default_factory=list[Numbers])
    check: Callable[[Numbers], object] = repr
    steps: Callable[[Any], Any] = pairs_as_they_are

    def __post_init__(self) -> None:
        self.broker = self.new_broker()
        self.client = App(f"{self.id}-client", broker=self.broker)
        self.orders, self.payments, out = self.topics(self.client)

        @self.client.agent(out, name="collect")
        async def collect(stream: StreamT[Any]) -> None:
            async for order, payment in stream:
                self.results.append((order, payment))

    def topics(self, app: App) -> tuple[Any, Any, Any]:
        return (
            app.topic(f"{self.id}-orders", value_type=Order, partitions=self.partitions),
            app.topic(f"{self.id}-payments", value_type=Payment, partitions=2),
            app.topic(f"{self.id}-out"),
        )

    def app(self) -> App:
        return App(self.id, broker=self.new_broker())

    def worker(self, agent: str = "pair", max_attempts: int = 3, **options: Any) -> App:
        """Define a worker. The options are those of the join."""
        app = self.app()
        orders, payments, out = self.topics(app)
        self.counts = counts = app.Table("counts", default=int)
        options = {"within": 10, "time": "at"} | options
        pause = spaced(0.01)

        @app.agent(orders, name=agent, sink=[out], max_attempts=max_attempts, pause=pause)
        async def pair(stream: StreamT[Order]) -> AsyncIterator[Any]:
            pairs = (stream & payments.stream()).join("customer", **options)
            async for order, payment in self.steps(pairs):
                if (customer := (order or payment).customer) is not None:
                    counts[customer] += 1
                numbers = (order and order.number, payment and payment.number)
                yield list(numbers)
                self.check(numbers)

        return app

    async def order(self, number: int, customer: str | None, at: float, **record: Any) -> None:
        await self.orders.send(value=Order(number, customer, START + at), **record)

    async def pay(self, number: int, customer: str | None, at: float, **record: Any) -> None:
        await self.payments.send(value=Payment(number, customer, START + at), **record)

    async def pass_time(self, at: float) -> None:
        """Send payments that reach each partition of the join, and have no partners."""
        for customer in "abcdefghijkl":
            await self.pay(0, customer, at)

    async def expect(self, *expected: Numbers) -> None:
        """Wait for these results, and check that there are no others."""
        await until(lambda: len(self.results) >= len(expected))
        await asyncio.sleep(3 if self.id == "shop" else 0.3)  # only that has a virtual clock
        assert Counter(self.results) == Counter(expected)

    async def dead_letters(self, expected: int = 1) -> list[StoredDeadLetter]:
        """Wait for so many dead letters of the agent."""
        async with asyncio.timeout(100):
            while True:
                found = await self.broker.dead_letters(group=f"{self.id}-pair")
                if len(found) >= expected:
                    return found
                await asyncio.sleep(0.2)


async def why_it_ends(app: App) -> str:
    """Run an app until an agent ends for good, and return the reason."""
    loop = asyncio.get_running_loop()
    handler = loop.get_exception_handler()
    loop.set_exception_handler(lambda _loop, _context: None)
    async with app:
        await until(lambda: app._connected().ended)
        reason = str(app._connected().ended)
    loop.set_exception_handler(handler)
    return reason


def failing_for(*bad: Numbers) -> Callable[[Numbers], None]:
    def check(numbers: Numbers) -> None:
        if numbers in bad:
            raise ValueError("a bad pair")

    return check


def runner(request: pytest.FixtureRequest) -> Run:
    world, name = request.param
    server: Any = request.getfixturevalue(SERVERS[name]) if name in SERVERS else None

    def new_shop() -> Shop:
        if name == "kafka":
            return Shop(lambda: KafkaBroker(server.address), new_name())
        broker = MemoryBroker()
        return Shop(lambda: broker)

    def run_scenario(scenario: Callable[[Shop], Awaitable[None]]) -> None:
        async def body(_: object = None) -> None:
            shop = new_shop()
            async with shop.client:
                await scenario(shop)

        if name == "kafka":
            asyncio.run(body())
        else:
            world.run(body)

    return run_scenario


def places(*brokers: str) -> list[Any]:
    """List the brokers, and that in memory also in the simulator."""
    return [
        pytest.param(
            (world, name),
            id=f"{world.name}-{name}",
            marks=marks_of(world) if name == "memory" else pytest.mark.process,
        )
        for world in ONE_OF_EACH
        for name in brokers
        if world.name == "live" or name == "memory"
    ]


@pytest.fixture(params=places("memory", "kafka"))
def everywhere(request: pytest.FixtureRequest) -> Run:
    return runner(request)


@pytest.fixture(params=places("memory"))
def run(request: pytest.FixtureRequest) -> Run:
    return runner(request)


@pytest.fixture(params=places("memory")[:1])
def in_memory(request: pytest.FixtureRequest) -> Run:
    """For what does not depend on the broker."""
    return runner(request)


@pytest.fixture(params=places("memory")[1:])
def simulated(request: pytest.FixtureRequest) -> Run:
    """For timestamps, which follow the time of day."""
    return runner(request)


# ---------------------------------------------------------------- pairs


@pytest.mark.search
def test_a_backlog_and_a_restart_lose_no_pair_and_repeat_none(everywhere: Run) -> None:
    async def scenario(shop: Shop) -> None:
        for number in range(1, 31):
            await shop.order(number, f"c{number}", 100 * number)
            if number % 10:
                await shop.pay(number, f"c{number}", 100 * number + 5)
        paired = [(number, number) for number in range(1, 31) if number % 10]
        async with shop.worker(how="left"):
            await until(lambda: set(paired) <= set(shop.results))
        await shop.pay(30, "c30", 3010)
        await shop.pass_time(4000)
        async with shop.worker(how="left"):
            await shop.expect(*paired, (10, None), (20, None), (30, 30))
        assert await shop.counts.snapshot() == {f"c{number}": 1 for number in range(1, 31)}

    everywhere(scenario)


@dataclass(frozen=True)
class Sent:
    is_order: bool
    customer: str | None
    gap: int  # seconds after the event before
    then: str


@pytest.mark.search
@settings(max_examples=scaled(15), deadline=None)
@given(
    how=st.sampled_from(["inner", "left", "outer"]),
    within=st.sampled_from([0, 3, 10]),
    events=st.lists(
        st.builds(
            Sent,
            st.booleans(),
            st.sampled_from(["a", "a", "b", "d", None]),
            st.integers(0, 6),
            st.sampled_from(["", "", "", "", "wait", "start", "start", "stop", "kill"]),
        ),
        min_size=5,
        max_size=30,
    ),
    failures=st.sets(st.integers(0, 40)),
    world=st.sampled_from(ONE_OF_EACH),
)
def test_any_join_with_failures_backlogs_and_changing_workers_equals_a_plain_computation(
    how: str, within: int, events: list[Sent], failures: set[int], world: Any
) -> None:
    orders: list[Order] = []
    payments: list[Payment] = []
    at = 0
    for number, event in enumerate(events, 1):
        at += event.gap
        if event.is_order:
            orders.append(Order(number, event.customer, at))
        else:
            payments.append(Payment(number, event.customer, at))
    # These let the time pass, and are themselves never due.
    last = [Payment(0, customer, at + 100) for customer in "abcdefghijkl"]

    def fit(order: Order, payment: Payment) -> bool:
        is_near = abs(order.at - payment.at) <= within
        return is_near and order.customer is not None and order.customer == payment.customer

    expected: list[tuple[Any, Any]] = [(o, p) for o in orders for p in payments if fit(o, p)]
    if how != "inner":
        expected += [(o, None) for o in orders if not any(fit(o, p) for p in payments)]
    if how == "outer":
        expected += [(None, p) for p in payments if not any(fit(o, p) for o in orders)]

    async def body(_: object) -> None:
        broker = MemoryBroker()
        shop = Shop(lambda: broker)
        calls = iter(range(10**6))

        def fail_at_times(_numbers: Numbers) -> None:
            if next(calls) in failures:
                raise ConnectionError("the database is away")

        shop.check = fail_at_times
        workers: list[App] = []

        async def start() -> None:
            workers.append(shop.worker(max_attempts=100, how=how, within=within))
            await workers[-1].start()

        async with shop.client:
            both: list[Order | Payment] = [*orders, *payments]
            in_order = sorted(both, key=lambda each: each.number)
            for event, sent in zip(events, in_order, strict=True):
                send = shop.order if event.is_order else shop.pay
                await send(sent.number, sent.customer, sent.at)
                if event.then == "wait":
                    await asyncio.sleep(2.5)
                elif event.then == "start":
                    await start()
                elif event.then and workers:
                    await workers.pop(0).stop(timeout=10 if event.then == "stop" else 0)
            for payment in last:
                await shop.pay(payment.number, payment.customer, payment.at)
            await start()
            await shop.expect(*[(o and o.number, p and p.number) for o, p in expected])
            for worker in workers:
                await worker.stop()
            customers = Counter((order or payment).customer for order, payment in expected)
            del customers[None]
            assert await shop.counts.snapshot() == customers

    world.run(body)


def test_timestamps_pass_without_events(simulated: Run) -> None:
    async def scenario(shop: Shop) -> None:
        async with shop.worker(how="left", time=None) as app:
            now = app._connected().system.now().replace(microsecond=0)
            await shop.order(1, "a", 0, timestamp=now, headers={"tenant": b"\xff", "flag": None})
            await asyncio.sleep(8)
            assert not shop.results
            await shop.expect((1, None))

    simulated(scenario)


def test_an_ask_gets_the_reply_for_its_first_pair_and_a_tombstone_has_none(in_memory: Run) -> None:
    async def scenario(shop: Shop) -> None:
        app = shop.worker(how="outer")

        @app.agent(shop.topics(app)[1], name="slow")
        async def slow(stream: StreamT[Payment]) -> AsyncIterator[str]:
            async for _ in stream:
                await asyncio.sleep(1)
                yield "booked"

        async with app:
            pair = app.agents["pair"]
            with pytest.raises(MessageDropped, match="no partner so far"):
                await pair.ask(Order(1, "a", START))
            with pytest.raises(MessageDropped, match="tombstones"):
                await pair.ask(None, key="a")
            assert await slow.ask(Payment(2, "a", START)) == "booked"  # the join does not reply
            assert await pair.ask(Order(3, "a", START)) == [3, 2]
            await shop.pass_time(100)
            await shop.expect((1, 2), (3, 2))

    in_memory(scenario)


def test_a_join_does_not_reply_to_an_ask_of_faust_on_its_other_side(in_memory: Run) -> None:
    async def scenario(shop: Shop) -> None:
        async with shop.worker() as app:
            # Such an ask names no agent. This reply topic is refused, so a reply is a dead letter.
            request = TopicEnvelope(Payment(2, "a", START), "id", reply_to="elsewhere")
            system = app._connected().actor_system
            await system.publish(shop.topics(app)[1].parts[0], request)
            await shop.order(1, "a", 0)
            await shop.expect((1, 2))
            assert not system.dead_letters

    in_memory(scenario)


@pytest.mark.search
@pytest.mark.parametrize("is_left", [True, False])
def test_steps_and_group_by_may_come_before_a_join(in_memory: Run, *, is_left: bool) -> None:
    async def scenario(shop: Shop) -> None:
        app = shop.app()
        orders, payments, out = shop.topics(app)

        @app.agent(orders, name="pair", sink=[out])
        async def pair(stream: StreamT[Order]) -> AsyncIterator[list[int]]:
            own = stream.filter(lambda order: order.number != 3).group_by("number").map(vars)
            other = payments.stream().map(vars)
            both = own & other if is_left else other & own
            async for left, right in both.join("customer", within=10, time="at"):
                yield [left["number"], right["number"]][:: 1 if is_left else -1]

        for number in range(1, 200):
            await shop.order(number, "a", 100 * number)
            await shop.pay(-number, "a", 100 * number)
        async with app:
            await shop.expect(*[(number, -number) for number in range(1, 200) if number != 3])

    in_memory(scenario)


@pytest.mark.search
def test_the_values_of_a_serde_are_kept_as_their_bytes(simulated: Run) -> None:
    def serialize(names: set[str], context: Any) -> bytes:
        context.headers.append(("separator", b"\xff"))
        return b"\xff".join(name.encode() for name in names)

    def deserialize(data: bytes, context: Any) -> set[str]:
        return {name.decode() for name in data.split(dict(context.headers)["separator"])}

    async def scenario(shop: Shop) -> None:
        app = shop.app()
        teams = app.topic("teams", value_serializer=Serde(serialize, deserialize))
        seen: list[object] = []

        @app.agent(name="pair")
        async def pair(stream: StreamT[str]) -> None:
            async for found in (stream & teams.stream()).join((str, min), within=5, how="outer"):
                seen.append(found)  # noqa: PERF401 - the loop does not end

        async with app:
            await teams.send(value={"ann", "bob"})
            await teams.send(value={"cy", "di"})
            await asyncio.sleep(1)
            await pair.cast("ann")
            await asyncio.sleep(15)
        assert seen == [("ann", {"ann", "bob"}), (None, {"cy", "di"})]

    simulated(scenario)


# ---------------------------------------------------------------- failures


def test_an_event_whose_second_pair_keeps_failing_leaves_no_trace(run: Run) -> None:
    async def scenario(shop: Shop) -> None:
        shop.check = failing_for((2, 3))
        async with shop.worker(how="left"):
            await shop.order(1, "a", 0)
            await shop.order(2, "a", 1)
            await asyncio.sleep(1)
            await shop.pay(3, "a", 2)
            await asyncio.sleep(1)
            await shop.order(4, "a", 3)
            await shop.pass_time(100)
            await shop.expect((1, None), (2, None), (4, None))
        assert await shop.counts.snapshot() == {"a": 3}
        (dead_letter,) = await shop.dead_letters()
        assert "a bad pair" in dead_letter.reason

    run(scenario)


def test_an_unpaired_event_whose_code_keeps_failing_is_a_dead_letter_alone(everywhere: Run) -> None:
    async def scenario(shop: Shop) -> None:
        shop.check = failing_for((2, None))
        for number in (1, 2, 3):
            await shop.order(number, "a", number, timestamp=START, headers={"tenant": "x"})
        await shop.pass_time(100)
        async with shop.worker(how="left"):
            await shop.expect((1, None), (3, None))
            (dead_letter,) = await shop.dead_letters()
            assert dead_letter.key == "a"
            assert "failed 3 times" in dead_letter.reason
            assert dead_letter.timestamp == datetime.fromtimestamp(START, UTC)
            assert ("tenant", b"x") in dead_letter.message.headers
            assert json.loads(json.loads(dead_letter.message.data)["value"])["number"] == 2
            shop.check = repr
            assert await shop.broker.resend(dead_letter)
            await shop.expect((1, None), (2, None), (3, None))
        assert await shop.counts.snapshot() == {"a": 3}

    everywhere(scenario)


def test_the_dead_letter_of_a_window_is_reported_when_it_is_sent_again(everywhere: Run) -> None:
    async def scenario(shop: Shop) -> None:
        app = shop.app()
        orders, _, out = shop.topics(app)
        bad = {7}
        seen: list[int] = []

        async def report(key: int, _start: datetime, count: int) -> None:
            await out.send(value=[key, count])
            if key in bad:
                raise ValueError("a bad window")

        minutes = tumbling(60, time="at")
        counts = app.Table("counts", default=int, windows=minutes, on_window_close=report)

        @app.agent(orders, name="pair", max_attempts=1)
        async def count(stream: StreamT[Order]) -> None:
            async for order in stream.group_by("number"):
                seen.append(order.number)
                counts[order.number] += 1

        # The other partitions of the topic are idle, so only a tick can close the windows.
        for number, at in ((7, 0), (7, 0), (8, 0), (7, 100), (8, 100)):
            await shop.order(number, "a", at, partition=0)
        async with app:
            await shop.expect((8, 1))
            (dead_letter,) = await shop.dead_letters()
            assert dead_letter.key == 7
            assert json.loads(dead_letter.message.data)["value"] == 2
            assert "a bad window" in dead_letter.reason
            assert await shop.broker.resend(dead_letter)
            (dead_letter,) = await shop.dead_letters()  # it has failed again
            bad.clear()
            assert await shop.broker.resend(dead_letter)
            await shop.expect((8, 1), (7, 2))
        assert sorted(seen) == [7, 7, 7, 8, 8]

    everywhere(scenario)


def test_events_that_are_late_or_too_far_ahead_are_dead_letters(run: Run) -> None:
    async def scenario(shop: Shop) -> None:
        async with shop.worker(how="left"):
            await shop.pay(1, "a", 0)
            await shop.pass_time(100)
            await asyncio.sleep(5)
        # The partner of the first order is gone, whatever `late` is now.
        async with shop.worker(how="left", late=1000, ahead=60) as app:
            now = app._connected().system.now().timestamp()
            await shop.order(2, "a", 0, partition=0)
            await shop.order(3, "a", max(now, 2_300_000_000) - START + 120, partition=0)
            await shop.order(4, "a", 100, partition=0)
            await shop.expect((4, 0))
        late, ahead = await shop.dead_letters(2)
        assert "it is late" in late.reason
        assert "more than 0:01:00 after the present" in ahead.reason

    run(scenario)


# ---------------------------------------------------------------- steps after a join


def test_all_pairs_of_an_event_count_together(in_memory: Run) -> None:
    async def scenario(shop: Shop) -> None:
        shop.check = failing_for((2, 7))
        async with shop.worker():
            for number in (1, 2, 3):
                await shop.order(number, "a", 0, partition=0)
            await asyncio.sleep(0.5)
            for number in (6, 7, 8):
                await shop.pay(number, "a", 0, partition=0)
            await shop.expect(*[(order, payment) for order in (1, 2, 3) for payment in (6, 8)])
        assert await shop.counts.snapshot() == {"a": 6}

    in_memory(scenario)


REFUSED_STEPS: Final[list[tuple[str, Callable[[Any], Any]]]] = [
    ("take: batch and join must be the last step", lambda pairs: pairs.take(9, within=1)),
    ("group_by: batch and join must be", lambda pairs: pairs.group_by("customer")),
    ("&: batch and join must be", lambda pairs: pairs & pairs),
    ("traverse: the stream of an agent lacks", lambda pairs: pairs.traverse(pure, 2)),
]


@pytest.mark.parametrize(("reason", "steps"), REFUSED_STEPS)
def test_a_step_that_cannot_follow_a_join_ends_the_agent_and_loses_nothing(
    in_memory: Run, reason: str, steps: Callable[[Any], Any]
) -> None:
    async def scenario(shop: Shop) -> None:
        await shop.order(1, "a", 0)
        await shop.pay(2, "a", 0)
        shop.steps = steps
        assert reason in await why_it_ends(shop.worker())
        shop.steps = pairs_as_they_are
        async with shop.worker():
            await shop.expect((1, 2))

    in_memory(scenario)


# ---------------------------------------------------------------- what is refused


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("concurrency", "write concurrency=1"),
        ("group", "without group="),
        ("itself", "is on both sides"),
        ("windows", "has windows"),
        ("twice", "must belong to one agent"),
        ("await", "no await between them"),
    ],
)
def test_an_agent_whose_join_cannot_work_ends(in_memory: Run, fault: str, reason: str) -> None:
    async def scenario(shop: Shop) -> None:
        app = shop.app()
        orders, payments, _ = shop.topics(app)
        by_number: Any = methodcaller("group_by", "number")  # which the definition cannot see
        other = orders if fault == "itself" else payments

        async def pair(stream: StreamT[Order]) -> None:
            if fault == "await":
                stream = by_number(stream)
                await asyncio.sleep(1)
            both = stream & other.stream(group="audit" if fault == "group" else None)
            async for _ in both.join("customer", within=1):
                pass

        tables = [app.Table("w", default=int, windows=tumbling(1))] if fault == "windows" else []
        concurrency = 2 if fault == "concurrency" else 1
        app.agent(orders, name="pair", concurrency=concurrency, tables=tables)(pair)
        if fault == "twice":
            app.agent(orders, name="second")(pair)
        await shop.order(1, "a", 0)
        assert reason in await why_it_ends(app)

    in_memory(scenario)


# ---------------------------------------------------------------- new versions of the code


def plain_worker(
    shop: Shop, agent: str = "pair", right: str = "payments", model: Any = Payment, **options: Any
) -> App:
    """Define a worker without tables, whose agent's stream is the right side."""
    app = shop.app()
    orders, _, out = shop.topics(app)
    other = app.topic(f"shop-{right}", value_type=model, partitions=2)

    @app.agent(orders, name=agent, sink=[out])
    async def pair(stream: StreamT[Order]) -> AsyncIterator[list[int | None]]:
        arguments = {"within": 10, "time": "at"} | options
        both: Any = other.stream() & stream
        async for payment, order in both.join("customer", **arguments):
            yield [order and order.number, payment and payment.number]

    return app


def test_within_how_and_the_order_of_the_sides_may_change(run: Run) -> None:
    async def scenario(shop: Shop) -> None:
        await shop.order(1, "a", 0)
        await shop.pay(2, "a", 1)
        await shop.order(3, "b", 2)
        await shop.order(4, "c", 3)
        async with shop.worker():
            await shop.expect((1, 2))
        await shop.pay(5, "b", 50)
        await shop.pass_time(200)
        async with plain_worker(shop, within=60, how="outer"):
            await shop.expect((1, 2), (3, 5), (4, None))

    run(scenario)


@pytest.mark.search
def test_a_renamed_agent_or_another_topic_is_refused_before_anything_is_sent_on(run: Run) -> None:
    async def scenario(shop: Shop) -> None:
        await shop.order(1, "a", 0)
        async with plain_worker(shop, name="paid"):
            await asyncio.sleep(1)
        await shop.pay(2, "a", 0)
        reason = await why_it_ends(plain_worker(shop, "renamed", name="paid"))
        assert "join 'paid' belongs to the agent 'pair'" in reason
        group = await shop.broker.group("shop-renamed.join-paid", "shop-renamed")
        assert group is not None
        assert not any(group.ends)
        reason = await why_it_ends(plain_worker(shop, right="refunds", name="paid"))
        assert "keeps events of shop-orders and shop-payments" in reason
        async with plain_worker(shop, name="paid"):
            await shop.expect((1, 2))

    run(scenario)


def test_a_kept_event_that_cannot_be_decoded_ends_the_agent_and_stays(run: Run) -> None:
    async def scenario(shop: Shop) -> None:
        await shop.pay(1, "a", 0)
        async with plain_worker(shop):
            await asyncio.sleep(1)
        await shop.order(2, "a", 0)
        reason = await why_it_ends(plain_worker(shop, model=Sent))
        assert "run the version of the code that has stored the event" in reason
        async with plain_worker(shop):
            await shop.expect((2, 1))

    run(scenario)


@pytest.mark.parametrize("side", ["orders", "payments"])
def test_offsets_that_were_reset_are_noticed_on_each_side(in_memory: Run, side: str) -> None:
    async def scenario(shop: Shop) -> None:
        # This group keeps the events in the topic.
        shop.broker._backend.begin(Subscription(getattr(shop, side).parts[0], "archive"))
        await shop.order(1, "a", 0)
        await shop.pay(2, "a", 0)
        async with plain_worker(shop):
            await shop.expect((1, 2))
        await shop.broker.remove_group(f"shop-{side}", "shop-pair")
        assert f"were reset: the event shop-{side}/" in await why_it_ends(plain_worker(shop))
        await shop.expect((1, 2))

    in_memory(scenario)


# ---------------------------------------------------------------- costs


@pytest.mark.search
def test_the_entries_of_a_join_do_not_grow_with_its_events(in_memory: Run) -> None:
    async def scenario(shop: Shop) -> None:
        sizes: list[int] = []
        async with plain_worker(shop, how="left") as app:
            for start in range(0, 900, 60):  # without a pause in which a source would be idle
                for at in range(start, start + 60):
                    await shop.order(at, f"c{at}", at, partition=at % 3)
                    await shop.pay(at, f"c{at}" if at % 4 else "nobody", at, partition=at % 2)
                await asyncio.sleep(0.001)
                tables = app._connected().instances[0].read().tables
                assert tables is not None
                sizes.append(sum(len(store.entries) for store in tables.timed_stores()))
        assert len(shop.results) > 800
        assert max(sizes) < 600  # each of three stores removes about 100 at a time

    in_memory(scenario)


@pytest.mark.search
def test_the_search_for_partners_does_not_look_at_all_kept_events() -> None:
    comparisons = 0

    class Counted(datetime):
        @override
        def __lt__(self, other: Any) -> bool:
            nonlocal comparisons
            comparisons += 1
            return super().__lt__(other)

    def time(second: int) -> datetime:
        return Counted(2024, 1, 1, tzinfo=UTC) + timedelta(seconds=second)

    kept: KeptItems[int] = KeptItems(timedelta(seconds=1))
    for second in range(2000):
        kept.add(0, "a", time(second), second)
    comparisons = 0
    assert [each.item for each in kept.pop_before(time(1))] == [0]
    assert kept.partners(1, "a", time(1)) == [1, 2]
    kept.add(0, "a", time(2000), 2000)
    assert 0 < comparisons < 100
