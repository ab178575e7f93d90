"""Replace `type` aliases by their values, and type variables by their arguments.

Each place that takes a type calls `unaliased` before it looks at that type.
"""

import typing
from typing import Annotated, Any, TypeVar, TypeVarTuple, get_args

type Annotation = Any
"""An evaluated annotation, such as `int` or `list[str] | None`. These have no common type."""


def unaliased(annotation: Annotation) -> Annotation:
    """Return the value of a type alias, also of one inside a union or `Annotated`.

    Anything without such an alias is returned as it is. The arguments of a generic class, as in
    `list[Json]`, stay too, because an alias may be recursive. Call this again for each of them.
    """
    if isinstance(annotation, type):
        return annotation
    origin = origin_of(annotation)
    if origin is typing.Union:
        members = tuple(map(unaliased, get_args(annotation)))
        return annotation if members == get_args(annotation) else typing.Union[members]  # noqa: UP007
    if origin is Annotated:
        inner = unaliased(annotation.__origin__)
        is_same = inner is annotation.__origin__
        return annotation if is_same else Annotated[inner, *annotation.__metadata__]
    alias = origin or annotation
    # `typing_extensions` may have its own class of this name.
    if type(alias).__name__ != "TypeAliasType":
        return annotation
    return unaliased(substitute(alias.__value__, _bound(alias.__type_params__, annotation)))


def _bound(parameters: tuple[Annotation, ...], alias: Annotation) -> dict[Annotation, Annotation]:
    """Map the parameters of a generic alias to its arguments, or else to their defaults."""
    arguments = list(get_args(alias))
    values: dict[Annotation, Annotation] = {}
    for position, parameter in enumerate(parameters):
        if arguments and isinstance(parameter, TypeVarTuple):
            count = len(arguments) - len(parameters[position + 1 :])
            values[parameter] = tuple(arguments[:count])
            del arguments[:count]
        elif arguments:
            values[parameter] = arguments.pop(0)
        elif isinstance(parameter, TypeVar):
            widest = parameter.__bound__ or Any
            default = parameter.__default__ if parameter.has_default() else widest
            values[parameter] = substitute(default, values)
    return values


def substitute(annotation: Annotation, values: dict[Annotation, Annotation]) -> Annotation:
    """Replace the type variables in *annotation* that have an entry in *values*."""
    if not values:
        return annotation
    if isinstance(annotation, TypeVar):
        return values.get(annotation, annotation)
    if origin_of(annotation) is typing.Union:
        members = tuple(substitute(member, values) for member in get_args(annotation))
        return typing.Union[members]  # noqa: UP007 - the members are known only at run time
    arguments: list[Annotation] = []
    for parameter in _open_parameters(annotation):
        if isinstance(parameter, TypeVarTuple):
            arguments.extend(values.get(parameter, parameter))
        else:
            arguments.append(values.get(parameter, parameter))
    return annotation[tuple(arguments)] if arguments else annotation


def _open_parameters(annotation: Annotation) -> tuple[Annotation, ...]:
    """Return the type variables in *annotation*. A bare generic class or alias has none."""
    if origin_of(annotation) is not None:
        return tuple(getattr(annotation, "__parameters__", ()))
    # For a generic model of pydantic, `Event[T]` is a class:
    # https://docs.pydantic.dev/latest/api/base_model/
    generic = getattr(annotation, "__pydantic_generic_metadata__", None)
    return tuple(generic["parameters"]) if generic and generic["origin"] else ()


def origin_of(annotation: object) -> Annotation:
    """Call `typing.get_origin`, with the argument typed as `object`.

    mypy picks the wrong overload of `get_origin` if the argument's type is an alias of `Any`, such
    as `Annotation`. This wrapper can be removed once `HasAnyType` counts such an alias as `Any`:
    https://github.com/python/mypy/blob/v2.4.1/mypy/checkexpr.py
    """
    return typing.get_origin(annotation)
