"""The log records of an engine, as JSON, with their messages."""

from __future__ import annotations

import json
from dataclasses import dataclass, fields
from enum import Enum
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from typing_extensions import TypeVar, override

from effactor._quoting import error_text
from effactor.traces._as_json import jsonable

if TYPE_CHECKING:
    from effactor.compat.autogen._ids import AgentId, MessageChannel

EVENT_LOGGER_NAME: Final = "agentopera.core.events"
"""The logger of these records, at level INFO. It has the name that existing log handlers expect."""

M_contra = TypeVar("M_contra", contravariant=True)


class MessageKind(Enum):
    """The kind of a message."""

    DIRECT = 1
    PUBLISH = 2
    RESPOND = 3


class DeliveryStage(Enum):
    """Whether a message is sent or delivered."""

    SEND = 1
    DELIVER = 2


class _Record:
    """A log record, whose text is JSON."""

    __slots__ = ()

    @override
    def __str__(self) -> str:
        told: dict[str, str | None] = {}
        for field in fields(cast("Any", self)):
            value = getattr(self, field.name)
            text = error_text(value) if isinstance(value, BaseException) else str(value)
            told[field.name] = None if value is None else text
        return json.dumps(told | {"type": type(self).__name__.removesuffix("Event")})


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageEvent(_Record):
    """A message was sent, or was delivered."""

    payload: str
    sender: AgentId | None
    receiver: AgentId | MessageChannel | None
    kind: MessageKind
    delivery_stage: DeliveryStage


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageHandlerExceptionEvent(_Record):
    """A handler raised an exception."""

    payload: str
    handling_agent: AgentId
    exception: BaseException


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentConstructionExceptionEvent(_Record):
    """The builder of an agent raised an exception."""

    agent_id: AgentId
    exception: BaseException


class MessageSerializer(Protocol[M_contra]):
    """Writes the messages of one class for the log."""

    @property
    def type_name(self) -> str:
        """The name of the class, with its module or without."""
        ...

    def serialize(self, message: M_contra) -> bytes:
        """Write a message, in UTF-8."""
        ...


def payload_of(message: Any, serializers: dict[str, MessageSerializer[Any]]) -> str:
    """Write a message for the log.

    Returns:
        What the serializer of its class returns; without one, its fields as JSON, but for those
        that its repr hides.
    """
    kind: type[Any] = type(message)  # pyright: ignore[reportUnknownVariableType]
    found = serializers.get(f"{kind.__module__}.{kind.__qualname__}")
    found = found or serializers.get(kind.__name__)
    if found is None:
        written: Any = jsonable(message)
        has_fields = isinstance(written, dict) and "fields" in written
        return json.dumps(written["fields"] if has_fields else written)
    try:
        return found.serialize(message).decode()
    except Exception:  # a log must not fail what it tells of
        return "Message could not be serialized"
