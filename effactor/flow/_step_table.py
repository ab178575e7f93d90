"""The table of the steps of written flows, for reading, writing and the schema."""

from __future__ import annotations

from typing import Any, Final, Literal, NamedTuple, TypeAlias

import effactor.flow._nodes as nodes

Kind: TypeAlias = Literal[
    "flow", "flows", "function", "next", "cases", "count", "seconds", "schedule", "state"
]
"""What a field holds. `next` is a flow or a function; `cases` are flows by type."""


class Step(NamedTuple):
    """A kind of step. One field is written as its value, several as a mapping."""

    node: type[Any]
    fields: dict[str, Kind]  # of the node, in the order of the arguments


OPTIONAL: Final = ("init_state", "max_iter")
"""Fields that may be left out; they are keyword arguments."""

# `agent` and `flow` are not here, because they are written in forms of their own.
BEGINNINGS: Final = {
    "pure": Step(nodes.Pure, {"function": "function"}),
    "zip_all": Step(nodes.ZipAll, {"flows": "flows"}),
    "broadcast": Step(nodes.Broadcast, {"flows": "flows"}),
    "race": Step(nodes.Race, {"flows": "flows"}),
    "first_success": Step(nodes.FirstSuccess, {"flows": "flows"}),
    "at_least": Step(nodes.AtLeast, {"needed": "count", "flows": "flows"}),
    "loop": Step(nodes.Loop, {"body": "flow", "max_iter": "count"}),
    "loop_with_state": Step(
        nodes.LoopWithState, {"body": "flow", "init_state": "state", "max_iter": "count"}
    ),
}
"""Steps that a function of their name creates; the others are methods of the steps before."""

STEPS: Final = {
    **BEGINNINGS,
    "zip": Step(nodes.Zip, {"right": "flow"}),
    "map": Step(nodes.Map, {"function": "function"}),
    "flat_map": Step(nodes.FlatMap, {"next": "next"}),
    "branch": Step(nodes.Branch, {"mapping": "cases"}),
    "branch_on": Step(
        nodes.BranchOn, {"predicate": "function", "then": "flow", "otherwise": "flow"}
    ),
    "recover": Step(nodes.Recover, {"handler": "function"}),
    "recover_with": Step(nodes.RecoverWith, {"handler": "flow"}),
    "fallback_to": Step(nodes.FallbackTo, {"fallback": "flow"}),
    "divert_to": Step(nodes.DivertTo, {"side": "flow", "when": "function"}),
    "notify": Step(nodes.Notify, {"side": "flow"}),
    "tap": Step(nodes.Tap, {"side": "flow"}),
    "guard": Step(nodes.Guard, {"check": "flow"}),
    "filter": Step(nodes.Filter, {"predicate": "function"}),
    "and_then": Step(nodes.AndThen, {"callback": "function"}),
    "timeout": Step(nodes.Timeout, {"seconds": "seconds"}),
    "retry": Step(nodes.Retry, {"schedule": "schedule"}),
    "concurrency": Step(nodes.Concurrency, {"limit": "count"}),
}

STEP_NAMES: Final = {step.node: name for name, step in STEPS.items()}


def fields_of(node: Any) -> list[tuple[str, Kind, Any, str]]:
    """List name, kind, value and written place of each field of a node in the table."""
    name = STEP_NAMES.get(node.__class__)
    fields: dict[str, Kind] = {} if name is None else STEPS[name].fields
    return [
        (field, kind, getattr(node, field), f".{name}.{field}" if len(fields) > 1 else f".{name}")
        for field, kind in fields.items()
    ]
