"""A double spend in each usual stack is found, and its fix passes; or the user learns why not."""

from pathlib import Path

import pytest

from benchmarks.bugs.stacks.catalogue import STACKS, Outcome, Stack
from benchmarks.bugs.stacks.searching import Result, search
from benchmarks.durable import in_a_process

IN_THE_GATE = {"Django, psycopg2, threads", "Flask, psycopg, executor", "FastAPI, TestClient"}


def as_parameter(stack: Stack) -> object:
    mark = pytest.mark.process if stack.name in IN_THE_GATE else pytest.mark.campaign
    return pytest.param(stack, id=stack.name, marks=mark)


@pytest.mark.parametrize("stack", [as_parameter(stack) for stack in STACKS])
def test_a_stack_has_its_outcome(
    stack: Stack, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    if stack.database == "Postgres":
        address = request.getfixturevalue("postgres_url")
    elif stack.database == "Redis":
        address = f"{request.getfixturevalue('redis_server').url}/9"
    else:
        address = str(tmp_path / "shop.db")
    result: Result = in_a_process(search, stack, address, 10)
    assert result.outcome is stack.expected, result.report
    if result.outcome is Outcome.FOUND:
        assert "in the other order, nothing goes wrong" in " ".join(result.report.split())
