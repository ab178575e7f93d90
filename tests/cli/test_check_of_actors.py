"""`effactor runs check` decodes the values of persistent actors, also in a separate store."""

import json
import subprocess
import sys
from contextlib import contextmanager
from typing import Any

import pytest
from shell import Shell

from effactor.cli import _console

pytestmark = pytest.mark.process

POOL = """
import asyncio
from dataclasses import dataclass
from effactor import Actor, ActorSystem, Durable, actormethod, virtual

@dataclass
class State:
    waiting: int = 0

class Pool(Actor, persistent="checked pool"):
    state = State()
    @actormethod
    def request(self) -> None:
        self.state = State(1)
    def save_state(self):
        return self.state
    def load_state(self, state):
        self.state = state

RENAMES = {"pools.State.waiting": "line"}

async def fill():
    async with ActorSystem() as system, Durable(system, "runs.db", [], store="actors.db"):
        for name in "abc":
            await system.ask(virtual(Pool, name), Pool.request())
"""


def test_it_names_states_that_need_an_entry(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    shown: list[int] = []

    @contextmanager
    def progress(_label: str, _total: object) -> Any:
        yield shown.append

    shell.write("pools.py", POOL)
    fill = "import asyncio, pools; asyncio.run(pools.fill())"
    subprocess.run([sys.executable, "-B", "-c", fill], check=True)
    new = POOL.replace("    waiting:", "    line:")
    shell.write("pools.py", new.replace("self.state = state", "raise SystemExit('no actor')"))
    check = "runs", "check", "runs.db", "pools"

    assert "so pass --store if another has them" in shell.effactor(*check).out

    monkeypatch.setattr(_console, "progress", progress)
    said = shell.effactor(*check, "--store", "actors.db")
    assert said.status == 1
    problem, counts, not_covered = said.out.splitlines()
    assert problem.startswith("states of checked pool that cannot be read: 3, first at 'checked")
    assert counts == "checked states: 3, replies: 3"
    assert "load_state" in not_covered
    assert shown == [1, 2, 3, 4, 5, 6]

    [entry] = json.loads(shell.effactor(*check, "--store", "actors.db", "--json").out)
    assert entry["reason"] == problem
    assert shell.effactor(*check, "--store", "actors.db", "--renames", "pools:RENAMES").status == 0
    assert shell.effactor(*check, "--store", "missing.db").status == 2
