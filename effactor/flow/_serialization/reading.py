"""Read a flow from a dictionary, and report all problems with their places.

Reading builds the flow by the functions and methods that a program would call, so each argument is
checked as there. Nothing is imported or evaluated: names mean what the registry holds.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from graphlib import CycleError, TopologicalSorter
from typing import Any, Final, TypeAlias

import effactor.flow._constructors as constructors
from effactor._arguments import did_you_mean
from effactor._quoting import one_line, quoted
from effactor.flow._flow import INSTEAD, Flow, is_agent, is_flow
from effactor.flow._nodes import BadFlow
from effactor.flow._serialization.documents import endless_data, is_data, is_list, is_mapping, read
from effactor.flow._serialization.names import Names, Registry, registry_of
from effactor.flow._serialization.writing import FORMAT
from effactor.flow._step_table import OPTIONAL, STEPS, Kind
from effactor.programs._typevars import T

Way: TypeAlias = tuple[object, ...]
"""The keys and indices that lead to a place in a document."""


TOO_DEEP: Final = 'nested too deep; name inner flows under "flows"'

MOST_PROBLEMS: Final = 100
"""The maximum number of reported problems. Reading ends after it, because suggestions take time."""

_KEY: Final = 60
_SAID: Final = 400
"""Characters that an error shows of a key in a place, and of what is wrong there."""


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
    reading = Reading(registry_of("from_dict", registry))
    problem = endless_data(data)
    if problem is not None:
        raise BadFlow((problem,))
    return reading.document(data)


def written_place(way: Way) -> str:
    """Write the way to a place in a document."""
    text = "".join(
        f".{one_line(each, _KEY)}" if isinstance(each, str) else f"[{quoted(each, _KEY)}]"
        for each in way
    )
    return text.removeprefix(".") or "the document"


class Reading:
    """One document that is being read.

    Attributes:
        ways: The ways to the steps that flows were made of, by the flows' ids.
        place: Says where a problem is.
    """

    def __init__(self, names: Registry) -> None:
        """Begin; *names* are the objects that it may name."""
        self.ways: dict[int, Way] = {}
        self.place: Callable[[Way], str] = written_place
        self._names = names
        self._problems: list[str] = []
        self._last_wrong: Way | None = None
        self._parts: dict[str, Flow[Any, Any]] = {}

    def document(self, data: Any) -> Flow[Any, Any]:
        """Read the whole."""
        if not is_mapping(data) or "flow" not in data:
            raise BadFlow((f'{self.place(())}: expected a mapping with the key "flow"',))
        self._known(data, ("format", "flow", "flows"), ())
        form = data.get("format", FORMAT)
        if form != FORMAT:
            self._wrong(("format",), f"unknown format {quoted(form)}; expected {FORMAT!r}")
        parts: Any = data.get("flows", {})
        if not is_mapping(parts):
            self._wrong(("flows",), f"a mapping of names to flows, got {quoted(parts)}")
            parts = {}
        found = _NOTHING
        try:
            for name in self._in_order(parts):
                self._parts[name] = self.flow(parts[name], ("flows", name))
            found = self.flow(data["flow"], ("flow",))
        except RecursionError:
            self._wrong(("flow",), TOO_DEEP)
        if self._problems:
            raise BadFlow(tuple(self._problems))
        return found

    def _in_order(self, parts: dict[str, Any]) -> list[str]:
        """List the parts, each after those that it refers to."""
        graph = {name: [*_references(form)] for name, form in parts.items()}
        try:
            return [name for name in TopologicalSorter(graph).static_order() if name in parts]
        except CycleError as error:
            circle = error.args[1][::-1]
            what = one_line(" -> ".join(circle), _SAID)
            self._wrong(("flows", circle[-2]), f"it contains itself: {what}")
            self._parts = dict.fromkeys(parts, _NOTHING)
            return [*parts]

    # ------------------------------------------------------------ flows

    def flow(self, form: Any, way: Way) -> Flow[Any, Any]:
        """Read a flow: one step, or a list of them."""
        steps: list[tuple[Any, Way]] = [(form, way)]
        if is_list(form):
            steps = [(step, (*way, index)) for index, step in enumerate(form)]
        current: Flow[Any, Any] | None = None
        for step, inner in steps:
            current = self._step(current, step, inner)
            self.ways.setdefault(id(current), inner)
        if current is None:
            self._wrong(way, "a flow has at least one step")
        return current or _NOTHING

    def _step(self, current: Flow[Any, Any] | None, step: Any, way: Way) -> Flow[Any, Any]:
        if isinstance(step, str):
            step = {"agent": step}
        if not is_mapping(step) or not step:
            self._wrong(way, f"a step is a name or a mapping with one key, got {quoted(step)}")
            return current or _NOTHING
        name = next(iter(step))
        if set(step) != {"agent", "timeout"} and len(step) > 1:
            keys = quoted([*step])
            self._wrong(way, f"a step has one key, got {keys}; write a separate step for each")
        if "agent" in step:
            inner = (*way, "agent") if len(step) > 1 else way
            beginning = self._agent(step["agent"], step.get("timeout"), inner)
        elif name == "flow":
            beginning = self._part(step[name], (*way, name))
        elif name not in STEPS:
            known = ("agent", "flow", *STEPS)
            self._wrong(way, f"{quoted(name)} is not a step{_meant(name, known)}")
            return current or _NOTHING
        elif STEPS[name].begins:
            beginning = self._call(getattr(constructors, name), name, step[name], (*way, name))
        else:
            if current is None:
                self._wrong(way, f"{name!r} needs a step before it")
                current = _NOTHING
            return self._call(getattr(current, name), name, step[name], (*way, name))
        self.ways.setdefault(id(beginning), way)
        return beginning if current is None else current.flat_map(beginning)

    def _part(self, name: Any, way: Way) -> Flow[Any, Any]:
        part = self._parts.get(name) if isinstance(name, str) else None
        if part is None:
            self._wrong(way, f'"flows" has no flow with the name {quoted(name)}')
        return part or _NOTHING

    def _agent(self, name: Any, timeout: Any, way: Way) -> Flow[Any, Any]:
        found = self._object(name, way)
        if is_flow(found):
            return found if timeout is None else self._made(way, found.timeout, timeout)
        if (
            callable(found)
            and not isinstance(found, type)
            and constructors.lacks(found) is not None
        ):
            what = f"write {{map: {name}}} after another step, or else {{pure: {name}}}"
            self._wrong(way, f"{name!r} is a function and does not return an agent; {what}")
            return _NOTHING
        return self._made(way, constructors.agent, found, timeout=timeout)

    def _call(self, make: Callable[..., Any], name: str, value: Any, way: Way) -> Flow[Any, Any]:
        """Read the fields of a step, and call *make* with them."""
        kinds = STEPS[name].fields
        several = len(kinds) > 1
        needed = tuple(field for field in kinds if field not in OPTIONAL)
        given = self._fields(value, needed, tuple(kinds), way) if several else {needed[0]: value}
        arguments: list[Any] = []
        more: dict[str, Any] = {}
        for field, kind in kinds.items():
            inner = (*way, field) if several else way
            if field in needed:
                found = self._value(kind, given.get(field), inner)
                arguments += found if kind == "flows" else [found]
            elif field in given:
                more[field] = self._value(kind, given[field], inner)
        return self._made(way, make, *arguments, **more)

    # ------------------------------------------------------------ what is in them

    def _value(self, kind: Kind, value: Any, way: Way) -> Any:
        match kind:
            case "next" if is_mapping(value) and "function" in value:
                self._known(value, ("function",), way)
                return self._function(value["function"], way)
            case "flow" | "next":
                return self.flow(value, way)
            case "flows" if is_list(value):
                return [self.flow(form, (*way, index)) for index, form in enumerate(value)]
            case "flows":
                self._wrong(way, f"a list of flows, got {quoted(value)}")
                return [_NOTHING]
            case "function":
                return self._function(value, way)
            case "cases" if is_mapping(value):
                return {
                    self._object(t, way): self.flow(form, (*way, t)) for t, form in value.items()
                }
            case "cases":
                self._wrong(way, f"a mapping of types to flows, got {quoted(value)}")
                return {}
            case "schedule" if isinstance(value, str):
                return self._made(way, read, value)
            case "state":
                return self._state(value, way)
            case _:
                return value

    def _object(self, name: Any, way: Way) -> Any:
        if not isinstance(name, str):
            self._wrong(way, f"a name, got {quoted(name)}")
            return None
        try:
            return self._names[name]
        except KeyError:
            self._wrong(way, self._names.why_not(name))
            return None

    def _function(self, name: Any, way: Way) -> Any:
        found = self._object(name, way)
        if is_agent(found) or is_flow(found):
            instead = INSTEAD.get(str(way[-1]))
            what = f"write {{{instead}: {name}}}" if instead else "name a function"
            self._wrong(way, f"{name!r} is an agent, not a function; {what}")
        return found

    def _state(self, value: Any, way: Way) -> Any:
        if is_mapping(value):
            if set(value) == {"function"}:
                return self._function(value["function"], way)
            if set(value) == {"value"}:
                value = value["value"]
            else:
                self._wrong(way, 'a mapping is written as {"value": {...}}')
        if not is_data(value):
            what = f"{quoted(value)} cannot be written as JSON; put a text in quotes, or"
            self._wrong(way, f"{what} use a function that returns the value, {{function: name}}")
        return value

    def _fields(
        self, value: Any, needed: tuple[str, ...], known: tuple[str, ...], way: Way
    ) -> dict[str, Any]:
        if not is_mapping(value):
            self._wrong(way, f"a mapping with {' and '.join(needed)}, got {quoted(value)}")
            return {}
        self._known(value, known, way)
        for name in needed:
            if name not in value:
                self._wrong(way, f"{name!r} is missing")
        return value

    def _known(self, fields: dict[str, Any], known: tuple[str, ...], way: Way) -> None:
        for name in fields:
            if name not in known:
                self._wrong((*way, name), f"is not allowed here{_meant(name, known)}")

    def _made(
        self, way: Way, make: Callable[..., T], *arguments: Any, **more: Any
    ) -> T | Flow[Any, Any]:
        """Call what a program would call, and keep what it says against the arguments."""
        # What is inside has been read just now, so the last problem tells whether it is wrong.
        if self._last_wrong is not None and self._last_wrong[: len(way)] == way:
            return _NOTHING
        try:
            return make(*arguments, **more)
        except (TypeError, ValueError) as error:
            said = str(error).removeprefix(f"{way[-1]}: " if way else "")  # the place names it
            self._wrong(way, one_line(said, _SAID))
            return _NOTHING

    def _wrong(self, way: Way, what: str) -> None:
        self._last_wrong = way
        self._problems.append(f"{self.place(way)}: {what}")
        if len(self._problems) == MOST_PROBLEMS:
            raise BadFlow((*self._problems, "there may be more problems: reading stopped here"))


def _references(form: Any) -> Iterator[str]:
    """Yield the names of the parts that a form refers to."""
    work = [form]
    while work:
        each = work.pop()
        if is_mapping(each):
            name = each.get("flow")
            if len(each) == 1 and isinstance(name, str):
                yield name
            else:
                work += each.values()
        elif is_list(each):
            work += each


def _meant(name: object, known: tuple[str, ...]) -> str:
    return did_you_mean(name, known, 2, 0.5) if isinstance(name, str) else ""


_NOTHING: Final[Flow[Any, Any]] = constructors.pure(str)
"""Stands where a flow is wrong, so that reading can go on."""
