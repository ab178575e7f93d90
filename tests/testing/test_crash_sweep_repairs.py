"""The sweep loses the answers of retried steps, and answers `fail` to an exception."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from effactor import Do, Program, free_call, free_run, program
from effactor.errors import RunStuck
from effactor.interpreters import crash_sweep
from effactor.programs import step_attempt, step_key
from effactor.schedules import recurs

if TYPE_CHECKING:
    from effactor.interpreters import Durable

charges: set[str] = set()


async def charge(*, for_each_attempt: bool) -> None:
    charges.add(f"{step_key()}/{step_attempt() if for_each_attempt else ''}")


@program
def order(style: str, for_each_attempt: bool) -> Do[None, Any]:
    call = free_call(charge, for_each_attempt=for_each_attempt)
    retried: dict[str, Program[None, Any]] = {
        "refine": call.refine(OSError).retry(3),
        "timeout": call.timeout(5).retry(3),
        "never retried": call.refine(OSError).retry(recurs(3).while_(lambda _: False)),
    }
    yield from retried[style]


def sweep(subject: Any, **more: Any) -> Any:
    return crash_sweep(subject, lambda: len(charges) == 1, setup=charges.clear, **more)


@pytest.mark.search
@pytest.mark.parametrize("style", ["refine", "timeout"])
def test_a_step_that_acts_twice_after_a_lost_answer_is_found(style: str) -> None:
    assert sweep(order(style, False), max_downtime=0).ok
    failure = sweep(order(style, True), max_downtime=0).failure
    assert "was lost after its effect" in str(failure)
    assert not sweep(order(style, True), token=failure.token).ok


@pytest.mark.search
def test_the_sweep_of_a_client_loses_answers_too() -> None:
    async def client(durable: Durable) -> None:
        await durable.run(order("refine", True), id="r")

    assert "-lost-0-" in sweep(client, programs=[order], orders=1).failure.token


@pytest.mark.search
def test_a_lost_answer_that_the_schedule_does_not_repeat_is_no_failure() -> None:
    verdict = sweep(order("never retried", True))
    assert verdict.ok
    assert "not tried: lost answers" in str(verdict)


@program
def bad() -> Do[None]:
    yield from free_call(int, "no number").ensure(free_call(charge, for_each_attempt=False))


@program
def forgiving() -> Do[None]:
    yield from free_run(bad()).exit()


@pytest.mark.search
def test_the_sweep_answers_fail_and_reports_a_run_that_then_succeeds() -> None:
    assert sweep(bad()).ok
    error = sweep(forgiving(), programs=[bad]).failure.error
    assert isinstance(error, RunStuck)
    assert "production would have stopped here" in str(error)
