"""Notice that a message was changed between its sending and its arrival.

Live, its receiver sees the change or does not, as it happens; behind a network it never would.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from datetime import date, time, timedelta
from enum import Enum
from functools import cached_property, lru_cache
from types import FunctionType
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

from effactor._fields import names_of
from effactor.actors._message import Message
from effactor.actors._ref import ActorRef
from effactor_interpreters.runtime.messages.system_messages import SystemMessage

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.events import Event, Key

_FIXED: Final = (
    *(type(None), int, float, complex, str, bytes, type, FunctionType),
    *(Enum, date, time, timedelta, UUID, ActorRef, SystemMessage),
)
"""Types whose instances are never changed."""

# Of type Any: they tell nothing of what is inside.
_DICTS: Any = Mapping
_LISTS: Any = (list, tuple, set, frozenset, deque)
_MESSAGES: Any = Message

_DEPTH: Final = 8
"""Containers inside containers that are looked into: one may contain itself."""


class MutableMessages:
    """The messages under way that could be changed, as they were when they were sent."""

    def __init__(self) -> None:
        self._sent: dict[Key, Any] = {}

    def keep(self, key: Key, message: Any) -> None:
        """Remember a message that is sent now, if it can be changed at all."""
        if _can_change(message):
            self._sent[key] = _contents(message)

    def has_changed(self, event: Event) -> bool:
        """Tell whether the message that arrives now is not as it was sent."""
        if not self._sent:
            return False
        before = self._sent.pop(event.key, None)
        return before is not None and before != _contents(event.subject)


@lru_cache(maxsize=1024)
def _is_fixed(cls: type[Any]) -> bool:
    return issubclass(cls, _FIXED)


@lru_cache(maxsize=1024)
def _frozen(cls: Any) -> tuple[str, ...] | None:
    """List the fields of a frozen dataclass; None for any other class."""
    parameters = getattr(cls, "__dataclass_params__", None)
    return names_of(cls) if parameters is not None and parameters.frozen else None


def _can_change(value: object, depth: int = 0) -> bool:
    """Tell whether a value may contain mutable values."""
    cls: Any = type(value)
    if _is_fixed(cls) or depth > _DEPTH:
        return False
    if cls is tuple:
        parts: Any = value
        return any(_can_change(part, depth + 1) for part in parts)
    names = _frozen(cls)
    if names is None:
        return True
    for name in names:  # noqa: SIM110 - each message comes here, and `any` takes twice as long
        if _can_change(getattr(value, name, None), depth + 1):
            return True
    return False


def _contents(value: object, depth: int = 0) -> Any:
    """Copy plain containers and fields. All else stands for itself: a future, say, may change."""
    cls: Any = type(value)
    parts: Any = value
    if _is_fixed(cls):
        return value
    if isinstance(value, bytearray):
        return bytes(value)
    if isinstance(value, _DICTS):
        parts = [part for item in parts.items() for part in item]
    elif not isinstance(value, _LISTS):
        names = names_of(cls)
        if names is not None:
            parts = [getattr(value, name, None) for name in names]
        else:
            parts = _attributes(value) if isinstance(value, _MESSAGES) else None
    if parts is None or depth > _DEPTH:
        return id(value), value  # equal only to itself, whatever its own `==` says
    return [_contents(part, depth + 1) for part in parts]


def _attributes(message: Any) -> list[Any]:
    """List the attributes of a message whose class lists no fields, but for what it has cached."""
    cls: Any = message.__class__
    values = getattr(message, "__dict__", {})
    return [v for n, v in values.items() if not isinstance(getattr(cls, n, None), cached_property)]
