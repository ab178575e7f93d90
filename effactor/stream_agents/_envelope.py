"""`Envelope`: a request to an agent over a topic, or its reply.

To ask an agent, other systems publish a message of type `effactor:Envelope` to its topic:

    {"type": "bank:Add", "value": {"a": 4, "b": 4},
     "reply_to": "replies-of-web-1", "correlation_id": "17"}

The reply is published to the topic `reply_to`, with the same correlation id. Its `value` is the
item that the agent yielded. Otherwise `error` is the exception of the agent, or `dropped` is the
reason for the missing reply. An event without a reply needs no envelope.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from functools import partial
from typing import Any, final

from effactor._quoting import error_text
from effactor.topics._codecs import Codec, Encoded


@final
@dataclass(frozen=True, slots=True)
class Envelope:
    """An event that expects a reply, or a reply.

    Attributes:
        value: The event, or the agent's reply. It may be `Encoded`.
        correlation_id: The id of the request, which the reply repeats.
        reply_to: Name of the topic for the reply; "" for none.
        error: The exception of the agent, or None.
        dropped: The reason for a missing reply, or "".
    """

    value: Any = field(compare=False)
    correlation_id: str = ""
    reply_to: str = ""
    error: Exception | None = field(default=None, compare=False)
    dropped: str = ""


def enveloping(codec: Codec) -> Codec:
    """Return a codec that also supports envelopes with the types of *codec*."""
    encode = partial(_plain, codec)
    return codec.with_(Envelope, name="effactor:Envelope", encode=encode, decode=_envelope)


def _plain(codec: Codec, envelope: Envelope) -> dict[str, Any]:
    name, data = codec.encode(envelope.value)
    return {
        "type": name,
        "value": json.loads(data),
        "reply_to": envelope.reply_to,
        "correlation_id": envelope.correlation_id,
        "error": None if envelope.error is None else error_text(envelope.error),
        "dropped": envelope.dropped,
    }


def _envelope(plain: dict[str, Any]) -> Envelope:
    error = plain.get("error")
    # null is the same as nothing, for systems that write it.
    texts = [plain.get(name) or "" for name in ("correlation_id", "reply_to", "dropped")]
    if not all(isinstance(text, str) for text in (plain["type"], *texts)):
        raise TypeError("type, correlation_id, reply_to and dropped must be strings")
    correlation_id, reply_to, dropped = texts
    return Envelope(
        Encoded(plain["type"], json.dumps(plain["value"]).encode()),
        correlation_id,
        reply_to,
        None if error is None else RuntimeError(error),
        dropped,
    )
