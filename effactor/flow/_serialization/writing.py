"""Writes a flow as a dictionary: a list of steps, with nested flows written inline.

A sequence of steps stays flat however long it is. A flow that would be nested too deeply is given a
name and moved under the key "flows", so the depth of a document is bounded.
"""

from typing import Any, Final, NamedTuple

from effactor._internal.quoting import quoted
from effactor.flow._errors import BadFlow
from effactor.flow._flow import AgentStep, AnyFlow, FlatMapStep, Flow, is_flow, require_flow
from effactor.flow._serialization.documents import is_json_data, is_list, is_mapping
from effactor.flow._serialization.names import Names, Registry, qualified_name, registry_of
from effactor.flow._serialization.schedule_texts import write_schedule
from effactor.flow._step_table import STEP_NAMES
from effactor.flow._traversal import (
    PlacedFlow,
    StepField,
    chains_inner_first,
    fields_of,
    inner_flows,
    reading_order,
)
from effactor.schedules._schedule import Schedule

FORMAT: Final = "effactor.flow/1"

_MAX_DEPTH: Final = 8
"""The nesting depth at which a flow is given a name and moved under the key "flows"."""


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
    return _FlowWriter(names).document(require_flow("to_dict", "flow", flow))


class _WrittenFlow(NamedTuple):
    """A flow as JSON data, and how many levels of flows are nested in that data."""

    data: object
    depth: int


class _FlowWriter:
    """Converts one flow to a dictionary, and collects all errors to report them together."""

    def __init__(self, names: Registry | None) -> None:
        self._names = names
        self._written_by_id: dict[int, _WrittenFlow] = {}
        self._parts: dict[str, object] = {}
        self._places_by_problem: dict[str, str] = {}

    def document(self, flow: AnyFlow) -> dict[str, Any]:
        """Return the complete document for *flow*, or raise `BadFlow`."""
        for chain in chains_inner_first(flow):
            self._written_by_id[id(chain[-1].flow)] = self._chain(chain)
        if places := self._places_by_problem:
            raise BadFlow(tuple(sorted(places, key=lambda problem: reading_order(places[problem]))))
        document = {"format": FORMAT, "flow": self._data_of(flow)}
        if self._parts:
            document["flows"] = self._parts
        return document

    def _data_of(self, flow: AnyFlow) -> object:
        """Look up the serialized form of *flow*, which must already have been written."""
        return self._written_by_id[id(flow)].data

    def _chain(self, chain: list[PlacedFlow]) -> _WrittenFlow:
        steps: list[object] = []
        depth = 0
        for node, place in chain:
            steps.append(self._step(node, place))
            for inner in inner_flows(node, place):
                depth = max(depth, self._written_by_id[id(inner.flow)].depth + 1)
        data = steps[0] if len(steps) == 1 else steps
        if depth < _MAX_DEPTH:
            return _WrittenFlow(data, depth)
        name = f"part-{len(self._parts) + 1}"
        self._parts[name] = data
        return _WrittenFlow({"flow": name}, depth=0)

    def _step(self, node: AnyFlow, place: str) -> object:
        if isinstance(node, AgentStep):
            agent = self._name(node.agent, place)
            if node.time_limit is None:
                return agent
            return {"agent": agent, "timeout": node.time_limit}
        if isinstance(node, FlatMapStep) and is_flow(node.next):
            data = self._data_of(node.next)
            # If `b` is a single step, we write `a.flat_map(b)` as just `[a, b]`. The `flat_map` key
            # is needed only if `b` has several steps.
            return {"flat_map": data} if is_list(data) else data
        name = STEP_NAMES.get(type(node))
        if name is None:
            self._report(place, f"{type(node).__name__} cannot be written")
            return None
        fields = {field.name: self._field(field, place + field.suffix) for field in fields_of(node)}
        if len(fields) > 1:
            return {name: fields}
        [only_field] = fields.values()
        return {name: only_field}

    def _field(self, field: StepField, place: str) -> object:
        value = field.value
        match field.kind:
            case "flow":
                return self._data_of(value)
            case "flows":
                return [self._data_of(flow) for flow in value]
            case "function":
                return self._name(value, place)
            case "next":
                return {"function": self._name(value, place)}
            case "cases":
                return {self._name(case, place): self._data_of(flow) for case, flow in value}
            case "schedule":
                return self._schedule(value, place)
            case "state":
                return self._state(value, place)
            case "count" | "seconds":
                return value

    def _report(self, place: str, what: str) -> None:
        self._places_by_problem[f"{place}: {what}"] = place

    def _name(self, value: object, place: str) -> str:
        if self._names is None:
            name = qualified_name(value)
            advice = "define it at the top level of a module, or use a registry that contains it"
        else:
            name = self._names._name_of(value)
            advice = "add it to the registry, Registry(module, name=object)"
        if name is None:
            what = getattr(value, "__qualname__", None) or quoted(value)
            self._report(place, f"{what} has no name that a file can use; {advice}")
            return ""
        return name

    def _schedule(self, schedule: Schedule[Any], place: str) -> str:
        text = write_schedule(schedule)
        if text is None:
            why = "only short schedules without functions can"
            self._report(place, f"{quoted(schedule)} cannot be written: {why}")
            return ""
        return text

    def _state(self, state: object, place: str) -> object:
        if callable(state):
            return {"function": self._name(state, place)}
        if not is_json_data(state):
            advice = "use a function instead"
            self._report(place, f"{quoted(state)} cannot be written as JSON; {advice}")
        # Write a dict as `{"value": state}`. Otherwise a reader could mistake it for
        # `{"function": name}`, which is how we write a function that creates the state.
        return {"value": state} if is_mapping(state) else state
