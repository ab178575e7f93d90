"""Today's code continues the runs of commit 0cfd336ad by their rules, and works beside that commit.

Both run in real processes. The oracle is the earlier code itself, which ends the same runs.
"""

import asyncio
import json
import subprocess
import sys
from collections import defaultdict
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from subprocess import PIPE
from typing import Any, Final, NamedTuple

import pytest
from postgres_node import PostgresNode
from releases.versions import FORMAT_6, ROOT, code_of, environment_for
from waiting import eventually

pytestmark = pytest.mark.process

SHOP: Final = [sys.executable, str(Path(__file__).with_name("format_6_shop.py"))]


@pytest.fixture
def earlier(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return code_of(FORMAT_6, tmp_path_factory.getbasetemp())


# ---------------------------------------------------------------- runs continue


class Shop(NamedTuple):
    """The folder and the stores of one installation of the service."""

    folder: Path
    runs: str
    data: str

    def call(self, code: Path, verb: str) -> Any:
        command = [*SHOP, verb, self.runs, self.data]
        return json.loads(
            subprocess.check_output(command, cwd=self.folder, env=environment_for(code))
        )

    def keys(self) -> dict[str, list[str]]:
        """List the steps of each run, with their keys. Seeds are random, so we number them."""
        seeds: dict[str, list[str]] = defaultdict(list)
        steps: dict[str, list[str]] = defaultdict(list)
        for line in (self.folder / "ledger.jsonl").read_text(encoding="utf-8").splitlines():
            what, key = json.loads(line)
            run, seed, position = key.split("/", 2)
            if seed not in seeds[run]:
                seeds[run].append(seed)
            steps[run].append(f"{what}: seed {seeds[run].index(seed)}/{position}")
        return steps


def new_shop(engine: str, folder: Path, request: pytest.FixtureRequest) -> Shop:
    folder.mkdir()
    file = str(folder / "shop.db")
    if engine == "postgres":
        url: str = request.getfixturevalue("postgres_server").new_database()
        return Shop(folder, url, url)
    if engine == "temporal":
        return Shop(folder, request.getfixturevalue("temporal_server").url_in_new_namespace(), file)
    return Shop(folder, file, file)


@pytest.mark.parametrize("engine", ["sqlite", "postgres", "temporal"])
def test_runs_keep_their_rules_and_keys_until_their_next_again_or_round(
    engine: str, earlier: Path, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    kept, upgraded = (new_shop(engine, tmp_path / name, request) for name in ("kept", "upgraded"))
    for shop in kept, upgraded:
        shop.call(earlier, "begin")
    ends = upgraded.call(ROOT, "finish")
    assert ends == kept.call(earlier, "finish")
    assert upgraded.keys() == kept.keys()
    assert ends["before a race"] == "approved"  # from format 7 on, the older signal wins
    assert ends["deposit"] == 1
    in_format_7 = ["cron"] if engine == "temporal" else ["cron", "rounds"]
    assert upgraded.call(earlier, "too_new") == in_format_7


# ---------------------------------------------------------------- both releases work


@asynccontextmanager
async def worker(code: Path, url: str) -> AsyncGenerator[Callable[[str], Awaitable[Any]]]:
    """Start a worker, and return a function that gives it a command and returns its answer."""
    process = await asyncio.create_subprocess_exec(
        *SHOP, "serve", url, url, stdin=PIPE, stdout=PIPE, env=environment_for(code)
    )

    async def command(line: str) -> Any:
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(f"{line}\n".encode())
        return json.loads(await process.stdout.readline())

    try:
        await command("ping")
        yield command
    finally:
        assert process.stdin is not None
        process.stdin.close()
        await process.communicate()
    assert process.returncode == 0


@pytest.mark.parametrize("survivor", ["earlier", "today"])
async def test_each_release_delivers_the_outbox_of_the_other(
    survivor: str, earlier: Path, postgres_server: PostgresNode, postgres_url: str
) -> None:
    url = postgres_url
    sales = [f"sale-{number:02}" for number in range(12)]

    def rows(sql: str) -> list[str]:
        return postgres_server.sql(sql, url)

    async with AsyncExitStack() as old, AsyncExitStack() as new:
        # The earlier release creates the tables, and works while today's code migrates them.
        workers = {"earlier": await old.enter_async_context(worker(earlier, url))}
        workers["today"] = await new.enter_async_context(worker(ROOT, url))
        staying = workers.pop(survivor)
        [leaving] = workers.values()

        # The worker that leaves can deliver no tell, so the other one must deliver all of them.
        await leaving("down")
        for number, sale in enumerate(sales):
            seller = leaving if number % 4 < 2 else staying
            await seller(f"sell till-{number % 2} {sale}")
        await (new if survivor == "earlier" else old).aclose()

        await eventually(lambda: rows("SELECT receiver, state, error FROM effactor_outbox"), [])
        entries: list[str] = await staying("read")
        expected = [f"{how} {sale}" for how in ("reminded", "told") for sale in sales]
        assert sorted(entries) == expected
        for of_till in sales[0::2], sales[1::2]:
            told = [f"told {sale}" for sale in of_till]
            assert [entry for entry in entries if entry in told] == told

        # Each release has started runs. The earlier one leaves those of format 7 alone.
        assert set(rows("SELECT format FROM effactor_runs")) == {"6", "7"}
        for sale in sales:
            await staying(f"ship {sale}")
        states = "SELECT DISTINCT format, state FROM effactor_runs ORDER BY format"
        if survivor == "earlier":
            await eventually(lambda: rows(states), ["6|succeeded", "7|running"])
            await new.enter_async_context(worker(ROOT, url))
        await eventually(lambda: rows(states), ["6|succeeded", "7|succeeded"])
