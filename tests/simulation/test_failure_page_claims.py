"""The page of a failure says only what has happened, and never takes the place of the failure."""

import asyncio
from dataclasses import dataclass, replace
from decimal import Decimal
from enum import Flag
from pathlib import Path
from typing import NoReturn, override

import pytest
from failure_kinds import Card, Debit, failure_of, two_buyers, two_payments

from effactor import free_call
from effactor._internal.quoting import redact_with
from effactor.errors import AskFailed
from effactor.interpreters import Simulation, SimulationFailure
from effactor.traces._record import TraceRecord
from effactor.traces._snapshot import ValueChange, snapshot_of, snapshot_of_text
from effactor.traces._steps import DiagramStep, StepKind, index_steps, steps_of
from effactor_interpreters.simulation.reports.observer import StepObserver
from effactor_interpreters.simulation.reports.story import _late_message, story_of, story_of_crash

pytestmark = pytest.mark.search


def step(kind: StepKind, source: str, target: str, label: str) -> DiagramStep:
    return DiagramStep(kind, source, target, snapshot_of_text(label))


def ask(sender: str, message: str, *, writes: bool) -> DiagramStep:
    changes = [ValueChange("left", snapshot_of_text("1"), snapshot_of_text("0"))] if writes else []
    return replace(step("ask", sender, "shop", message), resource="shop", changes=changes)


@pytest.fixture(scope="module")
def sold_twice() -> SimulationFailure:
    """Search once for all tests that only read the failure."""
    return failure_of(two_buyers)


def test_a_difference_between_two_runs_is_no_cause_without_an_experiment(
    sold_twice: SimulationFailure,
) -> None:
    take = ask("ada", "take", writes=True)
    look = ask("bob", "look", writes=False)
    timer = replace(step("timer", "bob", "bob", "timeout expires"), detail="timeout")
    untried = sold_twice._with_details(racers=None)
    assert story_of(untried, index_steps([look, take]), index_steps([take, look])) is None
    assert story_of(untried, index_steps([look, timer]), index_steps([look])) is None


def test_a_run_that_fails_is_not_drawn_as_the_passing_one(sold_twice: SimulationFailure) -> None:
    assert "✓ passes" not in sold_twice._with_details(passing_token=sold_twice.token).html()


def test_a_reply_is_not_drawn_with_one_of_two_open_asks() -> None:
    records = [
        TraceRecord(step=1, time=0, kind="ask", source="/a", target="/b", subject="first"),
        TraceRecord(step=2, time=0, kind="ask", source="/a", target="/b", subject="second"),
        TraceRecord(step=3, time=0, kind="reply", source="/b", target="/a", subject="to second"),
    ]
    assert [each.reply for each in steps_of(records)] == [None, None, None]


@dataclass
class Order:
    note: str
    card: str


def test_a_pattern_may_redact_a_field_by_its_name() -> None:
    with redact_with(r"card='\d+'"):
        assert "4111" not in snapshot_of(Order("", "4111")).text(80)


def test_a_field_after_a_gap_has_its_name() -> None:
    other = snapshot_of(Order("x" * 50, "2"))
    assert snapshot_of(Order("x" * 50, "1")).text(20, unlike=[other]) == "Order(..., card='1')"


def test_fields_of_two_objects_with_one_name_do_not_race() -> None:
    class Counter:
        count = 0

        def add(self) -> None:
            self.count += 1

    async def scenario() -> None:
        counters = [Counter(), Counter()]
        ends = asyncio.Queue[int]()

        async def work(number: int) -> None:
            await asyncio.sleep(0.01 + number / 100)
            counters[number].add()
            ends.put_nowait(number)

        async def add_to_all() -> None:
            for counter in counters:
                counter.add()

        await asyncio.gather(add_to_all(), work(0), work(1))
        assert ends.get_nowait() == 0

    assert failure_of(scenario)._details.race == (
        "the sleep of 0.02 s in work#2 ends before the sleep of 0.01 s in work#1 ends"
    )


def test_an_equal_message_to_another_actor_is_not_sent_again() -> None:
    async def scenario(sim: Simulation) -> None:
        first = sim.spawn(Card, "first")
        second = sim.spawn(Card, "second")
        try:
            await first.ask(Debit(1), timeout=0.5)
        except AskFailed:
            has_paid = sim.actor(first).balance < 1000
            await second.ask(Debit(1))
            assert not has_paid

    assert failure_of(scenario)._details.race.endswith("before the reply 'ok' from first arrived")


def test_a_timeout_is_not_blamed_on_an_ask_that_has_its_reply() -> None:
    look = ask("buy", "look", writes=False)
    reply = step("reply", "shop", "buy", "1")
    timer = replace(step("timer", "buy", "buy", "timeout expires"), detail="timeout")
    assert _late_message(timer, [look, timer]) is not None
    assert _late_message(timer, [look, reply, timer]) is None


def test_a_step_that_a_program_takes_twice_is_not_blamed_on_the_crash() -> None:
    call = TraceRecord(1, "call", "/run", "/run", free_call(len, "a"))
    steps = steps_of([call, TraceRecord(2, "crash", "/run", "/run"), replace(call, step=3)])
    assert story_of_crash(steps, [free_call(len, "a")]) is not None
    assert story_of_crash(steps, [free_call(sorted, "a")]) is None


def test_a_value_that_raises_when_it_is_copied_is_shown_by_its_class() -> None:
    class Price(Decimal):
        @override
        def __str__(self) -> str:
            raise RuntimeError

    assert snapshot_of([Price(1), 2]).text(80) == "[<Price>, 2]"


def test_a_flag_without_a_name_is_not_shown_as_none() -> None:
    class Rights(Flag):
        READ = 1

    assert snapshot_of([Rights.READ, Rights(0)]).text(80) == "[READ, <Rights: 0>]"


def test_items_whose_keys_are_written_alike_are_all_shown() -> None:
    text = snapshot_of({object(): 1, object(): 2}).text(80)
    assert text == "{<object object>: 1, <object object>: 2}"


def test_a_failure_is_reported_although_it_cannot_be_observed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def fail(_: StepObserver) -> NoReturn:
        raise OSError

    monkeypatch.setattr(StepObserver, "__enter__", fail)
    assert "sold twice" in str(failure_of(two_buyers))


def test_the_page_says_if_the_run_that_it_draws_has_not_failed() -> None:
    is_mended = False

    def scenario(sim: Simulation) -> None:
        try:
            two_buyers(sim)
        except AssertionError:
            if not is_mended:
                raise

    failure = failure_of(scenario)
    is_mended = True
    page = failure.html()
    assert "did not fail in the same way" in page
    assert "came between" not in page


def test_the_key_explains_only_what_is_drawn(sold_twice: SimulationFailure, tmp_path: Path) -> None:
    assert "Marked" in sold_twice.html()
    assert "Marked" not in two_payments(tmp_path / "wallet.db").html()
