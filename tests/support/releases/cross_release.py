"""Lets one release of effactor check the stores that another release has written.

    python tests/support/run_module.py releases.cross_release write FOLDER
    python tests/support/run_module.py releases.cross_release check FOLDER

Each release runs its own copy of this script, with its own programs. So keep the arguments, the
names of the files and the output as they are. `check` prints a JSON object, which maps each run to
"fits", "too new" or what is wrong with it.
"""

import asyncio
import json
import logging
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Final

from lives import events_of
from releases import released_features, released_runs
from releases.frozen import NEWEST
from releases.released_features import Stores
from releases.released_runs import JOURNALS, dump, first_life, load
from releases.stored_names import found_in_sqlite
from releases.versions import ROOT, environment_for

import effactor
import effactor_interpreters
from effactor import ActorSystem
from effactor.durable import Durable
from effactor.errors import RunStuck, RunTooNew
from effactor_interpreters.durable.records.damage import damaged_fields, reaction_in
from effactor_interpreters.durable.records.events import Reaction

FITS: Final = "fits"
TOO_NEW: Final = "too new"


def verdicts_of(reader: Path, writer: Path, folder: Path) -> dict[str, str]:
    """Let the code in *reader* check the stores that the code in *writer* writes to *folder*."""
    folder.mkdir()
    _run_script(writer, "write", folder)
    verdicts: dict[str, str] = json.loads(_run_script(reader, "check", folder))
    return verdicts


def complaints_in(verdicts: dict[str, str]) -> dict[str, str]:
    return {name: verdict for name, verdict in verdicts.items() if verdict not in {FITS, TOO_NEW}}


def _run_script(code: Path, verb: str, folder: Path) -> bytes:
    command = [sys.executable, code / "tests/support/run_module.py", __name__, verb, folder]
    return subprocess.check_output(command, env=environment_for(code))


# ------------------------------------------------------------ in the process of a release


def _write(folder: Path) -> None:
    load(first_life(), folder / "shop.db")
    service = str(folder / "service.db")
    asyncio.run(released_features.begin(Stores(service, service)))


async def _check(folder: Path) -> dict[str, str]:
    async with ActorSystem("shop") as system:
        await system.spawn(released_runs.Till, "till")
        shop = await _check_store("shop", released_runs.durable_of(system, folder / "shop.db"))
    path = str(folder / "service.db")
    async with released_features.new_system() as system:
        durable = released_features.durable_of(system, Stores(path, path))
        service = await _check_store("service", durable)
    return shop | service | _missing_names(folder)


async def _check_store(store: str, durable: Durable) -> dict[str, str]:
    try:
        errors = await durable.check()
        runs = [status.id for status in await durable.runs(limit=10_000)]
        return {f"{store}: {run}": await _verdict(durable, run, errors.get(run)) for run in runs}
    except Exception as error:
        return {store: f"check raises {error!r}"}


async def _verdict(durable: Durable, run: str, error: RunStuck | None) -> str:
    if error is not None and "a later release of effactor" in error.reason:
        return TOO_NEW
    # A later release adds programs, which we cannot replay.
    if error is not None and "is not among the programs" not in error.reason:
        return str(error)
    # `check` has not replayed such a run, nor one that has ended. So we look at their events.
    try:
        events = await events_of(durable, run)
    except RunTooNew:
        return TOO_NEW
    for event in events:
        if damaged_fields(event) or reaction_in(event.reaction) != Reaction.loads(event.reaction):
            return f"this event looks damaged: {event}"
    return FITS


def _missing_names(folder: Path) -> dict[str, str]:
    """Report the names that this release stores, and the other release no longer does.

    `check` does not read every column, and it takes the default for a field that was renamed.
    """
    missing: dict[str, str] = {}
    for store, journal in ("shop", f"{NEWEST}.sql"), ("service", f"{NEWEST}/sqlite.sql"):
        own = found_in_sqlite((JOURNALS / journal).read_text(encoding="utf-8"))
        with closing(sqlite3.connect(folder / f"{store}.db")) as db:
            try:
                other = found_in_sqlite(dump(db))
            except sqlite3.OperationalError as error:
                missing[f"the tables of {store}"] = str(error)
                continue
        for group, names in own.items():
            for name in names - other[group]:
                missing[f"{name} in {group}"] = "is no longer stored"
    return missing


if __name__ == "__main__":
    for package in effactor, effactor_interpreters:
        assert Path(package.__path__[0]).is_relative_to(ROOT), "this is another release's code"
    logging.disable()  # runs fail and get stuck on purpose
    if sys.argv[1] == "write":
        _write(Path(sys.argv[2]))
    else:
        json.dump(asyncio.run(_check(Path(sys.argv[2]))), sys.stdout)
