"""`NamedDatabases`: the databases on servers that `pytest --races` may rewrite.

Invariant: a database is written only if `--races` names it, or if it was created during the
session on a server that `--races` names. Even then, it is written only if a resent request uses it,
because a new database may belong to another pytest session.
"""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from typing import Final

from effactor_interpreters.simulation.choices.servers import ServerUrl, parse_url
from effactor_interpreters.testing.races.comparing.databases.locations import server_database_at
from effactor_interpreters.testing.races.comparing.databases.postgres import PostgresDatabase

_DATABASES: Final = "SELECT oid, datname FROM pg_database WHERE datallowconn AND NOT datistemplate"

NOT_NAMED: Final = "--races does not name it; add its URL, if it holds only the data of tests"
_OTHER_FORMS: Final = ". The option is written as --races=URL, and SQLite needs no URL"


class _PostgresServer:
    """A Postgres server given to `--races`. Its URL may or may not include a database name."""

    def __init__(self, url: ServerUrl) -> None:
        self._url = url
        self._older: set[int] = set()

    def _list(self) -> dict[int, str]:
        """Return the server's database names by OID. A recreated database gets a new OID."""
        with closing(PostgresDatabase(replace(self._url, database="postgres"))) as maintenance:
            return {number: name for number, name in maintenance.fetch(_DATABASES)}  # noqa: C416

    def check(self) -> None:
        existing = self._list()
        self._older = set(existing)
        # The database may not exist until the tests create it. In that case, check the role in the
        # "postgres" database: the permission to disable triggers is server-wide.
        is_there = self._url.database in existing.values()
        url = self._url if is_there else replace(self._url, database="postgres")
        with closing(PostgresDatabase(url)) as database:
            database.check_role()
            if is_there:
                database.check_rights()
                database.read()

    def locations(self) -> list[ServerUrl]:
        existing = self._list()
        if self._url.database:
            return [self._url] if self._url.database in existing.values() else []
        return [replace(self._url, database=name) for name in self._new_among(existing)]

    def _new_among(self, existing: dict[int, str]) -> list[str]:
        return [name for number, name in existing.items() if number not in self._older]

    def unnamed_new_databases(self) -> list[str]:
        new = self._new_among(self._list()) if self._url.database else []
        return [] if self._url.database in new else new


class NamedDatabases:
    """The databases given as `--races=URL`. SQLite URLs are ignored, because SQLite is copied.

    Raises:
        ValueError: If a URL cannot be parsed.
    """

    def __init__(self, urls: Sequence[str]) -> None:
        self._postgres: list[_PostgresServer] = []
        self._redis: list[ServerUrl] = []
        for url in urls:
            if not url or url.startswith("sqlite"):
                continue
            try:
                server = parse_url("its value", url)
            except ValueError as error:
                raise ValueError(f"{error}{_OTHER_FORMS}") from None
            if server.kind == "Postgres":
                self._postgres.append(_PostgresServer(server))
            else:
                self._redis.append(server)

    def check(self) -> None:
        """Raise `DatabaseAccessError` if a database is unreachable, not restorable or too large."""
        for server in self._postgres:
            server.check()
        for url in self._redis:
            with closing(server_database_at(url)) as database:
                database.check_rights()
                database.read()

    def on_servers(self) -> list[ServerUrl]:
        """Return the URLs of the Postgres and Redis databases that exist and may be rewritten."""
        return [*(url for server in self._postgres for url in server.locations()), *self._redis]

    def unnamed_new_databases(self) -> list[str]:
        """Return the databases that were created during the session, but not named in `--races`.

        Such a database suggests that the user gave the wrong name. We skip a server if its database
        from `--races` was also created during the session.
        """
        return [name for server in self._postgres for name in server.unnamed_new_databases()]
