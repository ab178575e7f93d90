"""Read types out of annotations, and compare them."""

from __future__ import annotations

import types
import typing
from collections.abc import Awaitable, Coroutine, Generator
from typing import Any, Final, TypeAlias

from typing_extensions import is_typeddict

from effactor._module_names import with_public_modules
from effactor.programs._do import Do
from effactor.programs._program import Program

Annotation: TypeAlias = Any
"""A type as a value at run time, such as `int` or `list[str] | None`. Python has no type for it."""

_UNIONS: Final = (typing.Union, types.UnionType)
# PEP 484's numeric tower: an int is fine where a float is wanted.
_NUMBERS: Final[dict[type[Any], tuple[type[Any], ...]]] = {float: (int,), complex: (int, float)}
_ANSWERS: Final[dict[Any, int]] = {Program: 0, Do: 0, Generator: 2, Awaitable: 0, Coroutine: 2}
"""Which type argument is that of the answer, for functions that return one of these."""


def arguments_of(cls: type[Any], generic: type[Any]) -> tuple[Any, ...] | None:
    """Find what a class puts in the place of the type variables of a generic base class.

    Returns:
        The arguments, with those of generic classes between the two filled in; None if there
        are none.
    """
    for owner in cls.__mro__:
        for base in owner.__dict__.get("__orig_bases__", ()):
            origin: Any = typing.get_origin(base)
            given = typing.get_args(base)
            if origin is generic:
                return given
            if isinstance(origin, type) and issubclass(origin, generic):
                found = arguments_of(origin, generic)
                if found is not None:
                    values = dict(zip(getattr(origin, "__parameters__", ()), given, strict=False))
                    return tuple(substitute(each, values) for each in found)
    return None


def substitute(annotation: Any, values: dict[Any, Any]) -> Any:
    """Fill in the type variables of an annotation.

    Args:
        values: What each type variable stands for; one that is missing stays.
    """
    if isinstance(annotation, typing.TypeVar):
        return values.get(annotation, annotation)
    parameters: tuple[Any, ...] = getattr(annotation, "__parameters__", ())
    if not parameters or isinstance(annotation, type):
        return annotation
    return annotation[tuple(values.get(p, p) for p in parameters)]


def unaliased(annotation: Any) -> Any:
    """Return what an alias of a type stands for; `Do` and all else remain."""
    alias = typing.get_origin(annotation) or annotation
    if alias is Do or not hasattr(alias, "__value__"):
        return annotation
    values = dict(zip(alias.__type_params__, typing.get_args(annotation), strict=False))
    return unaliased(substitute(alias.__value__, values))


def answer_of(annotation: Any) -> Any:
    """Return the type of a function's final result, from its return annotation.

    Returns:
        The result type of the program or awaitable, or `Any` if it is unknown; for other types the
        annotation.
    """
    annotation = unaliased(annotation)
    kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if kind in _UNIONS:
        members = tuple(map(answer_of, arguments))
        return annotation if members == arguments else union(members)
    if kind not in (Do, Generator) and not hasattr(kind, "__await__"):
        return annotation
    at = _ANSWERS.get(kind, len(arguments))
    return arguments[at] if at < len(arguments) else Any


def union(kinds: tuple[Any, ...]) -> Any:
    """Return the type of a value that has one of several types."""
    if not kinds or any(_is_unknown(kind) for kind in kinds):
        return Any
    return typing.Union[kinds]  # noqa: UP007 - of values


def fits(given: Any, wanted: Any) -> bool:
    """Return whether a value of one type may stand where another is wanted.

    Returns:
        False only where it certainly may not.
    """
    given, wanted = _plain(given), _plain(wanted)
    if _is_unknown(given) or _is_unknown(wanted):
        return True
    if typing.get_origin(given) in _UNIONS:
        return all(fits(each, wanted) for each in typing.get_args(given))
    if typing.get_origin(wanted) in _UNIONS:
        return any(fits(given, each) for each in typing.get_args(wanted))
    if typing.get_origin(given) is typing.Literal:
        return all(fits(type(each), wanted) for each in typing.get_args(given))
    one, other = typing.get_origin(given) or given, typing.get_origin(wanted) or wanted
    if not isinstance(one, type) or not isinstance(other, type):
        return True  # a literal, a name for a type: not compared
    if getattr(other, "_is_protocol", False):
        return True
    try:
        if not issubclass(one, (other, *_NUMBERS.get(other, ()))):
            return False
    except TypeError:  # some classes refuse to be asked
        return True
    # An ActorRef[A | B] may stand where an ActorRef[A] is wanted, and not the other way round.
    inverse = ("__contravariant__", "__infer_variance__")
    if any(getattr(p, name, False) for p in getattr(one, "__parameters__", ()) for name in inverse):
        return True
    inner, its = typing.get_args(given), typing.get_args(wanted)
    if one is not other or len(inner) != len(its) or Ellipsis in inner or Ellipsis in its:
        return True
    return all(map(fits, inner, its))


def named(kind: Any) -> str:
    """Write a type as people do, such as `list[str]`."""
    if kind is None or kind is type(None):
        return "None"
    if isinstance(kind, type) and not typing.get_args(kind):
        return kind.__name__
    return with_public_modules(str(kind)).replace("typing.", "")


def _plain(kind: Any) -> Any:
    """Return the type that values have when the program runs."""
    while True:
        if typing.get_origin(kind) is typing.Annotated:
            kind = kind.__origin__
        elif isinstance(kind, typing.NewType):
            kind = kind.__supertype__
        else:
            kind = type(None) if kind is None else kind
            return dict if is_typeddict(typing.get_origin(kind) or kind) else kind


def _is_unknown(kind: Any) -> bool:
    unknown = (typing.TypeVar, typing.ForwardRef, str)
    return kind is Any or kind is object or isinstance(kind, unknown)
