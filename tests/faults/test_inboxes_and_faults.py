"""What waits in an inbox of its own takes the same faults as what is on its way."""

from collections.abc import Callable
from typing import Any

import pytest
from faults.programs import Account, Add

from effactor import (
    Actor,
    ActorRef,
    Do,
    MemoryMailbox,
    SendOptions,
    ThreadedMailbox,
    free_ask,
    free_now,
    free_tell,
    gather,
    program,
)
from effactor.errors import AskFailed, AskLost, AskTimeout
from effactor.faults import Fault, Faults, delay, drop, duplicate, partition, reorder
from effactor.interpreters import Simulation, explore, replay, simulate

# The first has no inbox: all must do as it does.
MAILBOXES = (
    MemoryMailbox(),
    MemoryMailbox(4),
    MemoryMailbox(order="priority"),
    ThreadedMailbox(),
)
IDS = ["plain", "bounded", "priority", "threaded"]
each = pytest.mark.parametrize("mailbox", MAILBOXES, ids=IDS)


class Log(Actor[str]):
    def __init__(self) -> None:
        self.seen = ""

    def on_receive(self, message: str) -> str:
        self.seen += message
        return self.seen


@program
def spell(log: ActorRef[str], text: str) -> Do[None]:
    for character in text:
        yield from free_tell(log, character)


def spelling(mailbox: Any, *words: str) -> Callable[[Simulation], str]:
    """Tell each word in a program of its own, a character at a time; return what arrives."""

    def scenario(sim: Simulation) -> str:
        log = sim.spawn(Log, "log", mailbox=mailbox)
        sim.run(gather([spell(log, word) for word in words]))
        sim.settle()
        return str(sim.actor(log).seen)

    return scenario


@each
@pytest.mark.parametrize(
    ("fault", "seen"),
    [
        (drop("/log", before_event=2), "ac"),
        (duplicate("/log", before_event=1), "abca"),
        (reorder("/log", before_event=2), "acb"),
        (delay("/log", before_event=2), "abc"),
    ],
    ids=["drop", "duplicate", "reorder", "delay"],
)
def test_a_planned_fault_happens_to_a_message_in_an_inbox(
    mailbox: Any, fault: Fault, seen: str
) -> None:
    scenario = spelling(mailbox, "abc")
    run = simulate(scenario, max_delay=0, faults=Faults(0, plan=fault))
    assert run.error is None
    assert run.value == seen
    again = replay(scenario, run.token)  # which needs no plan
    assert again.value == seen
    assert again.digest == run.digest
    assert again.token == run.token


@each
@pytest.mark.parametrize(
    ("conditions", "found"),
    [
        ({"faults": Faults(drop=True)}, {"ab", "a", "b"}),
        ({"faults": Faults(None, drop=True)}, {"ab", "a", "b", ""}),
        ({"faults": Faults(duplicate=True)}, {"ab", "aba", "abb"}),
        ({"faults": Faults(None, duplicate=True)}, {"ab", "aba", "abb", "abab"}),
        ({"faults": Faults(reorder=True)}, {"ab", "ba"}),
        ({"faults": Faults(delay=True)}, {"ab"}),
        ({"delivery": "network"}, {"ab"}),
        ({}, {"ab"}),
    ],
    ids=["drop", "drops", "duplicate", "duplicates", "reorder", "delay", "network", "calm"],
)
def test_a_budget_comes_to_all_that_may_happen_in_an_inbox_and_nothing_else(
    mailbox: Any, conditions: dict[str, Any], found: set[str]
) -> None:
    seen: set[str] = set()

    def once(sim: Simulation) -> None:
        seen.add(spelling(mailbox, "ab")(sim))

    verdict = explore(once, 5000, strategy="exhaustive", max_steps=50, **conditions)
    assert verdict.ok
    assert verdict.runs < 5000
    assert verdict.exhausted == ("abab" not in found)  # no message gets a second copy
    assert seen == found


@each
def test_an_ask_is_lost_in_an_inbox_as_elsewhere(mailbox: Any) -> None:
    def asking(timeout: float | None) -> Callable[[Simulation], int]:
        def scenario(sim: Simulation) -> int:
            account = sim.spawn(Account, "account", mailbox=mailbox)
            return sim.run(free_ask(account, Add(), timeout=timeout))

        return scenario

    faults = Faults(0, plan=drop("/account", before_event=1))
    assert isinstance(simulate(asking(None), faults=faults).error, AskLost)
    late = simulate(asking(3.0), faults=faults)
    assert isinstance(late.error, AskTimeout)
    assert late.trace.records[-1].time == 3.0


def test_a_sender_that_waits_for_room_continues_when_a_message_is_lost() -> None:
    scenario = spelling(MemoryMailbox(1), "abc")
    run = simulate(scenario, max_delay=0, faults=Faults(0, plan=drop("/log", before_event=1)))
    assert run.value == "bc"
    assert replay(scenario, run.token).digest == run.digest


def test_a_full_mailbox_gets_no_copies() -> None:
    seen: set[str] = set()

    def once(sim: Simulation) -> None:
        seen.add(spelling(MemoryMailbox(1, "drop_oldest"), "a")(sim))

    verdict = explore(once, strategy="exhaustive", faults=Faults(None, duplicate=True))
    assert verdict.exhausted
    assert verdict.injected == {"duplicate": 0}
    assert seen == {"a"}


def test_an_urgent_message_that_is_held_up_lets_the_others_go_first() -> None:
    @program
    def tell(log: ActorRef[str], text: str, priority: int) -> Do[None]:
        yield from free_tell(log, text, options=SendOptions(priority=priority))

    @program
    def when(log: ActorRef[str]) -> Do[float, AskFailed]:
        yield from free_ask(log, ".", options=SendOptions(priority=-1))
        now = yield from free_now()
        return float(now.second)

    def scenario(sim: Simulation) -> tuple[str, float]:
        log = sim.spawn(Log, "log", mailbox=MemoryMailbox(order="priority"))
        sim.run_all([tell(log, "u", 9), tell(log, "v", 0)])
        seconds = sim.run(when(log))
        sim.settle()
        return sim.actor(log).seen, seconds

    held = Faults(0, plan=delay("/log", before_event=1, lasting=5.0))
    run = simulate(scenario, max_delay=0, faults=held)
    assert run.value == ("v.u", 0.0)
    cut = partition(["/tell#1"], ["/log"], before_event=("/log", 1), lasting=5.0)
    assert simulate(scenario, max_delay=0, faults=Faults(0, plan=cut)).value == run.value
