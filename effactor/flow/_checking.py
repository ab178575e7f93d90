"""Check before a run that the output type of each step fits the next step.

The types are those of `AgentActor[input, output]` and of the functions' annotations. An unknown
type is `Any`, and fits everywhere.
"""

import inspect
from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass
from types import GenericAlias
from typing import Any, NamedTuple, final, get_args, get_type_hints, override

import effactor.flow._flow as nodes
import effactor.programs._type_hints as type_hints
from effactor._internal.lazy_annotations import signature
from effactor._internal.type_aliases import Annotation, origin_of
from effactor.agents._agent import AgentActor, types_of
from effactor.flow._flow import AnyFlow, Flow, is_flow, require_flow
from effactor.flow._loop_results import Continue, Done
from effactor.flow._step_table import STEP_NAMES
from effactor.flow._traversal import chains_inner_first, numbered_places, reading_order
from effactor.flow.quorum import QuorumResult
from effactor.programs._type_hints import unaliased_or_any, union


class _StepTypes(NamedTuple):
    """The input and output types of a flow or function.

    Instead of an annotation, the input may be a `_ZipInput`, `_CommonInput` or `_ZipAllInput`.
    These describe requirements that no annotation can express.
    """

    input: Annotation
    output: Annotation


@dataclass(frozen=True, slots=True)
class _ZipInput:
    """The input type of `zip`: a pair with one item for each flow, or one value for both flows."""

    left: Annotation
    right: Annotation


@dataclass(frozen=True, slots=True)
class _CommonInput:
    """The input type of several flows that all get the same value, which must fit each flow."""

    inputs: tuple[Annotation, ...]


@dataclass(frozen=True, slots=True)
class _ZipAllInput:
    """The input type of `zip_all`: a sequence with one value for each flow."""

    inputs: tuple[Annotation, ...]


def _types_of_agent(agent: Callable[[], object]) -> _StepTypes:
    """Return an agent's input and output types, given its class or a factory function."""
    agent_class = agent if isinstance(agent, type) else _hints(agent).get("return", Any)
    if not isinstance(agent_class, type) or AgentActor not in agent_class.__mro__:
        return _StepTypes(Any, Any)
    return _StepTypes(*types_of(agent_class, AgentActor))


def _types_of_function(function: Callable[..., object]) -> _StepTypes:
    """Return the types of a function's first argument and of its final result."""
    if isinstance(function, type):
        return _StepTypes(Any, function)
    hints = _hints(function)
    returned = hints.get("return", Any)
    try:
        parameters = list(signature(function).parameters)
    except TypeError, ValueError:
        return _StepTypes(Any, returned)
    argument = hints.get(parameters[0], Any) if parameters else Any
    # If the return annotation is `Generator[...]`, the output type is unknown. For a `@program`
    # function, the output is the generator's return value. For a plain generator function, it is
    # the generator itself.
    if origin_of(returned) is Generator:
        return _StepTypes(argument, Any)
    if inspect.iscoroutinefunction(function):
        # A flow awaits an `async def` only once. So the return annotation is the output type, even
        # if it is itself awaitable.
        return _StepTypes(argument, returned)
    return _StepTypes(argument, unaliased_or_any(type_hints.result_type_of(returned)))


def _hints(function: Callable[..., object]) -> dict[str, Annotation]:
    try:
        hints = get_type_hints(function)
    except Exception:  # evaluating a user's annotation may raise anything
        return {}
    return {name: unaliased_or_any(hint) for name, hint in hints.items()}


def _tuple_items(annotation: Annotation) -> tuple[Annotation, ...]:
    """Return the item types of a tuple annotation, or `()` for any other annotation."""
    items = get_args(annotation) if origin_of(annotation) is tuple else ()
    return tuple(map(unaliased_or_any, items))


def _first_item(annotation: Annotation) -> Annotation:
    items = _tuple_items(annotation)
    return items[0] if items else Any


def _fits(given: Annotation, wanted: Annotation) -> bool:
    """Return whether a *given* value can be passed where *wanted* is expected; True if unsure."""
    match wanted:
        case _CommonInput(inputs):
            return all(_fits(given, input_type) for input_type in inputs)
        case _ZipInput(left, right):
            match _tuple_items(given):
                case ():
                    return _fits(given, left) and _fits(given, right)
                case (first, second):
                    second = first if second is Ellipsis else second
                    return _fits(first, left) and _fits(second, right)
                case _:
                    return False
        case _ZipAllInput(inputs):
            items = _tuple_items(given)
            if not items or items[-1] is Ellipsis:
                return True
            return len(items) == len(inputs) and all(map(_fits, items, inputs, strict=False))
        case _:
            return type_hints.fits(given, wanted)


def _describe_type(annotation: Annotation) -> str:
    """Format a type for an error message."""
    match annotation:
        case _CommonInput(inputs):
            return " and ".join(dict.fromkeys(map(_describe_type, inputs)))
        case _ZipInput(left, right) if left == right:
            return _describe_type(left)
        case _ZipInput(left, right):
            return f"tuple[{_describe_type(left)}, {_describe_type(right)}]"
        case _ZipAllInput(inputs):
            return f"tuple[{', '.join(map(_describe_type, inputs))}]"
        case _:
            return type_hints.format_type(annotation)


@final
@dataclass(frozen=True, slots=True)
class Problem:
    """A place in a flow where the types do not fit.

    Attributes:
        place: The place in the flow, such as `flow[2].map`.
        what: A description of the problem.
    """

    place: str
    what: str

    @override
    def __str__(self) -> str:
        return f"{self.place}: {self.what}"


def check(flow: Flow[Any, Any]) -> tuple[Problem, ...]:
    """Find type errors in a flow without running it.

    Args:
        flow: The flow.

    Returns:
        The problems, in the order of the steps.
    """
    return FlowChecker({}).check(require_flow("check", "flow", flow))


class FlowChecker:
    """Checks the types of one flow.

    Args:
        written_places: For a flow read from JSON or YAML, maps `id(node)` to the node's location in
            the document.
    """

    def __init__(self, written_places: Mapping[int, str]) -> None:
        self._written_places = written_places
        self._types_by_id: dict[int, _StepTypes] = {}
        self._problems: list[Problem] = []

    def check(self, flow: AnyFlow) -> tuple[Problem, ...]:
        """Check each node of a flow once, innermost first. This does not use recursion."""
        for chain in chains_inner_first(flow, self._places_of):
            for node, place in chain:
                if id(node) not in self._types_by_id:
                    self._types_by_id[id(node)] = self._check_node(node, place)
        return tuple(sorted(self._problems, key=lambda problem: reading_order(problem.place)))

    def _places_of(self, chain: list[AnyFlow], place: str) -> list[str]:
        if id(chain[-1]) not in self._written_places:
            return numbered_places(chain, place)
        places: list[str] = []
        for node in reversed(chain):
            # If a step has no recorded location in the document, use the location of the step after
            # it. This happens when a name in JSON or YAML expands to several steps, because only
            # the last of them gets a location.
            place = self._written_places.get(id(node), place)
            places.append(place)
        places.reverse()
        return places

    def _types_of(self, flow: AnyFlow) -> _StepTypes:
        """Return the types of a flow that has been checked already."""
        return self._types_by_id[id(flow)]

    def _check_input(
        self,
        place: str,
        receiver: AnyFlow | Callable[..., object],
        given: Annotation,
        origin: str = "the step before returns",
    ) -> Annotation:
        """Record a problem if *receiver* does not accept *given*, and return its output type.

        Args:
            origin: A phrase for the problem's text that says where the value comes from.
        """
        types = self._types_of(receiver) if is_flow(receiver) else _types_of_function(receiver)
        if not _fits(given, types.input):
            what = f"takes {_describe_type(types.input)}, but {origin} {_describe_type(given)}"
            self._problems.append(Problem(place, what))
        return types.output

    def _check_node(self, node: AnyFlow, place: str) -> _StepTypes:
        """Check a node whose parts have been checked, and return its types."""
        match node:
            case nodes.AgentStep():
                return _types_of_agent(node.agent)
            case nodes.PureStep():
                return _types_of_function(node.function)
            case nodes.ZipStep():
                left = self._types_of(node.source)
                right = self._types_of(node.right)
                pair = GenericAlias(tuple, (left.output, right.output))
                return _StepTypes(_ZipInput(left.input, right.input), pair)
            case _ if isinstance(node, nodes.ConcurrentStep):
                return self._types_of_concurrent(node)
            case nodes.LoopStep() | nodes.LoopWithStateStep():
                return self._check_loop(node, place)
            case nodes.FallbackToStep():
                source = self._types_of(node.source)
                fallback = self._types_of(node.fallback)
                common_input = _CommonInput((source.input, fallback.input))
                return _StepTypes(common_input, union((source.output, fallback.output)))
            case nodes.MethodStep():
                source = self._types_of(node.source)
                return _StepTypes(source.input, self._check_method(node, place, source.output))
            case _:
                return _StepTypes(Any, Any)

    def _types_of_concurrent(self, node: nodes.ConcurrentStep) -> _StepTypes:
        inputs = tuple(self._types_of(flow).input for flow in node.flows)
        outputs = tuple(self._types_of(flow).output for flow in node.flows)
        match node:
            case nodes.ZipAllStep():
                return _StepTypes(_ZipAllInput(inputs), list)
            case nodes.BroadcastStep():
                return _StepTypes(_CommonInput(inputs), GenericAlias(tuple, outputs))
            case nodes.AtLeastStep():
                return _StepTypes(_CommonInput(inputs), QuorumResult)
            case nodes.RaceStep() | nodes.FirstSuccessStep():
                return _StepTypes(_CommonInput(inputs), union(outputs))

    def _check_method(
        self, node: nodes.MethodStep, node_place: str, given: Annotation
    ) -> Annotation:
        """Check a step such as `.map`, whose input has type *given*; return its output type."""
        place = f"{node_place}.{STEP_NAMES.get(type(node))}"
        match node:
            case nodes.MapStep():
                return self._check_input(place, node.function, given)
            case nodes.FlatMapStep() if is_flow(node.next):
                return self._check_input(node_place, node.next, given)
            case nodes.FlatMapStep():
                self._check_input(place, node.next, given)
                return Any
            case nodes.BranchStep():
                return self._check_branch(node, place, given)
            case nodes.BranchOnStep():
                self._check_input(f"{place}.predicate", node.predicate, given)
                then = self._check_input(f"{place}.then", node.then, given)
                otherwise = self._check_input(f"{place}.otherwise", node.otherwise, given)
                return union((then, otherwise))
            case nodes.RecoverStep() | nodes.RecoverWithStep():
                recovered = self._check_input(place, node.handler, Exception, "a failure is")
                return union((given, recovered))
            case nodes.DivertToStep() | nodes.NotifyStep() | nodes.TapStep():
                self._check_input(place, node.side, given)
            case nodes.GuardStep():
                answer = self._check_input(place, node.check, given)
                if not _fits(answer, bool):
                    what = f"must return true or false, but returns {_describe_type(answer)}"
                    self._problems.append(Problem(place, what))
            case nodes.FilterStep(predicate=function) | nodes.AndThenStep(callback=function):
                self._check_input(place, function, given)
            case _:
                pass  # timeout, retry and concurrency take any value
        return given

    def _check_branch(self, node: nodes.BranchStep, place: str, given: Annotation) -> Annotation:
        possible_types = (given, *get_args(given))  # includes the members if `given` is a union
        outputs: list[Annotation] = []
        for case, flow in node.mapping:
            case_place = f"{place}.{case.__name__}"
            outputs.append(self._check_input(case_place, flow, case, "this branch is for"))
            if not any(
                _fits(case, possible) or _fits(possible, case) for possible in possible_types
            ):
                what = f"never runs: the step before returns {_describe_type(given)}"
                self._problems.append(Problem(case_place, what))
        return union(tuple(outputs))

    def _check_loop(self, node: nodes.LoopStep | nodes.LoopWithStateStep, place: str) -> _StepTypes:
        body = self._types_of(node.body)
        if isinstance(node, nodes.LoopWithStateStep):
            # The loop's body takes and returns `(value, state)` pairs. We check only the type of
            # `value`.
            body = _StepTypes(_first_item(body.input), _first_item(body.output))
        outcomes: tuple[Annotation, ...] = (body.output,)
        if origin_of(body.output) not in {None, Continue, Done} and get_args(body.output):
            outcomes = get_args(body.output)  # the members of a union
        if not all(_fits(outcome, union((Continue, Done))) for outcome in outcomes):
            what = f"must return Continue or Done, but returns {_describe_type(body.output)}"
            self._problems.append(Problem(f"{place}.{STEP_NAMES[type(node)]}.body", what))
        done_types = [outcome for outcome in outcomes if origin_of(outcome) is Done]
        if len(done_types) != 1:
            return _StepTypes(body.input, Any)
        return _StepTypes(body.input, unaliased_or_any(get_args(done_types[0])[0]))
