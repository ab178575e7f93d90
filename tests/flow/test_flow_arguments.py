"""What makes no flow is refused where it is written, with what to write instead."""

# What a wrong call returns has no type, and neither has the lambda that makes it.
# pyright: reportUnknownLambdaType=false, reportUnknownMemberType=false

import pickle
from typing import Any, Protocol

import pytest
from flow.flows import F, f, same

from effactor import Actor
from effactor.agents import AgentActor
from effactor.flow import (
    BadFlow,
    FilterFailed,
    Flow,
    GuardFailed,
    LoopExhausted,
    NoBranch,
    agent,
    at_least,
    broadcast,
    check,
    first_success,
    from_dict,
    from_json,
    from_yaml,
    loop,
    loop_with_state,
    pure,
    race,
    to_dict,
    zip_all,
)

one: Any = pure(f)
other: Any = agent(F)
wrong: Any = f
generator: Any = (line for line in "")


class NoAgent(Actor[Any]):
    """An actor that is no agent."""


class Named(Protocol):
    """A type that `isinstance` does not take."""

    name: str


class Keyed(AgentActor[Any, Any]):
    """An agent that is not made without a key."""

    def __init__(self, key: str) -> None:
        """Keep the key."""
        self.key = key


def keyed(key: str = "a") -> Keyed:
    """Make one all the same."""
    return Keyed(key)


REFUSED: dict[str, tuple[Any, type[Exception], str]] = {
    "agent without a class": (
        lambda: agent(wrong(1)),
        TypeError,
        r"agent: agent must be an actor class or",
    ),
    "agent of an instance": (
        lambda: agent(_any(F())),
        TypeError,
        r"got the instance .*; write F, or",
    ),
    "agent of an actor": (
        lambda: agent(_any(NoAgent)),
        TypeError,
        "NoAgent is not an agent: derive it",
    ),
    "agent with a timeout": (
        lambda: agent(F, timeout=-1),
        ValueError,
        r"agent: timeout must .* -1",
    ),
    "agent of a function": (
        lambda: agent(_any(f)),
        TypeError,
        r"agent: f needs the argument 'value', .* write lambda: f\(\.\.\.\) .* or else map\(f\)",
    ),
    "agent with an argument": (
        lambda: agent(_any(Keyed)),
        TypeError,
        r"agent: Keyed needs the argument 'key', .*; write lambda: Keyed\(\.\.\.\)$",
    ),
    "pure of a value": (
        lambda: pure(_any(1)),
        TypeError,
        "pure: function must be a function.* got 1",
    ),
    "map of a flow": (
        lambda: one.map(other),
        TypeError,
        r"got AgentStep\(.*; flat_map takes a flow",
    ),
    "map of an agent": (lambda: one.map(F), TypeError, r"; write flat_map\(agent\(F\)\)"),
    "filter by an agent": (lambda: one.filter(F), TypeError, r"; write guard\(agent\(F\)\)"),
    "and_then an agent": (lambda: one.and_then(F), TypeError, r"; write tap\(agent\(F\)\)"),
    "recover with an agent": (lambda: one.recover(F), TypeError, r"write recover_with\(agent\(F"),
    "pure of an agent": (lambda: pure(_any(F)), TypeError, r"; write agent\(F\)$"),
    "flat_map of a value": (
        lambda: one.flat_map(1),
        TypeError,
        "flat_map: next must be a Flow, got 1",
    ),
    "flat_map of an agent": (
        lambda: one.flat_map(F),
        TypeError,
        r"next must be .*; write agent\(F\)",
    ),
    "zip of a function": (
        lambda: one.zip(f),
        TypeError,
        r"zip: other must be .*; write pure\(function",
    ),
    "zip_all of one": (
        lambda: zip_all(one),
        ValueError,
        "zip_all: expected at least 2 flows, got 1",
    ),
    "broadcast of none": (
        broadcast,
        ValueError,
        "broadcast: expected at least 2 flows, got 0",
    ),
    "race of a list": (
        lambda: race(_any([one, other])),
        TypeError,
        r"race: expected .* write \*flows",
    ),
    "first_success of others": (
        lambda: first_success(one, wrong),
        TypeError,
        r"first_success: flows\[1\]",
    ),
    "at_least none": (
        lambda: at_least(0, one),
        ValueError,
        "min_success must be a whole number from 1 to 1, got 0",
    ),
    "at_least too many": (
        lambda: at_least(3, one, one),
        ValueError,
        "must be a whole number from 1 to 2, got 3",
    ),
    "at_least of nothing": (
        lambda: at_least(1),
        ValueError,
        "at_least: expected at least 1 flow, got 0",
    ),
    "at_least a text": (lambda: at_least(_any("1"), one), TypeError, "must be a whole number"),
    "branch of a list": (
        lambda: one.branch([other]),
        TypeError,
        "branch: mapping must be a dict of",
    ),
    "branch of nothing": (
        lambda: one.branch({}),
        ValueError,
        "branch: mapping must not be empty",
    ),
    "branch of a name": (lambda: one.branch({"int": other}), TypeError, "must be types, got 'int'"),
    "branch of a protocol": (
        lambda: one.branch({Named: other}),
        TypeError,
        "types for isinstance, got .*Named'>: .* @runtime_checkable",
    ),
    "branch to an agent": (
        lambda: one.branch({int: F}),
        TypeError,
        r"mapping\[int\] must be a Flow",
    ),
    "branch_on of a flow": (
        lambda: one.branch_on(other, one, one),
        TypeError,
        "branch_on: predicate",
    ),
    "branch_on to an agent": (
        lambda: one.branch_on(f, F, one),
        TypeError,
        "branch_on: then must be a",
    ),
    "branch_on without else": (
        lambda: one.branch_on(f, one, None),
        TypeError,
        "branch_on: otherwise",
    ),
    "recover with a flow": (
        lambda: one.recover(other),
        TypeError,
        "recover: handler must be a function",
    ),
    "recover_with a class": (
        lambda: one.recover_with(_any(str)),
        TypeError,
        r"got <class 'str'>; write pure\(str\)",
    ),
    "recover_with a function": (
        lambda: one.recover_with(f),
        TypeError,
        "recover_with: handler must be",
    ),
    "fallback_to a function": (
        lambda: one.fallback_to(f),
        TypeError,
        "fallback_to: fallback must be a",
    ),
    "divert_to a function": (
        lambda: one.divert_to(f, f),
        TypeError,
        "divert_to: side must be a Flow",
    ),
    "divert_to when true": (
        lambda: one.divert_to(other, True),
        TypeError,
        "divert_to: when must be a",
    ),
    "notify of a function": (lambda: one.notify(f), TypeError, "notify: side must be a Flow"),
    "tap of a function": (lambda: one.tap(f), TypeError, "tap: side must be a Flow"),
    "guard of a function": (lambda: one.guard(f), TypeError, "guard: check must be a Flow"),
    "filter by a flow": (
        lambda: one.filter(other),
        TypeError,
        "filter: predicate must be a function",
    ),
    "and_then a flow": (
        lambda: one.and_then(other),
        TypeError,
        "and_then: callback must be a function",
    ),
    "loop of a function": (
        lambda: loop(wrong),
        TypeError,
        r"loop: body must .*; write pure\(function\)",
    ),
    "loop without rounds": (
        lambda: loop(one, max_iter=0),
        ValueError,
        "loop: max_iter must be a whole number >= 1",
    ),
    "loop_with_state": (
        lambda: loop_with_state(wrong),
        TypeError,
        "loop_with_state: body must be a",
    ),
    "loop_with_state with a state that is no value": (
        lambda: loop_with_state(one, init_state=generator),
        TypeError,
        r"loop_with_state: init_state must be a value that can be copied, got <.* returns it",
    ),
    "loop_with_state for true": (
        lambda: loop_with_state(one, max_iter=True),
        TypeError,
        "loop_with_state: max_iter must be a whole number >= 1, got True",
    ),
    "timeout of text": (lambda: one.timeout("1"), TypeError, "timeout: seconds must be a number"),
    "retry of text": (lambda: one.retry("1"), TypeError, "retry: schedule must be a Schedule or"),
    "concurrency of none": (
        lambda: one.concurrency(0),
        ValueError,
        "concurrency: limit must be a whole number >= 1",
    ),
    "check of an agent": (lambda: check(_any(F)), TypeError, r"check: flow must .*; write agent"),
    "to_dict of an agent": (lambda: to_dict(_any(F)), TypeError, r"to_dict: flow .*; write agent"),
    "from_yaml of a number": (
        lambda: from_yaml(_any(5), {}),
        TypeError,
        r"from_yaml: text must be a string or bytes, got 5; for a file use path\.read_bytes\(\)",
    ),
    "from_json of nothing": (
        lambda: from_json(_any(None), {}),
        TypeError,
        "from_json: text must be a string or bytes, got None",
    ),
    "from_dict of a number": (
        lambda: from_dict(_any(5), {}),
        BadFlow,
        'expected a mapping with the key "flow"',
    ),
}


def _any(value: Any) -> Any:
    return value


@pytest.mark.parametrize("what", REFUSED)
def test_it_is_refused(what: str) -> None:
    call, error, text = REFUSED[what]
    with pytest.raises(error, match=text):
        call()


def test_a_function_with_defaults_makes_agents() -> None:
    assert agent(keyed) == agent(keyed)
    assert agent(lambda: Keyed("b")) != agent(keyed)


def test_flows_are_values() -> None:
    flow: Flow[Any, Any] = pure(f).zip(agent(F, timeout=1)).branch({int: pure(same), str: pure(f)})
    again: Flow[Any, Any] = pure(f).zip(agent(F, timeout=1)).branch({int: pure(same), str: pure(f)})
    assert flow == again
    assert {flow: 1}[again] == 1
    assert pickle.loads(pickle.dumps(flow)) == flow
    assert flow != pure(f).zip(agent(F)).branch({int: pure(same), str: pure(f)})
    assert flow.to_program(1) == again.to_program(1)
    assert pickle.loads(pickle.dumps(flow.to_program(1))) == flow.to_program(1)


def test_a_flow_without_a_meaning_says_so() -> None:
    class Own(Flow[Any, Any]):
        """A node that someone else has invented."""

        __slots__ = ()

    from effactor import run_free

    with pytest.raises(TypeError, match=r"Own is not a node of effactor\.flow"):
        run_free(Own().to_program(1))


@pytest.mark.parametrize(
    "error",
    [
        FilterFailed(1),
        GuardFailed(1),
        NoBranch(1, (str, list)),
        LoopExhausted(3, "x"),
    ],
    ids=lambda error: type(error).__name__,
)
def test_errors_travel(error: Exception) -> None:
    again = pickle.loads(pickle.dumps(error))
    assert type(again) is type(error)
    assert vars(again) == vars(error)
    assert str(again) == str(error)
