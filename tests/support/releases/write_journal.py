"""Write a new set of samples to tests/durable/journals, and freeze it and any new migration.

    python tests/support/run_module.py releases.write_journal NAME

It starts Postgres and Temporal. It refuses the name of samples that are frozen.
"""

import asyncio
import json
import logging
import re
import sqlite3
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from postgres_node import new_postgres
from releases.frozen import LIST, FrozenFiles
from releases.released_features import Stores, begin, finish
from releases.released_messages import samples
from releases.released_runs import JOURNALS, dump, first_life, load, second_life
from releases.released_stores import dump_histories, in_the_past, without_this_machine
from releases.stored_names import declared_records, declared_words
from temporal_node import new_temporal


def write(name: str, content: object) -> None:
    text = content if isinstance(content, str) else json.dumps(content, indent=1) + "\n"
    path = JOURNALS / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(without_this_machine(text), encoding="utf-8")


def write_simulated(name: str, path: Path) -> None:
    sql = first_life()
    load(sql, path)
    write(f"{name}.sql", sql)
    write(f"{name}.json", second_life(path, seed=0))


def write_sqlite(name: str, path: Path) -> None:
    stores = Stores(str(path), str(path))
    asyncio.run(begin(stores))
    with closing(sqlite3.connect(path)) as db:
        write(f"{name}/sqlite.sql", in_the_past(dump(db)))
    write(f"{name}/sqlite.json", asyncio.run(finish(stores)))


def write_postgres(name: str) -> None:
    with new_postgres() as server:
        url = server.new_database()
        asyncio.run(begin(Stores(url, url)))
        write(f"{name}/postgres.sql", in_the_past(server.dump(url)))
        write(f"{name}/postgres.json", asyncio.run(finish(Stores(url, url))))


def write_temporal(name: str, path: Path) -> None:
    with new_temporal() as server:
        stores = Stores(server.new_url(), str(path))
        asyncio.run(begin(stores))
        runs = sorted(asyncio.run(finish(stores)).keys() - {"totals", "effects"})
        write(f"{name}/temporal.jsonl", asyncio.run(dump_histories(stores.runs, runs)))


def write_all(name: str) -> None:
    if name in FrozenFiles().sample_names():
        sys.exit(
            f"the samples {name} are frozen; choose another name, or if they are not on main yet, "
            f"delete their lines in {LIST}"
        )
    logging.disable()  # runs fail and get stuck on purpose
    write(f"{name}/names.json", {"records": declared_records(), "words": declared_words()})
    write(f"{name}/messages.json", samples())
    with tempfile.TemporaryDirectory() as folder:
        write_simulated(name, Path(folder, "shop.db"))
        write_sqlite(name, Path(folder, "service.db"))
        write_postgres(name)
        write_temporal(name, Path(folder, "beside-temporal.db"))
    FrozenFiles().freeze()


if __name__ == "__main__":
    if len(sys.argv) != 2 or not re.fullmatch(r"[a-z0-9][a-z0-9.-]*", sys.argv[1]):
        sys.exit("give the new samples a name, such as format-8")
    write_all(sys.argv[1])
