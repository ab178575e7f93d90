"""`Topic`, a named channel for messages, and `Subscription`, the options of a subscriber."""

import builtins
import re
from collections.abc import Callable, Hashable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field, fields
from functools import lru_cache
from types import NoneType, UnionType
from typing import Any, Final, Generic, Literal, TypeVar, final, get_args, overload
from zlib import crc32

from effactor._internal.arguments import (
    Duration,
    check_callable,
    check_choice,
    check_not_async,
    check_type,
    count,
    in_seconds,
)
from effactor._internal.input_limits import USE_A_HASH, check_key
from effactor._internal.predicates import holds
from effactor._internal.quoting import error_text, outlined, quoted
from effactor._internal.type_aliases import unaliased
from effactor.actors._annotations import message_types
from effactor.programs._spelling import Spelling, spelled
from effactor.programs._type_hints import format_type
from effactor.schedules._kinds import exponential
from effactor.schedules._schedule import Schedule, require_schedule
from effactor.topics._codecs import ENVELOPE_NAME, TOMBSTONE, Codec, Encoded, TopicEnvelope
from effactor.topics._errors import Undecodable as UndecodableError
from effactor.topics._errors import Unencodable

Published = TypeVar("Published")
M = TypeVar("M", default=Any)

Key = str | int
"""The key of a message, which selects its partition."""

# A key is written as text, and Python refuses to convert an integer of more than 4,300 digits.
_KEY_BOUND: Final[int] = 10**1000
# The other surrogates stand for bytes of a foreign key that is not UTF-8 (`surrogateescape`).
_WITHOUT_BYTES: Final = re.compile(r"[\ud800-\udc7f\udd00-\udfff]")

# Messages with these type names hold bytes as Base64 in JSON. An app's topic of bytes gets any
# other message as it is stored, whichever type its sender has declared.
_WRAPPED_BYTES: Final = ("bytes", ENVELOPE_NAME)

# The characters that Kafka allows in a topic name, plus ":" and "=".
_NAME: Final = re.compile(r"[\w.:=-]{1,249}", re.ASCII)
_REPLY_TOPIC: Final = re.compile(r".+-replies-[0-9a-f]{32}|f-reply-[0-9a-f-]{36}")


def is_reply_topic(name: str) -> bool:
    """Return whether *name* is the private reply topic of an effactor or Faust process."""
    return _REPLY_TOPIC.fullmatch(name) is not None


@final
@dataclass(frozen=True, slots=True)
class Topic(Generic[Published]):  # noqa: UP046
    """A named channel for messages. Create it with `topic(...)`.

    Attributes:
        name: The name, the same in all processes.
        type: The class of its messages, or a union of classes.
        key: A function that returns the key of a message, or None.
        partitions: The number of partitions. Messages with the same key are in one partition, in
            order.
        codec: The codec for other processes.
        compact: Whether the broker keeps the last message of each key.
        external: Whether it is treated as a topic that other programs use, like those of an `App`.
            Its messages are encoded also in memory. If it has one type, they are decoded by their
            fields. If it exists, it keeps its number of partitions. Whatever its type, None is a
            message of it: a tombstone.
        source: For an internal topic, the name of the topic that its messages are made from. It is
            replicated like that topic. Unless it is compact, it has only one consumer group.
    """

    name: str
    type: Any
    key: Callable[[Published], Key] | None
    partitions: int
    codec: Codec
    compact: bool = False
    external: bool = field(default=False, repr=False)
    source: str = field(default="", repr=False, compare=False)
    # Write `builtins.type`, because the field `type` shadows the builtin in this class.
    _classes: tuple[builtins.type[Any], ...] = field(init=False, repr=False, compare=False)
    # The topic's only message class, or `object` if it has several.
    _only: builtins.type[Any] = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        """Check the fields."""
        if not isinstance(self.name, str) or not _NAME.fullmatch(self.name):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise ValueError(
                "topic: name must be 1 to 249 letters, digits or any of . _ - : =, got "
                f"{quoted(self.name)}"
            )
        where = f"topic {self.name!r}"
        classes = tuple(message_types(where, self.type))
        object.__setattr__(self, "_classes", classes)
        value_classes = [cls for cls in classes if cls not in (TopicEnvelope, NoneType)]
        only = value_classes[0] if len(value_classes) == 1 else object
        object.__setattr__(self, "_only", only)
        check_callable(where, "key", self.key, "a function of a message", optional=True)
        count(where, "partitions", self.partitions)
        check_type(where, "codec", self.codec, Codec, "a Codec")

    @property
    def _is_retained(self) -> bool:
        """Whether the broker keeps messages until the first consumer group joins.

        This is true for the event topics of an `App`.
        """
        return self.external and not self.compact and self.type is not TopicEnvelope

    def _key_of(self, message: Published, key: Key | None = None) -> Key | None:
        """Check a message and return its key.

        Args:
            message: The message.
            key: The key from the publisher, or None.

        Returns:
            *key*, or the result of the topic's key function, or None.

        Raises:
            TypeError: If the message has the wrong type, or the key is not a string or integer.
            ValueError: If the topic is compact, and the message has no key. Also if the key
                exceeds its limits.
        """
        if not isinstance(message, self._classes) and not (message is None and self.external):
            raise TypeError(
                f"topic {self.name!r} has messages of {format_type(self.type)}, "
                f"got {outlined(message)}"
            )
        if key is None and self.key is not None:
            key = self.key(message)
        if key is not None and not isinstance(key, str | int):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"topic {self.name!r}: a key must be a string or an integer, got {outlined(key)}"
            )
        if key is not None:
            _check_message_key(self.name, key)
        if key is None and self.compact:
            raise ValueError(
                f"topic {self.name!r} is compact, so each message needs a key: publish with key=..."
            )
        return key

    def _encode(self, message: object, max_bytes: int | None = None) -> Encoded:
        """Encode a message for other programs. A topic of text or bytes does not use JSON.

        Raises:
            Unencodable: If this is impossible, or its JSON is certain to take over *max_bytes*.
        """
        if self._only is bytes and type(message) is bytes:
            return Encoded("", message)
        if self._only is str and type(message) is str:
            try:
                return Encoded("", message.encode())
            except UnicodeEncodeError as error:
                reason = f"a text topic needs UTF-8 ({error_text(error)}); put it into a dataclass"
                raise Unencodable(message, reason) from None
        return self.codec._encode(message, max_bytes)

    def _decode(self, encoded: Encoded) -> Any:
        """Decode a message.

        A message without a type name is decoded as the topic's only type, or else as plain JSON.

        Raises:
            Undecodable: If the data is invalid, or has the wrong type for this topic.
        """
        name, data, _ = encoded
        if self.external and name == TOMBSTONE.type_name and encoded._is_tombstone:
            return None
        if self._only is bytes and (not name or (self.external and name not in _WRAPPED_BYTES)):
            return data
        if not name and self._only is str:
            try:
                return data.decode()
            except UnicodeError as error:
                advice = "; write value_type=bytes" if self.external else ""
                raise UndecodableError(name, data, f"{error}{advice}") from error
        if self.external or not name:
            encoded = self.codec._named_as(encoded, self._only)
        try:
            message = self.codec.decode(encoded)
        except UndecodableError as error:
            if not self._is_retained:
                raise
            advice = 'correct the producer or value_type=, which is "raw" if the data is not JSON'
            reason = f"{error.reason}; {advice}"
            raise UndecodableError(encoded.type_name, data, reason) from error.__cause__
        if not isinstance(message, self._classes):
            what = f"topic {self.name!r} has messages of {format_type(self.type)}"
            if not name:
                what += "; the record names no class, so give the topic a single type, or dict"
            raise UndecodableError(name, data, what)
        return message

    def _partition_of(self, key: Key, partitions: int | None = None) -> int:
        """Return the number of the partition for a key, in memory.

        Args:
            key: The key.
            partitions: How many the topic has at the broker; None for as many as it declares.
        """
        key_hash = crc32(str(key).encode("utf-8", "surrogatepass"))
        return key_hash % (partitions or self.partitions)

    def __effactor_spelling__(self) -> Spelling:
        """Return the call that builds this topic, for the repr of a program."""
        codec: Codec | None = self.codec
        with suppress(TypeError):  # the default codec may be unable to encode the type
            if codec == topic(self.name, self.type).codec:
                codec = None
        return spelled(
            topic,
            self.name,
            self.type,
            key=self.key,
            partitions=self.partitions,
            codec=codec,
            compact=self.compact,
        )


@overload
def topic(
    name: str,
    type: UnionType,
    *,
    key: Callable[[Any], Key] | None = None,
    partitions: int = 1,
    codec: Codec | None = None,
    compact: bool = False,
) -> Topic[Any]: ...
@overload
def topic[Published](
    name: str,
    type: type[Published],
    *,
    key: Callable[[Published], Key] | None = None,
    partitions: int = 1,
    codec: Codec | None = None,
    compact: bool = False,
) -> Topic[Published]: ...
def topic(
    name: str,
    type: Any,  # noqa: A002
    *,
    key: Callable[[Any], Key] | None = None,
    partitions: int = 1,
    codec: Codec | None = None,
    compact: bool = False,
) -> Topic[Any]:
    """Create a topic with a name and a message type.

    Args:
        name: The name, up to 249 letters, digits or any of `. _ - : =`.
        type: The class of its messages, or a union: `topic("orders", Placed | Cancelled)`. For a
            union, mypy needs an annotation: `orders: Topic[Placed | Cancelled] = ...`.
        key: A function that returns the key of a message, a string or an integer. Messages with the
            same key stay in order. None if messages have no keys, or publishers set them.
        partitions: The number of partitions, which limits how many messages a consumer group
            handles at the same time. It must be the same in all processes.
        codec: The codec for other processes; None for a `Codec` of *type*.
        compact: Whether the broker keeps the last message of each key. The message None deletes
            its key.

    Returns:
        The topic.

    Raises:
        ValueError: If *name* is not allowed, or *partitions* less than 1.
    """
    declared = unaliased(type)
    if codec is None:
        classes = tuple(message_types(f"topic {name!r}", declared))
        codec = Codec() if object in classes else Codec(declared)
        with suppress(TypeError):  # an annotation can be unhashable
            codec = _first_equal_to(codec)
    return Topic(name, declared, key, partitions, codec, compact)


@lru_cache(maxsize=256)
def _first_equal_to(codec: Codec) -> Codec:
    """Let the topics of one type share a codec, and with it the encoders that it has compiled.

    A service may have a topic for each room, and create it anew for each message.
    """
    return codec


Undecodable = Literal["dead_letter", "skip", "stop"]

MAX_ATTEMPTS: Final = 15
PAUSE: Final = exponential(0.1, cap=10)
"""The default pauses between attempts to handle a message.

Over `MAX_ATTEMPTS` attempts they add up to 83 seconds, so a message survives a one-minute outage.
"""


def check_attempts(where: str, max_attempts: int, pause: Schedule[Any]) -> None:
    """Check the options `max_attempts` and `pause`."""
    count(where, "max_attempts", max_attempts)
    require_schedule(where, "pause", pause, "a Schedule, such as spaced(5)")


@final
@dataclass(frozen=True, slots=True)
class Prefix:
    """All topics whose names start with a text: `Prefix("orders.")`.

    Attributes:
        text: The text. An empty text matches all topics.
    """

    text: str

    def __post_init__(self) -> None:
        """Check that `text` is a string."""
        check_type("Prefix", "text", self.text, str, "a string")

    def __call__(self, name: str) -> bool:
        """Return whether the topic name *name* starts with this prefix."""
        return name.startswith(self.text)


MAX_QUEUED_MESSAGES: Final = 10_000
"""The maximum number of messages that may be queued for one subscriber.

A subscriber that falls further behind fails, so that publishers never wait and memory is bounded.
"""


@final
@dataclass(frozen=True, slots=True)
class Subscription(Generic[M]):
    """A subscription to topics: `Subscription(orders, group="billing")`.

    Without a group, each subscriber receives every new message, at most once. With a group, each
    message is delivered to one member of the group, and again until it has been handled.

    Attributes:
        topics: A `Topic`, a `Prefix`, or a function that returns whether a topic name matches.
        group: Name of the consumer group, or None. A group requires a `Topic`.
        own: Whether the subscriber also receives its own messages.
        max_attempts: The maximum number of deliveries in a group. After that, the message is a dead
            letter. A delivery fails if the handler raises, or its member stops or loses the lease.
        lease: Seconds after which another member of the group gets the messages of a silent member.
            A running handler keeps its message, unless it blocks the event loop for that long.
        undecodable: What to do with a message that cannot be decoded: make it a `"dead_letter"`,
            ignore it (`"skip"`), or end the subscription (`"stop"`). Skip on a topic that also has
            the messages of other services; stop if no message may be passed over.
        pause: The pauses between the attempts in a group. The schedule gets the exceptions of the
            handler; if it ends, the message is a dead letter immediately. By default, a pause
            doubles from 0.1 to 10 seconds, so that the last attempt is 83 seconds after the first.
    """

    topics: Topic[M] | Prefix | Callable[[str], bool]
    group: str | None = None
    own: bool = False
    max_attempts: int = MAX_ATTEMPTS
    lease: Duration = 60.0
    undecodable: Undecodable = "dead_letter"
    pause: Schedule[Any] = field(default=PAUSE, hash=False)

    def __post_init__(self) -> None:
        """Check the fields."""
        where = "Subscription"
        is_function = callable(self.topics) and not isinstance(self.topics, type)
        if not (is_function or hasattr(self.topics, "partitions")):
            got = quoted(self.topics)
            is_name = isinstance(self.topics, str)
            hint = f"; write topic({got}, ...) or Prefix({got})" if is_name else ""
            expected = "a Topic, a Prefix or a function of a name"
            raise TypeError(f"{where}: topics must be {expected}, got {got}{hint}")
        check_not_async(where, "topics", self.topics)
        if self.group is not None:
            if not isinstance(self.group, str) or not self.group:  # pyright: ignore[reportUnnecessaryIsInstance]
                raise ValueError(
                    f"{where}: group must be a non-empty string, got {quoted(self.group)}"
                )
            if not isinstance(self.topics, Topic):
                raise TypeError(
                    f"{where}: group {self.group!r} requires a single Topic, got "
                    f"{quoted(self.topics)}"
                )
            if self.own:
                raise ValueError(
                    f"{where}: own=True cannot be used with a group; leave one of them out"
                )
        check_attempts(where, self.max_attempts, self.pause)
        object.__setattr__(self, "lease", in_seconds(where, "lease", self.lease, above=True))
        check_choice(where, "undecodable", self.undecodable, get_args(Undecodable))

    def _matches(self, name: str) -> bool:
        """Return whether the subscription includes the topic with this name."""
        if isinstance(self.topics, Topic):
            return self.topics.name == name
        return holds("Subscription", self.topics(name), "decide by the name of the topic alone")

    def describe(self) -> str:
        """Describe the topics and the group in a few words."""
        topics = self.topics
        text = topics.name if isinstance(topics, Topic) else quoted(topics)
        if self.group is not None:
            text += f" as {self.group}"
        return text

    def __effactor_spelling__(self) -> Spelling:
        """Return the call that builds this subscription, for the repr of a program."""
        options = {each.name: getattr(self, each.name) for each in fields(self)[1:]}
        return spelled(Subscription, self.topics, **options)


def as_written(subscription: Subscription[Any]) -> object:
    """Undo `subscription_of`: return only the topic of a subscription that has no options."""
    topics = getattr(subscription, "topics", None)
    is_plain = isinstance(topics, Topic) and subscription == Subscription(subscription.topics)
    return subscription.topics if is_plain else subscription


def subscription_of[M = Any](where: str, wanted: Topic[M] | Subscription[M]) -> Subscription[M]:
    """Return *wanted* as a `Subscription`, wrapping a bare `Topic` if necessary."""
    if isinstance(wanted, Subscription):
        return wanted
    if isinstance(wanted, Topic):  # pyright: ignore[reportUnnecessaryIsInstance]
        return Subscription(wanted)
    hint = "; write Subscription(...)" if callable(wanted) else ""
    raise TypeError(f"{where}: expected a Topic or a Subscription, got {quoted(wanted)}{hint}")


def route[R: Hashable](
    subscriptions: Iterable[tuple[Subscription[Any], R]], name: str, sender: R | None = None
) -> tuple[R, ...]:
    """Return the receivers of a message.

    Args:
        subscriptions: All subscriptions without a group, each with its subscriber.
        name: Name of the topic that the message is published to.
        sender: The publisher, if it is a subscriber, or None.

    Returns:
        The subscribers, each once, in the order of their first matching subscription. The sender is
        included only if its subscription has `own=True`.
    """
    receivers = (
        subscriber
        for subscription, subscriber in subscriptions
        if (subscription.own or subscriber != sender) and subscription._matches(name)
    )
    return tuple(dict.fromkeys(receivers))


def _check_message_key(topic_name: str, key: Key) -> None:
    """Raise `ValueError` unless every broker can write *key*."""
    where = f"topic {topic_name!r}"
    if isinstance(key, int):
        if abs(key) >= _KEY_BOUND:
            raise ValueError(
                f"{where}: key must have at most 1000 digits, got {outlined(key)}; {USE_A_HASH}"
            )
        return
    check_key(where, "key", key)
    if not key.isascii() and _WITHOUT_BYTES.search(key):
        raise ValueError(
            f"{where}: key must not contain a lone surrogate, got {outlined(key)}; {USE_A_HASH}"
        )
