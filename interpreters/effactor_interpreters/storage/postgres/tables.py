"""`Tables`: finds, creates, checks and migrates effactor's tables in a Postgres database.

Whoever queries the tables sees a prefix and a digest in place of a name or an id that is very long
or not printable.

Invariants:

* No store is opened while version 0.1 has another for the same URL, and none is created unless
  we know that it has none: see earlier_address.py.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final, Protocol, final

from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.postgres.connector import Connector
from effactor_interpreters.storage.postgres.destination import Destination
from effactor_interpreters.storage.postgres.driver import DriverError, run_statements
from effactor_interpreters.storage.postgres.earlier_address import earlier_destination
from effactor_interpreters.storage.postgres.migrations import (
    FORMAT_TABLE,
    script_to_apply,
    script_to_create,
)
from effactor_interpreters.storage.postgres.pool import AsyncpgConnection
from effactor_interpreters.storage.postgres.schema import migrations_command
from effactor_interpreters.storage.postgres.sqlstates import NO_COLUMN, NO_DATABASE, NO_TABLE
from effactor_interpreters.storage.postgres.url import PostgresUrl
from effactor_interpreters.storage.schema import (
    REQUIRED_COLUMN,
    check_format,
    missing_changes,
    not_migrated_message,
    too_old_message,
)
from effactor_interpreters.storage.transactions import Transaction, execute

# Query the catalog directly. `to_regclass()` may answer from a cache that was filled before we
# acquired a lock. This statement runs before a migration, perhaps with the rights of an
# administrator, so it leaves no name to `search_path`.
_FIND_TABLE: Final = """
    SELECT 1 FROM pg_catalog.pg_tables
    WHERE schemaname OPERATOR(pg_catalog.=) $1 AND tablename OPERATOR(pg_catalog.=) $2
"""
_FIND_COLUMN: Final = """
    SELECT 1 FROM pg_catalog.pg_attribute
    JOIN pg_catalog.pg_class AS class ON class.oid OPERATOR(pg_catalog.=) attrelid
    JOIN pg_catalog.pg_namespace AS space ON space.oid OPERATOR(pg_catalog.=) relnamespace
    WHERE nspname OPERATOR(pg_catalog.=) $1 AND relname OPERATOR(pg_catalog.=) $2
        AND attname OPERATOR(pg_catalog.=) $3
"""
_READ_FORMAT: Final = (
    "SELECT format, identity, pg_catalog.current_setting('server_encoding') FROM effactor_format"
)


class _Read(Protocol):
    async def __call__[A](self, make: Callable[[], Transaction[A]], /) -> A: ...


@final
class Tables:
    """What we know of the tables of one store.

    Args:
        connect: asyncpg's `connect`, with which we look into the database at an earlier address.
        read: Runs read-only statements, without a check of the tables.
        run_script: Runs an SQL script that contains its own BEGIN and COMMIT.

    Attributes:
        identity: The store's unique id; None until the tables are checked.
        holds_unicode: False if `check` has found that the database is not in UTF-8.
    """

    def __init__(
        self,
        where: str,
        url: PostgresUrl,
        destination: Destination,
        *,
        connect: Callable[..., Awaitable[AsyncpgConnection]],
        read: _Read,
        run_script: Callable[[str], Awaitable[None]],
    ) -> None:
        self._where = where
        self._path = url.name
        self._schema = url.schema
        self._destination = destination
        self._earlier_destination = earlier_destination(url, destination)
        self._connect_with_asyncpg = connect
        self._read = read
        self._run_script = run_script
        self.identity: str | None = None
        self.holds_unicode: bool = True
        # Whether the last call of `check` found migrations that were not yet applied.
        self._lacks_migrations = False

    async def exist(self) -> bool:
        """Return whether effactor's tables exist, without creating them."""
        exists = await self._read(partial(_store_exists, self._schema))
        if self._earlier_destination is not None:
            await self._refuse_earlier_store(self._earlier_destination, has_tables=exists)
        return exists

    async def _refuse_earlier_store(self, earlier: Destination, *, has_tables: bool) -> None:
        """Raise `ValueError` if the service may have its data in the *earlier* database."""
        change = (
            f"{self._where}: this URL leads to {self._destination.name}, as it does in psql, but "
            f"effactor 0.1 has used {earlier.name}"
        )
        way_out = (
            "write the one that you mean as postgresql://user@host:port/database, without host=, "
            "port= and dbname=; in Django, set HOST, PORT and NAME"
        )
        try:
            identity = await self._identity_at(earlier)
        except DriverError as error:
            if has_tables or error.sqlstate == NO_DATABASE:
                return
            reason = error.reason
        else:
            if identity is None:
                return
            if has_tables and identity == await self._read(read_identity):
                return  # two addresses of one database
            raise ValueError(f"{change}, which has a store; {way_out}")
        raise ValueError(f"{change}, which may have a store ({reason}); {way_out}")

    async def _identity_at(self, destination: Destination) -> str | None:
        """Return the id of the store in another database, or None if that has no store."""
        connector = Connector(self._connect_with_asyncpg, destination)
        try:
            connection = await connector.connect(driver.STATEMENT_TIMEOUT)
        except Exception as error:
            raise DriverError(error) from None
        try:
            if not await run_statements(connection, self._schema, _store_exists(self._schema)):
                return None
            return await run_statements(connection, self._schema, read_identity())
        finally:
            connection.terminate()

    async def migrate(self) -> None:
        """Apply the missing migration statements, each in its own transaction."""
        if self.identity is None:
            await self.check()
        if self._lacks_migrations:
            for change in await self._read(missing_changes):
                await self._run_script(script_to_apply(self._schema, change))
            self._lacks_migrations = False

    async def check(self) -> None:
        """Create the tables if they are missing, check their format, and read `identity`."""
        if not await self.exist():
            await self._run_script(script_to_create(self._schema))
        read = partial(execute, _READ_FORMAT)
        [[stored_format, identity, encoding]] = await self._read(read)
        self.holds_unicode = encoding == "UTF8"
        check_format(self._path, stored_format)
        self._lacks_migrations = bool(await self._read(missing_changes))
        if self._lacks_migrations:
            find_column = partial(execute, _FIND_COLUMN, self._schema, *REQUIRED_COLUMN)
            if not await self._read(find_column):
                raise StoreFailed(self._path, too_old_message())
        self.identity = identity

    def needs_migration(self, sqlstate: str | None) -> bool:
        """Return whether a missing migration explains an error with this SQLSTATE code."""
        return self._lacks_migrations and sqlstate in {NO_TABLE, NO_COLUMN}

    def migration_advice(self) -> str:
        return (
            f"{not_migrated_message()}, or apply the SQL from `{migrations_command(self._schema)}`"
        )


def _store_exists(schema: str) -> Transaction[bool]:
    """Return whether our tables exist. They are created together, so we check only one."""
    return bool((yield from execute(_FIND_TABLE, schema, FORMAT_TABLE)))


def read_identity() -> Transaction[str]:
    [[identity]] = yield from execute("SELECT identity FROM effactor_format")
    return str(identity)
