"""The `text` blocks of the page on Django. Its settings are global, so they get a process."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from fragments import fragment

JOBS = """
import asyncio, contextlib, django
from django.conf import settings
from django.core import mail
from effactor import ActorSystem, free_call, program
from effactor.durable import Durable

settings.configure(
    LOGGING=LOGGING,
    SECRET_KEY="test",
    ADMINS=["ada@example.com" if django.VERSION >= (6,) else ("Ada", "ada@example.com")],
    EMAIL_BACKEND="django.core.mail.backends.locmem.EmailBackend",
)
django.setup()

async def look_up():
    raise KeyError("price")

@program
def job(is_named):
    yield from free_call(look_up).refine(KeyError if is_named else Exception)

async def main():
    async with ActorSystem() as system, Durable(system, "runs.db", [job]) as durable:
        for is_named in True, False:
            with contextlib.suppress(KeyError):
                await durable.run(job(is_named), id=str(is_named))

asyncio.run(main())
[message] = mail.outbox
print(message.subject, message.body)
"""


@pytest.mark.process
def test_the_admins_get_one_mail_about_the_bug_of_a_job(tmp_path: Path) -> None:
    script = tmp_path / "jobs.py"
    script.write_text(fragment("durable/django.md", "# settings.py\nLOGGING") + JOBS)
    command = [sys.executable, script]
    ended = subprocess.run(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True, check=True)
    assert "ERROR: the run 'False' has failed: KeyError: 'price'" in ended.stdout
    assert "in look_up" in ended.stdout


ON_POSTGRES = """
import sys, threading, django
from urllib.parse import urlsplit
from django.conf import settings
from django.core.management import call_command
from django.db import connection
from effactor import gather, program
from keepalives import silence_allowed_by
from waiting import TIMEOUT

url = urlsplit(sys.argv[1])
DATABASES["default"].update(
    NAME=url.path[1:], USER=url.username, PASSWORD=url.password, HOST=url.hostname, PORT=url.port
)
settings.configure(
    DATABASES=DATABASES, INSTALLED_APPS=["effactor.django"], EFFACTOR_WORKFLOWS=["__main__"]
)
django.setup()
from effactor.django import atomic, durable, worker

full_pool = threading.Barrier(20, timeout=TIMEOUT)
silences = set()

@atomic
def hold_connection():
    silences.add(silence_allowed_by(connection.connection.fileno()))
    if full_pool.wait() == 0:
        durable.prune(0)  # it must need no further connection
    full_pool.wait()
    return connection.connection.info.backend_pid

@program
def backlog():
    return (yield from gather([hold_connection() for _ in range(40)]))

call_command("migrate", verbosity=0)
connection.close()
with worker():
    print(len(set(durable.run(backlog(), id="r", timeout=TIMEOUT))), *silences)
connection.close_pool()
"""


def test_each_thread_of_a_worker_gets_a_pooled_connection_with_keepalives(
    tmp_path: Path, postgres_url: str
) -> None:
    script = tmp_path / "jobs.py"
    script.write_text(fragment("storage/postgres.md", "# settings.py\nDATABASES") + ON_POSTGRES)
    variables = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[1] / "support")}
    output = subprocess.check_output(
        [sys.executable, script, postgres_url], env=variables, text=True
    )
    assert output == "20 Silence(after_receipt=60, before_receipt=60)\n"
