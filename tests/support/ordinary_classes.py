"""The ordinary kinds of classes that users write for their errors, messages and replies."""

from dataclasses import dataclass, make_dataclass
from functools import cache
from typing import Any, Final

import attrs
import pydantic


@dataclass(frozen=True)
class FrozenError(Exception):
    text: str


@dataclass(frozen=True, slots=True)
class FrozenSlotsError(Exception):
    text: str


@dataclass
class UnhashableError(Exception):
    text: str


@attrs.frozen
class AttrsError(Exception):
    text: str


class SlotsError(Exception):
    __slots__ = ("text",)

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = text


@pydantic.dataclasses.dataclass(frozen=True)
class PydanticError(Exception):
    text: str


class FalseError(Exception):
    """Like an error that is also a collection of problems, and has none."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = text

    def __len__(self) -> int:
        return 0


class DetailsError(Exception):
    """Any attribute is one of its details, and None if it has no such detail."""

    def __getattr__(self, name: str) -> object:
        return self.args[0] if name == "text" else None


class KeyedError(Exception):
    """Any attribute is one of its details, and raises `KeyError` if it has no such detail."""

    def __getattr__(self, name: str) -> object:
        return {"text": self.args[0]}[name]


ERRORS: Final[dict[str, type[Exception]]] = {
    "frozen": FrozenError,
    "false": FalseError,
    "frozen with slots": FrozenSlotsError,
    "unhashable": UnhashableError,
    "attrs": AttrsError,
    "slots": SlotsError,
    "pydantic": PydanticError,
    "any attribute": DetailsError,
    "KeyError for attributes": KeyedError,
}
"""Each class takes one string, which becomes its attribute `text`."""

RECORDS: Final = ("frozen", "slots", "attrs", "pydantic", "unhashable", "false")
"""The kinds of messages and replies that `record_class` makes."""


@cache
def record_class(kind: str, base: type, *fields: str) -> type[Any]:
    """Make a subclass of *base* that takes its *fields* as keyword arguments."""
    name = f"{kind.title()}{base.__name__}"
    match kind:
        case "attrs":
            return attrs.make_class(name, list(fields), (base,), frozen=True, slots=True)
        case "pydantic":
            types: dict[str, Any] = dict.fromkeys(fields, (Any, ...))
            return pydantic.create_model(name, __base__=(pydantic.BaseModel, base), **types)
        case _:
            return make_dataclass(
                name,
                fields,
                bases=(base,),
                namespace={"__bool__": lambda _: False} if kind == "false" else {},
                frozen=kind != "unhashable",
                slots=kind == "slots",
            )
