"""Generates the JSON Schema of serialized flows, for editors, from the step table."""

from typing import Any, Final

from effactor.actors._actor import Actor
from effactor.flow._flow import Flow
from effactor.flow._serialization.names import Names, Registry, registry_of
from effactor.flow._serialization.writing import FORMAT
from effactor.flow._step_table import OPTIONAL_FIELDS, STEPS, FieldKind

type _JsonObject = dict[str, object]

_FLOW: Final = {"$ref": "#/$defs/flow"}
_AGENT: Final = {"$ref": "#/$defs/agent"}
_BEGINNING: Final = {"$ref": "#/$defs/beginning"}
_STEP: Final = {"$ref": "#/$defs/step"}
_FUNCTION: Final = {"$ref": "#/$defs/function"}


def _object_schema(required: _JsonObject, optional: _JsonObject | None = None) -> _JsonObject:
    return {
        "type": "object",
        "properties": {**required, **(optional or {})},
        "required": list(required),
        "additionalProperties": False,
    }


_FIELD_SCHEMAS: Final[dict[FieldKind, object]] = {
    "flow": _FLOW,
    "flows": {"type": "array", "items": _FLOW, "minItems": 1},
    "function": _FUNCTION,
    "next": {"anyOf": [_FLOW, _object_schema({"function": _FUNCTION})]},
    "cases": {"type": "object", "additionalProperties": _FLOW, "minProperties": 1},
    "count": {"type": "integer", "minimum": 1},
    "seconds": {"type": "number", "minimum": 0},
    "schedule": {"type": ["string", "integer"], "examples": ["exponential(0.1) & recurs(3)"]},
    "state": True,  # in JSON Schema, this allows any value
}


def _step_schema(name: str) -> _JsonObject:
    syntax = STEPS[name]
    fields = {field: _FIELD_SCHEMAS[kind] for field, kind in syntax.fields.items()}
    if len(fields) == 1:
        [value] = fields.values()
    else:
        required = {field: fields[field] for field in fields if field not in OPTIONAL_FIELDS}
        optional = {field: fields[field] for field in fields if field in OPTIONAL_FIELDS}
        value = _object_schema(required, optional)
    return {**_object_schema({name: value}), "description": syntax.description}


_BEGINNINGS: Final = (
    {
        **_object_schema({"agent": _AGENT}, {"timeout": _FIELD_SCHEMAS["seconds"]}),
        "description": "Runs a new agent, with a time limit",
    },
    *(_step_schema(name) for name, syntax in STEPS.items() if syntax.begins),
    {**_object_schema({"flow": {"type": "string"}}), "description": 'A flow defined under "flows"'},
)
_LATER_STEPS: Final = tuple(
    _step_schema(name) for name, syntax in STEPS.items() if not syntax.begins
)


def schema(registry: Names | None = None) -> dict[str, Any]:
    """Return the JSON Schema of flows, for editors and other tools.

    Args:
        registry: The allowed names; None allows all names.

    Returns:
        A JSON Schema, draft 2020-12.
    """
    agent: _JsonObject = {"type": "string", "description": "An agent"}
    function: _JsonObject = {"type": "string", "description": "A function"}
    if registry is not None:
        names = registry_of("schema", registry)
        # Where the schema expects an agent, allow every registered name, because any function might
        # return an agent. Where it expects a function, also allow classes, except actor classes.
        agent["enum"] = _spellings(names, list(names))
        function["enum"] = _spellings(names, [name for name in names if _is_function(names[name])])
    parts = {"type": "object", "additionalProperties": _FLOW, "description": "Flows with names"}
    chain = {"type": "array", "prefixItems": [_BEGINNING], "items": _STEP, "minItems": 1}
    optional: _JsonObject = {
        "$schema": {"type": "string"},
        "format": {"const": FORMAT},
        "flows": parts,
    }
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "A flow of agents",
        **_object_schema({"flow": _FLOW}, optional),
        "$defs": {
            "agent": agent,
            "function": function,
            "beginning": {"anyOf": [_AGENT, *_BEGINNINGS]},
            "step": {"anyOf": [_AGENT, *_BEGINNINGS, *_LATER_STEPS]},
            "flow": {"anyOf": [_BEGINNING, chain]},
        },
    }


def _spellings(registry: Registry, names: list[str]) -> list[str]:
    """Return *names*, plus the name that `to_dict` would write for each of their objects."""
    written_names = {registry._name_of(registry[name]) or name for name in names}
    return sorted({*names, *written_names})


def _is_function(value: object) -> bool:
    if isinstance(value, type):
        return not issubclass(value, Actor)
    return not isinstance(value, Flow)
