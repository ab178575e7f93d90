"""Keys of tables and events. A broker gets a tuple or a model as its JSON text."""

from __future__ import annotations

from functools import cache
from inspect import isclass
from typing import TYPE_CHECKING, Any, get_origin

from effactor._arguments import imported
from effactor._fields import names_of
from effactor._quoting import quoted

if TYPE_CHECKING:
    from effactor.topics._topic import Key


def is_key_type(kind: Any) -> bool:
    """Tell whether the values of a type can be keys."""
    cls: Any = get_origin(kind) or kind
    has_fields = isclass(kind) and names_of(cls) is not None
    return has_fields or (isclass(cls) and issubclass(cls, str | int | tuple))


def check_key_type(where: str, kind: Any) -> None:
    """Refuse an argument `key_type` that is given, and no type of keys."""
    if kind is not None and not is_key_type(kind):
        what = "str, int, a tuple type or a model"
        raise TypeError(f"{where}: key_type must be {what}, got {quoted(kind)}")


def key_text(where: str, key: Any) -> Key:
    """Return what a broker gets for a key. Equal keys have the same text."""
    if isinstance(key, str | int):
        return key
    if is_key_type(type(key)):
        return str(_json().encode(key, enc_hook=_plain, order="deterministic").decode())
    what = "a key must be a string, an integer, a tuple or a model"
    raise TypeError(f"{where}: {what}, got {quoted(key)}")


def _plain(model: Any) -> Any:
    return model.model_dump(mode="json", by_alias=True)  # pydantic's, which msgspec does not know


def _model(cls: Any, plain: Any) -> Any:
    return cls.model_validate(plain)


def key_from(text: str, key_type: Any) -> Any:
    """Return the tuple or model that has a text, or raise `ValueError`. Plain arrays are tuples."""
    key = _reader(key_type or Any).decode(text)
    return key if key_type else _tuples(key)


@cache
def _reader(key_type: Any) -> Any:
    return _json().Decoder(key_type, dec_hook=_model)


def _json() -> Any:
    return imported("a tuple or model as a key", "msgspec", "msgspec", "topics").json


def _tuples(value: Any) -> Any:
    parts: Any = value
    return tuple(map(_tuples, parts)) if isinstance(value, list) else value
