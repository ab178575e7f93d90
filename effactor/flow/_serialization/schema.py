"""The JSON Schema of flows in JSON and YAML, for editors."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.actors._actor import Actor
from effactor.flow._flow import Flow
from effactor.flow._serialization.names import registry_of
from effactor.flow._serialization.writing import FORMAT
from effactor.flow._step_table import BEGINNINGS, OPTIONAL, STEPS

if TYPE_CHECKING:
    from effactor.flow._serialization.names import Names
    from effactor.flow._step_table import Kind

_FLOW: Final = {"$ref": "#/$defs/flow"}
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

_ABOUT: Final = {
    "pure": "Applies a function to the input",
    "zip_all": "Runs flows concurrently, each with its own input",
    "broadcast": "Runs flows concurrently with the same input",
    "race": "Returns the output or failure of the first flow that ends",
    "first_success": "Returns the first successful output",
    "at_least": "Requires a number of successful flows",
    "loop": "Repeats a flow until Done",
    "loop_with_state": "Repeats a flow until Done, with a state",
    "zip": "Runs another flow concurrently with the steps before",
    "map": "Applies a function to the output",
    "flat_map": "Continues with a flow, or with the flow that a function returns",
    "branch": "Continues with the flow for the type of the output",
    "branch_on": "Continues with one of two flows",
    "recover": "Returns another output after a failure",
    "recover_with": "Runs a flow with the exception after a failure",
    "fallback_to": "Runs a flow with the same input after a failure",
    "divert_to": "Runs a flow in the background for some outputs",
    "notify": "Runs a flow in the background with the output",
    "tap": "Runs a flow with the output, and keeps the output",
    "guard": "Fails unless a flow returns true for the output",
    "filter": "Fails unless a function returns true for the output",
    "and_then": "Calls a function with the output",
    "timeout": "Limits the time of the steps before, in seconds",
    "retry": "Repeats the steps before after a failure",
    "concurrency": "Limits the number of concurrent agents in the steps before",
}


def _step(name: str) -> dict[str, Any]:
    fields: dict[str, Any] = {field: _KINDS[kind] for field, kind in STEPS[name].fields.items()}
    more = {field: fields.pop(field) for field in OPTIONAL if field in fields}
    value = _fields(fields, more) if len(fields) + len(more) > 1 else fields.popitem()[1]
    return {**_fields({name: value}), "description": _ABOUT[name]}


_BEGINNINGS: Final = (
    {
        **_fields({"agent": {"$ref": "#/$defs/agent"}}, {"timeout": _KINDS["seconds"]}),
        "description": "Runs a new agent, with a time limit",
    },
    *map(_step, BEGINNINGS),
    {**_fields({"flow": {"type": "string"}}), "description": 'A flow defined under "flows"'},
)
_STEPS: Final = tuple(_step(name) for name in STEPS if name not in BEGINNINGS)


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
        agents: set[str] = set()
        functions: set[str] = set()
        for name, value in names.items():
            called = {name, names.name_of(value) or name}
            is_agent = isinstance(value, Flow) or (
                isinstance(value, type) and issubclass(value, Actor)
            )
            (agents if is_agent else functions).update(called)
        # A function may make an agent, and a class be a function.
        agent["enum"], function["enum"] = sorted(agents | functions), sorted(functions)
    step = {"anyOf": [{"$ref": "#/$defs/agent"}, *_BEGINNINGS, *_STEPS]}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "A flow of agents",
        **_fields({"flow": _FLOW}, {"format": {"const": FORMAT}, "flows": _named_flows()}),
        "$defs": {
            "agent": agent,
            "function": function,
            "beginning": {"anyOf": [{"$ref": "#/$defs/agent"}, *_BEGINNINGS]},
            "step": step,
            "flow": {
                "anyOf": [
                    {"$ref": "#/$defs/beginning"},
                    {
                        "type": "array",
                        "prefixItems": [{"$ref": "#/$defs/beginning"}],
                        "items": {"$ref": "#/$defs/step"},
                        "minItems": 1,
                    },
                ]
            },
        },
    }


def _named_flows() -> dict[str, Any]:
    return {"type": "object", "additionalProperties": _FLOW, "description": "Flows with names"}
