"""What the sweep does with signals, cancellations and upgrades, and what its verdict says."""

import asyncio
import logging
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import pytest

from effactor import (
    Do,
    Succeeded,
    Timeout,
    catch,
    free_call,
    free_sleep,
    free_wait_for_signal,
    program,
    pure,
    race,
)
from effactor.errors import BadToken, RunStuck
from effactor.programs import Again, Interrupted, free_patched
from effactor.testing import crash_sweep
from effactor_interpreters.testing.crash_sweep.execution import Execution

NO_CRASH = "crash-0-down-0-seed-0"


def note(_value: object = None) -> None:
    pass


@program
def approval() -> Do[str, Timeout]:
    try:
        yield from free_wait_for_signal("approved").timeout(3600)
    except Timeout:
        return "expired"
    return "approved"


# ------------------------------------------------------------ signals


@pytest.mark.search
def test_a_signal_comes_before_and_after_its_timeout_also_while_the_process_is_down() -> None:
    def outcome_of(arrival: str) -> object:
        outcomes: list[object] = []
        token = f"crash-2.1-down-3601-signal-0-{arrival}-seed-0"
        crash_sweep(approval(), outcomes.append, signals={"approved": 1}, token=token)
        return outcomes[0]

    assert outcome_of("down") == Succeeded("approved")
    assert outcome_of("restart") == Succeeded("expired")


@pytest.mark.search
def test_the_search_lets_a_signal_come_at_both_ends_of_a_downtime(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    tokens: list[str] = []
    run = Execution.run

    def noting(self: Execution) -> object:
        tokens.append(self.trial.token())
        return run(self)

    monkeypatch.setattr(Execution, "run", noting)
    crash_sweep(approval(), signals={"approved": 1}, max_downtime=3601, cancel=False)
    assert "crash-2.1-down-3601-signal-0-down-seed-0" in tokens
    assert "crash-2.1-down-3601-signal-0-restart-seed-0" in tokens


@program
def waits(how: str) -> Do[Any, Timeout]:
    if how == "beside a step":
        return (yield from race(free_wait_for_signal("go"), free_call(wait_for_ever)))
    while how == "with reminders":
        try:
            return (yield from free_wait_for_signal("go").timeout(60))
        except Timeout:
            continue
    return (yield from free_wait_for_signal("go"))


async def wait_for_ever() -> int:
    return await asyncio.Future[int]()


@pytest.mark.search
@pytest.mark.parametrize("how", ["alone", "beside a step", "with reminders"])
def test_a_run_that_would_wait_for_ever_gets_its_signal_at_last(how: str) -> None:
    outcomes: list[object] = []
    token = "crash-0-down-0-signal-0-last-seed-0"  # noqa: S105
    crash_sweep(waits(how), outcomes.append, signals={"go": 7}, token=token)
    assert outcomes == [Succeeded(7)]


def test_a_heartbeat_does_not_keep_a_signal_from_a_run_that_waits_for_it() -> None:
    beats: list[asyncio.Task[None]] = []
    times: list[float] = []

    async def beat() -> None:
        while True:  # noqa: ASYNC110
            await asyncio.sleep(1)

    def start(_system: object) -> None:
        beats.append(asyncio.create_task(beat()))

    def check() -> None:
        times.append(asyncio.get_running_loop().time())

    token = "crash-0-down-0-signal-0-last-seed-0"  # noqa: S105
    crash_sweep(waits("alone"), check, signals={"go": 7}, on_start=start, token=token)
    assert times == [0]


@pytest.mark.search
def test_without_late_signals_the_verdict_names_the_timeout_and_its_branch() -> None:
    verdict = crash_sweep(approval(), signals={"approved": 1}, late_signals=False, cancel=False)
    timeout, branch, signals, cancellation, *_ = verdict.left_out
    assert timeout == "never reached: the timeout of 3600 s that begins with `signal approved`"
    assert branch.startswith("never reached: the branch of approval at test_crash_sweep_verdicts")
    assert branch.endswith("`except Timeout:`")
    assert signals == "not tried: late signals, because of late_signals=False"
    assert cancellation == "not tried: cancellation, because of cancel=False"


@pytest.mark.search
def test_with_late_signals_all_is_reached_but_the_verdict_claims_no_proof() -> None:
    verdict = crash_sweep(approval(), signals={"approved": 1})
    assert "never reached" not in str(verdict)
    assert "not tried: the loss of module variables" in str(verdict)
    assert not verdict.exhausted


@pytest.mark.search
def test_the_signals_that_cancelled_runs_leave_unread_are_not_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    crash_sweep(approval(), signals=[("approved", 1), ("approved", 2)], max_downtime=0)
    assert caplog.messages == []


# ------------------------------------------------------------ what is never reached


def test_it_names_a_recovery_and_a_finalizer_that_never_ran() -> None:
    @program
    def undo() -> Do[None]:
        yield from free_call(note)

    @program
    def main() -> Do[None]:
        yield from free_call(note).refine(KeyError).lash(lambda _: pure(None)).on_interrupt(undo())
        yield from free_sleep(2).timeout(1).pipe(catch(Timeout)(lambda _: pure(None)))

    unreached = [it for it in crash_sweep(main(), token=NO_CRASH).left_out if "never" in it]
    assert [it.partition(" at ")[0] for it in unreached] == [
        "never reached: the program undo",
        "never reached: the recovery from a failure",
    ]


@pytest.mark.search
def test_the_lines_before_an_again_count_as_reached() -> None:
    @program
    def rounds(left: int) -> Do[Again | None]:
        yield from free_call(note)
        if left:
            return Again(rounds(left - 1))
        return None

    assert "never reached" not in str(crash_sweep(rounds(1), token=NO_CRASH))


@pytest.mark.search
def test_it_says_that_it_has_left_out_the_later_rounds_of_a_step_that_polls() -> None:
    async def poll() -> None:
        for _ in range(30):
            await asyncio.sleep(1)

    @program
    def main() -> Do[None]:
        yield from free_call(poll)

    assert "more than 25 rounds" in str(crash_sweep(main(), token=NO_CRASH))


@pytest.mark.search
def test_the_downtimes_are_tried_only_in_the_first_round_of_a_loop() -> None:
    @program
    def main(rounds: int) -> Do[None]:
        for number in range(rounds):
            yield from free_call(note, number)

    shorter = crash_sweep(main(2), cancel=False)
    longer = crash_sweep(main(3), cancel=False)
    assert longer.runs == shorter.runs + 2


# ------------------------------------------------------------ cancellation


@pytest.mark.search
def test_a_check_that_demands_a_finished_run_sees_no_cancelled_one() -> None:
    def check(outcome: Succeeded[str]) -> bool:
        return outcome.value == "expired"

    verdict = crash_sweep(approval(), check)
    assert verdict.ok
    assert "not tried: cancellation, because the check rejects" in str(verdict)


@pytest.mark.search
@pytest.mark.parametrize("cancel", [True, False])
def test_an_invariant_sees_cancelled_runs_unless_that_is_switched_off(cancel: bool) -> None:
    outcomes: list[object] = []
    crash_sweep(approval(), outcomes.append, cancel=cancel, max_downtime=0)
    assert (outcomes.count(Interrupted()) > 1) is cancel


@pytest.mark.parametrize(
    ("token", "text"),
    [
        ("crash-0-down-0-cancel-99.0-seed-0", "ends before this cancellation"),
        ("crash-0-down-0-signal-0-last-seed-0", "not in signals="),
    ],
)
def test_a_token_of_another_program_is_refused(token: str, text: str) -> None:
    with pytest.raises(BadToken, match=text):
        crash_sweep(approval(), token=token)


# ------------------------------------------------------------ upgrades


def version(change: str) -> Callable[[int], Any]:
    @program
    def buy(rounds: int) -> Do[Again | None]:
        if change == "inserted" or (change == "patched" and (yield from free_patched("fraud"))):
            yield from free_call(note, "fraud check")
        if change == "after an again" and rounds:
            yield from free_call(note, "welcome")
        yield from free_call(note, "charge")
        return Again(buy(rounds - 1)) if rounds else None

    return buy


@pytest.mark.search
def test_a_run_that_new_code_would_leave_stuck_fails_the_sweep_with_the_reason() -> None:
    failure = crash_sweep(version("")(0), upgrade=[version("inserted")]).failure
    assert failure is not None
    assert isinstance(failure.error, RunStuck)
    assert "fraud check" in failure.error.found
    assert "the next process had the code of upgrade=" in failure.deviations


@pytest.mark.search
def test_a_change_behind_free_patched_passes() -> None:
    verdict = crash_sweep(version("")(1), upgrade=[version("patched")], max_downtime=0)
    assert verdict.ok, str(verdict)


def test_new_code_need_not_fit_what_a_run_has_done_before_its_again() -> None:
    token = "crash-4.1-down-0-seed-0"  # noqa: S105
    verdict = crash_sweep(version("")(1), upgrade=[version("after an again")], token=token)
    assert verdict.ok, str(verdict)


@pytest.mark.parametrize(
    ("upgrade", "text"),
    [([approval], "replaces none of buy"), ([approval()], "upgrade must be a list of functions")],
)
def test_an_upgrade_that_would_change_nothing_is_refused(upgrade: Any, text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        crash_sweep(version("")(0), upgrade=upgrade)


@pytest.mark.search
def test_an_upgrade_of_only_a_helper_is_named_as_not_tried() -> None:
    helper = version("")

    @program
    def whole() -> Do[None, Any]:
        yield from helper(0)

    verdict = crash_sweep(whole(), programs=[helper], upgrade=[version("")], cancel=False)
    assert "not tried: the new code" in str(verdict)


@pytest.mark.search
def test_a_signal_comes_late_although_the_program_first_waits_for_another() -> None:
    @program
    def order() -> Do[Any, Any]:
        yield from free_wait_for_signal("confirmed")
        yield from free_wait_for_signal("in stock").timeout(60)

    def has_succeeded(outcome: object) -> bool:
        return outcome == Succeeded(None)

    signals = {"confirmed": 1, "in stock": 1}
    verdict = crash_sweep(order(), has_succeeded, signals=signals)
    assert not verdict.ok


# ------------------------------------------------------------ the audit of bodies


@dataclass(frozen=True)
class Item:
    name: str


def uses(expression: Callable[[], object]) -> Any:
    @program
    def main() -> Do[None]:
        yield from free_call(note, expression())

    return main()


HARMLESS: dict[str, Callable[[], object]] = {
    "the hash of a number": lambda: hash((1, 2)),
    "a dict of dataclasses": lambda: len({Item("tea"): 1, Item("honey"): 1}),
    "a logger, which reads the clock": lambda: logging.makeLogRecord({}).msg,
}
HARMFUL: dict[str, Callable[[], object]] = {
    "the hash of a dataclass with a string": lambda: hash(Item("tea")),
    "a clock that the simulator cannot replace": lambda now=datetime.now: now().year > 0,  # type: ignore[misc]
}


@pytest.mark.parametrize("name", [*HARMLESS, *HARMFUL])
def test_the_audit_reports_only_what_another_process_could_do_differently(name: str) -> None:
    verdict = crash_sweep(uses((HARMLESS | HARMFUL)[name]), token=NO_CRASH)
    assert verdict.ok is (name in HARMLESS), str(verdict)


def test_it_audits_a_program_without_a_source_file() -> None:
    names: dict[str, Any] = dict(globals())
    source = "@program\ndef main():\n  yield from free_call(note, hash('a'))"
    exec(compile(source, "<cell>", "exec"), names)  # noqa: S102
    assert "calls hash() at <cell>:3" in str(crash_sweep(names["main"](), token=NO_CRASH))


@pytest.mark.search
def test_the_sweep_puts_back_all_that_it_has_replaced() -> None:
    def replaced() -> list[object]:
        return [hash, sys.gettrace(), sys.getprofile(), *map(sys.monitoring.get_tool, range(6))]

    before = replaced()
    crash_sweep(uses(lambda: None))
    assert replaced() == before
