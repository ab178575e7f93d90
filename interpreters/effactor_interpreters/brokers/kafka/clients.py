"""`ClientFactory` makes the clients of confluent-kafka, and `poll` reads from a consumer."""

from collections.abc import Callable, Mapping
from operator import methodcaller
from typing import TYPE_CHECKING, Any, Final, final
from uuid import uuid4

import confluent_kafka
import confluent_kafka.admin

from effactor_interpreters.brokers.kafka.errors import ErrorTranslator, log

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.records import KafkaRecord
    from effactor_interpreters.brokers.kafka.settings import KafkaSettings

# Use untyped aliases, because confluent-kafka's type stubs omit many arguments that it accepts. The
# aliases can be removed when the stubs are complete:
# https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/cimpl.pyi
kafka: Final[Any] = confluent_kafka
kafka_admin: Final[Any] = confluent_kafka.admin
type Client = Any
"""A producer, a consumer or an admin client."""

POLL_TIMEOUT: Final = 0.05
"""The longest time, in seconds, that a polling thread blocks before it checks for other work."""


@final
class ClientFactory:
    """Makes clients that have the user's configuration, and report to one `ErrorTranslator`."""

    def __init__(self, settings: KafkaSettings, errors: ErrorTranslator) -> None:
        self._settings = settings
        self._errors = errors
        # Kafka's assignor sorts group members by client id. With one id per process, a process gets
        # the same partition numbers in all topics that have the same partition count.
        self.id: Final = str(settings.config.get("client.id", f"effactor-{uuid4().hex[:12]}"))

    def make(
        self,
        kind: Callable[[dict[str, object]], Client],
        defaults: Mapping[str, object],
        fixed: Mapping[str, object],
    ) -> Client:
        """Make a client. The user's settings replace the *defaults*.

        Each name in *fixed* belongs in `INTERNAL_SETTINGS`, so that no user's setting is
        overwritten.
        """
        config: dict[str, object] = {
            "client.id": self.id,
            "reconnect.backoff.max.ms": 1000,
            "logger": self._errors,
            **defaults,
            **self._settings.config,
            **fixed,
            "bootstrap.servers": self._settings.servers,
            "error_cb": self._errors.report,
            "allow.auto.create.topics": False,
        }
        try:
            return kind(config)
        except kafka.KafkaException as error:
            why = self._errors.without_secrets(error.args[0].str())
            raise ValueError(f"KafkaBroker: config: {why}") from None


def poll(
    consumer: Client, timeout: float = POLL_TIMEOUT
) -> tuple[list[KafkaRecord], list[KafkaRecord]]:
    """Poll *consumer*, and return two lists: the records, and any error or EOF events."""
    found: list[KafkaRecord] = consumer.consume(2000, 0)
    if not found and (first := consumer.poll(timeout)) is not None:
        found = [first]
    # If a header name is not valid UTF-8, `headers()` returns normally but leaves a Python error
    # set. A direct call in a hot loop skips CPython's check for that, so the error would surface
    # somewhere later. Calling through `methodcaller` raises it here. This workaround can be removed
    # when `c_headers_to_py` handles the error:
    # https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/src/confluent_kafka.c
    read_headers = methodcaller("headers")
    for record in found:
        try:
            read_headers(record)
        except SystemError, UnicodeDecodeError:
            record.set_headers([])  # calling `headers()` again would return a corrupt list
            position = f"{record.topic()}/{record.partition()}/{record.offset()}"
            log.warning("%s is read without its headers: a header name is not UTF-8", position)
    events = [record for record in found if record.error()]
    if events:
        found = [record for record in found if not record.error()]
    return found, events


def topic_partitions(name: str, offsets: Mapping[int, int]) -> list[confluent_kafka.TopicPartition]:
    """Convert `{partition: offset}` to a list of `TopicPartition` objects."""
    return [kafka.TopicPartition(name, number, offset) for number, offset in offsets.items()]
