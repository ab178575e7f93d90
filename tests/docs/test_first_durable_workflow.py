"""The first durable guide, as its reader runs it: in two processes, with a real kill."""

from __future__ import annotations

import asyncio
import re
import sys
from pathlib import Path

import pytest

from effactor import ActorSystem
from effactor.interpreters import Durable

pytestmark = pytest.mark.process

GUIDE = Path(__file__).parents[2] / "docs/durable/first-workflow.md"


async def start_shop(folder: Path, command: str) -> asyncio.subprocess.Process:
    return await asyncio.create_subprocess_exec(
        sys.executable, "-u", "shop.py", command, cwd=folder, stdout=asyncio.subprocess.PIPE
    )


async def test_the_order_is_shipped_after_a_kill_without_a_second_charge(tmp_path: Path) -> None:
    guide = GUIDE.read_text("utf-8")
    blocks = re.findall(r"(?ms)^```python\n(.*?)^```$", guide)
    printed = dict(re.findall(r"(?ms)^\$ python shop.py (\w+)\n(.*?)^```$", guide))
    (tmp_path / "shop.py").write_text("\n".join(blocks), "utf-8")

    buying = await start_shop(tmp_path, "buy")
    assert buying.stdout is not None
    try:
        assert (await buying.stdout.readline()).decode() == printed["buy"]
        async with ActorSystem() as system, asyncio.timeout(60):
            durable = Durable(system, tmp_path / "runs.db", [])
            while "signal 'shipped'" not in (await durable.status("order-7")).waits:  # noqa: ASYNC110
                await asyncio.sleep(0.01)
    finally:
        buying.kill()
        await buying.communicate()

    shipping = await start_shop(tmp_path, "ship")
    output, _ = await shipping.communicate()
    assert output.decode() == printed["ship"]
