"""Wrap JSON texts in Temporal payloads, with an optional metadata dict that we call the label.

The payloads go through the client's codec, but bypass its payload converter. The converter would
escape them as strings, and a 1 MiB text could then exceed Temporal's 2 MiB limit.
"""

import json
import zlib
from typing import Any, Final

from temporalio.api.common.v1 import Payload
from temporalio.common import RawValue

from effactor_interpreters.durable.records.events import to_json

# The maximum size of a payload, in bytes. This is a little below Temporal's limit of 2 MiB, to
# leave room for a payload codec's overhead. We can raise it if Temporal raises its default:
# https://docs.temporal.io/troubleshooting/blob-size-limit-error
LARGEST_PAYLOAD: Final = 2_000_000
_JSON: Final = b"json/plain"
_NULL: Final = b"binary/null"
_ZLIB: Final = b"binary/effactor-zlib"
_LABEL: Final = "effactor"
# The size in bytes from which payloads are compressed. Smaller payloads stay uncompressed, so that
# Temporal's tools can show them.
_COMPRESSION_THRESHOLD: Final = 50_000
_LARGEST_TEXT: Final = 100_000_000  # bounds the decompressed size of a forged payload, in bytes


def payload_of(text: str, /, **label: object) -> RawValue:
    """Wrap a JSON text in a payload, and store *label* in the payload's metadata."""
    metadata = {"encoding": _JSON}
    if label:
        metadata[_LABEL] = to_json(label).encode()
    return RawValue(Payload(metadata=metadata, data=text.encode()))


def text_in(value: RawValue) -> str:
    """Return the payload's JSON text. For other encodings, return a text that is invalid JSON."""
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
    """Return the label that `payload_of` has stored, or {} if the payload is not ours."""
    try:
        label: dict[str, Any] = json.loads(value.payload.metadata.get(_LABEL, b"{}"))
    except ValueError, RecursionError:
        return {}
    return label if type(label) is dict else {}


def packed(data: object) -> RawValue:
    """Encode plain data, such as a named tuple, as a payload. Compress it if it is large."""
    text = to_json(data)
    if len(text) < _COMPRESSION_THRESHOLD:
        return payload_of(text)
    compressed = zlib.compress(text.encode(), zlib.Z_BEST_SPEED)
    return RawValue(Payload(metadata={"encoding": _ZLIB}, data=compressed))


def unpacked(value: RawValue) -> Any:
    """Decode a payload from `packed`. Tuples come back as lists."""
    data = value.payload.data
    if value.payload.metadata.get("encoding") == _ZLIB:
        data = zlib.decompressobj().decompress(data, _LARGEST_TEXT)
    return json.loads(data)
