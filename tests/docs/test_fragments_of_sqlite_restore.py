"""The manual's way to restore a SQLite file gives the state of the backup, also after a kill."""

import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Final

import pytest
from fragments import blocks
from waiting import TIMEOUT

pytestmark = pytest.mark.process

KILLED_SERVICE: Final = """
import asyncio, os, sys
from effactor import Actor, ActorSystem, virtual

class Wallet(Actor[int], persistent="wallet"):
    balance = 0

    async def on_receive(self, amount):
        self.balance += amount
        return self.balance

    def save_state(self):
        return self.balance

    def load_state(self, state):
        self.balance = state

async def main():
    async with ActorSystem(store="runs.db"):
        print(await virtual(Wallet, "ada").ask(int(sys.argv[1])), flush=True)
        os._exit(0)

asyncio.run(main())
"""


def deposit(folder: Path, amount: int) -> int:
    """Return the new balance, from a process that ends without closing the file."""
    command = [sys.executable, "-c", KILLED_SERVICE, str(amount)]
    return int(subprocess.check_output(command, cwd=folder, timeout=TIMEOUT))


def test_the_log_of_a_killed_process_is_not_applied_to_the_backup(tmp_path: Path) -> None:
    assert deposit(tmp_path, 10) == 10
    with (
        closing(sqlite3.connect(tmp_path / "runs.db")) as file,
        closing(sqlite3.connect(tmp_path / "copy.db")) as copy,
    ):
        file.backup(copy)
    assert deposit(tmp_path, 5) == 15
    assert (tmp_path / "runs.db-wal").stat().st_size

    [script] = [each for each in blocks("storage/backups.md", "sh") if "runs.db" in each]
    subprocess.check_call(["/bin/sh", "-ec", script], cwd=tmp_path, timeout=TIMEOUT)
    assert deposit(tmp_path, 1) == 11
