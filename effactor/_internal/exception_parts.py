"""Takes an exception apart, and puts it together again. Stores, hosts and topics encode the parts.

Invariants:

* No constructor runs, and no `__setattr__`: an exception may be frozen.
* The traceback and the context are no parts.
* An exception that was put together has the same parts again, although its class may be a subclass
  of the original one: see `put_together`.

Rejected: `__reduce__`. It calls the constructor with `args`, which few constructors take.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from typing_extensions import override

from effactor._internal.attributes import (
    Unannounced,
    can_be_attribute,
    has_native_allocator,
    native_base,
    set_attributes,
    slots_of,
    undeclared_attributes,
)
from effactor._internal.declared import declared_fields
from effactor._internal.quoting import class_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

_TEXT_ATTRIBUTE: Final = "__stored_text__"


class ExceptionParts(NamedTuple):
    """What an exception consists of.

    Attributes:
        arguments: Its `args`. Those of a group are its message and the list of its exceptions.
        attributes: Its declared fields, and then all others, also such as `errno`.
    """

    cls: type[BaseException]
    arguments: Sequence[object]
    attributes: Mapping[str, object]
    cause: BaseException | None = None
    notes: Sequence[str] = ()


def take_apart(error: BaseException) -> ExceptionParts:
    """Return the parts of an exception."""
    cls = _original_of(class_of(error))
    attributes = _attributes_of(error)
    arguments: Sequence[object] = error.args
    if BaseExceptionGroup in cls.__mro__:  # a subclass may have other `args`
        message = attributes.pop("message")
        members: Any = attributes.pop("exceptions")
        arguments = (message, list(members))
    notes = [str(note) for note in vars(error).get("__notes__", ())]
    return ExceptionParts(cls, arguments, attributes, error.__cause__, notes)


def _attributes_of(error: BaseException) -> dict[str, object]:
    cls = class_of(error)
    fields = [field.name for field in declared_fields(cls) or ()]
    declared = {name: getattr(error, name) for name in fields if hasattr(error, name)}
    others = undeclared_attributes(error, fields, slots_of(cls))
    return declared | {name: value for name, value in others.items() if can_be_attribute(name, cls)}


def put_together(parts: ExceptionParts, *, text: str | None = None) -> BaseException:
    """Make an exception of its parts.

    It gets a subclass with the same name if it has a *text*, or an attribute that only C can set.

    Args:
        parts: The parts.
        text: What `str` is to return, if that needs a part which was lost on the way.
    """
    cls: Any = parts.cls  # mypy takes no class of exceptions for hashable
    if text is not None and not issubclass(cls, StoredText):
        cls = _subclass(StoredText, cls)
    if not _read_only_slots(cls).isdisjoint(parts.attributes):
        cls = _subclass(Unannounced, cls)
    error = _allocated(cls, parts.arguments)
    BaseException.__init__(error, *parts.arguments)
    fill_in(error, parts)
    if text is not None:
        vars(error)[_TEXT_ATTRIBUTE] = text
    return error


def fill_in(error: BaseException, parts: ExceptionParts) -> None:
    """Give the attributes, the cause and the notes to an exception that was made in another way."""
    set_attributes(error, parts.attributes, slots_of(class_of(error)))
    if parts.cause is not None:
        vars(BaseException)["__cause__"].__set__(error, parts.cause)
    if parts.notes:
        vars(error)["__notes__"] = list(parts.notes)


class StoredText(Unannounced):
    """The first base of an exception whose text was stored, as its `__str__` cannot make it."""

    __slots__ = ()

    @override
    def __str__(self) -> str:
        return str(vars(self).get(_TEXT_ATTRIBUTE, ""))


@lru_cache(maxsize=1024)
def _subclass(first_base: type[Any], cls: Any) -> Any:
    """Return a subclass that has the name of *cls*, and no read-only attributes."""
    body = {
        "__module__": cls.__module__,
        "__qualname__": cls.__qualname__,
        "__stored_as__": cls,
        **dict.fromkeys(_read_only_slots(cls)),  # hides them, so their values go into `__dict__`
    }
    # A class may stand only once among the bases, and `StoredText` is `Unannounced` too.
    bases = (cls,) if issubclass(cls, first_base) else (first_base, cls)
    # This bypasses the metaclass, which may keep a list of its classes.
    return type.__new__(class_of(cls), cls.__name__, bases, body)


def _original_of(cls: type[BaseException]) -> type[BaseException]:
    original: type[BaseException] = vars(cls).get("__stored_as__", cls)
    return original


def _allocated(cls: Any, arguments: Sequence[object]) -> BaseException:
    """Make an exception without attributes, by no code that is written in Python."""
    allocator = native_base(cls)
    while not has_native_allocator(allocator):
        allocator = allocator.__base__
    # Exceptions that are written in Rust, as those of pydantic are, take their texts only here.
    has_only_texts = all(type(argument) is str for argument in arguments)
    takes_texts = allocator.__module__ != "builtins" and has_only_texts
    error: BaseException
    if takes_texts or BaseExceptionGroup in cls.__mro__:
        error = allocator.__new__(cls, *arguments)
    else:
        error = allocator.__new__(cls)
    return error


@lru_cache(maxsize=1024)
def _read_only_slots(cls: Any) -> frozenset[str]:
    """Return the attributes that only code in C can set, such as `pgcode` of psycopg2."""
    # The probe below is empty: a group cannot be so, and a `__del__` must not see it.
    if issubclass(cls, BaseExceptionGroup) or hasattr(cls, "__del__"):
        return frozenset()
    try:
        probe = _allocated(cls, [])
    except TypeError:  # it needs its text
        return frozenset()
    names: set[str] = set()
    for name, slot in slots_of(cls).items():
        try:
            slot.__set__(probe, None)
        except AttributeError:
            names.add(name)
        except TypeError:  # it holds a number
            continue
    return frozenset(names)
