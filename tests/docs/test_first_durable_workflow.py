"""The tutorial on durable workflows, as its reader runs it: in two processes, with a kill."""

import asyncio
import re
import subprocess
import sys
from pathlib import Path

import pytest
from fragments import blocks

from effactor import ActorSystem
from effactor.durable import Durable

pytestmark = pytest.mark.process

GUIDE = Path(__file__).parents[2] / "docs/durable/first-workflow.md"


def start_shop(folder: Path, command: str) -> subprocess.Popen[str]:
    arguments = [sys.executable, "-u", "shop.py", command]
    return subprocess.Popen(arguments, cwd=folder, stdout=subprocess.PIPE, text=True)


async def until_the_order_waits(file: Path) -> None:
    async with ActorSystem() as system, asyncio.timeout(60):
        durable = Durable(system, file, [])
        while "signal 'shipped'" not in (await durable.status("order-7")).waits:  # noqa: ASYNC110
            await asyncio.sleep(0.01)


def test_the_order_is_shipped_after_a_kill_without_a_second_charge(tmp_path: Path) -> None:
    guide = GUIDE.read_text("utf-8")
    code = blocks("durable/first-workflow.md", "python")
    printed = dict(re.findall(r"(?ms)^\$ python shop.py (\w+)\n(.*?)^```$", guide))
    (tmp_path / "shop.py").write_text("\n".join(code), "utf-8")

    with start_shop(tmp_path, "buy") as buying:
        try:
            assert buying.stdout is not None
            assert buying.stdout.readline() == printed["buy"]
            asyncio.run(until_the_order_waits(tmp_path / "runs.db"))
        finally:
            buying.kill()

    with start_shop(tmp_path, "ship") as shipping:
        try:
            output, _ = shipping.communicate(timeout=120)
        finally:
            shipping.kill()
    assert output == printed["ship"]
