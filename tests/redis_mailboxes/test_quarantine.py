"""The line of the messages that may have killed a process."""

import asyncio

from effactor.interpreters import simulate
from effactor_interpreters.redis.quarantine import Quarantine


def test_a_turn_ends_with_its_handler_or_after_ten_seconds() -> None:
    line = Quarantine()

    async def handle(seconds: float) -> float:
        with line.place() as turn:
            await turn
            began = asyncio.get_running_loop().time()
            await asyncio.sleep(seconds)
        return began

    async def scenario() -> list[float]:
        tasks: list[asyncio.Task[float]] = []
        for seconds in 1, 12, 8, 1:
            tasks.append(asyncio.create_task(handle(seconds)))
            await asyncio.sleep(0.1)
        return await asyncio.gather(*tasks)

    assert simulate(scenario, max_delay=0).value == [0, 1, 11, 19]
