"""The sweep lets the steps of a cleanup fail, and resumes the run that is stuck there."""

import asyncio
import logging
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import (
    Actor,
    Do,
    Message,
    Program,
    Succeeded,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    gather,
    handler,
    program,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import BadToken, RunStuck
from effactor.programs import step_attempt, step_key
from effactor.schedules import spaced
from effactor.testing import crash_sweep
from effactor_interpreters.durable.machine.held_exceptions import RunRaised
from effactor_interpreters.durable.machine.uncaught import RunErrorGuard
from effactor_interpreters.fibers import frames
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import INTERRUPT
from effactor_interpreters.testing.crash_sweep.history import TrialHistory
from effactor_interpreters.testing.crash_sweep.outages import MAX_ATTEMPTS
from effactor_interpreters.testing.crash_sweep.trials import AFTER, PlannedCrash, RunMoment, Trial

pytestmark = pytest.mark.search

payments: set[str] = set()
refund_attempts: list[int] = []  # of all trials


class OutOfStock(Exception):
    pass


def charge() -> None:
    payments.add(step_key())


def refund() -> None:
    refund_attempts.append(step_attempt())
    payments.clear()


def ship() -> None:
    raise OutOfStock


def is_sold(end: object) -> bool:
    return end == Succeeded("sold")


def is_paid_only_if_sold(end: object) -> bool:
    return len(payments) == (end == Succeeded("sold"))


def sweep(subject: Any, check: Any = is_paid_only_if_sold, **more: Any) -> Any:
    refund_attempts.clear()
    options: dict[str, Any] = {"setup": payments.clear, "max_downtime": 0, **more}
    return crash_sweep(subject, check, **options)


@pytest.fixture
def resumed(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The id and the cause of each stuck run that the sweep resumes."""
    found: list[str] = []
    should_resume = TrialHistory.should_resume

    def noting(history: TrialHistory, raised: RunRaised) -> bool:
        is_resumed = should_resume(history, raised)
        if is_resumed:
            found.append(f"{raised.id}: {raised.held.cause}")
        return is_resumed

    monkeypatch.setattr(TrialHistory, "should_resume", noting)
    return found


@pytest.fixture
def without_rule_1(monkeypatch: pytest.MonkeyPatch) -> None:
    """The error of a cleanup unwinds, and replaces that of the body, as in a `finally`."""
    decide = RunErrorGuard.decide

    def guard_only_the_body(
        error_guard: RunErrorGuard, fiber: Fiber, kind: int, error: object
    ) -> str:
        return "pass" if fiber.cleanup else decide(error_guard, fiber, kind, error)

    def leave(fiber: Fiber, payload: Any, kind: int, error: object) -> tuple[int, object]:
        kind_before, _, fiber.cleanup = payload
        fiber.masked -= 1
        return (INTERRUPT, None) if kind_before == INTERRUPT else (kind, error)

    monkeypatch.setattr(RunErrorGuard, "decide", guard_only_the_body)
    monkeypatch.setattr(frames, "_leave_failed_cleanup", leave)


# ------------------------------------------------------------ the ways to a cleanup


@program
def order() -> Do[str]:
    sell = free_thread(charge).retry(3, on=ConnectionError)
    try:
        yield from sell.on_error(free_thread(refund).retry(3, on=ConnectionError))
    except ConnectionError:
        return "not sold"
    return "sold"


@program
def order_with_deadline() -> Do[str, Any]:
    sell = free_call(charge).then(free_wait_for_signal("shipped").timeout(86400))
    refund_in_time: Program[None, Any] = free_call(refund).timeout(30).retry(3)
    try:
        yield from sell.on_error(refund_in_time)
    except Timeout:
        return "refunded"
    return "sold"


@program
def undo() -> Do[None]:
    yield from free_call(refund)


CLEANUPS: dict[str, Program[Any, Any]] = {
    "plain": free_call(refund),
    "do-block": undo(),
    "retry": free_call(refund).retry(3, on=ConnectionError),
    "timeout": free_call(refund).timeout(30),
    "or_defect": free_call(refund).refine(OSError).retry(3).or_defect(),
    "gather": gather([free_call(refund), free_call(int)]),
    "child": free_run_child(undo()),
    "endless retry": free_call(refund).retry(spaced(60), on=ConnectionError),
    "exit": free_call(refund).exit(),
    "bug": free_call(int, "no number").then(free_call(refund)),
    "hangs": free_call(asyncio.sleep, 300).timeout(30).then(free_call(refund)),
    "signal": free_wait_for_signal("approved").timeout(30).then(free_call(refund)),
}


@program
def sold_out(cleanup: str) -> Do[str, Any]:
    try:
        yield from free_call(charge).then(free_call(ship)).on_error(CLEANUPS[cleanup])
    except OutOfStock:
        return "not sold"
    return "sold"


def test_a_correct_order_is_stuck_at_its_refund_and_is_resumed(
    resumed: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    verdict = sweep(order())
    assert verdict.ok, str(verdict)
    assert not verdict.warnings
    assert len(resumed) == 2  # after the lost answers, and after a cancellation
    assert all(each.startswith("sweep: in a cleanup, ") for each in resumed)
    assert len([attempt for attempt in refund_attempts if attempt > 1]) == 2
    assert not [record for record in caplog.records if record.levelno >= logging.ERROR]


@pytest.mark.usefixtures("without_rule_1")
def test_without_rule_1_the_sweep_finds_the_swallowed_refund() -> None:
    failure = sweep(order(), cancel=False).failure
    assert failure.token.endswith("-lost-0-all-outage-0-seed-0")
    assert failure.deviations[:3] == (
        "the step `call charge()` had its effect, but lost its answer in 4 attempts",
        (
            "in a cleanup, the step `call refund()` had no effect, and failed with ConnectionError "
            "in 4 attempts"
        ),
        "no run got stuck because of that failure",
    )
    replayed = sweep(order(), token=failure.token)
    assert replayed.runs == 1
    assert replayed.failure.deviations == failure.deviations


@pytest.mark.usefixtures("without_rule_1")
def test_without_rule_1_the_sweep_finds_the_refund_that_times_out() -> None:
    failure = sweep(order_with_deadline(), signals={"shipped": None}, cancel=False).failure
    assert "got no answer in 4 attempts" in str(failure)
    assert "Succeeded(value='refunded')" in str(failure)
    assert not sweep(order_with_deadline(), signals={"shipped": None}, token=failure.token).ok


@program
def slow_order() -> Do[str]:
    yield from free_call(charge).then(free_sleep(60)).on_error(free_call(refund))
    return "sold"


@pytest.mark.usefixtures("without_rule_1")
def test_without_rule_1_the_sweep_finds_the_refund_that_a_cancellation_loses() -> None:
    verdict = sweep(slow_order())
    assert "-cancel-" in verdict.failure.token
    assert "-outage-" in verdict.failure.token


@pytest.mark.usefixtures("without_rule_1")
@pytest.mark.parametrize("cleanup", ["plain", "do-block"])
def test_a_step_of_a_cleanup_fails_with_the_class_that_has_started_it(cleanup: str) -> None:
    failure = sweep(sold_out(cleanup), cancel=False).failure
    assert "failed with OutOfStock in 1 attempt" in str(failure)


@pytest.mark.parametrize("cleanup", ["plain", "retry", "timeout", "or_defect", "gather", "child"])
def test_each_kind_of_cleanup_is_resumed(cleanup: str, resumed: list[str]) -> None:
    verdict = sweep(sold_out(cleanup), programs=[undo], cancel=False)
    assert verdict.ok, str(verdict)
    assert not verdict.warnings
    assert len(resumed) == (2 if cleanup == "gather" else 1)
    assert resumed[0].startswith("sweep: ") != (cleanup == "child")


@dataclass(frozen=True)
class Refund(Message[None]):
    pass


class Bank(Actor[Refund]):
    @handler
    def refund(self, _message: Refund) -> None:
        payments.clear()


@program
def order_with_bank() -> Do[None, Any]:
    ask: Program[None, Any] = free_ask(virtual(Bank, "main"), Refund())
    yield from free_call(charge).ensure(ask)


def test_an_ask_in_a_cleanup_times_out_and_is_resumed(resumed: list[str]) -> None:
    verdict = sweep(order_with_bank(), lambda: not payments, actors=[Bank], cancel=False)
    assert verdict.ok, str(verdict)
    assert ["AskTimeout" in each for each in resumed] == [True]


def test_a_client_that_awaits_the_run_does_not_notice_that_it_was_stuck(resumed: list[str]) -> None:
    async def client(durable: Durable) -> None:
        await durable.run(order(), id="r")

    def check(exits: dict[str, object]) -> bool:
        return is_paid_only_if_sold(exits["r"])

    verdict = sweep(client, check, programs=[order], orders=2, crashes=0)
    assert verdict.ok, str(verdict)
    assert [each.partition(",")[0] for each in resumed] == ["r: in a cleanup"]


@program
def payment() -> Do[None, Any]:
    yield from free_call(charge).refine(OSError).retry(3)


@program
def order_with_child() -> Do[str, Any]:
    try:
        yield from free_run_child(payment()).on_error(free_call(refund))
    except ConnectionError:
        return "not sold"
    return "sold"


def test_the_lost_answers_of_a_child_lead_to_the_cleanup_of_its_parent(resumed: list[str]) -> None:
    assert sweep(order_with_child(), programs=[payment], cancel=False).ok
    assert [each.partition(",")[0] for each in resumed] == ["sweep: in a cleanup"]


def test_a_token_whose_outage_does_not_happen_is_refused() -> None:
    with pytest.raises(BadToken, match="ends before this outage"):
        sweep(order(), token=Trial(0, outage=0).token())


# ------------------------------------------------------------ no false failures


def test_an_outage_ends_before_an_endless_retry_does() -> None:
    assert sweep(sold_out("endless retry"), cancel=False).ok
    assert max(refund_attempts) == MAX_ATTEMPTS + 1


@program
def uncaught_order() -> Do[str]:
    yield from free_call(charge).retry(3, on=ConnectionError).on_error(free_call(refund))
    return "sold"


def test_a_body_that_is_stuck_at_its_lost_answers_is_resumed(resumed: list[str]) -> None:
    verdict = sweep(uncaught_order(), is_sold)
    assert verdict.ok
    assert not verdict.warnings
    assert len(resumed) == 1


def test_a_check_that_rejects_the_result_of_lost_answers_gets_a_warning() -> None:
    verdict = sweep(order(), is_sold)
    assert verdict.ok
    [warning] = verdict.warnings
    assert "`call charge()` loses its answer in all attempts" in warning


@program
def catching_undo() -> Do[None, Timeout]:
    try:
        yield from free_call(refund).timeout(30).retry(3)
    except Timeout:
        return


@program
def undo_that_fails_anew() -> Do[None, str]:
    outcome = yield from free_call(refund).exit()
    if not isinstance(outcome, Succeeded):
        yield from free_call(print, end="")
        yield from fail("not refunded")


CLEANUPS["except"] = catching_undo()
CLEANUPS["fails anew"] = undo_that_fails_anew()


@pytest.mark.parametrize("cleanup", ["exit", "except"])
def test_a_failure_that_the_cleanup_tolerates_gets_a_warning_with_a_token(cleanup: str) -> None:
    verdict = sweep(sold_out(cleanup), cancel=cleanup == "exit")
    assert verdict.ok, str(verdict)
    [warning] = verdict.warnings
    assert "a cleanup handles the failure of its step `call refund()`" in warning
    token = warning.partition("token=")[2].strip("'")
    assert "check returned False" in str(sweep(sold_out(cleanup), token=token))


def test_a_cleanup_that_handles_the_failure_and_then_fails_is_no_failure_of_the_sweep() -> None:
    verdict = sweep(sold_out("fails anew"), cancel=False)
    assert verdict.ok, str(verdict)


def test_no_trial_follows_a_warning_if_the_check_may_be_what_resets_the_fakes() -> None:
    def check(end: object) -> None:
        assert is_paid_only_if_sold(end)
        payments.clear()

    payments.clear()
    verdict = sweep(sold_out("exit"), check, setup=None)
    assert verdict.ok, str(verdict)
    assert "further outages after that warning" in str(verdict)


def test_a_cleanup_that_times_out_during_a_downtime_is_resumed(resumed: list[str]) -> None:
    verdict = sweep(sold_out("timeout"), cancel=False, max_downtime=60)
    assert verdict.ok, str(verdict)
    assert any("its time is over" in each for each in resumed)


def test_a_cleanup_that_times_out_for_a_late_signal_is_resumed(resumed: list[str]) -> None:
    verdict = sweep(sold_out("signal"), signals={"approved": None}, cancel=False)
    assert verdict.ok, str(verdict)
    assert any("its time is over" in each for each in resumed)


# ------------------------------------------------------------ a cleanup that fails by itself


@pytest.mark.parametrize(
    ("cleanup", "cause"), [("bug", "has raised ValueError"), ("hangs", "its time is over")]
)
def test_a_cleanup_that_fails_by_itself_fails_the_sweep(cleanup: str, cause: str) -> None:
    verdict = sweep(sold_out(cleanup), lambda: True)
    assert verdict.runs == 1
    assert isinstance(verdict.failure.error, RunStuck)
    assert verdict.failure.error.reason.startswith("in a cleanup, ")
    assert cause in verdict.failure.error.reason
    assert "production would be stuck there too" in str(verdict)


def test_a_cleanup_that_always_times_out_is_not_resumed_for_ever(resumed: list[str]) -> None:
    token = Trial(0, crashes=(PlannedCrash(RunMoment(2, AFTER)),)).token()
    assert isinstance(sweep(sold_out("hangs"), token=token).failure.error, RunStuck)
    assert len(resumed) == MAX_ATTEMPTS
