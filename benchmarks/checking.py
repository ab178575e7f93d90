"""`effactor runs check` on a file with 100,000 small states, against one with a single state.

Each state has a renamed and a converted field, which is the dearest case. The command runs in a new
process, whose start counts. `--quick` does not change the size, because the limits depend on it.

With `--since`, the command replays 10,000 ended runs of five steps each, also in a new process.
"""

import asyncio
import time
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stdout
from dataclasses import dataclass
from functools import partial
from io import StringIO
from itertools import batched
from multiprocessing import get_context
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple, override

from benchmarks.measuring import TIME_MARGIN, Effort, Row, at_most
from benchmarks.table_workers import memory
from effactor import Actor, ActorSystem, Do, free_call, program
from effactor.cli._main import main
from effactor.durable import Durable
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.storage.transactions import execute_many

TOPIC = "check"

STATES: Final = 100_000
MOST_SECONDS: Final = 10
MOST_MEGABYTES: Final = 20
ENDED_RUNS: Final = 10_000
STEPS: Final = 5
REPLAY_SECONDS: Final = 12  # the baseline
_RUNS_AT_ONCE: Final = 100
_ADD_STATE: Final = "INSERT INTO effactor_actors (name, state) VALUES ($1, $2)"
_OLD_STATE: Final = '{"$benchmarks.checking:Balance":{"owner":"ada","euros":5,"cards":["4242"]}}'


@dataclass
class Balance:
    holder: str
    cents: int
    cards: list[str]


class Account(Actor[Any], persistent="account"):
    balance: Balance | None = None

    @override
    def save_state(self) -> Balance | None:
        return self.balance

    @override
    def load_state(self, state: Balance | None) -> None:
        self.balance = state


def in_cents(old: Mapping[str, Any]) -> dict[str, int]:
    return {"cents": 100 * old["euros"]}


RENAMES: Final = {f"{__name__}.Balance.owner": "holder", f"{__name__}.Balance.euros": in_cents}


class Usage(NamedTuple):
    seconds: float
    peak_bytes: int


def check(file: str, states: int) -> Usage:
    """Run the command, and return what this process has used since its start."""
    with redirect_stdout(StringIO()) as output:
        status = main(["runs", "check", file, __name__, "--renames", f"{__name__}:RENAMES"])
    if status or f"checked states: {states:,}\n" not in output.getvalue():
        raise RuntimeError(output.getvalue())
    return Usage(time.process_time(), memory("VmHWM"))


async def usage_with(states: int) -> Usage:
    with TemporaryDirectory() as folder:
        file = f"{folder}/shop.db"
        async with ActorSystem() as system:
            database = sql_engine_of(TOPIC, Durable(system, file, [])).database
            stored = [(f"account/{number}", _OLD_STATE) for number in range(states)]
            await database.write(partial(execute_many, _ADD_STATE, stored))
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            return process.submit(check, file, states).result()


async def price_of(item: int) -> int:
    return item


@program
def order(first_item: int) -> Do[int]:
    total = 0
    for item in range(first_item, first_item + STEPS):
        total += yield from free_call(price_of, item)
    return total


def replay(file: str, runs: int) -> float:
    """Run the command, and return the CPU time that this process has used since its start."""
    with redirect_stdout(StringIO()) as output:
        status = main(["runs", "check", file, f"{__name__}:order", "--since", "7d"])
    if status or f"replayed runs: {runs:,}\n" not in output.getvalue():
        raise RuntimeError(output.getvalue())
    return time.process_time()


async def seconds_to_replay(runs: int) -> float:
    with TemporaryDirectory() as folder:
        file = f"{folder}/shop.db"
        async with ActorSystem() as system, Durable(system, file, [order]) as durable:
            for numbers in batched(range(runs), _RUNS_AT_ONCE, strict=False):
                await asyncio.gather(*(durable.run(order(n), id=f"order-{n}") for n in numbers))
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            return process.submit(replay, file, runs).result()


async def rows(effort: Effort) -> list[Row]:
    one = await usage_with(1)
    many = await usage_with(effort.size(STATES, tiny=600))
    what = f"the check of {STATES:,} states"
    growth = (many.peak_bytes - one.peak_bytes) / 1e6
    one_run = await seconds_to_replay(1)
    all_runs = await seconds_to_replay(effort.size(ENDED_RUNS, tiny=20))
    replays = f"the replay of {ENDED_RUNS:,} ended runs"
    target = at_most(REPLAY_SECONDS, TIME_MARGIN)
    return [
        Row(TOPIC, what, many.seconds, "s", f"{one.seconds:.2g} s for one", at_most(MOST_SECONDS)),
        Row(TOPIC, f"{what}, memory", growth, "MB", "more than for one", at_most(MOST_MEGABYTES)),
        Row(TOPIC, replays, all_runs, "s", f"{one_run:.2g} s for one", target),
    ]
