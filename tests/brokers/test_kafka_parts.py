"""The parts of `KafkaBroker` that need no server: plans of topics, errors and settings."""

from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import MagicMock, Mock

import pytest
from kafka_cluster import kafka

from effactor.brokers import KafkaBroker
from effactor.topics import topic
from effactor_interpreters.brokers.kafka import poll_and_commit
from effactor_interpreters.brokers.kafka.admin import KafkaAdmin
from effactor_interpreters.brokers.kafka.creation import Replication, plans_for
from effactor_interpreters.brokers.kafka.errors import ErrorTranslator, Permission
from effactor_interpreters.brokers.kafka.settings import KafkaSettings, checked_config
from effactor_interpreters.brokers.kafka.transactions import OutputQueue

SETTINGS: Final = KafkaSettings("a", "earliest", 10, True, {"sasl.password": "sesame"}, {})


def failure(code: str, text: str = "text") -> Any:
    return kafka.KafkaError(getattr(kafka.KafkaError, code), text)


def test_a_compacted_topic_closes_its_segments_early_unless_the_user_differs() -> None:
    stock = topic("stock", int, compact=True)
    plan = plans_for(stock, Replication(), {"segment.ms": "5"})[0]
    assert plan.replication_factor == -1
    assert plan.config == {
        "cleanup.policy": "compact",
        "segment.bytes": str(50 * 2**20),
        "segment.ms": "5",
    }


def test_a_chosen_replication_factor_replaces_that_of_the_source() -> None:
    plan = plans_for(topic("orders", int), Replication(3, 2), {"replication.factor": "1"})[0]
    assert plan.replication_factor == 1
    assert plan.config == {"min.insync.replicas": "1"}


# ------------------------------------------------------------ answers of a server


def answered(answer: object) -> Future[Any]:
    future: Future[Any] = Future()
    if isinstance(answer, kafka.KafkaError):
        future.set_exception(kafka.KafkaException(answer))
    else:
        future.set_result(answer)
    return future


def admin_with(*clients: Mock) -> KafkaAdmin:
    return KafkaAdmin(Mock(make=Mock(side_effect=clients)), ErrorTranslator(SETTINGS), timeout=7)


async def test_one_server_that_does_not_know_a_new_topic_is_not_believed() -> None:
    unknown = failure("UNKNOWN_TOPIC_OR_PART")
    described = SimpleNamespace(topic_id="id", partitions=[SimpleNamespace(replicas=[1, 2])])
    client = Mock()
    client.describe_cluster.return_value = answered(SimpleNamespace(nodes=[1, 2]))
    client.describe_topics.side_effect = map(answered, [unknown, unknown, described])
    admin = admin_with(client)
    await admin.connect()
    admin.note_new_topic("new")
    with pytest.raises(LookupError):
        await admin.describe("old")
    assert (await admin.describe("new")).replicas == 2


async def test_an_admin_client_that_gets_no_answer_within_its_timeout_is_replaced() -> None:
    silent, working = Mock(), Mock()
    silent.describe_cluster.return_value = answered(failure("_TIMED_OUT"))
    working.describe_cluster.return_value = answered(SimpleNamespace(nodes=[1]))
    admin = admin_with(silent, working)
    with pytest.raises(ConnectionError):
        await admin.connect()
    await admin.connect()
    silent.describe_cluster.assert_called_once_with(request_timeout=7)


@pytest.mark.parametrize(
    ("code", "kind"),
    [
        ("_TRANSPORT", ConnectionError),
        ("NOT_LEADER_FOR_PARTITION", ConnectionError),
        ("COORDINATOR_NOT_AVAILABLE", ConnectionError),
        ("NOT_ENOUGH_REPLICAS", ConnectionError),
        ("UNKNOWN_TOPIC_OR_PART", LookupError),
        ("INVALID_CONFIG", ValueError),
        ("INVALID_REPLICATION_FACTOR", ValueError),
        ("_AUTHENTICATION", PermissionError),
        ("TOPIC_AUTHORIZATION_FAILED", PermissionError),
        ("ILLEGAL_GENERATION", OSError),
    ],
)
def test_the_class_of_an_error_says_what_helps_and_its_text_has_no_secret(
    code: str, kind: type[Exception]
) -> None:
    error = ErrorTranslator(SETTINGS).error("what", failure(code, "the word is sesame"))
    assert type(error) is kind
    assert "the word is ***" in str(error)


@pytest.mark.parametrize(("records", "offsets", "shrinks"), [(3, 2, False), (3, 0, True)])
def test_transactions_shrink_for_a_slow_link_and_not_for_the_latency_of_the_servers(
    monkeypatch: pytest.MonkeyPatch, records: float, offsets: float, shrinks: bool
) -> None:
    clock = SimpleNamespace(now=0)
    monkeypatch.setattr(poll_and_commit, "monotonic", lambda: clock.now)

    def taking(seconds: float) -> Callable[..., None]:
        return lambda *_: setattr(clock, "now", clock.now + seconds)

    group = MagicMock(outputs=OutputQueue(transaction_timeout=10))
    group.cluster.writer.write = taking(records)
    group.cluster.transactional_producers.send_offsets = taking(offsets)
    size = group.outputs.max_bytes
    vars(poll_and_commit.ConsumerSession)["_transact"](
        poll_and_commit.ConsumerSession(group), Mock(size=size), ["an offset"]
    )
    assert (group.outputs.max_bytes < size) == shrinks


def test_an_error_names_the_rights_of_the_type_that_was_refused() -> None:
    needs = [Permission("Read", "topic", "orders"), Permission("Read", "group", "shop-add")]
    error = ErrorTranslator(SETTINGS).error("what", failure("GROUP_AUTHORIZATION_FAILED"), needs)
    assert str(error) == "what: Kafka at a has no ACL that allows Read on the group 'shop-add'"


# ------------------------------------------------------------ settings


def test_a_file_of_settings_has_comments_and_values_with_any_character(tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text("# Ours.\n\n sasl.username = me\r\nsasl.password=a=b #c\n", encoding="utf-8")
    assert checked_config(file) == {"sasl.username": "me", "sasl.password": "a=b #c"}


def test_an_error_about_a_file_of_settings_shows_no_secret(tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text("sasl.password=\nSesame==\n", encoding="utf-8")
    with pytest.raises(ValueError, match=r"line 2 of .*client.properties must be") as wrong_line:
        KafkaBroker("a", config=file)
    assert "Sesame" not in str(wrong_line.value)
    with pytest.raises(ValueError, match="EFFACTOR_KAFKA_CONFIG: No such file") as no_file:
        KafkaBroker("a", config=Path("sasl.password=Sesame"))
    assert "Sesame" not in str(no_file.value)


@pytest.mark.parametrize(
    ("topic_config", "text"),
    [
        ("a=1", "topic_config must be a dict"),
        ({"retention.ms": None}, "must map names to text or numbers, got 'retention.ms': None"),
        ({"cleanup.policy": "delete"}, "cannot set cleanup.policy"),
        ({"replication.factor": 0}, "replication.factor must be a whole number from 1, got '0'"),
    ],
)
def test_a_wrong_topic_config_is_refused(topic_config: Any, text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        KafkaBroker("a", topic_config=topic_config)


def test_a_small_acknowledgement_does_not_overtake_one_that_has_no_room() -> None:
    queue = OutputQueue(transaction_timeout=10)
    queue.max_bytes = 100
    partition = Mock(uncommitted=0)
    for size in (60, 60, 10):
        output: Any = (Mock(size=size, topic=Mock(compact=False)), None)
        queue.add(partition, [output])
    commit = queue.next_commit()
    assert [record.size for record in commit.records] == [60]
