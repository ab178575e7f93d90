"""Messages as Kafka records that other programs can read and write.

- The value of a record is the message and nothing else. All that effactor adds is in headers.
- None is a tombstone: a record without a value.
- Asks and replies have the form that Faust uses.
- Reading never raises. What is not understood stays a plain value, and the topic's codec decides
  whether it is a message.
- A record that only effactor reads, such as a dead letter, keeps its original timestamp in a
  header. If we used that old time as the record's own timestamp, retention could delete the record
  before it is read, and a topic with `LogAppendTime` would overwrite the time.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

import msgspec

from effactor._internal.quoting import error_text
from effactor.topics._broker import Batch, Resent, StoredDeadLetter
from effactor.topics._codecs import TOMBSTONE, Codec, Encoded, TopicEnvelope
from effactor.topics._metadata import (
    CORRELATION_ID,
    DETAILS,
    EFFACTOR_PREFIX,
    NO_METADATA,
    REPLY_TO,
    ROUTE,
    MessageMetadata,
    to_datetime,
    to_milliseconds,
)
from effactor.topics._topic import Key, Topic

type KafkaRecord = Any
"""A `confluent_kafka.Message`.

We use `Any` for as long as the stubs say that methods such as `offset()` may return None, which
never happens for a fetched record:
https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/cimpl.pyi
"""

type Header = tuple[str, bytes | None]

TYPE: Final = "effactor-type"
ORIGIN: Final = "effactor-origin"
DEAD_LETTERS: Final = ".dead-letters"

_ASKED_GROUP: Final = "effactor-asked-group"
_KEY_TYPE: Final = "effactor-key"
_TIMESTAMP: Final = "effactor-timestamp"
_DEAD_LETTER_GROUP: Final = "effactor-dead-letter-group"
_DEAD_LETTER_ID: Final = "effactor-dead-letter-id"
_DEAD_LETTER_REASON: Final = "effactor-dead-letter-reason"
_DEAD_LETTER_KEY: Final = "effactor-dead-letter-key"

# The common prefix of Faust's "ReqRepRequest" and "ReqRepResponse".
_FAUST_MARK: Final = b"ReqRepRe"
_LONGEST_NAME: Final = 249  # Kafka's limit on the length of a topic name
_NOW: Final = 0  # A special timestamp value, which librdkafka replaces with the time of sending.

# Creating a named tuple with `tuple.__new__` is twice as fast as calling its constructor.
_new: Final[Any] = vars(tuple)["__new__"]


class OutgoingRecord(NamedTuple):
    """A record that is still to be written.

    Attributes:
        topic: The topic.
        value: The value; None for a tombstone.
        key: The key, or None.
        headers: The headers that effactor adds.
        partition: Number of the partition; None lets the key choose it.
        foreign: The headers of the sender, whose names may repeat.
        timestamp: Milliseconds since 1970; 0 for the time of sending.
    """

    topic: Topic[Any]
    value: bytes | None
    key: bytes | None
    headers: dict[str, bytes | None]
    partition: int | None = None
    foreign: Sequence[Header] = ()
    timestamp: int = _NOW

    @property
    def size(self) -> int:
        """A slight overestimate of the record's size on the server, in bytes."""
        size = len(self.value or "") + len(self.key or "") + 200
        if self.headers or self.foreign:
            for name, data in self.all_headers():
                size += len(name) + len(data or "") + 8
        return size

    def all_headers(self) -> list[Header]:
        """Merge the sender's headers with effactor's. If a name is in both, effactor's wins."""
        # Our names are in lower case, and a receiver takes `Traceparent` for `traceparent`.
        foreign = [(name, data) for name, data in self.foreign if name.lower() not in self.headers]
        return [*foreign, *self.headers.items()]


class _FaustEnvelope(msgspec.Struct):
    """Faust's request or reply format. `type`, `error` and `dropped` are our own additions."""

    value: msgspec.Raw
    correlation_id: str
    faust: dict[str, str] = msgspec.field(name="__faust")
    key: object = None
    reply_to: str | None = None
    type: str = ""
    error: str | None = None
    dropped: str = ""


# ---------------------------------------------------------------- encoding Kafka records


def write(
    topic: Topic[Any],
    message: object,
    key: Key | None,
    partition: int | None,
    trace: Mapping[str, str] | None = None,
    metadata: MessageMetadata = NO_METADATA,
    max_bytes: int | None = None,
) -> OutgoingRecord:
    """Encode a message as a Kafka record, unless it is certain to take over *max_bytes*.

    *trace* holds any tracing headers to add.
    """
    headers: dict[str, bytes | None] = {}
    if isinstance(key, int):
        headers[_KEY_TYPE] = b"int"
    if trace:
        headers.update(_encoded_headers(trace))

    timestamp = metadata.timestamp
    if timestamp is not None and (topic.source or timestamp == _NOW):
        headers[_TIMESTAMP] = b"%d" % timestamp
        timestamp = None

    if type(message) is TopicEnvelope and message.reply_to:
        request = {CORRELATION_ID: message.correlation_id, REPLY_TO: message.reply_to}
        if message.asked_group:
            request[_ASKED_GROUP] = message.asked_group
        headers.update(_encoded_headers(request))
        message = message.value

    if message is None:
        value = None
    else:
        if type(message) is TopicEnvelope:
            encoded = _encoded_reply(topic, message, max_bytes)
        else:
            encoded = topic._encode(message, max_bytes)
        value = encoded.data
        if encoded.type_name:
            headers[TYPE] = encoded.type_name.encode()
        if encoded.headers and (details := encoded._details):
            headers[DETAILS] = details

    key_bytes = None if key is None else str(key).encode(errors="surrogateescape")
    return OutgoingRecord(
        topic, value, key_bytes, headers, partition, metadata.headers, timestamp or _NOW
    )


def _encoded_headers(texts: Mapping[str, str]) -> dict[str, bytes]:
    return {name: text.encode() for name, text in texts.items() if text}


def _encoded_reply(topic: Topic[Any], reply: TopicEnvelope, max_bytes: int | None) -> Encoded:
    encoded = topic.codec._encode(reply.value, max_bytes)
    response = _FaustEnvelope(
        value=msgspec.Raw(encoded.data),
        correlation_id=reply.correlation_id,
        faust={"ns": "@ReqRepResponse"},
        type=encoded.type_name,
        error=None if reply.error is None else error_text(reply.error),
        dropped=reply.dropped,
    )
    return Encoded("", msgspec.json.encode(response), encoded.headers)


# ---------------------------------------------------------------- decoding Kafka records


def has_envelopes(topic: Topic[Any]) -> bool:
    """Return whether *topic*'s readers understand request and reply envelopes."""
    return topic.external or TopicEnvelope in topic._classes


def read(record: KafkaRecord, *, opens: bool) -> tuple[Any, Key | None]:
    """Return a record's message and key.

    If *opens* is true, a request or reply is recognized and returned as a `TopicEnvelope`.
    """
    value = record.value()
    headers = record.headers()
    key = record.key()
    if key is not None:
        key = key.decode(errors="surrogateescape")
    # Fast path for the usual record, which has no envelope and at most a type header. `bytes.find`
    # is faster than `in`.
    if value is not None and not (opens and value.find(_FAUST_MARK) >= 0):
        if not headers:
            return _new(Encoded, ("", value, ())), key
        if len(headers) == 1 and headers[0][0] == TYPE:
            return _new(Encoded, (_text(headers[0][1]), value, ())), key
    pairs: Sequence[Header] = headers or ()
    by_name = dict(pairs)
    return _read_message(value, pairs, by_name, opens=opens), _typed_key(key, by_name)


def read_timestamp(record: KafkaRecord) -> int | None:
    """Return a record's original timestamp, from before any forwarding, in milliseconds."""
    for name, data in record.headers() or ():
        if name == _TIMESTAMP:
            with suppress(TypeError, ValueError):
                return int(data)
    _kind, milliseconds = record.timestamp()
    return milliseconds if milliseconds >= 0 else None


def _typed_key(key: str | None, headers: Mapping[str, bytes | None]) -> Key | None:
    if key is not None and _KEY_TYPE in headers:
        with suppress(ValueError):
            return int(key)
    return key


def _read_message(
    value: bytes | None,
    headers: Sequence[Header],
    by_name: Mapping[str, bytes | None],
    *,
    opens: bool,
) -> Encoded | TopicEnvelope | Resent:
    foreign = [
        (name, data)
        for name, data in headers
        if name in (ROUTE, DETAILS) or not name.startswith(EFFACTOR_PREFIX)
    ]
    if value is None:
        encoded = TOMBSTONE._replace(headers=foreign)
    else:
        encoded = Encoded(_text(by_name.get(TYPE)), value, foreign)
    message = _with_envelope(encoded, by_name) if opens else encoded
    if _DEAD_LETTER_GROUP in by_name:
        group = _text(by_name[_DEAD_LETTER_GROUP])
        return Resent(message, group, _text(by_name.get(_DEAD_LETTER_ID)))
    return message


def _with_envelope(
    message: Encoded, headers: Mapping[str, bytes | None]
) -> Encoded | TopicEnvelope:
    """Return a `TopicEnvelope` if *message* is a request or reply, otherwise *message* itself."""
    if _FAUST_MARK in message.data and (envelope := _read_faust_envelope(message)):
        return envelope
    if headers.get(REPLY_TO):
        return TopicEnvelope(
            message,
            correlation_id=_text(headers.get(CORRELATION_ID)),
            reply_to=_text(headers.get(REPLY_TO)),
            asked_group=_text(headers.get(_ASKED_GROUP)),
        )
    return message


def _read_faust_envelope(message: Encoded) -> TopicEnvelope | None:
    try:
        envelope = msgspec.json.decode(message.data, type=_FaustEnvelope)
    except ValueError, msgspec.DecodeError, RecursionError:
        return None
    if _FAUST_MARK.decode() not in envelope.faust.get("ns", ""):
        return None
    data = bytes(envelope.value)
    # A string in an envelope is JSON. Without a type name, a text topic would keep its quotes.
    type_name = envelope.type or ("str" if data.startswith(b'"') else "")
    return TopicEnvelope(
        Encoded(type_name, data, message.headers),
        correlation_id=envelope.correlation_id,
        reply_to=envelope.reply_to or "",
        error=None if envelope.error is None else RuntimeError(envelope.error),
        dropped=envelope.dropped,
    )


def _text(data: bytes | None) -> str:
    return data.decode(errors="replace") if data else ""


# ---------------------------------------------------------------- dead letters


def dead_letter_topic(source: str, app: str) -> Topic[Any]:
    """Return the compacted topic that stores the dead letters from the topic *source*.

    *app* is the id of the app that the consumer group belongs to, or "". The name is prefixed with
    this id, because the app's ACLs may allow writing only to topics with that prefix.
    """
    is_foreign = app and not source.startswith(f"{app}-")
    stem = f"{app}-{source}" if is_foreign else source
    name = stem[: _LONGEST_NAME - len(DEAD_LETTERS)] + DEAD_LETTERS
    return Topic(name, object, None, 1, Codec(), compact=True, source=source)


def may_have_dead_letters(name: str, source: str | None) -> bool:
    """Return whether *name* could be the dead-letter topic of *source* (of any topic if None)."""
    # A name of maximum length may have been truncated, so we cannot compare it with `source`.
    if source is None or len(name) == _LONGEST_NAME:
        return name.endswith(DEAD_LETTERS)
    return f"-{name}".endswith(f"-{source}{DEAD_LETTERS}")


def write_dead_letter(
    topic: Topic[Any],
    record: KafkaRecord | None,
    batch: Batch,
    number: int,
    group: str,
    reason: str,
) -> OutgoingRecord:
    """Build the dead-letter record for *record*, keyed by "topic/partition/offset/group".

    If *record* is None, the dead letter has no copy of the message, and only says where to find it.
    """
    key = f"{batch.position_of(number)}/{group}".encode()
    headers = _dead_letter_headers(group, batch.id_of(number), reason)
    if record is None:
        return OutgoingRecord(topic, b"", key, headers)
    headers[_DEAD_LETTER_KEY] = record.key()
    if (timestamp := read_timestamp(record)) is not None:
        headers[_TIMESTAMP] = b"%d" % timestamp
    value = record.value()
    # Store a tombstone as JSON `null`. A real tombstone would delete the dead letter from its
    # compacted topic.
    if value is None:
        value = TOMBSTONE.data
        headers[TYPE] = TOMBSTONE.type_name.encode()
    foreign = [(name, data) for name, data in record.headers() or () if name != ORIGIN]
    return OutgoingRecord(topic, value, key, headers, foreign=foreign)


def write_new_dead_letter(topic: Topic[Any], dead_letter: StoredDeadLetter) -> OutgoingRecord:
    """Build the dead-letter record for a message that was never stored in Kafka.

    If `dead_letter.message` is None, the record has only the id and the reason.
    """
    entry = dead_letter.entry.encode()
    headers = _dead_letter_headers(dead_letter.group, dead_letter.id, dead_letter.reason)
    message: Encoded | None = dead_letter.message
    if message is None:
        return OutgoingRecord(topic, b"", entry, headers)
    key = dead_letter.key
    headers[_DEAD_LETTER_KEY] = None if key is None else str(key).encode(errors="surrogateescape")
    if isinstance(key, int):
        headers[_KEY_TYPE] = b"int"
    if (timestamp := to_milliseconds(dead_letter.timestamp)) is not None:
        headers[_TIMESTAMP] = b"%d" % timestamp
    headers[TYPE] = message.type_name.encode()
    return OutgoingRecord(topic, message.data, entry, headers, foreign=message.headers)


def _dead_letter_headers(group: str, message_id: str, reason: str) -> dict[str, bytes | None]:
    return {
        _DEAD_LETTER_GROUP: group.encode(),
        _DEAD_LETTER_ID: message_id.encode(),
        _DEAD_LETTER_REASON: reason.encode(errors="backslashreplace"),
    }


def read_dead_letter(record: KafkaRecord) -> StoredDeadLetter | None:
    """Parse a record from a dead-letter topic. Return None if it is not a valid dead letter."""
    headers: Sequence[Header] = record.headers() or ()
    by_name = dict(headers)
    message = _read_message(record.value(), headers, by_name, opens=False)
    if type(message) is not Resent or _DEAD_LETTER_REASON not in by_name:
        return None
    key = by_name.get(_DEAD_LETTER_KEY)
    _kind, milliseconds = record.timestamp()
    try:
        topic, partition, _offset = message.id.split("/")
        return StoredDeadLetter(
            topic=topic,
            partition=int(partition),
            group=message.group,
            id=message.id,
            reason=_text(by_name[_DEAD_LETTER_REASON]),
            key=_typed_key(None if key is None else _text(key), by_name),
            message=message.message,
            time=datetime.fromtimestamp(milliseconds / 1000, UTC),
            entry=_text(record.key()),
            timestamp=to_datetime(read_timestamp(record)),
        )
    except ValueError:
        return None


def resent(record: KafkaRecord, dead_letter: StoredDeadLetter) -> OutgoingRecord:
    """Build the record that resends a dead letter to its consumer group.

    Raises:
        LookupError: If the dead letter has no copy of the original message.
    """
    headers: Sequence[Header] = record.headers()
    by_name = dict(headers)
    if _DEAD_LETTER_KEY not in by_name:
        raise LookupError(
            f"{dead_letter.id} cannot be sent again: its dead letter only names its position; "
            "copy the record from there, and drop the dead letter"
        )
    left_out = {_DEAD_LETTER_REASON, _DEAD_LETTER_KEY}
    return OutgoingRecord(
        topic=Topic(dead_letter.topic, object, None, 1, Codec()),
        value=None if dead_letter.message._is_tombstone else record.value(),
        key=by_name[_DEAD_LETTER_KEY],
        headers={},
        partition=dead_letter.partition,
        foreign=[(name, data) for name, data in headers if name not in left_out],
    )
