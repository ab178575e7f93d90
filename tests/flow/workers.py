"""Agents that do what a test says, and log it; and a way to run flows of them."""

import asyncio
import math
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from effactor.agents import AgentActor
from effactor_interpreters.runtime.system.actor_system import system_of

if TYPE_CHECKING:
    from worlds import World

    from effactor import ActorSystem
    from effactor.flow import Flow

log: list[str] = []
"""What workers have done, in order; `run` begins with it empty."""


class Worker(AgentActor[Any, Any]):
    """Answers `name(input)` after some time, or raises."""

    def __init__(self, job: Job) -> None:
        self.job = job

    async def execute(self, input: Any) -> Any:
        job = self.job
        log.append(f"{job.name} begins")
        try:
            if job.seconds == math.inf:
                await asyncio.Event().wait()
            elif job.seconds:
                await asyncio.sleep(job.seconds)
        except asyncio.CancelledError:
            log.append(f"{job.name} is interrupted")
            raise
        log.append(f"{job.name} ends")
        if job.error is not None:
            raise job.error
        return f"{job.name}({input})"


@dataclass(frozen=True)
class Job:
    """Makes a worker: `agent(Job("a", 1))`.

    Attributes:
        name: What the log calls it.
        seconds: How long it takes; infinity for ever.
        error: What it raises in the end; None for nothing.
    """

    name: str
    seconds: float = 0
    error: Exception | None = None

    def __call__(self) -> Worker:
        return Worker(self)


def check_ends() -> None:
    """Check that each task that has begun has one end."""
    begun = sorted(line.removesuffix(" begins") for line in log if line.endswith(" begins"))
    ends = (line for line in log if not line.endswith(" begins"))
    assert begun == sorted(re.sub(" ends$| is interrupted$", "", line) for line in ends)


def run(world: World, flow: Flow[Any, Any], given: Any = "x", *, least: float = 0) -> Any:
    """Run a flow and return its answer; nothing must be left of it.

    Args:
        world: Where.
        flow: The flow.
        given: Its input.
        least: How many seconds it must take; a second more is too much.

    Returns:
        The answer.
    """
    log.clear()

    async def body(system: ActorSystem) -> Any:
        loop = asyncio.get_running_loop()
        begin = loop.time()
        try:
            return await system.run_free(flow.to_program(given))
        finally:
            assert least <= loop.time() - begin < least + 1
            check_ends()
            assert not system_of(system).cells
            assert len(system_of(system).timers) == 0

    return world.run(body)
