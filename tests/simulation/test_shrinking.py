"""Failures are shrunk to the fewest faults, and then to the fewest deviations."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from faults.programs import Account, Add, Teller, moving
from racing_scenarios import count
from simulation.generated import MAX_DELAY
from simulation.rarities import measured, rare
from simulation.shrunk_failures import share

from benchmarks.bugs.actorbugs.deadlocks import dining_philosophers_5
from effactor import ActorRef, Do, free_sleep, free_tell, gather, program
from effactor.errors import Deadlock, Livelock, Violation
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay
from effactor.programs import buggify
from effactor_interpreters.simulation.choices.script import Script, ScriptChooser
from effactor_interpreters.simulation.choices.token import decode
from effactor_interpreters.simulation.exploration import trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.scenario.run import Setup
from effactor_interpreters.simulation.shrinking import shrink as shrinking


@pytest.mark.campaign
def test_nearly_all_failures_have_the_fewest_deviations_and_up_to_two_always() -> None:
    results = measured(range(26), seeds=1, limit=150, strategy="pos")
    assert len(results) >= 12
    assert max(result.fewest for result in results) > 2
    assert all(result.least == len(result.deviations) for result in results if result.fewest <= 2)
    assert share(results) >= 0.9  # of so few; 0.7 without reordering and without a search


@pytest.mark.campaign
def test_changes_that_mean_nothing_are_undone() -> None:
    # All philosophers have their first fork: in which order they took it does not matter, and
    # what happened between can as well come when it does by default.
    for seed in (1, 3, 6, 15):
        failure = explore(dining_philosophers_5, 1000, seed, "pos").failure
        assert failure is not None
        assert len(failure.deviations) == 4


@pytest.mark.search
def test_they_are_undone_beside_a_fault_too() -> None:
    def scenario(sim: Simulation) -> None:
        if buggify("everyone is hungry"):
            dining_philosophers_5(sim)

    failure = explore(scenario, 1000, 0, "pos", Faults(1, buggify=True)).failure
    assert failure is not None
    assert len(failure._details.faults) == 1
    assert len(failure.deviations) == 1 + 4
    again = replay(scenario, failure.token)
    assert type(again.error) is Deadlock
    assert again.deviations == failure.deviations


@pytest.mark.search
@pytest.mark.parametrize("seed", range(5))
def test_what_is_left_breaks_the_same_property(seed: int) -> None:
    """With the seeds 2 and 3 several are lost, so a smaller failure of another name exists."""
    broken: list[str] = []

    def scenario(sim: Simulation) -> None:
        counted = count(sim, 4)
        if counted < 4:
            broken.append(f"{4 - counted} of them were lost")
            raise Violation("goal", broken[-1], 0)

    failure = explore(scenario, seed=seed, strategy="random").failure
    assert failure is not None
    assert isinstance(failure.error, Violation)
    assert failure.error.name == broken[0]


@pytest.mark.search
def test_a_fault_that_plays_no_part_is_left_out() -> None:
    def scenario(sim: Simulation) -> None:
        account = sim.spawn(Account, "account")
        sim.run(gather([free_tell(account, Add(n)) for n in (1, 2)]))
        sim.settle()
        raise Violation("goal", "this fails anyway", 0)

    for seed in range(20):
        faults = Faults(3, crash=True, drop=True, duplicate=True, pause=True)
        failure = explore(scenario, 1, seed=seed, strategy="random", faults=faults).failure
        assert failure is not None
        assert failure.deviations == ()


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["random", "pos"])
def test_one_fault_is_left_of_many(strategy: str) -> None:
    faults = Faults(4, crash=True, pause=True, delay=True, slow=True, partition=True)
    for seed in range(5):
        failure = explore(moving(Teller), 2000, seed, strategy, faults).failure
        assert failure is not None
        assert len(failure.deviations) == len(failure._details.faults) == 1


@pytest.mark.search
def test_a_livelock_is_not_followed_by_a_search_for_runs_that_pass() -> None:
    runs = [0]

    @program
    def for_ever(account: ActorRef[Add]) -> Do[None]:
        while True:
            yield from free_tell(account, Add(1))

    def spins(sim: Simulation) -> None:
        runs[0] += 1
        account = sim.spawn(Account, "account")
        sim.run_all([for_ever(account), free_tell(account, Add(1))])

    failure = explore(spins, max_steps=100).failure
    assert failure is not None
    assert isinstance(failure.error, Livelock)
    # The run itself, and the audit.
    assert runs[0] == 2


@pytest.mark.search
def test_a_long_livelock_is_shrunk_in_fewer_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    @program
    def for_ever() -> Do[None]:
        while True:
            yield from free_sleep(1)

    def scenario(sim: Simulation) -> None:
        if count(sim, 4) == 1:
            sim.run(for_ever())

    def reruns() -> int:
        failure = explore(scenario, max_steps=200).failure
        assert failure is not None
        assert isinstance(failure.error, Livelock)
        return failure._details.reruns

    enough = reruns()
    assert enough > 10
    monkeypatch.setattr(trials, "steps_to_analyze", lambda _: 600)
    assert reruns() < enough


def overtaken_by_all(tasks: int, turns: int) -> Callable[[], Awaitable[None]]:
    """Make a test that fails if its tasks end in the reverse order, after some *turns* each."""

    async def test() -> None:
        ended: list[int] = []

        async def work(number: int) -> None:
            for _ in range(turns):
                await asyncio.sleep(0)
            ended.append(number)

        await asyncio.gather(*map(work, range(tasks)))
        assert ended != sorted(ended, reverse=True)

    return test


@pytest.mark.search
def test_nothing_can_be_removed_from_a_shrunk_failure_however_many_runs_that_takes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(shrinking, "MAX_SEARCH_RUNS", 3)  # the only limit on the number of runs
    scenario = overtaken_by_all(3, 4)
    for seed in range(3):
        failure = explore(scenario, seed=seed, strategy="random").failure
        assert failure is not None
        assert failure._details.reruns > 3
        assert not failure.is_cut_short
        recording = decode(failure.token, None)
        setup = Setup(as_scenario("replay", scenario), recording.seed, 10_000, recording.conditions)
        deviations = recording.script.deviations
        for removed in deviations:
            script = Script(tuple(each for each in deviations if each is not removed))
            with guarded():
                assert setup.repeat(ScriptChooser(script, "places")).ok


@pytest.mark.campaign
def test_shrinking_counts_its_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    runs = [0]

    def counted(function: Any) -> Any:
        def call(*args: Any, **kwargs: Any) -> Any:
            runs[0] += 1
            return function(*args, **kwargs)

        return call

    def shrink(failing: Any, *ways: Any) -> Any:
        return shrinking.shrink(failing, *map(counted, ways))

    monkeypatch.setattr(trials, "shrink", shrink)
    shrunk = 0
    for seed in range(4):
        scenario = rare(seed)
        if scenario is None:
            continue
        runs[0] = 0
        failure = explore(scenario, 100, seed=seed, strategy="pos", max_delay=MAX_DELAY).failure
        if failure is not None:
            shrunk += 1
            assert failure._details.reruns == runs[0]
    assert shrunk >= 2
