"""`effactor dry-run`."""

import json

import pytest
from shell import Shell

pytestmark = pytest.mark.search

PLAN = """
    from dataclasses import dataclass
    from effactor import Message
    from effactor import ActorRef
    from effactor import program
    from effactor import free_call, free_wait_for_signal, free_sleep
    from effactor import pure
    from effactor import free_ask


    @dataclass(frozen=True)
    class Look(Message[int]):
        sku: str


    def notify(left) -> None:
        raise AssertionError("a dry run calls nothing")


    ref = ActorRef.at("/inventory")


    @program
    def plan(sku="tea"):
        left = yield from free_ask(ref, Look(sku))
        if left:
            yield from free_call(notify, left)
        return left


    five = {Look: 5}
    approval = free_wait_for_signal("approved")
    approving = {"approved": 7}


    @program
    def asks_anything():
        return (yield from free_ask(ref, "hello"))


    @program
    def dies():
        yield from pure(None)
        raise ZeroDivisionError("oops")


    @program
    def endless():
        while True:
            yield from free_sleep(1)


    def no_program():
        return 3


    @program
    def leaves():
        yield from pure(None)
        raise SystemExit(0)


    def leaves_early():
        raise SystemExit(0)


    def raises():
        raise LookupError("not today")
"""


@pytest.fixture(autouse=True)
def plan(shell: Shell) -> None:
    shell.write("plan.py", PLAN)


def test_a_program_is_drawn_as_a_tree_and_not_run(shell: Shell) -> None:
    result = shell.effactor("dry-run", "plan:plan")
    assert result.status == 0
    assert result.err == ""
    assert "ask /inventory Look(sku='tea')" in result.out
    assert "replies 0" in result.out


@pytest.mark.parametrize("answers", ["plan:five", "five"])
def test_answers_come_from_a_mapping(shell: Shell, answers: str) -> None:
    result = shell.effactor("dry-run", "plan:plan", "--answers", answers)
    assert result.status == 0
    assert "replies 5" in result.out
    assert "call notify(5)" in result.out


def test_a_signal_is_answered_by_its_name(shell: Shell) -> None:
    result = shell.effactor("dry-run", "plan:approval", "--answers", "approving")
    assert result.status == 0
    assert "signal 'approved'" in result.out
    assert "returns 7" in result.out


def test_formats(shell: Shell) -> None:
    mermaid = shell.effactor("dry-run", "plan:plan", "--format", "mermaid").out
    assert mermaid.startswith("sequenceDiagram\n")
    document = json.loads(shell.effactor("dry-run", "plan:plan", "--format", "json").out)
    assert [record["kind"] for record in document["records"]] == ["ask", "reply", "end"]


def test_a_program_that_raises_is_drawn_and_told(shell: Shell) -> None:
    result = shell.effactor("dry-run", "plan:dies")
    assert result.status == 1
    assert "raises ZeroDivisionError: oops" in result.out
    assert result.err.endswith("ZeroDivisionError: oops\n")


def test_a_program_without_an_end_is_stopped(shell: Shell) -> None:
    result = shell.effactor("dry-run", "plan:endless")
    assert result.status == 1
    assert result.out == ""
    assert "did not end after 10000 steps" in result.err


def test_a_function_that_raises_instead_of_making_a_program_is_told(shell: Shell) -> None:
    result = shell.effactor("dry-run", "plan:raises")
    assert result.status == 1
    assert result.out == ""
    assert result.err.endswith("LookupError: not today\n")
    assert result.err.count("  File ") == 1


@pytest.mark.parametrize("name", ["leaves", "leaves_early"])
def test_a_program_that_ends_the_process_is_told(shell: Shell, name: str) -> None:
    result = shell.effactor("dry-run", f"plan:{name}")
    assert result.status == 1
    assert result.out == ""
    assert result.err.endswith("SystemExit: 0\n")


@pytest.mark.parametrize(
    ("arguments", "line"),
    [
        (("plan:asks_anything",), "effactor: no answer for ask /inventory 'hello'"),
        (("plan:plan", "--answers", "fife"), "effactor: plan has no 'fife'; did you mean 'five'?"),
        (("plan:plan", "--answers", "plan"), "effactor: dry_run: answers must be a mapping"),
        (("plan:no_program",), "effactor: plan:no_program must return a program, got 3"),
    ],
)
def test_wrong_input(shell: Shell, arguments: tuple[str, ...], line: str) -> None:
    result = shell.effactor("dry-run", *arguments)
    assert result.status == 2
    assert result.out == ""
    assert result.err.startswith(line)
    assert result.err.count("\n") == 1
