"""Tests crashes: at any time in the simulator, and once with real processes."""

import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from effactor import ActorRef
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore
from processes import ACTORS
from shop import ADA, BOB, EVE, Shop, checkout, until_replied

DEMO = Path(__file__).with_name("demo_redis.py")


def crashes(sim: Simulation) -> None:
    """Three customers buy the last two teas. One card is blocked."""
    with closing(sqlite3.connect(":memory:")) as database:
        for name, actor in ACTORS.items():
            sim.spawn(partial(actor, database), name)
        database.execute("UPDATE stock SET quantity = 2")
        database.commit()

        shop = Shop(ActorRef.at("/inventory"), ActorRef.at("/payment"), ActorRef.at("/ledger"))
        orders = (ADA, BOB, EVE)
        # With a limit, a checkout whose last attempt meets a crash would keep its goods reserved.
        sim.run_all([checkout(shop, order).retry(until_replied).attempt() for order in orders])

        sales = dict(database.execute("SELECT * FROM sales"))
        assert dict(database.execute("SELECT * FROM charged")) == sales
        assert dict(database.execute("SELECT * FROM stock"))["tea"] == 2 - len(sales)


@pytest.mark.campaign
def test_crashes_lose_no_order_and_repeat_none() -> None:
    faults = Faults(budget=2, restart=True, drop=True)
    verdict = explore(crashes, schedules=300, faults=faults, max_delay=100)
    assert verdict, str(verdict)


# `make demo-redis` kills the third process, payment.
@pytest.mark.campaign
@pytest.mark.parametrize("killed", ["inventory", "ledger"])
def test_the_totals_are_the_same_after_kill_9(killed: str) -> None:
    """Run the commands of compose.yaml, and kill a process."""
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    command = [sys.executable, str(DEMO), killed]
    demo = subprocess.run(  # noqa: S603
        command, env=os.environ | {"PATH": path}, capture_output=True, text=True, check=False
    )
    assert demo.returncode == 0, demo.stdout + demo.stderr
    assert "sold                 488             488" in demo.stdout
