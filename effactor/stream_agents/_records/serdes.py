"""`Serde`: a serializer and a deserializer in the style of confluent-kafka, for an app's topic.

To the broker, such a topic has plain bytes. So dead letters, asks and `group_by` keep the bytes of
the producer, and need neither a schema nor a subject of their own.

- A record is a dead letter only if the record is at fault. If the schema registry is, the error is
  `RegistryUnavailable`, and the agent waits without using up an attempt.
- The serializers block while they ask the registry, and then cache its answer. So they run on the
  event loop, where they block it once for each new schema. After a failure, the call is repeated in
  a thread until it succeeds: an outage blocks the loop only once.

Rejected: running each call in a thread. That takes longer than most calls do, and `Event.key`
cannot wait.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from inspect import iscoroutinefunction
from typing import Any, Final, Literal, final

from effactor._internal.arguments import check_callable, import_optional
from effactor._internal.quoting import error_text, outlined, quoted
from effactor.topics._errors import Undecodable, Unencodable

type Header = tuple[str, bytes | None]

_FIRST_PAUSE: Final = 0.1
_LONGEST_PAUSE: Final = 10.0
# The HTTP statuses which mean that our request was invalid, not that the schema registry is down.
_BAD_REQUEST_STATUSES: Final = frozenset({400, 409, 422})
# The schema registry's own error codes for "not found". A 404 from a proxy has no such code, and is
# treated as an outage.
_NOT_FOUND: Final = range(40400, 40500)
_UNREACHABLE: Final = frozenset({"OSError", "TransportError", "OAuthTokenError"})
"""The base classes of errors that mean that the schema registry is unreachable.

We compare class names, because confluent-kafka uses httpx or httpx2, depending on its version.
We can import the classes once it uses only one of the two:
https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/schema_registry/common/_httpx_compat.py
"""


@final
@dataclass(frozen=True, slots=True)
class Serde:
    """The format of a topic's values or keys: `Serde(AvroSerializer(...), AvroDeserializer(...))`.

    It takes confluent-kafka's serializers for Avro, Protobuf and JSON Schema, or any functions of
    an object or bytes, and a `SerializationContext`. They never get None. It needs the extra
    `kafka`, and works with every broker.

    `group_by` and dead letters keep the producer's bytes, while replies, tables and a `group_by`
    after `map` use JSON. So internal topics need no schema. The first use of a schema blocks the
    event loop for one request.

    If the keys have a `Serde`, `group_by()` needs the topic's `key_type` too, unless the keys are
    strings or integers. It cannot keep a key that is a dict, so give that deserializer a
    `from_dict=`.

    Attributes:
        serializer: Returns the bytes of an object; None if the app only reads the topic.
        deserializer: Returns the object of some bytes; None if the app only writes to it.
    """

    serializer: Callable[[Any, Any], bytes | None] | None = None
    deserializer: Callable[[bytes, Any], object] | None = None

    def __post_init__(self) -> None:
        """Validate the serializer and the deserializer."""
        import_optional("Serde", "confluent_kafka", "confluent-kafka", "kafka")
        if self.serializer is None and self.deserializer is None:
            raise TypeError("Serde: give it a serializer, a deserializer or both")
        _check_function("serializer", self.serializer, mixed_up_with="Deserializer")
        _check_function("deserializer", self.deserializer, mixed_up_with="Serializer")


def _check_function(argument: str, function: object, mixed_up_with: str) -> None:
    check_callable("Serde", argument, function, "a function", optional=True)
    class_name = type(function).__name__
    # Check the class name too. confluent-kafka's async serializers have a plain `__call__` that
    # returns a coroutine, so `iscoroutinefunction` misses them.
    # The name check can be removed when they use `async def`:
    # https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/schema_registry/_async/avro.py
    if iscoroutinefunction(function) or class_name.startswith("Async"):
        raise TypeError(
            f"Serde: {argument} must not be async, got {quoted(function)}; use a class such as "
            f"Avro{argument.capitalize()}"
        )
    if class_name.endswith(mixed_up_with):
        raise TypeError(f"Serde: got {class_name} as the {argument}; the serializer comes first")


class RegistryUnavailable(ConnectionError):
    """The schema registry cannot be reached, fails, or refuses the credentials.

    Attributes:
        call: The blocking call that has failed.
    """

    call: Callable[[], object]

    async def wait(self, pause: Callable[[float], Awaitable[bool]]) -> None:
        """Wait until the registry answers, without blocking the event loop.

        Args:
            pause: Sleeps for the given number of seconds. It returns False if we should give up.
        """
        seconds = _FIRST_PAUSE
        while await pause(seconds):
            answered = asyncio.ensure_future(asyncio.to_thread(self._is_answered))
            try:
                while not answered.done():
                    if not await pause(_FIRST_PAUSE):
                        return
                if answered.result():
                    return
            finally:
                answered.cancel()
            seconds = min(2 * seconds, _LONGEST_PAUSE)

    def _is_answered(self) -> bool:
        try:
            self.call()
        except Exception as error:
            return not _is_outage(error)
        return True


@final
@dataclass(frozen=True, slots=True)
class FieldFormat:
    """Applies a `Serde` to either the keys or the values of a topic."""

    serde: Serde
    field: Literal["key", "value"]

    @staticmethod
    def of(serde: Serde | None, field: Literal["key", "value"]) -> FieldFormat | None:
        return None if serde is None else FieldFormat(serde, field)

    def serialize(self, topic: str, item: object, headers: list[Header]) -> bytes:
        """Serialize the key or value *item*. The serializer may add to *headers*.

        Raises:
            Unencodable: If *item* does not fit the schema, or there is no serializer.
            RegistryUnavailable: If the registry fails.
        """
        if self.serde.serializer is None:
            reason = f"the {self.field}_serializer of the topic {topic!r} has only a deserializer"
            raise Unencodable(item, f"{reason}; write Serde(serializer, deserializer)")
        # Remove any schema id header that a forwarded event still has. Deserializers prefer this
        # header to the id in the payload, so they would use the schema of the event's previous
        # topic.
        # This is needed as long as `dual_schema_id_deserializer` works that way:
        # https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/schema_registry/__init__.py
        schema_id = f"__{self.field}_schema_id"
        headers[:] = [(name, value) for name, value in headers if name != schema_id]
        try:
            data = self._call(self.serde.serializer, topic, item, headers)
        except MemoryError, RegistryUnavailable:
            raise
        except Exception as error:
            raise Unencodable(item, f"its serializer raised {error_text(error)}") from error
        if not isinstance(data, bytes):
            raise Unencodable(item, f"its serializer must return bytes, got {outlined(data)}")
        return data

    def check_repeatable(self, topic: str, key: object, data: bytes) -> None:
        """Raise `Unencodable` if serializing *key* a second time does not give *data* again."""
        if self.serialize(topic, key, []) != data:
            raise Unencodable(
                key,
                f"the key_serializer of the topic {topic!r} encodes it differently in each call, "
                "so its events would go to several partitions; return equal bytes for equal keys",
            )

    def deserialize(self, topic: str, data: bytes, headers: Sequence[Header]) -> object:
        """Deserialize a key or value. The caller must have checked that there is a deserializer.

        Raises:
            Undecodable: If *data* does not fit a schema of the registry.
            RegistryUnavailable: If the registry fails.
        """
        assert self.serde.deserializer is not None
        try:
            return self._call(self.serde.deserializer, topic, data, list(headers))
        except MemoryError, RegistryUnavailable:
            raise
        except Exception as error:
            reason = f"the deserializer of its {self.field} raised {error_text(error)}"
            raise Undecodable("", data, reason) from error

    def _call(
        self, function: Callable[[Any, Any], object], topic: str, item: object, headers: list[Any]
    ) -> object:
        from confluent_kafka.serialization import MessageField, SerializationContext

        context = SerializationContext(topic, MessageField(self.field), headers)
        try:
            return function(item, context)
        except Exception as error:
            if not _is_outage(error):
                raise
            outage = RegistryUnavailable(
                f"the schema registry of the topic {topic!r} is unavailable: {error_text(error)}"
            )
            outage.call = partial(function, item, context)
            raise outage from error


def _is_outage(error: BaseException) -> bool:
    """Return whether a serializer's *error* was caused by the schema registry, not by the data."""
    for cause in _causes(error):
        status = getattr(cause, "http_status_code", None)
        if status is not None:
            is_missing = getattr(cause, "error_code", None) in _NOT_FOUND
            return not is_missing and status not in _BAD_REQUEST_STATUSES
        if any(cls.__name__ in _UNREACHABLE for cls in type(cause).__mro__):
            return True
    return False


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    while error is not None:
        yield error
        error = error.__cause__
