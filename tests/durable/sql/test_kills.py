"""Durable workflows in real processes, which are killed, paused, forked and out of space."""

import asyncio
import os
import re
import signal
import sqlite3
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import closing
from pathlib import Path
from random import Random
from typing import Any

import pytest
from durable.sql import owners as lives
from durable.sql.owners import AT_ONCE, KILLED_ITSELF, Owners, order
from effort import SEED, scaled
from lives import outsider
from waiting import block_until
from workload import KNOCKS

from effactor import Succeeded
from effactor.durable import Durable
from effactor_interpreters.storage.values import Values

pytestmark = pytest.mark.process


@pytest.fixture
def owners(tmp_path: Path) -> Iterator[Owners]:
    with closing(Owners(tmp_path)) as started:
        yield started


def rows(owners: Owners, sql: str) -> list[Any]:
    """Only read: a writer would tidy up the file, which the next owner must do."""
    with closing(sqlite3.connect(f"{owners.path.as_uri()}?mode=ro", uri=True, timeout=60)) as db:
        return db.execute(sql).fetchall()


def column(owners: Owners, sql: str) -> list[Any]:
    return [row[0] for row in rows(owners, sql)]


def from_outside[A](owners: Owners, call: Callable[[Durable], Awaitable[A]]) -> A:
    async def main() -> A:
        async with outsider(order, path=owners.path) as durable:
            return await call(durable)

    return asyncio.run(main())


def state_of(owners: Owners, run: str) -> str:
    return from_outside(owners, lambda durable: durable.status(run)).state


def let_go(owners: Owners, run: str) -> None:
    from_outside(owners, lambda durable: durable.signal(run, "go"))
    block_until(lambda: state_of(owners, run) == "succeeded")


def wait_for_steps(owners: Owners, pid: int, more: int) -> None:
    """Wait until a process has stored more steps."""
    sql = "SELECT count(*) FROM events WHERE kind = 'step'"
    enough = column(owners, sql)[0] + more
    block_until(lambda: column(owners, sql)[0] >= enough or owners.has_ended(pid))
    assert not owners.has_ended(pid)


def kill(owners: Owners, pid: int, how: signal.Signals = signal.SIGKILL) -> int | None:
    os.kill(pid, how)
    return owners.exit_code(pid)


@pytest.mark.campaign
def test_runs_survive_kills_and_shutdowns(owners: Owners) -> None:
    ends = [(signal.SIGKILL, False)] * scaled(6)
    ends += [(signal.SIGTERM, False), (signal.SIGTERM, True)] * scaled(1)
    random = Random(SEED)
    random.shuffle(ends)
    assert owners.exit_code(owners.start(lives.finish_orders, ["first"])) == 0
    running = "SELECT id FROM runs WHERE state = 'running'"
    unfinished: list[str] = []
    stored: set[tuple[str, str, str]] = set()

    def check_the_life(calls_before: int) -> set[tuple[str, str, str]]:
        keys = (call.split("/", 2) for call in owners.lines("calls")[calls_before:])
        assert {(run, key) for run, _, key in keys}.isdisjoint(step[:2] for step in stored)
        now = set(rows(owners, "SELECT run, key, body FROM events WHERE kind = 'step'"))
        assert stored < now
        return now

    for how, is_orderly in ends:
        calls = len(owners.lines("calls"))
        pid = owners.start(lives.take_orders, unfinished, is_orderly)
        wait_for_steps(owners, pid, random.randint(1, 10 * AT_ONCE))
        time.sleep(random.uniform(0, 0.02))  # not always right after a commit
        # A run that ends is replaced one commit later.
        block_until(lambda: len(rows(owners, running)) == AT_ONCE)
        assert kill(owners, pid, how) == (0 if is_orderly else -how)
        stored = check_the_life(calls)
        unfinished = column(owners, running)
        assert len(unfinished) > AT_ONCE / 2

    calls = len(owners.lines("calls"))
    assert owners.exit_code(owners.start(lives.finish_orders, unfinished)) == 0
    check_the_life(calls)
    assert max(Counter(owners.lines("calls")).values()) > 1, "no call was in flight at a kill"

    loads = Values().loads
    runs = column(owners, "SELECT id FROM runs")
    ledgers = {name: loads(text) for name, text in rows(owners, "SELECT name, state FROM actors")}
    results = dict(rows(owners, "SELECT run, body FROM events WHERE kind = 'end'"))
    for run in runs:
        notes, knocks = ledgers[f"ledger/{run}"]
        assert loads(results[run]) == Succeeded(notes)
        assert notes[0] == "held"
        assert len(notes) == 9
        assert notes[-1] == "released"
        assert knocks == KNOCKS
    assert sorted(ledgers["ledger/all"][0]) == sorted(runs)
    assert owners.lines("said") == []  # no finalizer has run
    after_a_kill = re.compile("they resume in groups|is taken from a process that has died")
    assert [line for line in owners.lines("log") if not after_a_kill.search(line)] == []
    assert column(owners, "PRAGMA integrity_check") == ["ok"]


def wait_for_the_lock(owners: Owners, name: str) -> int:
    """Start an owner, and wait until it has found the file locked."""
    pid = owners.start(lives.own, name)
    block_until(lambda: {f"{name} waits", f"{name} owns"}.intersection(owners.lines("said")))
    assert f"{name} owns" not in owners.lines("said")
    return pid


def test_a_paused_owner_keeps_its_runs_until_it_is_killed(owners: Owners) -> None:
    first = owners.start(lives.own, "first")
    waiting = "SELECT 1 FROM events WHERE waits != '[]'"
    block_until(lambda: owners.lines("said") and column(owners, waiting))
    with closing(sqlite3.connect(owners.path, timeout=60)) as db:
        # So that it is not paused in a transaction, which would stop all writers.
        db.execute("BEGIN IMMEDIATE")
        os.kill(first, signal.SIGSTOP)
    wait_for_the_lock(owners, "second")
    from_outside(owners, lambda durable: durable.signal("first", "go"))
    time.sleep(0.5)  # two more attempts of the second
    assert owners.lines("said") == ["first owns", "second waits"]
    assert state_of(owners, "first") == "running"
    kill(owners, first)
    block_until(lambda: state_of(owners, "first") == "succeeded")


def test_a_forked_child_neither_frees_nor_keeps_the_lock(owners: Owners) -> None:
    first = owners.start(lives.fork)
    block_until(lambda: "the child lives" in owners.lines("said"))
    second = wait_for_the_lock(owners, "second")
    wait_for_steps(owners, first, 3)
    kill(owners, first)
    block_until(lambda: "second owns" in owners.lines("said"))
    wait_for_steps(owners, second, 3)
    (owners.folder / "end").touch()
    block_until(lambda: "the child ends" in owners.lines("said"))
    wait_for_steps(owners, second, 3)
    let_go(owners, "after the fork")
    assert kill(owners, second, signal.SIGTERM) == 0
    assert column(owners, "PRAGMA integrity_check") == ["ok"]


@pytest.mark.parametrize("where", ["step", "body"])
def test_a_run_that_kills_its_process_is_stuck_at_the_tenth_resume(
    owners: Owners, where: str
) -> None:
    stuck = "SELECT id FROM runs WHERE state = 'stuck'"
    poison = owners.folder / "poison"
    poison.touch()
    assert owners.exit_code(owners.start(lives.start_a_killer, where)) == KILLED_ITSELF
    for _ in range(9):
        assert owners.exit_code(owners.start(lives.own, "other")) == KILLED_ITSELF
        assert column(owners, stuck) == []

    for starts in 1, 2:  # it stays stuck, also if the cause is gone
        (owners.folder / "log").unlink()
        pid = owners.start(lives.own, "other")
        block_until(lambda: owners.lines("log"))
        wait_for_steps(owners, pid, 10)
        assert column(owners, stuck) == ["killer"]
        assert "its process has ended 10 times" in owners.lines("log")[-1]
        poison.unlink(missing_ok=True)
        if starts == 1:
            assert kill(owners, pid, signal.SIGTERM) == 0

    for run in "killer", "older waiting", "younger waiting":
        let_go(owners, run)
    assert state_of(owners, "older ticking") == "running"
    assert state_of(owners, "younger ticking") == "running"


def test_a_full_disk_gives_one_error_and_loses_nothing(owners: Owners) -> None:
    pid = owners.start(lives.fill_the_disk, 30)
    block_until(lambda: "running" in owners.lines("said") or owners.has_ended(pid))
    *performed, of_run, of_signal, of_start, _ = owners.lines("said")
    assert 0 < len(performed) < 30
    assert of_signal == of_run
    assert of_start == of_run
    assert str(owners.path) in of_run
    assert "its disk may be full" in of_run
    assert state_of(owners, "r") == "running"

    (owners.folder / "space").touch()
    assert owners.exit_code(pid) == 0
    assert [line for line in owners.lines("said") if line.isdecimal()] == [*map(str, range(30))]
    assert rows(owners, "SELECT id, state FROM runs") == [("r", "succeeded")]
    assert owners.lines("log") == [f"ERROR the run 'r' tries again each second: {of_run}"]
