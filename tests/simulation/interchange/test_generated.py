"""What production does, the simulator tries; and it lets no message overtake an earlier one."""

import logging
from collections.abc import Iterator
from functools import partial
from random import Random
from typing import Final

import pytest
from effort import seeds
from simulation.interchange.families import FAMILIES, check_with_shrinking, scenario_of, shrunk
from simulation.interchange.oracle import TICKS, assert_simulated, live_history
from simulation.interchange.steps import (
    CANCELLED_HOOK,
    END,
    Ask,
    AwaitInProgram,
    Both,
    BothInTasks,
    Classes,
    ForEachItem,
    Kind,
    Raise,
    Scenario,
    ShutDown,
    Sleep,
    StartTask,
    Stop,
    Tell,
    TellChild,
    Work,
)

from effactor.interpreters import simulate
from effactor_interpreters.simulation.choices.conditions import Conditions

pytestmark = pytest.mark.search

CONDITIONS: Final = {
    "any": Conditions(order="any", max_delay=0),
    "asyncio": Conditions(order="asyncio", max_delay=0),
    "network": Conditions(delivery="network"),  # as with faults, and with the usual `max_delay`
}


@pytest.fixture(autouse=True)
def _no_log() -> Iterator[None]:
    """Thousands of handlers fail by design."""
    logging.disable(logging.CRITICAL)
    yield
    logging.disable(logging.NOTSET)


def assert_live_histories_are_simulated(
    conditions: Conditions, scenario: Scenario, load_seed: int | None = None
) -> None:
    speeds = list(TICKS)
    if load_seed is not None:  # the load takes far longer than the scenario
        speeds = Random(load_seed).sample(speeds, 2)
    histories = {tuple(live_history(scenario, calls, load_seed)): None for calls in speeds}
    for history in histories:
        assert history[-1] == END
        assert not any(entry.endswith(CANCELLED_HOOK) for entry in history)
        assert_simulated(scenario, list(history), conditions)


@pytest.mark.parametrize("count", [2, pytest.param(50, marks=pytest.mark.campaign)])
@pytest.mark.parametrize("load", ["idle", "loaded"])
@pytest.mark.parametrize("conditions", CONDITIONS)
@pytest.mark.parametrize("family", FAMILIES)
def test_each_live_history_is_that_of_a_simulated_order(
    family: str, conditions: str, load: str, count: int
) -> None:
    for seed in seeds(count, gate=1):
        load_seed = seed if load == "loaded" else None
        check = partial(
            assert_live_histories_are_simulated, CONDITIONS[conditions], load_seed=load_seed
        )
        # Each combination of the parameters gets other scenarios.
        check_with_shrinking(check, scenario_of(family, f"{conditions} {load} {count} {seed}"))


_STOPS_ITS_ASKER: Final = Ask("a", Work((Stop("b", "now"),)))
_GATHERS_IN_A_TASK: Final = StartTask((BothInTasks((Sleep(0),)),))
_STREAM_OF_STREAMS: Final = ForEachItem((ForEachItem(is_async=True),), is_async=True, concurrency=2)
_SLEEPS_TWICE: Final = (Sleep(1), Sleep(0))
_ASKS_IN_A_CIRCLE: Final = Ask("b", Work((Ask("a"),), "async"))
_CRASHES: Final = Work((Raise(is_declared=False),))
_CRASHES_AND_ASKS_A: Final = (Tell("a", _CRASHES), Ask("a"))
ONCE_MISSED: Final = {
    "an ask first handles an earlier message, which stops the asker": Scenario(
        (
            Work((Tell("a", Work((Stop("b", "now"),))),)),
            Work((Ask("b", Work((Ask("a"),), "async")),)),
        )
    ),
    "a short sleep ends before a long one with the same deadline": Scenario(
        (Work((Both("gather", _SLEEPS_TWICE, (Sleep(1),)),)),)
    ),
    "an ask that has failed with Deadlock leaves its room in the mailbox": Scenario(
        (
            Work((Ask("a", Work((Ask("b", Work((Tell("a"),))),))),)),
            Work((Tell("a", Work((_ASKS_IN_A_CIRCLE, Tell("a")), "program")),)),
        ),
        a=Kind(capacity=2, overflow="drop_oldest"),
    ),
    "the error of a direct call is frozen": Scenario(
        (Work((Ask("a", _CRASHES), Ask("a", _CRASHES)), "async"),), classes=Classes(error="frozen")
    ),
    "a handler stops its own actor and asks": Scenario(
        (Work((Ask("a", Work((Stop("a", "now"), Ask("b")), "async")),)),)
    ),
    "a handler stops the actor that asks it in a branch": Scenario(
        (Work((Tell("b", Work((Both("race", (_STOPS_ITS_ASKER,), ()),), "async")),)),)
    ),
    "a handler sleeps for as long as its ask may take": Scenario(
        (Work((Ask("a", Work((Sleep(1),), "async"), timeout=1),)),)
    ),
    "a call of a program ends just after the children of another task's gather": Scenario(
        (
            Work((StartTask((AwaitInProgram((BothInTasks(),)),)),), "def"),
            Work((AwaitInProgram((AwaitInProgram((_GATHERS_IN_A_TASK,)),)),), "program"),
        )
    ),
    "the first of two concurrent handlers is the last to wait in their circles": Scenario(
        (Work((Ask("b", Work((Ask("b", Work((Ask("b"),), "async")),), "async")),)),),
        b=Kind(concurrency=2),
    ),
    "a program closes a second circle after its first Deadlock": Scenario(
        (
            Work((Ask("a", Work((Ask("b", Work((Ask("a"),), "async")),), "program")),)),
            Work((Tell("a", Work((Ask("a"), Ask("a")), "program")),)),
        ),
        a=Kind(concurrency=2),
    ),
    "a turn comes between the end of a task and its callback": Scenario(
        (Work((ForEachItem((_STREAM_OF_STREAMS,), concurrency=2),)),)
    ),
    "the batch ends between an actor's own restart and its restart with a sibling": Scenario(
        (
            Work((Ask("a"), Ask("b", _CRASHES))),
            Work((Tell("b", _CRASHES), Ask("a", _CRASHES))),
            Work((TellChild(),)),
        ),
        a=Kind(has_waiting_hooks=True),
        b=Kind(has_waiting_hooks=True),
        is_all_for_one=True,
    ),
    "a spawn is interrupted after its actor has started": Scenario(
        (Work((Both("race", (Sleep(0),), (TellChild(kind=Kind(has_hooks=True)),)),)),)
    ),
    "a child's ask first handles a message that restarts its parent": Scenario(
        (Work((Ask("a", Work((TellChild(Work(_CRASHES_AND_ASKS_A, "async")),), "async")),)),)
    ),
    "the same child is a program": Scenario(
        (Work((Ask("a", Work((TellChild(Work(_CRASHES_AND_ASKS_A, "program")),), "async")),)),)
    ),
    "an urgent shutdown ends a graceful one that has not yet seen that all is quiet": Scenario(
        (Work((Ask("b"),)), Work((Ask("b"), ShutDown("now"))), Work((ShutDown(),)))
    ),
    "a pool of threads stops after a choice that leaves no entry": scenario_of(
        "handlers in threads", "any idle 50 114017"
    ),
    "steps that leave no entry decide the order of the ready tasks": scenario_of(
        "handlers", "asyncio idle 50 132045"
    ),
} | {
    f"{family} {seed}": scenario_of(family, str(seed))
    for family, seeds_of_family in {
        "handlers": (1021,),  # the numbers of ephemeral actors
        "mailboxes": (2002, 2014, 2132),  # a cancelled ask leaves its room in the mailbox
        "restarts": (111, 20197),  # the second: an ask is refused, and then its asker is cancelled
        "shutdowns": (186, 1033),  # the second: a sleep ends with the first tenth of the timeout
        "stops": (2113, 20108),  # a tell to a stopped actor; a join that closes a circle
        "streams": (153, 2016, 10247),  # the last: the wait for an item closes a circle
        "virtual actors": (172, 10210),  # the second: a circle while `b` handles earlier messages
    }.items()
    for seed in seeds_of_family
}


@pytest.mark.parametrize("order", ["any", "asyncio"])
@pytest.mark.parametrize("name", ONCE_MISSED)
def test_so_is_that_of_a_rare_scenario(name: str, order: str) -> None:
    assert_live_histories_are_simulated(CONDITIONS[order], ONCE_MISSED[name])


def test_a_refused_asker_may_continue_before_a_hook_that_began_after_the_refusal() -> None:
    scenario = scenario_of("hooks that wait", "asyncio loaded 50 3")
    assert_live_histories_are_simulated(CONDITIONS["asyncio"], scenario, load_seed=3)


@pytest.mark.parametrize("load_seed", range(8))
def test_other_load_interrupts_no_client_at_a_tell(load_seed: int) -> None:
    client = Work((Sleep(0), Sleep(0), Sleep(0), Tell("a"), Tell("a"), Tell("a")), "async")
    scenario = Scenario((client, client), a=Kind(capacity=10))
    assert_live_histories_are_simulated(CONDITIONS["asyncio"], scenario, load_seed)


def assert_messages_stay_in_order(scenario: Scenario, seed: int = 0) -> None:
    history: list[str] = []

    async def play() -> None:
        await scenario.play(scenario.make_system(), history)

    simulate(play, seed, max_delay=1)
    assert history[-1] == END
    for actor in "ab":
        sent = [entry.split(":")[0] for entry in history if entry.endswith(f"sent to {actor}")]
        handled = [entry.split(":")[0] for entry in history if entry.endswith(f"by /{actor}")]
        waiting = iter(sent)
        assert all(message in waiting for message in handled), history


@pytest.mark.parametrize("family", ["combinators", "tasks", "timers", "handlers", "restarts"])
def test_no_simulated_message_overtakes_an_earlier_one_to_the_same_actor(family: str) -> None:
    for seed in seeds(60, gate=6):
        check = partial(assert_messages_stay_in_order, seed=seed)
        check_with_shrinking(check, scenario_of(family, str(seed)))


def test_a_history_that_no_order_has_is_refused() -> None:
    scenario = Scenario((Work((Tell("a"), Ask("a")), "async"),))
    history = live_history(scenario, "all")
    first, second = (history.index(f"0.{step}: handled by /a") for step in (0, 1))
    history[first], history[second] = history[second], history[first]
    with pytest.raises(AssertionError, match="but not any order of the simulator"):
        assert_simulated(scenario, history, CONDITIONS["any"])


def test_the_time_for_direct_calls_changes_the_live_history() -> None:
    scenario = Scenario((Work((Both("race", (Ask("a"),), ()),), "program"),))
    assert "0.0: 0.0a" in live_history(scenario, "all")
    assert "0.0: 0.0b" in live_history(scenario, "no")


def test_a_failure_shrinks_to_a_small_scenario() -> None:
    asks = (Tell("b"), Ask("a", Work((Sleep(2),), "async")))
    scenario = Scenario((Work((Sleep(1), Both("gather", asks, asks))), Work(asks, "program")))
    assert shrunk(scenario, lambda each: "Ask" in repr(each)) == Scenario((Work((Ask("a"),)),))


def test_a_timeout_while_shrinking_does_not_hide_the_failure() -> None:
    def check(numbers: tuple[int, ...]) -> None:
        if len(numbers) < 2:
            pytest.fail("Timeout")  # as pytest-timeout does
        raise AssertionError("no order has it")

    with pytest.raises(AssertionError, match="no order has it") as raised:
        check_with_shrinking(check, (1, 2, 3))
    assert raised.value.__notes__ == ["in (2, 3)"]
