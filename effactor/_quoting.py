"""Quote values in errors, log lines and reports: short, redacted, and safe for a terminal.

A message may hold a megabyte, or have a repr that raises. Fields that its class hides from its repr
stay hidden. As in the standard library's `reprlib`, only the start of a large value is written.

The exception is a run with `redact=`: then the whole value is written, redacted, and only then
shortened. A shortened text could end in a part of a secret, which no pattern would match.
"""

from __future__ import annotations

import re
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Generator, Iterable, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from functools import lru_cache, partial
from itertools import chain, islice
from types import BuiltinMethodType, MethodType
from typing import Any, Final, TypeAlias

from effactor._declared import declared_fields
from effactor._module_names import with_public_modules

Redact: TypeAlias = str | re.Pattern[str] | Callable[[str], str]
"""A pattern of what to leave out, or a function that returns a text without it."""

REDACTED: Final = "[redacted]"
"""Stands for what a pattern has matched."""

_current: ContextVar[Callable[[str], str] | None] = ContextVar("redact", default=None)


def redacting() -> bool:
    """Return whether anything is to be kept out."""
    return _current.get() is not None


def redacted(text: str) -> str:
    """Return a text without what is to be kept out now."""
    redact = _current.get()
    return text if redact is None else redact(text)


@contextmanager
def without(redact: Redact | None) -> Generator[None]:
    """Keep something out of all that is quoted in the block."""
    if isinstance(redact, str | re.Pattern):
        try:
            pattern = re.compile(redact)
        except re.error as error:
            raise ValueError(
                f"redact must be a regular expression, got {redact!r}: {error}"
            ) from None
        token = _current.set(lambda text: pattern.sub(REDACTED, text))
    elif redact is None or callable(redact):
        token = _current.set(redact)
    else:
        raise TypeError(
            f"redact must be a pattern or a function of a string, got {type(redact).__name__}"
        )
    try:
        yield
    finally:
        _current.reset(token)


class SharedObjects:
    """Objects that are known by a name, because nothing else of them may be stored or shown."""

    def __init__(self, by_name: Mapping[str, object]) -> None:
        self.by_name: dict[str, object] = dict(by_name)
        self.names_by_id: dict[int, str] = {
            id(each): name for name, each in by_name.items() if _has_identity(each)
        }

    def replaced_in(self, text: str) -> str:
        """Put names in place of the reprs of these objects, in a text that other code wrote."""
        for name in self.names_by_id.values():
            each = self.by_name[name]
            # A repr may be expensive, so it is made only if the text could contain it.
            cls = class_of(each)
            if cls in {str, bytes} or (cls.__module__ != "builtins" and cls.__name__ in text):
                written = _guarded(repr, each)
                if written:
                    text = text.replace(written, f"<{name}>")
        return text


def _has_identity(value: object) -> bool:
    """Return False for what Python may keep only once, so that unrelated code has it too."""
    if isinstance(value, str | bytes):
        return len(value) > 1
    is_empty_tuple = class_of(value) is tuple and not value
    return not (value is None or is_empty_tuple or class_of(value) in {bool, int, float})


_shared: ContextVar[SharedObjects | None] = ContextVar("shared", default=None)


@contextmanager
def naming(shared: SharedObjects) -> Generator[None]:
    """Write each of these objects as `<name>` in all that is quoted in the block."""
    token = _shared.set(shared if shared.names_by_id else _shared.get())
    try:
        yield
    finally:
        _shared.reset(token)


def _shared_name(value: object) -> str | None:
    shared = _shared.get()
    return None if shared is None else shared.names_by_id.get(id(value))


def _without_shared(text: str) -> str:
    shared = _shared.get()
    return text if shared is None else shared.replaced_in(text)


def printable(text: str) -> str:
    """Take out what would not be printed, but obeyed."""
    return "".join(c if c.isprintable() or c == "\n" else " " for c in text)


_ITEMS: Final = 20  # of a container
_LEVELS: Final = 4  # of containers inside containers
_WHOLE: Final = 1_000_000  # characters of a value in which something is to be redacted
_SORTED: Final = 1_000  # items of a set that are put in order
_BITS: Final = 10_000  # Python refuses to write much larger integers in decimal

_CREDENTIALS: Final = re.compile(r"://[^/\s:@]*:[^/\s]*@")
_ADDRESS: Final = re.compile(r" at 0x[0-9A-Fa-f]+")


def quoted(value: Any, width: int = 200) -> str:
    """Write a value as its repr does, but short.

    Args:
        width: Most characters.

    Returns:
        One line, without memory addresses. `...` stands for what is left out, `<Type>` for a value
        whose repr raises.
    """
    return one_line(_write(value, _WHOLE if redacting() else width, 0), width)


def error_text(error: object, width: int = 400) -> str:
    """Write an error as the last line of a traceback does, in at most *width* characters."""
    name = type(error).__name__
    if isinstance(error, BaseException) and type(error).__str__ is BaseException.__str__:
        # It would write out its arguments, among them the hidden fields of a dataclass.
        if any(field.is_hidden for field in declared_fields(class_of(error)) or ()):
            return quoted(error, width)
        error = error.args[0] if len(error.args) == 1 else error.args or ""
    cls = class_of(error)  # not `isinstance`, which a proxy answers for its object
    part: Any = error
    if _shared_name(error) is not None:
        text = quoted(error, width)
    elif issubclass(cls, BaseException):
        text = text_of(part)
    elif issubclass(cls, str):
        text = _without_shared(part)
    else:
        text = quoted(error, width)
    return one_line(without_addresses(f"{name}: {text}" if text else name), width)


def text_of(error: BaseException) -> str:
    """Return the text of an exception, whole; `<Type>` if that raises."""
    text = _guarded(str, error)
    if _shared.get() is not None:
        for part in (*error.args, *vars(error).values()):
            name = _shared_name(part)
            if name is not None and (written := _guarded(str, part)):
                text = text.replace(written, f"<{name}>")
    return redacted(_without_shared(text))


def one_line(text: str, width: int) -> str:
    """Put a text on one line.

    Args:
        width: Most characters; longer text ends in `...`.

    Returns:
        The text without the credentials of URLs, and with a space for every character that cannot
        be printed.
    """
    line = redacted(text)[: width + 1]  # cut first: a message may hold megabytes
    if "://" in line:
        line = _CREDENTIALS.sub("://***@", line)
    if not line.isprintable():  # the usual case costs little
        line = printable(line).replace("\n", " ")
    return line if len(line) <= width else f"{line[: width - 3]}..."


def without_addresses(text: str) -> str:
    """Take memory addresses out of a repr."""
    return _ADDRESS.sub("", text)


def class_of(value: object) -> Any:
    """Return the class of a value, without what type checkers infer about it."""
    return type(value)


def repr_fields(value: Any) -> list[tuple[str, Any]] | None:
    """List the fields that a value's repr shows.

    Returns:
        Pairs of name and value, for dataclasses, attrs, pydantic, msgspec and named tuples; None
        for other classes, for those that have written a repr of their own, which may hide more,
        and if a field cannot be read.
    """
    try:
        names = names_in_repr(class_of(value))
        if names is None:
            return None
        # What a pydantic model was given beyond its fields.
        extra: dict[str, Any] = getattr(value, "__pydantic_extra__", None) or {}
        return [(name, getattr(value, name)) for name in names] + sorted(extra.items())
    except Exception:  # a property may raise anything
        return None


@lru_cache(maxsize=1024)
def names_in_repr(cls: Any) -> tuple[str, ...] | None:
    """List the names of the fields for which `repr_fields` has values, by class."""
    owner: Any = next(base for base in cls.__mro__ if "__repr__" in base.__dict__)
    made: Any = owner.__dict__["__repr__"]
    declared = declared_fields(cls)
    if declared is None:
        return None
    code: Any = getattr(made, "__code__", None)
    if "__create_fn__" in getattr(getattr(made, "__wrapped__", made), "__qualname__", ""):
        declared = declared_fields(owner)  # the repr of a base knows only the fields of the base
        is_generated = True
    elif code is None:  # written in C
        is_generated = hasattr(cls, "__struct_fields__")
    elif code.co_filename.startswith("<attrs generated"):
        declared = declared_fields(owner)
        is_generated = not any(callable(each.repr) for each in owner.__attrs_attrs__)
    elif made.__module__ == "pydantic.main":
        is_generated = cls.__repr_args__.__module__ == "pydantic.main"
    else:
        is_generated = made.__module__ == "collections"
    if declared is None or not is_generated:
        return None
    return tuple(field.name for field in declared if not field.is_hidden)


def _write(value: Any, room: int, level: int) -> str:
    """Write at least the first *room* characters of a value."""
    if room <= 0:
        return "..."
    name = _shared_name(value)
    if name is not None:
        return f"<{name}>"
    return _guarded(_WRITERS.get(type(value).__repr__, _other), value, room, level)


def _guarded(write: Callable[..., str], value: Any, *more: int) -> str:
    try:
        return write(value, *more)
    except KeyboardInterrupt:
        raise
    except BaseException:  # a user's repr may raise anything
        return f"<{type(value).__name__}>"


def _other(value: Any, room: int, level: int) -> str:
    found = repr_fields(value)
    if found is None:
        return with_public_modules(without_addresses(_without_shared(repr(value))))
    name = type(value).__qualname__
    room -= len(name)
    return f"{name}({_joined((f'{n}={_write(v, room, level)}' for n, v in found), room)})"


def _error(value: BaseException, room: int, level: int) -> str:
    name = type(value).__name__
    room -= len(name)
    return f"{name}({_joined((_write(each, room, level) for each in value.args), room)})"


def _method(value: Any, room: int, level: int) -> str:
    name = _shared_name(value.__self__)
    return _other(value, room, level) if name is None else f"<{name}>.{value.__name__}"


def _partial(value: Any, room: int, level: int) -> str:
    room -= len("functools.partial")
    positional = (_write(each, room, level) for each in (value.func, *value.args))
    named = (f"{name}={_write(each, room, level)}" for name, each in value.keywords.items())
    return f"functools.partial({_joined(chain(positional, named), room)})"


def _text(value: Any, room: int, _level: int) -> str:
    if type(value) is str:
        value = _without_shared(value)  # as in `Down(f"{gateway} is down")`
    return repr(value[:room])


def _integer(value: int, _room: int, _level: int) -> str:
    bits = value.bit_length()
    return repr(value) if bits <= _BITS else f"<int of {bits} bits>"


def _container(value: Any, room: int, level: int) -> str:
    if not value:
        return repr(value)
    if level == _LEVELS:
        return "..."
    cls = class_of(value)
    room -= 1
    level += 1
    brackets = "{}"
    texts: Iterable[str] = ()
    if issubclass(cls, dict):
        pairs = islice(value.items(), _ITEMS)
        texts = (f"{_write(k, room, level)}: {_write(v, room, level)}" for k, v in pairs)
    elif not issubclass(cls, set | frozenset):
        brackets = "()" if issubclass(cls, tuple) else "[]"
        texts = (_write(each, room, level) for each in islice(value, _ITEMS))
    elif len(value) <= _SORTED:
        # All of them: the first few would be others under another hash seed.
        texts = sorted(_write(each, room, level) for each in value)[:_ITEMS]
    inside = _joined(texts, room)
    if len(value) > _ITEMS:
        inside = f"{inside}, ..." if inside else "..."
    elif len(value) == 1 and brackets == "()":
        inside += ","
    text = f"{brackets[0]}{inside}{brackets[1]}"
    return text if cls in _PLAIN else f"{cls.__name__}({text})"


def _joined(texts: Iterable[str], room: int) -> str:
    """Join texts until there is no more room."""
    written: list[str] = []
    for text in texts:
        written.append(text)
        room -= len(text) + 2
        if room < 0:
            break
    return ", ".join(written)


_PLAIN: Final = (list, tuple, set, dict)
_KINDS: Final[dict[type[Any], Callable[[Any, int, int], str]]] = {
    **dict.fromkeys((str, bytes, bytearray), _text),
    int: _integer,
    BaseException: _error,
    MethodType: _method,
    BuiltinMethodType: _method,
    partial: _partial,
    **dict.fromkeys((*_PLAIN, frozenset, deque, OrderedDict, defaultdict, Counter), _container),
}
# By the repr that a class has, perhaps from its base: one of its own is called.
_WRITERS: Final = {kind.__repr__: write for kind, write in _KINDS.items()}
