"""Creates substitutes for the classes of stored exceptions that this process does not have.

Storing an exception must almost never fail, because its step has already had its effect, and a new
process must be able to read it. But a class may be local to a function, or created at run time like
botocore's, or belong to a library that only a step imports. So we also store the base classes. If
the class does not exist in this process, no `except` clause can refer to it, so a substitute with
the same name and bases is caught by the same clauses.

Invariants:

- A class with a name is replaced only if its module is not loaded. If a loaded module lacks the
  class, or a base that we need, the class may have a new name which an `except` clause uses.
- A substitute is stored and hashed as its original, so a process that has the class gets it back.
- Only exception classes become bases, and neither `__init_subclass__` nor the constructor of a
  metaclass is called. So forged bases run no code.

Rejected: importing the module, because a forged row could then run any module.
"""

from abc import ABC
from collections.abc import Iterable
from functools import lru_cache
from typing import Any, Final, Generic, NamedTuple, cast, override
from weakref import WeakValueDictionary

from effactor._internal.attributes import SkipInitSubclass, can_be_attribute
from effactor._internal.declared import DeclaredField
from effactor._internal.quoting import class_of
from effactor_interpreters.storage.values.class_names import (
    ClassNames,
    declared_name,
    is_always_found,
)
from effactor_interpreters.storage.values.refusal import (
    MissingClass,
    RefusedPart,
    expect,
    expect_list,
)

# The class that was most recently stored under each name. Several classes can share a name, because
# a function creates its local classes anew on every call. When decoding, we prefer the class in
# this dict.
_last_written: Final[WeakValueDictionary[str, type[BaseException]]] = WeakValueDictionary()

# `substitute_for` sets this attribute on the class that it creates, and `original_of` reads it.
_ORIGINAL: Final = "__effactor_original__"
# `read_substitute` sets this attribute on an exception, and `StoredRepr` reads it.
STORED_REPR: Final = "__effactor_repr__"
# `read_substitute` keeps the data of `"!validation"` in this attribute, because a substitute for
# pydantic's `ValidationError` cannot use it. `ExceptionWriter` stores it again.
STORED_VALIDATION: Final = "__effactor_validation__"

_BASES_WITHOUT_MEANING: Final[tuple[object, ...]] = (object, Generic, ABC)


class StoredBase(NamedTuple):
    """A base class, with the bases that replace it if its module is not loaded."""

    name: str
    bases: tuple[StoredBase, ...]


class StoredClass(NamedTuple):
    """What a stored exception says about its class.

    Attributes:
        is_named: Whether *name* finds the class in a process that has loaded its module.
        fields: The declared fields, without their defaults. None if it is no dataclass or the like.
        defaulted: The names of the fields that had their default in the stored exception.
        has_own_repr: Whether the exception's repr was stored, because no builtin class makes it.
    """

    name: str
    bases: tuple[StoredBase, ...]
    is_named: bool
    fields: tuple[DeclaredField, ...] | None = None
    defaulted: frozenset[str] = frozenset()
    has_own_repr: bool = False


class StoredRepr:
    """A mixin that makes `repr(error)` return the text that was saved with the exception.

    The builtin repr would show all arguments, including those that the original class hides.
    """

    __slots__ = ()

    @override
    def __repr__(self) -> str:
        return str(vars(self).get(STORED_REPR, type(self).__name__))


def original_of(cls: type[Any]) -> StoredClass | None:
    """Return the class that *cls* replaces, or None if *cls* is no substitute."""
    if not issubclass(cls, SkipInitSubclass):
        return None
    return cast("StoredClass | None", getattr(cls, _ORIGINAL, None))


def bases_of(cls: type[Any], classes: ClassNames, *, with_mixins: bool) -> tuple[StoredBase, ...]:
    """Describe the bases of *cls*. A base that has no name is replaced by its own bases.

    *with_mixins* includes the public bases that are no exceptions.
    """
    original = original_of(cls)
    if original is not None:
        return original.bases
    bases: list[StoredBase] = []
    for base in cls.__bases__:
        is_wanted = with_mixins or issubclass(base, BaseException)
        if base in _BASES_WITHOUT_MEANING or not is_wanted:
            continue
        name = classes.stored_name(base)
        # No workflow tests for a private mixin, such as the file wrapper of urllib's `HTTPError`.
        is_private_mixin = base.__name__.startswith("_") and not issubclass(base, BaseException)
        if name is None or is_private_mixin:
            bases += bases_of(base, classes, with_mixins=with_mixins)
        elif is_always_found(name):
            bases.append(StoredBase(name, ()))
        else:
            bases.append(StoredBase(name, bases_of(base, classes, with_mixins=with_mixins)))
    return tuple(bases)


def write_bases(bases: Iterable[StoredBase]) -> list[object]:
    """Encode each base as its name, or as a list of its name and its own bases."""
    return [[base.name, *write_bases(base.bases)] if base.bases else base.name for base in bases]


def read_bases(data: object) -> tuple[StoredBase, ...]:
    """Decode the result of `write_bases`."""
    bases: list[StoredBase] = []
    for item in expect_list(data):
        name, *inherited = [item] if type(item) is str else expect_list(item)
        bases.append(StoredBase(expect(name, str), read_bases(inherited)))
    return tuple(bases)


def remember_unnamed(cls: type[BaseException]) -> None:
    """Make `unnamed_class` prefer *cls* to other classes with the same name."""
    if original_of(cls) is None:
        _last_written[declared_name(cls)] = cls


def unnamed_class(stored: StoredClass, classes: ClassNames) -> type[BaseException]:
    """Find the class among the subclasses of its bases, or create a substitute if it is absent."""
    subclasses = type.__subclasses__(_nearest_loaded_bases(stored, classes)[0])
    for cls in subclasses:  # the list grows, so that the loop reaches all descendants
        subclasses += type.__subclasses__(cls)
    matching = [
        cls
        for cls in subclasses
        if stored.name.endswith(cls.__qualname__)
        and declared_name(cls) == stored.name
        and not issubclass(cls, SkipInitSubclass)
    ]
    last_written = _last_written.get(stored.name)
    if last_written is not None and last_written in matching:
        return last_written
    return matching[-1] if matching else substitute_for(stored, classes)


def substitute_for(stored: StoredClass, classes: ClassNames) -> type[BaseException]:
    """Return a class with the name and fields of *stored*, and those of its bases that exist."""
    # mypy wrongly rejects classes as arguments of a cached function:
    # https://github.com/python/mypy/issues/11470
    return _substitute(stored, _nearest_loaded_bases(stored, classes))  # type: ignore[arg-type]


def _nearest_loaded_bases(
    stored: StoredClass, classes: ClassNames
) -> tuple[type[BaseException], ...]:
    loaded = list(dict.fromkeys(_loaded_bases(stored.bases, classes)))
    implied = {ancestor for base in loaded for ancestor in base.__mro__[1:]}
    nearest = tuple(base for base in loaded if base not in implied)
    if not nearest:
        raise RefusedPart("expected exceptions as the bases of an exception")
    for base in nearest:
        # The workflow may test for a loaded mixin, so we cannot leave it out. Nor can we inherit
        # from it, because a forged row could then give the methods of any class to an exception.
        if BaseException not in base.__mro__:
            raise MissingClass(
                f"no class {stored.name} is loaded, and a substitute cannot have its base "
                f"{base.__name__}, which is no exception; import its module"
            )
    return nearest


def _loaded_bases(bases: Iterable[StoredBase], classes: ClassNames) -> list[type[Any]]:
    loaded: list[type[Any]] = []
    for base in bases:
        cls = classes.find_if_loaded(base.name)
        if cls is None:
            loaded += _loaded_bases(base.bases, classes)
        else:
            loaded.append(cls)
    return loaded


@lru_cache(maxsize=1024)
def _substitute(stored: StoredClass, bases: tuple[type[BaseException], ...]) -> type[BaseException]:
    for field in stored.fields or ():
        if not all(can_be_attribute(field.name, base) for base in bases):
            raise RefusedPart(f"the field {field.name!r} is special, or has the name of a method")
    variable, _, own_name = stored.name.partition("=")
    module, _, path = variable.rpartition(":")
    qualname = own_name or path
    body: dict[str, object] = {
        "__module__": module or "builtins",
        "__qualname__": qualname,
        _ORIGINAL: stored,
    }
    if stored.fields is not None:
        body["__effactor_fields__"] = stored.fields
    mixins = (SkipInitSubclass, StoredRepr) if stored.has_own_repr else (SkipInitSubclass,)
    # `type.__new__` calls the constructor of the most derived metaclass, unless we pass that one.
    metaclass = max(map(class_of, bases), key=lambda each: len(each.__mro__))
    cls = type.__new__(metaclass, qualname.rpartition(".")[2], (*mixins, *bases), body)
    return cast("type[BaseException]", cls)
