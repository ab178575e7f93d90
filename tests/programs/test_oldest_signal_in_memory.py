"""Of several signals that have arrived, the oldest wins a race, also without `Durable`."""

from typing import Any

import pytest
from signal_races import ACTIONS, RACES, RIVALS, jobs_until_stop, named

from effactor import ActorSystem, Do, free_call, free_wait_for_signal, gather, program, pure, race
from effactor.interpreters import Simulation, explore


@pytest.mark.parametrize("kind", RACES)
async def test_the_oldest_signal_wins_and_the_loser_stays(system: ActorSystem, kind: str) -> None:
    for signals in "ab", "ba", "abx", "ab", "ba":  # "x" stays, and is older than the later ones
        for name in signals:
            await system.signal(name)
        assert await system.run_free(RACES[kind]) == signals[0]
        assert await system.run_free(named(signals[1]).timeout(0)) == signals[1]


@pytest.mark.parametrize("kind", [kind for kind in RACES if kind != "timeouts of zero"])
@pytest.mark.parametrize("after", [None, 1])
def test_the_simulator_finds_no_order_in_which_a_later_signal_wins(
    kind: str, after: float | None
) -> None:
    for signals in "ab", "ba":

        def scenario(sim: Simulation, signals: str = signals) -> None:
            for name in signals:
                sim.signal(name, after=after and after + signals.index(name) * 10)
            assert sim.run(RACES[kind]) == signals[0]

        verdict = explore(scenario, 10, seed=0)
        assert verdict.ok, verdict


@pytest.mark.parametrize("kind", ["first is nested", "plain"])
async def test_the_first_of_two_signals_that_arrive_in_one_turn_wins(
    system: ActorSystem, kind: str
) -> None:
    signals = system._system.coordination.signals
    send = signals("a").put(None).then(signals("b").put(None)).delayed(0.01)
    winner, _ = await system.run_free(gather([RACES[kind], send]))
    assert winner == "a"


async def test_a_loop_of_races_reads_signals_in_the_order_of_sending(system: ActorSystem) -> None:
    for number, name in enumerate(["job", "job", "job", "stop", "job"]):
        await system.signal(name, number)
    assert await system.run_free(jobs_until_stop()) == [0, 1, 2]


async def test_the_oldest_signal_wins_before_a_later_branch_starts(system: ActorSystem) -> None:
    charges: list[int] = []
    await system.signal("cancel")
    await system.signal("other")
    assert await system.run_free(race(named("cancel"), free_call(charges.append, 5))) == "cancel"
    assert charges == []


@pytest.mark.parametrize("kind", RIVALS)
async def test_an_older_signal_of_another_name_lets_no_later_branch_act(
    system: ActorSystem, kind: str
) -> None:
    ACTIONS.clear()
    for name in "other", "cancel", "cancel":
        await system.signal(name)
    assert await system.run_free(race(named("cancel"), RIVALS[kind])) == "cancel"
    assert ACTIONS == []
    keeps_waiting = named("cancel").then(named("absent"))
    assert await system.run_free(race(keeps_waiting, RIVALS[kind])) == "acted"


async def test_a_nested_race_with_a_ready_loser_ends_before_a_later_signal_wins(
    system: ActorSystem,
) -> None:
    for name in "other", "b", "a":
        await system.signal(name)
    assert await system.run_free(race(named("a"), race(named("b"), pure("none")))) == "b"


async def test_a_branch_that_never_waits_does_not_hold_a_signal_back(system: ActorSystem) -> None:
    @program
    def spin() -> Do[None, Any]:
        while True:
            yield from gather([pure(None)])

    await system.signal("older")
    await system.signal("stop", "stopped")
    assert await system.run_free(race(free_wait_for_signal("stop"), spin())) == "stopped"
