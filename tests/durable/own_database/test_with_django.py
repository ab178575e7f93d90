"""`@atomic` passes the tests of `@transaction`, in a session of its own."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

_LOST_WORKER: Final = (
    "test_lost_worker.py::"
    "test_the_takeover_frees_the_rows_for_which_all_threads_wait_and_ends_nothing_else"
)
FILES: Final = ("test_exactly_once.py", _LOST_WORKER, "test_paused_process.py")
NOT_OF_DJANGO: Final = "may_not_create_the_schema"  # its table comes by a migration


@pytest.mark.usefixtures("postgres_server")  # so that the gate installs one
@pytest.mark.parametrize("drivers", ["pysqlite", "psycopg and not psycopg2 and not psycopg_async"])
def test_atomic_commits_exactly_once_like_transaction(drivers: str) -> None:
    files = [Path(__file__).with_name(name) for name in FILES]
    selection = f"{drivers} and not {NOT_OF_DJANGO}"
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:django", "-k", selection, *files],
        env=os.environ | {"BANK_LIBRARY": "django"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
