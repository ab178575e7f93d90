"""DBOS on SQLite, as it comes: a rollback journal with full sync, which is SQLite's default."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Generator
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from typing import Any

# By name: it is in the group `bench` only, and type checkers need not find it.
DBOS: Any = import_module("dbos").DBOS

FULL_SYNC = 2


def _nothing(number: int) -> int:
    return number


async def _async_nothing(number: int) -> int:
    return number


def _count(steps: int) -> int:
    for number in range(steps):
        _step(number)
    return steps


async def _async_count(steps: int) -> int:
    for number in range(steps):
        await _async_step(number)
    return steps


_step = DBOS.step()(_nothing)
_async_step = DBOS.step()(_async_nothing)
_workflow = DBOS.workflow()(_count)
_async_workflow = DBOS.workflow()(_async_count)


@contextmanager
def launched(path: Path) -> Generator[dict[str, Callable[[int], Awaitable[int]]]]:
    """Give both of its forms: each runs a workflow with a number of steps."""
    url = f"sqlite:///{path}"
    dbos = DBOS(config={"name": "bench", "system_database_url": url, "log_level": "CRITICAL"})
    DBOS.launch()
    try:
        with dbos._sys_db.engine.connect() as connection:  # noqa: SLF001 - each has its own setting
            if connection.exec_driver_sql("PRAGMA synchronous").scalar() != FULL_SYNC:
                raise AssertionError("DBOS does not use full sync")
        yield {
            "def": lambda steps: asyncio.to_thread(_workflow, steps),
            "async def": _async_workflow,
        }
    finally:
        DBOS.destroy()
