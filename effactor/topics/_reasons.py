"""Explains which part of a value cannot be encoded, or would change, without showing secrets."""

import json
import re
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from effactor._internal.declared import declared_fields
from effactor._internal.fields import fields, hidden_names_of
from effactor._internal.quoting import class_of, error_text, one_line, outlined, quoted, text_of
from effactor._internal.standard_types import is_sentinel
from effactor.topics._details import Changed
from effactor.topics._errors import Undecodable

NO_SENTINELS: Final = "a sentinel has no JSON; use None, or a member of an enum"

_USUAL_WAY_OUT: Final = "annotate its exact type, or register its class with Codec.with_"
_MAX_DEPTH: Final = 50
_STEP: Final = re.compile(r"\.(\w+)|\[(\d+)\]")
_LEFT_OUT: Final = "<value>"
# A shorter text is removed from an explanation only where it stands in quotes. Elsewhere it is more
# likely to be a limit or a word of that explanation.
_SHORTEST_SECRET: Final = 3  # as the security code of a card
_MOST_QUOTED_BITS: Final = 1000  # Python refuses to write much larger integers
# Matches the details that pydantic appends to each error. We remove them, because they quote the
# input, which may be a secret.
_DETAILS_OF_PYDANTIC: Final = re.compile(r" \[type=\w+, input_value=.*(\n +For further.*)?")

type Path = list[object]
"""The path to a nested part of a message, as a list of field names, list indexes and dict keys."""


class _Located(NamedTuple):
    """The location and value of one part of a message, formatted for an error message."""

    location: str  # such as `lines[0].price`; "" for the whole message
    value: str
    is_sentinel: bool


def without_input(text: str, value: object) -> str:
    """Remove the strings and numbers of the JSON *value* from the *text* of a decoder's error."""
    text = _DETAILS_OF_PYDANTIC.sub("", text)
    for scalar in sorted(_scalars_in(value), key=lambda each: -len(str(each))):
        is_long = len(str(scalar)) >= _SHORTEST_SECRET
        if isinstance(scalar, str):
            text = text.replace(repr(scalar), _LEFT_OUT).replace(quoted(scalar), _LEFT_OUT)
        if is_long and str(scalar) in text:
            text = re.sub(rf"(?<![\w.]){re.escape(str(scalar))}(?!\w)", _LEFT_OUT, text)
    return text


def _scalars_in(value: object) -> Iterator[str | int | float]:
    """Yield the strings and numbers in JSON data, without the keys of its objects."""
    unvisited: list[Any] = [value]
    while unvisited:
        part = unvisited.pop()
        cls = class_of(part)
        if cls is dict:
            unvisited += part.values()
        elif cls is list:
            unvisited += part
        elif cls in (str, float) or (cls is int and part.bit_length() <= _MOST_QUOTED_BITS):
            yield part


def decoding_error(type_name: str, data: bytes, error: Exception) -> Undecodable:
    """Return the error for JSON *data* that a decoder has refused with *error*.

    Decoders quote their input. Such an *error* does not become the `__cause__`, because a traceback
    would print it.
    """
    try:
        value = json.loads(data)
    except ValueError, RecursionError:
        value = None
    text = text_of(error)
    cleaned = without_input(text, value)
    if cleaned == text:
        refusal = Undecodable(type_name, data, error_text(error))
        refusal.__cause__ = error
        return refusal
    refusal = Undecodable(type_name, data, one_line(f"{type(error).__name__}: {cleaned}", 400))
    refusal.__suppress_context__ = True
    return refusal


def explain_codec_error(
    message: object, error: Exception, encode: Callable[[Any], object] | None
) -> str:
    """Explain why *message* failed to encode or decode, and in which of its parts.

    If *error* does not name the part, find it by calling *encode* on each part.
    """
    from effactor.topics._json.shape import Mismatch  # imported late, because it needs msgspec

    text = error_text(error)
    if isinstance(error, Mismatch):
        where = error.path
    else:
        # msgspec has the JSON path only in its message: "Expected `float`, got `str` - at
        # `$.lines[0].price`".
        _, _, where = text.partition(" - at `")
    # "[...]" stands for an unknown dict key, so we cannot follow the path further.
    where, _, _ = where.partition("[...]")
    path: Path = [name or int(index) for name, index in _STEP.findall(where)]
    if encode is not None and not where and not isinstance(error, RecursionError):
        path = _path_to_failure(message, encode)
    part = _locate(message, path)
    if part.is_sentinel:
        text = NO_SENTINELS
    if not part.location:
        return text
    return f"{part.location} is {part.value}: {text}"


def failing_part(
    call: object, error: Exception, encode: Callable[[Any], object]
) -> tuple[str, str]:
    """Name the class of the message that cannot be encoded, and the part that is the cause.

    The message may be inside of tuples, as an argument of a remote *call* is.
    """
    path = [] if isinstance(error, RecursionError) else _path_to_failure(call, encode)
    message = call
    while path and issubclass(class_of(message), tuple):
        message = _parts(message)[path.pop(0)]
    return class_of(message).__name__, _locate(message, path).location or "it"


def _path_to_failure(message: object, encode: Callable[[Any], object]) -> Path:
    """Return the path to the innermost part of a message that cannot be encoded."""
    path: Path = []
    part = message
    while len(path) < _MAX_DEPTH:
        failing = [(step, inner) for step, inner in _parts(part).items() if _fails(encode, inner)]
        if not failing:
            break
        step, part = failing[0]
        path.append(step)
    return path


def explain_change(message: object, arrived: object, change: Changed) -> str:
    """Describe how *arrived*, the decoded copy of *message*, differs from it."""
    sent = _locate(message, change.path)
    received = _locate(arrived, change.path)
    text = f"{sent.location or 'it'} is {sent.value}, and would arrive as {received.value}"
    return f"{text}; {change.way_out or _USUAL_WAY_OUT}"


def _fails(function: Callable[[Any], object], value: object) -> bool:
    try:
        function(value)
    except Exception:
        return True
    return False


def _parts(value: Any) -> dict[object, object]:
    """Return the fields of an object, also those that `==` ignores, or the items of a container."""
    cls = class_of(value)
    named_values = fields(value)
    if named_values is not None:
        ignored = [each.name for each in declared_fields(cls) or () if not each.is_compared]
        return dict([*named_values, *((name, getattr(value, name, None)) for name in ignored)])
    if issubclass(cls, list | tuple | deque):
        items: list[object] = list(value)
        return dict(enumerate(items))
    return dict(value) if issubclass(cls, Mapping) else {}


def _locate(message: object, path: Path) -> _Located:
    """Format the location and the value of the part of *message* at *path*.

    If the field is hidden from its class's repr, show only the value's type.
    """
    location = ""
    part = message
    is_hidden = False
    for step in path:
        parts = _parts(part)
        if step not in parts:  # this happens if a field has a different name in JSON
            break
        if fields(part) is None:
            location += "[...]" if is_hidden else f"[{outlined(step, 50)}]"
        else:
            cls = class_of(part)
            hidden = [each.name for each in declared_fields(cls) or () if each.is_hidden]
            if step in hidden or step in hidden_names_of(cls):
                is_hidden = True
            location += f".{step}"
        part = parts[step]
    value = f"<{type(part).__name__}>" if is_hidden else outlined(part)
    return _Located(one_line(location.removeprefix("."), 200), value, is_sentinel(part))
