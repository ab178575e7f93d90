"""`AppTopic`: a topic of an app, or several topics that an agent reads together."""

from asyncio import Task
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, final, get_origin, override
from uuid import uuid4

from effactor._internal.arguments import check_type
from effactor._internal.arguments import count as whole_number
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import outlined
from effactor.programs._program import Pure
from effactor.programs._structure import slotted
from effactor.programs._type_hints import format_type
from effactor.stream_agents._records.decoding import (
    AMBIGUOUS_TEXT,
    SKIPPED,
    EventDecoder,
    is_json_string,
)
from effactor.stream_agents._records.keys import ANY_BYTES, event_key_from, is_key_type, key_text
from effactor.stream_agents._records.models import Record
from effactor.stream_agents._records.outgoing import (
    SAME_KEY,
    TOMBSTONE_KEY,
    IncomingEvent,
    OutgoingEvent,
)
from effactor.stream_agents._records.replies import OpenAsks, with_envelope_support
from effactor.stream_agents._records.serdes import FieldFormat, Serde
from effactor.streams._concurrent import merge_runs
from effactor.streams._running import Acknowledge, Running, nothing_to_acknowledge
from effactor.streams._sources import AwaitSource, Opened
from effactor.streams._stream import Stream
from effactor.topics._broker import Batch
from effactor.topics._codecs import Codec, TopicEnvelope
from effactor.topics._errors import Undecodable, Unencodable
from effactor.topics._metadata import (
    NO_METADATA,
    Headers,
    MessageMetadata,
    Timestamp,
    checked_metadata,
)
from effactor.topics._topic import Key, Subscription, Topic, topic
from effactor_interpreters.runtime.interface.consumer_groups import (
    ConsumerMember,
    OpenedMessages,
)
from effactor_interpreters.runtime.interface.services import Services

if TYPE_CHECKING:
    from effactor import stream_agents
else:
    stream_agents = lazy_module("effactor.stream_agents")


_SERDE: Final = 'Serde(serializer, deserializer); for "json", "raw" or "text", set value_type'
_KEY_SERDE: Final = (
    "Serde(serializer, deserializer), which strings in JSON need too; for plain text, bytes, "
    "integers, tuples and models, set key_type"
)


_FORMATS: Final[dict[str, type[object]]] = {"json": object, "raw": bytes, "text": str}
"""Maps Faust's format names to the Python type of the values."""


def _type_of_values(where: str, value_type: Any) -> Any:
    """Return the class, or the union of classes, for the argument `value_type`."""
    if isinstance(value_type, Codec):
        return object
    if not isinstance(value_type, str):
        return value_type
    if value_type not in _FORMATS:
        raise ValueError(
            f"{where}: value_type must be a model, a Codec or one of "
            f"{', '.join(map(repr, _FORMATS))}, got {value_type!r}"
        )
    return _FORMATS[value_type]


@final
class AppTopic[V]:
    """The result of `app.topic(...)`.

    Agents read all its topics. Messages are sent to the first one.

    Attributes:
        app: The app.
        topics: Names of the topics.
        plain: The first topic as a `Topic`, without the envelopes of the app. With a
            `value_serializer`, it is a topic of bytes.
        parts: The topics as `Topic` objects, for code that uses `effactor.topics`.
        codec: Encodes and decodes the replies, and the values if there is no `value_serializer`.
    """

    def __init__(
        self,
        app: stream_agents.App,
        names: tuple[str, ...],
        value_type: Any,
        partitions: int | None,
        key_type: Any = None,
        value_serializer: Serde | None = None,
        key_serializer: Serde | None = None,
    ) -> None:
        """Define the topics."""
        where = f"app.topic{names}"
        if not names:
            raise TypeError("app.topic: names must contain at least one topic")
        check_type(where, "value_serializer", value_serializer, Serde | None, _SERDE)
        check_type(where, "key_serializer", key_serializer, Serde | None, _KEY_SERDE)
        self.app: Final = app
        self.topics: Final = names
        self._value_type: Final[Any] = _type_of_values(where, value_type)
        self._key_type: Any = key_type
        self._where = f"topic {names[0]!r}"
        self._value_format = FieldFormat.of(value_serializer, "value")
        self._key_format = FieldFormat.of(key_serializer, "key")
        self._has_checked_key_format = False
        # If this is an internal topic that `group_by` forwards events to, the name of the original
        # topic. We use that name to look up schemas in the schema registry.
        self._subject_topic = ""

        if isinstance(value_type, Codec):
            codec = value_type
        elif self._value_type is object:
            codec = Codec()._with_subclasses_of(Record)
        else:
            codec = Codec(self._value_type)
        self.codec: Codec = codec._including(app.codec)
        self._typed = topic(names[0], self._value_type, codec=self.codec)
        # For Faust, `value_type=str` means strings in JSON. The name "text" leaves no such doubt.
        is_text = self._typed._only is str and value_serializer is None
        self._refuses_quotes = is_text and value_type != "text"

        stored: Any = self._value_type if value_serializer is None else bytes
        self.plain: Final[Topic[Any]] = replace(self._typed, type=stored)
        accepted = object if stored is object else stored | TopicEnvelope
        number = 1 if partitions is None else whole_number(where, "partitions", partitions)
        self.parts: tuple[Topic[Any], ...] = tuple(
            topic(name, accepted, partitions=number, codec=self.codec) for name in names
        )
        # Whether each of our topics, and each topic before it, is declared with one partition.
        self._is_undivided: bool = partitions == 1
        self.serve()
        app._reply_rules.define(names, has_serde=self._has_serde)

    @property
    def name(self) -> str:
        """Name of the first topic, to which messages are sent."""
        return self.topics[0]

    @property
    def _is_single(self) -> bool:
        """Whether one worker gets all events, so that they may use any key of a table."""
        return self._is_undivided and len(self.topics) == 1

    @property
    def _has_serde(self) -> bool:
        """Whether this topic has a `value_serializer`."""
        return self._value_format is not None

    def serve(self, *types: Any) -> None:
        """Add the event and reply types that an agent declares to this topic's codec."""
        # The existing codec comes last, so that its type names and conversion functions take
        # precedence.
        self.codec = Codec(*types, self.codec)
        codec = with_envelope_support(self.codec)
        self.parts = tuple(replace(each, codec=codec, external=True) for each in self.parts)

    def _derive_from(self, source: str) -> None:
        """Mark this topic as a repartition topic for the events of the topic *source*."""
        self.parts = tuple(replace(each, source=source) for each in self.parts)

    def _repartitioned(self, name: str, partitions: int, *, is_mapped: bool) -> AppTopic[Any]:
        """Define the repartition topic to which `group_by` forwards this topic's events.

        Args:
            name: The name of the new topic.
            partitions: The new topic's partition count.
            is_mapped: Whether a step such as `map` may have changed the events' values.
        """
        if is_mapped:
            target = AppTopic[Any](self.app, (name,), object, partitions)
        else:
            serde = None if self._value_format is None else self._value_format.serde
            target = AppTopic[Any](self.app, (name,), self._value_type, partitions, None, serde)
            target._subject_topic = self._subject_topic or self.name
            target._refuses_quotes = False
        target.serve(self.codec)
        target._derive_from(self.name)
        target._is_undivided &= self._is_undivided
        return target

    # ------------------------------------------------------------ reading records

    def _decoder(self, system: Services, asks: OpenAsks | None) -> EventDecoder:
        """Create a decoder for this topic's events. Each reader needs its own decoder."""
        deserialize = self._deserialized if self._has_serde else None
        return EventDecoder(deserialize, system, asks, refuses_quotes=self._refuses_quotes)

    def _send_reply(self, name: str, reply: TopicEnvelope) -> Task[None] | None:
        """Publish *reply* to the reply topic *name*, using this topic's codec."""
        return self.app._connected().replies.send(name, reply, self.parts[0].codec)

    def _check_readable(self) -> None:
        """Raise a TypeError if a `Serde` of the topic can only write."""
        for field_format in (self._value_format, self._key_format):
            if field_format is not None and field_format.serde.deserializer is None:
                raise TypeError(
                    f"{self._where} cannot be read: its {field_format.field}_serializer has no "
                    "deserializer; write Serde(serializer, deserializer)"
                )

    def _deserialized(self, data: bytes | None, name: str, metadata: MessageMetadata) -> Any:
        """Deserialize a value that was read from the topic *name*, if we have a `Serde`.

        Raises:
            Undecodable: If *data* is not a valid value for this topic.
            RegistryUnavailable: If the schema registry fails.
        """
        if data is None or self._value_format is None:
            return data
        value = self._value_format.deserialize(self._subject_topic or name, data, metadata.headers)
        if value is not None and not isinstance(value, self._typed._classes):
            reason = (
                f"{self._where} has values of {format_type(self._value_type)}, but its "
                f"deserializer returned {outlined(value)}; give it from_dict=, or correct "
                "value_type="
            )
            raise Undecodable("", data, reason)
        return value

    def _key_from(self, key: Key | None) -> Any:
        """Decode the broker's raw key into the key that the sender gave."""
        if key is None:
            return None
        if self._key_format is not None and isinstance(key, str):
            return self._key_format.deserialize(self.name, key.encode(errors=ANY_BYTES), ())
        if self._key_type is None:
            return key
        try:
            return event_key_from(str(key), self._key_type)
        except ValueError as error:
            # The advice comes first, because a dead letter keeps only the start of a long error.
            raise ValueError(
                f"{self._where}: correct key_type=, because the key {outlined(key)} is not a valid "
                f"{format_type(self._key_type)} ({error})"
            ) from None

    # ------------------------------------------------------------ writing records

    def _outgoing(
        self,
        value: object,
        key: object,
        partition: int | None = None,
        metadata: MessageMetadata = NO_METADATA,
    ) -> OutgoingEvent:
        """Validate and serialize a record, so that it is ready for the broker."""
        if partition is not None:
            whole_number(self._where, "partition", partition, least=0)
        key_type = self._key_type
        if key_type is not None and not isinstance(key, (get_origin(key_type) or key_type) | None):
            raise TypeError(
                f"{self._where} must have keys of {format_type(key_type)}, got {outlined(key)}"
            )
        is_tombstone = value is None and key is not None
        if not is_tombstone:
            self._typed._key_of(value)  # raises if the value has the wrong type
        return self._serialized(value, key, partition, metadata)

    def _forwarded(
        self, source: AppTopic[Any], event: IncomingEvent, new_key: object
    ) -> OutgoingEvent:
        """Build the record that `group_by` or `through` forwards from *source* to this topic.

        *new_key* is the event's new key, or `SAME_KEY` or `TOMBSTONE_KEY` to keep its existing key.
        """
        key = new_key
        if new_key is SAME_KEY or new_key is TOMBSTONE_KEY:
            # Decode the key and encode it again. Producers may write equal keys differently, as
            # Faust does with models, and equal keys must meet in one partition.
            key = source._key_from(event.key)
            if self.parts[0].source:
                source._check_key_for_group_by(key, may_become_text=new_key is TOMBSTONE_KEY)
        elif isinstance(new_key, bytes):
            raise TypeError(f"group_by: the key {outlined(key)} is bytes; return key.decode()")
        if self._subject_topic and self._has_serde:
            # Forward the original bytes. Serializing the value again would register a schema, and
            # would drop any fields that our serializer does not know.
            broker_key = None if key is None else self._key_text(key)
            return OutgoingEvent(self.parts[0], event.data, broker_key, None, event.metadata)
        if event.value is not None:
            self._typed._key_of(event.value)  # raises if the value has the wrong type
        return self._serialized(event.value, key, None, event.metadata)

    def _check_key_for_group_by(self, key: object, *, may_become_text: bool) -> None:
        """Refuse a key of this topic that a repartition topic would not return as it is.

        A repartition topic has no `Serde` for keys, so only `key_type` can restore their class.
        """
        if key is None or isinstance(key, str | int):
            return
        if not isinstance(key, bytes) and not is_key_type(type(key)):
            raise TypeError(
                f"group_by: let the key_serializer of {self._where} return a string, an integer, "
                f"bytes, a tuple or a model, for example with from_dict=; got {outlined(key)}"
            )
        if self._key_type is None and not may_become_text:
            raise TypeError(
                f"group_by: declare {self._where} with key_type={type(key).__name__}, because its "
                f"key {outlined(key)} would arrive as text"
            )

    def _check_for_other_programs(self, value: object) -> None:
        """Refuse a value that only effactor would read correctly, by the header with its type."""
        if type(value) is bytes and self._value_type is object:
            raise TypeError(
                f"{self._where} has JSON, so other programs would get {outlined(value)} in Base64; "
                "send the value without encoding it, or declare the topic with value_type=bytes"
            )
        if type(value) is bool and self._value_type is int:
            raise TypeError(f"{self._where} has messages of int, got {value}; send int(value)")

    def _key_text(self, key: object) -> Key:
        if not isinstance(key, bytes):
            return key_text(self._where, key)
        # A repartition topic has no declared type, and gets the old key of a tombstone.
        if self._key_type is None and not self.parts[0].source:
            raise TypeError(
                f"{self._where}: the key {outlined(key)} would arrive as text; send a string, or "
                "declare the topic with key_type=bytes"
            )
        return key.decode(errors=ANY_BYTES)

    def _serialized(
        self, value: object, key: object, partition: int | None, metadata: MessageMetadata
    ) -> OutgoingEvent:
        headers = list(metadata.headers)
        if value is not None and self._value_format is not None:
            value = self._value_format.serialize(self.name, value, headers)
        elif type(value) in (bytes, bool) and not self.parts[0].source:
            self._check_for_other_programs(value)
        elif self._refuses_quotes and is_json_string(value):
            raise Unencodable(value, f"{self._where}: {AMBIGUOUS_TEXT}")
        broker_key: Key | None
        if key is None:
            broker_key = None
        elif self._key_format is None:
            broker_key = self._key_text(key)
        else:
            key_bytes = self._key_format.serialize(self.name, key, headers)
            if not self._has_checked_key_format:
                self._key_format.check_repeatable(self.name, key, key_bytes)
                self._has_checked_key_format = True
            broker_key = key_bytes.decode(errors=ANY_BYTES)
        if headers or metadata.headers:
            metadata = metadata._replace(headers=headers)
        return OutgoingEvent(self.parts[0], value, broker_key, partition, metadata)

    async def send(
        self,
        *,
        value: V | None,
        key: object = None,
        partition: int | None = None,
        timestamp: Timestamp | None = None,
        headers: Headers | None = None,
    ) -> None:
        """Publish a message to the first topic, and wait until the broker has stored it.

        Inside an agent, the call returns immediately, and the message is published only when the
        agent has successfully handled its current event.

        Args:
            value: The message. None with a key is a tombstone, whatever the `value_type`: Kafka
                deletes the key from a compacted topic, and agents receive None.
            key: Key of the message. Messages with the same key stay in order.
            partition: Number of the partition; None lets the key choose it.
            timestamp: The time of the event, as seconds since 1970 or a `datetime` with a time
                zone; None for now. Whole milliseconds are kept.
            headers: A dict or a list of pairs. The values are bytes, None, or text, which is sent
                in UTF-8. The names that begin with `effactor-` are reserved, as are the headers
                that an ask uses.

        Raises:
            TypeError: If the message or the key has the wrong type. Bytes need a topic with
                `value_type=bytes` or `key_type=bytes`.
            ValueError: If there is no such partition. In memory, it must also be one
                of those that `app.topic` declares. Also if the timestamp is before 1970 or has no
                time zone, or the name of a header is reserved.
            Unencodable: If the message cannot be encoded, or does not fit its schema. Also for a
                text in the quotes of JSON, if the topic has `value_type=str`.
            ConnectionError: If the topic has a `Serde` whose schema registry is unavailable.
        """
        metadata = checked_metadata(self._where, timestamp, headers)
        await self._outgoing(value, key, partition, metadata).send(self.app._connected().system)

    def stream(self, *, group: str | None = None) -> Stream[V]:
        """Return the new messages as a stream: `async for value in ...`.

        The stream contains the messages that are sent after the iteration has started. Like that of
        `received`, it has all steps, handles each message at least once, and cannot change tables.
        In an agent, `(stream & topic.stream()).join(...)` is a durable join.

        Args:
            group: Name of a consumer group, whose members share the messages in all processes. None
                for a stream with all messages. The broker knows the group as `APP-GROUP`, unless
                its name already begins with the app's id and a hyphen.
        """
        self._check_readable()
        check_type("topic.stream", "group", group, str | None, "the name of a consumer group")
        if group == "":
            raise ValueError("topic.stream: group must be a name, got ''; write None for no group")
        prefix = f"{self.app.id}-"
        if group and not group.startswith(prefix):
            group = prefix + group
        return TopicStream(self, group)

    @override
    def __repr__(self) -> str:
        return f"<topic {' '.join(self.topics)}>"


@final
@slotted
class TopicStream[V](Stream[V]):
    """The stream that `topic.stream()` returns.

    If `group` is None, each run of the stream creates its own consumer group.

    This is an ordinary `Stream`, like the result of `received`, but it uses the app's broker and
    decodes the topic's envelopes and `Serde`. Unlike an agent, it does not retry events, use tables
    or send replies.
    """

    topic: AppTopic[V]
    group: str | None

    @override
    def _begin(self) -> Running:
        group = self._group_of_run()
        runs = [self._begin_part(part, group) for part in self.topic.parts]
        return runs[0] if len(runs) == 1 else merge_runs(runs)

    def _group_of_run(self) -> str:
        return self.group or f"{self.topic.app.id}-{uuid4().hex}"

    def _begin_part(self, part: Topic[Any], group: str) -> Running:
        opened: Opened | None = None

        def pull() -> object:
            nonlocal opened
            if opened is None:
                opened = self._open(part, group)
            return opened._pull()

        def close(_: None) -> None:
            if opened is not None:
                opened._leave()

        def taken() -> Acknowledge:
            return nothing_to_acknowledge() if opened is None else opened._taken()

        return Running(AwaitSource(self, pull), Pure(None).map(close), taken)

    def _open(self, part: Topic[Any], group: str) -> OpenedMessages:
        app = self.topic.app
        system = app._connected().system
        decoder = self.topic._decoder(system, None)

        def decode(member: ConsumerMember, batch: Batch, index: int) -> tuple[object] | tuple[()]:
            value = decoder.decode(member, batch, index)
            return () if value is SKIPPED else (value,)

        subscription = Subscription(part, group, lease=app.lease)
        return system.groups.messages(subscription, decode, temporary=self.group is None)

    @override
    def __aiter__(self) -> AsyncIterator[V]:
        part, *others = self.topic.parts
        if others:
            return aiter(self.topic.app._connected().actor_system.items(self))
        # With a single topic, iterate over its subscription directly instead of going through
        # `system.items`. The loop then subscribes immediately, and receives all events before the
        # app stops.
        return aiter(self._open(part, self._group_of_run()))

    @override
    def _describe(self) -> str:
        return f"events of {' '.join(self.topic.topics)}"
