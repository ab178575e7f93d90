"""The table of the steps of written flows, for reading, writing, checking and the schema.

Each node enters it by `@step`, so a step's name, fields and description are in one place.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Final, Literal, NamedTuple, TypeAlias

from typing_extensions import TypeVar, dataclass_transform

T = TypeVar("T")

FieldKind: TypeAlias = Literal[
    "flow", "flows", "function", "next", "cases", "count", "seconds", "schedule", "state"
]
"""What a field holds. `next` is a flow or a function; `cases` are flows by type."""

_KINDS_BY_ANNOTATION: Final[dict[str, FieldKind]] = {
    "Flow[Any, Any]": "flow",
    "tuple[Flow[Any, Any], ...]": "flows",
    "Callable[[Any], Any]": "function",
    "Flow[Any, Any] | Callable[[Any], Any]": "next",
    "tuple[tuple[type[Any], Flow[Any, Any]], ...]": "cases",
    "int": "count",
    "float": "seconds",
    "Schedule[Any]": "schedule",
    "object": "state",
}

OPTIONAL_FIELDS: Final = ("init_state", "max_iter")
"""Fields that may be left out; they are keyword arguments."""


class StepSyntax(NamedTuple):
    """How a kind of step is written. One field is written as its value, several as a mapping.

    Attributes:
        fields: The fields of the node, in the order of the arguments that create it.
        description: A sentence for the schema.
        begins: Whether a function of the step's name creates it, so that it can begin a flow. The
            other steps are created by methods of the flow before them.
    """

    fields: dict[str, FieldKind]
    description: str
    begins: bool


# `agent` and `flow` are not here, because they are written in forms of their own.
STEPS: Final[dict[str, StepSyntax]] = {}
STEP_NAMES: Final[dict[type[object], str]] = {}


@dataclass_transform(eq_default=False)
def step(name: str, description: str) -> Callable[[type[T]], type[T]]:
    """Make a dataclass of a node, and enter it in the table."""

    def enter(cls: type[T]) -> type[T]:
        fields: dict[str, FieldKind] = {
            field: _KINDS_BY_ANNOTATION[annotation]
            for field, annotation in cls.__annotations__.items()
        }
        # `Flow` compares and shows nodes without recursion, which a dataclass would not.
        node_class = dataclasses.dataclass(slots=True, eq=False, repr=False)(cls)
        has_source = "source" in vars(node_class)["__dataclass_fields__"]
        STEPS[name] = StepSyntax(fields, description, begins=not has_source)
        STEP_NAMES[node_class] = name
        return node_class

    return enter
