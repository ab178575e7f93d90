"""Converts the keys of events and tables to text and back. Tuples and models become JSON."""

from collections.abc import Callable
from dataclasses import fields, is_dataclass
from functools import cache
from inspect import isclass
from typing import Any, Final, NamedTuple, get_origin

from effactor._internal.arguments import import_optional
from effactor._internal.attributes import caches_hash
from effactor._internal.fields import names_of
from effactor._internal.quoting import class_of, outlined, quoted
from effactor.topics._codecs import Codec, Encoded
from effactor.topics._topic import Key

MARK: Final = "#"
"""The key prefix of "marks": changelog entries that hold a table's metadata, not user data."""

# Kafka allows arbitrary bytes as a key. This error handler converts them to a string and back
# without loss.
ANY_BYTES: Final = "surrogateescape"

_INTEGER_STARTS: Final = "-0123456789"
_JSON_STARTS: Final = "[{"
ESCAPED_STARTS: Final = f" {MARK}{_INTEGER_STARTS}{_JSON_STARTS}"


class KeyPlacement(NamedTuple):
    """Records which part of a table's tuple keys determines their partition.

    An event may use `table[a, b]` if the event's own key is either `(a, b)` or just `a`. The entry
    is stored in the event's partition, so the two cases can put it in different partitions.

    Attributes:
        depth: The number of opening parentheses that the key starts with: 1 for `(a, b)`, and 2 for
            `((a, b), c)`. Each depth is tracked separately, because one event may use both.
        is_whole: True if the event's key was the whole tuple, False if it was the first item.
    """

    depth: int
    is_whole: bool


def depth_of(text: str) -> int:
    """Count the opening brackets at the start of an encoded key: 2 for "[[1,2],3]"."""
    return len(text) - len(text.lstrip("["))


def is_json(text: str) -> bool:
    """Return whether the changelog key *text* encodes a tuple or a model."""
    return text[0] in _JSON_STARTS


def is_key_type(kind: Any) -> bool:
    """Return whether values of the type *kind* can be used as keys."""
    cls: Any = get_origin(kind) or kind
    has_fields = isclass(kind) and names_of(cls) is not None
    return has_fields or (isclass(cls) and issubclass(cls, str | int | tuple))


def check_key_type(where: str, kind: Any) -> None:
    """Raise `TypeError` unless *kind* is None or a type that can be used for keys."""
    if kind is not None and not is_key_type(kind):
        what = "str, int, a tuple type or a model"
        raise TypeError(f"{where}: key_type must be {what}, got {quoted(kind)}")


def key_text(where: str, key: Any) -> Key:
    """Convert an event's key to a string or integer for the broker. Equal keys stay equal."""
    # Convert subclasses such as enums and `bool` to the base type. `True == 1`, so both must give
    # the same key, but `str(True) != str(1)`.
    if isinstance(key, str):
        return str.__str__(key)
    if isinstance(key, int):
        return int(key)
    if is_key_type(type(key)):
        _set_defaults(key)
        return str(_json().encode(key, enc_hook=_plain, order="deterministic").decode())
    what = "a key must be a string, an integer, a tuple or a model"
    advice = "write key.decode()" if isinstance(key, bytes) else "a codec does not apply to keys"
    raise TypeError(f"{where}: {what}, got {outlined(key)}; {advice}")


def _set_defaults(part: Any) -> None:
    """Set every field of each dataclass in a key as an instance attribute, even defaults.

    When msgspec decodes JSON that lacks a field, it leaves the default as a class attribute, and it
    later omits that field when encoding. Two equal keys could then be encoded differently.

    This workaround can be removed when `DataclassInfo_post_decode` always sets defaults on the
    instance:
    https://github.com/msgspec/msgspec/blob/0.23.0/src/msgspec/_core.c
    """
    inner: list[Any] = []
    if issubclass(class_of(part), tuple | list):
        inner += part
    elif is_dataclass(class_of(part)):
        for field in fields(part):
            inner.append(getattr(part, field.name))
            object.__setattr__(part, field.name, inner[-1])
    for each in inner:
        if class_of(each) not in {str, int}:
            _set_defaults(each)


def key_from(text: str, key_type: Any) -> Any:
    """Decode a tuple or model key from the JSON *text*, or raise `ValueError`.

    Without a *key_type*, JSON arrays become tuples.
    """
    key = _decoder(key_type or Any)(text)
    return key if key_type else _tuples(key)


def event_key_from(text: str, key_type: Any) -> Any:
    """Decode the key of an event as its topic's *key_type*, or raise `ValueError`."""
    cls: Any = get_origin(key_type) or key_type
    if cls is bytes:
        return text.encode(errors=ANY_BYTES)
    if issubclass(cls, str):
        text.encode()  # raises if the key is not UTF-8
        return key_type(text)
    if issubclass(cls, int):
        return key_type(int(text))
    return key_from(text, key_type)


def entry_key(where: str, key: Any) -> str:
    """Encode a table key as the string that identifies it in the changelog.

    A string key is escaped with a leading space if it could be mistaken for a number, for JSON, or
    for a metadata key (which starts with "#").
    """
    text = key if type(key) is str else str(key_text(where, key))
    needs_escape = isinstance(key, str) and text[:1] in ESCAPED_STARTS
    return " " + text if needs_escape else text


def table_key(text: str, key_type: Any) -> Any:
    """Decode a changelog key into the table key. This is the inverse of `entry_key`."""
    if text[0] in _INTEGER_STARTS:
        return int(text)
    if is_json(text):
        return key_from(text, key_type)
    return text.removeprefix(" ")


def event_keys_for(where: str, key: Any) -> list[str]:
    """Return the encoded keys of the events that are allowed to access the table key *key*.

    An event's key must equal *key* or, if *key* is a tuple, its first item.
    """
    texts = [str(key_text(where, key))]
    parts: Any = key
    if isinstance(key, tuple) and parts and is_key_type(type(parts[0])):
        texts.append(str(key_text(where, parts[0])))
    return texts


def _plain(model: Any) -> Any:
    if not hasattr(model, "model_dump"):
        raise TypeError(
            f"a key cannot contain a {type(model).__name__}, and a codec does not apply to keys; "
            "use a string or an integer that is equal for equal keys"
        )
    # Msgspec cannot encode pydantic models itself.
    return model.model_dump(mode="json", by_alias=True)


def _model(cls: Any, plain: Any) -> Any:
    return cls.model_validate(plain)


@cache
def _decoder(key_type: Any) -> Callable[[str], Any]:
    codec = Codec(list[key_type])
    if any(map(caches_hash, codec._classes_in(key_type))):  # msgspec would not create the cache
        return lambda text: codec.decode(Encoded("list", f"[{text}]".encode()))[0]
    decode: Callable[[str], Any] = _json().Decoder(key_type, dec_hook=_model).decode
    return decode


def _json() -> Any:
    return import_optional("a tuple or model as a key", "msgspec", "msgspec", "json").json


def _tuples(value: Any) -> Any:
    parts: Any = value
    return tuple(map(_tuples, parts)) if isinstance(value, list) else value
