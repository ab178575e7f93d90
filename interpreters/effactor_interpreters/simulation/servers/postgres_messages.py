"""The parts of the Postgres wire protocol (version 3) that the simulator's proxy must parse.

Source: "Frontend/Backend Protocol", in the documentation of PostgreSQL:
https://www.postgresql.org/docs/current/protocol-flow.html
"""

import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

# Special request codes, which a startup message has instead of a protocol version.
CANCEL_CODE: Final = 80877102
ENCRYPTION_CODES: Final = frozenset((80877103, 80877104))

# The types of messages from the client.
BIND: Final = b"B"
COPY_ENDS: Final = (b"c", b"f")
EXECUTE: Final = b"E"
PARSE: Final = b"P"
QUERY: Final = b"Q"
SYNC: Final = b"S"
TERMINATE: Final = b"X"
FLUSHES: Final = (SYNC, QUERY, b"H", b"F", b"p")
"""The messages after which a client waits for a reply: Sync, Query, Flush, FunctionCall and
PasswordMessage.
"""

# The types of messages from the server.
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
    b"C": b"3",  # Close is answered by CloseComplete
    b"D": b"Tn",  # Describe ends with RowDescription or NoData
    EXECUTE: b"CIs",
    SYNC: READY,
    QUERY: READY,
    b"F": READY,
    b"p": LOGIN,
}
"""Maps each client message type to the server message types that can complete its reply."""

LOGIN_CONTINUES: Final = frozenset((0, 12))
"""The codes of AuthenticationOk and AuthenticationSASLFinal, after which the server keeps sending.
"""

SYNC_MESSAGE: Final = SYNC + (4).to_bytes(4)
FLUSH_MESSAGE: Final = b"H" + (4).to_bytes(4)

_HEAD: Final = 5
"""The size of a message's header: one type byte, and a four-byte length that includes itself."""
_INTEGERS: Final = frozenset((20, 21, 23))
"""The ids of the types bigint, smallint and integer."""


class WireMessage(NamedTuple):
    """A protocol message. `kind` is its type byte, and `end` is its end offset in the buffer."""

    kind: bytes
    body: bytes
    end: int


def messages_in(data: bytearray) -> Iterator[WireMessage]:
    """Yield the complete messages at the start of *data*."""
    start = 0
    while start + _HEAD <= len(data):
        end = start + 1 + max(4, int.from_bytes(data[start + 1 : start + _HEAD]))
        if end > len(data):
            return
        yield WireMessage(bytes(data[start : start + 1]), bytes(data[start + _HEAD : end]), end)
        start = end


def query(sql: bytes) -> bytes:
    """Encode *sql* as a simple Query message."""
    return QUERY + (len(sql) + _HEAD).to_bytes(4) + sql + b"\0"


def database_of(startup: bytes) -> str:
    """Return the database name from the name-value pairs in a startup message."""
    words = startup[8:].decode(errors="replace").split("\0")
    settings = dict(zip(words[::2], words[1::2], strict=False))
    return settings.get("database") or settings.get("user", "")


def cancel_request(key: bytes) -> bytes:
    """Encode a CancelRequest. *key* holds the backend's process id and secret key."""
    return struct.pack("!ii", 8 + len(key), CANCEL_CODE) + key


def text_of(value: bytes) -> str:
    """Decode a null-terminated string."""
    return value.partition(b"\0")[0].decode(errors="replace")


def error_field(body: bytes, code: bytes) -> str:
    """Return a field of an error response. The *code* "M" is the message, "C" the SQLSTATE."""
    return next((text_of(field[1:]) for field in body.split(b"\0") if field[:1] == code), "")


@dataclass(slots=True)
class PreparedSql:
    """A prepared statement, with the ids of its parameters' types as far as they are known."""

    sql: str
    types: Sequence[int] = ()


def read_types(body: bytes) -> Sequence[int]:
    """Parse the list of parameter type ids in a Parse or ParameterDescription message."""
    return struct.unpack_from(f"!{int.from_bytes(body[:2])}I", body, 2)


def read_parameters(body: bytes, types: Sequence[int]) -> list[int | None]:
    """Return the integer parameters of a Bind message, with None for all other parameters.

    *body* starts after the names of the portal and the statement.
    """
    # The layout is: format count, formats, value count, length-prefixed values. With no formats,
    # all values are text. A single format applies to all values.
    formats = struct.unpack_from(f"!{int.from_bytes(body[:2])}h", body, 2) or (0,)
    offset = 4 + 2 * int.from_bytes(body[:2])
    parameters: list[int | None] = []
    for index, type_id in enumerate(types):
        # NULL has the length -1.
        size = max(0, int.from_bytes(body[offset : offset + 4], signed=True))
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
