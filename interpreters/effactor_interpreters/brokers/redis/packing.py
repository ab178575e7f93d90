"""The format of messages on a Redis server."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.topics._codecs import Encoded

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor.topics._topic import Topic


def pack(encoded: Encoded) -> bytes:
    """Write a message: the name of its type, a line feed, and its JSON."""
    return encoded.type_name.encode() + b"\n" + encoded.data


def unpack(packed: bytes) -> Encoded:
    """Return the message again."""
    name, _, data = packed.partition(b"\n")
    return Encoded(name.decode(), data)


def to_bytes(value: Any) -> bytes:
    """Write a part of a command."""
    return value if isinstance(value, bytes) else str(value).encode()


def pairs(flat: list[bytes]) -> Iterator[tuple[bytes, bytes]]:
    """Yield the pairs of a list that Redis gives instead of a dict."""
    return zip(flat[::2], flat[1::2], strict=True)


def wrong_partitions(topic: Topic[Any], known: int) -> ValueError:
    """Return the error for a topic that others use with another number of partitions."""
    return ValueError(
        f"topic {topic.name!r} has {known} partitions, not {topic.partitions}; use the same number "
        "everywhere"
    )
