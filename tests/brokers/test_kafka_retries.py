"""A request to Kafka is repeated after the errors that Kafka calls retriable."""

import asyncio
import subprocess
from concurrent.futures import Future
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import pytest
from kafka_cluster import kafka
from kafka_node import JARS
from kafka_servers import new_name

from effactor_interpreters.brokers.kafka import retries, scan
from effactor_interpreters.brokers.kafka.admin import KafkaAdmin
from effactor_interpreters.brokers.kafka.clients import ClientFactory
from effactor_interpreters.brokers.kafka.committed_offsets import CommittedOffsets
from effactor_interpreters.brokers.kafka.creation import TopicPlan
from effactor_interpreters.brokers.kafka.errors import ErrorTranslator
from effactor_interpreters.brokers.kafka.settings import KafkaSettings

SETTINGS = KafkaSettings("a", "earliest", 600, True, {}, {})
NOT_LEADER = kafka.KafkaError(kafka.KafkaError.NOT_LEADER_FOR_PARTITION)
TOPIC = SimpleNamespace(topic_id="id", partitions=[SimpleNamespace(replicas=[1])])
LIST_RETRIABLE = """
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.Errors;

class Retriable {
    public static void main(String[] arguments) {
        for (Errors error : Errors.values())
            if (error.exception() instanceof RetriableException) System.out.println(error.code());
    }
}
"""


def answered(answer):
    future = Future()
    if isinstance(answer, kafka.KafkaError):
        future.set_exception(kafka.KafkaException(answer))
    else:
        future.set_result(answer)
    return future


def admin_that_gets(method, *answers):
    """Return an admin whose client answers *method* with *answers*, and that client's method."""
    client = Mock()
    client.describe_topics.return_value = answered(TOPIC)
    getattr(client, method).side_effect = map(answered, answers)
    admin = KafkaAdmin(Mock(make=Mock(return_value=client)), ErrorTranslator(SETTINGS), 600)
    return admin, getattr(client, method)


@pytest.fixture
def no_pauses(monkeypatch):
    monkeypatch.setattr(retries, "_FIRST_PAUSE", 0)


@pytest.mark.process
def test_we_retry_the_errors_that_kafkas_own_client_calls_retriable(tmp_path):
    source = tmp_path / "Retriable.java"
    source.write_text(LIST_RETRIABLE, encoding="utf-8")
    command = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{JARS}/*", source]
    of_kafka = set(map(int, subprocess.check_output(command).split()))
    ours = {code for code in range(1, 200) if retries.is_retriable(kafka.KafkaError(code))}
    errors = kafka.KafkaError
    assert of_kafka - ours == {
        errors.INVALID_MSG,
        errors.UNKNOWN_TOPIC_OR_PART,
        errors.UNKNOWN_TOPIC_ID,
    }
    assert ours - of_kafka == {errors.BROKER_NOT_AVAILABLE}


@pytest.mark.usefixtures("no_pauses")
async def test_offsets_are_looked_up_again_after_each_retriable_error():
    errors = map(kafka.KafkaError, retries._RETRIABLE)
    admin, _ = admin_that_gets("list_offsets", *errors, SimpleNamespace(offset=7))
    assert await admin.offsets("orders") == {0: 7}


@pytest.mark.usefixtures("no_pauses")
@pytest.mark.parametrize(
    ("method", "answer", "request_of"),
    [
        ("describe_cluster", SimpleNamespace(nodes=[1]), lambda admin: admin.connect()),
        ("describe_topics", TOPIC, lambda admin: admin.describe("a")),
        ("describe_configs", {}, lambda admin: admin.config("a")),
        ("create_topics", None, lambda admin: admin.create_topic("a", 1, TopicPlan(-1, {}))),
        ("delete_topics", None, lambda admin: admin.delete_topic("a")),
        ("delete_records", None, lambda admin: admin.delete_records("a", {0: 1})),
        ("describe_consumer_groups", SimpleNamespace(members=[]), lambda admin: admin.members("g")),
        ("alter_consumer_group_offsets", None, lambda admin: admin.set_offsets("g", "a", {0: 1})),
        ("delete_consumer_groups", None, lambda admin: admin.delete_group("g")),
    ],
)
async def test_each_admin_request_is_repeated(method, answer, request_of):
    admin, sent = admin_that_gets(method, NOT_LEADER, NOT_LEADER, answer)
    await request_of(admin)
    assert sent.call_count == 3


@pytest.mark.usefixtures("no_pauses")
async def test_groups_are_listed_again_if_one_server_still_loads_its_groups():
    loading = kafka.KafkaError(kafka.KafkaError.COORDINATOR_LOAD_IN_PROGRESS)
    some = SimpleNamespace(errors=[loading], valid=[])
    whole = SimpleNamespace(errors=[], valid=[SimpleNamespace(group_id="billing")])
    admin, _ = admin_that_gets("list_consumer_groups", some, whole)
    assert await admin.list_groups() == ["billing"]


@pytest.mark.usefixtures("no_pauses")
@pytest.mark.parametrize(
    ("method", "code", "request_of"),
    [
        ("delete_topics", "UNKNOWN_TOPIC_OR_PART", lambda admin: admin.delete_topic("a")),
        ("delete_consumer_groups", "GROUP_ID_NOT_FOUND", lambda admin: admin.delete_group("g")),
        (
            "create_topics",
            "TOPIC_ALREADY_EXISTS",
            lambda admin: admin.create_topic("a", 1, TopicPlan(-1, {})),
        ),
    ],
)
async def test_a_change_succeeds_if_its_attempt_that_timed_out_has_worked(method, code, request_of):
    timed_out = kafka.KafkaError(kafka.KafkaError.REQUEST_TIMED_OUT)
    done = kafka.KafkaError(getattr(kafka.KafkaError, code))
    admin, sent = admin_that_gets(method, timed_out, done)
    await request_of(admin)
    assert sent.call_count == 2


async def test_another_error_is_raised_at_once():
    refused = kafka.KafkaError(kafka.KafkaError.TOPIC_AUTHORIZATION_FAILED)
    admin, _ = admin_that_gets("list_offsets", refused, SimpleNamespace(offset=7))
    with pytest.raises(PermissionError):
        await admin.offsets("orders")


@pytest.mark.usefixtures("no_pauses")
async def test_the_attempts_share_one_timeout_and_end_with_the_servers_error(monkeypatch):
    monkeypatch.setattr(retries, "monotonic", Mock(side_effect=[0, 200, 400, 600]))
    admin, sent = admin_that_gets("describe_topics", *[NOT_LEADER] * 9)
    with pytest.raises(ConnectionError, match="Not leader"):
        await admin.describe("orders")
    assert [call.kwargs["request_timeout"] for call in sent.call_args_list] == [600, 400, 200]


@pytest.mark.usefixtures("no_pauses")
async def test_committed_offsets_are_looked_up_again_while_their_coordinator_moves():
    moved = kafka.KafkaError(kafka.KafkaError.NOT_COORDINATOR)
    consumer = Mock(poll=Mock(return_value=None))
    consumer.committed.side_effect = [
        kafka.KafkaException(moved),
        [SimpleNamespace(error=moved)],
        [kafka.TopicPartition("orders", 0, 7)],
    ]
    cluster = Mock(
        admin=admin_that_gets("describe_topics", TOPIC)[0],
        errors=ErrorTranslator(SETTINGS),
        settings=SETTINGS,
        tasks=Mock(in_thread=asyncio.to_thread),
        consumer=Mock(return_value=consumer),
    )
    assert await CommittedOffsets(cluster).committed("billing", "orders") == {0: 7}


async def test_a_restore_reads_on_after_a_retriable_error_and_skips_nothing(monkeypatch):
    error = Mock(error=lambda: NOT_LEADER, partition=lambda: 0, offset=lambda: 9)
    at_end = kafka.KafkaError(kafka.KafkaError._PARTITION_EOF)
    end = Mock(error=lambda: at_end, partition=lambda: 0, offset=lambda: 3)
    monkeypatch.setattr(scan, "poll", Mock(side_effect=[([], [error]), ([], [end])]))
    loop = asyncio.get_running_loop()
    cluster = MagicMock(errors=ErrorTranslator(SETTINGS), settings=SETTINGS)
    cluster.reader.return_value.__exit__.return_value = False
    cluster.tasks.in_thread = asyncio.to_thread
    cluster.tasks.on_loop = lambda work: asyncio.run_coroutine_threadsafe(work, loop).result()
    reading = scan.TopicScan(cluster, "changelog", {0: 0}, {0: 3}, lambda *_: True)
    await reading.run()
    assert reading.offsets == {0: 3}


async def test_the_offsets_of_a_topic_are_found_while_its_partitions_get_their_leader(kafka_server):
    settings = KafkaSettings(kafka_server.address, "earliest", 60, True, {}, {})
    errors = ErrorTranslator(settings)
    admin = KafkaAdmin(ClientFactory(settings, errors), errors, timeout=60)
    name = new_name()
    try:
        # The server lists the topic at once, and then needs a while to open so many logs.
        await admin.create_topic(name, 60, TopicPlan(-1, {}))
        while name not in await asyncio.to_thread(admin.list_topics):
            pass
        assert await admin.offsets(name) == dict.fromkeys(range(60), 0)
        await admin.delete_topic(name)
    finally:
        admin.close()
