"""The messages of Postgres's protocol, version 3, as far as a link has to read them.

Source: "Frontend/Backend Protocol", in the documentation of PostgreSQL.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

# The codes that the first message of a connection has in place of a version.
CANCEL_CODE: Final = 80877102
ENCRYPTION_CODES: Final = frozenset((80877103, 80877104))

# What a client sends.
BIND: Final = b"B"
COPY_ENDS: Final = (b"c", b"f")
EXECUTE: Final = b"E"
PARSE: Final = b"P"
QUERY: Final = b"Q"
SYNC: Final = b"S"
TERMINATE: Final = b"X"
FLUSHES: Final = (SYNC, QUERY, b"H", b"F", b"p")
"""After these the client waits: Sync, Query, Flush, FunctionCall, and a password."""

# What a server sends.
AUTHENTICATION: Final = b"R"
BACKEND_KEY: Final = b"K"
COMMAND_COMPLETE: Final = b"C"
COPY_IN: Final = b"G"
ERROR: Final = b"E"
PARAMETER_TYPES: Final = b"t"
READY: Final = b"Z"

LOGIN: Final = AUTHENTICATION + READY
LAST_REPLIES: Final = {
    PARSE: b"1",
    BIND: b"2",
    b"C": b"3",  # Close
    b"D": b"Tn",  # Describe
    EXECUTE: b"CIs",
    SYNC: READY,
    QUERY: READY,
    b"F": READY,
    b"p": LOGIN,
}
"""For each message of a client that gets a reply, the kinds of messages that can end the reply."""

LOGIN_CONTINUES: Final = frozenset((0, 12))
"""The codes of `AUTHENTICATION` after which the server sends more: success, and SASL's last."""

SYNC_MESSAGE: Final = SYNC + (4).to_bytes(4)
FLUSH_MESSAGE: Final = b"H" + (4).to_bytes(4)

_HEAD: Final = 5
"""Bytes before the body: the kind, and a length that counts itself."""
_INTEGERS: Final = frozenset((20, 21, 23))
"""The ids of the types bigint, smallint and integer."""


class WireMessage(NamedTuple):
    """A message with its kind, which is one letter, and the offset at which the next one begins."""

    kind: bytes
    body: bytes
    end: int


def messages_in(data: bytearray) -> Iterator[WireMessage]:
    """Read the whole messages at the beginning of some data."""
    start = 0
    while start + _HEAD <= len(data):
        end = start + 1 + max(4, int.from_bytes(data[start + 1 : start + _HEAD]))
        if end > len(data):
            return
        yield WireMessage(bytes(data[start : start + 1]), bytes(data[start + _HEAD : end]), end)
        start = end


def query(sql: bytes) -> bytes:
    """Make the message of a simple query."""
    return QUERY + (len(sql) + _HEAD).to_bytes(4) + sql + b"\0"


def database_of(startup: bytes) -> str:
    """Read the database of a login. After its length and its code, it has names and values."""
    words = startup[8:].decode(errors="replace").split("\0")
    settings = dict(zip(words[::2], words[1::2], strict=False))
    return settings.get("database") or settings.get("user", "")


def cancel_request(key: bytes) -> bytes:
    """Make the message that cancels the statement of the connection with this `BACKEND_KEY`."""
    return struct.pack("!ii", 8 + len(key), CANCEL_CODE) + key


def text_of(value: bytes) -> str:
    """Decode a text up to its zero byte."""
    return value.partition(b"\0")[0].decode(errors="replace")


def error_field(body: bytes, code: bytes) -> str:
    """Return a field of an `ERROR`: M is its message, and C its SQLSTATE."""
    return next((text_of(field[1:]) for field in body.split(b"\0") if field[:1] == code), "")


@dataclass(slots=True)
class PreparedSql:
    """A prepared statement, with the ids of its parameters' types as far as they are known."""

    sql: str
    types: Sequence[int] = ()


def read_types(body: bytes) -> Sequence[int]:
    """Read a count and as many ids of types, as `PARSE` and `PARAMETER_TYPES` have them."""
    return struct.unpack_from(f"!{int.from_bytes(body[:2])}I", body, 2)


def read_parameters(body: bytes, types: Sequence[int]) -> list[int | None]:
    """Read the parameters of `BIND`, from after its two names; None for all but integers."""
    # A count and the formats, then a count and the values, each after its length. No format means
    # text, and a single one holds for all values.
    formats = struct.unpack_from(f"!{int.from_bytes(body[:2])}h", body, 2) or (0,)
    offset = 4 + 2 * int.from_bytes(body[:2])
    parameters: list[int | None] = []
    for index, type_id in enumerate(types):
        size = max(0, int.from_bytes(body[offset : offset + 4], signed=True))  # NULL has -1
        value = body[offset + 4 : offset + 4 + size]
        offset += 4 + size
        is_binary = formats[min(index, len(formats) - 1)]
        if type_id not in _INTEGERS or not value:
            parameters.append(None)
        elif is_binary:
            parameters.append(int.from_bytes(value, signed=True))
        else:
            parameters.append(int(value) if value.removeprefix(b"-").isdigit() else None)
    return parameters
