"""Kills `durable_shop.py` in the middle of the orders, and starts it again. `make demo` runs this.

It fails unless the totals are those of a run without a kill. An argument limits the orders.
"""

import asyncio
import re
import shlex
import sys
from collections import Counter
from contextlib import chdir
from pathlib import Path
from subprocess import PIPE, STDOUT, Popen, check_output
from tempfile import TemporaryDirectory

from effactor import ActorRef
from effactor.interpreters import ActorSystem
from shop import STOCK, checkout_all
from shop_actors import Look, Total

HERE = Path(__file__).resolve().parent


async def without_a_kill(lines: list[str]) -> Counter[str]:
    """Return the totals of the same workflow, with its actors in memory."""
    async with ActorSystem("shop") as system:
        totals = Counter([f"orders {it}" async for it, _ in checkout_all(system, lines)])
        totals["cents charged"] = await system.ask(ActorRef.at("/payment"), Total())
        totals["cents in the ledger"] = await system.ask(ActorRef.at("/ledger"), Total())
        for sku in STOCK:
            totals[f"stock of {sku}"] = await system.ask(ActorRef.at("/inventory"), Look(sku))
    return totals


def run_shop(*, kill_at: int | None = None) -> Counter[str]:
    """Run the durable shop, and return its totals, or kill it when so many orders have ended."""
    print("$ python durable_shop.py shop.db < orders.jsonl", flush=True)
    command = [sys.executable, str(HERE / "durable_shop.py"), "shop.db"]
    totals: Counter[str] = Counter()
    with (
        Path("orders.jsonl").open(encoding="utf-8") as orders,
        Popen(command, stdin=orders, stdout=PIPE, stderr=STDOUT, text=True) as shop,  # noqa: S603
    ):
        for line in shop.stdout or ():
            name, _, total = line.strip().partition(": ")
            if total.isdecimal():
                totals[name] = int(total)
                continue
            print(line, end="", flush=True)
            if line == f"{kill_at} orders have ended\n":
                shop.kill()
                print(f"$ kill -9 {shop.pid}", flush=True)
                break
    if shop.returncode != (0 if kill_at is None else -9):
        sys.exit(f"the demo failed: the exit status of the shop is {shop.returncode}")
    return totals


def runs(*arguments: str, most: int) -> str:
    """Call `effactor runs`, and print the first lines of its answer."""
    command = ["effactor", "runs", *arguments]
    answer = check_output([sys.executable, "-m", *command], text=True)  # noqa: S603
    lines = answer.splitlines()
    print("$", shlex.join(command))
    print(*lines[:most], sep="\n")
    if lines[most:]:
        print(f"... and {len(lines) - most} more")
    return answer


def main(lines: list[str]) -> None:
    Path("orders.jsonl").write_text("".join(lines), encoding="utf-8")
    run_shop(kill_at=len(lines) // 100 * 50)  # it reports after every 50 orders
    listed = runs("list", "shop.db", "--state", "running", most=3)
    if ids := re.findall(r"running +(\S+)", listed):
        runs("show", "shop.db", ids[len(ids) // 2], most=10)
    killed, expected = run_shop(), asyncio.run(without_a_kill(lines))

    print(f"\n{'':20} with the kill  without a kill")
    for name in sorted({*killed, *expected}):
        print(f"{name:20} {killed[name]:13,}  {expected[name]:14,}")
    if killed != expected:
        sys.exit("the demo failed: the totals differ")
    print("The totals are the same.")


if __name__ == "__main__":
    every = (HERE / "orders.jsonl").read_text(encoding="utf-8").splitlines(keepends=True)
    with TemporaryDirectory() as folder, chdir(folder):
        main(every[: int(sys.argv[1])] if sys.argv[1:] else every)
