"""A dry run of a flow lists the function of an `and_then`, and does not call it."""

from typing import Any

import pytest

from effactor import Do, FailedWith, Succeeded, free_log, program
from effactor.flow import pure
from effactor.interpreters import dry_run, simulate

UPPER = pure(str.upper)


@pytest.mark.parametrize("kind", ["def", "async def", "builtin", "lambda"])
def test_a_dry_run_lists_the_callback_and_needs_no_answer_for_it(kind: str) -> None:
    saved: list[str] = []

    def save(text: str) -> object:
        return saved.append(text)

    async def save_later(text: str) -> object:
        return saved.append(text)

    callbacks: dict[str, Any] = {
        "def": save,
        "async def": save_later,
        "builtin": saved.append,
        "lambda": lambda text: save(text.strip()),
    }
    saving = UPPER.and_then(callbacks[kind]).to_program("tea")
    trace = dry_run(saving)
    assert saved == []
    assert trace.outcome == Succeeded("TEA")
    assert f"{callbacks[kind].__name__}('TEA')" in str(trace)
    simulate(saving)
    assert saved == ["TEA"]


def test_an_answer_can_let_the_callback_fail() -> None:
    error = OSError("full")
    trace = dry_run(UPPER.and_then(print).to_program("tea"), answers={print: error})
    assert trace.outcome == FailedWith(error)


def test_a_dry_run_lists_the_steps_of_a_callback_that_is_a_program() -> None:
    @program
    def announce(text: str) -> Do[None]:
        yield from free_log("info", f"{text} is ready")

    assert "TEA is ready" in str(dry_run(UPPER.and_then(announce).to_program("tea")))
