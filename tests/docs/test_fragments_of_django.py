"""The `text` blocks of the guide for Django. Its settings are global, so they get a process."""

from __future__ import annotations

import subprocess
import sys
from typing import TYPE_CHECKING

import pytest
from fragments import fragment

if TYPE_CHECKING:
    from pathlib import Path

JOBS = """
import asyncio, contextlib, django
from django.conf import settings
from django.core import mail
from effactor import ActorSystem, free_call, program
from effactor.interpreters import Durable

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
