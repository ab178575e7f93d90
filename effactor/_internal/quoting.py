"""Quote values in errors, log lines and reports: short, redacted, and safe for a terminal.

A message may hold a megabyte, or have a repr that raises. Fields that its class hides from its repr
stay hidden, and so do the arguments of a `partial`, the fields of a callable object and the
password in a URL. As in the standard library's `reprlib`, only the start of a large value is
written.

The exception is a run with `redact=`: then the whole value is written, redacted, and only then
shortened. A shortened text could end in a part of a secret, which no pattern would match.

Live output, which is log lines, the texts and notes of our errors, and spans, shows no text from
arguments, messages, replies or states. It writes them with `outlined`, as in
`LogIn(user=<str>, attempt=2)`: the names of classes, functions and fields, and numbers. `quoted` is
for ids, paths, names, settings and exceptions, and for the reports that a user asks for.

Some texts serve both purposes: `describe()` of an operation, and `str()` of our errors. Live output
calls the former inside `hiding_text`, and a report calls the latter inside `showing_text`. The
outermost of these blocks decides. Only formatting belongs into them, because a log line that is
written inside `showing_text` would show values.

Rejected: hiding values by the name of a field or parameter. No list of names is complete.
Rejected: showing values in the errors of a simulation. A program would then see another
`str(error)` in its test than in production.
"""

import builtins
import re
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager
from contextvars import ContextVar
from enum import Enum
from functools import lru_cache, partial
from itertools import islice
from numbers import Number
from types import (
    AsyncGeneratorType,
    BuiltinMethodType,
    CoroutineType,
    FunctionType,
    GeneratorType,
    MethodType,
    ModuleType,
    NoneType,
    WrapperDescriptorType,
)
from typing import Any, Final, TypeAlias, cast

from effactor._internal.context_managers import contextmanager
from effactor._internal.declared import declared_fields, pydantic_extras
from effactor._internal.module_names import with_public_modules

Redact: TypeAlias = str | re.Pattern[str] | Callable[[str], str]  # noqa: UP040
"""A regex that matches secrets, or a function that removes the secrets from a text."""

REDACTED: Final = "[redacted]"
"""The replacement for text that a `redact=` pattern matches."""

_redaction: ContextVar[Callable[[str], str] | None] = ContextVar("redact", default=None)
"""The function that currently removes secrets from quoted text, or None. The web pages of durable
runs and `explore` set it with `redact_with`. `is_redacting()` and `redacted()` read it.
"""


def is_redacting() -> bool:
    """Return whether a `redact=` option is in effect in the current context."""
    return _redaction.get() is not None


def redacted(text: str) -> str:
    """Remove the secrets from *text*, if a `redact=` option is in effect."""
    redact = _redaction.get()
    return text if redact is None else redact(text)


@contextmanager
def redact_with(redact: Redact | None) -> Generator[None]:
    """Apply *redact* to every value that is quoted inside the `with` block."""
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


_hides_text: ContextVar[bool | None] = ContextVar("effactor_hides_text", default=None)
"""True inside `hiding_text`, False inside `showing_text`, and None outside of both."""


on_outline: ContextVar[Callable[[str, Callable[[], str]], None] | None] = ContextVar(
    "effactor_on_outline", default=None
)
"""Gets each outline, and a function that writes the text with values for which it stands. A durable
run sets it, to recognize such texts in its journal, and so does a step of a run of format 6.
"""


def is_hiding_text() -> bool:
    """Return whether values are currently written for live output, without their text."""
    return _hides_text.get() is True


def hiding_text() -> AbstractContextManager[None]:
    """Inside the `with` block, `quoted` writes each value as `outlined` does."""
    return _setting_hides_text(_hides_text.get() is not False)


def showing_text() -> AbstractContextManager[None]:
    """Inside the `with` block, `outlined` writes each value as `quoted` does."""
    return _setting_hides_text(is_hiding_text())


@contextmanager
def _setting_hides_text(hides: bool | None) -> Generator[None]:  # noqa: FBT001
    token = _hides_text.set(hides)
    try:
        yield
    finally:
        _hides_text.reset(token)


class SharedObjects:
    """Objects that we store and show only by name, because their contents must stay private."""

    def __init__(self, by_name: Mapping[str, object]) -> None:
        self.by_name: dict[str, object] = dict(by_name)
        self.names_by_id: dict[int, str] = {
            id(value): name for name, value in by_name.items() if _has_identity(value)
        }

    def replaced_in(self, text: str) -> str:
        """Replace each shared object's repr in *text* with `<name>`.

        This is for text that we did not format ourselves, such as an exception's message.
        """
        for name in self.names_by_id.values():
            value = self.by_name[name]
            # Calling `repr` may be expensive. So we call it only for strings and bytes, and for
            # objects whose class name occurs in *text*.
            cls = class_of(value)
            if cls in {str, bytes} or (cls.__module__ != "builtins" and cls.__name__ in text):
                written = _write_safely(repr, value)
                if written:
                    text = text.replace(written, f"<{name}>")
        return text


def _has_identity(value: object) -> bool:
    """Return whether *value* can be recognized reliably by its `id`.

    Numbers, None, `()` and very short strings cannot: Python may reuse one object for them in
    unrelated code.
    """
    if isinstance(value, str | bytes):
        return len(value) > 1
    if class_of(value) is tuple:
        return bool(value)
    return class_of(value) not in {NoneType, bool, int, float}


_shared: ContextVar[SharedObjects | None] = ContextVar("effactor_shared", default=None)
"""The objects that this module currently formats as `<name>` instead of by their repr, to keep
their contents private. The storage code sets this variable through `quote_by_name`.
"""


@contextmanager
def quote_by_name(shared: SharedObjects) -> Generator[None]:
    """Inside the `with` block, quote each object in *shared* as `<name>` instead of by its repr."""
    token = _shared.set(shared if shared.names_by_id else _shared.get())
    try:
        yield
    finally:
        _shared.reset(token)


_shared_in_process: Final[list[SharedObjects]] = []
"""The shared objects of each open `Durable`. A run can hand one to an actor or a span, which do not
have the context variables of that run.
"""


@contextmanager
def quote_by_name_everywhere(shared: SharedObjects) -> Generator[None]:
    """Like `quote_by_name`, for all tasks and threads of this process."""
    _shared_in_process.append(shared)
    try:
        yield
    finally:
        _shared_in_process.remove(shared)


def _all_shared() -> tuple[SharedObjects, ...]:
    own = _shared.get()
    return tuple(_shared_in_process) if own is None else (own, *_shared_in_process)


def _shared_name(value: object) -> str | None:
    for shared in _all_shared():
        if id(value) in shared.names_by_id:
            return shared.names_by_id[id(value)]
    return None


def is_shared(value: object) -> bool:
    """Return whether *value* may be shown only by its name."""
    return _shared_name(value) is not None


def without_shared(text: str) -> str:
    """Replace the repr of each shared object in *text* with `<name>`."""
    for shared in _all_shared():
        text = shared.replaced_in(text)
    return text


JOINERS: Final = "\u200c\u200d" + "".join(map(chr, range(0xE0020, 0xE0080)))
"""Invisible characters that belong to a text: Persian half-spaces, and the parts of joined emoji.

Only texts for an operator keep them. The texts of our errors do not, because a workflow may pass
such a text to a step, whose digest must stay the same.
"""


def printable(text: str, *, keep: str = "") -> str:
    """Replace control characters with spaces, to be safe for a terminal.

    Newlines remain, and so do the characters in *keep*.
    """
    if text.replace("\n", "").isprintable():  # fast path: usually there is nothing to replace
        return text
    keep += "\n"
    return "".join(char if char.isprintable() or char in keep else " " for char in text)


_MAX_ITEMS: Final = 20  # how many items of a container we show
_MAX_NESTED_ERRORS: Final = 10  # how deep we look for exceptions in the `args` of exceptions
_SEARCHED_FOR_SETTINGS: Final = 10_000  # how many parts of an exception's argument we search
_MAX_LEVELS: Final = 4  # how many levels of nested containers we show
_MAX_REDACTED_LENGTH: Final = (
    1_000_000  # how many characters of a value we format before we redact and shorten it
)
_MAX_SORTED_ITEMS: Final = 1_000  # we neither sort nor show the items of a larger set
# The size in bits of the largest integer whose digits we show. Python refuses to convert much
# larger integers to decimal.
_MAX_BITS: Final = 10_000

# The callable objects of these packages, such as a pool or `Literal["a"]`, have a safe repr.
_NOT_OF_THE_USER: Final = {"effactor", "effactor_interpreters", "typing", "typing_extensions"}

_CREDENTIALS: Final = re.compile(r"://[^/\s:@]*:[^/\s]*@")
# The repr of aiohttp's `ClientResponseError` has all headers of the request. See `__repr__` in:
# https://github.com/aio-libs/aiohttp/blob/v3.12.0/aiohttp/client_exceptions.py
_AUTHORIZATION: Final = re.compile(r"([Aa]uthorization': ')[^']+")
# We look this far beyond the end of a shortened text, because a password is recognized only by the
# `@` after it. A token that serves as a password can have thousands of characters.
_LONGEST_CREDENTIALS: Final = 4_000
_ADDRESS: Final = re.compile(r" at 0x[0-9A-Fa-f]+")


# *value* is typed as `Any` rather than `object`. Otherwise pyright would reject `quoted(x)` after
# `isinstance(x, list)`, because the list's item type is unknown. We can use `object` if this
# changes:
# https://github.com/microsoft/pyright/issues/3552
def quoted(value: Any, width: int = 200) -> str:
    """Return a one-line repr of *value*, with at most *width* characters.

    Memory addresses are removed, and `...` marks omitted parts. A value whose repr raises is shown
    as `<Type>`.
    """
    room = _MAX_REDACTED_LENGTH if is_redacting() else width
    return one_line(_while_quoting(_write, value, room, 0), width)


_is_quoting: ContextVar[bool] = ContextVar("effactor_is_quoting", default=False)
"""True while we format a value for a text that may be stored or hashed. `_while_quoting` sets it,
and the repr of a program reads it: see `effactor.programs._spelling`.
"""


def is_quoting() -> bool:
    """Return whether the repr that is being written is part of a text that must stay the same."""
    return _is_quoting.get()


def stable_repr(value: object) -> str:
    """Return `repr(value)`, with each program in it written as `quoted` writes it."""
    return _while_quoting(repr, value)


def _while_quoting(write: Callable[..., str], *arguments: object) -> str:
    token = _is_quoting.set(True)
    try:
        return write(*arguments)
    finally:
        _is_quoting.reset(token)


def outlined(value: Any, width: int = 200) -> str:
    """Like `quoted`, but without the text in *value*, as in `LogIn(user=<str>, attempt=2)`.

    An exception keeps its text. A value with a hand-written repr is shown as `<Type>`.
    """
    with hiding_text():
        outline = quoted(value, width)
    return noted_outline(outline, lambda: quoted(value, width))


def noted_outline(outline: str, with_values: Callable[[], str]) -> str:
    """Return *outline*, and report it to `on_outline`."""
    note = on_outline.get()
    if note is not None and _hides_text.get() is None:
        with showing_text():
            note(outline, with_values)
    return outline


def quoted_name(name: object) -> str:
    """Quote an id, a path or a name, which stays visible inside `hiding_text`."""
    with _setting_hides_text(None):
        return quoted(name)


def failure_text(failure: object) -> str:
    """Format a program's failure for live output. It may be an exception, or any other value."""
    return error_text(failure) if isinstance(failure, BaseException) else outlined(failure)


def error_text(error: object, width: int = 400, *, keep: str = "") -> str:
    """Format an error as `Type: message`, in at most *width* characters."""
    if _prints_hidden_field(error):
        return quoted(error, width)
    name = type(error).__name__
    text = _message_of(error, width)
    line = f"{name}: {text}" if text else name
    return one_line(without_addresses(line), width, keep=keep)


def error_message(error: BaseException, width: int = 400) -> str:
    """Like `error_text`, for a caller that writes `Type: ` itself. *width* includes that prefix."""
    if _prints_hidden_field(error):
        return quoted(error, width)
    room = width - len(f"{type(error).__name__}: ")
    return one_line(without_addresses(_message_of(error, width)), room)


def _prints_hidden_field(error: object) -> bool:
    """Return whether `str(error)` would show a field that its class hides from its repr.

    The `__str__` of a builtin exception prints its arguments, even a field with `repr=False`.
    """
    cls = class_of(error)
    if not issubclass(cls, BaseException) or not isinstance(cls.__str__, WrapperDescriptorType):
        return False
    return any(field.is_hidden for field in declared_fields(cls) or ())


def prints_hidden_argument(error: BaseException, depth: int = _MAX_NESTED_ERRORS) -> bool:
    """Return whether `str(error)` would show a secret of a value in its `args`.

    Such a secret is a hidden field of an exception, or a setting of a callable.
    """
    # A subclass may have a field named `args` that holds any value.
    if depth == 0 or class_of(error.args) is not tuple:
        return False
    for argument in error.args:
        if _prints_secret(argument, depth - 1):
            secret = _write_safely(str, argument)
            if secret and secret in _write_safely(str, error):
                return True
    return False


def _prints_secret(argument: Any, depth: int) -> bool:
    """Return whether the text of an exception's *argument*, a value of any type, has a secret."""
    if issubclass(class_of(argument), BaseException):
        return _prints_hidden_field(argument) or prints_hidden_argument(argument, depth)
    return _has_settings(argument)


def _has_settings(value: object) -> bool:
    """Return whether the repr of *value* has a callable with settings near its start."""
    try:
        parts = islice(_shown_parts(value, 0, frozenset()), _SEARCHED_FOR_SETTINGS)
        return any(
            issubclass(class_of(part), partial | MethodType) or _is_callable_object(part)
            for part in parts
        )
    except KeyboardInterrupt:
        raise
    except BaseException:  # a user's container may raise anything; then we cannot rule them out
        return True


def _shown_parts(value: Any, level: int, outer: frozenset[int]) -> Iterator[object]:
    """Yield *value* and the values in it that `_write` shows. *outer* detects cycles, by id."""
    if id(value) in outer or _shared_name(value) is not None:
        return
    yield value
    writer = _WRITERS_BY_REPR.get(class_of(value).__repr__)
    parts: Iterable[object]
    if writer is _error:
        parts = value.args
    elif writer is _container and level < _MAX_LEVELS:
        level += 1
        most = _MAX_SORTED_ITEMS if issubclass(class_of(value), set | frozenset) else _MAX_ITEMS
        parts = islice(value, most)
        if issubclass(class_of(value), _MAPPINGS):
            parts = [*parts, *islice(value.values(), most)]
    else:
        parts = [content for _, content in repr_fields(value) or ()]
    for part in parts:
        yield from _shown_parts(part, level, outer | {id(value)})


def _message_of(error: object, width: int) -> str:
    has_builtin_str = isinstance(class_of(error).__str__, WrapperDescriptorType)
    if has_builtin_str and isinstance(error, BaseException) and prints_hidden_argument(error):
        return quoted(_arguments_of(error), width)
    if isinstance(error, BaseException) and type(error).__str__ is BaseException.__str__:
        # Avoid the default `BaseException.__str__`, which prints every argument in full.
        return _content_text(_arguments_of(error), width)
    return _content_text(error, width)


def _arguments_of(error: BaseException) -> object:
    """Return the value that `BaseException.__str__` would print: "", `args[0]` or `args`."""
    if not error.args:
        return ""
    if len(error.args) == 1:
        return error.args[0]
    return error.args


def _content_text(content: object, width: int) -> str:
    if _shared_name(content) is not None:
        return quoted(content, width)
    # Check the real class, because `isinstance` is also true for a proxy object that only pretends
    # to be an exception or a string.
    cls = class_of(content)
    if issubclass(cls, BaseException):
        return text_of(cast("BaseException", content))
    if issubclass(cls, str):
        return without_shared(cast("str", content))
    return quoted(content, width)


def text_of(error: BaseException) -> str:
    """Return `str(error)`, redacted but not shortened, or `<Type>` if `str` raises.

    If that text would show a hidden field, return the repr instead.
    """
    if _prints_hidden_field(error) or prints_hidden_argument(error):
        return quoted(error, _MAX_REDACTED_LENGTH)
    text = _while_quoting(_write_safely, str, error)
    if _all_shared():
        for part in (*error.args, *vars(error).values()):
            name = _shared_name(part)
            if name is None:
                continue
            written = _write_safely(str, part)
            if written:
                text = text.replace(written, f"<{name}>")
    return redacted(without_shared(text))


def text_for_report(error: BaseException) -> str:
    """Like `text_of`, with the values that our errors leave out of live output."""
    with showing_text():
        return text_of(error)


def one_line(text: str, width: int, *, keep: str = "") -> str:
    """Redact *text* and shorten it to one line of at most *width* characters.

    Credentials in URLs are hidden, unprintable characters other than those in *keep* become spaces,
    and a truncated line ends in `...`.
    """
    start = redacted(text)[: width + _LONGEST_CREDENTIALS]  # the text may be huge
    line = without_credentials(start)[: width + 1]
    if not line.isprintable():  # this check is much faster than `printable`
        line = printable(line, keep=keep).replace("\n", " ")
    return line if len(line) <= width else f"{line[: width - 3]}..."


def without_credentials(text: str) -> str:
    """Hide the user name and password in each URL in *text*, and quoted `Authorization` headers."""
    if "://" in text:
        text = _CREDENTIALS.sub("://***@", text)
    if "uthorization'" in text:
        text = _AUTHORIZATION.sub(r"\1***", text)
    return text


def without_addresses(text: str) -> str:
    """Remove memory addresses from a repr."""
    return _ADDRESS.sub("", text)


class_of: Final = cast("Callable[[object], Any]", type)
"""`type`, with a result typed as `Any` to avoid pyright's "partially unknown type" errors.

This name can be removed if pyright stops reporting them after an `isinstance` check:
https://github.com/microsoft/pyright/issues/10962
"""


def _is_callable_object(value: object) -> bool:
    """Return whether *value* is an instance of a user's class that defines `__call__`.

    Its fields are what the arguments of a `partial` are: settings, such as an actor's API key.
    """
    if not callable(value) or isinstance(value, type):
        return False
    cls = class_of(value)
    is_foreign = str(cls.__module__).partition(".")[0] not in _NOT_OF_THE_USER
    return is_foreign and isinstance(cls.__call__, FunctionType)


def repr_fields(value: object) -> list[tuple[str, Any]] | None:
    """Return `(name, value)` for each field that the value's generated repr shows.

    This works for dataclasses, attrs, pydantic, msgspec and named tuples. Return None for other
    classes, or if a field cannot be read. Also return None for a hand-written repr, because we
    cannot know which fields it hides, and for a shared or a callable object, of which only the name
    is shown.
    """
    if _shared_name(value) is not None or _is_callable_object(value):
        return None
    try:
        names = names_in_repr(class_of(value))
        if names is None:
            return None
        return [(name, getattr(value, name)) for name in names] + pydantic_extras(value)
    except Exception:  # a property may raise anything
        return None


@lru_cache(maxsize=1024)
def names_in_repr(cls: Any) -> tuple[str, ...] | None:
    """Return the names of the fields that the generated `__repr__` of *cls* shows.

    Return None if the class has no declared fields, or its `__repr__` is hand-written.
    """
    declared = declared_fields(cls)
    if declared is None:
        return None
    owner = next(base for base in cls.__mro__ if "__repr__" in base.__dict__)
    method = owner.__dict__["__repr__"]
    code = getattr(method, "__code__", None)
    # Find out whether a library generated this `__repr__`. With dataclasses and attrs, an inherited
    # `__repr__` shows only the base class's fields.
    #
    # We rely on implementation details until the libraries offer a public test. If a detail
    # changes, we treat the repr as hand-written. See `__create_fn__`, "<attrs generated",
    # "_guard_repr" and `__repr_args__` in:
    # https://github.com/python/cpython/blob/v3.14.8/Lib/dataclasses.py
    # https://github.com/python-attrs/attrs/blob/26.2.0/src/attr/_make.py
    # https://github.com/pydantic/pydantic/blob/v2.14.4/pydantic/main.py
    if "__create_fn__" in getattr(getattr(method, "__wrapped__", method), "__qualname__", ""):
        declared = declared_fields(owner)  # `dataclasses` generated this `__repr__`
        is_generated = True
    elif code is None:  # the `__repr__` is written in C, like msgspec's
        is_generated = hasattr(cls, "__struct_fields__")
    elif code.co_filename.startswith("<attrs generated") or "_guard_repr." in code.co_qualname:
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
    """Format *value* like `repr`, but stop early once the text has *room* characters."""
    if room <= 0:
        return "..."
    name = _shared_name(value)
    if name is not None:
        return f"<{name}>"
    writer = _WRITERS_BY_REPR.get(class_of(value).__repr__, _other)
    if is_hiding_text() and issubclass(class_of(value), BaseException):
        # A user's exception keeps its text, and our own errors hide their values themselves.
        with _setting_hides_text(None):
            return _write_safely(writer, value, room, level)
    return _write_safely(writer, value, room, level)


def _write_safely(write: Callable[..., str], value: object, *arguments: int) -> str:
    """Return `write(value, *arguments)`, or `<Type>` if that call raises."""
    try:
        return write(value, *arguments)
    except KeyboardInterrupt:
        raise
    except BaseException:  # a user's repr may raise anything
        return f"<{type(value).__name__}>"


def _other(value: object, room: int, level: int) -> str:
    if _is_callable_object(value):
        return f"{type(value).__name__}(...)"
    fields = repr_fields(value)
    if is_hiding_text():
        if isinstance(value, Enum):
            return f"{type(value).__name__}.{value.name}"
        if fields is None and not _has_repr_without_text(class_of(value)):
            return f"<{type(value).__name__}>"
        if fields is not None:
            # The names of a pydantic model's extra fields come from the data.
            fields = fields[: len(names_in_repr(class_of(value)) or ())]
    if fields is None:
        return with_public_modules(without_addresses(without_shared(repr(value))))
    name = type(value).__qualname__
    room -= len(name)
    texts = (f"{field}={_write(content, room, level)}" for field, content in fields)
    return f"{name}({_join_up_to(texts, room)})"


def _has_repr_without_text(cls: Any) -> bool:
    """Return whether the repr of an instance of *cls* is known to have only names and numbers."""
    if cls.__repr__ in _REPRS_WITHOUT_TEXT:
        return True
    package = str(getattr(cls.__repr__, "__module__", None) or cls.__module__).partition(".")[0]
    if issubclass(cls, Number):
        return package in {"builtins", "decimal", "fractions"}
    # Our own reprs write their contents with `quoted`.
    return package in _NOT_OF_THE_USER


def _error(value: BaseException, room: int, level: int) -> str:
    name = type(value).__name__
    room -= len(name)
    if isinstance(value, UnicodeError):
        # Its arguments have the whole data that it could not convert, and its text does not.
        return f"{name}({_write(str(value), room, level)})"
    texts = (_write(argument, room, level) for argument in value.args)
    return f"{name}({_join_up_to(texts, room)})"


def _method(value: MethodType | BuiltinMethodType, room: int, level: int) -> str:
    name = _shared_name(value.__self__)
    if name is not None:
        return f"<{name}>.{value.__name__}"
    if isinstance(value, MethodType):
        # Python's repr has that of the object, which holds the settings of an actor that it makes.
        return f"<bound method {value.__qualname__}>"
    return _other(value, room, level)


def _partial(value: partial[object], room: int, level: int) -> str:
    # A partial is how an actor gets its settings, such as the API key in an agent's `deps`.
    arguments = ", ..." if value.args or value.keywords else ""
    return f"functools.partial({_write(value.func, room, level)}{arguments})"


def _text(value: str | bytes | bytearray, room: int, _level: int) -> str:
    if is_hiding_text():
        return f"<{type(value).__name__}>"
    if type(value) is str:
        # A string may contain the repr of an object that we must show only by name, as in
        # `f"{gateway} is down"`.
        value = without_shared(value)
        value = without_credentials(value[: room + _LONGEST_CREDENTIALS])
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
    if issubclass(cls, _MAPPINGS):
        pairs = islice(value.items(), _MAX_ITEMS)
        texts = (f"{_write(key, room, level)}: {_write(item, room, level)}" for key, item in pairs)
    elif not issubclass(cls, set | frozenset):
        brackets = "()" if issubclass(cls, tuple) else "[]"
        texts = (_write(item, room, level) for item in islice(value, _MAX_ITEMS))
    elif len(value) <= _MAX_SORTED_ITEMS:
        # Sort all items before we truncate, because a set's order depends on the hash seed.
        texts = sorted(_write(item, room, level) for item in value)[:_MAX_ITEMS]
    inside = _join_up_to(texts, room)
    if len(value) > _MAX_ITEMS:
        inside = f"{inside}, ..." if inside else "..."
    elif len(value) == 1 and brackets == "()":
        inside += ","
    text = f"{brackets[0]}{inside}{brackets[1]}"
    return text if cls in _LITERAL_CONTAINERS else f"{cls.__name__}({text})"


def _join_up_to(texts: Iterable[str], room: int) -> str:
    """Join *texts* with commas, and stop once the result exceeds *room* characters."""
    written: list[str] = []
    for text in texts:
        written.append(text)
        room -= len(text) + 2
        if room < 0:
            break
    return ", ".join(written)


_REPRS_WITHOUT_TEXT: Final[set[object]] = {
    cast("Any", cls).__repr__
    for cls in (
        *(object, NoneType, bool, float, range, type, type(Enum), ModuleType),
        *(FunctionType, BuiltinMethodType, GeneratorType, CoroutineType, AsyncGeneratorType),
    )
}
_MAPPINGS: Final = (dict, getattr(builtins, "frozendict", dict))  # it is new in Python 3.15
_LITERAL_CONTAINERS: Final = (list, tuple, set, dict)
_WRITERS_BY_CLASS: Final[dict[type[Any], Callable[[Any, int, int], str]]] = {
    **dict.fromkeys((str, bytes, bytearray), _text),
    int: _integer,
    BaseException: _error,
    MethodType: _method,
    BuiltinMethodType: _method,
    partial: _partial,
    **dict.fromkeys(
        (*_LITERAL_CONTAINERS, *_MAPPINGS, frozenset, deque, OrderedDict, defaultdict, Counter),
        _container,
    ),
}
# We look up formatters by `__repr__` method, so a subclass that inherits its repr gets the base
# class's formatter. A subclass that overrides the repr may be hiding secrets. It is not found here,
# so its own repr is called.
_WRITERS_BY_REPR: Final = {kind.__repr__: write for kind, write in _WRITERS_BY_CLASS.items()}
