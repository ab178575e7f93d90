"""Which databases `pytest --races` may rewrite, and how it puts their rows back."""

import signal
from contextlib import closing
from typing import Final

import pytest
from postgres_node import PostgresNode

from effactor_interpreters.simulation.choices.servers import real_servers
from effactor_interpreters.testing.races.capture.child_process import uninterrupted
from effactor_interpreters.testing.races.capture.named_databases import NamedDatabases
from effactor_interpreters.testing.races.comparing.databases.locations import server_database_at
from effactor_interpreters.testing.races.comparing.databases.snapshots import ServerDatabase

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


def postgres_at(url: str) -> ServerDatabase:
    return server_database_at(real_servers("", [url], None).urls[0])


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
        database.final_restore(snapshot, ["item"])
    sql("VACUUM item")  # as the server does by itself
    sql("INSERT INTO item VALUES (2)")
    assert sql("TABLE item") == ["1", "2"]


def test_the_url_of_a_server_names_no_database_that_was_there_before(
    postgres_server: PostgresNode,
) -> None:
    postgres_server.new_database()
    named = NamedDatabases([postgres_server.url_of("")])
    named.check()
    new = postgres_server.new_database()
    assert [postgres_server.url_of(each.database) for each in named.on_servers()] == [new]


def test_a_second_ctrl_c_waits_until_the_rows_are_back() -> None:
    steps: list[str] = []

    def restore() -> None:
        with uninterrupted():
            signal.raise_signal(signal.SIGINT)
            steps.append("restored")

    with pytest.raises(KeyboardInterrupt):
        restore()
    assert steps == ["restored"]
