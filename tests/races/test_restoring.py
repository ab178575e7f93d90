"""Which databases `pytest --races` may rewrite, and how it puts their rows back."""

from __future__ import annotations

import signal
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final

import pytest
from waiting import block_until

from effactor_interpreters.simulation.choices.servers import real_servers
from effactor_interpreters.testing.races.child_process import ChildProcess, uninterrupted
from effactor_interpreters.testing.races.databases import Database, database_at
from effactor_interpreters.testing.races.named_databases import NamedDatabases
from effactor_interpreters.testing.races.pairs import Rewriting
from effactor_interpreters.testing.races.session import _restoring

if TYPE_CHECKING:
    from postgres_node import PostgresNode

ODD_TYPES: Final = r"""
CREATE SCHEMA "Other";
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE "Other"."Odd one" (
    id int GENERATED ALWAYS AS IDENTITY, moods mood[], raw bytea, doc json, nothing jsonb,
    span tstzrange, ratio float8, code char(4), took interval, "100%" text
) PARTITION BY RANGE (id);
CREATE TABLE part PARTITION OF "Other"."Odd one" DEFAULT;
INSERT INTO "Other"."Odd one" VALUES (
    DEFAULT, '{sad,NULL}', '\x00ff', '{"b": 1,  "a": 2}', 'null', tstzrange(now(), NULL),
    1 / 3.0, 'a', '-1 day +2 s', 'ü"\'
);
CREATE TABLE log (id serial);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO log DEFAULT VALUES; RETURN NULL; END';
CREATE TRIGGER noted AFTER INSERT OR DELETE ON part FOR EACH ROW EXECUTE FUNCTION note();
"""


def postgres_at(url: str) -> Database:
    return database_at(real_servers("", [url], None).urls[0])


def sqlite(file: Path, statement: str) -> list[Any]:
    with closing(sqlite3.connect(file, isolation_level=None)) as db:
        return db.execute(statement).fetchall()


def test_postgres_gets_back_each_type_and_fires_no_trigger(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    postgres_server.sql(ODD_TYPES, postgres_url)
    everything = "SELECT part::text FROM part UNION ALL SELECT log::text FROM log"
    rows = postgres_server.sql(everything, postgres_url)
    with closing(postgres_at(postgres_url)) as database:
        snapshot = database.read()
        postgres_server.sql('INSERT INTO "Other"."Odd one" DEFAULT VALUES', postgres_url)
        database.restore(snapshot)
    assert postgres_server.sql(everything, postgres_url) == rows
    assert postgres_server.sql("SELECT nextval('log_id_seq')", postgres_url) == ["1"]


def test_a_later_test_reads_its_rows_in_the_usual_order(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    def sql(statement: str) -> list[str]:
        return postgres_server.sql(statement, postgres_url)

    sql("CREATE TABLE item AS SELECT 1 AS n")
    with closing(postgres_at(postgres_url)) as database:
        snapshot = database.read()
        sql("UPDATE item SET n = 0")
        database.restore_for_good(snapshot, ["item"])
    sql("VACUUM item")  # as the server does by itself
    sql("INSERT INTO item VALUES (2)")
    assert sql("TABLE item") == ["1", "2"]


def test_sqlite_keeps_its_triggers_and_its_ids_and_fires_no_trigger(tmp_path: Path) -> None:
    file = tmp_path / "shop.db"
    sqlite(file, "CREATE TABLE item (id INTEGER PRIMARY KEY AUTOINCREMENT)")
    sqlite(file, "CREATE TABLE log (item)")
    sqlite(file, "CREATE TRIGGER t AFTER INSERT ON item BEGIN INSERT INTO log VALUES (new.id); END")
    sqlite(file, "INSERT INTO item DEFAULT VALUES")
    snapshot = database_at(file).read()
    sqlite(file, "INSERT INTO item DEFAULT VALUES")
    sqlite(file, "DELETE FROM log WHERE item = 2")
    database_at(file).restore(snapshot)
    sqlite(file, "INSERT INTO item DEFAULT VALUES")
    assert sqlite(file, "SELECT * FROM log") == [(1,), (2,)]


def test_the_url_of_a_server_names_no_database_that_was_there_before(
    postgres_server: PostgresNode, tmp_path: Path
) -> None:
    postgres_server.new_database()
    named = NamedDatabases([postgres_server.url_of("")], tmp_path, lambda: tmp_path)
    named.check()
    new = postgres_server.new_database()
    assert [postgres_server.url_of(each.database) for each in named.on_servers()] == [new]


@pytest.mark.process
@pytest.mark.parametrize("is_before_a_refusal", [False, True])
def test_ctrl_c_restores_a_database_of_which_the_parent_has_not_heard_yet(
    tmp_path: Path, *, is_before_a_refusal: bool
) -> None:
    file = tmp_path / "shop.db"
    sqlite(file, "CREATE TABLE counter AS SELECT 1 AS n")

    def work(_: None, send: Callable[[object], None]) -> None:
        send("the only message that is read")
        send(Rewriting(file))
        sqlite(file, "UPDATE counter SET n = 2")
        signal.pause()

    request = SimpleNamespace(
        refused_after=None, before={file: database_at(file).read()}, written={}
    )
    if is_before_a_refusal:  # the refused request itself has not used the database
        request = SimpleNamespace(refused_after=request, before={}, written={})
    job: Any = SimpleNamespace(requests=[request], child=ChildProcess(work))
    with _restoring(job):
        next(job.child.run(None))
        block_until(lambda: sqlite(file, "SELECT n FROM counter") == [(2,)])
    assert sqlite(file, "SELECT n FROM counter") == [(1,)]


def test_a_second_ctrl_c_waits_until_the_rows_are_back() -> None:
    steps: list[str] = []

    def restore() -> None:
        with uninterrupted():
            signal.raise_signal(signal.SIGINT)
            steps.append("restored")

    with pytest.raises(KeyboardInterrupt):
        restore()
    assert steps == ["restored"]
