"""Make the value of a signal fit the type that `free_wait_for_signal` declares."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any

from effactor._internal.arguments import import_optional
from effactor.programs._signals import Signal

if TYPE_CHECKING:
    from effactor.topics._json.signal_types import SignalType


def check_signal_type(wait: Signal[Any]) -> None:
    """Raise `TypeError` if the signal's declared type cannot be represented in JSON.

    Raise `ImportError` if a type is declared but msgspec is not installed.
    """
    if wait.value_type is not Any:
        _signal_type(wait.value_type)


def convert_signal_value(wait: Signal[Any], value: object) -> object:
    """Convert *value* to the signal's declared type, or raise `ValueError` if it does not fit."""
    if wait.value_type is Any:
        return value
    return _signal_type(wait.value_type).fit(value)


def _signal_type(annotation: Any) -> SignalType:
    try:
        hash(annotation)
    except TypeError:  # `Annotated` metadata may be unhashable, so bypass the cache
        return _cached_signal_type.__wrapped__(annotation)
    return _cached_signal_type(annotation)


@lru_cache(maxsize=256)
def _cached_signal_type(annotation: Any) -> SignalType:
    import_optional("free_wait_for_signal with a type", "msgspec", "msgspec", "json")
    from effactor.topics._json.signal_types import SignalType

    return SignalType(annotation)
