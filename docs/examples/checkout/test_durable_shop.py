"""Tests the durable shop: with a crash at each transaction, and once with a real kill."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from double_charge import pay, pay_with_bug, sweep
from durable_shop import ACTORS, StoredInventory, StoredLedger, StoredPayment, place
from effactor import virtual
from effactor.interpreters import ActorSystem
from effactor.testing import crash_sweep
from orders import Order
from shop import ADA, EVE, STOCK
from shop_actors import Look, Total

DEMO = Path(__file__).with_name("demo.py")


@pytest.mark.campaign
@pytest.mark.parametrize(("order", "sold"), [(ADA, 1), (EVE, 0)], ids=["sold", "declined"])
def test_no_crash_loses_goods_or_money(order: Order, sold: int) -> None:
    async def check(system: ActorSystem) -> None:
        tea = await system.ask(virtual(StoredInventory, "tea"), Look("tea"))
        charged = await system.ask(virtual(StoredPayment, order.customer), Total())
        recorded = await system.ask(virtual(StoredLedger, order.customer), Total())
        assert tea == STOCK["tea"] - sold
        assert charged == recorded == sold * order.cents

    # The shop never cancels a checkout, which would keep its goods reserved.
    verdict = crash_sweep(place(order), check=check, actors=ACTORS, cancel=False)
    assert verdict, str(verdict)


@pytest.mark.search
def test_only_a_charge_without_a_key_is_doubled() -> None:
    assert "Ada was charged [450, 450] cents" in str(sweep(pay_with_bug(ADA)))
    verdict = sweep(pay(ADA))
    assert verdict, str(verdict)


# `make demo-checkout` does this with all 500 orders.
@pytest.mark.campaign
def test_the_demo_tells_its_story(tmp_path: Path) -> None:
    command = [sys.executable, str(DEMO), str(tmp_path), "200"]
    demo = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
    assert demo.returncode == 0, demo.stdout + demo.stderr
    assert "100 orders have ended\n$ kill -9" in demo.stdout
    assert re.search(r"orders sold +198 +198\n", demo.stdout)
    assert "the run 'B-1' is stuck" in demo.stdout
    assert (tmp_path / "race.html").as_uri() in demo.stdout
    assert (tmp_path / "race.html").exists()
    assert not demo.stderr
