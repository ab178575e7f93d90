"""A worker for `test_temporal_kills.py`: `python temporal_worker.py WHERE STORE`."""

from __future__ import annotations

import asyncio
import sys
from typing import Any

from lives import Book, Note, process

from effactor import Do, free_ask, free_call, free_signal, free_sleep, program, virtual, zip_


async def announce(round_: int) -> int:
    """Tell the test that this worker is in a step."""
    print(round_, flush=True)  # noqa: T201
    await asyncio.sleep(0.5)
    return round_


@program
def rounds(run: int, count: int) -> Do[list[int], Any]:
    seen: list[int] = []
    for number in range(count):
        yield from free_signal("go")
        note = free_ask(virtual(Book, str(run % 4)), Note(f"{run}.{number}", 0.02))
        said, _, _ = yield from zip_(free_call(announce, number), note, free_sleep(0.1))
        seen.append(said)
    return seen


async def main(where: str, store: str) -> None:
    async with process(rounds, path=where, store=store):
        await asyncio.to_thread(sys.stdin.read)  # it ends with the test's process


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
