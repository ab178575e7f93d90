"""The JSON Schema of flows in JSON and YAML, for editors."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.actors._actor import Actor
from effactor.flow._flow import Flow
from effactor.flow._serialization.names import registry_of
from effactor.flow._serialization.writing import FORMAT
from effactor.flow._step_table import OPTIONAL, STEPS

if TYPE_CHECKING:
    from effactor.flow._serialization.names import Names
    from effactor.flow._step_table import Kind

_FLOW: Final = {"$ref": "#/$defs/flow"}
_AGENT: Final = {"$ref": "#/$defs/agent"}
_BEGINNING: Final = {"$ref": "#/$defs/beginning"}
_STEP: Final = {"$ref": "#/$defs/step"}
_FUNCTION: Final = {"$ref": "#/$defs/function"}


def _fields(needed: dict[str, Any], more: dict[str, Any] | None = None) -> dict[str, Any]:
    return {
        "type": "object",
        "properties": {**needed, **(more or {})},
        "required": list(needed),
        "additionalProperties": False,
    }


_KINDS: Final[dict[Kind, Any]] = {
    "flow": _FLOW,
    "flows": {"type": "array", "items": _FLOW, "minItems": 1},
    "function": _FUNCTION,
    "next": {"anyOf": [_FLOW, _fields({"function": _FUNCTION})]},
    "cases": {"type": "object", "additionalProperties": _FLOW, "minProperties": 1},
    "count": {"type": "integer", "minimum": 1},
    "seconds": {"type": "number", "minimum": 0},
    "schedule": {"type": ["string", "integer"], "examples": ["exponential(0.1) & recurs(3)"]},
    "state": True,
}


def _step(name: str) -> dict[str, Any]:
    fields = {field: _KINDS[kind] for field, kind in STEPS[name].fields.items()}
    more: dict[str, Any] = {field: fields.pop(field) for field in OPTIONAL if field in fields}
    value = _fields(fields, more) if len(fields) + len(more) > 1 else fields.popitem()[1]
    return {**_fields({name: value}), "description": STEPS[name].about}


_BEGINNINGS: Final = (
    {
        **_fields({"agent": _AGENT}, {"timeout": _KINDS["seconds"]}),
        "description": "Runs a new agent, with a time limit",
    },
    *(_step(name) for name, step in STEPS.items() if step.begins),
    {**_fields({"flow": {"type": "string"}}), "description": 'A flow defined under "flows"'},
)
_STEPS: Final = tuple(_step(name) for name, step in STEPS.items() if not step.begins)


def schema(registry: Names | None = None) -> dict[str, Any]:
    """Return the JSON Schema of flows, for editors and other tools.

    Args:
        registry: The allowed names; None allows all names.

    Returns:
        A JSON Schema, draft 2020-12.
    """
    agent: dict[str, Any] = {"type": "string", "description": "An agent"}
    function: dict[str, Any] = {"type": "string", "description": "A function"}
    if registry is not None:
        names = registry_of("schema", registry)
        every: set[str] = set()  # a function may make an agent
        functions: set[str] = set()  # a class may be a function
        for name, value in names.items():
            called = {name, names.name_of(value) or name}
            every |= called
            is_actor = isinstance(value, type) and issubclass(value, Actor)
            if not is_actor and not isinstance(value, Flow):
                functions |= called
        agent["enum"], function["enum"] = sorted(every), sorted(functions)
    named = {"type": "object", "additionalProperties": _FLOW, "description": "Flows with names"}
    chain = {"type": "array", "prefixItems": [_BEGINNING], "items": _STEP, "minItems": 1}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "A flow of agents",
        **_fields({"flow": _FLOW}, {"format": {"const": FORMAT}, "flows": named}),
        "$defs": {
            "agent": agent,
            "function": function,
            "beginning": {"anyOf": [_AGENT, *_BEGINNINGS]},
            "step": {"anyOf": [_AGENT, *_BEGINNINGS, *_STEPS]},
            "flow": {"anyOf": [_BEGINNING, chain]},
        },
    }
