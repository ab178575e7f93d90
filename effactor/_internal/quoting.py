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
from types import BuiltinMethodType, MethodType, NoneType
from typing import Any, Final, TypeAlias, cast

from effactor._internal.declared import declared_fields, pydantic_extras
from effactor._internal.module_names import with_public_modules

Redact: TypeAlias = str | re.Pattern[str] | Callable[[str], str]
"""A pattern of what to leave out, or a function that returns a text without it."""

REDACTED: Final = "[redacted]"
"""Stands for what a pattern has matched."""

_redaction: ContextVar[Callable[[str], str] | None] = ContextVar("redact", default=None)
"""What hides secrets in a text. `without` sets it, for the pages of runs and for `explore`.
`redacting` and `redacted` read it."""


def redacting() -> bool:
    """Return whether the current context redacts texts."""
    return _redaction.get() is not None


def redacted(text: str) -> str:
    """Redact a text as the current context demands."""
    redact = _redaction.get()
    return text if redact is None else redact(text)


@contextmanager
def without(redact: Redact | None) -> Generator[None]:
    """Redact all that is quoted in the block."""
    if isinstance(redact, str | re.Pattern):
        try:
            pattern = re.compile(redact)
        except re.error as error:
            raise ValueError(
                f"redact must be a regular expression, got {redact!r}: {error}"
            ) from None
        token = _redaction.set(lambda text: pattern.sub(REDACTED, text))
    elif redact is None or callable(redact):
        token = _redaction.set(redact)
    else:
        raise TypeError(
            f"redact must be a pattern or a function of a string, got {type(redact).__name__}"
        )
    try:
        yield
    finally:
        _redaction.reset(token)


class SharedObjects:
    """Objects that are known by a name, because nothing else of them may be stored or shown."""

    def __init__(self, by_name: Mapping[str, object]) -> None:
        self.by_name: dict[str, object] = dict(by_name)
        self.names_by_id: dict[int, str] = {
            id(value): name for name, value in by_name.items() if _has_identity(value)
        }

    def replaced_in(self, text: str) -> str:
        """Put names in place of the reprs of these objects, in a text that other code wrote."""
        for name in self.names_by_id.values():
            value = self.by_name[name]
            # A repr may be expensive, so it is made only if the text could contain it.
            cls = class_of(value)
            if cls in {str, bytes} or (cls.__module__ != "builtins" and cls.__name__ in text):
                written = _guarded(repr, value)
                if written:
                    text = text.replace(written, f"<{name}>")
        return text


def _has_identity(value: object) -> bool:
    """Return False for values that Python may intern: unrelated code may have the same object."""
    if isinstance(value, str | bytes):
        return len(value) > 1
    if class_of(value) is tuple:
        return bool(value)
    return class_of(value) not in {NoneType, bool, int, float}


_shared: ContextVar[SharedObjects | None] = ContextVar("effactor_shared", default=None)
"""The objects that are quoted by their names. `naming` sets it, for the values of a store. The
functions of this module that quote read it."""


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
    """Replace control characters, which a terminal would obey, by spaces. Keep newlines."""
    if text.replace("\n", "").isprintable():  # the usual case, and much faster
        return text
    return "".join(char if char.isprintable() or char == "\n" else " " for char in text)


_MAX_ITEMS: Final = 20  # of a container
_MAX_LEVELS: Final = 4  # of containers inside containers
_MAX_REDACTED_LENGTH: Final = (
    1_000_000  # characters of a value in which something is to be redacted
)
_MAX_SORTED_ITEMS: Final = 1_000  # items of a set that are put in order
_MAX_BITS: Final = 10_000  # Python refuses to write much larger integers in decimal

_CREDENTIALS: Final = re.compile(r"://[^/\s:@]*:[^/\s]*@")
_ADDRESS: Final = re.compile(r" at 0x[0-9A-Fa-f]+")


# With `value: object`, pyright would refuse the values of partly unknown types that callers have
# after an `isinstance`.
def quoted(value: Any, width: int = 200) -> str:
    """Write a value as its repr does, but short.

    Args:
        width: The maximum number of characters.

    Returns:
        One line, without memory addresses. `...` stands for what is left out, `<Type>` for a value
        whose repr raises.
    """
    room = _MAX_REDACTED_LENGTH if redacting() else width
    return one_line(_write(value, room, level=0), width)


def error_text(error: object, width: int = 400) -> str:
    """Write an error as the last line of a traceback does, in at most *width* characters."""
    name = type(error).__name__
    content = error
    if isinstance(error, BaseException) and type(error).__str__ is BaseException.__str__:
        # That `__str__` would write all arguments in full, also the hidden fields of a dataclass.
        if any(field.is_hidden for field in declared_fields(class_of(error)) or ()):
            return quoted(error, width)
        content = _arguments_of(error)
    text = _content_text(content, width)
    line = f"{name}: {text}" if text else name
    return one_line(without_addresses(line), width)


def _arguments_of(error: BaseException) -> object:
    """Return what `BaseException.__str__` writes: nothing, the only argument, or all of them."""
    if not error.args:
        return ""
    if len(error.args) == 1:
        return error.args[0]
    return error.args


def _content_text(content: object, width: int) -> str:
    if _shared_name(content) is not None:
        return quoted(content, width)
    # This avoids `isinstance`, which is also true for a proxy of an exception or a text.
    cls = class_of(content)
    if issubclass(cls, BaseException):
        return text_of(cast("BaseException", content))
    if issubclass(cls, str):
        return _without_shared(cast("str", content))
    return quoted(content, width)


def text_of(error: BaseException) -> str:
    """Return the text of an exception, whole; `<Type>` if that raises."""
    text = _guarded(str, error)
    if _shared.get() is not None:
        for part in (*error.args, *vars(error).values()):
            name = _shared_name(part)
            if name is None:
                continue
            written = _guarded(str, part)
            if written:
                text = text.replace(written, f"<{name}>")
    return redacted(_without_shared(text))


def one_line(text: str, width: int) -> str:
    """Put a text on one line.

    Args:
        width: The maximum number of characters; longer text ends in `...`.

    Returns:
        The text without the credentials of URLs, and with a space for every character that cannot
        be printed.
    """
    line = redacted(text)[: width + 1]  # cut first: a message may hold megabytes
    if "://" in line:
        line = without_credentials(line)
    if not line.isprintable():  # this check is much faster than `printable`
        line = printable(line).replace("\n", " ")
    return line if len(line) <= width else f"{line[: width - 3]}..."


def without_credentials(text: str) -> str:
    """Hide the user and the password of each URL in a text."""
    return _CREDENTIALS.sub("://***@", text)


def without_addresses(text: str) -> str:
    """Take memory addresses out of a repr."""
    return _ADDRESS.sub("", text)


def class_of(value: object) -> Any:
    """Return `type(value)` as `Any`, so that strict type checkers do not call it unknown."""
    return type(value)


def repr_fields(value: object) -> list[tuple[str, Any]] | None:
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
        return [(name, getattr(value, name)) for name in names] + pydantic_extras(value)
    except Exception:  # a property may raise anything
        return None


@lru_cache(maxsize=1024)
def names_in_repr(cls: Any) -> tuple[str, ...] | None:
    """List the names of the fields for which `repr_fields` has values, by class."""
    declared = declared_fields(cls)
    if declared is None:
        return None
    owner = next(base for base in cls.__mro__ if "__repr__" in base.__dict__)
    method = owner.__dict__["__repr__"]
    code = getattr(method, "__code__", None)
    # Each library leaves another mark on the `__repr__` that it generates. Those of dataclasses
    # and attrs show only the fields of the class for which they were generated.
    if "__create_fn__" in getattr(getattr(method, "__wrapped__", method), "__qualname__", ""):
        declared = declared_fields(owner)  # a dataclass
        is_generated = True
    elif code is None:  # written in C, as that of msgspec is
        is_generated = hasattr(cls, "__struct_fields__")
    elif code.co_filename.startswith("<attrs generated"):
        declared = declared_fields(owner)
        is_generated = not any(callable(attribute.repr) for attribute in owner.__attrs_attrs__)
    elif method.__module__ == "pydantic.main":
        is_generated = cls.__repr_args__.__module__ == "pydantic.main"
    else:
        is_generated = method.__module__ == "collections"  # a named tuple
    if declared is None or not is_generated:
        return None
    return tuple(field.name for field in declared if not field.is_hidden)


def _write(value: object, room: int, level: int) -> str:
    """Write at least the first *room* characters of a value."""
    if room <= 0:
        return "..."
    name = _shared_name(value)
    if name is not None:
        return f"<{name}>"
    writer = _WRITERS_BY_REPR.get(class_of(value).__repr__, _other)
    return _guarded(writer, value, room, level)


def _guarded(write: Callable[..., str], value: object, *arguments: int) -> str:
    """Call a function that writes a value; return `<Type>` if it raises."""
    try:
        return write(value, *arguments)
    except KeyboardInterrupt:
        raise
    except BaseException:  # a user's repr may raise anything
        return f"<{type(value).__name__}>"


def _other(value: object, room: int, level: int) -> str:
    fields = repr_fields(value)
    if fields is None:
        return with_public_modules(without_addresses(_without_shared(repr(value))))
    name = type(value).__qualname__
    room -= len(name)
    texts = (f"{field}={_write(content, room, level)}" for field, content in fields)
    return f"{name}({_joined(texts, room)})"


def _error(value: BaseException, room: int, level: int) -> str:
    name = type(value).__name__
    room -= len(name)
    texts = (_write(argument, room, level) for argument in value.args)
    return f"{name}({_joined(texts, room)})"


def _method(value: MethodType | BuiltinMethodType, room: int, level: int) -> str:
    name = _shared_name(value.__self__)
    return _other(value, room, level) if name is None else f"<{name}>.{value.__name__}"


def _partial(value: partial[object], room: int, level: int) -> str:
    room -= len("functools.partial")
    positional = (_write(argument, room, level) for argument in (value.func, *value.args))
    named = (f"{name}={_write(argument, room, level)}" for name, argument in value.keywords.items())
    return f"functools.partial({_joined(chain(positional, named), room)})"


def _text(value: str | bytes | bytearray, room: int, _level: int) -> str:
    if type(value) is str:
        value = _without_shared(value)  # as in `Down(f"{gateway} is down")`
    return repr(value[:room])


def _integer(value: int, _room: int, _level: int) -> str:
    bits = value.bit_length()
    return repr(value) if bits <= _MAX_BITS else f"<int of {bits} bits>"


def _container(value: Any, room: int, level: int) -> str:
    if not value:
        return repr(value)
    if level == _MAX_LEVELS:
        return "..."
    cls = class_of(value)
    room -= 1
    level += 1
    brackets = "{}"
    texts: Iterable[str] = ()
    if issubclass(cls, dict):
        pairs = islice(value.items(), _MAX_ITEMS)
        texts = (f"{_write(key, room, level)}: {_write(item, room, level)}" for key, item in pairs)
    elif not issubclass(cls, set | frozenset):
        brackets = "()" if issubclass(cls, tuple) else "[]"
        texts = (_write(item, room, level) for item in islice(value, _MAX_ITEMS))
    elif len(value) <= _MAX_SORTED_ITEMS:
        # Write and sort all items, because the first few of a set depend on the hash seed.
        texts = sorted(_write(item, room, level) for item in value)[:_MAX_ITEMS]
    inside = _joined(texts, room)
    if len(value) > _MAX_ITEMS:
        inside = f"{inside}, ..." if inside else "..."
    elif len(value) == 1 and brackets == "()":
        inside += ","
    text = f"{brackets[0]}{inside}{brackets[1]}"
    return text if cls in _LITERAL_CONTAINERS else f"{cls.__name__}({text})"


def _joined(texts: Iterable[str], room: int) -> str:
    """Join texts until there is no more room."""
    written: list[str] = []
    for text in texts:
        written.append(text)
        room -= len(text) + 2
        if room < 0:
            break
    return ", ".join(written)


_LITERAL_CONTAINERS: Final = (list, tuple, set, dict)
_WRITERS_BY_CLASS: Final[dict[type[Any], Callable[[Any, int, int], str]]] = {
    **dict.fromkeys((str, bytes, bytearray), _text),
    int: _integer,
    BaseException: _error,
    MethodType: _method,
    BuiltinMethodType: _method,
    partial: _partial,
    **dict.fromkeys(
        (*_LITERAL_CONTAINERS, frozenset, deque, OrderedDict, defaultdict, Counter), _container
    ),
}
# The key is the `__repr__`, so that a subclass that inherits it has the same writer, and a subclass
# that overrides it has none: it may hide secrets, so its own repr is called.
_WRITERS_BY_REPR: Final = {kind.__repr__: write for kind, write in _WRITERS_BY_CLASS.items()}
