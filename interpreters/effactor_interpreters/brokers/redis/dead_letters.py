"""The entries of partitions, and of the stream of dead letters, as Python sees them.

An entry of a partition has one field: the key, with the message. If it was sent again, two more
follow: the only group that is to handle it, and its first id. An entry of `dead-letters` has one
field, the JSON of what is known about the message; then come the fields that it had in its
partition. The server copies these, so they need not be understood.
"""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

from effactor.topics._broker import MALFORMED, Resent, StoredLetter
from effactor_interpreters.brokers.redis.client import decode, unpack


def read_entry(fields: list[bytes]) -> tuple[Any, Any]:
    """Return the message and the key of an entry of a partition, as a `Batch` has them."""
    try:
        message, key = unpack(fields[1]), decode(fields[0], type=str | int | None)
    except Exception:
        message, key = MALFORMED, None
    if fields[2::2] == [b"group", b"id"]:
        return Resent(message, *(each.decode(errors="replace") for each in fields[3::2])), key
    return message, key


def read_letter(entry: bytes, fields: list[bytes]) -> StoredLetter:
    """Read an entry of the stream of dead letters."""
    message, key = read_entry(fields[2:4])
    if message is MALFORMED:
        message = message._replace(data=b" ".join(fields[2:]))
    time = datetime.fromtimestamp(int(entry.partition(b"-")[0]) / 1000, UTC)
    try:
        topic, partition, group, name, reason = decode(
            fields[1], type=tuple[str, int, str, str, str]
        )
    except ValueError:  # it must not hide the others, and can be dropped
        topic, partition, group, name, reason = "", 0, "", entry.decode(), "its entry is malformed"
    return StoredLetter(topic, partition, group, name, reason, key, message, time, entry.decode())
