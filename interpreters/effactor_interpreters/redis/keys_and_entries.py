"""The Redis keys that a mailbox uses, and the format of its stream entries.

For the mailbox `orders`, the keys are the stream `orders`, its limit `orders:maxlen`, and the
stream `orders:dead-letters`. A client that asks has the stream `effactor:replies:<name>`.
"""

from typing import Any, Final

from effactor_interpreters.redis.server import Entry, Fields

BLOCK_MILLISECONDS: Final = 1000


PAGE: Final = 100


def dead_letters_key(key: str) -> str:
    return f"{key}:dead-letters"


def maxlen_key(key: str) -> str:
    return f"{key}:maxlen"


def replies_key(client: str) -> str:
    return f"effactor:replies:{client}"


def flatten_fields(fields: Fields) -> list[bytes]:
    """Flatten *fields* to `[name, value, ...]`, as XADD expects."""
    return [part for field in fields.items() for part in field]


def entries_of(reply: list[Any]) -> list[Entry]:
    """Parse a Redis reply that lists stream entries."""
    return [
        Entry(position, dict(zip(parts[::2], parts[1::2], strict=True)))
        for position, parts in reply
    ]


def entries_of_read(reply: list[Any] | None) -> list[Entry]:
    """Read the reply of XREAD or XREADGROUP for one stream."""
    if not reply:
        return []
    [(_key, entries)] = reply
    return entries_of(entries)
