"""Databases for the page of runs."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import sample_runs
from ui_clients import Ledger, approval, bill, failing

from effactor import ActorSystem
from effactor.durable import Durable

DATABASES = ["sqlite", pytest.param("postgres", marks=pytest.mark.process)]


@pytest.fixture(params=DATABASES)
def where(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """An empty database of each kind."""
    if request.param == "postgres":
        return str(request.getfixturevalue("postgres_server").new_schema())
    return str(tmp_path / "shop.db")


@pytest.fixture(scope="session", params=DATABASES)
def sample(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> str:
    """A database of each kind with `sample_runs`. No test changes it."""
    where = str(tmp_path_factory.mktemp("sample") / "shop.db")
    if request.param == "postgres":
        where = request.getfixturevalue("postgres_server").new_database()
    sample_runs.fill(where)
    return where


@pytest.fixture
def ledger() -> Ledger:
    return Ledger()


@pytest.fixture
async def durable(where: str, ledger: Ledger) -> AsyncIterator[Durable]:
    """It performs the programs of `ui_clients`."""
    async with (
        ActorSystem() as system,
        Durable(system, where, [approval, bill, failing], shared={"ledger": ledger}) as entered,
    ):
        yield entered
