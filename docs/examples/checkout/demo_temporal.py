"""Runs `durable_shop.py` as two workers of Temporal, and kills one. `make demo-temporal` runs this.

EFFACTOR_TEMPORAL is the server's HOST:PORT, and EFFACTOR_STORE the URL of Postgres. The demo fails
unless the totals are those of the same file on SQLite.
"""

import asyncio
import os
import sys
from asyncio.subprocess import PIPE, Process
from pathlib import Path
from tempfile import TemporaryDirectory

from effactor.durable import Durable
from effactor.interpreters import ActorSystem

HERE = Path(__file__).resolve().parent
ORDERS = b"".join((HERE / "orders.jsonl").read_bytes().splitlines(keepends=True)[:50])


async def start_shop(*arguments: str) -> Process:
    """Start the shop with all orders. Two shops that get the same order join one run."""
    command = sys.executable, str(HERE / "durable_shop.py"), *arguments
    shop = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE)
    if shop.stdin is not None:
        shop.stdin.write(ORDERS)
        shop.stdin.close()
    return shop


async def totals_of(shop: Process) -> dict[str, int]:
    printed, _ = await shop.communicate()
    if shop.returncode:
        sys.exit(f"the demo failed: the exit status of the shop is {shop.returncode}")
    lines = (line.split(": ") for line in printed.decode().splitlines())
    return {name: int(total) for name, total in lines}


async def with_a_kill(where: str, store: str) -> dict[str, int]:
    print(f"$ python durable_shop.py {where} $EFFACTOR_STORE < orders.jsonl   # twice", flush=True)
    doomed, survivor = [await start_shop(where, store) for _ in range(2)]
    try:
        async with ActorSystem() as system:
            runs = Durable(system, where, []).runs  # it is not entered, so it runs no step
            while not (ended := len(await runs("succeeded"))) and survivor.returncode is None:  # noqa: ASYNC110
                await asyncio.sleep(0.2)
        if doomed.returncode is not None:
            sys.exit(f"the demo failed: a shop has ended early, with status {doomed.returncode}")
        doomed.kill()
        print(f"$ kill -9 {doomed.pid}   # {ended} of the orders had ended")
        print("Temporal gives its steps to the other worker after 10 seconds.", flush=True)
        return await totals_of(survivor)
    finally:
        for shop in doomed, survivor:
            if shop.returncode is None:
                shop.kill()
            await shop.wait()


async def main(folder: Path) -> None:
    print("$ python durable_shop.py shop.db < orders.jsonl", flush=True)
    expected = await totals_of(await start_shop(str(folder / "shop.db")))
    where = f"temporal://{os.environ['EFFACTOR_TEMPORAL']}/default/shop"
    killed = await with_a_kill(where, os.environ["EFFACTOR_STORE"])

    print(f"\n{'':20} on Temporal  on SQLite")
    for name in sorted({*killed, *expected}):
        print(f"{name:20} {killed.get(name, 0):11,}  {expected.get(name, 0):9,}")
    if killed != expected:
        sys.exit("the demo failed: the totals differ")
    print("The totals are the same.")


if __name__ == "__main__":
    with TemporaryDirectory() as temporary:
        asyncio.run(asyncio.wait_for(main(Path(temporary)), 600))
