"""Read types out of annotations, and compare them."""

import types
import typing
from collections.abc import Awaitable, Coroutine, Generator
from typing import Any, Final, is_protocol

from typing_extensions import is_typeddict

from effactor._internal.module_names import with_public_modules
from effactor._internal.type_aliases import Annotation, origin_of, substitute, unaliased
from effactor.programs._program import Program

type _Comparisons = tuple[tuple[Annotation, Annotation], ...]

_UNIONS: Final = (typing.Union, types.UnionType)
# The other types that each numeric type accepts, following PEP 484. For example, an `int` is
# accepted where a `float` is expected.
_NUMBERS: Final[dict[type[Any], tuple[type[Any], ...]]] = {float: (int,), complex: (int, float)}
_ANSWER_POSITIONS: Final[dict[Annotation, int]] = {
    Program: 0,
    Generator: 2,
    Awaitable: 0,
    Coroutine: 2,
}
"""The index of the result type among each generic's type arguments: 2 for `Coroutine[Y, S, R]`."""


def arguments_of(cls: type[Any], generic: type[Any]) -> tuple[Annotation, ...] | None:
    """Return the type arguments that *cls* passes to its base class *generic*, or None.

    For `class Get(Message[int, KeyError])` and `Message`, return `(int, KeyError)`. Type variables
    of intermediate generic classes are resolved.
    """
    for owner in cls.__mro__:
        for base in owner.__dict__.get("__orig_bases__", ()):
            origin = origin_of(base)
            given = typing.get_args(base)
            if origin is generic:
                return given
            if isinstance(origin, type) and issubclass(origin, generic):
                inherited = arguments_of(origin, generic)
                if inherited is not None:
                    values = dict(zip(getattr(origin, "__parameters__", ()), given, strict=False))
                    return tuple(substitute(argument, values) for argument in inherited)
    return None


def result_type_of(annotation: Annotation) -> Annotation:
    """Return the type of a function's final result, given its return annotation.

    For a program or an awaitable, such as `Program[int]`, this is its result type, or `Any` if that
    is unknown. Any other annotation is returned unchanged.
    """
    annotation = unaliased(annotation)
    kind = _without_arguments(annotation)
    arguments = typing.get_args(annotation)
    if kind in _UNIONS:
        members = tuple(map(result_type_of, arguments))
        return annotation if members == arguments else union(members)
    if kind is not Generator and not hasattr(kind, "__await__"):
        return annotation
    position = _ANSWER_POSITIONS.get(kind)
    if position is None or position >= len(arguments):
        return Any
    return arguments[position]


def union(kinds: tuple[Annotation, ...]) -> Annotation:
    """Return the union of *kinds*, or `Any` if *kinds* is empty or contains an unknown type."""
    if not kinds or any(_is_unknown(kind) for kind in kinds):
        return Any
    return typing.Union[kinds]  # noqa: UP007 - the members are known only at run time


def fits(given: Annotation, wanted: Annotation) -> bool:
    """Return whether the type *given* is assignable to *wanted*. When in doubt, return True."""
    return _fits(given, wanted, ())


def _fits(given: Annotation, wanted: Annotation, outer: _Comparisons) -> bool:
    """*outer* has the comparisons that wait for this one. A recursive alias repeats them."""
    if (given, wanted) in outer:
        return True
    outer = (*outer, (given, wanted))
    given = _runtime_type(given)
    wanted = _runtime_type(wanted)
    if _is_unknown(given) or _is_unknown(wanted):
        return True
    if origin_of(given) in _UNIONS:
        return all(_fits(member, wanted, outer) for member in typing.get_args(given))
    if origin_of(wanted) in _UNIONS:
        return any(_fits(given, member, outer) for member in typing.get_args(wanted))
    if origin_of(given) is typing.Literal:
        return all(fits(type(literal), wanted) for literal in typing.get_args(given))
    if given is types.NoneType and origin_of(wanted) is typing.Literal:
        return None in typing.get_args(wanted)
    given_class = _without_arguments(given)
    wanted_class = _without_arguments(wanted)
    if not isinstance(given_class, type) or not isinstance(wanted_class, type):
        return True  # we only compare classes, so accept anything else, such as a `Literal`
    if is_protocol(wanted_class):
        return True
    try:
        if not issubclass(given_class, (wanted_class, *_NUMBERS.get(wanted_class, ()))):
            return False
    except TypeError:  # a metaclass may refuse `issubclass`
        return True
    if given_class is not wanted_class or _may_be_contravariant(given_class):
        return True
    return _arguments_fit(typing.get_args(given), typing.get_args(wanted), outer)


def _may_be_contravariant(cls: type[Any]) -> bool:
    """Return whether a type parameter of the generic class *cls* may be contravariant.

    For example, an `ActorRef[A | B]` is assignable to an `ActorRef[A]`.
    """
    return any(
        getattr(parameter, "__contravariant__", False)
        or getattr(parameter, "__infer_variance__", False)
        for parameter in getattr(cls, "__parameters__", ())
    )


def _arguments_fit(
    given: tuple[Annotation, ...], wanted: tuple[Annotation, ...], outer: _Comparisons
) -> bool:
    if len(given) != len(wanted) or Ellipsis in given or Ellipsis in wanted:
        return True  # we cannot compare the type arguments pairwise, so accept them
    return all(_fits(*pair, outer) for pair in zip(given, wanted, strict=True))


def is_type(kind: object) -> bool:
    """Return whether *kind* is a class or another annotation, such as `int | None`, and no text."""
    if kind is None or isinstance(kind, type) or origin_of(kind) is not None:
        return True
    return type(kind).__module__ in {"typing", "typing_extensions"}


def classes_in(kind: Annotation) -> list[type[Any]]:
    """Return the classes of the values of a type, as `[list, NoneType]` for an optional list."""
    kind = _runtime_type(kind)
    if origin_of(kind) in _UNIONS:
        return [cls for member in typing.get_args(kind) for cls in classes_in(member)]
    if origin_of(kind) is typing.Literal:
        return [type(literal) for literal in typing.get_args(kind)]
    cls = _without_arguments(kind)
    return [cls] if isinstance(cls, type) else [object]


def format_type(kind: Annotation) -> str:
    """Format a type as it is written in source code, such as `list[str]`."""
    if kind is None or kind is type(None):
        return "None"
    if isinstance(kind, type) and not typing.get_args(kind):
        return kind.__name__
    return with_public_modules(str(kind)).replace("typing.", "")


def _without_arguments(annotation: Annotation) -> Annotation:
    """Return `list` for `list[int]`, and any other annotation as it is."""
    return origin_of(annotation) or annotation


def unaliased_or_any(annotation: Annotation) -> Annotation:
    """Like `unaliased`, for a check that accepts what it cannot know."""
    try:
        return unaliased(annotation)
    except NameError:  # the alias names a later class, or one that only type checkers import
        return Any


def _runtime_type(kind: Annotation) -> Annotation:
    """Return the type that values have when the program runs, such as `dict` for a TypedDict."""
    kind = unaliased_or_any(kind)
    if origin_of(kind) is typing.Annotated:
        return _runtime_type(kind.__origin__)
    if isinstance(kind, typing.NewType):
        return _runtime_type(kind.__supertype__)
    if kind is None:
        return types.NoneType
    if is_typeddict(_without_arguments(kind)):
        return dict
    return kind


def _is_unknown(kind: Annotation) -> bool:
    unknown = (typing.TypeVar, typing.ForwardRef, str)
    return kind is Any or kind is object or isinstance(kind, unknown)
