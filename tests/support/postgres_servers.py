"""The fixtures for Postgres. `make test` leaves out the tests that use them."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
from pgbouncer_node import behind_pgbouncer
from postgres_node import PostgresNode, new_postgres

_DROPPED_TOGETHER: Final = 10  # one call of psql costs more than dropping a database


@pytest.fixture(scope="session")
def postgres_server() -> Iterator[PostgresNode]:
    """The server of this process. A test that stops or pauses it lets it run again."""
    # Autovacuum would visit the database of each earlier test once a minute, to the end of the run.
    # Whole pages in the log only help after a power cut, and each new database makes a checkpoint.
    with new_postgres(settings=["--autovacuum=off", "--full_page_writes=off"]) as server:
        yield server


@pytest.fixture(scope="session")
def _used_databases() -> list[str]:
    """The URLs that `postgres_url` has given to earlier tests, and has not yet dropped."""
    return []


@pytest.fixture
def postgres_url(postgres_server: PostgresNode, _used_databases: list[str]) -> str:
    """The URL of an empty database. It is dropped during a later test, because each takes 9 MB."""
    if len(_used_databases) >= _DROPPED_TOGETHER:
        postgres_server.drop_databases(_used_databases)
        _used_databases.clear()
    url = postgres_server.new_database()
    _used_databases.append(url)
    return url


@pytest.fixture
def pgbouncer_url(
    postgres_server: PostgresNode, postgres_url: str, tmp_path: Path
) -> Iterator[str]:
    """The URL of a new database behind a PgBouncer of its own."""
    with behind_pgbouncer(postgres_server, postgres_url, tmp_path) as url:
        yield url
