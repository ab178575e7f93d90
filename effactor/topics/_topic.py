"""`Topic`: a named channel for messages, for publishers and subscribers."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, Generic, final, overload
from zlib import crc32

from typing_extensions import TypeVar

from effactor._arguments import count
from effactor._quoting import quoted
from effactor._type_hints import named
from effactor.actors._annotations import message_types
from effactor.topics._codecs import Codec

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import UnionType

Published = TypeVar("Published")

Key = str | int
"""The key of a message, which selects its partition."""

_NAME: Final = re.compile(r"[\w.:=-]{1,249}", re.ASCII)  # what Kafka allows, and ":" and "="


@final
@dataclass(frozen=True, slots=True)
class Topic(Generic[Published]):
    """A named channel for messages. Create it with `topic(...)`.

    Attributes:
        name: The name, the same in all processes.
        type: The class of its messages, or a union of classes.
        key: A function that returns the key of a message, or None.
        partitions: The number of partitions. Messages with the same key are in one partition, in
            order.
        codec: The codec for other processes.
        compact: Whether the broker keeps the last message of each key.
    """

    name: str
    type: Any
    key: Callable[[Published], Key] | None
    partitions: int
    codec: Codec
    compact: bool = False
    classes: tuple[type[Any], ...] = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        """Check the fields."""
        if not isinstance(self.name, str) or not _NAME.fullmatch(self.name):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise ValueError(
                "topic: name must be 1 to 249 letters, digits or any of . _ - : =, got "
                f"{quoted(self.name)}"
            )
        classes = tuple(message_types(f"topic {self.name!r}", self.type))
        object.__setattr__(self, "classes", classes)
        if self.key is not None and not callable(self.key):
            raise TypeError(
                f"topic {self.name!r}: key must be a function of a message, got {quoted(self.key)}"
            )
        count(f"topic {self.name!r}", "partitions", self.partitions)
        if not isinstance(self.codec, Codec):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f"topic {self.name!r}: codec must be a Codec, got {quoted(self.codec)}")

    def key_of(self, message: Published, key: Key | None = None) -> Key | None:
        """Check a message and return its key.

        Args:
            message: The message.
            key: The key from the publisher, or None.

        Returns:
            *key*, or the result of the topic's key function, or None.

        Raises:
            TypeError: If the message is none of this topic, or the key neither text nor integer.
            ValueError: If it has no key, and the topic keeps the last message of each.
        """
        if not isinstance(message, self.classes):
            raise TypeError(
                f"topic {self.name!r} has messages of {named(self.type)}, got {quoted(message)}"
            )
        if key is None and self.key is not None:
            key = self.key(message)
        if key is not None and not isinstance(key, str | int):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"topic {self.name!r}: a key must be a string or an integer, got {quoted(key)}"
            )
        if key is None and self.compact:
            raise ValueError(
                f"topic {self.name!r} is compact, so each message needs a key: publish with key=..."
            )
        return key

    def partition_of(self, key: Key) -> int:
        """Return the number of the partition for a key. It is the same in all processes."""
        return crc32(str(key).encode("utf-8", "surrogatepass")) % self.partitions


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
def topic(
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
        compact: Whether the broker keeps the last message of each key, for `Broker.latest`. The
            message None deletes its key.

    Returns:
        The topic.

    Raises:
        ValueError: If *name* is not allowed, or *partitions* less than 1.
    """
    if codec is None:
        classes = tuple(message_types(f"topic {name!r}", type))
        codec = Codec() if object in classes else Codec(type)
    return Topic(name, type, key, partitions, codec, compact)
