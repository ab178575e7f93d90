"""The fixtures for Postgres. `make test` leaves out the tests that use them."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from pgbouncer_node import behind_pgbouncer
from postgres_node import PostgresNode, new_postgres

if TYPE_CHECKING:
    from collections.abc import Iterator


@pytest.fixture(scope="session")
def postgres_server() -> Iterator[PostgresNode]:
    """The server of this process. A test that stops or pauses it lets it run again."""
    # Autovacuum would visit the database of each earlier test once a minute, to the end of the run.
    with new_postgres(settings=["--autovacuum=off"]) as server:
        yield server


@pytest.fixture
def postgres_url(postgres_server: PostgresNode) -> str:
    """The URL of an empty database."""
    return postgres_server.new_database()


@pytest.fixture
def pgbouncer_url(
    postgres_server: PostgresNode, postgres_url: str, tmp_path: Path
) -> Iterator[str]:
    """The URL of a new database behind a PgBouncer of its own."""
    with behind_pgbouncer(postgres_server, postgres_url, tmp_path) as url:
        yield url
