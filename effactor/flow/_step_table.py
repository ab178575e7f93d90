"""The table of the steps of written flows, for reading, writing, checking and the schema.

Each node enters it by `@step`, so a step's name, fields and description are in one place.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias

from typing_extensions import TypeVar, dataclass_transform

if TYPE_CHECKING:
    from collections.abc import Callable

T = TypeVar("T")

Kind: TypeAlias = Literal[
    "flow", "flows", "function", "next", "cases", "count", "seconds", "schedule", "state"
]
"""What a field holds. `next` is a flow or a function; `cases` are flows by type."""

_KINDS: Final[dict[str, Kind]] = {
    "Flow[Any, Any]": "flow",
    "tuple[Flow[Any, Any], ...]": "flows",
    "Callable[[Any], Any]": "function",
    "Flow[Any, Any] | Callable[[Any], Any]": "next",
    "tuple[tuple[type[Any], Flow[Any, Any]], ...]": "cases",
    "int": "count",
    "float": "seconds",
    "Schedule[Any]": "schedule",
    "Any": "state",
}
"""The kind of a node's field, by its annotation."""

BEFORE: Final = ("source", "first", "left")
"""Fields with the flow that a step goes on from. It is not written in the step, but before it."""

OPTIONAL: Final = ("init_state", "max_iter")
"""Fields that may be left out; they are keyword arguments."""


class Step(NamedTuple):
    """A kind of step. One field is written as its value, several as a mapping."""

    fields: dict[str, Kind]  # of the node, in the order of the arguments
    about: str  # for the schema
    begins: bool  # a function of its name creates it; the others are methods of the flow before


# `agent` and `flow` are not here, because they are written in forms of their own.
STEPS: Final[dict[str, Step]] = {}
STEP_NAMES: Final[dict[type[Any], str]] = {}


@dataclass_transform(eq_default=False)
def step(name: str, about: str) -> Callable[[type[T]], type[T]]:
    """Make a dataclass of a node, and enter it in the table."""

    def enter(node: type[T]) -> type[T]:
        declared = node.__annotations__
        fields: dict[str, Kind] = {k: _KINDS[v] for k, v in declared.items() if k not in BEFORE}
        # `Flow` compares and shows nodes without recursion, which a dataclass would not.
        made = dataclass(slots=True, eq=False, repr=False)(node)
        STEPS[name], STEP_NAMES[made] = Step(fields, about, len(fields) == len(declared)), name
        return made

    return enter


def fields_of(node: Any) -> list[tuple[str, Kind, Any, str]]:
    """List name, kind, value and written place of each field of a node in the table."""
    name = STEP_NAMES.get(node.__class__)
    fields: dict[str, Kind] = {} if name is None else STEPS[name].fields
    return [
        (field, kind, getattr(node, field), f".{name}.{field}" if len(fields) > 1 else f".{name}")
        for field, kind in fields.items()
    ]
