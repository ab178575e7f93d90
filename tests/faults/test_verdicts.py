"""A verdict says under which conditions it holds, and how much really went wrong."""

from typing import Any

import pytest
from faults.programs import Account, Add, Sender, moving, retrying, telling

from effactor import free_tell, pure
from effactor.faults import Faults, crash, drop
from effactor.interpreters import Simulation, explore


def tells(sim: Simulation) -> None:
    sim.run(free_tell(sim.spawn(Account, "account"), Add()))


@pytest.mark.search
@pytest.mark.parametrize(
    ("conditions", "said"),
    [
        ({}, "order any, max_delay 1 s, no faults"),
        ({"max_delay": 0}, "order any, max_delay 0 s, no faults"),
        ({"delivery": "network"}, "order any, max_delay 1 s, delivery network, no faults"),
        (
            {"faults": Faults(None, drop=True)},
            "order any, max_delay 1 s, delivery network, any number of faults",
        ),
        ({"faults": Faults(crash=True)}, "order any, max_delay 1 s, at most 1 fault"),
        (
            {"faults": Faults(2, crash=True, recoverable=lambda _: True, heal=["/account"])},
            "order any, max_delay 1 s, at most 2 recoverable faults, healed in the end",
        ),
        (
            {"faults": Faults(drop=True, plan=crash("/account", before_event=1))},
            "order any, max_delay 1 s, delivery network, at most 1 fault, 1 planned fault",
        ),
    ],
)
def test_a_verdict_names_its_conditions(conditions: dict[str, Any], said: str) -> None:
    def settled(sim: Simulation) -> None:
        tells(sim)
        sim.settle()  # with `heal`, no fault begins after the function has returned

    text = str(explore(settled, 20, strategy="random", **conditions))
    assert text.endswith(f"\n  search: strategy random, seed 0, {said}")


@pytest.mark.search
def test_a_verdict_counts_the_faults_of_all_runs_by_kind() -> None:
    faults = Faults(2, crash="/teller", pause=True, mailbox_full=True)
    verdict = explore(moving(Sender), 300, faults=faults)
    crashes = verdict.injected["crash"]
    pauses = verdict.injected["pause"]
    assert crashes
    assert pauses
    assert verdict.injected["mailbox_full"] == 0
    assert (
        f"  faults: crash {crashes} times (only /teller), pause {pauses} times, mailbox_full never"
    ) in str(verdict)


@pytest.mark.search
def test_a_planned_fault_counts_only_when_it_has_happened() -> None:
    def injected(fault: Any) -> dict[str, int]:
        return explore(retrying("k"), 10, faults=Faults(0, plan=fault), max_delay=0).injected

    assert injected(crash("/nobody", before_event=1)) == {"crash": 0}
    assert injected(crash("/account", before_event=9)) == {"crash": 0}
    text = str(explore(pure(1), faults=Faults(0, plan=crash("/nobody", at=1.0))))
    assert "none of the faults that the test asks for can happen in it (crash of /nobody)" in text


def test_faults_of_the_scenarios_own_hand_count_too() -> None:
    def by_hand(sim: Simulation) -> None:
        sim.crash(sim.spawn(Account))

    text = str(explore(by_hand))
    assert text == (
        "1 schedule, all schedules tried: no failure\n"
        "  faults: crash once\n"
        "  search: strategy portfolio, seed 0, order any, max_delay 1 s"
    )


def test_all_orders_are_tried_where_a_fault_is_planned() -> None:
    seen: set[int] = set()

    def two_senders(sim: Simulation) -> None:
        account = sim.spawn(Account, "account")
        sim.run_all([free_tell(account, Add(n)) for n in (1, 2)])
        sim.settle()
        seen.add(sim.actor(account).value)

    plan = drop("/account", before_event=1)
    verdict = explore(two_senders, strategy="exhaustive", faults=Faults(0, plan=plan))
    assert verdict.exhausted
    assert "exhausted" not in str(verdict)
    assert seen == {1, 2}


@pytest.mark.search
def test_a_failure_says_what_unusual_conditions_it_was_found_under() -> None:
    failure = explore(telling(again=False), faults=Faults(None, drop=True), max_delay=0).failure
    assert failure is not None
    assert (
        "seed 0, max_delay 0 s, delivery network, any number of faults); shrunk to 1 fault:"
        in failure.explain()
    )
