"""Generates a test that shows, without decoding, that a value arrives as it left.

That holds if msgspec writes and reads the value, each part has exactly its declared class, and
reading runs no code of the user. The test takes a third of the time of decoding and comparing. It
may be false for any value, which `_details` then compares with a decoded copy.
"""

from collections.abc import Callable
from datetime import UTC, date, datetime
from decimal import Decimal
from types import MemberDescriptorType, NoneType
from typing import Any, Final, final
from uuid import UUID

from effactor._internal.attributes import attribute_in_source, members_of, slots_of
from effactor._internal.quoting import class_of
from effactor.topics._json import containers, records, scalars
from effactor.topics._json.shape import Shape
from effactor.topics._json.unions import Union

# What must hold for a scalar besides its class.
_SCALARS: Final[dict[type[Any], str]] = {
    **dict.fromkeys((NoneType, bool, int, str, bytes, date, UUID, Decimal), ""),
    float: " and part - part == 0.0",  # it is finite
    datetime: " and not part.fold and (part.tzinfo is None or part.tzinfo is UTC)",
}
_HOOKS: Final = frozenset({"__post_init__", "__attrs_pre_init__", "__attrs_post_init__"})
_OF_JSON: Final = frozenset({NoneType, bool, int})


def exact_test(shape: Shape) -> Callable[[Any], bool]:
    """Return the test for a type that msgspec writes and reads. The test may raise anything."""
    source = _Source()
    name = source.function_for(shape)
    exec("\n".join(source.lines), source.names)  # noqa: S102 - it has only the names of fields
    test: Callable[[Any], bool] = source.names[name]
    return test


@final
class _Source:
    """The source of functions that test the variable `part`."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.names: dict[str, Any] = {"UTC": UTC, "is_json": _is_json}
        self._functions: dict[Shape, str] = {}

    def function_for(self, shape: Shape) -> str:
        """Define the function for *shape*, and return its name."""
        if shape not in self._functions:
            name = self._functions[shape] = f"test_{len(self._functions)}"
            body = self._fields(shape) if _has_plain_fields(shape) else self._statements(shape)
            self.lines += [f"def {name}(part):", *_indented([*body, "return True"])]
        return self._functions[shape]

    def _fields(self, shape: Any) -> list[str]:
        lines = [f"if type(part) is not {self._name_of(shape.cls)}: return False", "whole = part"]
        slots = slots_of(shape.cls)
        if shape.cls.__dictoffset__:  # it may have attributes that are no fields
            count = len(shape.fields) - len(slots)
            lines += ["variables = whole.__dict__", f"if len(variables) != {count}: return False"]
        for field in shape.fields:
            name = str.__str__(field.name)
            if name in slots or not shape.cls.__dictoffset__:
                lines.append(f"part = {attribute_in_source('whole', name)}")
            else:  # this raises if only the class has the field, so that the count means nothing
                lines.append(f"part = variables[{name!r}]")
            lines += self._statements(field.shape)
        return lines

    def _statements(self, shape: Shape) -> list[str]:
        """Return statements that return False unless `part` is exact. They may assign to it."""
        if not _is_container(shape):
            return [f"if not ({self._expression(shape)}): return False"]
        lines = [f"if type(part) is not {self._name_of(shape.cls)}: return False"]
        *keys, item = shape.parts()
        if keys:
            lines += ["for key, part in part.items():", "    if type(key) is not str: return False"]
        else:
            lines.append("for part in part:")
        return [*lines, f"    if not ({self._expression(item)}): return False"]

    def _expression(self, shape: Shape) -> str:
        shape = shape.resolved()
        cls = self._name_of(shape.cls)
        if isinstance(shape, scalars.Scalar) and shape.cls in _SCALARS:
            return f"type(part) is {cls}{_SCALARS[shape.cls]}"
        if isinstance(shape, scalars.EnumMembers):
            members = self._name_of(dict(shape.cls.__members__))
            return f"type(part) is {cls} and {members}.get(part._name_) is part"
        if isinstance(shape, scalars.Undeclared):
            return "is_json(part)"
        if isinstance(shape, Union):
            return " or ".join(map(self._expression, shape.parts()))
        if _is_container(shape) or _has_plain_fields(shape):
            return f"{self.function_for(shape)}(part)"
        return "False"

    def _name_of(self, value: object) -> str:
        name = f"value_{len(self.names)}"
        self.names[name] = value
        return name


def _indented(lines: list[str]) -> list[str]:
    return [f"    {line}" for line in lines]


def _is_container(shape: Shape) -> bool:
    """Return whether *shape* is a list, a tuple of any length, or a dict with keys of `str`."""
    if type(shape) is containers.Entries:
        key, _ = shape.parts()
        return isinstance(key, scalars.Undeclared) or (
            isinstance(key, scalars.Scalar) and key.cls is str
        )
    return type(shape) is containers.Array and shape.cls in (list, tuple)


def _has_plain_fields(shape: Shape) -> bool:
    """Return whether *shape* is a class with fields, of which msgspec only sets the fields."""
    if type(shape) is not records.Dataclass and type(shape) is not records.Struct:
        return False
    for attribute in getattr(shape.cls, "__attrs_attrs__", ()):
        # msgspec calls the validators of attrs, and does not write its private fields.
        if attribute.validator is not None or attribute.name.startswith("_"):
            return False
    config = getattr(shape.cls, "__struct_config__", None)
    if config and config.repr_omit_defaults:  # its repr tells a default from an equal value
        return False
    members = members_of(shape.cls)
    names = [field.name for field in shape.fields]
    for name in names:
        member = class_of(members.get(name))
        if hasattr(member, "__get__") and member is not MemberDescriptorType:  # it is computed
            return False
    has_only_fields = slots_of(shape.cls).keys() <= set(names)
    runs_code = not _HOOKS.isdisjoint(members) or type(members["__new__"]) is staticmethod
    return has_only_fields and not runs_code


def _is_json(value: object) -> bool:
    """Return whether *value* consists of JSON's own types, without any subclass.

    The loop ends, because msgspec has written the value.
    """
    parts: list[Any] = [value]
    for part in parts:
        cls: Any = type(part)  # pyright: ignore[reportUnknownVariableType]
        if cls is str or cls in _OF_JSON:
            continue
        if cls is dict:
            for key in part:
                if type(key) is not str:
                    return False
            parts += part.values()
        elif cls is list:
            parts += part
        elif cls is not float or part - part != 0.0:
            return False
    return True
