"""The oracle in `restored_shop`, on SQLite in the simulator, and on a real Postgres."""

import asyncio
import os
import subprocess
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random
from uuid import uuid4

import pytest
from durable.restored_shop import Shop, SimulatedBackups
from effort import SEED, seeds
from fragments import blocks
from overlaps import asyncpg
from postgres_node import PostgresNode

from effactor import ActorSystem
from effactor.interpreters import simulate


def run_trial(seed: int) -> None:
    async def scenario() -> bool:
        shop = Shop(SimulatedBackups(), Random(seed), pace=1)
        for _ in range(2):
            await shop.lose_some_work(actions=12)
        await shop.finish(actions=8)
        shop.check()
        return True

    run = simulate(scenario, seed, max_steps=10**7)
    if run.error is not None:
        run.error.add_note(f"run_trial({seed}) repeats it")
        raise run.error
    assert run.value


@pytest.mark.search
@pytest.mark.parametrize("batch", seeds(4, gate=1))
@pytest.mark.parametrize("size", [2, pytest.param(8, marks=pytest.mark.campaign)])
def test_after_restores_each_invoice_is_charged_once(batch: int, size: int) -> None:
    for number in range(size):
        run_trial(batch * size + number)


class BackupsOfTheGuide:
    """Backs up and restores a database on Postgres, with the commands of the page."""

    def __init__(self, server: PostgresNode, folder: Path) -> None:
        self.store: str = server.new_database()
        self._server = server
        self._folder = folder

    async def back_up(self, system: ActorSystem) -> None:
        await self._run("pg_dump", "", SHOP_URL=self.store)

    async def restore(self, backup: None) -> None:
        name = f"restored_{uuid4().hex}"
        self.store = self._server.url_of(name)
        await self._run("createdb", name, SERVER_URL=self._server.url, RESTORED_URL=self.store)

    @asynccontextmanager
    async def transaction(self) -> AsyncGenerator[object]:
        connection = await asyncpg.connect(self.store)
        try:
            async with connection.transaction():
                yield connection
        finally:
            await connection.close()

    async def _run(self, start: str, database: str, **variables: str) -> None:
        [script] = [each for each in blocks("storage/backups.md", "sh") if each.startswith(start)]
        command = ["/bin/sh", "-ec", script.replace("shop_restored", database)]
        path = f"{self._server.programs}{os.pathsep}{os.environ['PATH']}"
        environment = {**os.environ, **variables, "PATH": path}
        await asyncio.to_thread(subprocess.check_call, command, cwd=self._folder, env=environment)


@pytest.mark.parametrize(
    ("restores", "actions"), [(1, 24), pytest.param(4, 40, marks=pytest.mark.campaign)]
)
async def test_after_the_guides_restore_of_postgres_each_invoice_is_charged_once(
    postgres_server: PostgresNode, tmp_path: Path, restores: int, actions: int
) -> None:
    shop = Shop(BackupsOfTheGuide(postgres_server, tmp_path), Random(SEED), pace=0.05)
    for _ in range(restores):
        await shop.lose_some_work(actions)
    await shop.finish(actions // 2)
    shop.check()
