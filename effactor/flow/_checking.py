"""Check before a run that the output type of each step fits the next step.

The types are those of `AgentActor[input, output]` and of the functions' annotations. An unknown
type fits everywhere.
"""

from __future__ import annotations

import inspect
import typing
from collections.abc import Generator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeAlias, final

from typing_extensions import override

import effactor._type_hints as type_hints
import effactor.flow._nodes as nodes
from effactor._type_hints import union
from effactor.agents._agent import AgentActor
from effactor.agents._card import types_of
from effactor.flow._arguments import a_flow
from effactor.flow._chains import as_read, before, chain_of, inside, place_of
from effactor.flow._concurrency import QuorumResult
from effactor.flow._flow import Flow
from effactor.flow._nodes import Continue, Done
from effactor.flow._step_table import STEP_NAMES

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping


@final
@dataclass(frozen=True, slots=True)
class Halves:
    """What `zip` takes: a pair with a half for each, or one value for both."""

    left: Any
    right: Any


@final
@dataclass(frozen=True, slots=True)
class Shared:
    """What several flows take that get the same value."""

    takers: tuple[Any, ...]


@final
@dataclass(frozen=True, slots=True)
class Each:
    """What `zip_all` takes: a value for each flow."""

    takers: tuple[Any, ...]


def of_agent(agent: Any) -> tuple[Any, Any]:
    """Return the types of an agent's input and output.

    Returns:
        Both types; `Any` for what is not known.
    """
    made: Any = agent if isinstance(agent, type) else _hints(agent).get("return", Any)
    if not isinstance(made, type) or AgentActor not in made.__mro__:
        return Any, Any
    return types_of(made, AgentActor)


def of_function(function: Any) -> tuple[Any, Any]:
    """Return the types of a function's first argument and of its result.

    Returns:
        Both types; `Any` for what is not known.
    """
    if isinstance(function, type):
        return Any, function
    hints = _hints(function)
    try:
        parameters = list(inspect.signature(function).parameters.values())
    except (TypeError, ValueError):
        return Any, hints.get("return", Any)
    takes = hints.get(parameters[0].name, Any) if parameters else Any
    answers = hints.get("return", Any)
    if origin_of(answers) is Generator:
        return takes, Any  # perhaps a do-block, perhaps a generator
    # What an `async def` returns has been awaited, and is not once more.
    awaited = inspect.iscoroutinefunction(function)
    return takes, answers if awaited else type_hints.answer_of(answers)


def _hints(function: Any) -> dict[str, Any]:
    try:
        return typing.get_type_hints(function)
    except Exception:  # whatever an annotation does that cannot be evaluated here
        return {}


def a_tuple(*kinds: Any) -> Any:
    """Return the type of a tuple of values of these types."""
    make: Any = tuple
    return make[kinds]


def origin_of(kind: Any) -> Any:
    """Return a generic type without its arguments; None for any other."""
    return typing.get_origin(kind)


def first_of(kind: Any) -> Any:
    """Return the type of the first part of a tuple; `Any` for what is none."""
    return typing.get_args(kind)[0] if origin_of(kind) is tuple else Any


def fits(given: Any, wanted: Any) -> bool:
    """Return whether a value of one type may stand where another is wanted.

    Returns:
        False only where it certainly may not.
    """
    match wanted:
        case Shared(takers):
            return all(fits(given, taker) for taker in takers)
        case Halves(left, right):
            parts = typing.get_args(given) if typing.get_origin(given) is tuple else ()
            if len(parts) == 2 and parts[1] is not Ellipsis:  # noqa: PLR2004 - a pair
                return fits(parts[0], left) and fits(parts[1], right)
            return fits(given, left) and fits(given, right)
        case Each(takers):
            parts = typing.get_args(given) if typing.get_origin(given) is tuple else ()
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
    return check_written(a_flow("check", "flow", flow), {})


def check_written(flow: Flow[Any, Any], places: Mapping[int, str]) -> tuple[Problem, ...]:
    """Find type errors in a flow that was read from a text."""
    return _Checking(places).whole(flow)


class _Checking:
    def __init__(self, written: Mapping[int, str]) -> None:
        self._written = written
        self._types: dict[int, Types] = {}
        self._problems: list[Problem] = []

    def whole(self, flow: Flow[Any, Any]) -> tuple[Problem, ...]:
        work: list[tuple[Any, str, bool]] = [(flow, "flow", False)]
        while work:
            each, place, ready = work.pop()
            if id(each) in self._types:
                continue
            chain = chain_of(each)
            places = self._places_of(chain, place)
            if ready:
                for node, at in zip(chain, places, strict=True):
                    if id(node) not in self._types:
                        self._types[id(node)] = self._of(node, at)
                continue
            work.append((each, place, True))
            for node, at in reversed(list(zip(chain, places, strict=True))):
                work += [(part, f"{at}{where}", False) for where, part in reversed(inside(node))]
        return tuple(sorted(self._problems, key=lambda problem: as_read(problem.place)))

    def _places_of(self, chain: list[Any], place: str) -> list[str]:
        if id(chain[-1]) not in self._written:
            return [place_of(place, chain, n) for n in range(len(chain))]
        places: list[str] = []
        at = ""
        for node in reversed(chain):
            # One that a name stands for has several nodes in one place.
            at = self._written.get(id(node), at)
            places.append(at)
        return places[::-1]

    def _at(self, flow: Any) -> Types:
        return self._types[id(flow)]

    def _fits(
        self, place: str, given: Any, wanted: Any, but: str = "the step before returns"
    ) -> None:
        if not fits(given, wanted):
            what = f"takes {named(wanted)}, but {but} {named(given)}"
            self._problems.append(Problem(place, what))

    def _applied(self, place: str, function: Callable[..., Any], given: Any) -> Any:
        takes, answers = of_function(function)
        self._fits(place, given, takes)
        return answers

    def _of(self, node: Any, place: str) -> Types:
        """Return the input and output types of a node, from those of its parts."""
        match node:
            case nodes.Agent():
                return of_agent(node.agent)
            case nodes.Pure():
                return of_function(node.function)
            case nodes.Zip():
                (one, first), (other, second) = self._at(node.left), self._at(node.right)
                return Halves(one, other), a_tuple(first, second)
            case nodes.ZipAll():
                every = [self._at(flow) for flow in node.flows]
                return Each(tuple(takes for takes, _ in every)), list
            case nodes.Broadcast() | nodes.Race() | nodes.FirstSuccess() | nodes.AtLeast():
                return self._parallel(node)
            case nodes.Loop() | nodes.LoopWithState():
                return self._loop(node, place)
            case _:
                takes, given = self._at(before(node))
                return self._step(node, place, takes, given)

    def _parallel(self, node: Any) -> Types:
        every = [self._at(flow) for flow in node.flows]
        takes = Shared(tuple(takes for takes, _ in every))
        answers = tuple(answers for _, answers in every)
        if isinstance(node, nodes.Broadcast):
            return takes, a_tuple(*answers)
        if isinstance(node, nodes.AtLeast):
            return takes, QuorumResult
        return takes, union(answers)

    def _step(self, node: Any, place: str, takes: Any, given: Any) -> Types:
        match node:
            case nodes.Map():
                return takes, self._applied(f"{place}.map", node.function, given)
            case nodes.FlatMap(next=following):
                if not isinstance(following, Flow):
                    self._applied(f"{place}.flat_map", following, given)
                    return takes, Any
                wanted, answers = self._at(following)
                self._fits(place, given, wanted)
                return takes, answers
            case nodes.Branch():
                return takes, self._branch(node, place, given)
            case nodes.BranchOn():
                predicate: Any = _any(node).predicate
                self._applied(f"{place}.branch_on.predicate", predicate, given)
                both: list[Any] = []
                for name in ("then", "otherwise"):
                    wanted, answer = self._at(getattr(_any(node), name))
                    self._fits(f"{place}.branch_on.{name}", given, wanted)
                    both.append(answer)
                return takes, union(tuple(both))
            case nodes.Recover():
                accepts, answer = of_function(node.handler)
                self._fits(f"{place}.recover", Exception, accepts, "a failure is")
                return takes, union((given, answer))
            case nodes.RecoverWith():
                accepts, answer = self._at(node.handler)
                self._fits(f"{place}.recover_with", Exception, accepts, "a failure is")
                return takes, union((given, answer))
            case nodes.FallbackTo():
                accepts, answer = self._at(node.fallback)
                return Shared((takes, accepts)), union((given, answer))
            case nodes.DivertTo() | nodes.Notify() | nodes.Tap():
                name = STEP_NAMES[_any(node).__class__]
                self._fits(f"{place}.{name}", given, self._at(node.side)[0])
                return takes, given
            case nodes.Guard():
                accepts, answer = self._at(node.check)
                self._fits(f"{place}.guard", given, accepts)
                if not fits(answer, bool):
                    what = f"must return true or false, but returns {named(answer)}"
                    self._problems.append(Problem(f"{place}.guard", what))
                return takes, given
            case nodes.Filter():
                self._applied(f"{place}.filter", node.predicate, given)
                return takes, given
            case nodes.AndThen():
                self._applied(f"{place}.and_then", node.callback, given)
                return takes, given
            case _:  # timeout, retry, concurrency: they change no types
                return takes, given

    def _branch(self, node: Any, place: str, given: Any) -> Any:
        answers: list[Any] = []
        for case, following in node.mapping:
            accepts, answer = self._at(following)
            at = f"{place}.branch.{case.__name__}"
            self._fits(at, case, accepts, "this branch is for")
            if not fits(case, given) and not fits(given, case) and not _may_be(given, case):
                what = f"never runs: the step before returns {named(given)}"
                self._problems.append(Problem(at, what))
            answers.append(answer)
        return union(tuple(answers))

    def _loop(self, node: Any, place: str) -> Types:
        takes, answers = self._at(node.body)
        with_state = isinstance(node, nodes.LoopWithState)
        if with_state:
            takes, answers = first_of(takes), first_of(answers)
        members = typing.get_args(answers) if typing.get_origin(answers) is not None else ()
        is_step = origin_of(answers) in {Continue, Done}
        steps = (answers,) if is_step or not members else members
        if not all(fits(step, union((Continue, Done))) for step in steps):
            name = "loop_with_state" if with_state else "loop"
            what = f"must return Continue or Done, but returns {named(answers)}"
            self._problems.append(Problem(f"{place}.{name}.body", what))
        done = [step for step in steps if origin_of(step) is Done]
        return takes, typing.get_args(done[0])[0] if len(done) == 1 else Any


def _any(node: Any) -> Any:
    """Forget what a pattern has said of the type."""
    return node


def _may_be(given: Any, case: type[Any]) -> bool:
    """Return whether a value of a union may be of one type."""
    members = typing.get_args(given)
    return any(fits(case, member) or fits(member, case) for member in members)
