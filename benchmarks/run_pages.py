"""The views of `effactor ui` with 100,000 runs and as many actors, on SQLite and on Postgres.

The runs are copies of those of `tests/support/sample_runs.py`: 70 % have succeeded, 20 % wait,
7 % have failed, 2 % retry and 1 % are stuck. Processor time is that of the page, its client and the
server together. `--quick` does not change the number of runs, because the figures depend on it.
"""

import asyncio
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch

from benchmarks.measuring import TIME_MARGIN, Effort, Row, at_most
from benchmarks.on_postgres import Server, support
from effactor import ActorSystem, Do, free_call, program
from effactor.durable import Durable
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.storage.postgres import driver

TOPIC = "run_pages"

RUNS: Final = 100_000
BASELINES: Final = {"SQLite": 80, "Postgres": 180}  # milliseconds
EXAMPLES: Final = Path(__file__).parents[1] / "docs" / "examples"
VIEWS: Final = {
    "runs": "./",
    "failed runs": "./?state=failed",
    "one program": "./?program=buy",
    "a deep page": "./?after=succeeded+{deep}+t",
    "an id that no stuck run has": "./?id=t-&state=stuck",
    "one cause": "{cause}",
    "resume all": "{resume_all}",
    "one run": "run?id=t-105",
    "a run of 1,000 steps": "run?id=long",
    "a run with 5,000 children": "run?id=nightly",
    "terminate": "terminate?id=t-105",
    "actors": "actors",
    "limits and schedules": "limits",
    "replicas": "replicas",
}


async def price(item: int, currency: str) -> dict[str, object]:
    return {"item": item, "currency": currency, "cents": 100 * item, "supplier": "north warehouse"}


@program
def price_all(items: int) -> Do[None]:
    for item in range(items):
        yield from free_call(price, item, "EUR")


async def rows(effort: Effort) -> list[Row]:
    sys.path += [str(EXAMPLES / "billing"), str(EXAMPLES / "tickets")]
    with TemporaryDirectory() as folder:
        on_file = await _slowest_view(effort, "SQLite", f"{folder}/shop.db", time.process_time)
    with support("postgres_node").new_postgres(settings=("--shared_buffers=128MB",)) as node:
        server = Server(node.new_database(), node.process.pid)
        analyze = partial(node.sql, "VACUUM ANALYZE", server.url)  # as autovacuum would by then
        on_server = await _slowest_view(
            effort, "Postgres", server.url, server.processor_time, analyze
        )
    return [on_file, on_server]


async def _slowest_view(
    effort: Effort,
    name: str,
    where: str,
    clock: Callable[[], float],
    after_filling: Callable[[], object] = lambda: None,
) -> Row:
    sample = support("sample_runs")
    clients = support("ui_clients")
    async with ActorSystem() as system, Durable(system, where, [price_all]) as performing:
        await performing.run(price_all(effort.size(1_000, tiny=2)), id="long")
    await asyncio.to_thread(sample.fill, where)
    async with ActorSystem() as system:
        durable = Durable(system, where, [])
        database = sql_engine_of(TOPIC, durable).database
        with patch.object(driver, "STATEMENT_TIMEOUT", 600):
            await database.write(partial(sample.add_copies, effort.size(RUNS, tiny=200)))
        after_filling()
        async with clients.mounted(durable) as web:
            causes = clients.links(await web.get("./?state=stuck"), "cause?")
            # `resume` refuses runs whose code does not fit, so take a cause that it accepts.
            for cause in causes:
                if (await web.get(cause.replace("cause", "resume-all"))).is_success:
                    break
            names = {"cause": cause, "resume_all": cause.replace("cause", "resume-all")}
            milliseconds: dict[str, float] = {}
            for view, path in VIEWS.items():
                samples: list[float] = []
                for _ in range(effort.repetitions):
                    before = clock()
                    page = await web.get(path.format(deep=time.time() - 60_000, **names))
                    samples.append(clock() - before)
                    page.raise_for_status()
                milliseconds[view] = 1000 * median(samples)
    detail = ", ".join(f"{view} {value:.0f}" for view, value in milliseconds.items())
    what = f"the slowest view of {RUNS:,} runs, on {name}"
    target = at_most(BASELINES[name], TIME_MARGIN)
    return Row(TOPIC, what, max(milliseconds.values()), "ms", detail, target)
