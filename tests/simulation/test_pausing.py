"""Every workflow pauses once, so that the others run between two of its steps."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from itertools import permutations
from pathlib import Path
from typing import Any

import pytest
from hypothesis import Phase, given, settings
from simulation.stale_cache import connection, serving

from effactor import Actor, ActorRef, Do, free_ask, free_call, free_sleep, free_tell, program
from effactor.durable import Durable
from effactor.interpreters import Simulation, explore
from effactor.testing import World, explore_races, worlds
from effactor_interpreters.simulation.exploration.search_loop import SearchOutcome, search
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.strategies.pausing import Pausing

pytestmark = pytest.mark.search

NAMES = "abcd"
STEPS = 5
LOG: ActorRef[str] = ActorRef.at("/log")


class Log(Actor[str]):
    def __init__(self, log: list[str]) -> None:
        self.log = log

    def on_receive(self, name: str) -> None:
        self.log.append(name)


def pausing(test: Any, runs: int, **conditions: Any) -> SearchOutcome:
    trials = Trials(as_scenario("explore", test), 0, 10_000).with_conditions(**conditions)
    found = search(Pausing(0), trials, runs)
    assert found.failing is None, found.failing
    return found


def logs_of(run_all: Any, runs: int, **conditions: Any) -> list[str]:
    """Return, for each run, the names of the workflows in the order of their steps."""
    logs: list[list[str]] = []

    async def test(sim: Simulation) -> None:
        logs.append([])
        await sim.system.spawn(lambda: Log(logs[-1]), "log")
        await run_all(sim, logs[-1])

    pausing(test, runs, **conditions)
    return ["".join(log) for log in logs]


def missing_pauses(logs: list[str], names: str = NAMES) -> list[str]:
    """List the ways in which one workflow has never lain between two steps of another."""
    missing = []
    for outer, inner in permutations(names, 2):
        seen = {"".join(name for name in log if name in {outer, inner}) for log in logs}
        wanted = [outer * n + inner * STEPS + outer * (STEPS - n) for n in range(1, STEPS)]
        missing += [each for each in wanted if each not in seen]
    return missing


async def tasks_that(step: Callable[[str], Awaitable[object]], names: str = NAMES) -> None:
    async def work(name: str) -> None:
        for _ in range(STEPS):
            await step(name)

    await asyncio.gather(*map(work, names))


async def programs_that(sim: Simulation, step: Callable[[str], Any]) -> None:
    @program
    def work(name: str) -> Do[None, Any]:
        for _ in range(STEPS):
            yield from step(name)

    await asyncio.gather(*(sim.system.run_free(work(name)) for name in NAMES))


async def asking_programs(sim: Simulation, log: list[str]) -> None:
    await programs_that(sim, lambda name: free_ask(LOG, name))


async def calling_programs(sim: Simulation, log: list[str]) -> None:
    async def call(name: str) -> None:
        log.append(name)

    await programs_that(sim, lambda name: free_call(call, name))


async def telling_programs(sim: Simulation, log: list[str]) -> None:
    audit = await sim.system.spawn(lambda: Log([]), "audit")
    await programs_that(sim, lambda name: free_tell(LOG, name).then(free_ask(audit, name)))
    await sim.system.run_free(free_ask(LOG, ""))


async def sleeping_programs(sim: Simulation, log: list[str]) -> None:
    # `free_sleep` is never late, so a workflow can pause only at a reply.
    wait = free_sleep(0.02).then(free_ask(LOG, ""))
    await programs_that(sim, lambda name: wait.then(free_ask(LOG, name)))


async def yielding_tasks(sim: Simulation, log: list[str]) -> None:
    async def step(name: str) -> None:
        log.append(name)
        await asyncio.sleep(0)

    await tasks_that(step)


async def sleeping_tasks(sim: Simulation, log: list[str], names: str = NAMES) -> None:
    async def step(name: str) -> None:
        await asyncio.sleep(0.02)
        log.append(name)

    await tasks_that(step, names)


async def tasks_with_subtasks(sim: Simulation, log: list[str]) -> None:
    await tasks_that(lambda name: asyncio.create_task(sim.system.run_free(free_ask(LOG, name))))


async def grandchildren(sim: Simulation, log: list[str]) -> None:
    await asyncio.create_task(yielding_tasks(sim, log))


async def threads(sim: Simulation, log: list[str]) -> None:
    def work(name: str) -> None:
        for _ in range(STEPS):
            time.sleep(0.001)
            log.append(name)

    await asyncio.gather(*(asyncio.to_thread(work, name) for name in NAMES))


async def clients_of_a_server(sim: Simulation, log: list[str]) -> None:
    async with serving(), AsyncExitStack() as stack:
        requests = {name: await stack.enter_async_context(connection()) for name in NAMES}

        async def step(name: str) -> None:
            await requests[name]("row")
            log.append(name)

        await tasks_that(step)


async def durable_runs(sim: Simulation, log: list[str]) -> None:
    def call(name: str) -> None:
        log.append(name)

    @program
    def work(name: str) -> Do[None]:
        for _ in range(STEPS):
            yield from free_call(call, name)

    async with Durable(sim.system, "runs.db", [work]) as durable:
        await asyncio.gather(*(durable.run(work(name), id=name) for name in NAMES))


async def durable_runs_of_one_starter(sim: Simulation, log: list[str]) -> None:
    def call(name: str) -> None:
        log.append(name)

    @program
    def work(name: str) -> Do[None]:
        for _ in range(STEPS):
            yield from free_call(call, name)

    async with Durable(sim.system, "runs.db", [work]) as durable:
        for name in NAMES:
            await durable.start(work(name), id=name)
        for name in NAMES:
            await durable.result(name)


@pytest.mark.parametrize(
    ("run_all", "yield_points"),
    [
        (asking_programs, STEPS),
        (calling_programs, STEPS),
        (telling_programs, 2 * STEPS),
        (sleeping_programs, 3 * STEPS),
        (yielding_tasks, STEPS),
        (sleeping_tasks, STEPS),
        (tasks_with_subtasks, STEPS),
        (grandchildren, STEPS),
        (threads, STEPS + 2),
        (clients_of_a_server, 2 * STEPS),
        (durable_runs, STEPS),
    ],
)
def test_every_workflow_gets_into_every_pause_of_every_other_one(
    run_all: Any, yield_points: int
) -> None:
    # Two runs for each yield point, and one that guesses. Up to two runs only learn the routes.
    assert missing_pauses(logs_of(run_all, 2 + 3 * yield_points)) == []


def test_each_durable_run_pauses_on_its_own_although_one_task_starts_them_all() -> None:
    logs = " ".join(logs_of(durable_runs_of_one_starter, 2 + 3 * STEPS))
    for outer, inner in permutations(NAMES, 2):
        of_pair = "".join(name for name in logs if name in {outer, inner, " "})
        assert outer + inner * STEPS + outer in of_pair


def test_more_workflows_need_no_more_runs() -> None:
    names = "abcdefghijklmnopqrst"

    async def run_all(sim: Simulation, log: list[str]) -> None:
        ref = await sim.system.get_actor("/log")
        assert ref is not None
        await tasks_that(ref.ask, names)

    assert missing_pauses(logs_of(run_all, 1 + 3 * STEPS), names) == []


def test_workflows_run_in_groups_if_their_sleeps_would_use_up_max_delay() -> None:
    names = "abcdefghijkl"
    logs = logs_of(lambda sim, log: sleeping_tasks(sim, log, names), 60, max_delay=0.35)
    assert len(missing_pauses(logs, names)) < 0.2 * len(missing_pauses([], names))


def test_a_pause_that_blocks_the_others_becomes_rare() -> None:
    names = "abcdefghij"

    async def run_all(sim: Simulation, log: list[str]) -> None:
        lock = asyncio.Lock()

        async def step(name: str) -> None:
            async with lock:
                await asyncio.sleep(0)
                log.append(name)
            await asyncio.sleep(0)

        await tasks_that(step, names)

    assert len(missing_pauses(logs_of(run_all, 60), names)) < 0.2 * len(missing_pauses([], names))


def test_a_timeout_within_reach_hides_no_pause() -> None:
    async def run_all(sim: Simulation, log: list[str]) -> None:
        await programs_that(sim, lambda name: free_ask(LOG, name, timeout=0.5).attempt())

    # One more run for each step lets it time out.
    assert missing_pauses(logs_of(run_all, 2 + 5 * STEPS)) == []


def test_workflows_that_poll_for_a_paused_one_let_it_continue() -> None:
    async def test(sim: Simulation) -> None:
        log: list[str] = []
        ref = await sim.system.spawn(lambda: Log(log))

        async def poll() -> None:
            while log.count("a") < STEPS:
                await ref.ask("poll")

        await asyncio.gather(poll(), poll(), tasks_that(ref.ask, "a"))
        assert len(log) < 200

    pausing(test, 20)


class Window:
    """Two long workflows, of which one fails if it lies wholly in one pause of the other."""

    def __init__(self) -> None:
        self.log: list[str] = []

    async def work(self, name: str) -> None:
        for _ in range(20):
            self.log.append(name)
            await asyncio.sleep(0)

    def was_hit(self) -> bool:
        return "".join(self.log) == "a" * 13 + "b" * 20 + "a" * 7


async def narrow_window() -> None:
    window = Window()
    await asyncio.gather(window.work("a"), window.work("b"))
    assert not window.was_hit()


def test_it_is_a_part_of_the_default_strategy() -> None:
    assert explore(narrow_window, 130, strategy="pos").ok
    assert not explore(narrow_window, 130).ok


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="the search finds the window")
@pytest.mark.explore(schedules=130)
async def test_it_is_the_default_of_the_plugin() -> None:
    await narrow_window()


def test_it_is_the_default_of_explore_races() -> None:
    window = Window()

    async def first() -> None:
        await window.work("a")

    async def second() -> None:
        await window.work("b")

    assert not explore_races(first, second, setup=window.log.clear, observe=window.was_hit).ok


def test_the_examples_of_hypothesis_draw_other_pauses() -> None:
    @settings(max_examples=100, derandomize=True, database=None, phases=[Phase.generate])
    @given(worlds())
    def test(world: World) -> None:
        world.run(narrow_window)

    with pytest.raises(AssertionError, match="was_hit"):
        test()


LIBRARY = """
import asyncio

async def handshake():
    for _ in range(12):
        await asyncio.sleep(0)
"""


def test_the_waits_of_the_user_come_before_those_within_a_call_of_a_library() -> None:
    library: dict[str, Any] = {}
    installed = Path(pytest.__file__).parents[1] / "driver.py"
    exec(compile(LIBRARY, installed, "exec"), library)  # noqa: S102

    async def run_all(sim: Simulation, log: list[str]) -> None:
        async def step(name: str) -> None:
            log.append(name)
            await library["handshake"]()
            await asyncio.sleep(0)

        await tasks_that(step)

    # Of the 13 waits of a step, the first in the call and the user's own are tried first.
    assert missing_pauses(logs_of(run_all, 2 + 3 * 2 * STEPS)) == []
