"""The table that describes how each kind of flow step is written in JSON and YAML.

Reading, writing, type checking and the schema all use it. Each node class registers itself with
`@step`, so a step's name, fields and description are defined in one place.
"""

import dataclasses
from collections.abc import Callable
from typing import (
    Any,
    Final,
    Literal,
    NamedTuple,
    dataclass_transform,
    get_type_hints,
)

from effactor.schedules._schedule import Schedule

type FieldKind = Literal[
    "flow", "flows", "function", "next", "cases", "count", "seconds", "schedule", "state"
]
"""The kind of value in a step's field. `next` is a flow or a function; `cases` maps types to flows.
"""

OPTIONAL_FIELDS: Final = ("init_state", "max_iter")
"""The step fields that a document can omit. They are keyword arguments of the step's constructor.
"""


class StepSyntax(NamedTuple):
    """How one kind of step is written in JSON and YAML.

    A step with one field is written as `{step: value}`, and others as `{step: {field: value}}`.

    Attributes:
        fields: The node's fields, in the order of the arguments that create it.
        description: A sentence for the schema.
        begins: Whether the step can be the first of a flow. If so, a function such as `race`
            creates it. Otherwise a method of the preceding flow does, such as `map`.
    """

    fields: dict[str, FieldKind]
    description: str
    begins: bool


# The `agent` and `flow` steps are not in this table, because they have a special syntax.
STEPS: Final[dict[str, StepSyntax]] = {}
STEP_NAMES: Final[dict[type[object], str]] = {}


def _fields_of(cls: type[Any]) -> dict[str, FieldKind]:
    """Return the kind of each field that a node class declares itself, by the field's type."""
    # The module of `Flow` imports this one. It is the last class of that module among the bases.
    flow: Any = [base for base in cls.__mro__ if base.__module__ == cls.__module__][-1]
    kinds: dict[object, FieldKind] = {
        flow[Any, Any]: "flow",
        tuple[flow[Any, Any], ...]: "flows",
        Callable[[Any], Any]: "function",
        flow[Any, Any] | Callable[[Any], Any]: "next",
        tuple[tuple[type[Any], flow[Any, Any]], ...]: "cases",
        int: "count",
        float: "seconds",
        Schedule[Any]: "schedule",
        object: "state",
    }
    types = get_type_hints(cls)
    return {name: kinds[types[name]] for name in cls.__annotations__}


@dataclass_transform(eq_default=False)
def step[T](name: str, description: str) -> Callable[[type[T]], type[T]]:
    """Return a decorator that makes a node class a dataclass and registers it in `STEPS`."""

    def enter(cls: type[T]) -> type[T]:
        fields = _fields_of(cls)
        # Keep `Flow`'s own `__eq__` and `__repr__`. The generated ones would recurse, and fail on
        # deep flows.
        node_class = dataclasses.dataclass(slots=True, eq=False, repr=False)(cls)
        has_source = "source" in vars(node_class)["__dataclass_fields__"]
        STEPS[name] = StepSyntax(fields, description, begins=not has_source)
        STEP_NAMES[node_class] = name
        return node_class

    return enter
