"""`effactor runs check` on a file with 100,000 small states, against one with a single state.

Each state has a renamed and a converted field, which is the dearest case. The command runs in a new
process, whose start counts. `--quick` does not change the size, because the limits depend on it.
"""

import time
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stdout
from dataclasses import dataclass
from functools import partial
from io import StringIO
from multiprocessing import get_context
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple, override

from benchmarks.measuring import Effort, Row, at_most
from benchmarks.table_workers import memory
from effactor import Actor, ActorSystem
from effactor.cli._main import main
from effactor.durable import Durable
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.storage.transactions import execute_many

TOPIC = "check"

STATES: Final = 100_000
MOST_SECONDS: Final = 10
MOST_MEGABYTES: Final = 20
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


async def rows(effort: Effort) -> list[Row]:
    one = await usage_with(1)
    many = await usage_with(effort.size(STATES, tiny=600))
    what = f"the check of {STATES:,} states"
    growth = (many.peak_bytes - one.peak_bytes) / 1e6
    return [
        Row(TOPIC, what, many.seconds, "s", f"{one.seconds:.2g} s for one", at_most(MOST_SECONDS)),
        Row(TOPIC, f"{what}, memory", growth, "MB", "more than for one", at_most(MOST_MEGABYTES)),
    ]
