"""Search one race with frontrun 0.7, and print the `Search` as JSON.

Its documentation advises a `lock_timeout`, because its scheduler may hold back the thread that has
a lock. A run that reaches it counts as passed.

For threads, frontrun must start the process itself:

    frontrun python -m benchmarks.bugs.stacks.with_frontrun URL RACE SCHEDULES bug|fix
"""

import json
import sys
import time
from dataclasses import asdict
from functools import partial
from importlib import import_module

from benchmarks.bugs.stacks.thread_races import RACES, Bank, Search, ThreadRace, psycopg2


def search(race: ThreadRace, url: str, schedules: int, *, is_fixed: bool) -> Search:
    frontrun = import_module("frontrun")
    for name in ("psycopg2.errors", "sqlglot"):  # else within the time limit of the first run
        import_module(name)

    timed_out: list[Bank] = []

    def work(number: int, bank: Bank) -> None:
        try:
            race.work(number, bank)
        except psycopg2.errors.LockNotAvailable:
            timed_out.append(bank)

    def setup() -> Bank:
        bank = Bank(url, is_fixed)
        bank.reset()
        return bank

    began = time.process_time()
    result = frontrun.explore(
        setup=setup,
        workers=[partial(work, 1), partial(work, 2)],
        invariant=lambda bank: any(each is bank for each in timed_out) or race.holds(bank),
        lock_timeout=500,
        timeout_per_run=60.0,
        deadlock_timeout=30.0,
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
