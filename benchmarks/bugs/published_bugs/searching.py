"""One tool looks for one bug, in the environment of one release; `__main__` starts this.

The arguments are the tool, the bug, the module of the library, the most schedules of a search, and
the number of searches. For each search it prints a line of JSON: the schedules, and the error.
"""

import asyncio
import json
import logging
import sys
import warnings
from importlib import import_module
from typing import Any, Final

from benchmarks.bugs.published_bugs.catalogue import BUGS, Bug
from benchmarks.bugs.published_bugs.fakes import WORK
from effactor.interpreters import explore
from effactor.testing import cancel_anywhere


def with_effactor(bug: Bug, library: Any, seed: int, limit: int) -> tuple[int, str]:
    async def cancel(task: asyncio.Task[None]) -> None:
        cancel_anywhere(task)

    async def scenario() -> None:
        await bug.test(library, cancel)

    verdict = explore(scenario, limit, seed)
    return verdict.runs, "" if verdict.failure is None else repr(verdict.failure.error)


def with_detangle(bug: Bug, library: Any, seed: int, limit: int) -> tuple[int, str]:
    detangle = import_module("detangle")

    async def cancel(task: asyncio.Task[None]) -> None:
        # Its own feature alone misses bugs that this mix finds.
        if detangle.flip():
            await asyncio.sleep(WORK * detangle.randint(0, 6))
            task.cancel()
        else:
            detangle.inject_cancellation(task)

    async def scenario() -> None:
        await bug.test(library, cancel)

    options: dict[str, object] = {
        "shrink": False,
        "database": False,
        "timer_jitter": WORK,
        "patch_time": True,
        "max_steps": 10_000,  # effactor's default
        **bug.for_detangle,
    }
    try:
        return detangle.explore(scenario, runs=limit, seed=seed, **options).runs, ""
    except detangle.BugFound as found:
        return found.report.runs, found.report.failure.headline()


TOOLS: Final = {"effactor": with_effactor, "detangle": with_detangle}
"""By name: a function of the bug, the library, the seed and the most schedules to try, which
returns how many were run, and the error of the last one if it failed."""


def main(tool: str, name: str, module: str, limit: str, searches: str) -> None:
    logging.disable()
    warnings.simplefilter("ignore")
    bug = next(bug for bug in BUGS if bug.name == name)
    import_module(module)
    library = import_module(module.partition(".")[0])
    for number in range(int(searches)):
        found = TOOLS[tool](bug, library, number * int(limit), int(limit))
        print(json.dumps(found), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
