"""Programs: what a do-block's operation costs, against a loop that calls the same handler."""

from types import SimpleNamespace
from typing import Any

from benchmarks.measuring import Case, Effort, Row, compare, overhead
from effactor import (
    ActorSystem,
    Do,
    free_random,
    program,
)
from effactor_interpreters.runtime.system.actor_system import system_of

TOPIC = "programs"


@program
def drawing(times: int) -> Do[float]:
    total = 0.0
    for _ in range(times):
        total += yield from free_random()
    return total


async def rows(effort: Effort) -> list[Row]:
    n = effort.times(50_000)

    async def loop() -> float:
        live = system_of(system).table
        total = 0.0
        for _ in range(n):
            operation = free_random()
            total += live[type(operation)](operation, fiber)
        return total

    async with ActorSystem("programs") as system:
        # All that this operation looks at.
        fiber: Any = SimpleNamespace(owner=SimpleNamespace(system=system_of(system)))
        block = Case("block", n, lambda: system.run_free(drawing(n)))
        measured = await compare(effort, Case("loop", n, loop), block)
    what = "an operation of a do-block, against a loop"
    return [overhead(TOPIC, what, measured, "block", "loop", 2.5)]
