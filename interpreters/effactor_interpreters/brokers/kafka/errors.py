"""`ErrorTranslator`: turns what librdkafka reports into errors and log lines for an operator.

- No error and no log line has a secret of the configuration.
- The class of an error says what helps. A `ConnectionError` may pass by itself, a `LookupError` is
  about a missing topic, and a `PermissionError` or a `ValueError` needs a change by the user.
- Kafka says only which type of resource it has refused. So each request brings the rights that it
  needs, and the error names those of that type.
"""

from __future__ import annotations

import logging
import re
from contextlib import contextmanager
from time import monotonic
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, final

from confluent_kafka import KafkaError, KafkaException

from effactor._internal.quoting import one_line

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable

    from effactor_interpreters.brokers.kafka.settings import KafkaSettings

log: Final = logging.getLogger("effactor.kafka")

_SECRET_SETTING: Final = re.compile(r"password|secret|passphrase|jaas|key\.pem|bearer\.config")
_MINUTE: Final = 60

# These match the names of error codes. The names of librdkafka's own codes begin with `_`.
_NO_ANSWER: Final = re.compile(
    r"_.*(TIMED_OUT|TRANSPORT|DOWN|RESOLVE|WAIT_COORD|PURGE|DESTROY|SSL)"
)
_FAILOVER: Final = re.compile(
    r"NOT_(LEADER|COORDINATOR|CONTROLLER|ENOUGH_REPLICAS)|\w+_(NOT_AVAILABLE|LEADER_EPOCH)"
    r"|COORDINATOR_LOAD|REQUEST_TIMED_OUT|NETWORK_EXCEPTION|KAFKA_STORAGE_ERROR"
)
_WRONG_SETTING: Final = re.compile(
    r"INVALID_(\w+_TIMEOUT|REPLICA|GROUP|CONFIG)|POLICY|TOPIC_EXC|_INVALID_ARG"
)
_REFUSED_RESOURCES: Final = {
    "TOPIC_AUTHORIZATION_FAILED": "topic",
    "GROUP_AUTHORIZATION_FAILED": "group",
    "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": "transactional id",
    "CLUSTER_AUTHORIZATION_FAILED": "topic",  # for a producer that may write to no topic at all
}


class Right(NamedTuple):
    """What an ACL has to allow for a request."""

    operation: Literal["Create", "Delete", "Describe", "DescribeConfigs", "Read", "Write"]
    resource: Literal["topic", "group", "transactional id"]
    name: str

    def describe(self) -> str:
        """Return it in words."""
        return f"{self.operation} on the {self.resource} {self.name!r}"


@final
class ErrorTranslator:
    """Words the errors of all clients of a connection. Any thread may call it.

    Attributes:
        server: The servers, for texts.
        has_connected: Whether a server has answered. Until then, errors are raised and not logged.
        last_report: What a client has last reported of its connections, unless that is outdated.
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
        """Return a text of librdkafka as one line that may be shown."""
        for secret in self._secrets:
            text = text.replace(secret, "***")
        return one_line(text, 500)

    def log(self, level: int, template: str, *values: object) -> None:
        """Log a line of librdkafka. Most are details, which it repeats for each client."""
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
        """Note an error that belongs to no request. It may be why the next ones get no answer."""
        now = monotonic()
        if error.name() != "_ALL_BROKERS_DOWN":
            self.last_report = error
            self._reported_at = now
        elif self.has_connected and now > self._warns_again_at:
            self._warns_again_at = now + _MINUTE
            log.warning("the connection to %s is lost, and is tried again", self.server)

    def note_answer(self) -> None:
        """Learn that a server has answered."""
        if not self.has_connected:
            self.has_connected = True
            self.last_report = None

    def error(
        self, what: str, cause: KafkaError | None = None, needs: Iterable[Right] = ()
    ) -> Exception:
        """Return the error for what has failed; without a cause, the server has not answered."""
        cause = cause or KafkaError(KafkaError._TIMED_OUT)  # noqa: SLF001 - it is public
        has_no_answer = _NO_ANSWER.match(cause.name())
        if has_no_answer and self.last_report and monotonic() < self._reported_at + _MINUTE:
            cause = self.last_report
        code = cause.name()
        why = self.without_secrets(cause.str())
        if code in _REFUSED_RESOURCES:
            rights = [right for right in needs if right.resource == _REFUSED_RESOURCES[code]]
            missing = ", ".join(map(Right.describe, rights)) or f"this request ({why})"
            if len(rights) > 1:
                missing = f"one of these: {missing}"
            return PermissionError(f"{what}: {self.server} has no ACL that allows {missing}")
        if "AUTH" in code:
            return PermissionError(f"{what}: {self.server} refuses the credentials: {why}")
        if has_no_answer:
            return ConnectionError(f"{what}: {self.server} does not answer: {why}")
        return _class_of(code)(f"{what}: {self.server} says: {why}")

    @contextmanager
    def explained(self, what: str, *needs: Right) -> Generator[None]:
        """Replace the exceptions of the clients by those of `error`."""
        try:
            yield
        except KafkaException as error:
            raise self.error(what, error.args[0], needs) from None


def _class_of(code: str) -> type[Exception]:
    if "UNKNOWN_TOPIC" in code:
        return LookupError
    if _WRONG_SETTING.match(code):
        return ValueError
    if _FAILOVER.match(code):
        return ConnectionError
    return OSError
