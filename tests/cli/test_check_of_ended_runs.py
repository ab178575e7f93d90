"""`effactor runs check` with `--id` and `--since`."""

import asyncio
import json
import sqlite3
import subprocess
import sys
from contextlib import closing
from importlib import import_module
from typing import Any

import pytest
from shell import Said, Shell

from effactor import ActorSystem
from effactor.durable import Durable

pytestmark = pytest.mark.search

ORDERS = """
from effactor import free_call, program

@program
def order(price):
    total = yield from free_call(abs, price)
    {line}
    return total
"""


@pytest.fixture(autouse=True)
def _ended_runs(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    """Store the runs "order-1" to "order-3", of which the first is two days old."""
    shell.write("original.py", ORDERS.format(line=""))
    shell.write("cheaper.py", ORDERS.format(line="total -= price != 2"))
    monkeypatch.setattr(sys, "path", [str(shell.folder), *sys.path])
    order = import_module("original").order

    async def place_orders() -> None:
        async with ActorSystem() as system, Durable(system, "shop.db", [order]) as durable:
            for price in 1, 2, 3:
                await durable.run(order(price), id=f"order-{price}")

    asyncio.run(place_orders())
    with closing(sqlite3.connect("shop.db")) as db, db:
        db.execute("UPDATE runs SET started = started - 2 * 86400 WHERE id = 'order-1'")


def check(shell: Shell, *arguments: str) -> Said:
    return shell.effactor("runs", "check", "shop.db", *arguments)


@pytest.mark.parametrize(
    ("options", "reported"),
    [
        ("", []),
        ("--id order-2", []),
        ("--id order-3 --id order-1", ["order-3", "order-1"]),
        ("--since 1d", ["order-3"]),
        ("--since 1w", ["order-1", "order-3"]),
        ("--since 1d --id order-1", ["order-1", "order-3"]),
    ],
)
def test_the_options_choose_the_runs(shell: Shell, options: str, reported: list[str]) -> None:
    said = check(shell, "cheaper", "--json", *options.split())
    assert [entry["id"] for entry in json.loads(said.out)] == reported
    assert said.status == bool(reported)


def test_the_report_says_how_many_runs_it_covers(shell: Shell) -> None:
    said = check(shell, "original", "--since", "1d", "--id", "order-2")
    assert said.out.startswith("the code fits all runs\nreplayed runs: 2\nnot covered: other runs")
    said = check(shell, "original", "--since", "2999-01-01")
    assert said.out.startswith("no run has started since then\n")


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        (["--id", "order-9"], "no run with the id 'order-9'"),
        (["--id", "order-9", "--since", "1d"], "no run with the id 'order-9'"),
        (["--id", ""], "not empty"),
        (["--since", "a while"], "such as 12h"),
    ],
)
def test_wrong_input_is_refused(shell: Shell, options: list[str], advice: str) -> None:
    said = check(shell, "original", *options)
    assert said.status == 2
    assert advice in said.err


def test_a_run_that_is_pruned_meanwhile_is_skipped(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    list_runs = Durable.runs

    async def list_and_prune(durable: Durable, **filters: Any) -> object:
        listed = await list_runs(durable, **filters)
        await durable.prune(0)
        return listed

    monkeypatch.setattr(Durable, "runs", list_and_prune)
    said = check(shell, "cheaper", "--since", "1w")
    assert said.status == 0
    assert "replayed runs: 0\n" in said.out


def test_a_terminal_gets_a_progress_bar(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    assert check(shell, "original", "--since", "1w").err == ""
    monkeypatch.setenv("FORCE_COLOR", "1")  # rich takes it for a terminal then
    assert "3/3" in check(shell, "original", "--since", "1w").err


def test_runs_on_temporal_are_refused_with_the_way_out(shell: Shell) -> None:
    url = "temporal://127.0.0.1:1/default/shop"
    said = shell.effactor("runs", "check", url, "original", "--id", "order-1")
    assert said.status == 2
    assert "temporal workflow list" in said.err


@pytest.mark.process
@pytest.mark.parametrize("option", ["--id=order-3", "--since=1w"])
def test_a_breakpoint_in_the_workflow_stops(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, option: str
) -> None:
    shell.write("stopping.py", ORDERS.format(line="if price == 3: breakpoint()"))
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.delenv("PYTHONBREAKPOINT", raising=False)
    command = [sys.executable, "-m", "effactor", "runs", "check", "shop.db", "stopping", option]
    typed = "p f'the total is {total}'\ncontinue\n"
    ended = subprocess.run(command, input=typed, capture_output=True, text=True, check=True)
    assert "the total is 3" in ended.stdout
    assert "the code fits all runs" in ended.stdout
