"""Start private servers, and make a row of each figure."""

import json
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from sysconfig import get_path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.bugs.stacks import TOPIC, searching, with_effactor
from benchmarks.bugs.stacks.catalogue import STACKS, Outcome, Stack
from benchmarks.bugs.stacks.thread_races import RACES, Search, ThreadRace
from benchmarks.bugs.stacks.wallet import Database
from benchmarks.durable import in_a_process
from benchmarks.measuring import Effort, Row, at_least, at_most
from benchmarks.on_postgres import support

PARTS: Final = ("stacks", "frontrun")
SCHEDULES: Final = 30
RUNS_BESIDE_FRONTRUN: Final = 20
MAX_REFUSED: Final = 2


def measure(
    effort: Effort, stacks: Sequence[Stack] = STACKS, parts: Collection[str] = PARTS
) -> Iterator[Row]:
    """Yield each row when it is known."""
    with ExitStack() as closing:
        folder = Path(closing.enter_context(TemporaryDirectory()))
        new_postgres = support("postgres_node").new_postgres
        postgres = closing.enter_context(new_postgres(settings=["--deadlock_timeout=200ms"]))
        redis = support("redis_servers").RedisServer(folder)
        closing.callback(redis.stop)
        addresses: dict[Database, str] = {
            "Postgres": postgres.new_database(),
            "Redis": redis.url,
            "SQLite": str(folder / "shop.db"),
        }
        if "stacks" in parts:
            searched = effort.size(stacks, tiny=stacks[:1])
            yield from _stack_rows(searched, addresses, max(3, effort.times(SCHEDULES)))
        if "frontrun" in parts:
            yield from _rows_beside_frontrun(effort, addresses["Postgres"])


def _stack_rows(
    stacks: Sequence[Stack], addresses: dict[Database, str], schedules: int
) -> Iterator[Row]:
    outcomes: Counter[Outcome] = Counter()
    for stack in stacks:
        address = addresses[stack.database]
        result: searching.Result = in_a_process(searching.search, stack, address, schedules)
        outcomes[result.outcome] += 1
        if result.outcome is Outcome.WRONG:
            print(result.report, file=sys.stderr)
        detail = f"{result.outcome.value}; {result.seconds:.2g} s of CPU"
        yield Row(TOPIC, stack.name, result.runs, "runs", detail)
    served = outcomes[Outcome.FOUND] + outcomes[Outcome.NO_OVERLAP]
    detail = "; ".join(f"{count}: {outcome.value}" for outcome, count in outcomes.items())
    what = "found, or said to have no overlap"
    yield Row(TOPIC, what, served, "stacks", detail, at_least(len(stacks) - MAX_REFUSED))
    wrong = outcomes[Outcome.WRONG]
    yield Row(TOPIC, "neither that nor refused", wrong, "stacks", "", at_most(0))


def _rows_beside_frontrun(effort: Effort, url: str) -> Iterator[Row]:
    command = Path(get_path("scripts"), "frontrun")
    runs = effort.size(RUNS_BESIDE_FRONTRUN, tiny=2)

    def ours(race: ThreadRace, version: str) -> Search:
        return with_effactor.search(race, url, runs, is_fixed=version == "fix")

    def theirs(race: ThreadRace, version: str) -> Search:
        program = [command, sys.executable, "-m", "benchmarks.bugs.stacks.with_frontrun"]
        output = subprocess.check_output([*program, url, race.name, str(runs), version])
        return Search(**json.loads(output))

    for race in effort.size(RACES, tiny=RACES[:1]):
        yield _race_row("effactor", race, ours)
        yield _race_row("frontrun", race, theirs)


def _race_row(tool: str, race: ThreadRace, search: Callable[[ThreadRace, str], Search]) -> Row:
    of_bug = {False: "found", True: "NOT FOUND", None: "UNDECIDED"}
    of_fix = {False: "FAILS", True: "passes", None: "is UNDECIDED"}
    bug = search(race, "bug")
    fix = search(race, "fix")
    detail = f"{of_bug[bug.holds]}; {bug.seconds:.2g} s of CPU"
    detail += f"; the fix {of_fix[fix.holds]} in {fix.runs} runs"
    return Row(TOPIC, f"{tool}, psycopg2: {race.name}", bug.runs, "runs", detail)
