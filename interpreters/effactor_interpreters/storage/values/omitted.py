"""Placeholders for the parts of an exception that could not be stored."""

from typing import TYPE_CHECKING, Final, NamedTuple, NoReturn, final, override

from effactor._internal.quoting import is_hiding_text
from effactor_interpreters.storage.errors import NotStored


class Omission(NamedTuple):
    """Describes an exception's argument or attribute that could not be stored."""

    path: str  # such as "HTTPStatusError.response"
    type_name: str
    description: str  # the part's repr, shortened
    text: str | None = None  # `str(part)`, kept only if it was the exception's message
    class_name: str | None = None  # the stored name of the part's class, if it has one


class UnloadedPart(NamedTuple):
    """A part of a substitute whose class is in a module that is not loaded either."""

    class_name: str
    data: object  # the name of an enum's member, or the stored state of an object


@final
class Omitted:
    """A placeholder that imitates only the repr and the class of the original value.

    Any other use raises `NotStored`, rather than giving a wrong result.
    """

    __slots__ = ("__class_of_part__", "__omission__", "__unloaded__")

    def __init__(
        self,
        omission: Omission,
        cls: type[object] | None = None,
        *,
        unloaded: UnloadedPart | None = None,
    ) -> None:
        # Use dunder names, so that these cannot be mistaken for attributes of the original value.
        self.__omission__: Omission = omission
        self.__class_of_part__: type[object] = cls or Omitted
        # If this is set, the placeholder is stored as that part.
        self.__unloaded__: UnloadedPart | None = unloaded

    if not TYPE_CHECKING:

        @property
        def __class__(self) -> type[object]:
            """Report the original value's class, so that `isinstance` and `match` still work."""
            return self.__class_of_part__

    @override
    def __repr__(self) -> str:
        if is_hiding_text():
            return f"<{self.__omission__.type_name}>"
        return self.__omission__.description

    @override
    def __str__(self) -> str:
        if self.__omission__.text is None:
            _refuse(self)
        return self.__omission__.text

    @override
    def __reduce__(self) -> tuple[object, ...]:
        return Omitted, (self.__omission__,)

    def __getattr__(self, name: str) -> NoReturn:
        # `copy` and similar code probe for special methods, and expect an `AttributeError`.
        if name.startswith("__") and name.endswith("__"):
            raise AttributeError(name)
        _refuse(self)


def _refuse(omitted: Omitted, *_arguments: object, **_keywords: object) -> NoReturn:
    raise NotStored(omitted.__omission__.path, omitted.__omission__.type_name)


# The special methods that a placeholder defines to raise `NotStored`. `__getattr__` is not enough,
# because Python looks special methods up on the class. If one were missing, Python would use its
# default behavior, or raise a `TypeError` that callers might swallow.
_OPERATORS: Final = (
    *("bool", "hash", "eq", "ne", "lt", "le", "gt", "ge", "call", "int", "float", "index"),
    *("len", "iter", "next", "aiter", "contains", "getitem", "bytes", "fspath"),
    *("add", "radd", "sub", "rsub", "mul", "rmul"),
)

if not TYPE_CHECKING:
    for _operator in _OPERATORS:
        setattr(Omitted, f"__{_operator}__", _refuse)


@final
class OmittedError(Exception):
    """Replaces a cause or exception group member that could not be stored or loaded.

    It keeps only the original's message.
    """
