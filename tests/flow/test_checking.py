"""Types that cannot fit are found before a flow runs, and nothing else is."""

from collections.abc import Awaitable, Callable, Coroutine, Iterable
from types import GenericAlias, new_class
from typing import Annotated, Any, Literal, NewType, Protocol, TypedDict, TypeVar

import pytest
from flow.flows import flows
from hypothesis import given

from effactor import Program
from effactor import pure as answering
from effactor.agents import AgentActor
from effactor.flow import (
    Continue,
    Done,
    Flow,
    Problem,
    agent,
    at_least,
    broadcast,
    check,
    loop,
    loop_with_state,
    pure,
    zip_all,
)


class Search(AgentActor[str, list[str]]):
    """Finds."""


class Writer(AgentActor[str, str]):
    """Writes."""


class Quick(Search):
    """Finds, too: its types are those of its base."""


def size(text: str) -> int:
    return len(text)


def merge(results: tuple[list[str], str]) -> str:
    return results[1]


def triple(text: str) -> tuple[str, str, str]:
    return text, text, text


def either(n: int) -> int | str:
    return n


def program(text: str) -> Program[int]:
    return answering(1)


def step(n: int) -> Continue[int] | Done[str]:
    return Continue(n)


def counting(given: tuple[int, int]) -> tuple[Continue[int] | Done[int], int]:
    return Done(1), 1


def anything(value: Any) -> Any:
    return value


def yes(text: str) -> bool:
    return True


def excuse(error: Exception) -> str:
    return str(error)


# Type checkers would find what is wrong below, too.
any_agent: Any = agent
any_pure: Any = pure
any_loop: Any = loop
any_variable: Any = TypeVar


@pytest.mark.parametrize(
    "flow",
    [
        agent(Search).zip(agent(Writer)).map(merge).flat_map(agent(Writer)).map(size),
        pure(anything).flat_map(agent(Search)).map(anything).map(size),
        agent(Writer).branch({str: pure(size)}),
        any_pure(either).branch({int: pure(either), str: pure(size)}),
        loop(pure(step)).map(size),
        loop_with_state(pure(counting)).map(either),
        agent(Writer).recover(excuse).guard(pure(yes)).filter(yes).map(size),
        agent(Writer).tap(agent(Search)).fallback_to(agent(Writer)).timeout(3).map(program),
        broadcast(agent(Search), agent(Writer)).map(merge),
        pure(merge).flat_map(at_least(1, any_agent(Writer), agent(Search))),
    ],
)
def test_what_fits_is_no_problem(flow: Flow[Any, Any]) -> None:
    assert check(flow) == ()


@pytest.mark.parametrize(
    ("flow", "problem"),
    [
        (
            any_agent(Search).flat_map(any_agent(Writer)),
            "flow[1]: takes str, but the step before returns list[str]",
        ),
        (
            any_agent(Quick).map(size),
            "flow[1].map: takes str, but the step before returns list[str]",
        ),
        (
            any_pure(size).flat_map(any_agent(Search).zip(any_agent(Writer))),
            "flow[1]: takes str, but the step before returns int",
        ),
        (
            any_pure(triple).flat_map(pure(anything).zip(pure(anything))),
            "flow[1]: takes Any, but the step before returns tuple[str, str, str]",
        ),
        (
            any_pure(either).map(size),
            "flow[1].map: takes str, but the step before returns int | str",
        ),
        (
            any_agent(Writer).branch({int: any_pure(either)}),
            "flow[1].branch.int: never runs: the step before returns str",
        ),
        (
            any_agent(Writer).branch({str: any_pure(either)}),
            "flow[1].branch.str: takes int, but this branch is for str",
        ),
        (
            any_loop(any_pure(size)),
            "flow.loop.body: must return Continue or Done, but returns int",
        ),
        (
            any_agent(Writer).recover(size),
            "flow[1].recover: takes str, but a failure is Exception",
        ),
        (
            any_agent(Writer).guard(any_agent(Writer)),
            "flow[1].guard: must return true or false, but returns str",
        ),
        (
            any_pure(triple).flat_map(zip_all(any_agent(Writer), any_agent(Writer))),
            "flow[1]: takes tuple[str, str], but the step before returns tuple[str, str, str]",
        ),
    ],
)
def test_what_cannot_fit_is_a_problem_with_its_place(flow: Flow[Any, Any], problem: str) -> None:
    place, _, what = problem.partition(": ")
    assert check(flow) == (Problem(place, what),)
    assert list(map(str, check(flow))) == [problem]


class Page(TypedDict):
    text: str


class Closable(Protocol):
    """A protocol that `issubclass` refuses, because it is not `runtime_checkable`."""

    def close(self) -> None: ...


class RefusingMetaclass(type):
    """Its classes raise an error in `issubclass`."""

    def __subclasscheck__(cls, subclass: type) -> bool:
        raise TypeError


class Secret(metaclass=RefusingMetaclass):
    """A class for which `issubclass` raises."""


Id = NewType("Id", int)
Word = Literal["a", "b"]


def agent_of(takes: Any, answers: Any) -> Flow[Any, Any]:
    """Make a flow of an agent with these types."""
    return agent(new_class("Typed", (AgentActor[takes, answers],)))


@pytest.mark.parametrize(
    ("answers", "takes"),
    [
        (Page, Page),
        (Page, dict[str, Any]),
        (dict[str, str], Page),
        (list[Page], Iterable[Page]),
        (Search, Closable),
        (str, Secret),
        (Id, int),
        (int, Id),
        (Annotated[int, "metres"], int),
        (int, Annotated[int | None, "metres"]),
        (str, Word),
        (Literal["a"], str),
        (Callable[[int], str], Callable[[bool], str]),
        (list[int], GenericAlias(list, (any_variable("T"),))),
    ],
)
def test_types_of_every_form_are_compared(answers: Any, takes: Any) -> None:
    assert check(agent_of(str, answers).flat_map(agent_of(takes, str))) == ()


@pytest.mark.parametrize(
    ("answers", "takes"),
    [(str, Page), (Page, str), (Id, str), (str, Annotated[int, "metres"]), (Literal[1], str)],
)
def test_types_of_every_form_may_not_fit(answers: Any, takes: Any) -> None:
    assert len(check(agent_of(str, answers).flat_map(agent_of(takes, str)))) == 1


def awaitable(text: str) -> Awaitable[int]:
    raise NotImplementedError


def coroutine(text: str) -> Coroutine[Any, Any, int]:
    raise NotImplementedError


def perhaps(text: str) -> int | Awaitable[int]:
    raise NotImplementedError


async def awaited(text: str) -> int:
    return 1


@pytest.mark.parametrize("function", [awaitable, coroutine, perhaps, awaited, program])
def test_what_is_awaited_is_what_the_next_step_takes(function: Any) -> None:
    flow: Flow[Any, Any] = pure(function)
    assert check(flow.map(either)) == ()
    (problem,) = check(flow.map(size))
    assert problem.what == "takes str, but the step before returns int"


def test_problems_inside_have_their_whole_place() -> None:
    inner = any_pure(excuse).flat_map(any_agent(Search)).flat_map(any_agent(Writer))
    problems = check(any_agent(Writer).tap(any_pure(anything).recover_with(inner)))
    assert [problem.place for problem in problems] == ["flow[1].tap[1].recover_with[2]"]


@given(flows())
def test_flows_that_take_anything_have_no_problems(flow: Flow[Any, Any]) -> None:
    # Their agents and functions take any value, so only loops and branches can have problems.
    allowed = ("must return Continue or Done", "never runs")
    assert all(problem.what.startswith(allowed) for problem in check(flow))


@pytest.mark.search
def test_a_flow_of_any_length_is_checked() -> None:
    flow: Flow[Any, Any] = pure(anything)
    for _ in range(4_000):
        flow = pure(anything).flat_map(flow.map(anything))
    assert check(flow.flat_map(any_agent(Search)).map(size)) != ()
