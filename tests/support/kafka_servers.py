"""The fixtures for Apache Kafka. `make test` leaves out the tests that use them.

A start costs several seconds of processor time: share `kafka_server` where a test does no harm.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from uuid import uuid4

import pytest
from kafka_node import KafkaAddress, KafkaNode, any_kafka


def new_name() -> str:
    """Return a name for topics, groups and apps that no other test or run has used."""
    return f"test-{uuid4().hex[:12]}"


@pytest.fixture(scope="session")
def kafka_server() -> Iterator[KafkaAddress]:
    """A server for all tests that do no harm to it. EFFACTOR_TEST_KAFKA=HOST:PORT names another."""
    with any_kafka() as server:
        yield server


@pytest.fixture
def kafka_sasl(request: pytest.FixtureRequest, kafka_server: KafkaAddress) -> str:
    """HOST:PORT of a listener that wants SASL/PLAIN, with `USER` and `PASSWORD` of `kafka_node`."""
    if isinstance(kafka_server, KafkaNode):
        return kafka_server.sasl_address
    start: Callable[[], KafkaNode] = request.getfixturevalue("start_kafka")
    return os.environ.get("EFFACTOR_TEST_KAFKA_SASL") or start().sasl_address


@pytest.fixture
def start_kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., KafkaNode]]:
    """Start a server for this test alone, with a mapping of further settings."""
    nodes: list[KafkaNode] = []

    def start(settings: Mapping[str, object] | None = None) -> KafkaNode:
        nodes.append(KafkaNode(tmp_path_factory.mktemp("kafka"), settings))
        return nodes[-1]

    yield start
    for node in nodes:
        if node.is_up:
            node.stop()
