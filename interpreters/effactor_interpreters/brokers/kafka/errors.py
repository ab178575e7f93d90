"""`ErrorTranslator`: turns what librdkafka reports into errors and log lines for an operator.

- No error and no log line has a secret of the configuration.
- The class of an error indicates the remedy. A `ConnectionError` may be temporary, a `LookupError`
  is about a missing topic, and a `PermissionError` or a `ValueError` needs a change by the user.
- Kafka says only which type of resource it has refused. So each request lists the permissions that
  it needs, and our error names the permissions for that type of resource.
"""

import logging
import re
from collections.abc import Generator, Iterable
from time import monotonic
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, final

from confluent_kafka import KafkaError, KafkaException

from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import one_line
from effactor._internal.shown_errors import get_logger
from effactor_interpreters.brokers.kafka.retries import is_retriable

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.settings import KafkaSettings

log: Final = get_logger("effactor.kafka")

_SECRET_SETTING: Final = re.compile(r"password|secret|passphrase|jaas|key\.pem|bearer\.config")
_MINUTE: Final = 60

# These patterns classify errors by `KafkaError.name()`. Names that begin with `_` come from
# librdkafka itself, not from the server.
_NO_ANSWER: Final = re.compile(
    r"_.*(TIMED_OUT|TRANSPORT|DOWN|RESOLVE|WAIT_COORD|PURGE|DESTROY|SSL)"
)
_WRONG_SETTING: Final = re.compile(
    r"INVALID_(\w+_TIMEOUT|REPLICA|GROUP|CONFIG)|POLICY|TOPIC_EXC|_INVALID_ARG"
)
_REFUSED_RESOURCES: Final = {
    "TOPIC_AUTHORIZATION_FAILED": "topic",
    "GROUP_AUTHORIZATION_FAILED": "group",
    "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": "transactional id",
    # Kafka returns this code if a producer has no write permission for any topic.
    "CLUSTER_AUTHORIZATION_FAILED": "topic",
}


class Permission(NamedTuple):
    """One ACL permission that a request needs."""

    operation: Literal["Create", "Delete", "Describe", "DescribeConfigs", "Read", "Write"]
    resource: Literal["topic", "group", "transactional id"]
    name: str

    def describe(self) -> str:
        """Return a text such as "Read on the topic 'orders'"."""
        return f"{self.operation} on the {self.resource} {self.name!r}"


@final
class ErrorTranslator:
    """Converts the errors of a connection's Kafka clients to readable Python exceptions.

    It may be called from any thread.

    Attributes:
        server: The name of the cluster in messages: "Kafka at host:port".
        has_connected: Whether a server has ever answered. Until then, errors are raised, not
            logged.
        last_report: The last connection error that a client reported in the background, or None.
    """

    def __init__(self, settings: KafkaSettings) -> None:
        self.server: Final = f"Kafka at {settings.servers}"
        self.has_connected: bool = False
        self.last_report: KafkaError | None = None
        self._reported_at = 0.0
        self._warns_again_at = 0.0
        self._secrets = [
            str(value)
            for name, value in settings.config.items()
            if value and _SECRET_SETTING.search(name)
        ]

    def without_secrets(self, text: str) -> str:
        """Mask any configured secrets in *text*, and shorten it to one line."""
        for secret in self._secrets:
            text = text.replace(secret, "***")
        return one_line(text, 500)

    def log(self, level: int, template: str, *values: object) -> None:
        """Log a message from librdkafka. Most are repetitive details, so we lower them to INFO."""
        line = self.without_secrets(template % values)
        if level >= logging.WARNING and "offset reset" in line:
            why = (
                "retention has removed records that were not read, the topic was recreated, or "
                "another worker has handled and deleted them while this one was paused"
            )
            log.error("%s; reading resumes at the oldest record: %s", why, line.partition(": ")[2])
        else:
            log.log(min(level, logging.INFO), "%s", line)

    def report(self, error: KafkaError) -> None:
        """Remember a background error from librdkafka, which may explain later timeouts."""
        now = monotonic()
        if error.name() != "_ALL_BROKERS_DOWN":
            self.last_report = error
            self._reported_at = now
        elif self.has_connected and now > self._warns_again_at:
            self._warns_again_at = now + _MINUTE
            log.warning("the connection to %s is lost; reconnecting", self.server)

    def on_response(self) -> None:
        """Record that we have successfully reached a server."""
        if not self.has_connected:
            self.has_connected = True
            self.last_report = None

    def error(
        self, what: str, cause: KafkaError | None = None, needs: Iterable[Permission] = ()
    ) -> Exception:
        """Build the exception for a failed operation. *what* is the start of its message.

        If *cause* is None, the failure is reported as a timeout.
        """
        # `_TIMED_OUT` is public. Its underscore marks an error code that the client generates:
        # https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/cimpl.pyi
        cause = cause or KafkaError(KafkaError._TIMED_OUT)
        has_no_answer = _NO_ANSWER.match(cause.name())
        if has_no_answer and self.last_report and monotonic() < self._reported_at + _MINUTE:
            cause = self.last_report
        code = cause.name()
        why = self.without_secrets(cause.str())
        if code in _REFUSED_RESOURCES:
            permissions = [
                permission
                for permission in needs
                if permission.resource == _REFUSED_RESOURCES[code]
            ]
            missing = ", ".join(map(Permission.describe, permissions)) or f"this request ({why})"
            if len(permissions) > 1:
                missing = f"one of these: {missing}"
            return PermissionError(f"{what}: {self.server} has no ACL that allows {missing}")
        if "AUTH" in code:
            return PermissionError(f"{what}: {self.server} refuses the credentials: {why}")
        if has_no_answer:
            return ConnectionError(f"{what}: {self.server} does not answer: {why}")
        return _class_of(cause)(f"{what}: {self.server} says: {why}")

    @contextmanager
    def translating(self, what: str, *needs: Permission) -> Generator[None]:
        """Convert any `KafkaException` in the block to a readable error that begins with *what*."""
        try:
            yield
        except KafkaException as error:
            raise self.error(what, error.args[0], needs) from None


def _class_of(error: KafkaError) -> type[Exception]:
    code = error.name()
    if "UNKNOWN_TOPIC" in code:
        return LookupError
    if _WRONG_SETTING.match(code):
        return ValueError
    if is_retriable(error):
        return ConnectionError
    return OSError
