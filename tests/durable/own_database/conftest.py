"""The user's database, with each driver."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from durable.own_database.banks import POSTGRES, SQLITE, Bank, opened


@pytest.fixture(params=[*POSTGRES, *SQLITE])
def url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """The URL for SQLAlchemy of a database that has nothing of effactor."""
    if request.param.startswith("sqlite"):
        return f"{request.param}:///{tmp_path}/bank.db"
    server = request.getfixturevalue("postgres_server")
    # One for all tests, because a new database takes longer than most of them.
    url = server.url_of("bank")
    if not server.sql("SELECT 1 FROM pg_database WHERE datname = 'bank'"):
        server.sql("CREATE DATABASE bank")
    server.sql("SET client_min_messages = error; DROP SCHEMA IF EXISTS effactor CASCADE", url)
    if request.param.endswith("pg8000"):
        # This driver refuses the weak hash with which the usual user logs in quickly.
        if not server.sql("SELECT 1 FROM pg_roles WHERE rolname = 'pg8000'"):
            server.sql("CREATE ROLE pg8000 SUPERUSER LOGIN PASSWORD 'p'")
        url = server.url_of("bank", "pg8000", "p")
    return url.replace("postgresql", request.param)


@pytest.fixture
async def bank(url: str) -> AsyncIterator[Bank]:
    async with opened(url) as bank:
        await bank.create_tables()
        yield bank


@pytest.fixture
def journal(tmp_path: Path) -> Path:
    return tmp_path / "runs.db"
