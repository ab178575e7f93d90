"""Chooses the class of a database by its location."""

from pathlib import Path

from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.testing.races.comparing.databases.postgres import PostgresDatabase
from effactor_interpreters.testing.races.comparing.databases.redis import RedisDatabase
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    Database,
    Location,
    ServerDatabase,
)
from effactor_interpreters.testing.races.comparing.databases.sqlite import SqliteDatabase


def database_at(location: Location) -> Database:
    """Create the `Database` object for a location, without connecting yet."""
    return SqliteDatabase(location) if isinstance(location, Path) else server_database_at(location)


def server_database_at(url: ServerUrl) -> ServerDatabase:
    """Create the `ServerDatabase` object for a URL, without connecting yet."""
    return PostgresDatabase(url) if url.kind == "Postgres" else RedisDatabase(url)
