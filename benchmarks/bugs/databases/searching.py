"""The searches of effactor, with its default settings.

Times are the processor time of this process, without that of the servers, and include `reset`.
"""

import asyncio
import gc
import time
from dataclasses import dataclass
from typing import Final

from benchmarks.bugs.databases.deployment import Deployment
from benchmarks.bugs.databases.scenarios import Scenario
from benchmarks.measuring import Comparison
from effactor.interpreters import Verdict, explore, replay

SIMULATED: Final = "simulated"
PLAIN: Final = "plain"


@dataclass(frozen=True)
class Finding:
    """A search in the service without its fixes.

    Attributes:
        runs: Up to the first failure, or all of them if there was none.
        is_found: Whether a run failed with the symptom of the bug, and its token does so again.
        reduction_seconds: For shrinking and explaining the failure.
    """

    runs: int
    is_found: bool
    search_seconds: float
    reduction_seconds: float


def find(scenario: Scenario, deployment: Deployment, seed: int, schedules: int) -> Finding:
    """Search for the bug, and replay the failure."""
    test = scenario.test(deployment, fixed=False)
    servers = deployment.servers
    began = time.process_time()
    search_ended = began

    def note_time(_runs: int, _steps: int) -> None:
        nonlocal search_ended
        search_ended = time.process_time()

    verdict = explore(
        test, schedules, seed, progress=note_time, servers=servers, reset=deployment.reset
    )
    reduction_seconds = time.process_time() - search_ended
    is_found = False
    if verdict.failure is not None and scenario.is_symptom(verdict.failure.error):
        again = replay(test, verdict.failure.token, servers=servers, reset=deployment.reset)
        is_found = scenario.is_symptom(again.error)
    return Finding(verdict.runs, is_found, search_ended - began, reduction_seconds)


def explore_fixed(
    scenario: Scenario, deployment: Deployment, schedules: int, seed: int = 0
) -> Verdict:
    """Search the service with its fixes."""
    test = scenario.test(deployment, fixed=True)
    return explore(test, schedules, seed, servers=deployment.servers, reset=deployment.reset)


def costs(scenario: Scenario, deployment: Deployment, runs: int, repetitions: int) -> Comparison:
    """Measure a run of the fixed service in a search, and on asyncio. Both connect anew."""
    test = scenario.test(deployment, fixed=True)

    async def plain_test() -> None:
        await test()
        await deployment.disconnect()

    def plain_cost(runs: int) -> float:
        gc.collect()
        began = time.process_time()
        for _ in range(runs):
            deployment.reset()
            asyncio.run(plain_test())
        return (time.process_time() - began) / runs

    def simulated_cost(runs: int, seed: int) -> float:
        gc.collect()
        began = time.process_time()
        verdict = explore_fixed(scenario, deployment, runs, seed)
        assert verdict.ok, str(verdict)
        return (time.process_time() - began) / verdict.runs

    # The first runs import modules and compile statements.
    plain_cost(1)
    simulated_cost(1, seed=0)
    samples: dict[str, list[float]] = {PLAIN: [], SIMULATED: []}
    for seed in range(repetitions):
        samples[PLAIN].append(plain_cost(runs))
        samples[SIMULATED].append(simulated_cost(runs, seed))
    return Comparison(samples, {})
