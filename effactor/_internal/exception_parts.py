"""Split an exception into parts that can be serialized, and rebuild it from them.

Stores, hosts and topics each encode the parts in their own way.

Invariants:

* Neither the constructor nor `__setattr__` is called, because an exception may be frozen.
* The traceback and `__context__` are not kept.
* Splitting a rebuilt exception gives the same parts again, even if `put_together` had to use a
  subclass of the original class.

Rejected: `__reduce__`. It calls the constructor with `args`, which few constructors accept.
"""

import copy
import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from itertools import islice
from typing import Any, Final, NamedTuple, override

from effactor._internal.attributes import (
    SkipInitSubclass,
    can_be_attribute,
    has_native_allocator,
    native_base,
    set_attributes,
    slots_of,
    undeclared_attributes,
)
from effactor._internal.declared import declared_fields
from effactor._internal.quoting import class_of

_TEXT_ATTRIBUTE: Final = "__stored_text__"
_CREDENTIAL: Final = re.compile(
    r"(?i)(passw(or)?d|secret|token|api.?key|authorization|credentials?|cookie)$"
)
_MAX_LEVELS: Final = 4  # how deep we look for credentials
_MAX_ITEMS: Final = 100  # how many items of a container we inspect for credentials


class ExceptionParts(NamedTuple):
    """Everything that is needed to rebuild an exception.

    Attributes:
        arguments: The exception's `args`. For an exception group, its message and its list of
            exceptions.
        attributes: The declared fields, followed by all other attributes, including C members such
            as `errno`.
    """

    cls: type[BaseException]
    arguments: Sequence[object]
    attributes: Mapping[str, object]
    cause: BaseException | None = None
    notes: Sequence[str] = ()


def take_apart(error: BaseException) -> ExceptionParts:
    cls = _original_of(class_of(error))
    attributes = _attributes_of(error)
    arguments: Sequence[object] = error.args
    # Build a group's arguments from its attributes, because a subclass may have different `args`.
    if BaseExceptionGroup in cls.__mro__:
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


def is_private_connection(name: str, content: object) -> bool:
    """Return whether an undeclared attribute of an exception must not leave this process.

    Drivers keep their connection in a private attribute, as psycopg does in `_pgconn`. The user has
    not asked us to store its password, and cannot hide it. Other private attributes are kept,
    because properties such as aiohttp's `host` read them.
    """
    return name.startswith("_") and has_credentials({name: content})


def has_credentials(value: Any, levels: int = _MAX_LEVELS) -> bool:
    """Return whether a field or key in *value* has a name such as `password`, and is not None."""
    cls = class_of(value)
    # A nested exception is taken apart itself, and then loses only its own connection.
    if levels == 0 or issubclass(cls, BaseException):
        return False
    try:
        parts = _named_parts(value)
    except Exception:  # a property or a mapping of a library may raise anything
        return True
    for name, part in parts:
        if isinstance(name, str) and part is not None and _CREDENTIAL.search(name):
            return True
        if has_credentials(part, levels - 1):
            return True
    return False


def _named_parts(value: Any) -> list[tuple[object, object]]:
    """List the first fields or items of *value*, each with its name, key or index."""
    cls = class_of(value)
    declared = declared_fields(cls)
    if declared is not None:
        return [(field.name, getattr(value, field.name, None)) for field in declared]
    if issubclass(cls, Mapping):
        return list(islice(value.items(), _MAX_ITEMS))
    if issubclass(cls, list | tuple):
        items: Sequence[object] = value[:_MAX_ITEMS]
        return list(enumerate(items))
    return []


def put_together(parts: ExceptionParts, *, text: str | None = None) -> BaseException:
    """Rebuild an exception from its parts.

    If *text* is given, or an attribute is read-only, the result is an instance of a generated
    subclass with the same name.

    Args:
        text: The result of `str(error)`. Pass it if the class's own `__str__` needs a part that
            could not be serialized.
    """
    # mypy wrongly rejects a class as the argument of a cached function, so we type `cls` as `Any`
    # until this issue is fixed:
    # https://github.com/python/mypy/issues/11470
    cls: Any = parts.cls
    if text is not None and not issubclass(cls, StoredText):
        cls = _subclass(StoredText, cls)
    if not _read_only_slots(cls).isdisjoint(parts.attributes):
        cls = _subclass(SkipInitSubclass, cls)
    error = _allocate(cls, parts.arguments)
    BaseException.__init__(error, *parts.arguments)
    fill_in(error, parts)
    if text is not None:
        vars(error)[_TEXT_ATTRIBUTE] = text
    return error


def fill_in(error: BaseException, parts: ExceptionParts) -> None:
    """Copy the attributes, the cause and the notes from *parts* onto an existing exception."""
    set_attributes(error, parts.attributes, slots_of(class_of(error)))
    if parts.cause is not None:
        vars(BaseException)["__cause__"].__set__(error, parts.cause)
    if parts.notes:
        vars(error)["__notes__"] = list(parts.notes)


def own_copy(error: BaseException) -> BaseException:
    """Copy *error* with its traceback and its chain, for one of several callers that wait for it.

    A `raise` sets the `__context__` of the object itself. So callers that shared one would see each
    other's exceptions. An error that cannot be copied is returned as it is.
    """
    cls = class_of(error)
    try:
        if native_base(cls).__module__ == "builtins" and not hasattr(cls, "__del__"):
            text = str(error) if isinstance(error, StoredText) else None
            copied = put_together(take_apart(error), text=text)
        else:
            copied = copy.copy(error)  # only the class knows what its C code holds
    except Exception:  # a user's class may raise anything
        return error
    for name, value in vars(error).items():
        vars(copied).setdefault(name, value)  # our own marks are not among the parts
    # Not `setattr`, which an exception that is a frozen dataclass refuses.
    for name in "__traceback__", "__cause__", "__context__", "__suppress_context__":
        vars(BaseException)[name].__set__(copied, getattr(error, name))
    return copied


class StoredText(SkipInitSubclass):
    """A mixin that makes `str(error)` return the text that was saved with the exception.

    We use it when the original `__str__` needs data that could not be serialized.
    """

    __slots__ = ()

    @override
    def __str__(self) -> str:
        return str(vars(self).get(_TEXT_ATTRIBUTE, ""))


@lru_cache(maxsize=1024)
def _subclass(first_base: type[Any], cls: Any) -> Any:
    """Return a subclass of *cls* with the same name, whose attributes are all writable."""
    body = {
        "__module__": cls.__module__,
        "__qualname__": cls.__qualname__,
        "__stored_as__": cls,
        # Shadow the read-only slots, so that their values can go into the instance's `__dict__`.
        **dict.fromkeys(_read_only_slots(cls)),
    }
    # Do not add *first_base* if *cls* already inherits from it, for example through `StoredText`.
    # Python would reject that order of bases.
    bases = (cls,) if issubclass(cls, first_base) else (first_base, cls)
    # Bypass the metaclass, which might otherwise add our subclass to a registry.
    return type.__new__(class_of(cls), cls.__name__, bases, body)


def _original_of(cls: type[BaseException]) -> type[BaseException]:
    original: type[BaseException] = vars(cls).get("__stored_as__", cls)
    return original


def _allocate(cls: Any, arguments: Sequence[object]) -> BaseException:
    """Create an uninitialized exception, without running any `__new__` written in Python."""
    allocator = native_base(cls)
    while not has_native_allocator(allocator):
        allocator = allocator.__base__
    # Some exceptions from extension modules require their message as an argument of `__new__`, so
    # we pass string arguments on. We observed this with `PydanticSerializationError`, which is
    # written in Rust, in pydantic-core 2.50.5. This case can be removed when such classes allow a
    # bare `__new__(cls)`. See `py_new` in:
    # https://github.com/pydantic/pydantic-core/blob/1f6c32208a72c1e63b9013482f13a90476adcb6d/src/serializers/errors.rs
    has_only_texts = all(type(argument) is str for argument in arguments)
    takes_texts = allocator.__module__ != "builtins" and has_only_texts
    takes_arguments = takes_texts or BaseExceptionGroup in cls.__mro__
    error: BaseException = allocator.__new__(cls, *(arguments if takes_arguments else ()))
    return error


@lru_cache(maxsize=1024)
def _read_only_slots(cls: Any) -> frozenset[str]:
    """Return the names of attributes that only C code can set, such as psycopg2's `pgcode`."""
    # We find read-only attributes by trying to set them on an empty instance. Skip exception
    # groups, because they cannot be empty. Also skip classes with a `__del__`, because it would run
    # on the uninitialized instance.
    if issubclass(cls, BaseExceptionGroup) or hasattr(cls, "__del__"):
        return frozenset()
    try:
        probe = _allocate(cls, [])
    except TypeError:  # this class cannot be created without arguments
        return frozenset()
    names: set[str] = set()
    for name, slot in slots_of(cls).items():
        try:
            slot.__set__(probe, None)
        except AttributeError:
            names.add(name)
        except TypeError:  # the slot is writable, but accepts only numbers
            continue
    return frozenset(names)
