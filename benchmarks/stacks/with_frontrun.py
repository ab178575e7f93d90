"""Search one race with frontrun 0.7 and its defaults, and print the `Search` as JSON.

For threads, frontrun must start the process itself:

    frontrun python -m benchmarks.stacks.with_frontrun URL RACE SCHEDULES bug|fix
"""

from __future__ import annotations

import json
import sys
import time
from dataclasses import asdict
from functools import partial
from importlib import import_module

from benchmarks.stacks.thread_races import RACES, Bank, Search, ThreadRace


def search(race: ThreadRace, url: str, schedules: int, *, is_fixed: bool) -> Search:
    frontrun = import_module("frontrun")
    for name in ("psycopg2.errors", "sqlglot"):  # else within the time limit of the first run
        import_module(name)

    def setup() -> Bank:
        bank = Bank(url, is_fixed)
        bank.reset()
        return bank

    began = time.process_time()
    result = frontrun.explore(
        setup=setup,
        workers=[partial(race.work, 1), partial(race.work, 2)],
        invariant=race.holds,
        max_executions=schedules,
        reproduce_on_failure=0,
    )
    print(result.explanation or "", file=sys.stderr)
    return Search(result.property_holds, result.num_explored, time.process_time() - began)


def main() -> None:
    url, name, schedules, version = sys.argv[1:]
    race = next(race for race in RACES if race.name == name)
    print(json.dumps(asdict(search(race, url, int(schedules), is_fixed=version == "fix"))))


if __name__ == "__main__":
    main()
