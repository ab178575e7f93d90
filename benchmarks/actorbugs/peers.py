"""Who finds the races in plain asyncio code: `python -m benchmarks.actorbugs.peers`.

effactor's simulator beside the tools on PyPI that run a coroutine function under many schedules.
They are in the dependency group `bench`, two of them for Python 3.12 and later. Two more cannot run
these programs: frontrun orders the workers that it is given, and not the tasks that they start;
seedloop orders the messages of its own network.
"""

from __future__ import annotations

import argparse
import gc
import multiprocessing
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from importlib import import_module
from importlib.util import find_spec
from multiprocessing.connection import Connection
from statistics import median

from benchmarks.actorbugs.arguments import count
from benchmarks.actorbugs.bug import Scenario
from benchmarks.actorbugs.catalogue import RACES
from benchmarks.actorbugs.tables import table
from effactor.interpreters import explore

JITTER = 0.01
"""Seconds by which a sleep may last longer: the default of effactor's simulator."""

TIMEOUT = 60.0
"""Seconds after which a search is stopped."""


def with_effactor(test: Scenario, first: int, limit: int) -> tuple[bool, int]:
    verdict = explore(test, limit, first)
    return not verdict.ok, verdict.runs


def with_detangle(test: Scenario, first: int, limit: int) -> tuple[bool, int]:
    detangle = import_module("detangle")
    options = {"shrink": False, "database": False, "timer_jitter": JITTER}
    try:
        return False, detangle.explore(test, runs=limit, seed=first, **options).runs
    except detangle.BugFound as found:
        return True, found.report.runs


def with_simloom(test: Scenario, first: int, limit: int) -> tuple[bool, int]:
    failures = import_module("simloom").explore(test, runs=limit, start_seed=first).failures
    return bool(failures), failures[0].seed - first + 1 if failures else limit


def with_simloop(test: Scenario, first: int, limit: int) -> tuple[bool, int]:
    report = import_module("simloop").explore(test, range(first, first + limit))
    return report is not None, limit if report is None else report.seeds_passed + 1


TOOLS: dict[str, Callable[[Scenario, int, int], tuple[bool, int]]] = {
    "effactor": with_effactor,
    "detangle": with_detangle,
    "simloom": with_simloom,
    "simloop": with_simloop,
}
"""By name: a function of the test, the first seed and the most schedules to try, which returns
whether one failed, and how many were run."""


@dataclass(frozen=True, slots=True)
class Search:
    """What one tool did with one test.

    Attributes:
        failed: Whether a schedule failed; None if the tool was stopped after `TIMEOUT` seconds.
        schedules: How many were run.
        milliseconds: Of processor time, for each of them.
    """

    failed: bool | None
    schedules: int
    milliseconds: float


def search(tool: str, test: Scenario, first: int, limit: int) -> Search:
    """Let a tool look for a failure, in a process of its own: one that hangs can be stopped.

    Args:
        tool: Its name.
        test: What to run.
        first: The first seed.
        limit: The most schedules to try.
    """
    # Forked, so that it need not import everything again.
    processes = multiprocessing.get_context("fork")
    here, there = processes.Pipe()
    process = processes.Process(target=_search, args=(there, tool, test, first, limit))
    process.start()
    there.close()
    try:
        return here.recv() if here.poll(TIMEOUT) else Search(None, limit, 0)
    finally:
        process.kill()
        process.join()


def _search(answer: Connection, tool: str, test: Scenario, first: int, limit: int) -> None:
    # Some tools collect garbage after each schedule, and what is imported here is not theirs.
    gc.freeze()
    TOOLS[tool](test, first, 1)  # imports what it needs
    begin = time.process_time()
    failed, schedules = TOOLS[tool](test, first, limit)
    answer.send(Search(failed, schedules, (time.process_time() - begin) * 1000 / schedules))


def row(name: str, found: Sequence[Sequence[Search]]) -> list[str]:
    """Write the median of the schedules that each tool needed, and with how many seeds it had none.

    Args:
        name: The program.
        found: What each tool did with each seed.
    """
    cells = [name]
    for searches in found:
        missed = sum(not one.failed for one in searches)
        schedules = f"{median(one.schedules for one in searches):g}"
        cells.append(
            "not found"
            if missed == len(searches)
            else f"{schedules}, {missed} missed"
            if missed
            else schedules
        )
    return cells


def main(arguments: list[str] | None = None) -> int:
    """Let each tool look for each race, and print a table in Markdown.

    Args:
        arguments: Of the command line; None for those of the process.

    Returns:
        The exit status: 1 if the first tool misses a race with some seed, or fails a fixed twin.
    """
    parser = argparse.ArgumentParser(prog="python -m benchmarks.actorbugs.peers")
    parser.add_argument("--seeds", type=count, default=5, help="how many searches")
    parser.add_argument("--limit", type=count, default=1000, help="schedules to try in each")
    parser.add_argument("--tool", choices=TOOLS, action="append", help="may be given again")
    options = parser.parse_args(arguments)
    tools = [name for name in options.tool or TOOLS if find_spec(name) is not None]
    firsts = [seed * options.limit for seed in range(options.seeds)]
    found: list[list[list[Search]]] = []
    twins: list[list[Search]] = []
    for bug in RACES:
        print(f"{bug.name} ...", file=sys.stderr)
        found.append(
            [[search(tool, bug.scenario, one, options.limit) for one in firsts] for tool in tools]
        )
        twins.append([search(tool, bug.fixed, 0, options.limit) for tool in tools])
    by_tool = list(zip(*found, strict=True))
    complete = [sum(all(one.failed for one in each) for each in mine) for mine in by_tool]
    passed = [sum(one.failed is False for one in mine) for mine in zip(*twins, strict=True)]
    times = [median(one.milliseconds for one in mine) for mine in zip(*twins, strict=True)]
    rows = [
        *(row(bug.name, each) for bug, each in zip(RACES, found, strict=True)),
        ["**found with every seed**", *(f"{number} of {len(RACES)}" for number in complete)],
        ["**fixed twins that pass**", *(f"{number} of {len(RACES)}" for number in passed)],
        ["**ms a schedule, median**", *(f"{time:.2f}" for time in times)],
    ]
    print(table(["program", *tools], rows))
    return int(min(complete[0], passed[0]) < len(RACES))


if __name__ == "__main__":
    sys.exit(main())
