"""What storage/retention.md says about one person's data: what pruning deletes, and what stays.

Each place gets a mark of its own, and the tests search all tables for these marks.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest
import sqlalchemy
from lives import process, waits
from sqlalchemy.orm import Session, sessionmaker

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Message,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_start,
    free_wait_for_signal,
    handler,
    program,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunCancelled
from effactor.programs import Again, checkpoint, free_progress
from effactor.sqlalchemy import prune_transactions, transaction

MARK: Final = re.compile(r"ada-([a-z]+)-mark")
sessions = sessionmaker()


@dataclass(frozen=True)
class Rename(Message[str]):
    name: str


class Profile(Actor[Rename], persistent="profile"):
    name = ""

    @handler
    def rename(self, message: Rename) -> str:
        self.name = message.name
        return self.name

    def save_state(self) -> str:
        return self.name

    def load_state(self, state: str) -> None:
        self.name = state


@transaction(sessions)
def look_up(_session: Session) -> str:
    return "ada-record-mark"


async def echo(text: str) -> str:
    return text


async def with_checkpoint() -> None:
    await checkpoint("echo", echo, "ada-checkpoint-mark")


@program
def child(text: str) -> Do[str]:
    return (yield from free_call(echo, text))


@program
def order(text: str) -> Do[None, Any]:
    yield from free_run_child(child("ada-child-mark"))
    yield from free_progress("ada-progress-mark")
    yield from free_call(with_checkpoint)
    yield from look_up()
    yield from free_ask(virtual(Profile, "ada-actor-mark"), Rename("ada-state-mark"))
    yield from free_wait_for_signal("read")
    yield from Limit("ada-limit-mark", 1).with_permit(free_wait_for_signal("never"))


@program
def schedule() -> Do[None]:
    yield from free_start(child("ada-started-mark"), id="started")
    yield from free_wait_for_signal("never")


@program
def idle() -> Do[None]:
    yield from free_wait_for_signal("never")


@program
def job() -> Do[None, Any]:
    wanted = yield from free_wait_for_signal("job")
    if wanted == "wait":
        yield from free_wait_for_signal("done")
    if wanted == "failure":
        yield from free_progress("ada-progress-mark")
        yield from fail(LookupError("ada-failure-mark"))


@program
def forever(*, is_first: bool) -> Do[Any]:
    if is_first:
        yield from free_wait_for_signal("first")
        yield from free_progress("ada-progress-mark")
        yield from free_call(with_checkpoint)
        return Again(forever(is_first=False))
    yield from free_wait_for_signal("second")
    return (yield from free_wait_for_signal("never"))


def log_in(folder: Path) -> bytes:
    """Read the write-ahead log only: closing the database file would drop SQLite's locks."""
    return (folder / "runs.db-wal").read_bytes()


def marks_in(*engines: sqlalchemy.Engine) -> set[str]:
    rows: list[object] = []
    for engine in engines:
        with engine.connect() as connection:
            inspector = sqlalchemy.inspect(connection)
            for schema in set(inspector.get_schema_names()) - {"information_schema"}:
                for table in inspector.get_table_names(schema):
                    query = sqlalchemy.text(f"SELECT * FROM {schema}.{table}")  # noqa: S608
                    rows += map(tuple, connection.execute(query))
    return set(MARK.findall(repr(rows)))


@dataclass(frozen=True)
class Databases:
    runs: str
    engines: list[sqlalchemy.Engine]


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.process)])
def databases(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Databases]:
    if request.param == "sqlite":
        runs = str(tmp_path / "runs.db")
        urls = [f"sqlite:///{tmp_path / 'own.db'}", f"sqlite:///{runs}"]
    else:
        runs = request.getfixturevalue("postgres_url")
        urls = [runs.replace("postgresql", "postgresql+psycopg", 1)]
    engines = [sqlalchemy.create_engine(url) for url in urls]
    sessions.configure(bind=engines[0])
    yield Databases(runs, engines)
    for engine in engines:
        engine.dispose()


async def cancel(durable: Durable, run: str) -> None:
    await durable.cancel(run)
    with suppress(RunCancelled):
        await durable.result(run)


@pytest.mark.thorough
async def test_pruning_deletes_all_of_a_cancelled_run_but_leaves_its_actors(
    databases: Databases,
) -> None:
    async with process(order, child, path=databases.runs, actors=[Profile]) as durable:
        run = "ada-id-mark"
        await durable.start(order("ada-argument-mark"), id=run)
        await durable.signal(run, "unread", "ada-unread-mark")
        await durable.signal(run, "read", "ada-signal-mark", key="ada-key-mark")
        await waits(durable, run, "signal 'never'")
        await durable.prune(0)
        await prune_transactions(durable, sessions, 0)
        assert marks_in(*databases.engines) == {
            *("id", "argument", "unread", "signal", "key", "child", "progress", "checkpoint"),
            *("record", "limit", "actor", "state"),
        }

        await cancel(durable, run)
        await durable.prune(0)
        await prune_transactions(durable, sessions, 0)
        assert marks_in(*databases.engines) == {"actor", "state"}

    async with ActorSystem(store=databases.runs) as system:
        await system.delete_state(virtual(Profile, "ada-actor-mark"))
    assert marks_in(*databases.engines) == set()


async def test_pruning_keeps_the_runs_that_an_unfinished_run_has_started(
    databases: Databases,
) -> None:
    async with process(schedule, child, path=databases.runs) as durable:
        await durable.start(schedule(), id="schedule")
        await waits(durable, "schedule", "signal 'never'")
        await durable.result("started")
        assert await durable.prune(0) == 0
        assert marks_in(*databases.engines) == {"started"}

        await cancel(durable, "schedule")
        await durable.prune(0)
        assert marks_in(*databases.engines) == set()


async def test_pruning_keeps_a_signal_that_waits_for_a_round(databases: Databases) -> None:
    async with process(idle, path=databases.runs) as durable:
        await durable.signal("rounds", "unread", "ada-waiting-mark", start=idle())
        await waits(durable, "rounds", "signal 'never'")
        await cancel(durable, "rounds")
        await durable.prune(0)
        assert marks_in(*databases.engines) == {"waiting"}


async def test_the_log_of_sqlite_keeps_what_was_pruned(tmp_path: Path) -> None:
    async with process(child, path=tmp_path / "runs.db") as durable:
        await durable.run(child("ada-argument-mark"), id="run")
        assert await durable.prune(0) == 1
        assert b"ada-argument-mark" in log_in(tmp_path)


async def test_pruning_keeps_the_last_failure_and_progress_of_an_id_whose_rounds_continue(
    databases: Databases,
) -> None:
    async with process(job, path=databases.runs) as durable:
        await durable.signal("rounds", "job", "failure", key="ada-key-mark", start=job())
        with pytest.raises(LookupError):
            await durable.result("rounds")
        await durable.signal("rounds", "job", "success", start=job())
        await durable.result("rounds")
        await durable.signal("rounds", "job", "wait", start=job())
        await waits(durable, "rounds", "signal 'done'")
        await durable.prune(0)
        assert marks_in(*databases.engines) == {"failure", "progress", "key"}

        await durable.signal("rounds", "done")
        await durable.result("rounds")
        await durable.prune(0)
        assert marks_in(*databases.engines) == set()


async def test_pruning_keeps_the_progress_and_latest_keys_of_a_run_with_again(
    databases: Databases,
) -> None:
    async with process(forever, path=databases.runs) as durable:
        await durable.start(forever(is_first=True), id="forever")
        await durable.signal("forever", "first", "ada-signal-mark", key="ada-earlier-mark")
        await waits(durable, "forever", "signal 'second'")
        await durable.signal("forever", "second", key="ada-key-mark")
        await waits(durable, "forever", "signal 'never'")
        await durable.prune(0)
        assert marks_in(*databases.engines) == {"progress", "key"}

        await cancel(durable, "forever")
        await durable.prune(0)
        assert marks_in(*databases.engines) == set()
