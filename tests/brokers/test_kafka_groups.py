"""The invariants of Kafka's consumer groups, transactions and changelogs, with their faults."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, nullcontext, suppress
from functools import partial, wraps
from pathlib import Path
from time import monotonic, sleep
from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import Mock, patch

import confluent_kafka
import confluent_kafka.admin
import pytest
from brokers.table_workers import Replica, Site, TableWorker
from kafka_node import KafkaAddress
from kafka_servers import new_name
from waiting import until

from effactor import Actor, ActorSystem
from effactor.brokers import KafkaBroker
from effactor.errors import Unencodable
from effactor.topics import Subscription, free_subscribe, topic
from effactor.topics._broker import Member
from effactor.topics._changelog import ChangelogPage
from effactor_interpreters.brokers.kafka import transactions
from effactor_interpreters.brokers.kafka.admin import KafkaAdmin
from effactor_interpreters.brokers.kafka.reader import TopicReader
from effactor_interpreters.brokers.kafka.settings import KafkaSettings
from effactor_interpreters.brokers.kafka.transactions import OutputQueue, TransactionalProducers
from effactor_interpreters.brokers.kafka.writer import RecordWriter

kafka: Final[Any] = confluent_kafka
admin: Final[Any] = confluent_kafka.admin


class KafkaSite(Site):
    """A site on Kafka, with the clients of another program."""

    def __init__(self, address: str) -> None:
        super().__init__(partial(KafkaBroker, address), AsyncExitStack(), new_name())
        self.address = address
        self.config = {"bootstrap.servers": address, "log_level": 0}
        self.admin = admin.AdminClient(self.config)

    def configure(self, **options: Any) -> None:
        self.connect = partial(KafkaBroker, self.address, **options)

    def ask(self, method: str, *values: Any) -> Any:
        """Call the admin client. The event loop stands still meanwhile."""
        (future,) = getattr(self.admin, method)(*values).values()
        return future.result()

    def create(self, name: str, config: dict[str, str] | None = None) -> None:
        self.ask("create_topics", [admin.NewTopic(name, 2, config=config or {})])
        blocking_until(lambda: self.admin.list_topics(name, timeout=30).topics[name].partitions)

    def recreate(self, name: str) -> None:
        self.ask("delete_topics", [name])
        blocking_until(lambda: name not in self.admin.list_topics(timeout=30).topics)
        self.create(name, {"cleanup.policy": "compact"})

    def write(self, name: str, *values: bytes, key: bytes = b"k", partition: int = 0) -> None:
        with kafka.Producer(self.config) as producer:
            for value in values:
                producer.produce(name, value, key, partition)

    def open_transaction(self) -> Any:
        producer = kafka.Producer(self.config | {"transactional.id": new_name()})
        self.stack.enter_context(producer)
        producer.init_transactions(30)
        producer.begin_transaction()
        return producer

    def set_offsets(self, *offsets: Any) -> None:
        wanted = kafka.ConsumerGroupTopicPartitions(self.group, list(offsets))
        self.ask("alter_consumer_group_offsets", [wanted])

    def offset(self) -> int:
        """Return the group's offset in partition 0."""
        wanted = kafka.ConsumerGroupTopicPartitions(
            self.group, [kafka.TopicPartition(self.name, 0)]
        )
        return int(self.ask("list_consumer_group_offsets", [wanted]).topic_partitions[0].offset)

    def has_members(self) -> bool:
        return bool(self.ask("describe_consumer_groups", [self.group]).members)

    async def watchful_process(self) -> KafkaBroker:
        """Return a new process that looks at its topics all the time."""
        broker = KafkaBroker(self.address)
        self.stack.enter_context(patch.object(KafkaSettings, "refresh_interval", 0.02))
        await self.stack.enter_async_context(ActorSystem(broker=broker))
        return broker

    async def member(self) -> TableWorker:
        """Return a new process in the group, which has restored nothing."""
        worker = TableWorker(self, await self.process())
        worker.member = worker.broker._backend.join(
            Subscription(self.events, self.group), lambda: None
        )
        return worker


@pytest.fixture
def site(kafka_server: KafkaAddress) -> Iterator[KafkaSite]:
    here = KafkaSite(kafka_server.address)
    with here.admin:
        yield here


def live(test: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Run a test by the real clock, and end its systems."""

    @wraps(test)
    def run(site: KafkaSite, **fixtures: Any) -> None:
        async def body() -> None:
            async with asyncio.timeout(200), site.stack:
                await test(site, **fixtures)

        asyncio.run(body())

    return run


def blocking_until(is_true: Callable[[], object]) -> None:
    deadline = monotonic() + 100
    while not is_true():
        assert monotonic() < deadline
        sleep(0.02)


def errors(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.ERROR]


async def has_fetched(worker: TableWorker, *counts: int) -> None:
    """Wait until so many records of each partition wait, so that one batch has them all."""
    group: Any = vars(worker.member)["_group"]
    await until(lambda: tuple(len(partition.records) for partition in group.partitions) == counts)


def connection_of(broker: Any) -> Any:
    return broker._backend._connection


# ------------------------------------------------------------ changelogs


@live
async def test_a_restore_waits_for_an_open_transaction_as_long_as_that_can_last(
    site: KafkaSite,
) -> None:
    broker = await site.process()
    await broker._backend.open_changelog(site.changelog)
    producer = site.open_transaction()
    producer.produce(site.changelog.name, b"1", b"aborted", 0)
    producer.flush(30)
    producer.abort_transaction(30)
    producer.begin_transaction()
    producer.produce(site.changelog.name, b"1", b"open", 0)
    producer.flush(30)

    # The partition is revoked during the wait.
    assert (
        await broker._backend.restore(site.changelog, {0: None}, lambda page: page.is_first) == {}
    )

    replica = Replica()
    with pytest.MonkeyPatch.context() as patches:
        patches.setattr(KafkaSettings, "abort_timeout", 0.1)
        with pytest.raises(ConnectionError, match="a transaction is still open"):
            await broker._backend.restore(site.changelog, {0: None}, replica.receive)
    assert not any(page.is_last for page in replica.pages)

    replica = Replica()
    restoring = asyncio.create_task(
        broker._backend.restore(site.changelog, {0: None}, replica.receive)
    )
    await until(lambda: replica.pages[1:])
    producer.commit_transaction(30)
    await restoring
    assert replica.entries == {0: {"open": b"1"}}


@live
async def test_a_negative_offset_is_not_taken_for_the_end_of_a_topic(
    site: KafkaSite, monkeypatch: pytest.MonkeyPatch
) -> None:
    broker = await site.process()
    await broker._backend.open_changelog(site.changelog)
    ask = KafkaAdmin._request

    async def cut(
        client: KafkaAdmin, what: str, method: str, *values: Any, **options: Any
    ) -> list[Any]:
        if method == "list_offsets":
            return [SimpleNamespace(offset=-1001)] * 2
        return await ask(client, what, method, *values, **options)

    monkeypatch.setattr(KafkaAdmin, "_request", cut)
    failures = await asyncio.gather(
        broker._backend.restore(site.changelog, {0: None}, Replica().receive),
        broker._backend.latest(topic(site.changelog.name, int, compact=True)),
        return_exceptions=True,
    )
    assert [type(failure) for failure in failures] == [ConnectionError] * 2


@live
async def test_only_the_tail_is_read_unless_the_position_is_in_doubt(
    site: KafkaSite, caplog: pytest.LogCaptureFixture
) -> None:
    worker = await site.worker()
    name = site.changelog.name

    async def keys_read() -> list[str]:
        await worker.restore()
        return [key for page in worker.table.pages for key in page.entries]

    assert await worker.commit(0, {"own": b"1"})
    site.write(name, b"1", key=b"new")
    assert await keys_read() == ["new"]

    site.write(name, b"1", key=b"later")
    worker.positions[0].complete_at -= 12 * 3600  # half the retention of tombstones
    assert await keys_read() == ["own", "new", "later"]

    worker.positions[0].offset += 1  # as after an election of a leader that lacks records
    with pytest.raises(LookupError, match="has lost its entries from offset"):
        await keys_read()

    site.recreate(name)
    site.write(name, *[b"1"] * 10, key=b"recreated")
    await worker.restore()
    assert worker.table.entries[0] == {"recreated": b"1"}
    assert "was deleted with its entries" in errors(caplog)[0]


@live
async def test_a_changelog_that_can_lose_or_has_lost_entries_is_refused(site: KafkaSite) -> None:
    broker = await site.process()
    name = site.changelog.name
    site.create(name, {"cleanup.policy": "compact,delete"})
    with pytest.raises(ValueError, match=r"cleanup\.policy=compact,delete, so Kafka would delete"):
        await broker._backend.open_changelog(site.changelog)
    site.write(name, b"1", b"2")
    site.ask("delete_records", [kafka.TopicPartition(name, 0, 1)])
    with pytest.raises(ValueError, match="has lost its records before offset 1"):
        await broker._backend.restore(site.changelog, {0: None}, Replica().receive)
    site.write(name, b"1", key=b"\xff", partition=1)
    with pytest.raises(ValueError, match="another program has written this changelog"):
        await broker._backend.restore(site.changelog, {1: None}, Replica().receive)


@live
async def test_records_that_are_deleted_during_a_restore_make_it_fail(site: KafkaSite) -> None:
    broker = await site.process()
    name = site.changelog.name
    site.create(name)
    site.write(name, b"1", b"2")

    def delete(page: ChangelogPage) -> bool:
        if page.is_first:
            site.ask("delete_records", [kafka.TopicPartition(name, 0, 1)])
        return True

    def recreate(page: ChangelogPage) -> bool:
        assert not page.is_last
        site.recreate(name)
        return True

    with pytest.raises(ConnectionError, match="out of range"):
        await broker._backend.restore(site.changelog, {0: None}, delete)
    with pytest.raises(ConnectionError, match="was recreated while it was read"):
        await broker._backend.restore(site.changelog, {1: None}, recreate)


@live
async def test_a_recreated_changelog_is_followed_anew_and_gets_no_entry_of_the_old_table(
    site: KafkaSite,
) -> None:
    worker = await site.worker(await site.watchful_process())
    assert await worker.commit(0, {"old": b"1"})
    replica = Replica()
    following = asyncio.create_task(worker.broker._backend.follow(site.changelog, replica.receive))
    await until(lambda: any(page.is_last for page in replica.pages))
    site.recreate(site.changelog.name)
    site.write(site.changelog.name, b"1", key=b"new")
    await until(lambda: replica.entries[0] == {"new": b"1"} or following.done())
    assert not following.done()
    following.cancel()
    assert not await worker.commit(0, {"old": b"2"})


# ------------------------------------------------------------ transactions


@live
async def test_a_backlog_is_committed_in_parts_each_with_the_offsets_of_its_outputs(
    site: KafkaSite, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transactions, "_FIRST_BYTES", 25_000)
    site.create(site.name)
    site.write(site.name, *[b"1"] * 10)
    site.write(site.name, b"1", partition=1)
    worker = await site.worker()
    await has_fetched(worker, 10, 1)
    batch = await worker.take()
    calls: list[str] = []
    write = RecordWriter.write
    send_offsets = TransactionalProducers.send_offsets

    def write_once(*arguments: Any) -> Any:
        if calls:
            raise ConnectionError("cut")
        ends = write(*arguments)
        calls.append("records")
        return ends

    def note_offsets(*arguments: Any) -> None:
        calls.append("offsets")
        send_offsets(*arguments)

    monkeypatch.setattr(RecordWriter, "write", write_once)
    monkeypatch.setattr(TransactionalProducers, "send_offsets", note_offsets)
    outcomes: list[bool] = []
    for number in range(len(batch.ids)):
        halves = {f"{number}a": b"x" * 4500, f"{number}b": b"x" * 4500}
        worker.member.acknowledge(batch, number + 1, worker.outputs(0, halves, outcomes))
    assert worker.member.take() is None  # although the other partition has a record
    await until(lambda: len(outcomes) == 2 * len(batch.ids))
    assert outcomes == [True] * 4 + [False] * 16
    assert calls == ["records", "offsets"]
    await until(lambda: site.offset() > 0)
    assert site.offset() == 2
    await until(worker.member.assignment)
    assert worker.member.assignment() != worker.epochs
    assert not worker.member.acknowledge(batch, 3)


def test_transactions_and_batches_shrink_when_they_are_slow_and_grow_again() -> None:
    queue = OutputQueue(transaction_timeout=10)
    first = queue.max_bytes
    queue.adapt(first, seconds=2)
    assert queue.max_bytes == first // 2
    assert queue.max_batch_size == 100
    queue.adapt(100 * first, seconds=10)  # the outputs of one batch
    assert queue.max_batch_size == 10
    for _ in range(20):
        queue.adapt(queue.max_bytes, seconds=0.01)
    assert queue.max_bytes == 2**22
    assert queue.max_batch_size == 100


def test_groups_share_a_producer_until_its_transaction_fails() -> None:
    cluster = Mock(settings=Mock(session_timeout=10))
    cluster.errors.translating.return_value = nullcontext()

    def new_producer(**_settings: object) -> Mock:
        return Mock()

    cluster.writer.producer.side_effect = new_producer
    producers = TransactionalProducers(cluster)
    with producers.transaction("one") as first:
        pass
    with suppress(OSError), producers.transaction("other") as second:
        raise OSError
    with producers.transaction("one") as third:
        pass
    assert second is first
    assert second.abort_transaction.called
    assert third is not first


@live
async def test_a_consumer_whose_generation_has_ended_commits_no_offset(
    site: KafkaSite, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    generations: list[bytes] = []

    class Consumer(confluent_kafka.Consumer):
        def consumer_group_metadata(self) -> bytes:
            return generations[-1] if generations else super().consumer_group_metadata()

    monkeypatch.setattr(kafka, "Consumer", Consumer)
    site.create(site.name)
    site.write(site.name, b"1")
    worker = await site.member()
    batch = await worker.take()
    generations.append(b"another")
    worker.member.acknowledge(batch, 1)
    await until(lambda: "resumes from its last commit" in caplog.text or site.offset())
    assert site.offset() == 0


@live
async def test_a_new_owner_waits_for_the_offsets_in_an_open_transaction(site: KafkaSite) -> None:
    site.create(site.name)
    site.write(site.name, b"1", b"2")
    site.set_offsets(*(kafka.TopicPartition(site.name, number, 0) for number in range(2)))
    producer = site.open_transaction()
    with kafka.Consumer(site.config | {"group.id": site.group}) as former:
        offsets = [kafka.TopicPartition(site.name, 0, 1)]
        producer.send_offsets_to_transaction(offsets, former.consumer_group_metadata(), 30)
    worker = await site.member()
    await until(site.has_members)
    await asyncio.sleep(0.2)
    assert worker.member.assignment() is None
    producer.commit_transaction(30)
    assert (await worker.take()).ids == [1]


@live
async def test_a_member_gets_the_partition_of_another_in_its_process_after_the_commit(
    site: KafkaSite,
) -> None:
    first = await site.worker()
    outcomes: list[bool] = []
    first.member.commit(0, first.epochs[0], first.outputs(0, {"a": b"1"}, outcomes))
    first.member.leave()
    second = await site.worker(first.broker)
    assert second.table.entries[0] == {"a": b"1"}
    assert second.epochs[0] != first.epochs[0]


@live
async def test_a_running_handler_ends_before_its_partition_moves(site: KafkaSite) -> None:
    site.create(site.name)
    site.write(site.name, b"1", b"2")
    first = await site.member()
    batch = await first.take()
    second = await site.member()
    await until(lambda: first.member.assignment() is None)
    await asyncio.sleep(0.1)
    first.member.acknowledge(batch, len(batch.ids))
    await until(second.member.assignment)
    assert site.offset() == len(batch.ids)


# ------------------------------------------------------------ attempts and offsets


@live
async def test_blocking_the_event_loop_is_an_attempt_that_the_next_process_knows(
    site: KafkaSite,
) -> None:
    site.configure(config={"max.poll.interval.ms": 2000, "session.timeout.ms": 2000})
    site.create(site.name)
    site.write(site.name, b"0", b"1", b"2")

    def block(member: Member) -> None:
        blocking_until(lambda: not site.has_members())
        member.leave()

    first = await site.member()
    group: Any = vars(first.member)["_group"]
    await until(lambda: sum(len(partition.records) for partition in group.partitions) == 3)
    await has_fetched(first, 3, 0)
    assert (await first.take()).ids == [0, 1, 2]
    block(first.member)

    second = await site.member()
    innocent = await second.take()
    assert innocent.ids == [0]
    assert innocent.attempts == 0
    second.member.acknowledge(innocent, 1)
    assert (await second.take()).ids == [1]
    block(second.member)

    guilty = await (await site.member()).take()
    assert guilty.ids == [1]
    assert guilty.attempts == 1


@live
async def test_one_suspect_is_handled_at_a_time_and_only_ended_attempts_are_passed_on(
    site: KafkaSite,
) -> None:
    site.create(site.name)
    for number in range(2):
        site.write(site.name, b"1", b"2", partition=number)
    metadata = "effactor attempts=2 suspects-end=1"
    site.set_offsets(*(kafka.TopicPartition(site.name, n, 0, metadata) for n in range(2)))
    first = await site.member()
    group: Any = vars(first.member)["_group"]
    await has_fetched(first, 2, 2)
    batch = await first.take()
    assert batch.attempts == 2
    assert first.member.take(ahead=True) is None
    first.member.acknowledge(batch, 0, [first.member.count_attempt(batch, 0)])
    await until(lambda: group.partitions[batch.partition].committed.attempts > 2)
    assert group.partitions[batch.partition].committed.attempts == 3  # the fourth is running


@live
async def test_only_a_group_without_offsets_begins_now_and_the_log_says_what_it_skips(
    site: KafkaSite, caplog: pytest.LogCaptureFixture
) -> None:
    site.configure(start="now")
    site.create(site.name)
    site.write(site.name, b"1", b"2", partition=1)
    site.set_offsets(kafka.TopicPartition(site.name, 0, 0))  # the other partition was added later
    assert (await (await site.member()).take()).ids[0] == 0
    assert errors(caplog) == []
    site.group += "-expired"
    await site.member()
    await until(lambda: errors(caplog))
    assert 'start="now" skips up to 2 records' in errors(caplog)[0]


# ------------------------------------------------------------ topics without a group


@live
async def test_a_reader_receives_each_record_once_while_its_topics_change(site: KafkaSite) -> None:
    other = f"{site.name}-other"
    site.create(site.name)
    site.create(other)
    producer = site.open_transaction()  # so that a commit marker is at the end
    for number in range(5000):
        producer.produce(site.name, b"%d" % number, partition=0)
    producer.commit_transaction(30)
    received: list[int] = []

    def receive(record: Any) -> None:
        received.append(int(record.value()))
        if len(received) == 1:
            reader.drop(other)  # then the consumer is assigned anew

    reader = TopicReader(connection_of(await site.process()), receive)
    site.stack.push_async_callback(reader.close)
    await reader.follow(other)
    await reader.follow(site.name)
    await reader.read_to_end(site.name)
    assert received == list(range(5000))


@live
async def test_a_raised_limit_of_a_topic_is_noticed(site: KafkaSite) -> None:
    site.create(site.name, {"max.message.bytes": "1000"})
    broker = await site.watchful_process()
    texts = topic(site.name, str)
    with pytest.raises(Unencodable):
        await connection_of(broker).publish(broker._backend.prepare(texts, "x" * 1000, None), None)
    operation = admin.AlterConfigOpType.SET
    limit = admin.ConfigEntry("max.message.bytes", "9000", incremental_operation=operation)
    changed = admin.ConfigResource("topic", site.name, incremental_configs=[limit])
    site.ask("incremental_alter_configs", [changed])
    await until(lambda: connection_of(broker).topics.known[site.name].limit == 9000)


@live
async def test_groups_are_listed_and_removed_without_the_call_that_can_end_the_process(
    site: KafkaSite, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = f"{site.name}-other"
    site.create(site.name)
    site.create(other)
    site.write(site.name, b"1", b"2", b"3")
    site.set_offsets(kafka.TopicPartition(site.name, 0, 1), kafka.TopicPartition(other, 1, 0))
    # It has a segmentation fault if a server answers that it is not the group's coordinator.
    monkeypatch.setattr(admin.AdminClient, "list_consumer_group_offsets", None)
    broker = await site.process()
    (group,) = await broker.groups(site.name)
    assert group.name == site.group
    assert group.behind == (2, 0)
    with pytest.raises(ValueError, match=f"also reads {other}"):
        await broker.remove_group(site.name, site.group)


class Total(Actor[int], persistent="kafka-total"):
    total = 0

    def save_state(self) -> int:
        return self.total

    def load_state(self, state: int) -> None:
        self.total = state

    def on_receive(self, message: int) -> int:
        self.total += message
        return self.total


def test_a_persistent_actor_subscribes_only_in_a_group(
    kafka_server: KafkaAddress, tmp_path: Path
) -> None:
    sales = topic(new_name(), int)

    async def main() -> None:
        broker = KafkaBroker(kafka_server.address)
        async with ActorSystem(store=tmp_path / "shop.db", broker=broker) as system:
            total = await system.spawn(Total, "total")
            with pytest.raises(TypeError, match=r'Subscription\(topic, group="kafka-total"\)'):
                await system.run_free(free_subscribe(sales, total))
            await system.run_free(free_subscribe(Subscription(sales, group=new_name()), total))
            await system.publish(sales, 5)
            await until(lambda: total.ask(0))

    asyncio.run(main())
