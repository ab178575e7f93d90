"""The scripts that create and migrate the tables on Postgres.

A worker sends the same scripts that `effactor migrations` prints. Each is a whole transaction in
one message. So it works behind a pooler, and a paused worker cannot keep a table locked.

Invariants:

* A script is safe to repeat, even by many processes concurrently.
* A statement is applied only after the one before it, even if psql continues after an error.
* Other transactions queue behind a statement that waits for its table. So it waits only briefly,
  lets them pass, and tries again.
* An administrator may run a script, so it resolves names only in `pg_catalog`, and leaves the
  session's `search_path` as it was. All statements go through `_transaction` for that.

Rejected: one transaction for each migration. It would hold one table while it waits for the next,
and so deadlock with busy workers, which lock the tables in a different order.
"""

from textwrap import indent
from typing import Final

from effactor_interpreters.storage.postgres.schema import (
    CATALOG_ONLY,
    create_table_sql,
    in_schema,
    migrations_command,
)
from effactor_interpreters.storage.schema import (
    FIRST_STORE_FORMAT,
    REQUIRED_COLUMN,
    SchemaChange,
    creation_script,
    history_insert,
    later_changes,
    latest_format,
    too_old_message,
)

TABLE_LOCK_TIMEOUT: Final = 60.0
"""The total time, in seconds, that one statement may spend trying to lock its table."""

# This table holds the format version, which SQLite keeps in its file header instead. It also holds
# a random id, with which we check that two connections reach the same store.
FORMAT_TABLE: Final = "effactor_format"
_FORMAT_COLUMNS: Final = "format bigint, identity text"

# Set the isolation level and timeouts explicitly, because the role may have other defaults. We need
# READ COMMITTED to see the changes made by the previous holder of the advisory lock.
_TRANSACTION: Final = """\
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL statement_timeout = 0;
SET LOCAL lock_timeout = 0;
SET LOCAL client_min_messages = warning;
DO $migration$ BEGIN
    {catalog_only}
    PERFORM pg_advisory_xact_lock(hashtext('effactor migrations of {schema}'));
{refuse_foreign_code}
{body}
END $migration$;
COMMIT;
"""

# The scripts read and write rows of only these two tables. Code that another role has attached to
# them would run with our rights, whatever the `search_path`. Triggers, rules, policies, indexes and
# statistics all have an automatic dependency on their table, and built-in types have no entry:
# https://www.postgresql.org/docs/current/catalog-pg-depend.html
# A generated column and the index of a constraint have none, so we look for those directly. Only a
# primary key, UNIQUE and NOT NULL hold no code. A foreign key can fire another table's triggers.
_REFUSE_FOREIGN_CODE: Final = """\
    IF EXISTS (
        SELECT FROM pg_class AS class JOIN pg_namespace ON pg_namespace.oid = relnamespace
        WHERE nspname = '{schema}' AND relname IN ('effactor_format', 'effactor_migrations') AND (
            relkind <> 'r' OR relhassubclass OR relispartition
            OR EXISTS (SELECT FROM pg_attrdef WHERE adrelid = class.oid)
            OR EXISTS (
                SELECT FROM pg_constraint
                WHERE class.oid IN (conrelid, confrelid) AND contype NOT IN ('p', 'u', 'n')
            )
            OR EXISTS (
                SELECT FROM pg_depend
                WHERE refclassid = 'pg_class'::regclass AND refobjid = class.oid AND deptype = 'a'
                    AND classid NOT IN ('pg_constraint'::regclass, 'pg_publication_rel'::regclass)
                OR classid = 'pg_class'::regclass AND objid = class.oid
                    AND refclassid = 'pg_type'::regclass
            )
        )
    ) THEN
        RAISE 'effactor_format or effactor_migrations in the schema {schema} is not a plain table, '
            'and could run code with the rights of this role; remove what was added to it, such as '
            'a trigger, a rule, a default, a constraint or an index';
    END IF;"""

_CREATE: Final = """\
    IF EXISTS (SELECT FROM pg_tables WHERE schemaname = '{schema}' AND tablename = '{table}') THEN
        RETURN;
    END IF;
    IF current_setting('server_encoding') <> 'UTF8' THEN
        RAISE 'the database has the encoding %, and effactor needs UTF8 to store any text; use a '
            'database that you create with ENCODING ''UTF8'' TEMPLATE template0',
            current_setting('server_encoding');
    END IF;
    {create_format_table};
    INSERT INTO "{schema}".{table} (format, identity) VALUES ({format}, gen_random_uuid());
{statements}"""

_REFUSE_OLD: Final = """\
    IF (SELECT format FROM "{schema}".effactor_format) < {format} THEN
        RAISE 'the store cannot be used: {old_format}',
            (SELECT format FROM "{schema}".effactor_format);
    END IF;
    IF NOT EXISTS (
        SELECT FROM pg_attribute
        WHERE attrelid = to_regclass('"{schema}".{table}') AND attname = '{column}'
    ) THEN
        RAISE 'the store cannot be used: {old_tables}';
    END IF;"""

_REQUIRE_PREVIOUS: Final = """\
    IF NOT {has_previous} THEN
        RAISE 'migration {migration} needs the statements before it, which have failed';
    END IF;"""

# The SQL template that applies a migration. It tries repeatedly to lock the table, usually with a
# short timeout. Every tenth attempt waits longer than one second, the default `deadlock_timeout`,
# because only then does Postgres cancel an autovacuum that holds the lock. The long attempts can be
# removed if Postgres starts to cancel autovacuum sooner. A Postgres maintainer explains that the
# deadlock check does the cancelling:
# https://postgrespro.com/list/id/651.1422573242@sss.pgh.pa.us
_APPLY: Final = """\
{precondition}
    IF {has_this} THEN
        RETURN;
    END IF;
    FOR lock_attempt IN 1..1000000 LOOP
        PERFORM set_config(
            'lock_timeout', CASE WHEN lock_attempt % 10 = 0 THEN '1200ms' ELSE '200ms' END, true
        );
        BEGIN
            {statement};
            EXIT;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            IF clock_timestamp() > now() + interval '{timeout:g} seconds' THEN
                RAISE 'migration {migration} could not lock its table in {timeout:g} seconds; '
                    'end the long transaction or backup that uses the table, and try again';
            END IF;
        END;
        PERFORM pg_sleep(0.5);
    END LOOP;
    {history_insert};
    UPDATE "{schema}".effactor_format SET format = {format} WHERE format < {format};
EXCEPTION WHEN insufficient_privilege THEN
    RAISE 'this role may not apply migration {migration} (%); '
        'the owner of the tables must run the SQL that `{command}` prints', SQLERRM;"""

_HAS_CHANGE: Final = (
    'EXISTS (SELECT FROM "{schema}".effactor_migrations '
    "WHERE (migration, statement) >= ({change.migration}, {change.statement}))"
)


def _transaction(schema: str, body: str) -> str:
    """Return a script that runs the PL/pgSQL statements *body* in one transaction."""
    return _TRANSACTION.format(
        schema=schema,
        catalog_only=CATALOG_ONLY,
        refuse_foreign_code=_REFUSE_FOREIGN_CODE.format(schema=schema),
        body=body,
    )


def script_to_create_table(schema: str, table: str, columns: str) -> str:
    """Return the script that creates a table which no migration has, unless it exists."""
    statement = create_table_sql(schema, table, columns).strip()
    return _transaction(schema, f"    {statement};")


def script_to_create(schema: str) -> str:
    """Return the script that creates all tables, unless the store exists."""
    body = _CREATE.format(
        schema=schema,
        table=FORMAT_TABLE,
        create_format_table=create_table_sql(schema, FORMAT_TABLE, _FORMAT_COLUMNS).strip(),
        format=latest_format(),
        statements=indent(in_schema(schema, creation_script()), "    "),
    )
    return _transaction(schema, body)


def script_to_apply(schema: str, change: SchemaChange) -> str:
    """Return the script that applies one migration statement, unless it was already applied."""
    body = _APPLY.format(
        schema=schema,
        migration=change.migration,
        has_this=_HAS_CHANGE.format(schema=schema, change=change),
        precondition=_precondition(schema, change),
        statement=in_schema(schema, change.sql),
        history_insert=in_schema(schema, history_insert(change)),
        format=change.format,
        timeout=TABLE_LOCK_TIMEOUT,
        command=migrations_command(schema),
    )
    return _transaction(schema, body)


def _precondition(schema: str, change: SchemaChange) -> str:
    """Return the PL/pgSQL that raises unless the store is ready for *change*."""
    changes = later_changes()
    position = changes.index(change)
    if position > 0:
        has_previous = _HAS_CHANGE.format(schema=schema, change=changes[position - 1])
        return _REQUIRE_PREVIOUS.format(has_previous=has_previous, migration=change.migration)
    table, column = REQUIRED_COLUMN
    return _REFUSE_OLD.format(
        schema=schema,
        format=FIRST_STORE_FORMAT,
        table=table,
        column=column,
        old_format=too_old_message("format %"),
        old_tables=too_old_message(),
    )


def script_for_any_store(schema: str) -> str:
    """Return the script that creates a store, or upgrades an existing one to this release."""
    parts = [f"-- A new store gets all tables at once.\n{script_to_create(schema)}"]
    for change in later_changes():
        title = f"-- Migration {change.migration}, statement {change.statement}."
        parts.append(f"{title}\n{script_to_apply(schema, change)}")
    return "\n".join(parts)
