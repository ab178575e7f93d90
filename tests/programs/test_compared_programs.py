"""A workflow may compare two programs, but not a program with the value that it would return."""

from unittest.mock import ANY

import pytest

from effactor import ActorSystem, Program, free_sleep, program, pure, run_free
from effactor.interpreters import dry_run, simulate

REFUSAL = 'not its result, so it never equals this int; write "yield from"'


@program
def stock():
    return (yield from pure(0))


@program
def equals(other: object):
    yield from pure(None)
    left = stock()
    return left == other


@program
def is_not_among(other: object):
    yield from pure(None)
    left = stock()
    return other not in [left, left]


@pytest.mark.parametrize("workflow", [equals, is_not_among])
def test_a_comparison_with_a_value_is_refused(workflow) -> None:
    with pytest.raises(TypeError, match=REFUSAL):
        run_free(workflow(0))
    assert REFUSAL in repr(simulate(workflow(0)))
    assert REFUSAL in repr(dry_run(workflow(0)).outcome)


async def test_it_is_refused_live_too() -> None:
    async with ActorSystem() as system:
        with pytest.raises(TypeError, match=REFUSAL):
            await system.run_free(equals(0))


@pytest.mark.parametrize(
    ("other", "expected"), [(stock(), True), (free_sleep(1), False), (None, False), (ANY, True)]
)
def test_a_program_none_and_a_matcher_may_be_compared(other: Program, expected: bool) -> None:
    assert run_free(equals(other)) is expected
