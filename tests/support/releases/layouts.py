"""Lists the columns and indexes of a store, to compare a migrated store with a new one."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Final

from postgres_node import PostgresNode

from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.sqlite.database import SqliteDatabase

UNUSED_COLUMN: Final = "rounds.items_at_end"
"""Stores of commit d51329ad0 keep this column, because the workers of that commit need it."""

# The tables `identity` and `transactions` are created when they are first used.
_ON_SQLITE: Final = """
    SELECT tables.name || '.' || columns.name, columns.type, "notnull", dflt_value, pk
    FROM sqlite_master AS tables, pragma_table_info(tables.name) AS columns
    WHERE tables.type = 'table' AND tables.name NOT IN ('identity', 'effactor_transactions')
    UNION ALL SELECT name, sql, '', '', '' FROM sqlite_master
    WHERE type = 'index' AND tbl_name <> 'effactor_transactions'
"""
_ON_POSTGRES: Final = """
    SELECT table_name || '.' || column_name, data_type, is_nullable, column_default, collation_name
    FROM information_schema.columns
    WHERE table_schema = 'effactor' AND table_name <> 'effactor_transactions'
    UNION ALL SELECT indexname, indexdef, '', '', '' FROM pg_indexes
    WHERE schemaname = 'effactor' AND tablename <> 'effactor_transactions'
"""


def migrate(file: Path) -> None:
    async def apply() -> None:
        database = SqliteDatabase(str(file))
        await database.migrate()
        await database.close()

    asyncio.run(apply())


def sqlite_layout(file: Path) -> set[str]:
    """Describe the store in *file* without migrating it. A missing store is created."""
    SqliteDatabase(str(file))
    with closing(sqlite3.connect(file)) as connection:
        lines = [" ".join(map(str, row)) for row in connection.execute(_ON_SQLITE)]
    return {line for line in lines if UNUSED_COLUMN not in line}


def postgres_layout(server: PostgresNode, url: str) -> set[str]:
    """Describe the store at *url* without migrating it. A missing store is created."""

    async def create() -> None:
        database = PostgresDatabase("test", url)
        await database.start()
        await database.close()

    asyncio.run(create())
    return {line for line in server.sql(_ON_POSTGRES, url) if UNUSED_COLUMN not in line}
