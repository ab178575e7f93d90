"""The zero value of a type, which an operation returns in a dry run if it has no stub."""

import inspect
import types
import typing
from annotationlib import Format
from collections import abc, deque
from collections.abc import Awaitable, Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import partial
from typing import Any, Final, Literal
from uuid import UUID

from returns.future import Future, FutureResult
from returns.io import IO, IOResult, IOSuccess
from returns.maybe import Maybe, Nothing
from returns.result import Result, Success

from effactor._internal.fields import names_of
from effactor._internal.lazy_annotations import annotations_of
from effactor._internal.standard_types import FROZENDICT
from effactor._internal.type_aliases import origin_of, unaliased
from effactor.actors._ref import ActorRef
from effactor.programs._program import Program
from effactor_interpreters.fibers.outcomes import Marker
from effactor_interpreters.fibers.synchronous import EPOCH

_CONTAINERS_OF_DECORATORS: Final[dict[str, Any]] = {
    "returns.result.safe": Success,
    "returns.maybe.maybe": Maybe,
    "returns.io.impure": IO,
    "returns.io.impure_safe": IOSuccess,
    "returns.future.future": IO,
    "returns.future.future_safe": IOSuccess,
}
"""Maps each decorator of the `returns` library to the container type of `free_call`'s result.

The keys are the functions that define the decorators' wrappers. This table can be removed if the
wrappers ever declare their own return types. See, for example, `safe` in:
https://github.com/dry-python/returns/blob/0.30.0/returns/result.py
"""


def result_type_of(function: Callable[..., Any]) -> Any:
    """Return the type of the result of `free_call(function)`; `Any` if it declares none."""
    while isinstance(function, partial):
        function = function.func
    if isinstance(function, type):
        return function
    target: Any = function if hasattr(function, "__qualname__") else type(function).__call__
    if inspect.isroutine(target) and hasattr(target, "__wrapped__"):
        # A decorator such as `@safe` wraps the result in a container, but keeps the function's
        # original return annotation. So we must add the container to the type ourselves.
        container = _container_of_decorator(target)
        if container is not None:
            return container[_declared_result(target)]
    return _declared_result(target)


def _container_of_decorator(function: Any) -> Any:
    """Return the container type in which a decorator such as `@safe` wraps the function's result.

    The outermost decorator from the `returns` library decides. Returns None if there is none.
    """
    wrapper = inspect.unwrap(
        function, stop=lambda layer: _defining_function(layer) in _CONTAINERS_OF_DECORATORS
    )
    return _CONTAINERS_OF_DECORATORS.get(_defining_function(wrapper))


def _defining_function(function: Any) -> str:
    """Return the qualified name of the top-level function whose source contains *function*.

    The name comes from the code object, so `functools.wraps` does not affect it.
    """
    if not hasattr(function, "__code__"):
        return ""
    module = function.__globals__.get("__name__")
    outermost = function.__code__.co_qualname.partition(".")[0]
    return f"{module}.{outermost}"


def _declared_result(function: Callable[..., Any]) -> Any:
    """Return a function's return annotation, unwrapping `Awaitable[T]` to `T`."""
    try:
        # Evaluate no other annotation, because the type of a parameter may exist only for checkers.
        result = types.SimpleNamespace(
            __annotations__={"return": annotations_of(function).get("return", Any)},
            __type_params__=getattr(function, "__type_params__", ()),
        )
        variables = getattr(inspect.unwrap(function), "__globals__", {})
        hints = typing.get_type_hints(result, variables, format=Format.FORWARDREF)
        annotation = unaliased(hints["return"])
    except Exception:  # evaluating an annotation may raise anything
        return Any
    origin = origin_of(annotation)
    arguments = typing.get_args(annotation)
    if origin is FutureResult:
        return IOSuccess[arguments[0]]  # type: ignore[valid-type]
    if origin is Future:
        return IO[arguments[0]]  # type: ignore[valid-type]
    if isinstance(origin, type) and issubclass(origin, Awaitable):
        return arguments[-1]
    return annotation


def actor_name(factory: Callable[..., Any]) -> str:
    """Return the class name of the actors that *factory* creates, or "Actor" if it is unknown."""
    while isinstance(factory, partial):
        factory = factory.func
    cls = factory if isinstance(factory, type) else result_type_of(factory)
    return cls.__name__ if isinstance(cls, type) and cls is not Any else "Actor"


NO_ZERO: Final[Any] = Marker("NO_ZERO")
"""Returned by `zero` for a type without a zero value."""

_CONSTANT_ZEROS: Final[dict[Any, Any]] = {
    None: None,
    types.NoneType: None,
    datetime: EPOCH,
    date: EPOCH.date(),
    time: time(),
    timedelta: timedelta(),
    UUID: UUID(int=0),
    Decimal: Decimal(),
    Fraction: Fraction(),
}

_NUMBERS_AND_TEXTS: Final = (bool, int, float, complex, str, bytes, bytearray)
_COLLECTIONS: Final = (list, dict, tuple, set, frozenset, deque, FROZENDICT or dict)
_BUILTINS: Final[frozenset[object]] = frozenset((*_NUMBERS_AND_TEXTS, *_COLLECTIONS))
"""The classes for which `cls()` gives the zero value."""

_CONCRETE_CLASSES: Final[dict[Any, type[Any]]] = {
    **dict.fromkeys((abc.Iterable, abc.Collection, abc.Sequence, abc.MutableSequence), list),
    **dict.fromkeys((abc.Mapping, abc.MutableMapping), dict),
    **dict.fromkeys((abc.Set, abc.MutableSet), set),
}

_WRAPPERS: Final[dict[Any, Callable[[object], object]]] = {
    Result: Success,
    Success: Success,
    IOResult: IOSuccess,
    IOSuccess: IOSuccess,
    IO: IO,
}
"""How to wrap a zero value in each `returns` container: `Result[int, E]` gets `Success(0)`."""


def zero(annotation: Any) -> Any:
    """Return the zero value of a type, or `NO_ZERO` if it has none.

    The result is deterministic, and mutable values are created afresh for each call:

    - a builtin: None, False, 0, or an empty string or container
    - a union: None if it is optional, or else the first zero value among its members
    - a literal or enum: its first member
    - a date, time or UUID: a fixed value
    - a class whose fields all have defaults: an instance
    - a `returns` container: a success, or `Nothing`
    """
    if typing.get_origin(annotation) is typing.Annotated:
        return zero(annotation.__origin__)
    if isinstance(annotation, typing.NewType):
        return zero(annotation.__supertype__)
    plain = unaliased(annotation)
    if plain is not annotation:
        return zero(plain)
    if annotation in _BUILTINS:
        return annotation()
    if annotation in _CONSTANT_ZEROS:
        return _CONSTANT_ZEROS[annotation]
    origin = typing.get_origin(annotation)
    arguments = typing.get_args(annotation)
    if origin is Literal:
        return arguments[0]
    if origin is typing.Union or origin is types.UnionType:
        if types.NoneType in arguments:
            return None
        zeros = (zero(member) for member in arguments)
        return next((value for value in zeros if value is not NO_ZERO), NO_ZERO)
    if origin is Maybe:
        return Nothing
    if origin in _WRAPPERS:
        content = zero(arguments[0])
        return NO_ZERO if content is NO_ZERO else _WRAPPERS[origin](content)
    if origin is tuple and arguments and Ellipsis not in arguments:
        members = tuple(zero(member) for member in arguments)
        return NO_ZERO if NO_ZERO in members else members
    cls: Any = annotation if origin is None else origin
    cls = _CONCRETE_CLASSES.get(cls, cls)
    return _zero_of_class(cls) if isinstance(cls, type) else NO_ZERO


def _zero_of_class(cls: Any) -> Any:
    if issubclass(cls, Enum):
        return next(iter(cls), NO_ZERO)
    if typing.is_typeddict(cls):
        return NO_ZERO if cls.__required_keys__ else cls()
    if names_of(cls) is not None:
        is_plain_data = not issubclass(cls, BaseException | ActorRef | Program)
        return _without_arguments(cls) if is_plain_data else NO_ZERO
    is_builtin_subclass = any(base in _BUILTINS for base in cls.__mro__)
    return _without_arguments(cls) if is_builtin_subclass else NO_ZERO


def _without_arguments(cls: type[object]) -> object:
    try:
        return cls()
    except Exception:  # the constructor needs arguments, or is user code that raised
        return NO_ZERO
