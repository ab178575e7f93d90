"""Start private servers, and make a row of each figure."""

import gc
import math
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.bugs.databases import TOPIC, searching, with_frontrun
from benchmarks.bugs.databases.deployment import Deployment, deployed
from benchmarks.bugs.databases.scenarios import SCENARIOS, Scenario
from benchmarks.durable import MILLI, in_a_process
from benchmarks.measuring import RATIO_MARGIN, Effort, Row, at_least, at_most
from benchmarks.on_postgres import support

PARTS: Final = ("bugs", "fixes", "costs", "frontrun")
SEEDS: Final = 3
RUNS_TO_FIND: Final = 200
RUNS_TO_PASS: Final = 300
RUNS_IN_A_SAMPLE: Final = 25
SAMPLES: Final = 5
BASELINE_COST: Final = 2.7
"""The processor time of a simulated run over that of a plain run, in the costliest scenario."""


def measure(
    effort: Effort, scenarios: Sequence[Scenario] = SCENARIOS, parts: Collection[str] = PARTS
) -> Iterator[Row]:
    """Yield each row when it is known."""
    # Else each collection spends longer on the imported modules than on the runs.
    gc.collect()
    gc.freeze()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory()))
        new_postgres = support("postgres_node").new_postgres
        postgres = stack.enter_context(new_postgres(settings=["--deadlock_timeout=200ms"]))
        redis = support("redis_servers").RedisServer(folder)
        stack.callback(redis.stop)
        for scenario in effort.size(scenarios, tiny=scenarios[:1]):
            url = f"sqlite:///{folder}/bank.db" if scenario.on_sqlite else postgres.new_database()
            has_bug = scenario.symptom is not None
            with deployed(url, redis.url) as deployment:
                if "bugs" in parts and has_bug:
                    yield from _bug_rows(effort, scenario, deployment)
                if "fixes" in parts:
                    yield _fix_row(effort, scenario, deployment)
                if "costs" in parts and has_bug:
                    yield _cost_row(effort, scenario, deployment)
            if "frontrun" in parts and has_bug:
                yield from _frontrun_rows(effort, scenario, url, redis.url)


def _bug_rows(effort: Effort, scenario: Scenario, deployment: Deployment) -> Iterator[Row]:
    seeds = range(effort.times(SEEDS))
    findings = [searching.find(scenario, deployment, seed, RUNS_TO_FIND) for seed in seeds]
    runs = [finding.runs if finding.is_found else math.inf for finding in findings]
    seconds = median(finding.search_seconds for finding in findings)
    detail = f"by seed: {', '.join(map(str, runs))}; {seconds:.2g} s of CPU"
    what = f"{scenario.name}: found and replayed"
    yield Row(TOPIC, what, max(runs), "runs", detail, at_most(RUNS_TO_FIND))
    reduction = median(finding.reduction_seconds for finding in findings)
    yield Row(TOPIC, f"{scenario.name}: shrunk and explained", reduction, "s", "of CPU")


def _fix_row(effort: Effort, scenario: Scenario, deployment: Deployment) -> Row:
    runs = effort.times(RUNS_TO_PASS)
    verdict = searching.explore_fixed(scenario, deployment, runs)
    what = f"{scenario.name}: the fixed service passes"
    if verdict.failure is not None:
        target = at_least(runs)
        return Row(TOPIC, what, verdict.runs - 1, "runs", repr(verdict.failure.error), target)
    return Row(TOPIC, what, verdict.runs, "runs", f"{verdict.distinct} schedules", at_least(runs))


def _cost_row(effort: Effort, scenario: Scenario, deployment: Deployment) -> Row:
    runs = effort.size(RUNS_IN_A_SAMPLE, tiny=1)
    costs = searching.costs(scenario, deployment, runs, effort.times(SAMPLES))
    simulated = costs.seconds(searching.SIMULATED) * MILLI
    plain = costs.seconds(searching.PLAIN) * MILLI
    detail = f"{simulated:.0f} ms of CPU against {plain:.0f} ms on asyncio"
    ratio = costs.ratio(searching.SIMULATED, searching.PLAIN)
    what = f"{scenario.name}: a run"
    detail += costs.spread(searching.SIMULATED, searching.PLAIN)
    return Row(TOPIC, what, ratio, "x as long", detail, at_most(BASELINE_COST, RATIO_MARGIN))


def _frontrun_rows(
    effort: Effort, scenario: Scenario, database_url: str, redis_url: str
) -> Iterator[Row]:
    of_bug = {False: "found", True: "NOT FOUND", None: "UNDECIDED"}
    of_fix = {False: "FAILS", True: "passes", None: "is UNDECIDED"}
    runs = effort.size(RUNS_TO_FIND, tiny=2)
    for driver in ["aiosqlite"] if scenario.on_sqlite else ["asyncpg", "psycopg"]:
        # frontrun patches asyncio and the drivers too, so it gets a process of its own.
        searches: dict[bool, with_frontrun.Search] = in_a_process(
            with_frontrun.search, scenario, database_url, redis_url, driver, runs
        )
        bug = searches[False]
        fix = searches[True]
        detail = f"{of_bug[bug.holds]}; {bug.seconds:.2g} s of CPU"
        detail += f"; the fix {of_fix[fix.holds]} in {fix.runs} runs"
        yield Row(TOPIC, f"frontrun, {driver}: {scenario.name}", bug.runs, "runs", detail)
