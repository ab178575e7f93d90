"""The application of `mistakes_at_the_limits.py`. It is not among `APPLICATIONS`."""

import asyncio

from effactor import free_sleep


def boil():
    degrees = 20
    while degrees < 100:
        degrees += 10
    return degrees


def brew():
    return free_sleep(0.1).map(lambda _: "tea")


def grind(beans):
    return sum(1 for _ in range(beans))


async def serve(cups):
    """No test calls this function, so only a live run shows its mistakes."""
    is_poured = asyncio.Event()
    asyncio.get_running_loop().call_later(0.1, is_poured.set)
    await is_poured.wait()
    while cups:
        cups -= 1
        await asyncio.sleep(0.01)
    return "served"
