"""Classes for stored exceptions: those that no module has, and those that need a stored text.

An exception must practically always be stored, because the effect of its step has happened. So one
whose class is local to a function, or made at run time as those of botocore are, is stored with the
bases that do have a name. Reading looks for the class among their subclasses. If it does not exist
in this process, no `except` can name it, and a substitute with its name and these bases behaves the
same.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakValueDictionary

from typing_extensions import override

from effactor._quoting import class_of
from effactor_interpreters.storage.values.class_names import declared_name
from effactor_interpreters.storage.values.layouts import Unannounced, layout_of
from effactor_interpreters.storage.values.subclasses import has_native_allocator, native_base

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.class_names import ClassNames

TEXT_ATTRIBUTE: Final = "__stored_text__"

# Each call of a function makes its local classes anew, all with the same names.
_last_written: Final[WeakValueDictionary[str, type[BaseException]]] = WeakValueDictionary()


class StoredText(Unannounced):
    """The first base of an exception whose text was stored, as its `__str__` cannot make it."""

    __slots__ = ()

    @override
    def __str__(self) -> str:
        return str(vars(self).get(TEXT_ATTRIBUTE, ""))


def named_bases(cls: type[BaseException], classes: ClassNames) -> list[str]:
    """Return the names of the nearest bases that have one, and remember the class."""
    if not issubclass(cls, StoredText):
        _last_written[declared_name(cls)] = cls
    bases_by_name: dict[str, type[Any]] = {}
    for base in cls.__mro__[1:]:
        is_implied = any(issubclass(nearer, base) for nearer in bases_by_name.values())
        if issubclass(base, BaseException) and not is_implied:
            name = classes.stored_name(base)
            if name is not None:
                bases_by_name[name] = base
    return list(bases_by_name)


def unnamed_class(name: str, bases: tuple[type[BaseException], ...]) -> type[BaseException]:
    """Return the class with this declared name and these bases, or a substitute."""
    subclasses = type.__subclasses__(bases[0])
    for cls in subclasses:  # the list grows, so that the loop reaches all descendants
        subclasses += type.__subclasses__(cls)
    matching = [
        cls
        for cls in subclasses
        if name.endswith(cls.__qualname__)
        and declared_name(cls) == name
        and not issubclass(cls, Unannounced)
    ]
    last_written = _last_written.get(name)
    if last_written is not None and last_written in matching:
        return last_written
    return matching[-1] if matching else _substitute(name, bases)


@lru_cache(maxsize=1024)
def _substitute(name: str, bases: tuple[type[BaseException], ...]) -> Any:
    module, _, qualname = name.rpartition(":")
    body = {"__module__": module or "builtins", "__qualname__": qualname}
    return type.__new__(class_of(bases[0]), qualname.rpartition(".")[2], (StoredText, *bases), body)


@lru_cache(maxsize=1024)
def with_stored_text(cls: type[BaseException]) -> Any:
    """Return a subclass that takes its text, and that is stored as *cls* again."""
    if issubclass(cls, StoredText):
        return cls
    return _subclass(StoredText, cls)


@lru_cache(maxsize=1024)
def with_stored_attributes(cls: type[BaseException]) -> Any:
    """Return a subclass without read-only attributes, which is stored as *cls* again."""
    return _subclass(Unannounced, cls)


def _subclass(first_base: type[Any], cls: Any) -> Any:
    body = {
        "__module__": cls.__module__,
        "__qualname__": cls.__qualname__,
        "__stored_as__": cls,
        **dict.fromkeys(read_only_slots(cls)),
    }
    # This bypasses the metaclass, which may keep a list of its classes.
    return type.__new__(class_of(cls), cls.__name__, (first_base, cls), body)


def allocated(cls: Any, arguments: list[object]) -> BaseException:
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
def read_only_slots(cls: Any) -> frozenset[str]:
    """Return the attributes that only code in C can set, such as `pgcode` of psycopg2."""
    layout = layout_of(cls)
    if layout is None or issubclass(cls, BaseExceptionGroup):
        return frozenset()
    try:
        probe = allocated(cls, [])
    except TypeError:  # it needs its text
        return frozenset()
    names: set[str] = set()
    for name, slot in layout.slots.items():
        try:
            slot.__set__(probe, None)
        except AttributeError:
            names.add(name)
        except TypeError:  # it holds a number
            continue
    return frozenset(names)
