"""Check before a run that the output type of each step fits the next step.

The types are those of `AgentActor[input, output]` and of the functions' annotations. An unknown
type fits everywhere.
"""

from __future__ import annotations

import inspect
from collections.abc import Generator
from dataclasses import dataclass
from types import GenericAlias
from typing import TYPE_CHECKING, Any, TypeAlias, final, get_args, get_origin, get_type_hints

from typing_extensions import override

import effactor._type_hints as type_hints
import effactor.flow._nodes as nodes
from effactor._type_hints import union
from effactor.agents._agent import AgentActor, types_of
from effactor.flow._flow import Flow, a_flow, is_flow
from effactor.flow._nodes import Continue, Done
from effactor.flow._step_table import STEP_NAMES, as_read, inner_first, numbered
from effactor.flow.quorum import QuorumResult

if TYPE_CHECKING:
    from collections.abc import Mapping


@dataclass(frozen=True, slots=True)
class Halves:
    """What `zip` takes: a pair with a half for each, or one value for both."""

    left: Any
    right: Any


@dataclass(frozen=True, slots=True)
class Shared:
    """What several flows take that get the same value."""

    takers: tuple[Any, ...]


@dataclass(frozen=True, slots=True)
class Each:
    """What `zip_all` takes: a value for each flow."""

    takers: tuple[Any, ...]


def of_agent(agent: Any) -> tuple[Any, Any]:
    """Return the types of an agent's input and output; `Any` for what is not known."""
    made: Any = agent if isinstance(agent, type) else _hints(agent).get("return", Any)
    if not isinstance(made, type) or AgentActor not in made.__mro__:
        return Any, Any
    return types_of(made, AgentActor)


def of_function(function: Any) -> tuple[Any, Any]:
    """Return the types of a function's first argument and of its result; `Any` if unknown."""
    if isinstance(function, type):
        return Any, function
    hints = _hints(function)
    try:
        parameters = list(inspect.signature(function).parameters.values())
    except (TypeError, ValueError):
        return Any, hints.get("return", Any)
    takes = hints.get(parameters[0].name, Any) if parameters else Any
    answers = hints.get("return", Any)
    if get_origin(answers) is Generator:
        return takes, Any  # perhaps a do-block, perhaps a generator
    # What an `async def` returns has been awaited, and is not once more.
    awaited = inspect.iscoroutinefunction(function)
    return takes, answers if awaited else type_hints.answer_of(answers)


def _hints(function: Any) -> dict[str, Any]:
    try:
        return get_type_hints(function)
    except Exception:  # whatever an annotation does that cannot be evaluated here
        return {}


def parts_of(kind: Any) -> tuple[Any, ...]:
    """Return the types of the parts of a tuple; none for any other type."""
    return get_args(kind) if get_origin(kind) is tuple else ()


def fits(given: Any, wanted: Any) -> bool:
    """Return whether a value of one type may stand for another; False only if certainly not."""
    match wanted:
        case Shared(takers):
            return all(fits(given, taker) for taker in takers)
        case Halves(left, right):
            parts = parts_of(given)
            if len(parts) == 2 and parts[1] is not Ellipsis:  # noqa: PLR2004 - a pair
                return fits(parts[0], left) and fits(parts[1], right)
            return fits(given, left) and fits(given, right)
        case Each(takers):
            parts = parts_of(given)
            if not parts or parts[-1] is Ellipsis:
                return True
            return len(parts) == len(takers) and all(map(fits, parts, takers))
        case _:
            return type_hints.fits(given, wanted)


def named(kind: Any) -> str:
    """Write a type as people do."""
    match kind:
        case Shared(takers):
            return " and ".join(dict.fromkeys(map(named, takers)))
        case Halves(left, right):
            return named(left) if left == right else f"tuple[{named(left)}, {named(right)}]"
        case Each(takers):
            return f"tuple[{', '.join(map(named, takers))}]"
        case _:
            return type_hints.named(kind)


Types: TypeAlias = "tuple[Any, Any]"
"""The input and output types of a flow."""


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
    return Checking({}).whole(a_flow("check", "flow", flow))


class Checking:
    """One check. For a flow that was read from a text, *written* has the places of its nodes."""

    def __init__(self, written: Mapping[int, str]) -> None:
        self._written = written
        self._types: dict[int, Types] = {}
        self._problems: list[Problem] = []

    def whole(self, flow: Flow[Any, Any]) -> tuple[Problem, ...]:
        """Check a flow: inner flows first, without recursion, and each node once."""
        for chain in inner_first(flow, self._places_of):
            for node, place in chain:
                if id(node) not in self._types:
                    self._types[id(node)] = self._of(node, place)
        return tuple(sorted(self._problems, key=lambda problem: as_read(problem.place)))

    def _places_of(self, chain: list[Any], place: str) -> list[str]:
        if id(chain[-1]) not in self._written:
            return numbered(chain, place)
        places: list[str] = []
        at = ""
        for node in reversed(chain):
            # One that a name stands for has several nodes in one place.
            at = self._written.get(id(node), at)
            places.append(at)
        return places[::-1]

    def _at(self, flow: Any) -> Types:
        return self._types[id(flow)]

    def _fed(self, place: str, taker: Any, given: Any, but: str = "the step before returns") -> Any:
        """Check that a flow or a function takes a type, and return the type of its output."""
        takes, answers = self._at(taker) if is_flow(taker) else of_function(taker)
        if not fits(given, takes):
            self._problems.append(Problem(place, f"takes {named(takes)}, but {but} {named(given)}"))
        return answers

    def _of(self, node: Any, place: str) -> Types:
        """Return the input and output types of a node, from those of its parts."""
        match node:
            case nodes.Agent():
                return of_agent(node.agent)
            case nodes.Pure():
                return of_function(node.function)
            case nodes.Zip():
                (one, first), (other, second) = self._at(node.source), self._at(node.right)
                return Halves(one, other), GenericAlias(tuple, (first, second))
            case _ if hasattr(node, "flows"):
                takers, answers = zip(*map(self._at, node.flows), strict=True)
                if isinstance(node, nodes.ZipAll):
                    return Each(takers), list
                kinds = {nodes.Broadcast: GenericAlias(tuple, answers), nodes.AtLeast: QuorumResult}
                return Shared(takers), kinds.get(node.__class__) or union(answers)
            case nodes.Loop() | nodes.LoopWithState():
                return self._loop(node, place)
            case nodes.FallbackTo():
                (takes, given), (accepts, answer) = self._at(node.source), self._at(node.fallback)
                return Shared((takes, accepts)), union((given, answer))
            case _:
                takes, given = self._at(node.source)
                return takes, self._step(node, place, given)

    def _step(self, node: Any, place: str, given: Any) -> Any:
        """Check a step that gets the output of the flow before it, and return its output type."""
        at = f"{place}.{STEP_NAMES.get(node.__class__)}"
        match node:
            case nodes.Map():
                return self._fed(at, node.function, given)
            case nodes.FlatMap() if is_flow(node.next):
                return self._fed(place, node.next, given)
            case nodes.FlatMap():
                self._fed(at, node.next, given)
                return Any
            case nodes.Branch():
                return self._branch(node, at, given)
            case nodes.BranchOn():
                self._fed(f"{at}.predicate", node.predicate, given)
                then = self._fed(f"{at}.then", node.then, given)
                return union((then, self._fed(f"{at}.otherwise", node.otherwise, given)))
            case nodes.Recover() | nodes.RecoverWith():
                return union((given, self._fed(at, node.handler, Exception, "a failure is")))
            case nodes.DivertTo() | nodes.Notify() | nodes.Tap():
                self._fed(at, node.side, given)
            case nodes.Guard():
                answer = self._fed(at, node.check, given)
                if not fits(answer, bool):
                    what = f"must return true or false, but returns {named(answer)}"
                    self._problems.append(Problem(at, what))
            case nodes.Filter(predicate=function) | nodes.AndThen(callback=function):
                self._fed(at, function, given)
            case _:
                pass  # timeout, retry and concurrency take any value
        return given

    def _branch(self, node: Any, place: str, given: Any) -> Any:
        answers: list[Any] = []
        for case, following in node.mapping:
            at = f"{place}.{case.__name__}"
            answers.append(self._fed(at, following, case, "this branch is for"))
            members = (given, *get_args(given))  # of a union
            if not any(fits(case, member) or fits(member, case) for member in members):
                what = f"never runs: the step before returns {named(given)}"
                self._problems.append(Problem(at, what))
        return union(tuple(answers))

    def _loop(self, node: Any, place: str) -> Types:
        kind: Any = node.__class__
        takes, answers = self._at(node.body)
        if kind is nodes.LoopWithState:  # both are pairs, with the state last
            takes, answers = ((*parts_of(each), Any)[0] for each in (takes, answers))
        origin: Any = get_origin(answers)
        members = () if origin in {None, Continue, Done} else get_args(answers)
        steps = members or (answers,)
        if not all(fits(step, union((Continue, Done))) for step in steps):
            what = f"must return Continue or Done, but returns {named(answers)}"
            self._problems.append(Problem(f"{place}.{STEP_NAMES[kind]}.body", what))
        done = [step for step in steps if get_origin(step) is Done]
        return takes, get_args(done[0])[0] if len(done) == 1 else Any
