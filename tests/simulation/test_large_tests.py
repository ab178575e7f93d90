"""The search finds a race among many workflows, and the report names only those that race.

The gate plants each race in a small test, and the campaign in a large one.
"""

import asyncio
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from effort import SEED, sample
from simulation import large_shop as shop

from benchmarks.bugs.large_tests.figures import (
    named_in,
    names_every_culprit,
    names_no_bystander,
    names_only_culprits,
)
from benchmarks.bugs.large_tests.planted import RACES, PlantedTest, Race, plant
from benchmarks.bugs.large_tests.styles import STYLES
from benchmarks.bugs.large_tests.timed import TIMED_RACES, TIMED_STYLES
from effactor import Do, gather, program
from effactor.durable import Durable
from effactor.interpreters import Simulation, SimulationFailure, explore, replay

pytestmark = pytest.mark.search

RACE_BY_NAME = {race.name: race for race in RACES}


def failure_of(scenario: Callable[..., Any], **options: Any) -> SimulationFailure:
    failure = explore(scenario, 500, **options).failure
    assert failure is not None
    return failure


def without_list_of_events(page: str) -> str:
    return page.rpartition("<details")[0]


def large_test(race: Race) -> PlantedTest:
    return plant(race, 0, most_workflows=10, most_steps=14)


def small_test(race: Race) -> PlantedTest:
    """Keep the culprits and three bystanders of the large test, each with four requests."""
    test = large_test(race)
    bystanders = [index for index in range(len(test.workflows)) if index not in test.culprits]
    kept = [test.workflows[index] for index in sorted([*test.culprits, *bystanders[:3]])]
    shorter = [replace(each, requests=each.requests[:4], place=each.place % 4) for each in kept]
    return replace(test, workflows=shorter)


PLANTED_RACES = [
    ("programs", "late cancellation"),
    ("programs", "revived order"),
    ("programs", "two replicas down"),
    ("tasks", "half a transfer"),
    ("tasks", "seat sold twice"),
    ("sleeping tasks", "lost update"),
    ("threads", "stale cache"),
]


@pytest.mark.parametrize(
    ("style", "race", "make_test"),
    [
        *((*case, small_test) for case in PLANTED_RACES),
        *(pytest.param(*case, large_test, marks=pytest.mark.campaign) for case in PLANTED_RACES),
        pytest.param("durable runs", "lost update", large_test, marks=pytest.mark.campaign),
    ],
)
def test_a_planted_race_is_found_and_only_its_culprits_are_named(
    style: str, race: str, make_test: Callable[[Race], PlantedTest]
) -> None:
    test = make_test(RACE_BY_NAME[race])
    failure = failure_of(STYLES[style](test))
    assert str(failure.error) == race
    assert names_only_culprits(test, failure), failure.explain()
    assert named_in(failure._details.race) == test.culprits
    assert named_in(without_list_of_events(failure.html())) == test.culprits
    assert explore(STYLES[style](replace(test, is_fixed=True)), 10).ok


@pytest.mark.parametrize(
    ("style", "make_test"),
    [
        ("programs", small_test),
        pytest.param("programs", large_test, marks=pytest.mark.campaign),
        pytest.param("tasks", large_test, marks=pytest.mark.campaign),
    ],
)
@pytest.mark.parametrize("race", TIMED_RACES, ids=lambda race: race.name)
def test_a_race_that_needs_time_is_found_and_its_culprits_are_named(
    style: str, race: Race, make_test: Callable[[Race], PlantedTest]
) -> None:
    test = make_test(race)
    failure = failure_of(TIMED_STYLES[style](test))
    assert str(failure.error) == race.name
    assert names_no_bystander(test, failure), failure.explain()
    assert names_every_culprit(test, failure), failure.explain()
    assert explore(TIMED_STYLES[style](replace(test, is_fixed=True)), 20).ok


@pytest.mark.campaign
@pytest.mark.parametrize("style", ["programs", "tasks"])
@pytest.mark.parametrize("race", ["lost update", "stale cache"])
def test_a_race_that_needs_one_pause_is_found_with_any_seed(style: str, race: str) -> None:
    test = plant(RACE_BY_NAME[race], SEED, most_workflows=15, most_steps=25)
    failure = failure_of(STYLES[style](test), seed=SEED)
    assert names_only_culprits(test, failure), failure.explain()


@pytest.mark.parametrize("race", RACES, ids=lambda race: race.name)
def test_the_culprits_of_a_fixed_twin_pass_in_each_order_and_those_of_the_race_do_not(
    race: Any,
) -> None:
    test = plant(race, 0)
    culprits = [replace(w, requests=w.requests[:1], place=0) for w in test.workflows if w.role]
    small = replace(test, workflows=culprits)
    assert not explore(STYLES["programs"](small), 300).ok
    schedules = sample(gate=100, campaign=300)
    assert explore(STYLES["programs"](replace(small, is_fixed=True)), schedules).ok


SENTENCES = {
    "stale price": (
        r"SetPrice\('oil', 9\) from reprice#1 came between GetPrice\('oil'\) and "
        r"SetPrice\('oil', 5\) from checkout#[258]"
    ),
    "late cancellation": (
        r"Move\(8, 'shipped', 'paid'\) from checkout#8 came between Status\(8\) and "
        r"Move\(8, 'cancelled', ''\) from cancel#1"
    ),
    "revived order": (
        r"Move\(5, 'paid', ''\) from fraud_check#1 came between Move\(5, 'paid', 'new'\) and "
        r"Move\(5, 'shipped', 'paid'\) from checkout#5; and Move\(5, 'cancelled', 'held'\) from "
        r"support#1 came before Move\(5, 'paid', ''\) from fraud_check#1"
    ),
}


@pytest.mark.parametrize("race", shop.CULPRITS)
def test_the_report_on_the_shop_names_the_messages_that_race(race: str) -> None:
    failure = failure_of(shop.shop(race))
    assert re.fullmatch(SENTENCES[race], failure._details.race)
    drawn = {record.source for record in failure.trace if record.step in failure._details.relevant}
    programs = [path[1:].partition("#")[0] for path in drawn if "#" in path]
    assert sorted(programs) == sorted(shop.CULPRITS[race])
    assert replay(shop.shop(race), failure._details.passing_token).ok


async def in_tasks(sim: Simulation, programs: list[Any]) -> None:
    await asyncio.gather(*map(sim.system.run_free, programs))


async def in_branches(sim: Simulation, programs: list[Any]) -> None:
    await sim.system.run_free(gather(programs))


async def in_forks(sim: Simulation, programs: list[Any]) -> None:
    @program
    def everything() -> Do[None, Any]:
        forks = []
        for each in programs:
            forks += [(yield from each.fork())]
        for fork in forks:
            yield from fork.join()

    await sim.system.run_free(everything())


async def beside_a_heartbeat(sim: Simulation, programs: list[Any]) -> None:
    async def beat() -> None:
        while not service.done():  # noqa: ASYNC110
            await asyncio.sleep(0.1)

    service = asyncio.create_task(in_tasks(sim, programs))
    await asyncio.gather(service, beat())


async def in_durable_runs(sim: Simulation, programs: list[Any]) -> None:
    async with Durable(
        sim.system, "shop.db", [shop.checkout, shop.cancel, shop.reprice]
    ) as durable:
        for number, each in enumerate(programs):
            await durable.start(each, id=f"order-{number}")
        for number in range(len(programs)):
            await durable.result(f"order-{number}")


@pytest.mark.parametrize(
    "orders", [(8, 9), pytest.param((7, 8, 9, 10), marks=pytest.mark.campaign)], ids=["two", "four"]
)
@pytest.mark.parametrize(
    "run_all", [in_tasks, in_branches, in_forks, beside_a_heartbeat, in_durable_runs]
)
def test_it_does_not_matter_how_the_test_starts_its_workflows(
    run_all: Any, orders: tuple[int, ...]
) -> None:
    race = "late cancellation"

    async def test(sim: Simulation) -> None:
        for name, actor in shop.ACTORS.items():
            await sim.system.spawn(actor, name)
        checkouts = [shop.checkout(race, order) for order in orders]
        await run_all(sim, [*checkouts, shop.cancel(race, 8), shop.reprice()])
        shop.check(sim)

    failure = failure_of(test)
    messages = re.findall(r"\w+\(.*?\)", failure._details.race)
    assert messages == ["Move(8, 'shipped', 'paid')", "Status(8)", "Move(8, 'cancelled', '')"]
    assert not re.search(r"Move\((7|9|10),", failure.explain(250))
    assert "needs:" not in failure.explain()


@pytest.mark.process
def test_another_process_finds_the_same_token_and_replays_it() -> None:
    failure = failure_of(shop.shop("late cancellation"))
    code = f"""
from simulation.large_shop import shop
from effactor.interpreters import explore, replay
print(replay(shop("late cancellation"), {failure.token!r}).error)
print(explore(shop("late cancellation"), 500).failure.token)
"""
    folder = Path(shop.__file__).parents[1]
    printed = subprocess.check_output([sys.executable, "-c", code], cwd=folder, text=True)
    assert printed.splitlines() == [str(failure.error), failure.token]
