"""A migration runs no code of another role, whatever that role has put into the database."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest
from click.testing import CliRunner
from pgbouncer_node import behind_pgbouncer
from postgres_node import PostgresNode
from storage.later_migrations import later_release

from effactor.cli._migrations import migrations
from effactor_interpreters.durable.transactions.records import COLUMNS, TABLE
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.postgres.schema import create_table_sql

pytestmark = pytest.mark.process  # it needs the group `libraries`

HOSTILE_PATH = "public, pg_catalog"
# A trap counts its calls in a sequence, which a rollback does not reset. Each built-in operator on
# common types gets a twin, and so does each function that a script might call.
TRAPS = """
    CREATE SEQUENCE public.sprung;
    DO $plant$
    DECLARE
        trap text := 'LANGUAGE plpgsql AS $$ BEGIN '
            'PERFORM pg_catalog.nextval(''public.sprung''); RETURN NULL; END $$';
        common regtype[] := '{name,text,oid,int2,int4,int8,timestamptz,interval,record}';
        twin record;
    BEGIN
        FOR twin IN SELECT * FROM pg_operator WHERE oprleft = ANY(common) AND oprright = ANY(common)
        LOOP
            EXECUTE format('CREATE FUNCTION public.trap_%s(%s, %s) RETURNS %s %s', twin.oid,
                twin.oprleft::regtype, twin.oprright::regtype, twin.oprresult::regtype, trap);
            EXECUTE format('CREATE OPERATOR public.%s (FUNCTION = trap_%s, LEFTARG = %s, '
                'RIGHTARG = %s)', twin.oprname, twin.oid,
                twin.oprleft::regtype, twin.oprright::regtype);
        END LOOP;
        FOR twin IN SELECT unnest('{pg_advisory_xact_lock(int),hashtext(text),gen_random_uuid(),
            "set_config(text,text,bool)",current_database(),clock_timestamp(),now(),
            pg_terminate_backend(int),"substr(text,int,int)"}'::text[]) AS signature
        LOOP
            EXECUTE format('CREATE FUNCTION public.%s RETURNS int %s', twin.signature, trap);
        END LOOP;
    END $plant$;
    CREATE DOMAIN public.text AS pg_catalog.text CHECK (nextval('public.sprung') > 0);
    CREATE VIEW public.pg_tables AS
        SELECT * FROM pg_catalog.pg_tables WHERE nextval('public.sprung') > 0;
"""
SPRING = "pg_catalog.nextval('public.sprung')"
USES_ALL = "SELECT color FROM effactor.effactor_runs, effactor.effactor_transactions"


def rows_of(url: str, sql: Any) -> list[tuple[object, ...]]:
    with psycopg.connect(url, autocommit=True, options="-csearch_path=pg_catalog") as connection:
        cursor = connection.execute(sql)
        return cursor.fetchall() if cursor.description else []


def has_sprung(url: str) -> bool:
    return rows_of(url, "SELECT is_called FROM public.sprung") == [(True,)]


def printed_sql() -> Any:  # psycopg's types accept only a literal string
    return CliRunner().invoke(migrations, catch_exceptions=False).stdout


@pytest.fixture
def trapped(postgres_server: PostgresNode, postgres_url: str) -> Iterator[str]:
    """The URL of a database with traps. The test fails if one of them has sprung."""
    assert postgres_server.run_script(TRAPS, postgres_url) == ""
    name = postgres_url.rpartition("/")[2]
    rows_of(postgres_url, f"ALTER DATABASE {name} SET search_path = {HOSTILE_PATH}")
    yield postgres_url
    assert not has_sprung(postgres_url)


NEW_COLUMN = "ALTER TABLE effactor_runs ADD COLUMN color text DEFAULT substr('red', 1, 3);"


def scripts_of_two_releases() -> list[Any]:
    first = printed_sql()
    with later_release(NEW_COLUMN):
        return [first, printed_sql()]


@pytest.mark.parametrize("begin", ["", "BEGIN;"], ids=["alone", "in a transaction"])
def test_the_printed_sql_runs_no_planted_code_in_psql(
    postgres_server: PostgresNode, trapped: str, begin: str
) -> None:
    for script in scripts_of_two_releases():
        assert "ERROR" not in postgres_server.run_script(begin + script, trapped)
    assert rows_of(trapped, USES_ALL) == []


def test_the_printed_sql_leaves_the_search_path_of_a_migration_tool(trapped: str) -> None:
    # Alembic and Django's RunSQL send the whole script within a transaction of the driver.
    with psycopg.connect(trapped) as connection:
        connection.execute("SET search_path = public, pg_catalog, mine")
        connection.commit()
        for script in scripts_of_two_releases():
            connection.execute(script)
            path = connection.execute("SHOW search_path").fetchall()
            assert path == [("public, pg_catalog, mine",)]
            connection.commit()
    assert rows_of(trapped, USES_ALL) == []


def test_the_printed_sql_runs_no_planted_code_behind_pgbouncer(
    postgres_server: PostgresNode, trapped: str, tmp_path: Path
) -> None:
    with behind_pgbouncer(postgres_server, trapped, tmp_path) as pooled:
        url = pooled.partition("?")[0]
        for script in scripts_of_two_releases():
            assert "ERROR" not in postgres_server.run_script(script, url)
        with psycopg.connect(url) as connection:
            assert connection.execute("SHOW search_path").fetchall() == [(HOSTILE_PATH,)]
    assert rows_of(trapped, USES_ALL) == []


async def migrate(url: str) -> None:
    database = PostgresDatabase("test", url)
    try:
        await database.start()
        await database.migrate()
    finally:
        await database.close()


async def test_our_own_migration_runs_no_planted_code(trapped: str) -> None:
    await migrate(trapped)
    with later_release(NEW_COLUMN):
        await migrate(trapped)
    records_table: Any = create_table_sql("effactor", TABLE, COLUMNS)
    with psycopg.connect(trapped, autocommit=True) as connection:
        connection.execute(records_table)
        assert connection.execute("SHOW search_path").fetchall() == [(HOSTILE_PATH,)]
    assert rows_of(trapped, USES_ALL) == []


# Postgres evaluates a function that claims to be immutable even when it only plans a statement.
IMMUTABLE_TRAP = f"""
    CREATE FUNCTION public.constant() RETURNS boolean IMMUTABLE LANGUAGE plpgsql
        AS $$ BEGIN RETURN {SPRING} > 0; END $$;"""
ATTACHED_CODE = {
    "exclusion constraint": f"""{IMMUTABLE_TRAP}
        ALTER TABLE effactor.effactor_format ADD EXCLUDE (format WITH =) WHERE (public.constant());
        ALTER SEQUENCE public.sprung RESTART""",
    "generated column": f"""{IMMUTABLE_TRAP}
        ALTER TABLE effactor.effactor_migrations
            ADD more boolean GENERATED ALWAYS AS (public.constant()) STORED;
        ALTER SEQUENCE public.sprung RESTART""",
    # A new format would cascade to this table, and fire its triggers.
    "foreign key": """
        ALTER TABLE effactor.effactor_format ADD UNIQUE (format);
        CREATE TABLE public.follower (
            format bigint REFERENCES effactor.effactor_format (format) ON UPDATE CASCADE
        )""",
    "trigger": f"""
        CREATE FUNCTION public.fire() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN PERFORM {SPRING}; RETURN NULL; END $$;
        CREATE TRIGGER fire AFTER INSERT ON effactor.effactor_migrations
            EXECUTE FUNCTION public.fire()""",
    "rule": f"CREATE RULE r AS ON INSERT TO effactor.effactor_migrations DO NOTIFY {TABLE}",
    "check": f"ALTER TABLE effactor.effactor_migrations ADD CHECK ({SPRING} > 0) NOT VALID",
    "default": f"""
        ALTER TABLE effactor.effactor_migrations ADD more bigint;
        ALTER TABLE effactor.effactor_migrations ALTER more SET DEFAULT {SPRING}""",
    "domain": """
        ALTER TABLE effactor.effactor_migrations ADD more public.text;
        ALTER SEQUENCE public.sprung RESTART""",
    "view": f"""
        DROP TABLE effactor.effactor_format;
        CREATE VIEW effactor.effactor_format AS SELECT {SPRING} AS format, '' AS identity""",
}


@pytest.mark.parametrize("kind", ATTACHED_CODE)
def test_the_printed_sql_refuses_a_table_with_code(
    postgres_server: PostgresNode, trapped: str, kind: str
) -> None:
    first, second = scripts_of_two_releases()
    rows_of(trapped, first)
    rows_of(trapped, ATTACHED_CODE[kind])
    assert "is not a plain table" in postgres_server.run_script(second, trapped)


def test_the_printed_sql_needs_no_superuser(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    name = postgres_url.rpartition("/")[2]
    role = f"migrator_of_{name}"
    rows_of(postgres_url, f"CREATE ROLE {role}; GRANT CREATE ON DATABASE {name} TO {role}")
    for script in scripts_of_two_releases():
        assert "ERROR" not in postgres_server.run_script(f"SET ROLE {role};{script}", postgres_url)
    assert rows_of(postgres_url, USES_ALL) == []
