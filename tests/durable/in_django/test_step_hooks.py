"""Steps close Django's connections, also in a project that never imports `effactor.django`."""

import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

SCRIPT: Final = """
import asyncio, sys, threading
import django
from django.conf import settings
from django.db import connections
from effactor import ActorSystem, free_thread, gather

database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}
settings.configure(DATABASES={"default": database}, INSTALLED_APPS=sys.argv[1:])
django.setup()
all_busy = threading.Barrier(20)

def query():
    all_busy.wait(60)
    connections["default"].ensure_connection()
    return connections["default"]

async def main():
    async with ActorSystem() as system:
        used = set(await system.run_free(gather([free_thread(query)] * 40)))
    print(len(used), "connections,", sum(each.connection is not None for each in used), "open")

asyncio.run(main())
assert sys.argv[1:] or "effactor.django" not in sys.modules
"""


@pytest.mark.process
@pytest.mark.parametrize(
    ("apps", "advice"), [([], "{'free_thread': 40}"), (["effactor.django"], "--threads 40")]
)
def test_steps_use_twenty_threads_and_close_their_connections(
    tmp_path: Path, apps: list[str], advice: str
) -> None:
    command = [sys.executable, "-c", SCRIPT, *apps]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout == "20 connections, 0 open\n"
    assert advice in done.stderr
