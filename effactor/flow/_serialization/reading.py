"""Reads a flow from a dictionary, and reports all problems with their locations.

The flow is built with the same public functions and methods that users call, so its arguments get
the same validation. Nothing is imported or evaluated: names are only looked up in the registry.
"""

from collections.abc import Callable, Iterator, Mapping
from graphlib import CycleError, TopologicalSorter
from typing import Any, Final

import effactor.flow._constructors as constructors
from effactor._internal.arguments import did_you_mean, problem_of
from effactor._internal.quoting import one_line, quoted
from effactor.agents._agent import is_agent
from effactor.flow._errors import BadFlow
from effactor.flow._flow import METHOD_FOR_FLOWS, AnyFlow, Flow, is_flow
from effactor.flow._serialization.documents import (
    DocumentPath,
    data_expansion_problem,
    is_json_data,
    is_list,
    is_mapping,
)
from effactor.flow._serialization.names import Names, Registry, registry_of
from effactor.flow._serialization.schedule_texts import read_schedule
from effactor.flow._serialization.writing import FORMAT
from effactor.flow._step_table import OPTIONAL_FIELDS, STEPS, FieldKind

TOO_DEEP: Final = 'nested too deep; name inner flows under "flows"'

MAX_PROBLEMS: Final = 100
"""Reading stops after this many problems, because computing "did you mean" hints is slow."""

MAX_PROBLEM_WIDTH: Final = 400
"""The maximum length of an error message quoted in a problem. The message could otherwise contain
the whole document.
"""

_MAX_KEY_WIDTH: Final = 60
"""The maximum length of each key when a path is shown in an error message."""

_PLACEHOLDER: Final[AnyFlow] = constructors.pure(str)
"""Replaces a flow that has a problem, so that reading can continue and find more problems."""


def from_dict(data: Mapping[str, Any], registry: Names) -> Flow[Any, Any]:
    """Create a flow from a dictionary.

    Args:
        data: The result of `to_dict`, or the content of a JSON or YAML text.
        registry: The agents, functions and types that the flow may use: a `Registry`, a mapping of
            names to objects, or a module.

    Returns:
        The flow.

    Raises:
        BadFlow: If it is not a valid flow. The error lists the problems with their places.
    """
    reader = FlowReader(registry_of("from_dict", registry))
    problem = data_expansion_problem(data)
    if problem is not None:
        raise BadFlow((problem,))
    return reader.document(data)


def format_path(path: DocumentPath) -> str:
    """Format a document path for an error message, such as `flow[2].map`."""
    text = ""
    for key in path:
        if isinstance(key, str):
            text += f".{one_line(key, _MAX_KEY_WIDTH)}"
        else:
            text += f"[{quoted(key, _MAX_KEY_WIDTH)}]"
    return text.removeprefix(".") or "the document"


class FlowReader:
    """Reads one document, and collects the problems.

    Attributes:
        paths_by_id: Maps `id(flow)` to the document path of that flow's last step.
        describe_place: Formats a problem's location. For YAML, it also gives the line number.
    """

    def __init__(self, names: Registry) -> None:
        self.paths_by_id: dict[int, DocumentPath] = {}
        self.describe_place: Callable[[DocumentPath], str] = format_path
        self._names = names
        self._problems: list[str] = []
        self._last_problem_path: DocumentPath | None = None
        self._parts: dict[str, AnyFlow] = {}

    def document(self, data: object) -> AnyFlow:
        """Read a whole document and return its flow, or raise `BadFlow`."""
        if not is_mapping(data) or "flow" not in data:
            raise BadFlow((f'{self.describe_place(())}: expected a mapping with the key "flow"',))
        # Editors find the JSON Schema of a file by its "$schema".
        self._check_keys(data, ("$schema", "format", "flow", "flows"), ())
        format_name = data.get("format", FORMAT)
        if format_name != FORMAT:
            self._report(("format",), f"unknown format {quoted(format_name)}; expected {FORMAT!r}")
        flow = _PLACEHOLDER
        try:
            self._read_parts(data.get("flows", {}))
            flow = self._flow(data["flow"], ("flow",))
        except RecursionError:
            self._report(("flow",), TOO_DEEP)
        if self._problems:
            raise BadFlow(tuple(self._problems))
        return flow

    def _read_parts(self, parts: object) -> None:
        """Read the named flows under the key "flows", in dependency order."""
        if not is_mapping(parts):
            self._report(("flows",), f"a mapping of names to flows, got {quoted(parts)}")
            return
        references = {name: list(_references(data)) for name, data in parts.items()}
        try:
            names = [name for name in TopologicalSorter(references).static_order() if name in parts]
        except CycleError as error:
            # `CycleError` lists dependencies first. Reverse it, so that "a -> b" means that a
            # refers to b.
            cycle = error.args[1][::-1]
            what = one_line(" -> ".join(cycle), MAX_PROBLEM_WIDTH)
            self._report(("flows", cycle[-2]), f"it contains itself: {what}")
            self._parts = dict.fromkeys(parts, _PLACEHOLDER)
            names = list(parts)
        for name in names:
            self._parts[name] = self._flow(parts[name], ("flows", name))

    # ------------------------------------------------------------ reading flows and their steps

    def _flow(self, data: object, path: DocumentPath) -> AnyFlow:
        """Read a flow: one step, or a list of them."""
        steps: list[tuple[object, DocumentPath]] = [(data, path)]
        if is_list(data):
            steps = [(step, (*path, index)) for index, step in enumerate(data)]
        flow: AnyFlow | None = None
        for step, step_path in steps:
            flow = self._with_step(flow, step, step_path)
            self.paths_by_id.setdefault(id(flow), step_path)
        if flow is None:
            self._report(path, "a flow has at least one step")
            return _PLACEHOLDER
        return flow

    def _with_step(self, before: AnyFlow | None, step: object, path: DocumentPath) -> AnyFlow:
        """Read one step, and return the flow *before* with that step appended."""
        if isinstance(step, str):
            step = {"agent": step}
        if not is_mapping(step) or not step:
            self._report(path, f"a step is a name or a mapping with one key, got {quoted(step)}")
            return before or _PLACEHOLDER
        name = next(iter(step))
        if len(step) > 1 and set(step) != {"agent", "timeout"}:
            keys = quoted([*step])
            self._report(path, f"a step has one key, got {keys}; write a separate step for each")
        if "agent" in step:
            agent_path = (*path, "agent") if len(step) > 1 else path
            beginning = self._agent(step["agent"], step.get("timeout"), agent_path)
        elif name == "flow":
            beginning = self._part(step[name], (*path, name))
        elif name not in STEPS:
            suggestion = _suggestion(name, ("agent", "flow", *STEPS))
            self._report(path, f"{quoted(name)} is not a step{suggestion}")
            return before or _PLACEHOLDER
        elif STEPS[name].begins:
            beginning = self._step(getattr(constructors, name), name, step[name], (*path, name))
        else:
            if before is None:
                self._report(path, f"{name!r} needs a step before it")
                before = _PLACEHOLDER
            return self._step(getattr(before, name), name, step[name], (*path, name))
        self.paths_by_id.setdefault(id(beginning), path)
        return beginning if before is None else before.flat_map(beginning)

    def _part(self, name: object, path: DocumentPath) -> AnyFlow:
        if isinstance(name, str) and name in self._parts:
            return self._parts[name]
        self._report(path, f'"flows" has no flow with the name {quoted(name)}')
        return _PLACEHOLDER

    def _agent(self, name: object, timeout: object, path: DocumentPath) -> AnyFlow:
        """Return the flow for a name that refers to an agent or a flow in the registry."""
        agent = self._look_up(name, path)
        if is_flow(agent):
            return agent if timeout is None else self._build(path, agent.timeout, timeout)
        if _is_function_with_arguments(agent):
            advice = f"write {{map: {name}}} after another step, or else {{pure: {name}}}"
            self._report(path, f"{name!r} is a function and does not return an agent; {advice}")
            return _PLACEHOLDER
        return self._build(path, constructors.agent, agent, timeout=timeout)

    def _step(
        self, make: Callable[..., AnyFlow], name: str, data: object, path: DocumentPath
    ) -> AnyFlow:
        """Read the fields of the step called *name*, and pass them to its constructor *make*."""
        kinds = STEPS[name].fields
        has_several_fields = len(kinds) > 1
        required = tuple(field for field in kinds if field not in OPTIONAL_FIELDS)
        if has_several_fields:
            fields = self._checked_fields(data, required, tuple(kinds), path)
        else:
            fields = {required[0]: data}
        arguments: list[object] = []
        keywords: dict[str, object] = {}
        for field, kind in kinds.items():
            field_path = (*path, field) if has_several_fields else path
            if kind == "flows":
                arguments += self._flows(fields.get(field), field_path)
            elif field in required:
                arguments.append(self._field(kind, fields.get(field), field_path))
            elif field in fields:
                keywords[field] = self._field(kind, fields[field], field_path)
        return self._build(path, make, *arguments, **keywords)

    # ------------------------------------------------------------ the fields of steps

    def _flows(self, data: object, path: DocumentPath) -> list[AnyFlow]:
        if not is_list(data):
            self._report(path, f"a list of flows, got {quoted(data)}")
            return [_PLACEHOLDER]
        return [self._flow(flow, (*path, index)) for index, flow in enumerate(data)]

    def _field(self, kind: FieldKind, data: object, path: DocumentPath) -> object:
        match kind:
            case "next" if is_mapping(data) and "function" in data:
                self._check_keys(data, ("function",), path)
                return self._function(data["function"], path)
            case "flow" | "next":
                return self._flow(data, path)
            case "function":
                return self._function(data, path)
            case "cases":
                return self._cases(data, path)
            case "schedule" if isinstance(data, str):
                return self._build(path, read_schedule, data)
            case "state":
                return self._state(data, path)
            case _:
                return data  # a number; the step's constructor validates it

    def _cases(self, data: object, path: DocumentPath) -> dict[object, AnyFlow]:
        if not is_mapping(data):
            self._report(path, f"a mapping of types to flows, got {quoted(data)}")
            return {}
        cases: dict[object, AnyFlow] = {}
        for type_name, flow in data.items():
            case = self._look_up(type_name, path)
            cases[case] = self._flow(flow, (*path, type_name))
        return cases

    def _look_up(self, name: object, path: DocumentPath) -> object:
        """Look up a name in the registry. If that fails, report a problem and return None."""
        if not isinstance(name, str):
            self._report(path, f"a name, got {quoted(name)}")
            return None
        try:
            return self._names[name]
        except KeyError:
            self._report(path, self._names._why_not(name))
            return None

    def _function(self, name: object, path: DocumentPath) -> object:
        function = self._look_up(name, path)
        if is_agent(function) or is_flow(function):
            method = METHOD_FOR_FLOWS.get(str(path[-1]))
            advice = f"write {{{method}: {name}}}" if method else "name a function"
            self._report(path, f"{name!r} is an agent, not a function; {advice}")
        return function

    def _state(self, data: object, path: DocumentPath) -> object:
        if is_mapping(data):
            if set(data) == {"function"}:
                return self._function(data["function"], path)
            if set(data) == {"value"}:
                data = data["value"]
            else:
                self._report(path, 'a mapping is written as {"value": {...}}')
        if not is_json_data(data):
            self._report(
                path,
                f"{quoted(data)} cannot be written as JSON; put a text in quotes, or use a "
                "function that returns the value, {function: name}",
            )
        return data

    def _checked_fields(
        self, data: object, required: tuple[str, ...], allowed: tuple[str, ...], path: DocumentPath
    ) -> dict[str, object]:
        if not is_mapping(data):
            self._report(path, f"a mapping with {' and '.join(required)}, got {quoted(data)}")
            return {}
        self._check_keys(data, allowed, path)
        for name in required:
            if name not in data:
                self._report(path, f"{name!r} is missing")
        return data

    def _check_keys(
        self, mapping: dict[str, object], allowed: tuple[str, ...], path: DocumentPath
    ) -> None:
        for key in mapping:
            if key not in allowed:
                self._report((*path, key), f"is not allowed here{_suggestion(key, allowed)}")

    def _build[T](
        self, path: DocumentPath, make: Callable[..., T], *arguments: object, **keywords: object
    ) -> T | AnyFlow:
        """Call *make*, and report any `TypeError` or `ValueError` as a problem at *path*."""
        # Do not call *make* if we have already reported a problem in one of its arguments, because
        # it would raise a second, misleading error. We have only just read the arguments, so such a
        # problem would be the latest one, and its path would start with *path*.
        last_path = self._last_problem_path
        if last_path is not None and last_path[: len(path)] == path:
            return _PLACEHOLDER
        try:
            return make(*arguments, **keywords)
        except (TypeError, ValueError) as error:
            what = problem_of(error, where=str(path[-1]))
            self._report(path, one_line(what, MAX_PROBLEM_WIDTH))
            return _PLACEHOLDER

    def _report(self, path: DocumentPath, what: str) -> None:
        self._last_problem_path = path
        self._problems.append(f"{self.describe_place(path)}: {what}")
        if len(self._problems) == MAX_PROBLEMS:
            raise BadFlow((*self._problems, "there may be more problems: reading stopped here"))


def _is_function_with_arguments(value: object) -> bool:
    if isinstance(value, type) or not callable(value):
        return False
    return constructors.missing_argument(value) is not None


def _references(flow_data: object) -> Iterator[str]:
    """Yield each name that *flow_data* refers to with `{"flow": name}`."""
    stack = [flow_data]
    while stack:
        data = stack.pop()
        if is_mapping(data):
            name = data.get("flow")
            if len(data) == 1 and isinstance(name, str):
                yield name
            else:
                stack.extend(data.values())
        elif is_list(data):
            stack.extend(data)


def _suggestion(key: object, allowed: tuple[str, ...]) -> str:
    if not isinstance(key, str):
        return ""
    return did_you_mean(key, allowed, most=2, cutoff=0.5)
