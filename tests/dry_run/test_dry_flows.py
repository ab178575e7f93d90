"""A dry run of a flow asks no agent: each answers what the user says, or the zero of its type."""

import functools
from typing import Any

import pytest

from effactor import FailedWith, Succeeded, fail
from effactor.agents import AgentActor, Task, TaskResult
from effactor.errors import MissingAnswer
from effactor.flow import agent, at_least, broadcast, race
from effactor.interpreters import dry_run


class Count(AgentActor[str, int]):
    """Must not be asked."""

    async def execute(self, input: str) -> int:
        raise AssertionError


class Better(Count):
    """Answers no type of its own."""


class Twice(AgentActor[int, int]):
    """Runs beside."""


class Vague(AgentActor[Any, Any]):
    """Does not say what it answers."""


def outcome(flow: Any, answers: Any = None) -> Any:
    return dry_run(flow.to_program("x"), answers=answers).outcome


def test_an_agent_answers_the_zero_value_of_its_output() -> None:
    assert outcome(agent(Count)) == Succeeded(0)
    assert outcome(agent(Better).map(str)) == Succeeded("0")


def test_an_agent_may_be_given_its_output() -> None:
    assert outcome(agent(Count), {Count: 3}) == Succeeded(3)
    assert outcome(agent(Better), {Count: len}) == Succeeded(1)
    assert outcome(agent(Better), {Count: 3, Better: 4}) == Succeeded(4)
    assert outcome(agent(Count), {Task: TaskResult("", 5)}) == Succeeded(5)
    assert outcome(agent(Count), {Count: 3, Task: TaskResult("", 5)}) == Succeeded(3)
    factory = functools.partial(Vague)
    assert outcome(agent(factory), {factory: 6}) == Succeeded(6)


def test_an_agent_may_be_given_its_failure() -> None:
    error = ValueError("boom")
    assert outcome(agent(Count), {Count: error}) == FailedWith(error)
    assert outcome(agent(Count).recover(str), {Count: fail(error)}) == Succeeded("boom")


def test_an_agent_that_does_not_say_what_it_answers_needs_an_answer() -> None:
    with pytest.raises(MissingAnswer, match=r"Vague does not declare .*answers=\{Vague: \.\.\.\}"):
        outcome(agent(Vague))


def test_every_agent_is_drawn_as_it_would_be_asked() -> None:
    count = agent(Count)
    flow = broadcast(count, at_least(1, count, count), count.notify(agent(Twice))).map(str)
    trace = dry_run(flow.to_program("x"))
    asked = [record.target for record in trace.records if record.kind == "ask"]
    assert asked == ["/Count#1", "/Count#2", "/Count#3", "/Count#4", "/Twice#1"]
    assert trace.outcome == Succeeded(
        "(0, QuorumResult(succeeded=(0, 0), failed=()), 0)",
    )
    assert outcome(race(count, count.map(str))) == Succeeded(0)
