"""The first start of an app that Faust has run, on real Kafka.

The first test runs real faust-streaming. The others commit Faust's offsets with a plain client.
"""

import asyncio
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, Literal, NoReturn

import pytest
from kafka_cluster import kafka, kafka_admin
from kafka_node import PEERS, KafkaAddress
from kafka_servers import new_name
from waiting import block_until, until

from effactor.brokers import KafkaBroker
from effactor.errors import Undecodable
from effactor.stream_agents import App, StreamT
from effactor_interpreters.brokers.kafka.admin import KafkaAdmin

FAUST_APP: Final = Path(__file__).with_name("faust_shop.py")
Start = Literal["earliest", "now"] | None


class Shop:
    """The topics and groups of one app, and the events that each of its agents has handled."""

    def __init__(self, server: KafkaAddress) -> None:
        self.url = server.url
        self.config = {"bootstrap.servers": server.address, "log_level": 0}
        self.admin = kafka_admin.AdminClient(self.config)
        self.name = new_name()
        self.id = self.name
        self.orders = self.create(f"{self.name}-orders")
        self.handled: defaultdict[str, list[int]] = defaultdict(list)

    def create(self, topic: str) -> str:
        self.admin.create_topics([kafka_admin.NewTopic(topic, 2)])[topic].result()
        block_until(lambda: topic in self.admin.list_topics(timeout=30).topics)
        return topic

    def write(self, topic: str, *numbers: int, partition: int = 0) -> None:
        with kafka.Producer(self.config | {"max.in.flight": 1}) as producer:
            for number in numbers:
                producer.produce(topic, str(number), partition=partition)

    def committed(self, topic: str) -> int:
        """Return how many records of a topic Faust has committed."""
        with kafka.Consumer(self.config | {"group.id": self.id}) as consumer:
            found = consumer.committed([kafka.TopicPartition(topic, n) for n in range(2)], 30)
        return sum(max(0, each.offset) for each in found)

    def commit(self, topic: str, offset: int) -> None:
        with kafka.Consumer(self.config | {"group.id": self.id}) as consumer:

            def has_coordinator() -> bool:
                try:
                    consumer.committed([kafka.TopicPartition(topic, 0)], 30)
                except kafka.KafkaException:  # a new node answers NOT_COORDINATOR for a moment
                    return False
                return True

            block_until(has_coordinator)
            consumer.commit(offsets=[kafka.TopicPartition(topic, 0, offset)], asynchronous=False)

    def topics_and_groups(self) -> list[str]:
        groups = [each.group_id for each in self.admin.list_consumer_groups().result().valid]
        names = [*self.admin.list_topics(timeout=30).topics, *groups]
        return sorted(name for name in names if self.name in name)

    def app(self, start: Start = None, *, table: str = "", through: str = "") -> App:
        """Return an app with the agent "mail", and with the agent "count" if there is a table."""
        app = App(self.id, broker=KafkaBroker(self.url, start=start))
        self.add_agent(app, "mail", self.orders)
        if table:
            counts = app.Table(table, default=int)

            @app.agent(app.topic(self.orders), name="count")
            async def _(stream: StreamT[int]) -> None:
                if through:
                    stream = stream.through(app.topic(through))
                async for order in stream.group_by(str, name="text"):
                    counts[str(order)] += 1
                    self.handled["count"].append(order)

        return app

    def add_agent(self, app: App, name: str, *topics: str) -> None:
        async def handle(stream: StreamT[int]) -> None:
            async for order in stream:
                self.handled[name].append(order)

        define: Any = app.agent(app.topic(*topics), name=name) if topics else app.agent(name=name)
        define(handle)

    async def expect(self, **expected: list[int]) -> None:
        await until(lambda: all({*self.handled[name]} >= {*expected[name]} for name in expected))
        assert {name: sorted(self.handled[name]) for name in expected} == expected


@pytest.fixture
def new_shop(kafka_server: KafkaAddress) -> Iterator[Shop]:
    shop = Shop(kafka_server)
    with shop.admin:
        yield shop


@pytest.fixture
def shop(new_shop: Shop) -> Shop:
    """Faust has handled the orders 1 and 2, and order 3 has come since it stopped."""
    new_shop.write(new_shop.orders, 1, 2, 3)
    new_shop.commit(new_shop.orders, 2)
    return new_shop


async def crash_before_joining(app: App) -> None:
    def crash(_agent: object) -> NoReturn:
        raise MemoryError

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("effactor.stream_agents._app.system.Instance", crash)
        with pytest.raises(MemoryError):
            await app.start()


@pytest.mark.campaign
def test_an_app_of_real_faust_moves_by_the_advice_of_its_errors(
    new_shop: Shop, tmp_path: Path
) -> None:
    shop = new_shop
    without_version = shop.app()
    shop.id += "-v2"
    regrouped = f"count-{shop.orders}-text-repartition"
    shop.write(shop.orders, 1, 2)
    command: list[str | Path] = [PEERS, FAUST_APP, shop.name, shop.url]
    with subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE) as faust:
        try:
            block_until(lambda: shop.committed(shop.orders) == 2)
            block_until(lambda: shop.committed(regrouped) == 2)
            with pytest.raises(RuntimeError, match=r"still running.*To drain"):
                asyncio.run(shop.app().start())
            faust.communicate(timeout=100)
        finally:
            faust.kill()
    shop.write(shop.orders, 3)
    shop.write(shop.orders, 4, partition=1)

    async def move() -> None:
        with pytest.raises(ValueError, match=rf"write App\('{shop.id}'\)"):
            await without_version.start()
        with pytest.raises(ValueError, match="choose where"):
            await shop.app(table="counts").start()
        with pytest.raises(Undecodable, match="give the table a new name"):
            await shop.app("now", table="counts").start()  # so this choice is not stored
        async with shop.app("earliest", table="counts-2"):
            await shop.expect(mail=[3, 4], count=[1, 2, 3, 4])

    asyncio.run(move())


@pytest.mark.parametrize("start", [pytest.param(None, marks=pytest.mark.campaign), "now"])
async def test_agents_without_tables_get_just_what_faust_has_not_handled(
    shop: Shop, start: Start, caplog: pytest.LogCaptureFixture
) -> None:
    shop.write(shop.orders, 4, partition=1)
    refunds = shop.create(f"{shop.name}-refunds")
    shop.write(refunds, 5, 6)
    shop.commit(refunds, 1)
    unread = shop.create(f"{shop.name}-unread")
    shop.write(unread, 7)
    app = shop.app(start)
    shop.add_agent(app, "audit", shop.orders, refunds, unread)
    async with app:
        await shop.expect(mail=[3, 4], audit=[3, 4, 6, 7])
    assert f"{shop.id}-mail continues at the offsets of Faust's group" in caplog.text
    assert "Faust has none for the partitions [1]" in caplog.text
    assert shop.committed(shop.orders) == 2


async def test_a_table_demands_a_choice_and_the_refused_start_changes_nothing(shop: Shop) -> None:
    before = shop.topics_and_groups()
    app = shop.app(table="counts")
    shop.add_agent(app, "own")
    advice = r"'count'.*earliest.*sends, also to other agents.*now.*empty tables.*remove"
    with pytest.raises(ValueError, match=advice):
        await app.start()
    assert shop.topics_and_groups() == before


async def test_the_choice_survives_a_crash_and_does_not_apply_to_a_later_agent(shop: Shop) -> None:
    await crash_before_joining(shop.app("now", table="counts"))
    shop.write(shop.orders, 4)
    app = shop.app(table="counts")
    shop.add_agent(app, "later", shop.orders)
    async with app:
        await shop.expect(mail=[3, 4], count=[3, 4], later=[1, 2, 3, 4])


@pytest.mark.campaign
async def test_workers_that_start_together_handle_each_event_once(shop: Shop) -> None:
    apps = [shop.app("now", table="counts") for _ in range(3)]
    starts = [asyncio.create_task(app.start()) for app in apps]
    try:
        await until(lambda: any(start.done() for start in starts))
        shop.write(shop.orders, 4)
        await asyncio.gather(*starts)
        await shop.expect(mail=[3, 4], count=[3, 4])
    finally:
        await asyncio.gather(*(app.stop() for app in apps))


@pytest.mark.campaign
async def test_a_slow_worker_keeps_the_choice_that_another_has_stored_meanwhile(
    shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    slow = shop.app("earliest", table="counts")
    open_tables = slow._tables.open

    async def open_late(*arguments: Any) -> None:
        await crash_before_joining(shop.app("now", table="counts"))
        await open_tables(*arguments)

    monkeypatch.setattr(slow._tables, "open", open_late)
    async with slow:
        shop.write(shop.orders, 4)
        await shop.expect(mail=[3, 4], count=[3, 4])


@pytest.mark.campaign
async def test_the_events_that_faust_has_sent_through_a_topic_do_not_count_twice(
    shop: Shop,
) -> None:
    copies = shop.create(f"{shop.name}-copies")
    shop.write(copies, 1, 2)
    shop.commit(copies, 1)
    async with shop.app("earliest", table="counts", through=copies):
        await shop.expect(mail=[3], count=[1, 2, 3])


@pytest.mark.campaign
async def test_an_agent_without_a_table_continues_in_the_topic_of_its_through(shop: Shop) -> None:
    copies = shop.create(f"{shop.name}-copies")
    shop.write(copies, 1, 2)
    shop.commit(copies, 1)
    app = shop.app("now")

    @app.agent(app.topic(shop.orders), name="copy")
    async def _(stream: StreamT[int]) -> None:
        async for order in stream.through(app.topic(copies)).group_by(str, name="text"):
            shop.handled["copy"].append(order)

    async with app:
        await shop.expect(copy=[2, 3])


@pytest.mark.campaign
async def test_an_agent_that_counts_again_reads_both_sides_of_its_join(shop: Shop) -> None:
    payments = shop.create(f"{shop.name}-payments")
    shop.write(payments, 1, 2, 3)
    shop.commit(payments, 1)
    app = shop.app("earliest")
    counts = app.Table("counts", default=int)

    @app.agent(app.topic(shop.orders), name="pair")
    async def _(stream: StreamT[int]) -> None:
        async for order, _ in (stream & app.topic(payments).stream()).join((str, str), within=600):
            counts[str(order)] += 1
            shop.handled["pair"].append(order)

    async with app:
        await shop.expect(pair=[1, 2, 3])


async def test_a_client_that_sends_before_the_first_start_does_not_choose(shop: Shop) -> None:
    client = shop.app("now")
    await client.agents["mail"].cast(4, partition=0)
    await client.stop()
    assert f"{shop.id}-mail" not in shop.topics_and_groups()
    async with shop.app("now"):
        await shop.expect(mail=[3, 4])


async def test_a_member_of_fausts_group_refuses_the_first_start_and_later_ones(shop: Shop) -> None:
    for _ in range(2):
        before = shop.topics_and_groups()
        with kafka.Consumer(shop.config | {"group.id": shop.id, "enable.auto.commit": 0}) as faust:
            faust.subscribe([shop.orders])
            assert faust.poll(100) is not None
            with pytest.raises(RuntimeError, match=r"still running.*To drain"):
                await shop.app("now").start()
        assert shop.topics_and_groups() == before
        await crash_before_joining(shop.app())


@pytest.mark.parametrize(
    ("pattern", "handled"),
    [
        ("renamed-{id}-orders-text-repartition", 1),
        ("mail-{id}-orders-text-repartition", 0),
        ("{id}-own", 0),
    ],
)
async def test_unhandled_events_in_a_topic_that_only_faust_reads_refuse_the_start(
    shop: Shop, pattern: str, handled: int
) -> None:
    internal = shop.create(pattern.format(id=shop.id))
    shop.write(internal, 1, 2)
    if handled:
        shop.commit(internal, handled)
    app = shop.app()
    shop.add_agent(app, "own")
    with pytest.raises(RuntimeError, match=rf"unhandled events.*{internal}.*To drain"):
        await app.start()


@pytest.mark.campaign
async def test_markers_of_transactions_and_topics_of_other_apps_need_no_draining(
    shop: Shop, caplog: pytest.LogCaptureFixture
) -> None:
    shop.write(shop.create(f"other-{shop.orders}-text-repartition"), 1)
    internal = shop.create(f"mail-{shop.orders}-text-repartition")
    with kafka.Producer(shop.config | {"transactional.id": shop.id}) as producer:
        producer.init_transactions()
        producer.begin_transaction()
        producer.produce(internal, "1", partition=0)
        producer.commit_transaction()
    shop.commit(internal, 1)
    async with shop.app():
        await shop.expect(mail=[3])
    assert f"other-{shop.orders}-text-repartition seems to belong to another app" in caplog.text


async def test_a_return_to_faust_moves_the_switch_only_until_an_agent_has_run(
    shop: Shop, caplog: pytest.LogCaptureFixture
) -> None:
    await crash_before_joining(shop.app())
    shop.write(shop.orders, 4)
    shop.commit(shop.orders, 3)
    async with shop.app():
        await shop.expect(mail=[4])
    shop.write(shop.orders, 5)
    shop.commit(shop.orders, 5)
    async with shop.app():
        await shop.expect(mail=[4, 5])
    assert caplog.text.count("Faust has run again") == 1
    assert caplog.text.count("continues at the offsets") == 1


async def test_the_switch_is_forgotten_with_fausts_group(shop: Shop) -> None:
    await crash_before_joining(shop.app())
    shop.admin.delete_consumer_groups([shop.id])[shop.id].result()
    async with shop.app():
        await shop.expect(mail=[1, 2, 3])


@pytest.mark.campaign
async def test_an_app_that_has_run_before_ignores_a_group_of_its_name(new_shop: Shop) -> None:
    shop = new_shop
    shop.write(shop.orders, 1)
    async with shop.app():
        await shop.expect(mail=[1])
    shop.commit(shop.orders, 1)
    async with shop.app(table="counts"):
        await shop.expect(mail=[1], count=[1])
    assert f"{shop.id}-from-faust" not in shop.topics_and_groups()


@pytest.mark.campaign
async def test_fausts_offsets_do_not_apply_to_a_recreated_topic(shop: Shop) -> None:
    shop.commit(shop.create(f"{shop.name}-refunds"), 0)  # so that Faust's group remains
    await crash_before_joining(shop.app())
    shop.admin.delete_topics([shop.orders])[shop.orders].result()
    await until(lambda: shop.orders not in shop.topics_and_groups())
    shop.write(shop.create(shop.orders), 4, 5, 6)
    async with shop.app():
        await shop.expect(mail=[4, 5, 6])


@pytest.mark.campaign
async def test_the_first_start_waits_for_the_coordinator_of_fausts_group(
    shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail_once(*_: object) -> NoReturn:
        monkeypatch.undo()
        raise ConnectionError

    monkeypatch.setattr(KafkaAdmin, "members", fail_once)
    async with shop.app():
        await shop.expect(mail=[3])
