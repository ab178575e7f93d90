"""What the tests of real databases in the simulator share."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import asynccontextmanager
from importlib import import_module
from typing import TYPE_CHECKING, Any

from effactor.interpreters import simulate

if TYPE_CHECKING:
    from effactor.interpreters import SimulatedRun


asyncpg: Any = import_module("asyncpg")
"""The module, which has no types."""


@asynccontextmanager
async def connected(url: str) -> AsyncGenerator[Any]:
    """Use a connection of asyncpg."""
    connection = await asyncpg.connect(url)
    try:
        yield connection
    finally:
        await connection.close()


def run_once(scenario: Callable[[], Coroutine[Any, Any, Any]], *servers: str) -> SimulatedRun[Any]:
    """Simulate a scenario that must pass."""
    run = simulate(scenario, servers=servers)
    if run.error is not None:
        raise run.error
    return run


def told(run: SimulatedRun[Any]) -> list[str]:
    """List what the trace says of requests and packets."""
    return [str(record.subject) for record in run.trace if record.kind == "io"]


async def until_all_wait() -> None:
    """Let all other tasks get as far as they can: without a delay, time passes only then."""
    await asyncio.sleep(10)
