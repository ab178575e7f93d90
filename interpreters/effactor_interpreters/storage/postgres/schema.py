"""The Postgres schema that contains effactor's tables.

It is separate from the user's schema, so that tools such as Alembic do not propose to drop our
tables. Every statement names the schema explicitly.

Rejected: finding our tables through `search_path`. A pooler does not preserve it, and on a user's
connection we would have to change and restore it.
"""

import re
from functools import lru_cache
from typing import Final

from effactor_interpreters.storage.schema import table_names
from effactor_interpreters.storage.transactions import for_postgres

DEFAULT_SCHEMA: Final = "effactor"
SCHEMA_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_-]{0,62}")
"""Matches schema names that need no escaping inside single or double quotes."""

CATALOG_ONLY: Final = "SET LOCAL search_path = pg_catalog, pg_temp;"
"""The first statement of each `DO` block that creates or changes tables.

Without it, another role's function or operator could match better than the built-in one, and would
run with our rights. It stands inside the block, so that it also holds if a tool sends the
statements one by one, and it ends with the transaction. `pg_temp` comes first unless it is named:
https://www.postgresql.org/docs/current/sql-createfunction.html#SQL-CREATEFUNCTION-SECURITY
"""

# We catch "already exists" errors despite the advisory lock, because the catalog checks may use a
# snapshot from before we acquired the lock.
_CREATE_TABLE: Final = """
    DO $$ BEGIN
        {catalog_only}
        IF EXISTS (SELECT FROM pg_tables WHERE schemaname = '{schema}' AND tablename = '{table}')
        THEN
            RETURN;
        END IF;
        PERFORM pg_advisory_xact_lock(hashtext('effactor tables'));
        IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = '{schema}') THEN
            BEGIN
                CREATE SCHEMA "{schema}";
            EXCEPTION
                WHEN duplicate_schema OR unique_violation THEN NULL;
                WHEN insufficient_privilege THEN RAISE USING MESSAGE =
                    'this role may not create the schema {schema}; '
                    || '{advice}'
                    || 'CREATE SCHEMA "{schema}" AUTHORIZATION ' || quote_ident(current_user);
            END;
        END IF;
        BEGIN
            CREATE TABLE "{schema}".{table} ({columns});
        EXCEPTION
            WHEN duplicate_table OR duplicate_object OR unique_violation THEN NULL;
            WHEN insufficient_privilege THEN RAISE USING MESSAGE =
                'this role may not create tables in {schema}; '
                || '{advice}'
                || 'GRANT USAGE, CREATE ON SCHEMA "{schema}" TO ' || quote_ident(current_user);
        END;
    END $$
"""


def create_table_sql(schema: str, table: str, columns: str) -> str:
    """Return one statement that creates a table and its schema, if they are missing.

    Many processes may run it concurrently. It needs no CREATE privilege for objects that already
    exist. It changes `search_path` until its transaction ends, so give it one of its own.
    """
    advice = (
        f"have the SQL from `{migrations_command(schema)}` applied, or an administrator must run: "
    )
    return _CREATE_TABLE.format(
        schema=schema, table=table, columns=columns, advice=advice, catalog_only=CATALOG_ONLY
    )


def migrations_command(schema: str) -> str:
    """Return the shell command that prints the migration SQL for *schema*."""
    if schema == DEFAULT_SCHEMA:
        return "effactor migrations"
    return f"effactor migrations --schema {schema}"


@lru_cache(maxsize=4096)
def in_schema(schema: str, sql: str) -> str:
    """Translate a statement to Postgres, and qualify our table names with *schema*."""
    return _table_names().sub(rf'"{schema}".\g<0>', for_postgres(sql))


@lru_cache(maxsize=1)
def _table_names() -> re.Pattern[str]:
    tables = [*table_names(), "effactor_format", "effactor_migrations"]
    # Skip a table name that is already qualified, starts a string literal, or is followed by
    # `.column`.
    return re.compile(rf"(?<![.'])\b(?:{'|'.join(tables)})\b(?!\.)")
