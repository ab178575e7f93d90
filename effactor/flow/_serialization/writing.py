"""Write a flow as a dictionary: a list of steps, with the flows inside it in their places.

A chain of steps is flat however long it is. Flows that would stand too deep inside others become
parts with names of their own, so that no document is nested without a bound. The JSON Schema
describes these forms for editors.
"""

from __future__ import annotations

from typing import Any, Final, TypeAlias

import effactor.flow._step_table as table
from effactor._quoting import quoted
from effactor.actors._actor import Actor
from effactor.flow._flow import Flow, a_flow
from effactor.flow._nodes import Agent, BadFlow, FlatMap
from effactor.flow._serialization.documents import is_data, is_mapping, written
from effactor.flow._serialization.names import Names, Registry, qualified, registry_of
from effactor.flow._step_table import OPTIONAL, STEP_NAMES, STEPS, Kind

FORMAT: Final = "effactor.flow/1"

DEEPEST: Final = 8
"""How many flows may stand inside each other before one becomes a part of its own."""

Form: TypeAlias = "str | dict[str, Any] | list[Any]"


def to_dict(flow: Flow[Any, Any], registry: Names | None = None) -> dict[str, Any]:
    """Write a flow as a dictionary that JSON and YAML can hold.

    Args:
        flow: The flow.
        registry: The registry with the names to use; None uses qualified names.

    Returns:
        The dictionary. `from_dict` converts it to an equal flow.

    Raises:
        BadFlow: If an object in the flow has no name, such as a lambda. The error lists all places.
    """
    names = None if registry is None else registry_of("to_dict", registry)
    return _Writing(names).document(a_flow("to_dict", "flow", flow))


class _Writing:
    """One document in the making."""

    def __init__(self, names: Registry | None) -> None:
        self._names = names
        self._done: dict[int, tuple[Form, int]] = {}  # how each flow is written, and how deep
        self._parts: dict[str, Form] = {}
        self._problems: list[str] = []

    def document(self, flow: Flow[Any, Any]) -> dict[str, Any]:
        """Write the whole."""
        for chain in table.inner_first(flow):
            last, _ = chain[-1]
            self._done[id(last)] = self._chain(chain)
        if self._problems:
            raise BadFlow(tuple(sorted(dict.fromkeys(self._problems), key=table.as_read)))
        whole: dict[str, Any] = {"format": FORMAT, "flow": self._done[id(flow)][0]}
        if self._parts:
            whole["flows"] = self._parts
        return whole

    def _chain(self, chain: list[tuple[Any, str]]) -> tuple[Form, int]:
        steps: list[Any] = []
        depth = 0
        for node, place in chain:
            steps.append(self._step(node, place))
            depth = max([depth, *(self._done[id(flow)][1] + 1 for _, flow in table.inside(node))])
        form: Form = steps[0] if len(steps) == 1 else steps
        if depth < DEEPEST:
            return form, depth
        name = f"part-{len(self._parts) + 1}"
        self._parts[name] = form
        return {"flow": name}, 0

    def _step(self, node: Any, place: str) -> Any:
        match node:
            case Agent(time_limit=limit):
                agent = self._name(node.agent, place)
                return agent if limit is None else {"agent": agent, "timeout": limit}
            case FlatMap(next=following) if isinstance(following, Flow):
                form = self._flow(following)
                # Alone it says the same, unless it is a list.
                return {"flat_map": form} if isinstance(form, list) else form
            case _ if node.__class__ not in STEP_NAMES:
                self._problems.append(f"{place}: {type(node).__name__} cannot be written")
                return None
            case _:
                fields = {
                    field: self._value(kind, value, place + where)
                    for field, kind, value, where in table.fields_of(node)
                }
                name = STEP_NAMES[node.__class__]
                return {name: fields if len(fields) > 1 else fields.popitem()[1]}

    def _value(self, kind: Kind, value: Any, place: str) -> Any:
        match kind:
            case "flow":
                return self._flow(value)
            case "flows":
                return [self._flow(flow) for flow in value]
            case "function":
                return self._name(value, place)
            case "next":
                return {"function": self._name(value, place)}
            case "cases":
                return {self._name(case, place): self._flow(flow) for case, flow in value}
            case "schedule":
                return self._schedule(value, place)
            case "state":
                return self._state(value, place)
            case "count" | "seconds":
                return value

    def _flow(self, flow: Any) -> Form:
        return self._done[id(flow)][0]

    def _name(self, value: Any, place: str) -> str:
        name = qualified(value) if self._names is None else self._names.name_of(value)
        if name is None:
            what = getattr(value, "__qualname__", None) or repr(value)
            advice = (
                "define it at the top level of a module, or use a registry that contains it"
                if self._names is None
                else "add it to the registry, Registry(module, name=object)"
            )
            self._problems.append(f"{place}: {what} has no name that a file can use; {advice}")
        return name or ""

    def _schedule(self, schedule: Any, place: str) -> str:
        text = written(schedule)
        if text is None:
            why = "only short schedules without functions can"
            self._problems.append(f"{place}: {quoted(schedule)} cannot be written: {why}")
        return text or ""

    def _state(self, state: Any, place: str) -> Any:
        if callable(state):
            return {"function": self._name(state, place)}
        if not is_data(state):
            advice = "use a function instead"
            self._problems.append(f"{place}: {quoted(state)} cannot be written as JSON; {advice}")
        # What looks like the form above is told from it.
        return {"value": state} if is_mapping(state) else state


# ---------------------------------------------------------------- the schema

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
