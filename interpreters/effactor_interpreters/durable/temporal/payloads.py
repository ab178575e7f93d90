"""Texts as payloads of Temporal.

They pass the client's codec, but not its payload converter: as strings they would be escaped, and
1 MiB could exceed Temporal's 2 MiB. The metadata of a payload has a label, which says what it is.
"""

from __future__ import annotations

import json
import zlib
from typing import Any, Final

from temporalio.api.common.v1 import Payload
from temporalio.common import RawValue

from effactor_interpreters.durable.events import to_json

LARGEST_PAYLOAD: Final = 2_000_000  # bytes; Temporal takes 2 MiB, and a codec adds some
_JSON: Final = b"json/plain"
_NULL: Final = b"binary/null"
_ZLIB: Final = b"binary/effactor-zlib"
_LABEL: Final = "effactor"
_COMPRESSED_FROM: Final = 50_000  # bytes; Temporal's tools can show a smaller payload as it is
_LARGEST_TEXT: Final = 100_000_000  # bytes to which a forged payload may expand


def payload_of(text: str, /, **label: object) -> RawValue:
    """Make the payload of a JSON text."""
    metadata = {"encoding": _JSON}
    if label:
        metadata[_LABEL] = to_json(label).encode()
    return RawValue(Payload(metadata=metadata, data=text.encode()))


def text_in(value: RawValue) -> str:
    """Read the JSON text of a payload. One of another encoding gives a text that is not JSON."""
    encoding = value.payload.metadata.get("encoding")
    if encoding == _NULL:
        return "null"
    if encoding == _JSON:
        try:
            return value.payload.data.decode()
        except UnicodeDecodeError:
            pass
    return "(a payload that is not JSON)"


def label_of(value: RawValue) -> dict[str, Any]:
    """Read the label of a payload; a foreign one has none."""
    try:
        label: dict[str, Any] = json.loads(value.payload.metadata.get(_LABEL, b"{}"))
    except (ValueError, RecursionError):
        return {}
    return label if type(label) is dict else {}


def packed(data: object) -> RawValue:
    """Make the payload of plain data, such as a named tuple. A large one is compressed."""
    text = to_json(data)
    if len(text) < _COMPRESSED_FROM:
        return payload_of(text)
    compressed = zlib.compress(text.encode(), zlib.Z_BEST_SPEED)
    return RawValue(Payload(metadata={"encoding": _ZLIB}, data=compressed))


def unpacked(value: RawValue) -> Any:
    """Read what `packed` has made; a tuple has become a list."""
    data = value.payload.data
    if value.payload.metadata.get("encoding") == _ZLIB:
        data = zlib.decompressobj().decompress(data, _LARGEST_TEXT)
    return json.loads(data)
