"""`Record`: a base class for event types, as in Faust."""

import ast
import sys
from collections.abc import Callable, Mapping
from copy import copy
from dataclasses import MISSING, Field, InitVar, dataclass, field, fields, make_dataclass
from functools import wraps
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    Final,
    Optional,
    Self,
    Union,
    dataclass_transform,
    final,
    get_args,
    get_origin,
    override,
)

from effactor._internal.lazy_annotations import annotations_of, signature
from effactor._internal.lazy_imports import resolving
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased

_FIELDS: Final = "__dataclass_fields__"
# We set this attribute with `setattr`, because type checkers forbid assigning to it directly.
_POSITIONS: Final = "__match_args__"


@dataclass_transform(field_specifiers=(field,))
class Record:
    """Base class of models: `class Transfer(Record): account_id: str`. Subclasses are dataclasses.

    As an attribute of the class, a field is its name: `Transfer.account_id == "account_id"`.

    A field whose default is None may be None. The constructor takes the required fields first, so a
    subclass may add one. Records of one class are hashed and ordered as tuples of their fields are,
    so a list cannot be hashed, and None cannot be ordered.

    A field such as `note: str | None` is None if the JSON or the call leaves it out. It keeps its
    position in the constructor.

    Raises:
        TypeError: At the definition of a class that has a required field after one with a default,
            or the decorator `@dataclass`.
    """

    @override
    def __init_subclass__(cls, *, serializer: str = "json") -> None:
        """Make a dataclass of the subclass. The only *serializer* is "json"."""
        if serializer != "json":
            raise ValueError(f'{cls.__name__}: serializer must be "json", got {quoted(serializer)}')
        super().__init_subclass__()
        written = dict(cls.__dict__)
        for name in annotations_of(cls):
            if name not in written:
                # State explicitly that this field has no default. If a base class has the same
                # field, it has a class attribute of that name (a `_Name`), which `dataclass` would
                # mistake for a default.
                setattr(cls, name, field())
        model: Any = dataclass(cls, init=False)
        module = resolving(getattr(sys.modules.get(cls.__module__), "__dict__", {}))
        for each in fields(model):
            is_own = each.name in annotations_of(cls)
            if is_own and not _has_default(each) and _allows_none(each.type, module):
                each.default_factory = _left_out
        if "__init__" not in written:
            _check_order(model)
            ordered = _with_required_first(model)
            model.__init__ = _constructor(model, ordered)
            setattr(cls, _POSITIONS, written.get(_POSITIONS, ordered.__match_args__))
        # Make the class hashable, unless its body defines `__hash__` or `__eq__`. One check covers
        # both, because Python adds `__hash__ = None` to a class that defines only `__eq__`.
        if "__hash__" not in written:
            model.__hash__ = Record.__hash__
        for each in fields(model):
            if each.default is None and each.name in written and "Final" not in str(each.type):
                each.type = Optional[each.type]  # noqa: UP045 - it may be a string
                model.__annotations__ = annotations_of(model) | {each.name: each.type}
            setattr(cls, each.name, _Name(each))

    @override
    def __hash__(self) -> int:
        return hash(_compared(self))

    def __lt__(self, other: Self) -> bool:
        return _compared(self) < _compared(other) if type(other) is type(self) else NotImplemented

    def __le__(self, other: Self) -> bool:
        return _compared(self) <= _compared(other) if type(other) is type(self) else NotImplemented


def _compared(record: Any) -> tuple[Any, ...]:
    return tuple(getattr(record, each.name) for each in fields(record) if each.compare)


def _check_order(model: Any) -> None:
    """Raise `TypeError` if the class declares a required field after an optional field.

    The constructor takes required fields first, so its order would differ from the declaration.
    """
    inherited = {name for base in model.__bases__ for name in getattr(base, _FIELDS, ())}
    optional = None
    for each in fields(model):
        if each.name in inherited or each.kw_only or not each.init:
            continue
        if _has_default(each):
            optional = each
        elif optional is not None:
            raise TypeError(
                f"{model.__name__}: the required field {each.name!r} follows the optional field "
                f"{optional.name!r}; write the required fields first"
            )


def _with_required_first(model: Any) -> Any:
    """Create a dataclass with the same fields as *model*, but with the required fields first.

    The class exists only so that *model* can borrow its `__init__`.
    """
    real = fields(model)
    parameters: list[Field[Any]] = [
        each
        for each in model.__dataclass_fields__.values()
        if each in real or "InitVar" in str(each.type)
    ]
    parameters.sort(key=_has_default)
    return make_dataclass(
        model.__name__,
        [
            (each.name, each.type if each in real else InitVar, _as_written(each))
            for each in parameters
        ],
        namespace={"__post_init__": None} if hasattr(model, "__post_init__") else None,
    )


def _constructor(model: Any, ordered: Any) -> Callable[..., None]:
    """Return the `__init__` of *ordered*, which gets None for each optional field left out.

    A default would not do, because a required parameter may follow such a field.
    """
    initialize: Callable[..., None] = ordered.__init__
    names = [each.name for each in fields(model) if each.default_factory is _left_out]
    if not names:
        return initialize
    parameters = enumerate(signature(initialize).parameters)
    positions = {name: position for position, name in parameters if name in names}

    @wraps(initialize)
    def with_nones(*arguments: object, **named: object) -> None:
        for name, position in positions.items():
            if position >= len(arguments):
                named.setdefault(name, None)
        initialize(*arguments, **named)

    return with_nones


def _as_written(described: Field[Any]) -> Field[Any]:
    """Return a copy of a field, with a default only if the user has written one."""
    written = copy(described)
    if written.default_factory is _left_out:
        written.default_factory = MISSING
    return written


def _has_default(described: Field[Any]) -> bool:
    return described.default is not MISSING or described.default_factory not in (MISSING, _left_out)


def _left_out() -> None:
    """Return the value of a missing field that allows None, and has no default."""


def _allows_none(annotation: Any, module: Mapping[str, Any]) -> bool:
    """Return whether *annotation* is a union with None. *module* has the global names."""
    if isinstance(annotation, str):
        return _source_allows_none(ast.parse(annotation.strip(), mode="eval").body, module)
    try:
        annotation = unaliased(annotation)
    except NameError:  # the alias refers to a class that is defined later
        return False
    if get_origin(annotation) is Annotated:
        return _allows_none(get_args(annotation)[0], module)
    if get_origin(annotation) in (Union, UnionType):
        return any(_allows_none(member, module) for member in get_args(annotation))
    return annotation is None or annotation is NoneType


def _source_allows_none(node: ast.expr, module: Mapping[str, Any]) -> bool:
    """Read an annotation without evaluating it, because it may name a class that comes later."""
    match node:
        case ast.Constant(value):
            return _allows_none(value, module)
        case ast.Name(name):
            return name in module and _allows_none(module[name], module)
        case ast.BinOp(left, ast.BitOr(), right):
            return _source_allows_none(left, module) or _source_allows_none(right, module)
        case ast.Subscript(ast.Name(name) | ast.Attribute(attr=name), ast.Tuple(items)):
            members = {"Union": items, "Annotated": items[:1]}.get(name, [])
            return any(_source_allows_none(member, module) for member in members)
        case ast.Subscript(ast.Name(name) | ast.Attribute(attr=name)):
            return name == "Optional"
        case _:
            return False


@final
class _Name:
    """A descriptor that makes `Transfer.account_id` evaluate to the name "account_id".

    On an instance, the field's own value hides this descriptor.
    """

    def __init__(self, described: Field[Any]) -> None:
        self._field = described

    def __get__(self, instance: object, owner: type) -> Any:
        if instance is None:
            # `@dataclass` would take the name for the field's default. It calls no hook of the
            # class, so only the caller's frame shows that we must refuse.
            if sys._getframe(1).f_globals.get("__name__") == "dataclasses":
                raise TypeError(
                    f"{owner.__name__}: a Record is already a dataclass; remove @dataclass"
                )
            return self._field.name
        # We get here only if the instance has no value for the field, which happens with
        # `init=False`.
        if self._field.default is MISSING:
            raise AttributeError(self._field.name)
        return self._field.default
