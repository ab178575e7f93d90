"""The recipe for Sentry. The gate runs it on sentry-sdk 3, and `make test-floors` on version 2.

Sentry patches `logging` and other libraries for good, so the recipe gets a process.
"""

import subprocess
import sys
from pathlib import Path

import pytest
from fragments import fragment

PRINT_EVENTS = """
import functools, sentry_sdk

class Printer(sentry_sdk.Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            error = event["exception"]["values"][-1]
            message = error["value"].splitlines()[0]  # the notes of the exception follow it
            print(error["type"], message, error["stacktrace"]["frames"][-1]["function"])

SENTRY_DSN = "http://key@127.0.0.1:9/1"
# Sentry would spend many seconds on importing each installed library that it knows.
sentry_sdk.init = functools.partial(
    sentry_sdk.init, transport=Printer, auto_enabling_integrations=False
)
"""
JOBS = """
import asyncio, contextlib
from effactor import ActorSystem, free_thread, program
from effactor.durable import Durable
from effactor.errors import RunStuck

def look_up(kind):
    raise KeyError(kind)

@program
def job(kind):
    step = free_thread(look_up, kind)
    ways = {"stuck": step, "named": step.refine(KeyError), "failed": step.refine(Exception)}
    yield from ways[kind]

async def main():
    async with ActorSystem() as system, Durable(system, "runs.db", [job]) as durable:
        for kind in "stuck", "named", "failed":
            with contextlib.suppress(KeyError, RunStuck):
                await durable.run(job(kind), id=kind)

asyncio.run(main())
"""


@pytest.mark.process
def test_sentry_gets_one_event_with_a_traceback_for_each_bug(tmp_path: Path) -> None:
    script = tmp_path / "jobs.py"
    script.write_text(PRINT_EVENTS + fragment("durable/workers.md", "import logging") + JOBS)
    output = subprocess.check_output([sys.executable, script], cwd=tmp_path, text=True)
    assert output.splitlines() == ["KeyError 'stuck' look_up", "KeyError 'failed' look_up"]
