"""The sweep loses the answers of retried steps, and answers `fail` to an exception."""

import asyncio
import sys
from typing import Any

import pytest
from lives import as_main

from effactor import Do, Program, Succeeded, free_call, free_run_child, free_thread, program
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import step_attempt, step_key
from effactor.schedules import recurs
from effactor.testing import crash_sweep
from effactor_interpreters.runtime.threads.thread_calls import ThreadCalls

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
def test_a_trial_whose_lost_answer_is_not_retried_is_checked_too() -> None:
    assert sweep(order("never retried", True), max_downtime=0).ok
    verdict = crash_sweep(order("never retried", True), lambda end: end == Succeeded(None))
    assert "no retry has repeated that step" in str(verdict.failure)


@program
def parent(for_each_attempt: bool) -> Do[None, Any]:
    yield from free_run_child(order("refine", for_each_attempt))


@pytest.mark.search
def test_answers_are_lost_inside_of_child_runs() -> None:
    assert sweep(parent(False), programs=[order], max_downtime=0).ok
    failure = sweep(parent(True), programs=[order], max_downtime=0).failure
    assert "was lost after its effect" in str(failure)


def charge_in_a_thread() -> None:
    charges.add("order-7")


@program
def blocking_order() -> Do[None]:
    yield from free_thread(charge_in_a_thread).on_error(free_call(charges.clear))


@pytest.mark.search
@pytest.mark.parametrize("waits_for_threads", [True, False])
def test_a_refund_that_overtakes_its_blocking_charge_is_found(
    monkeypatch: pytest.MonkeyPatch, waits_for_threads: bool
) -> None:
    async def abandon_when_cancelled(_calls: object, _name: str, function: Any) -> object:
        return await asyncio.to_thread(function)

    if not waits_for_threads:
        monkeypatch.setattr(ThreadCalls, "run", abandon_when_cancelled)

    def is_paid_only_if_bought(end: object) -> bool:
        return bool(charges) == (end == Succeeded(None))

    verdict = crash_sweep(
        blocking_order(), is_paid_only_if_bought, setup=charges.clear, max_downtime=0
    )
    assert verdict.ok == waits_for_threads
    assert ("cancelled while a step ran in a thread" in str(verdict)) != waits_for_threads


async def forget_an_await() -> None:
    charge(for_each_attempt=False)  # type: ignore[unused-coroutine]  # pyright: ignore[reportUnusedCoroutine]


@pytest.mark.search
def test_only_trials_with_a_crash_hide_unraisable_errors(monkeypatch: pytest.MonkeyPatch) -> None:
    heard: list[Any] = []
    monkeypatch.setattr(sys, "unraisablehook", heard.append)
    assert crash_sweep(as_main(free_call(forget_an_await))(), max_downtime=0, cancel=False).ok
    assert ["never awaited" in str(each.exc_value) for each in heard] == [True]


@program
def bad() -> Do[None]:
    yield from free_call(int, "no number").ensure(free_call(charge, for_each_attempt=False))


@program
def forgiving() -> Do[None]:
    yield from free_run_child(bad()).exit()


@pytest.mark.search
def test_the_sweep_answers_fail_and_reports_a_run_that_then_succeeds() -> None:
    assert sweep(bad()).ok
    error = sweep(forgiving(), programs=[bad]).failure.error
    assert isinstance(error, RunStuck)
    assert "production would have stopped here" in str(error)
