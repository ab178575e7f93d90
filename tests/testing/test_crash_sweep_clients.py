"""The sweep of a client with several runs, also across a deployment."""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from effactor import (
    Actor,
    AskFailed,
    Do,
    Program,
    Succeeded,
    free_ask,
    free_call,
    free_run_child,
    free_sleep,
    free_start,
    free_wait_for_signal,
    gather,
    program,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import BadToken, RunStuck
from effactor.interpreters import SimulationFailure, Verdict
from effactor.programs import Again, step_key
from effactor.testing import crash_sweep

pytestmark = pytest.mark.search

outside: dict[str, Any] = {}


def failure_of(verdict: Verdict) -> SimulationFailure:
    assert verdict.failure is not None, str(verdict)
    return verdict.failure


def starts(**runs: Program[Any, Any, Any]) -> Callable[[Durable], Awaitable[None]]:
    async def scenario(durable: Durable) -> None:
        await asyncio.gather(*[durable.start(call, id=run) for run, call in runs.items()])

    return scenario


# ---------------------------------------------------------------- three runs and a crash


def lock(who: str) -> bool:
    return bool(outside.setdefault("lock", who) == who)


def unlock() -> None:
    outside.pop("lock", None)  # the fault: it does not look whose lock it is


def read_stock() -> int:
    return int(outside.get("stock", 10))


def write_stock(stock: int) -> None:
    outside["stock"] = stock


@program
def take_one() -> Do[None]:
    stock = yield from free_call(read_stock)
    yield from free_sleep(0.02)  # so that the search does not depend on a lucky seed
    yield from free_call(write_stock, stock - 1)


@program
def sell(who: str) -> Do[None]:
    while not (yield from free_call(lock, who)):
        yield from free_sleep(0.01)
    yield from take_one()
    yield from free_call(unlock)


@program
def sell_within_limit() -> Do[None]:
    yield from Limit("stock", 1).with_permit(take_one())


@pytest.mark.campaign
def test_a_race_that_needs_three_runs_and_a_crash_is_found_and_replayed() -> None:
    def sweep(**options: Any) -> Verdict:
        three = starts(a=sell("a"), b=sell("b"), c=sell("c"))
        return crash_sweep(
            three, lambda: read_stock() == 7, programs=[sell], setup=outside.clear, **options
        )

    assert sweep(crashes=0, orders=3).ok
    failure = failure_of(sweep())
    story = "\n".join(failure.deviations)
    assert re.search(r"`call unlock\(\)` of the run '.' ran twice", story)
    assert failure_of(sweep(token=failure.token)).deviations == failure.deviations


def test_a_sweep_that_passes_gives_its_check_all_exits_and_claims_no_proof() -> None:
    def check(exits: dict[str, object]) -> None:
        assert exits == {"a": Succeeded(None), "b": Succeeded(None)}
        assert read_stock() == 8

    two = starts(a=sell_within_limit(), b=sell_within_limit())
    verdict = crash_sweep(two, check, programs=[sell_within_limit], setup=outside.clear, orders=1)
    assert verdict.ok, str(verdict)
    assert not verdict.exhausted
    assert "not tried: more than orders=1 and crashes=1" in str(verdict)


def attempt() -> None:
    outside["attempts"] = outside.get("attempts", 0) + 1


@program
def attempts() -> Do[None]:
    yield from free_call(attempt)


@pytest.mark.campaign
def test_a_fault_that_needs_two_crashes_is_found_only_with_two() -> None:
    def sweep(**options: Any) -> Verdict:
        return crash_sweep(
            starts(a=attempts()),
            lambda: outside["attempts"] <= 2,
            programs=[attempts],
            setup=outside.clear,
            **options,
        )

    assert sweep(orders=2).ok
    failure = failure_of(sweep(crashes=2, orders=30))
    assert failure.deviations[1].startswith("the next process died before it stored the result")
    assert not sweep(token=failure.token).ok


def note_time() -> None:
    outside["time"] = time.time()


@program
def notes_time() -> Do[None]:
    yield from free_call(note_time)


def seconds_until_the_step(**options: Any) -> list[float]:
    """Sweep a run of one step, and return when each trial has last performed it."""
    seconds: list[float] = []
    verdict = crash_sweep(
        starts(a=notes_time()),
        lambda: seconds.append(outside["time"] - outside["beginning"]),
        programs=[notes_time],
        setup=lambda: outside.update(beginning=time.time()),
        **options,
    )
    assert verdict.ok, str(verdict)
    return seconds


def test_each_order_delays_a_step_by_other_milliseconds() -> None:
    seconds = seconds_until_the_step(orders=4, crashes=0)
    assert len(set(seconds)) == 4
    assert max(seconds) <= 0.01


def test_later_orders_have_downtimes_up_to_max_downtime() -> None:
    assert max(seconds_until_the_step(orders=1)) < 1
    assert round(max(seconds_until_the_step(orders=4, max_downtime=50))) == 50


@program
def divides() -> Do[float]:
    return 1 / ((yield from free_call(read_stock)) * 0)


def test_without_a_check_a_defect_of_any_run_fails_the_sweep() -> None:
    verdict = crash_sweep(starts(a=attempts(), b=divides()), programs=[attempts, divides])
    error = failure_of(verdict).error
    assert isinstance(error, ZeroDivisionError)
    assert "It has ended the run 'b'." in error.__notes__


# ---------------------------------------------------------------- runs that never end


@program
def waits() -> Do[None]:
    yield from free_wait_for_signal("paid")


@program
def daily() -> Do[Again]:
    yield from free_sleep(86_400)
    return Again(daily())


@program
def starts_daily() -> Do[None]:
    yield from free_start(daily(), id="daily")


def test_a_run_that_waits_for_ever_fails_the_sweep_and_is_named() -> None:
    error = failure_of(crash_sweep(starts(a=waits()), programs=[waits])).error
    assert "the run 'a', waits(), waits for signal 'paid'" in str(error)


def test_a_schedule_fails_the_sweep_unless_the_client_cancels_it() -> None:
    async def two_days(durable: Durable) -> None:
        await durable.start(daily(), id="daily")
        await asyncio.sleep(2.5 * 86_400)
        await durable.cancel("daily")

    error = failure_of(crash_sweep(starts(a=daily()), programs=[daily], max_steps=300)).error
    assert "cancel a cron schedule" in str(error)
    assert crash_sweep(two_days, programs=[daily], orders=1).ok


def test_one_program_that_starts_a_schedule_is_told_to_use_a_client() -> None:
    error = failure_of(crash_sweep(starts_daily(), programs=[daily], max_steps=300)).error
    assert "the run 'daily'" in str(error)
    assert "sweep a client" in str(error)


def test_a_client_that_starts_nothing_does_not_pass() -> None:
    assert "there is no run" in str(crash_sweep(starts(), programs=[daily]))


# ---------------------------------------------------------------- one program with other runs


@program
def sells_twice() -> Do[None]:
    yield from gather([free_run_child(sell_within_limit()), free_start(sell_within_limit())])


@program
def has_a_child() -> Do[None]:
    yield from free_run_child(attempts(), id="child")


def test_one_program_is_checked_after_its_children_and_the_runs_that_it_has_started() -> None:
    verdict = crash_sweep(
        sells_twice(),
        lambda: read_stock() == 8,
        programs=[sell_within_limit],
        setup=outside.clear,
        max_downtime=0,
    )
    assert verdict.ok, str(verdict)


def test_one_program_crashes_in_its_child() -> None:
    verdict = crash_sweep(
        has_a_child(), lambda: outside["attempts"] == 1, programs=[attempts], setup=outside.clear
    )
    assert "`call attempt()` of the run 'child' ran twice" in failure_of(verdict).deviations[1]


def test_a_stuck_run_is_reported_instead_of_the_error_that_it_causes_in_the_client() -> None:
    async def scenario(durable: Durable) -> None:
        await durable.start(has_a_child(), id="parent")
        await asyncio.sleep(1)
        await durable.signal("child", "paid")

    error = failure_of(crash_sweep(scenario, programs=[has_a_child])).error
    assert "attempts is not among the programs" in str(error)


# ---------------------------------------------------------------- what actors have sent


class Account(Actor[int], persistent="account"):
    """Passes each debit on to the account "bob", which takes a while to book it."""

    balance = 0

    def save_state(self) -> int:
        return self.balance

    def load_state(self, state: int) -> None:
        self.balance = state

    async def on_receive(self, message: int) -> int:
        if message < 0:
            await virtual(Account, "bob").tell(-message)
        elif message > 0:
            await asyncio.sleep(5)
            outside["booked"] = True
        self.balance += message
        return self.balance


@program
def transfer() -> Do[None, AskFailed]:
    yield from free_ask(virtual(Account, "ada"), -30)


def is_booked() -> bool:
    return "booked" in outside


@pytest.mark.parametrize("is_client", [False, True])
def test_the_check_waits_for_the_outbox(*, is_client: bool) -> None:
    options: dict[str, Any] = {"orders": 1} if is_client else {"max_downtime": 0}
    verdict = crash_sweep(
        starts(a=transfer()) if is_client else transfer(),
        is_booked,
        programs=[transfer],
        actors=[Account],
        setup=outside.clear,
        **options,
    )
    assert verdict.ok, str(verdict)


def test_an_entry_of_the_outbox_without_a_receiver_fails_the_sweep_and_is_named() -> None:
    class Ledger(Account, persistent="ledger"):
        """It is not in `actors=`, and the process that follows a crash cannot import it."""

    class Branch(Account, persistent="branch"):
        async def on_receive(self, message: int) -> int:
            await virtual(Ledger, "main").tell(message)
            return message

    @program
    def deposit() -> Do[None, AskFailed]:
        yield from free_ask(virtual(Branch, "ada"), 30)

    verdict = crash_sweep(
        starts(a=deposit()), programs=[deposit], actors=[Branch], orders=1, max_steps=300
    )
    assert "virtual actors ledger in actors=" in str(failure_of(verdict).error)


# ---------------------------------------------------------------- a deployment


def charge(cents: int, currency: str = "USD") -> None:
    outside[step_key()] = cents


def version_of_buy(**options: str) -> Callable[[int], Program[None, Any, Any]]:
    @program
    def buy(cents: int) -> Do[None]:
        yield from free_wait_for_signal("approved")
        yield from free_call(charge, cents, **options)

    return buy


def sweep_deployment(**options: str) -> Verdict:
    old = version_of_buy()

    async def one_order(durable: Durable) -> None:
        await durable.start(old(500), id="a")
        await durable.signal("a", "approved", key="webhook-1")

    return crash_sweep(
        one_order,
        lambda: sum(outside.values()) == 500,
        programs=[old],
        upgrade=[version_of_buy(**options)],
        setup=outside.clear,
        orders=1,
    )


def test_an_argument_that_a_deployment_adds_to_a_step_is_found() -> None:
    assert isinstance(failure_of(sweep_deployment(currency="EUR")).error, RunStuck)


def test_after_a_deployment_the_client_still_calls_the_old_function() -> None:
    verdict = sweep_deployment()
    assert verdict.ok, str(verdict)


def test_a_client_whose_signal_has_no_key_is_told_so() -> None:
    async def scenario(durable: Durable) -> None:
        await durable.start(waits(), id="a")
        await durable.signal("a", "paid")

    assert "give each signal a key=" in str(crash_sweep(scenario, programs=[waits], orders=1))


# ---------------------------------------------------------------- bad input


async def without_argument() -> None:
    pass


@pytest.mark.parametrize(
    ("subject", "options", "text"),
    [
        (starts(), {"programs": []}, "a client needs programs="),
        (starts(), {"signals": {"paid": 1}}, "signals is only for the sweep of one program"),
        (starts(), {"cancel": False}, "cancel is only for the sweep of one program"),
        (starts(), {"orders": 0}, "orders must be an integer >= 1"),
        (starts(), {"crashes": -1}, "crashes must be"),
        (starts(), {"token": "crash-0-down-0-seed-0"}, "sweep of a client"),
        (starts(a=attempts()), {"token": "order-0-crash-99.0-down-0-seed-0"}, "before this crash"),
        (without_argument, {}, "a client takes one argument"),
        (attempts(), {"orders": 3}, "orders is only for the sweep of a client"),
    ],
)
def test_bad_input_is_refused(subject: Any, options: dict[str, Any], text: str) -> None:
    arguments: dict[str, Any] = {"programs": [attempts], **options}
    with pytest.raises((TypeError, ValueError, BadToken), match=text):
        crash_sweep(subject, **arguments)


def test_a_client_that_was_called_is_refused() -> None:
    called: Any = without_argument()
    with pytest.raises(TypeError, match="pass without_argument itself"):
        crash_sweep(called, programs=[attempts])
