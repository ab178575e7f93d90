"""Long runs: the processor time and the memory until a failure of 10,000 steps has its report.

Each test runs in a process of its own, with the default options. The figures include the start of
that process, the search, the text of the report, the failure page and a replay of the token.
"""

import asyncio
import sys
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from resource import RUSAGE_SELF, getrusage
from typing import Final, NamedTuple, override

from benchmarks.measuring import MEMORY_MARGIN, TIME_MARGIN, Effort, Row, at_most
from effactor import Actor, ActorRef, Do, free_ask, free_sleep, free_tell, program
from effactor.errors import AskFailed, AskTimeout
from effactor.interpreters import Simulation, explore, replay

TOPIC: Final = "long runs"

STEPS: Final = 10_000
_HEARTS: Final = 20
_TASKS: Final = 10


class Log(Actor[str]):
    def __init__(self) -> None:
        self.messages: list[str] = []

    @override
    def on_receive(self, message: str) -> None:
        self.messages.append(message)


class Heart(Actor[str]):
    def __init__(self, log: ActorRef[str]) -> None:
        self._log = log

    @override
    def on_receive(self, message: str) -> None:
        if message == "start":
            self.context.every(1, "tick")
        else:
            self._log.tell_nowait("alive")


@program
def write(log: ActorRef[str], text: str, times: int) -> Do[None, AskFailed]:
    for _ in range(times):
        yield from free_ask(log, text)


def _text_of_two_writers(sim: Simulation, steps: int) -> str:
    log = sim.spawn(Log)
    sim.run_all([write(log, text, steps // 4) for text in ("a", "b")])
    return "".join(sim.actor(log).messages)


def in_every_order(sim: Simulation, steps: int) -> bool:
    return _text_of_two_writers(sim, steps) == ""


def in_another_order(sim: Simulation, steps: int) -> bool:
    return _text_of_two_writers(sim, steps).count("ab") < steps // 5


def _beat(sim: Simulation, steps: int) -> ActorRef[str]:
    """Let heartbeats go to a log for about this many steps, and return between two beats."""
    log = sim.spawn(Log, "log")
    for _ in range(_HEARTS):
        sim.run(free_tell(sim.spawn(lambda: Heart(log)), "start"))
    sim.run(free_sleep(steps // (4 * _HEARTS) + 0.5))
    return log


def with_heartbeats(sim: Simulation, steps: int) -> bool:
    return "done" in sim.actor(_beat(sim, steps)).messages


def with_a_slow_reply(sim: Simulation, steps: int) -> bool:
    log = _beat(sim, steps)
    try:
        sim.run(free_ask(log, "last", timeout=0.2))
    except AskTimeout:
        return False
    return True


async def with_tasks(_sim: Simulation, steps: int) -> bool:
    total = 0
    rounds = steps // (2 * _TASKS)

    async def count() -> None:
        nonlocal total
        for _ in range(rounds):
            seen = total
            await asyncio.sleep(0.01)
            total = seen + 1

    await asyncio.gather(*(count() for _ in range(_TASKS)))
    return total == rounds * _TASKS


def in_a_livelock(sim: Simulation, _steps: int) -> None:
    if not in_another_order(sim, 100):
        _text_of_two_writers(sim, sys.maxsize)


TESTS: Final = (
    in_every_order,
    in_another_order,
    with_heartbeats,
    with_a_slow_reply,
    with_tasks,
    in_a_livelock,
)


class Cost(NamedTuple):
    seconds: float
    megabytes: float
    steps: int
    orders: int


def _cost_of_report(test: Callable[[Simulation, int], object], steps: int) -> Cost:
    def scenario(sim: Simulation) -> object:
        return test(sim, steps)

    verdict = explore(scenario)
    failure = verdict.failure
    if failure is None:
        raise AssertionError(verdict)
    failure.explain()
    failure.html()
    run = replay(scenario, failure.token)
    if type(run.error) is not type(failure.error):
        raise AssertionError(run)
    units_per_megabyte = 1e6 if sys.platform == "darwin" else 1e3
    megabytes = getrusage(RUSAGE_SELF).ru_maxrss / units_per_megabyte
    return Cost(time.process_time(), megabytes, run.steps, verdict.runs)


async def rows(effort: Effort) -> list[Row]:
    steps = effort.size(STEPS, tiny=20)
    found: list[Row] = []
    for test in TESTS[: effort.size(len(TESTS), tiny=1)]:
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            cost = await asyncio.wrap_future(process.submit(_cost_of_report, test, steps))
        what = f"a failure {test.__name__.replace('_', ' ')}"
        detail = f"{cost.steps:,} steps, found in order {cost.orders}"
        target = at_most(12, TIME_MARGIN)
        found.append(Row(TOPIC, f"{what}: time", cost.seconds, "s", detail, target))
        target = at_most(110, MEMORY_MARGIN)
        found.append(Row(TOPIC, f"{what}: memory", cost.megabytes, "MB", "", target))
    return found
