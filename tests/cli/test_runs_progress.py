"""`effactor runs progress`."""

import asyncio
import json
import re
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
from shell import Shell
from waiting import TIMEOUT

from effactor import ActorSystem, Do, fail, free_call, free_wait_for_signal, program, recurs
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck
from effactor.programs import free_progress, step_attempt, step_progress


async def write_twice() -> None:
    step_progress("a\n\x1b[2J")
    if step_attempt() == 1:
        raise ConnectionError
    step_progress({"done": 2})


@program
def job(ending: str) -> Do[None, KeyError]:
    yield from free_progress("begun")
    yield from free_call(write_twice).retry(recurs(1), on=ConnectionError)
    if ending == "failed":
        yield from fail(KeyError("no such page"))
    if ending in {"stuck", "cancelled"}:
        yield from free_call(divmod, 1, 0)


@program
def echo() -> Do[None]:
    while value := (yield from free_wait_for_signal("value")):
        yield from free_progress(value)


async def run_job(ending: str) -> None:
    async with ActorSystem() as system, Durable(system, "runs.db", [job]) as durable:
        with suppress(KeyError, RunStuck):
            await durable.run(job(ending), id="r")
        if ending == "cancelled":
            await durable.cancel("r")
            with suppress(RunCancelled):
                await durable.result("r")


@pytest.mark.parametrize(
    ("ending", "status", "complaint"),
    [
        ("succeeded", 0, ""),
        ("failed", 1, "the run has not succeeded: .*no such page.*\n"),
        ("stuck", 1, ".*is stuck.*ZeroDivisionError.*\n"),
        ("cancelled", 1, "the run has not succeeded: .*\n"),
    ],
)
def test_each_entry_is_one_line_and_the_status_is_that_of_result(
    shell: Shell, ending: str, status: int, complaint: str
) -> None:
    asyncio.run(run_job(ending))
    said = shell.effactor("runs", "progress", "runs.db", "r")
    key = said.out.splitlines()[1].split()[1]
    assert said.out.splitlines() == [
        "    1  workflow  'begun'",
        rf"    2  {key} (new attempt)  'a\n\x1b[2J'",
        rf"    3  {key} (new attempt)  'a\n\x1b[2J'",
        f"    4  {key}  {{'done': 2}}",
    ]
    assert re.fullmatch(complaint, said.err)
    assert said.status == status == shell.effactor("runs", "result", "runs.db", "r").status


def test_json_has_an_object_for_each_entry_after_the_given_one(shell: Shell) -> None:
    asyncio.run(run_job("succeeded"))
    said = shell.effactor("runs", "progress", "runs.db", "r", "--after=2", "--json")
    third, fourth = map(json.loads, said.out.splitlines())
    assert third == {"number": 3, "value": "a\n\x1b[2J", "key": fourth["key"], "is_first": True}
    assert fourth == {"number": 4, "value": {"done": 2}, "key": third["key"], "is_first": False}


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        ("other", "'other'"),
        ("r --after=5", "ends at 4"),
        (f"r --after={2**62}", "ends at 4"),
        (f"r --after={10**30}", f"from 0 to {2**63 - 1}"),
        ("r --after=-1", "--after"),
    ],
)
def test_a_wrong_id_or_number_is_refused(shell: Shell, arguments: str, complaint: str) -> None:
    asyncio.run(run_job("succeeded"))
    said = shell.effactor("runs", "progress", "runs.db", *arguments.split())
    assert said.status == 2
    assert complaint in said.err


@pytest.mark.process
@pytest.mark.parametrize(("end", "status"), [("run", 0), ("Ctrl-C", 130), ("closed pipe", 2)])
async def test_a_pipe_gets_each_entry_at_once_and_the_end_is_quiet(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, end: str, status: int
) -> None:
    monkeypatch.delenv("PYTHONUNBUFFERED", raising=False)
    where = str(tmp_path / "runs.db")
    command = [sys.executable, "-m", "effactor", "runs", "progress", where, "r"]
    async with ActorSystem() as system, Durable(system, where, [echo]) as durable:
        await durable.start(echo(), id="r")
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:  # noqa: ASYNC220
            assert process.stdout is not None
            assert process.stderr is not None
            try:
                for number in (1, 2):
                    await durable.signal("r", "value", "text")
                    line = await asyncio.to_thread(process.stdout.readline)
                    assert line == b"    %d  workflow  'text'\n" % number
                if end == "run":
                    await durable.signal("r", "value", None)
                elif end == "Ctrl-C":
                    process.send_signal(signal.SIGINT)
                else:
                    process.stdout.close()
                    await durable.signal("r", "value", "unread")
                assert await asyncio.to_thread(process.wait, TIMEOUT) == status
                assert process.stderr.read() == b""
            finally:
                process.kill()
