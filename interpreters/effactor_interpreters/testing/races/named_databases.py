"""`NamedDatabases`: the databases that `pytest --races` may rewrite.

Invariant: a database is written only if `--races` names it or its folder, or if it was created
during the session on a server that `--races` names. And then only if a request that is sent again
uses it: another session may have created it too.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from typing_extensions import override

from effactor_interpreters.simulation.choices.servers import ServerUrl, real_servers
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.testing.races.databases import (
    Database,
    Location,
    PostgresDatabase,
    Snapshot,
    database_at,
    name_of,
)
from effactor_interpreters.testing.races.scenario import Databases

_DATABASES: Final = "SELECT oid, datname FROM pg_database WHERE datallowconn AND NOT datistemplate"

NOT_NAMED: Final = "--races does not name it; add its URL, if it holds only the data of tests"
_OTHER_FORMS: Final = ". The option is written as --races=URL, and SQLite as sqlite:///test.db"


class _PostgresServer:
    """A server that `--races` names, as a whole or by one of its databases."""

    def __init__(self, url: ServerUrl) -> None:
        self._url = url
        self._older: set[int] = set()

    def _list(self) -> dict[int, str]:
        """List its databases by their ids. One that is dropped and made again has a new id."""
        with closing(PostgresDatabase(replace(self._url, database="postgres"))) as maintenance:
            return {number: name for number, name in maintenance.fetch(_DATABASES)}  # noqa: C416

    def check(self) -> None:
        existing = self._list()
        self._older = set(existing)
        # The tests may create it, and the right to turn triggers off is that of the whole server.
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

    def created_beside(self) -> list[str]:
        new = self._new_among(self._list()) if self._url.database else []
        return [] if self._url.database in new else new


class NamedDatabases:
    """Those of the options `--races`.

    Args:
        folder: Where a relative path of SQLite begins.
        temporary: Returns the folder of `tmp_path`, whose files `sqlite://` names.

    Raises:
        ValueError: If a URL cannot be read.
    """

    def __init__(self, urls: Sequence[str], folder: Path, temporary: Callable[[], Path]) -> None:
        self._files: list[Path] = []
        self._temporary: Callable[[], Path] | None = None
        self._postgres: list[_PostgresServer] = []
        self._redis: list[ServerUrl] = []
        for url in urls:
            if not url:
                raise ValueError(
                    "name the database of your tests, as in --races=sqlite:///test.db or "
                    "--races=postgresql://user:password@localhost/shop_test"
                )
            if url.startswith("sqlite"):
                path = unquote(url.partition("://")[2].removeprefix("/").partition("?")[0])
                if path == ":memory:" or "://" not in url:
                    raise ValueError(
                        "for SQLite, name a file or a folder as in sqlite:///test.db, or the files "
                        "in tmp_path with sqlite://"
                    )
                self._files += [(folder / path).resolve()] if path else []
                self._temporary = self._temporary if path else temporary
                continue
            try:
                (server,) = real_servers("", [url], None).urls
            except ValueError as error:
                problem = str(error).replace(": servers[0]", "its value")
                raise ValueError(problem + _OTHER_FORMS) from None
            if server.kind == "Postgres":
                self._postgres.append(_PostgresServer(server))
            else:
                self._redis.append(server)

    def check(self) -> None:
        """Raise `DatabaseTrouble` if one cannot be reached or restored, or is too large."""
        for server in self._postgres:
            server.check()
        locations: list[Location] = [*self._redis, *filter(Path.is_file, self._files)]
        for location in locations:
            with closing(database_at(location)) as database:
                database.check_rights()
                database.read()

    def on_servers(self) -> list[ServerUrl]:
        """List those of Postgres and Redis that exist now."""
        return [*(url for server in self._postgres for url in server.locations()), *self._redis]

    def created_beside(self) -> list[str]:
        """List the databases that the tests have created where an older one is named."""
        return [name for server in self._postgres for name in server.created_beside()]

    def has_file(self, file: Path) -> bool:
        """Tell whether a file of SQLite is one of them."""
        temporary = [] if self._temporary is None else [self._temporary()]
        return any(map(file.resolve().is_relative_to, [*self._files, *temporary]))


def _identity(location: Location) -> object:
    if isinstance(location, Path):
        return location
    return location.endpoint, location.database


class RestoringDatabases(Databases):
    """Puts a database into the state before a request, whenever a run begins to use it.

    Args:
        announce: Learns of a database before the first write to it.

    Attributes:
        snapshots: The state. No other databases may be used.
    """

    def __init__(self, announce: Callable[[Location], None]) -> None:
        super().__init__()
        self.snapshots: dict[Location, Snapshot] = {}
        self._announce = announce
        self._announced: set[Location] = set()

    @override
    def begin_use(self, location: Location) -> Database:
        named = [each for each in self.snapshots if _identity(each) == _identity(location)]
        if not named:
            raise escape(name_of(location), NOT_NAMED)
        if named[0] not in self._announced:
            self._announced.add(named[0])
            self._announce(named[0])
        database = super().begin_use(named[0])
        database.restore(self.snapshots[named[0]])
        return database
