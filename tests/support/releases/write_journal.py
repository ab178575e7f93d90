"""Write what this release stores to tests/durable/journals. It starts Postgres and Temporal.

It refuses to run unless the version is a development version whose release has no tag.
"""

import asyncio
import json
import logging
import sqlite3
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from postgres_node import new_postgres
from releases.released_features import Stores, begin, finish
from releases.released_messages import samples
from releases.released_runs import JOURNALS, dump, first_life, load, second_life
from releases.released_stores import dump_histories, in_the_past, without_this_machine
from releases.stored_names import declared_records, declared_words
from releases.versions import RELEASE, ROOT, Checkout, UnknownHistory
from temporal_node import new_temporal


def write(name: str, content: object) -> None:
    text = content if isinstance(content, str) else json.dumps(content, indent=1) + "\n"
    path = JOURNALS / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(without_this_machine(text), encoding="utf-8")


def write_simulated(path: Path) -> None:
    sql = first_life()
    load(sql, path)
    write(f"{RELEASE}.sql", sql)
    write(f"{RELEASE}.json", second_life(path, seed=0))


def write_sqlite(path: Path) -> None:
    stores = Stores(str(path), str(path))
    asyncio.run(begin(stores))
    with closing(sqlite3.connect(path)) as db:
        write(f"{RELEASE}/sqlite.sql", in_the_past(dump(db)))
    write(f"{RELEASE}/sqlite.json", asyncio.run(finish(stores)))


def write_postgres() -> None:
    with new_postgres() as server:
        url = server.new_database()
        asyncio.run(begin(Stores(url, url)))
        write(f"{RELEASE}/postgres.sql", in_the_past(server.dump(url)))
        write(f"{RELEASE}/postgres.json", asyncio.run(finish(Stores(url, url))))


def write_temporal(path: Path) -> None:
    with new_temporal() as server:
        stores = Stores(server.new_url(), str(path))
        asyncio.run(begin(stores))
        runs = sorted(asyncio.run(finish(stores)).keys() - {"totals", "effects"})
        write(f"{RELEASE}/temporal.jsonl", asyncio.run(dump_histories(stores.runs, runs)))


def refuse_published_version() -> None:
    try:
        reason = Checkout(ROOT).why_journals_are_final()
    except UnknownHistory as error:
        reason = str(error)
    if reason:
        sys.exit(f"write_journal.py has changed nothing, because {reason}")


if __name__ == "__main__":
    refuse_published_version()
    logging.disable()  # runs fail and get stuck on purpose
    write(f"{RELEASE}/names.json", {"records": declared_records(), "words": declared_words()})
    write(f"{RELEASE}/messages.json", samples())
    with tempfile.TemporaryDirectory() as folder:
        write_simulated(Path(folder, "shop.db"))
        write_sqlite(Path(folder, "service.db"))
        write_postgres()
        write_temporal(Path(folder, "beside-temporal.db"))
