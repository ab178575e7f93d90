"""A Kafka that limits its topics or lacks transactions, and the settings of `config=`."""

import subprocess

import pytest
from kafka_cluster import kafka, kafka_admin
from kafka_node import JARS, KafkaNode
from kafka_servers import new_name
from waiting import block_until, until

from effactor import ActorSystem
from effactor.brokers import KafkaBroker
from effactor.stream_agents import App
from effactor.topics import Subscription, topic
from effactor_interpreters.brokers.kafka import transactions
from effactor_interpreters.brokers.kafka.broker import INTERNAL_SETTINGS
from effactor_interpreters.brokers.kafka.clients import ClientFactory

# The rules depend on how a topic's name begins, so that one server stands for several services.
# Those of "msk" are from https://docs.aws.amazon.com/msk/latest/developerguide/serverless-config.html
POLICY = """
import java.util.*;
import org.apache.kafka.common.errors.PolicyViolationException;

public class Hosted implements org.apache.kafka.server.policy.CreateTopicPolicy {
    static final Set<String> OF_MSK = Set.of(
        "cleanup.policy", "compression.type", "max.message.bytes", "message.timestamp.type",
        "message.timestamp.difference.max.ms", "retention.bytes", "retention.ms");

    public void configure(Map<String, ?> settings) {}
    public void close() {}
    public void validate(RequestMetadata request) {
        Map<String, String> config = request.configs();
        long size = Long.parseLong(config.getOrDefault("max.message.bytes", "0"));
        boolean isRefused = switch (request.topic().split("-")[0]) {
            case "msk" -> size > 8388608 || !OF_MSK.containsAll(config.keySet());
            case "medium" -> size > 8388608;
            case "small" -> size > 1048588;
            case "uncompacted" -> "compact".equals(config.get("cleanup.policy"));
            case "regrouped" -> request.topic().endsWith(".by-text.dead-letters");
            case "tableless" -> request.topic().endsWith("-changelog");
            default -> false;
        };
        if (isRefused) throw new PolicyViolationException("not in your plan");
    }
}
"""


@pytest.fixture(scope="module")
def hosted(tmp_path_factory):
    folder = tmp_path_factory.mktemp("kafka")
    source = folder / "Hosted.java"
    source.write_text(POLICY, encoding="utf-8")
    compiler = ["java", "-XX:TieredStopAtLevel=1", "-m", "jdk.compiler/com.sun.tools.javac.Main"]
    subprocess.run([*compiler, "-cp", next(JARS.glob("kafka-clients-*.jar")), source], check=True)
    node = KafkaNode(folder, {"create.topic.policy.class.name": "Hosted"})
    yield node
    node.stop()


class Shop:
    """An app with a table and a `group_by`, and what its agent has handled."""

    def __init__(self, name, broker):
        self.app = App(name, broker=broker)
        self.orders = self.app.topic(f"{name}-orders", value_type=int)
        self.handled = []
        totals = self.app.Table("totals", default=int)

        @self.app.agent(self.orders, name="add")
        async def _(orders):
            async for number in orders.group_by(str, name="text"):
                totals[str(number)] += 1
                self.handled.append(number)


def create(server, name, config=None):
    with kafka_admin.AdminClient({"bootstrap.servers": server.address, "log_level": 0}) as admin:
        admin.create_topics([kafka_admin.NewTopic(name, 1, config=config or {})])[name].result()
        block_until(lambda: name in admin.list_topics(timeout=30).topics)


async def first_of_group(broker, name):
    async with ActorSystem(broker=broker) as system:
        return await anext(aiter(system.messages(Subscription(topic(name, int), "billing"))))


def write(server, name, *values):
    with kafka.Producer({"bootstrap.servers": server.address, "log_level": 0}) as producer:
        for value in values:
            producer.produce(name, value)


# ------------------------------------------------------------ topics and transactions


@pytest.mark.parametrize(
    ("service", "largest"), [("msk", 8388608), ("medium", 8388608), ("small", 1048588)]
)
async def test_a_bad_record_becomes_a_dead_letter_under_the_limits_of_a_service(
    hosted, service, largest
):
    broker = KafkaBroker(hosted.address)
    shop = Shop(service, broker)
    async with shop.app:
        write(hosted, f"{service}-orders", b"1", b"no number", b"2")
        await until(lambda: shop.handled == [1, 2])
        await until(lambda: broker.dead_letters(f"{service}-orders"))
        admin = broker._backend._connection.admin
        of_dead_letters = await admin.config(f"{service}-orders.dead-letters")
        assert of_dead_letters["max.message.bytes"] == str(largest)
        assert of_dead_letters["cleanup.policy"] == "compact"
        assert (await admin.config(f"{service}-totals-changelog"))["cleanup.policy"] == "compact"
        assert (await admin.config(f"{service}-add.by-text"))["retention.ms"] == "-1"


async def test_a_setting_of_the_user_is_not_dropped_to_please_a_service(hosted):
    broker = KafkaBroker(hosted.address, topic_config={"segment.ms": 5})
    async with ActorSystem(broker=broker) as system:
        with pytest.raises(ValueError, match="not in your plan"):
            await system.publish(topic("msk-stock", int, compact=True), 1, key="tea")


async def test_an_app_does_not_start_if_it_could_not_store_its_table(hosted):
    with pytest.raises(ValueError, match=r"'tableless-totals-changelog'.*not in your plan"):
        await Shop("tableless", KafkaBroker(hosted.address)).app.start()


@pytest.mark.parametrize(
    ("service", "creates", "why"),
    [("uncompacted", True, "not in your plan"), ("manual", False, "create it")],
)
async def test_an_app_does_not_start_if_it_could_not_store_a_dead_letter(
    hosted, service, creates, why
):
    create(hosted, f"{service}-orders")
    app = App(service, broker=KafkaBroker(hosted.address, creates=creates))

    @app.agent(app.topic(f"{service}-orders"))
    async def ship(orders):
        async for _ in orders:
            pass

    with pytest.raises(ValueError, match=rf"'{service}-orders.dead-letters'.*{why}"):
        await app.start()


async def test_the_group_of_a_loop_reads_nothing_if_it_could_not_store_a_dead_letter(hosted):
    create(hosted, "uncompacted-numbers")
    write(hosted, "uncompacted-numbers", b"1")
    with pytest.raises(ValueError, match=r"'uncompacted-numbers.dead-letters'.*not in your plan"):
        await first_of_group(KafkaBroker(hosted.address), "uncompacted-numbers")


async def test_a_group_by_reads_nothing_if_it_could_not_store_a_dead_letter(hosted, caplog):
    shop = Shop("regrouped", KafkaBroker(hosted.address))
    async with shop.app:
        write(hosted, "regrouped-orders", b"1")
        await until(lambda: shop.handled or "regrouped-add.by-text.dead-letters" in caplog.text)
    assert shop.handled == []


async def test_a_group_reads_nothing_if_retention_would_delete_its_dead_letters(hosted):
    create(hosted, "expiring")
    create(hosted, "expiring.dead-letters")
    write(hosted, "expiring", b"1")
    with pytest.raises(ValueError, match=r"'expiring.dead-letters'.*cleanup.policy to compact"):
        await first_of_group(KafkaBroker(hosted.address), "expiring")


async def test_each_write_to_a_compact_topic_that_would_lose_old_keys_is_refused(hosted):
    create(hosted, "stock")
    async with ActorSystem(broker=KafkaBroker(hosted.address)) as system:
        for _ in range(2):
            with pytest.raises(ValueError, match=r"'stock'.*set its cleanup.policy to compact"):
                await system.publish(topic("stock", int, compact=True), 1, key="tea")


@pytest.mark.parametrize("config", [{"retention.ms": "-1"}, {"cleanup.policy": "compact,delete"}])
async def test_a_compact_topic_may_keep_all_records_or_let_keys_expire_on_purpose(hosted, config):
    stock = topic(new_name(), int, compact=True)
    create(hosted, stock.name, config)
    broker = KafkaBroker(hosted.address)
    async with ActorSystem(broker=broker) as system:
        await system.publish(stock, 1, key="tea")
        assert list(await broker._backend.latest(stock)) == ["tea"]


async def test_no_app_or_group_starts_on_one_node_whose_transactions_need_three(
    start_kafka, monkeypatch
):
    node = start_kafka({"transaction.state.log.replication.factor": 3})
    monkeypatch.setattr(transactions, "_FIRST_USE_SECONDS", -9)  # 1 s, with the session timeout
    with pytest.raises(ConnectionError, match=r"transaction.state.log.replication.factor"):
        await Shop("shop", KafkaBroker(node.address)).app.start()
    with pytest.raises(ConnectionError, match=r"transaction.state.log.replication.factor"):
        await first_of_group(KafkaBroker(node.address), "numbers")


# ------------------------------------------------------------ settings


@pytest.mark.parametrize("prefix", ["", "topic."])
def test_each_setting_that_effactor_must_choose_is_refused_by_its_name(prefix):
    for name in INTERNAL_SETTINGS:
        with pytest.raises(ValueError, match=f"cannot change {prefix}{name}, because"):
            KafkaBroker("a", config={prefix + name: "other"})


@pytest.mark.parametrize(("value", "start"), [("latest", None), ("earliest", "now")])
def test_the_refusal_of_auto_offset_reset_points_to_start(value, start):
    with pytest.raises(ValueError, match='start="now"'):
        KafkaBroker("a", start=start, config={"auto.offset.reset": value})


def test_a_setting_that_asks_for_what_effactor_does_anyway_is_accepted():
    config = {"enable.auto.commit": False, "auto.offset.reset": "earliest"}
    config |= {"enable.idempotence": "true", "bootstrap.servers": "SASL_SSL://b:9092, a"}
    assert KafkaBroker("a:9092,b", config=config)._settings.config == config


@pytest.mark.parametrize("name", ["bootstrap.servers", "metadata.broker.list"])
def test_other_servers_in_the_config_are_refused(name):
    with pytest.raises(ValueError, match=f"{name} in config names other servers than a;"):
        KafkaBroker("a", config={name: "a:9093"})


async def test_a_group_id_in_the_config_is_refused_for_another_group(kafka_server):
    broker = KafkaBroker(kafka_server.address, config={"group.id": "billing"})
    async with ActorSystem(broker=broker) as system:
        with pytest.raises(ValueError, match=r"cannot change group.id for the group 'mail'"):
            system.messages(Subscription(topic(new_name(), int), "mail"))


async def test_no_client_overwrites_a_setting_that_is_accepted(kafka_server, monkeypatch):
    tuning = {"fetch.wait.max.ms": 33, "queued.min.messages": 77, "compression.type": "lz4"}
    tuning |= {"max.partition.fetch.bytes": 99_999, "linger.ms": 1}
    make = ClientFactory.make
    fixed_names = set()
    configs = []

    def noting(factory, kind, defaults, fixed):
        fixed_names.update(fixed)
        return make(factory, lambda config: configs.append(config) or kind(config), defaults, fixed)

    monkeypatch.setattr(ClientFactory, "make", noting)
    name = new_name()
    broker = KafkaBroker(kafka_server.address, config=tuning)
    shop = Shop(name, broker)
    async with shop.app:
        await shop.orders.send(value=1)
        write(kafka_server, f"{name}-orders", b"no number")
        await until(lambda: broker.dead_letters(f"{name}-orders"))
        await broker._backend.latest(topic(f"{name}-orders.dead-letters", object, compact=True))
    assert fixed_names - INTERNAL_SETTINGS.keys() == {"client.id", "group.id"}
    for config in configs:
        assert config.items() >= tuning.items()
