"""The commands. Each time is the CPU time of a whole process."""

import asyncio
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.measuring import Effort, Row
from benchmarks.starting import run_python, seconds_of_children
from benchmarks.wide import features
from benchmarks.wide.features import Cart, waiting
from benchmarks.wide.methods import age_states
from benchmarks.wide.timing import row
from effactor import ActorSystem, virtual
from effactor.cli._main import cli
from effactor.durable import Durable

_CODE: Final = features.__name__
_WITHOUT_STORE: Final = (
    f"run {_CODE}:example",
    f"dry-run {_CODE}:example --format mermaid",
    f"simulate {_CODE}:scenario --schedules 10",
    "flow schema",
    "migrations",
)
# Each command on a store, with the table that a user would otherwise query.
_ON_A_STORE: Final = {
    "runs list STORE": "runs",
    "runs show STORE 0": "runs",
    f"runs check STORE {_CODE} --renames {_CODE}:RENAMES": "runs",
    "actors list STORE cart": "actors",
    "actors show STORE cart 0": "actors",
    "outbox list STORE": "outbox",
}
_STEPS: Final = 3
_LINES: Final = 10


async def processes(effort: Effort, folder: Path) -> list[Row]:
    """Time the start of each command, and the whole of those that need no server."""
    effort = replace(effort, repetitions=1)

    async def timed(what: str, ours: list[str], peer: str, *theirs: str) -> Row:
        command = partial(run_python, "-m", "effactor", *ours)
        other = partial(run_python, *theirs)
        return await row(effort, "commands", what, command, peer, other, clock=seconds_of_children)

    lines = [*(f"{name} --help" for name in cli.commands), *_WITHOUT_STORE]
    made = [
        await timed(_short(line), line.split(), "import click", "-c", "import click")
        for line in effort.size(lines, tiny=[lines[0], *_WITHOUT_STORE])
    ]
    for size in effort.size((1, 300), tiny=(1,)):
        file = folder / f"shop-{size}.db"
        await _fill(file, size)
        for line, table in _ON_A_STORE.items():
            what = f"{_short(line)}, a store of {size:,}"
            arguments = [str(file) if word == "STORE" else word for word in line.split()]
            query = f"SELECT count(*) FROM {table}"  # noqa: S608 - our own names
            made.append(await timed(what, arguments, "sqlite3", "-m", "sqlite3", str(file), query))
    return made


def _short(line: str) -> str:
    return line.partition(" STORE")[0].partition(f" {_CODE}")[0]


async def _fill(file: Path, size: int) -> None:
    """Store *size* unfinished runs, and as many actors whose states have a renamed field."""
    async with ActorSystem() as system, Durable(system, file, [waiting]) as durable:

        async def add(name: str) -> None:
            await durable.start(waiting(_STEPS), id=name)
            await system.ask(virtual(Cart, name), Cart.fill(_LINES))

        await asyncio.gather(*map(add, map(str, range(size))))
    age_states(file)
