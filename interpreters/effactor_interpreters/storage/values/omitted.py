"""What stands in an exception for a part that could not be stored."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, NoReturn, final

from typing_extensions import override

from effactor_interpreters.storage.errors import NotStored


class Omission(NamedTuple):
    """What is stored about a part that is not."""

    path: str  # such as "HTTPStatusError.response"
    type_name: str
    description: str  # its repr, shortened
    text: str | None = None  # its `str`, only if that was the text of the exception
    class_name: str | None = None  # as `ClassNames` has it


@final
class Omitted:
    """Has the repr and the class of a part. Other uses raise `NotStored`: no result is wrong."""

    __slots__ = ("__class_of_part__", "__omission__")

    def __init__(self, omission: Omission, cls: type[object] | None = None) -> None:
        # Dunder names, so that no attribute of the real part is answered by accident.
        self.__omission__: Omission = omission
        self.__class_of_part__: type[object] = cls or Omitted

    if not TYPE_CHECKING:

        @property
        def __class__(self) -> type[object]:
            """Let `isinstance` and `match` answer as for the real part."""
            return self.__class_of_part__

    @override
    def __repr__(self) -> str:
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
        if name.startswith("__") and name.endswith("__"):  # `copy` and others look for protocols
            raise AttributeError(name)
        _refuse(self)


def _refuse(omitted: Omitted, *_arguments: object, **_keywords: object) -> NoReturn:
    raise NotStored(omitted.__omission__.path, omitted.__omission__.type_name)


# Python looks these up in the class, not by `__getattr__`. Without them it would answer by itself,
# or raise a `TypeError`, which code that probes a value catches.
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
    """Has the text of a cause, or of a member of a group, that could not be stored or found."""
