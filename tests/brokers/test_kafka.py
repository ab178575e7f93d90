"""`KafkaBroker` on Apache Kafka: the promises of the manual, records, and bad input.

What it has in common with other brokers is in test_all_brokers.py: order within a key (promise 1),
at least once (3), dead letters (8), and leases and attempts within a process (9).
"""

import asyncio
import json
import logging
import socket
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from functools import partial, wraps
from pathlib import Path
from struct import pack
from time import monotonic, sleep, time
from traceback import format_stack
from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import Mock, patch
from uuid import uuid4

import confluent_kafka
import confluent_kafka.admin
import pytest
from kafka_node import PASSWORD, USER, KafkaAddress, KafkaNode
from kafka_servers import new_name
from replicas.copies import ADA, until_delivered
from waiting import until
from worlds import Simulated

from effactor import Actor, ActorSystem
from effactor.brokers import KafkaBroker
from effactor.cli._main import main
from effactor.errors import MessageDropped, Undecodable, Unencodable
from effactor.schedules import spaced
from effactor.stream_agents import App, StreamT
from effactor.topics import Codec, Prefix, Subscription, Topic, topic
from effactor.topics._broker import Batch, Member, Output
from effactor.topics._changelog import Changelog
from effactor_interpreters.brokers.kafka import catalog, connection, consumer_group
from effactor_interpreters.brokers.kafka.clients import poll
from effactor_interpreters.brokers.kafka.poll_and_commit import TOPIC_IN_CLIENT_ID, ConsumerSession
from effactor_interpreters.brokers.kafka.writer import RecordWriter
from effactor_interpreters.runtime.outbox.receivers import Receivers

kafka: Final[Any] = confluent_kafka
admin: Final[Any] = confluent_kafka.admin


@dataclass(frozen=True)
class Order:
    customer: str
    amount: int


class Kafka:
    """A topic's name, processes of effactor, and another program that uses confluent-kafka."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.name = new_name()
        self.stack = AsyncExitStack()
        self.config = {"bootstrap.servers": address, "log_level": 0}
        self.admin = admin.AdminClient(self.config)
        self.orders = topic(self.name, Order, key=lambda order: order.customer)

    def broker(self, **options: Any) -> KafkaBroker:
        return KafkaBroker(self.address, **options)

    async def system(self, broker: KafkaBroker | None = None, **options: Any) -> ActorSystem:
        system = ActorSystem(broker=broker or self.broker(**options))
        return await self.stack.enter_async_context(system)

    async def start(self, app: App) -> None:
        await self.stack.enter_async_context(app)

    async def ask(self, method: str, *values: Any) -> Any:
        (future,) = getattr(self.admin, method)(*values).values()
        return await asyncio.wrap_future(future)

    async def create(self, name: str, partitions: int = 1, config: Any = None) -> None:
        await self.ask("create_topics", [admin.NewTopic(name, partitions, config=config or {})])
        await until(lambda: self.partitions(name) == partitions)

    def partitions(self, name: str) -> int:
        return len(self.admin.list_topics(name, timeout=30).topics[name].partitions)

    def write(self, *values: Any, name: str = "", **options: Any) -> None:
        with kafka.Producer(self.config) as producer:
            for value in values:
                producer.produce(name or self.name, value, **options)

    def write_with_header_name(self, value: bytes, name: bytes) -> None:
        """Send a Produce request by hand: confluent-kafka writes only names in UTF-8."""

        def sized(data: bytes) -> bytes:
            return bytes([2 * len(data)]) + data  # a varint of one byte

        now, crc = int(time() * 1000), 0xFFFFFFFF
        body = pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1)
        body += sized(b"\0\0\0\1" + sized(value) + b"\2" + sized(name) + sized(b"x"))
        for byte in body:  # CRC-32C
            crc ^= byte
            for _ in range(8):
                crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
        batch = pack(">qiibI", 0, len(body) + 9, -1, 2, crc ^ 0xFFFFFFFF) + body
        request = pack(">hhihhhiih", 0, 3, 1, -1, -1, 1, 30_000, 1, len(self.name))
        request += self.name.encode() + pack(">iii", 1, 0, len(batch)) + batch
        host, port = self.address.split(":")
        with socket.create_connection((host, int(port))) as server:
            server.sendall(pack(">i", len(request)) + request)
            server.recv(1000)

    async def read(self, name: str, count: int = 0) -> list[Any]:
        """Return all committed records of a topic, when it has so many."""

        def read() -> list[Any]:
            records, ends, end = list[Any](), set[int](), monotonic() + 100
            with kafka.Consumer(self.config | options) as consumer:
                consumer.assign([kafka.TopicPartition(name, n, 0) for n in range(partitions)])
                while len(ends) < partitions or len(records) < count:
                    assert monotonic() < end
                    for record in consumer.consume(1000, 0.05):
                        ends.add(record.partition()) if record.error() else records.append(record)
            return records

        options = {"group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True}
        options |= {"isolation.level": "read_committed", "fetch.wait.max.ms": 50}
        await until(lambda: self.partitions(name))
        partitions = self.partitions(name)
        return await asyncio.to_thread(read)


@pytest.fixture
def at(kafka_server: KafkaAddress) -> Iterator[Kafka]:
    here = Kafka(kafka_server.address)
    with here.admin:
        yield here


def live(test: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Run a test by the real clock, end its systems, and check that no thread of theirs is left."""

    @wraps(test)
    def run(at: Kafka, **fixtures: Any) -> None:
        async def body() -> None:
            async with asyncio.timeout(200), at.stack:
                await test(at, **fixtures)
            await until_our_threads_end()

        asyncio.run(body())

    return run


def our_threads() -> list[str]:
    """Return the stack of each."""
    ours = {it.ident for it in threading.enumerate() if "Kafka" in it.name}
    frames = sys._current_frames()
    return ["".join(format_stack(frame)) for ident, frame in frames.items() if ident in ours]


async def until_our_threads_end() -> None:
    try:
        await until(lambda: not our_threads())
    except TimeoutError as error:
        error.add_note("\n".join(our_threads()))
        raise


def order(customer: str, amount: int = 1) -> bytes:
    return json.dumps({"customer": customer, "amount": amount}).encode()


async def take(messages: Any, count: int) -> list[Any]:
    loop = aiter(messages)
    return [await anext(loop) for _ in range(count)]


async def taken(member: Member) -> Batch:
    while (batch := member.take()) is None:  # noqa: ASYNC110
        await asyncio.sleep(0.02)
    return batch


def lines(caplog: pytest.LogCaptureFixture) -> list[str]:
    """Return what a user sees of the broker's log."""
    ours = [it for it in caplog.records if it.name == "effactor.kafka"]
    return [it.getMessage() for it in ours if it.levelno >= logging.WARNING]


# ------------------------------------------------------------ promises


@live
async def test_publish_returns_when_kafka_has_the_record_where_java_would_put_it(at: Kafka) -> None:
    broker, orders = at.broker(), topic(at.name, Order, partitions=7)
    system = await at.system(broker)
    # The hashes that Apache Kafka's own tests expect of murmur2.
    hashes = {"21": -973932308, "foobar": -790332482, "abc": 479470107}
    for key in hashes:
        await system.publish(orders, Order("a", 1), key=key)
    await system.publish(orders, Order("a", 1), key=21)
    await broker._backend.publish(orders, Order("a", 1), "chosen", None, 6)
    partitions = {(key.encode(), (hashed & 0x7FFFFFFF) % 7) for key, hashed in hashes.items()}
    records = await at.read(at.name)
    assert {(it.key(), it.partition()) for it in records} == partitions | {(b"chosen", 6)}
    assert [json.loads(it.value()) for it in records] == [{"customer": "a", "amount": 1}] * 5
    plain = (("effactor-type", f"{__name__}:Order".encode()),)
    headers = Counter(tuple(it.headers()) for it in records)
    assert headers == {plain: 4, (("effactor-key", b"int"), *plain): 1}
    with pytest.raises(ValueError, match="has partitions 0 to 6, got 7"):
        await broker._backend.publish(orders, Order("a", 1), None, None, 7)


async def test_a_process_that_has_never_used_a_topic_publishes_what_an_outbox_has_for_it(
    at: Kafka, tmp_path: Path
) -> None:
    async def publish(_diary: object) -> None:
        await first.publish(topic(at.name, Order, partitions=3), Order("a", 1), key=21)

    store = tmp_path / "shop.db"
    with patch.object(Receivers, "send", side_effect=ConnectionError):
        async with ActorSystem(store=store, broker=at.broker()) as first:
            await first.ask(ADA, publish)
    async with ActorSystem(store=store, broker=at.broker()) as second:
        await until_delivered(second)
    [record] = await at.read(at.name)
    assert at.partitions(at.name) == 3
    assert (record.key(), json.loads(record.value())) == (b"21", {"customer": "a", "amount": 1})
    assert ("effactor-type", f"{__name__}:Order".encode()) in record.headers()


def counting(
    at: Kafka, broker: KafkaBroker, seen: list[int], seconds: float = 0
) -> tuple[App, Any]:
    """Return an app that adds orders to a table, and sends each new total to a topic."""
    app = App(at.name, broker=broker)
    totals = app.Table("totals", default=int)
    out = app.topic(f"{at.name}-out", value_type=int)

    @app.agent(app.topic(at.name, value_type=Order), name="add")
    async def _(orders: StreamT[Order]) -> None:
        async for each in orders:
            seen.append(each.amount)
            totals[each.customer] += 1
            await out.send(value=totals[each.customer])
            await asyncio.sleep(seconds)

    return app, totals


@pytest.mark.parametrize("how", ["aborted", "unanswered", "stuck"])
@live
async def test_tables_outputs_and_offsets_count_once_although_a_commit_fails(
    at: Kafka, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, how: str
) -> None:
    failures, make = [kafka.KafkaException(kafka.KafkaError(-185))], RecordWriter.producer
    is_stored, ended = how == "unanswered", threading.Event()
    at.stack.callback(ended.set)

    class Failing:
        def __init__(self, writer: RecordWriter, **fixed: Any) -> None:
            self.real = make(writer, **fixed)

        def __getattr__(self, name: str) -> Any:
            return getattr(self.real, name)

        def send_offsets_to_transaction(self, *values: Any) -> None:
            if how == "stuck" and failures:  # as librdkafka does, for a coordinator that is gone
                failures.pop()
                ended.wait()
            else:
                self.real.send_offsets_to_transaction(*values)

        def commit_transaction(self, timeout: float) -> None:
            if is_stored or not failures:
                self.real.commit_transaction(timeout)
            if failures:
                raise failures.pop()

    def producer(writer: RecordWriter, **fixed: Any) -> Any:
        return Failing(writer, **fixed) if fixed else make(writer)

    monkeypatch.setattr(RecordWriter, "producer", producer)
    await at.create(at.name)
    at.write(*[order("a")] * 3, key="a")
    broker, seen = at.broker(session_timeout=5), list[int]()
    app, totals = counting(at, broker, seen)
    await at.start(app)
    await until(lambda: not failures)
    at.write(*[order("a")] * 2, key="a")
    assert [it.value() for it in await at.read(f"{at.name}-out", 5)] == [
        b"%d" % n for n in range(1, 6)
    ]
    assert await totals.snapshot() == {"a": 5}
    assert (len(seen) > 5) is not is_stored
    assert "resumes from its last commit" in lines(caplog)[0]
    await app.stop()
    await at.start(counting(at, broker, seen)[0])  # the broker is used again
    at.write(order("a"), key="a")
    assert (await at.read(f"{at.name}-out", 6))[-1].value() == b"6"


@pytest.mark.parametrize("handled", [1, 0], ids=["with a new offset", "with the same offset"])
@live
async def test_kafka_refuses_the_transaction_of_a_member_that_was_away(
    at: Kafka, monkeypatch: pytest.MonkeyPatch, handled: int
) -> None:
    with kafka.Consumer(at.config | {"group.id": at.name}) as outsider:
        no_generation = outsider.consumer_group_metadata()

    session: Any = ConsumerSession
    transact, is_back, is_away = session._transact, threading.Event(), threading.Event()

    def late(self: Any, *arguments: Any) -> Any:
        if not is_away.is_set():
            is_away.set()
            is_back.wait(100)
            # As when its session has ended. Kafka does not check this generation.
            self._consumer = Mock(wraps=self._consumer)
            self._consumer.consumer_group_metadata.return_value = no_generation
        return transact(self, *arguments)

    monkeypatch.setattr(session, "_transact", late)
    at.stack.callback(is_back.set)
    await at.create(at.name)
    at.write(order("a"))
    config = {"max.poll.interval.ms": 2000, "session.timeout.ms": 2000}
    bills, results = topic(f"{at.name}-bills", str), dict[str, bool]()
    for who, broker in (("away", at.broker(config=config)), ("next", at.broker())):
        await at.system(broker)
        member = broker._backend.join(Subscription(at.orders, at.name), lambda: None)
        done = partial(results.__setitem__, who)
        output = Output(broker._backend.prepare(bills, who, None), done)
        member.acknowledge(await taken(member), handled, [output])
        await until(is_away.is_set)
    await until(lambda: results)
    is_back.set()
    await until(lambda: len(results) == 2)
    assert results == {"next": True, "away": False}
    assert [it.value() for it in await at.read(bills.name)] == [b"next"]


@pytest.mark.parametrize("was_away", [False, True])
@live
async def test_a_consumer_is_closed_only_after_its_last_rebalance(
    at: Kafka, monkeypatch: pytest.MonkeyPatch, was_away: bool
) -> None:
    """Otherwise librdkafka may block the whole process, in a race that cannot be forced."""
    session: Any = ConsumerSession
    consume = session._consume
    held_at_close: list[int] = []

    def consume_and_watch(self: Any) -> None:
        consumer = self._consumer

        def close() -> None:
            held_at_close.append(len(consumer.assignment()))
            consumer.close()

        self._consumer = Mock(wraps=consumer, close=close)
        consume(self)
        while was_away and consumer.memberid():  # until it has exceeded its poll interval
            sleep(0.05)

    monkeypatch.setattr(session, "_consume", consume_and_watch)
    await at.create(at.name)
    at.write(order("a"))
    broker = at.broker(config={"max.poll.interval.ms": 2000, "session.timeout.ms": 2000})
    await at.system(broker)
    member = broker._backend.join(Subscription(at.orders, at.name), lambda: None)
    await taken(member)
    member.leave()
    await until(lambda: held_at_close)
    assert held_at_close == [0]


@live
async def test_a_worker_that_joins_or_leaves_causes_no_duplicates(at: Kafka) -> None:
    await at.create(at.name, 2)
    for partition, customer in enumerate("ad"):  # where murmur2 puts them
        orders = [order(customer, 2 * n + partition) for n in range(2000)]
        at.write(*orders, key=customer, partition=partition)
    seen: list[list[int]] = [[], []]
    (first, _), (second, totals) = (
        counting(at, at.broker(), its, seconds)
        for its, seconds in zip(seen, (0.05, 0), strict=True)
    )
    await at.start(first)
    await until(lambda: seen[0])
    await at.start(second)
    await until(lambda: seen[1])
    await first.stop()
    await at.read(f"{at.name}-out", 4000)
    assert await totals.snapshot() == {"a": 2000, "d": 2000}
    assert sorted(seen[0] + seen[1]) == list(range(4000))


@live
async def test_a_worker_gets_the_same_partitions_of_equal_topics(at: Kafka) -> None:
    names = [f"{at.name}-{number}" for number in range(4)]
    for name in names:
        await at.create(name, 2)
    for app in [App(at.name, broker=at.broker()) for _ in range(2)]:

        @app.agent(app.topic(*names), name="reads")
        async def _(events: StreamT[Any]) -> None:
            async for _ in events:
                pass

        await at.start(app)
    held: list[tuple[str, list[Any]]] = []  # of each consumer: a worker has one for each topic
    while [len(partitions) for _, partitions in held] != [1] * 8:
        await asyncio.sleep(0.05)
        with suppress(kafka.KafkaException):  # nobody has joined yet
            group = await at.ask("describe_consumer_groups", [f"{at.name}-reads"])
            held = [
                (it.client_id.partition(TOPIC_IN_CLIENT_ID)[0], it.assignment.topic_partitions)
                for it in group.members
            ]
    assert len({(worker, assigned.partition) for worker, (assigned,) in held}) == 2


@live
async def test_group_by_has_as_many_partitions_as_the_existing_topic(at: Kafka) -> None:
    await at.create(at.name, 3)
    app = App(at.name, broker=at.broker())

    @app.agent(app.topic(at.name, value_type=Order), name="add")
    async def _(orders: StreamT[Order]) -> None:
        async for _ in orders.group_by("customer"):
            pass

    await at.start(app)
    await until(lambda: at.partitions(f"{at.name}-add.by-customer"))
    assert at.partitions(f"{at.name}-add.by-customer") == 3


@live
async def test_a_changelog_of_another_program_is_refused(at: Kafka) -> None:
    await at.create(f"{at.name}-totals-changelog", config={"cleanup.policy": "compact"})
    at.write(b"5", name=f"{at.name}-totals-changelog", key=b'"a"')
    with pytest.raises(Undecodable, match=r"table 'totals': another program.*a new name"):
        await counting(at, at.broker(), [])[0].start()


@live
async def test_a_new_group_begins_at_the_oldest_record_and_is_a_group_of_kafka(at: Kafka) -> None:
    system = await at.system()
    await system.publish(at.orders, Order("a", 1))
    loop = aiter(system.messages(Subscription(at.orders, at.name)))  # a member while it is kept
    assert await anext(loop) == Order("a", 1)
    assert len((await at.ask("describe_consumer_groups", [at.name])).members) == 1


@live
async def test_a_missing_topic_is_created_and_an_existing_one_keeps_its_partitions(
    at: Kafka,
) -> None:
    system, new = await at.system(), topic(f"{at.name}-new", int, partitions=2, compact=True)
    await at.create(at.name, 3)
    at.write(order("a"), partition=2)
    await system.publish(new, 1, key="a")
    assert await take(system.messages(Subscription(at.orders, at.name)), 1) == [Order("a", 1)]
    assert (at.partitions(at.name), at.partitions(new.name)) == (3, 2)
    config = await at.ask("describe_configs", [admin.ConfigResource("topic", new.name)])
    assert config["cleanup.policy"].value == "compact"


@live
async def test_an_undecodable_record_goes_to_the_dead_letters_as_it_was(
    at: Kafka, caplog: pytest.LogCaptureFixture
) -> None:
    await at.create(at.name)
    for _ in range(20):  # Python calls methods otherwise in code that is hot
        poll(Mock(consume=Mock(return_value=[kafka.Message(at.name)] * 1000)))
    odd = [("effactor-key", "int"), ("effactor-type", b"\xff"), ("Faust-Ag-ReplyTo", None)]
    odd += [("hop", b"1"), ("hop", b"2")]
    large = b"x" * 1_500_000  # which its topic takes only compressed
    at.config |= {"message.max.bytes": 2**21, "compression.type": "gzip"}
    at.write(b"{", None, large, key=b"\xff", headers=odd)
    at.write_with_header_name(order("after"), b"caf\xe9")
    system = await at.system(broker := at.broker())
    assert await take(system.messages(Subscription(at.orders, at.name)), 1) == [Order("after", 1)]
    dead_letters = await at.read(f"{at.name}.dead-letters", 3)
    assert [it.value() for it in dead_letters] == [b"{", b"null", large]
    headers = dict(dead_letters[0].headers())
    assert headers["effactor-dead-letter-id"] == f"{at.name}/0/0".encode()
    assert (headers["effactor-dead-letter-key"], headers["effactor-type"]) == (b"\xff", b"\xff")
    assert lines(caplog)[0].startswith(f"{at.name}/0/3 is read without its headers")
    assert await broker.resend((await broker.dead_letters(at.name))[-1])
    again = (await at.read(at.name, 5))[-1]
    assert (again.value(), again.headers()[3:5]) == (large, odd[3:])


@live
async def test_a_dead_letter_that_is_too_large_names_the_position_of_its_record(at: Kafka) -> None:
    await at.create(at.name)
    config = {"max.message.bytes": "5000", "cleanup.policy": "compact"}
    await at.create(f"{at.name}.dead-letters", config=config)
    at.write(b"x" * 5000, order("after"))
    system = await at.system(broker := at.broker(creates=False))

    async def read() -> None:
        async for _ in system.messages(Subscription(at.orders, at.name)):
            pass

    reading = asyncio.create_task(read())
    await at.read(f"{at.name}.dead-letters", 1)
    (dead_letter,) = await broker.dead_letters(at.name)
    assert dead_letter.reason.startswith(f"the record is only at {at.name}/0/0")
    with pytest.raises(LookupError, match="only names its position"):
        await broker.resend(dead_letter)
    await system.shutdown()
    await reading


@pytest.mark.parametrize("grouped", [False, True])
@live
async def test_a_topic_is_read_when_it_has_grown_or_was_recreated(
    at: Kafka, grouped: bool, caplog: pytest.LogCaptureFixture
) -> None:
    seen, numbers = set[int](), topic(at.name, int)

    class Clerk(Actor[int]):
        def subscriptions(self) -> list[Subscription[Any]]:
            return [Subscription(numbers, at.name if grouped else None)]

        def on_receive(self, message: int) -> None:
            seen.add(message)

    await (await at.system(broker := at.broker(session_timeout=3))).spawn(Clerk)
    for number in range(3):
        await broker._backend.publish(numbers, number, None, None)
    await until(lambda: len(seen) == 3)
    await at.ask("create_partitions", [admin.NewPartitions(at.name, 2)])
    await until(lambda: at.partitions(at.name) == 2)
    await broker._backend.publish(numbers, 3, None, None, 1)
    await until(lambda: 3 in seen)
    # The event loop stands still, so that the broker never sees the topic missing.
    at.admin.delete_topics([at.name])[at.name].result()
    while at.admin.create_topics([admin.NewTopic(at.name, 2)])[at.name].exception():
        pass
    at.write(*(b"%d" % number for number in range(4, 10)), partition=0)
    await until(lambda: seen == set(range(10)))
    assert any("was deleted with its records" in line for line in lines(caplog))


@live
async def test_a_slow_handler_keeps_its_partition_from_other_processes(at: Kafka) -> None:
    members: list[Member] = []
    for broker in (at.broker(session_timeout=3), at.broker(session_timeout=3)):
        await at.system(broker)
        members.append(
            broker._backend.join(Subscription(at.orders, at.name, lease=0.1), lambda: None)
        )
    while True:
        group = await at.ask("describe_consumer_groups", [at.name])
        if (group.state.name, len(group.members)) == ("STABLE", 2):
            break
        await asyncio.sleep(0.05)
    at.write(order("a"))
    while not (holders := [(it, batch) for it in members if (batch := it.take())]):  # noqa: ASYNC110
        await asyncio.sleep(0.02)
    ((slow, first),) = holders
    members.remove(slow)
    await asyncio.sleep(4)  # longer than a lease, and than a session
    assert members[0].take() is None
    assert (await taken(slow)).lease == first.lease + 1


# ------------------------------------------------------------ records


@pytest.mark.parametrize(
    ("kind", "value", "data"),
    [
        (Order, Order("ä", 1), '{"customer":"ä","amount":1}'.encode()),
        ("json", {"a": [1]}, b'{"a":[1]}'),
        ("text", 'a "b"', b'a "b"'),
        ("raw", b"\xffReqRepRe", b"\xffReqRepRe"),
    ],
)
@live
async def test_values_are_what_other_programs_write_and_read(
    at: Kafka, kind: Any, value: Any, data: bytes
) -> None:
    await at.create(at.name)
    at.write(data)
    app, seen = App(at.name, broker=at.broker()), list[Any]()

    @app.agent(
        app.topic(at.name, value_type=kind), sink=[app.topic(f"{at.name}-2", value_type=kind)]
    )
    async def _(values: StreamT[Any]) -> Any:
        async for each in values:
            seen.append(each)
            yield each

    await at.start(app)
    assert ([it.value() for it in await at.read(f"{at.name}-2", 1)], seen) == ([data], [value])


@pytest.mark.parametrize("grouped", [False, True])
@live
async def test_a_handler_sees_the_key_and_the_headers_of_a_record(at: Kafka, grouped: bool) -> None:
    seen: list[Any] = []

    class Clerk(Actor[Order]):
        def subscriptions(self) -> list[Subscription[Any]]:
            return [Subscription(at.orders, at.name if grouped else None)]

        def on_receive(self, message: Order) -> None:
            seen.append(self.context.message.headers)

    await (await at.system(broker := at.broker())).spawn(Clerk)
    await broker.start()  # waits until the subscription has begun
    at.write(order("a"), key="ä", headers={"trace": b"7"})
    await until(lambda: seen)
    assert (seen[0]["key"], seen[0]["trace"]) == ("ä", b"7")


@live
async def test_none_is_a_tombstone_in_a_compact_topic(at: Kafka) -> None:
    stock: Any = topic(at.name, int | None, compact=True)
    system = await at.system(broker := at.broker())
    for key, value in (("a", 1), ("b", 2), ("c", 3), ("a", None)):
        await system.publish(stock, value, key=key)
    assert [it.value() for it in await at.read(at.name)] == [b"1", b"2", b"3", None]
    at.write(None, key="b")
    assert list(await broker._backend.latest(stock)) == ["c"]


@live
async def test_an_actor_does_not_receive_what_it_publishes(at: Kafka) -> None:
    system, seen = await at.system(), list[tuple[str, int]]()

    class Echo(Actor[Order]):
        def subscriptions(self) -> list[Subscription[Any]]:
            return [Subscription(at.orders)]

        async def on_receive(self, message: Order) -> None:
            seen.append((self.context.self_ref.name, message.amount))
            if message.amount == 1:
                await system.publish(at.orders, Order("a", 2))
                await self.context.self_ref.tell(Order("a", 0))

    await system.spawn(Echo, "other")
    await (await system.spawn(Echo, "sender")).tell(Order("a", 1))
    await until(lambda: ("sender", 0) in seen)
    await system.publish(at.orders, Order("a", 3))
    await until(lambda: {("sender", 3), ("other", 3)} <= set(seen))
    assert [name for name, amount in seen if amount == 2] == ["other"]


@live
async def test_an_ask_has_fausts_form_and_its_topic_for_replies_is_deleted(at: Kafka) -> None:
    back = f"{at.name}-back"
    app = App(at.name, broker=at.broker(), reply_topics=[back])

    @app.agent(app.topic(at.name, value_type=Order))
    async def inverts(orders: StreamT[Order]) -> Any:
        async for each in orders:
            yield 1 / each.amount

    def replies() -> list[str]:
        return [it for it in at.admin.list_topics(timeout=30).topics if f"{at.name}-replies" in it]

    await at.start(app)
    await inverts.cast(Order("a", 1))
    assert not replies()
    assert await inverts.ask(Order("a", 2)) == 0.5
    with pytest.raises(Exception, match="division by zero"):
        await inverts.ask(Order("a", 0))
    ask = (await at.read(at.name))[1]
    assert json.loads(ask.value()) == {"customer": "a", "amount": 2}
    assert [dict(ask.headers())["Faust-Ag-ReplyTo"].decode()] == replies()

    not_created = {f"{at.name}-refused", f"f-reply-{uuid4()}"}
    for name in not_created:
        at.write(order("a", 1), headers={"Faust-Ag-ReplyTo": name, "Faust-Ag-CorrelationId": "0"})
    at.write(order("a", 4), headers={"Faust-Ag-ReplyTo": back, "Faust-Ag-CorrelationId": "1"})
    request = {"value": json.loads(order("a", 8)), "reply_to": back, "correlation_id": "2"}
    at.write(json.dumps(request | {"__faust": {"ns": "@ReqRepRequest"}}))
    got = [json.loads(it.value()) for it in await at.read(back, 2)]
    assert [(it["correlation_id"], it["value"]) for it in got] == [("1", 0.25), ("2", 0.125)]
    assert got[0]["__faust"] == {"ns": "@ReqRepResponse"}
    assert not not_created & set(at.admin.list_topics(timeout=30).topics)
    await app.stop()
    await until(lambda: not replies())


# ------------------------------------------------------------ creation of topics


async def delete(at: Kafka, broker: KafkaBroker, name: str) -> None:
    """Delete a topic, and wait until a broker has noticed."""
    await at.ask("delete_topics", [name])
    await until(lambda: name not in broker._backend._connection.topics.known)


@live
async def test_a_deleted_topic_is_created_again_for_a_write_and_not_for_reading(
    at: Kafka, caplog: pytest.LogCaptureFixture
) -> None:
    source, sink = at.name, f"{at.name}-out"
    await at.create(source, 3)
    await at.create(sink, 2)
    broker = at.broker(session_timeout=3)
    app = App(at.name, broker=broker)

    @app.agent(app.topic(source), sink=[app.topic(sink)])
    async def _(values: StreamT[Any]) -> Any:
        async for value in values:
            yield value

    await at.start(app)
    at.write(b"1")
    await at.read(sink, 1)
    await delete(at, broker, sink)
    await delete(at, broker, source)
    await until(lambda: any(f"'{source}' was deleted; create it" in it for it in lines(caplog)))
    assert at.partitions(source) == 0
    await at.create(source, 4)
    at.write(b"2")
    assert [record.value() for record in await at.read(sink, 1)] == [b"2"]
    assert at.partitions(sink) == 2


@live
async def test_a_write_creates_neither_a_deleted_changelog_nor_the_reply_topic_of_another(
    at: Kafka,
) -> None:
    broker = at.broker(session_timeout=1)
    await at.system(broker)
    await broker._backend.open_changelog(Changelog(at.name, 1, source="orders"))
    await delete(at, broker, at.name)
    changelog: Topic[int] = Topic(at.name, int, None, 1, Codec(), compact=True, source="orders")
    for missing in (changelog, topic(f"{at.name}-replies-{32 * '0'}", int)):
        with pytest.raises(LookupError, match=missing.name):
            await broker._backend.publish(missing, 1, "key", None)


@live
async def test_a_repartition_topic_has_no_retention_and_loses_only_what_is_committed(
    at: Kafka, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection, "_PURGE_INTERVAL", 0.05)
    await at.create(at.name)
    broker = at.broker(topic_config={"max.message.bytes": 5000})
    app = App(at.name, broker=broker)
    seen: list[int] = []
    may_continue = asyncio.Event()

    @app.agent(app.topic(at.name, value_type=int), name="add")
    async def _(numbers: StreamT[int]) -> None:
        async for number in numbers.group_by(str, name="text"):
            seen.append(number)
            if number == 2:
                await may_continue.wait()

    await at.start(app)
    at.stack.callback(may_continue.set)
    name = f"{at.name}-add.by-text"
    admin = broker._backend._connection.admin
    at.write(b"1")
    await until(lambda: seen == [1])
    while await admin.offsets(name, "earliest") == {0: 0}:  # noqa: ASYNC110 - it has no event
        await asyncio.sleep(0.05)
    at.write(b"2")
    await until(lambda: seen == [1, 2])
    for group in list(broker._backend._connection._groups.values()):
        if group.topic.name == name:
            await group.delete_committed_records()
    assert (await admin.offsets(name, "earliest"))[0] <= 2  # the first record has a marker at 1
    assert await admin.offsets(at.name, "earliest") == {0: 0}
    config = await admin.config(name)
    assert config["retention.ms"] == "-1"
    assert config["max.message.bytes"] == "5000"


# ------------------------------------------------------------ operations


def topics_command(at: Kafka, *arguments: str) -> list[str]:
    return ["topics", *arguments, "--broker", f"kafka://{at.address}"]


@live
async def test_the_command_line_shows_lag_groups_and_dead_letters(
    at: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    async def run(*arguments: str) -> list[list[str]]:
        assert await asyncio.to_thread(main, topics_command(at, *arguments)) == 0
        return [line.split() for line in capsys.readouterr().out.splitlines()]

    await at.create(at.name)
    with kafka.Producer(at.config | {"transactional.id": at.name}) as producer:
        producer.init_transactions(30)
        for value in (b"odd", order("a")):
            producer.begin_transaction()
            producer.produce(at.name, value)
            producer.commit_transaction(30)
    system = await at.system(broker := at.broker())
    loop = aiter(system.messages(Subscription(at.orders, "billing-" + at.name)))
    await anext(loop)
    waiting = asyncio.ensure_future(anext(loop, None))
    row = [at.name, "billing-" + at.name]

    async def has_caught_up() -> bool:
        group = await broker.group(*row)  # `groups` would describe those of all other tests, too
        return group is not None and group.behind == (0,)

    await until(has_caught_up)  # although a commit marker follows the last record
    # In a process of its own, which no thread of Kafka's client may keep from ending.
    command = sys.executable, "-m", "effactor", *topics_command(at, "lag", at.name)
    said = await asyncio.to_thread(subprocess.check_output, command, text=True)
    assert [line.split() for line in said.splitlines()][1:] == [[*row, "0", "0", "1"]]
    await system.shutdown()
    await waiting
    (dead_letter,) = await run("dead-letters", "resend", at.name)
    assert (dead_letter[1:3], dead_letter[-1]) == ([f"{at.name}/0/0", row[1]], "odd")
    assert (await run("groups", at.name))[1][:4] == [*row, "0", "1"]


@live
async def test_the_command_line_drops_one_dead_letter_and_removes_a_group(
    at: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    async def run(*arguments: str) -> subprocess.CompletedProcess[str]:
        status = await asyncio.to_thread(main, topics_command(at, *arguments))
        return subprocess.CompletedProcess(arguments, status, *capsys.readouterr())

    group = "billing-" + at.name
    await at.create(at.name)
    at.write(b"odd", b"odder", order("a"))
    system = await at.system()
    await anext(aiter(system.messages(Subscription(at.orders, group))))
    await system.shutdown()
    await at.system(tool := at.broker())

    dropped = await run("dead-letters", "drop", f"{at.name}/0/0", "--json")
    assert [row["message"] for row in json.loads(dropped.stdout)] == ["odd"]
    assert [left.id for left in await tool.dead_letters(at.name)] == [f"{at.name}/0/1"]
    assert len(await at.read(at.name)) == 3  # it was not sent again

    removed = await run("remove-group", at.name, group)
    assert removed.stdout == f"removed the group {group} of {at.name}\n"
    again = await run("remove-group", at.name, group)
    assert again.returncode == 2
    assert "has no group" in again.stderr


@live
async def test_two_apps_share_a_broker_and_see_the_same_table(at: Kafka) -> None:
    broker = at.broker()
    worker, totals = counting(at, broker, [])
    reader, copy = counting(at, broker, [])
    await at.create(at.name)
    await at.start(reader)
    await at.start(worker)
    at.write(*[order("a")] * 3, key="a")
    await at.read(f"{at.name}-out", 3)
    assert await copy.snapshot() == {"a": 3}
    await reader.stop()
    at.write(order("a"), key="a")
    await at.read(f"{at.name}-out", 4)
    assert await totals.snapshot() == {"a": 4}


@pytest.mark.parametrize(("records", "size"), [(40_000, 1), (120, 500_000)])
@live
async def test_a_stuck_partition_is_paused_and_the_other_continues(
    at: Kafka, monkeypatch: pytest.MonkeyPatch, records: int, size: int
) -> None:
    monkeypatch.setattr(consumer_group, "_MAX_BYTES", 2**21)
    await at.create(at.name, 2)
    at.write(*[b"x" * size] * records, partition=0)
    await at.system(broker := at.broker())
    member: Any = broker._backend.join(Subscription(topic(at.name, bytes), at.name), lambda: None)
    first = await taken(member)
    for _ in range(5):
        at.write(b"other", partition=1)
        member.acknowledge(await taken(member), 1)
        await asyncio.sleep(0.2)
    assert len(member._group.partitions[0].records) < records / 2
    offsets = list(first.ids)
    member.acknowledge(first, len(first.ids))
    while len(offsets) < records:
        offsets += (batch := await taken(member)).ids
        member.acknowledge(batch, len(batch.ids))
    assert offsets == list(range(records))


@live
async def test_publish_waits_in_order_when_the_queue_is_full(at: Kafka) -> None:
    system = await at.system(config={"queue.buffering.max.messages": 5})
    numbers = topic(at.name, int)
    await system.publish(numbers, 0)
    await asyncio.gather(*(system.publish(numbers, number) for number in range(1, 200)))
    assert [int(it.value()) for it in await at.read(at.name)] == list(range(200))


# ------------------------------------------------------------ bad input


def test_arguments_are_checked_and_show_no_password() -> None:
    assert repr(KafkaBroker("kafka://a;kafka://b:1, [::1]:2")) == "<KafkaBroker a,b:1,[::1]:2>"
    wrong: list[tuple[Any, dict[str, Any], str]] = [
        ("kafka://me:secret@host", {}, "belong in config="),
        ("", {}, "servers must be host:port"),
        (["a"], {}, "servers must be a string"),
        ("a", {"config": "sasl.password=secret"}, "config must be a dict"),
        ("a", {"start": "latest"}, "start"),
        ("a", {"session_timeout": 0}, "session_timeout"),
        ("a", {"creates": "no"}, "creates"),
    ]
    for servers, options, text in wrong:
        with pytest.raises((TypeError, ValueError), match=text) as raised:
            KafkaBroker(servers, **options)
        assert "secret" not in str(raised.value)


def test_a_simulation_is_refused() -> None:
    async def body(_: ActorSystem) -> None:
        async with ActorSystem(broker=KafkaBroker("localhost")):
            pass

    with pytest.raises(RuntimeError, match=r"in a simulation; write MemoryBroker\(encode=True\)"):
        Simulated(0).run(body)


@pytest.mark.process
def test_nothing_of_kafka_is_imported_without_it_and_one_line_says_what_to_install() -> None:
    code = """if True:
        import asyncio, os, sys, effactor.cli._topics, effactor.cli._worker
        from effactor.stream_agents import App
        async def main():
            async with App("a"): pass
        asyncio.run(main())
        assert not [name for name in sys.modules if "kafka" in name]
        sys.modules["confluent_kafka"], os.environ["EFFACTOR_BROKER"] = None, "kafka://a"
        App("a")"""
    said = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert said.stderr.endswith(
        "KafkaBroker needs confluent-kafka: install effactor with its extra `kafka`\n"
    )


@live
async def test_without_a_server_the_start_fails_in_one_line(
    at: Kafka, capfd: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        at.address = f"127.0.0.1:{closed.getsockname()[1]}"
        with pytest.raises(ConnectionError, match=rf"^cannot connect: Kafka at {at.address} .*$"):
            await at.system(session_timeout=1)
        app = App(at.name, broker=at.broker(session_timeout=1))

        @app.agent(app.topic(at.name))
        async def echo(values: StreamT[Any]) -> Any:
            yield values

        with pytest.raises(ConnectionError, match="cannot look up the topic"):
            await echo.ask(1)
        assert "replies" not in caplog.text  # the requests that waited have got the first error
        await app.stop()
        caplog.clear()
    with pytest.raises(ValueError, match=r"KafkaBroker: config: .*no\.such"):
        await at.system(config={"no.such": 1})
    assert (capfd.readouterr().err, lines(caplog)) == ("", [])


@live
async def test_wrong_credentials_fail_in_one_line_without_the_password(
    at: Kafka, kafka_sasl: str, capfd: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    at.address = kafka_sasl
    config = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "debug": "all"}
    config |= {"sasl.username": USER, "sasl.password": PASSWORD}
    await (await at.system(config=config)).publish(at.orders, Order("a", 1))
    broker = at.broker(session_timeout=3, config=config | {"sasl.password": PASSWORD + "!"})
    with pytest.raises(PermissionError, match=rf"^.*{kafka_sasl} refuses the credentials.*$") as it:
        await at.system(broker)
    shown = f"{it.value!r} {broker!r} {vars(broker)} {vars(broker._backend)} {caplog.text}"
    assert PASSWORD not in shown
    assert (capfd.readouterr().err, lines(caplog)) == ("", [])


@live
async def test_a_topic_that_may_not_be_created_is_named(at: Kafka) -> None:
    system = await at.system(creates=False)
    missing = f"has no topic '{at.name}'; create it, or write"
    with pytest.raises(ValueError, match=missing):
        await system.publish(at.orders, Order("a", 1))
    with pytest.raises(ValueError, match=missing):
        await take(system.messages(Subscription(at.orders, at.name)), 1)
    await at.create(f"{at.name}.a")
    with pytest.raises(ValueError, match=r"cannot create the topic .* collides"):  # says Kafka
        await (await at.system()).publish(topic(f"{at.name}_a", int), 1)
    replicating = await at.system(topic_config={"replication.factor": 99})
    with pytest.raises(ValueError, match=r"cannot create the topic .* replication factor of 99"):
        await replicating.publish(at.orders, Order("a", 1))


@live
async def test_names_that_kafka_refuses_are_refused_at_once(at: Kafka) -> None:
    system, odd = await at.system(), topic("a:b", int)
    with pytest.raises(ValueError, match=r"letters, digits or any of \. _ -, got 'a:b'"):
        await system.publish(odd, 1)
    for wanted in (Subscription(odd), Subscription(odd, "group")):
        with pytest.raises(ValueError, match="got 'a:b'"):
            system.messages(wanted)
    with pytest.raises(ValueError, match="not to a Prefix"):
        system.messages(Subscription(Prefix("a")))


@live
async def test_a_record_that_is_too_large_fails_alone(at: Kafka) -> None:
    await at.create(small := f"{at.name}-small", config={"max.message.bytes": "5000"})
    too_large = (
        rf"\d+ bytes.* the topic '{small}' accepts at most 5000; raise its max.message.bytes"
    )
    with pytest.raises(Unencodable, match=too_large):
        await (await at.system()).publish(topic(small, str), "x" * 5000)
    await at.create(at.name)
    at.write(b"1", b"5000", *[b"1000"] * 50)
    app = App(at.name, broker=(broker := at.broker()))
    sink = [app.topic(small, value_type="text")]

    @app.agent(app.topic(at.name, value_type=int), sink=sink, max_attempts=2, pause=spaced(0.01))
    async def _(sizes: StreamT[int]) -> Any:
        async for size in sizes:
            yield "x" * size

    await at.start(app)
    assert [len(it.value()) for it in await at.read(small, 51)] == [1, *[1000] * 50]
    (dead_letter,) = await broker.dead_letters(at.name)
    assert (dead_letter.message.data, "max.message.bytes" in dead_letter.reason) == (b"5000", True)


@pytest.mark.parametrize("knows", [True, False], ids=["foreseen", "refused"])
@live
async def test_an_output_that_the_server_refuses_fails_alone(
    at: Kafka, monkeypatch: pytest.MonkeyPatch, knows: bool
) -> None:
    if not knows:  # as without the right to read the settings of the topic
        real: Any = catalog.TopicMetadata

        def unaware(**fields: object) -> Any:
            return real(**fields)._replace(is_compact=False)

        monkeypatch.setattr(catalog, "TopicMetadata", unaware)
    await at.create(at.name)
    await at.create(f"{at.name}-out", config={"cleanup.policy": "compact"})
    at.write(b"1", b"2", b"3")
    app = App(at.name, broker=(broker := at.broker()))
    out = app.topic(f"{at.name}-out")

    @app.agent(app.topic(at.name, value_type=int), max_attempts=2, pause=spaced(0.01))
    async def _(numbers: StreamT[int]) -> None:
        async for number in numbers:
            await out.send(value=number, key=None if number == 2 else number)

    await at.start(app)
    assert [it.value() for it in await at.read(out.name, 2)] == [b"1", b"3"]
    assert [it.message.data for it in await broker.dead_letters(at.name)] == [b"2"]


@live
async def test_a_producer_with_a_fatal_error_is_made_anew(
    at: Kafka, caplog: pytest.LogCaptureFixture
) -> None:
    broker: Any = at.broker()
    system = await at.system(broker)
    await system.publish(at.orders, Order("a", 1))
    real = broker._backend._connection.publisher._producer

    def fail(*_: object) -> None:
        raise kafka.KafkaException(kafka.KafkaError(-150, "out of order", fatal=True))

    broker._backend._connection.publisher._producer = SimpleNamespace(
        poll=fail, purge=real.purge, __exit__=real.__exit__
    )
    await until(lambda: lines(caplog))
    await system.publish(at.orders, Order("a", 1))


@live
async def test_a_loop_and_an_actor_without_a_group_fail_where_retention_has_removed_records(
    at: Kafka, caplog: pytest.LogCaptureFixture
) -> None:
    await at.create(at.name)
    broker: Any = at.broker()
    system = await at.system(broker)
    others = topic(f"{at.name}-others", int)
    messages, other_messages = aiter(system.messages(at.orders)), aiter(system.messages(others))
    seen: list[Order] = []

    class Display(Actor[Order]):
        def subscriptions(self) -> list[Subscription[Any]]:
            return [Subscription(at.orders)]

        def on_started(self) -> None:
            seen.append(Order("start", 0))

        def on_receive(self, message: Order) -> None:
            seen.append(message)

    await system.spawn(Display)
    await system.publish(at.orders, Order("a", 0))
    assert await anext(messages) == Order("a", 0)
    # The event loop stands still, as in a paused process. Afterwards the reader starts anew.
    at.write(*(order("a", number) for number in range(1, 5)))
    for deleted in at.admin.delete_records([kafka.TopicPartition(at.name, 0, 4)]).values():
        deleted.result()
    broker._backend._connection.subscribers.reader._has_changed = True
    with pytest.raises(MessageDropped, match=r"^a message to a subscriber .* retention"):
        await anext(messages)
    start = Order("start", 0)
    await until(lambda: seen == [start, Order("a", 0), start, Order("a", 4)])
    await system.publish(others, 7)
    assert await anext(other_messages) == 7
    (line,) = lines(caplog)
    assert "retention" in line


async def group_behind_retention(at: Kafka, oldest: int = 4) -> Subscription[Order]:
    """Return a group that has acknowledged offset 0, and delete the records before *oldest*."""
    await at.create(at.name)
    at.write(*(order("a", number) for number in range(5)))
    group = Subscription(at.orders, at.name)
    await take((first := await at.system()).messages(group), 2)
    await first.shutdown()
    await at.ask("delete_records", [kafka.TopicPartition(at.name, 0, oldest)])
    return group


@live
async def test_a_loop_over_a_group_raises_once_where_retention_has_removed_records(
    at: Kafka, caplog: pytest.LogCaptureFixture
) -> None:
    await group_behind_retention(at)
    group = Subscription(at.orders, at.name, max_attempts=1)  # the gap is no attempt
    system = await at.system()
    with pytest.raises(MessageDropped, match="deleted records"):
        await take(system.messages(group), 1)
    await system.shutdown()
    assert await take((await at.system()).messages(group), 1) == [Order("a", 4)]
    (line,) = lines(caplog)
    assert line.startswith("retention has removed records that were not read")
    assert f"{at.name} [0]: offset reset (at offset 1" in line


@live
async def test_removed_records_that_the_group_has_read_are_no_gap(at: Kafka) -> None:
    group = await group_behind_retention(at, oldest=1)
    assert await take((await at.system()).messages(group), 1) == [Order("a", 1)]


@live
async def test_an_actor_in_a_group_restarts_where_retention_has_removed_records(at: Kafka) -> None:
    group = await group_behind_retention(at)
    seen: list[object] = []

    class Clerk(Actor[Order]):
        def subscriptions(self) -> list[Subscription[Any]]:
            return [group]

        def on_started(self) -> None:
            seen.append("start")

        def on_receive(self, message: Order) -> None:
            seen.append(message)

    await (await at.system()).spawn(Clerk)
    await until(lambda: Order("a", 4) in seen)
    assert seen == ["start", "start", Order("a", 4)]


def test_threads_end_with_an_event_loop_whose_system_was_not_shut_down(at: Kafka) -> None:
    async def body() -> None:
        broker = at.broker()
        broker._backend.listen(at.orders)
        await broker._backend.publish(at.orders, Order("a", 1), None, None)
        await taken(broker._backend.join(Subscription(at.orders, at.name), lambda: None))

    asyncio.run(body())
    asyncio.run(until_our_threads_end())


def test_a_restart_of_the_server_is_survived_and_its_end_hangs_nothing(
    start_kafka: Callable[[], KafkaNode], caplog: pytest.LogCaptureFixture
) -> None:
    node, seen = start_kafka(), list[int]()

    async def body(at: Kafka) -> None:
        app, totals = counting(at, at.broker(session_timeout=3), seen)
        await at.start(app)
        patient, hasty = await at.system(session_timeout=60), await at.system(session_timeout=1)
        await patient.publish(at.orders, Order("a", 1))
        await at.read(f"{at.name}-out", 1)
        received = hasty.messages(at.orders)
        await hasty.publish(at.orders, Order("a", 2))
        node.stop()
        starting = asyncio.create_task(asyncio.to_thread(node.start))
        await patient.publish(at.orders, Order("a", 3))
        await starting
        assert [it.value() for it in await at.read(f"{at.name}-out", 3)] == [b"1", b"2", b"3"]
        assert await totals.snapshot() == {"a": 3}
        assert [it.amount for it in await take(received, 2)] == [2, 3]
        assert any(f"Kafka at {at.address} is lost" in line for line in lines(caplog))
        await patient.publish(at.orders, Order("a", 4))
        await until(lambda: 4 in seen)  # which is not committed yet
        node.pause()  # worse than its end: the connections stay
        ending = asyncio.gather(app.stop(), patient.shutdown())
        with pytest.raises(ConnectionError, match=f"Kafka at {at.address} does not answer"):
            await hasty.publish(at.orders, Order("a", 5))
        await ending

    at = Kafka(node.address)
    with at.admin:
        live(body)(at)
