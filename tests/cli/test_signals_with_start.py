"""`effactor runs signal --start`, and what the other commands say of rounds and workers."""

import asyncio
import json
import re

import pytest
from lives import process
from sample_rounds import run_rounds, sync
from shell import Said, Shell

NO_WORKER = "no worker for sync is alive; start one"


def work(*values: str) -> object:
    async def main() -> object:
        async with process(sync, service="not the name of a package") as durable:
            await run_rounds(durable, "r", *values)
            return await durable.result("r")

    return asyncio.run(main())


def runs(shell: Shell, command: str, *arguments: str) -> Said:
    return shell.effactor("runs", command, "shop.db", *arguments)


def send(shell: Shell, call: str = "sample_rounds:sync()") -> Said:
    return runs(shell, "signal", "r", "wanted", '"ok"', "--start", call)


@pytest.mark.thorough
def test_start_begins_rounds_with_literal_arguments_in_a_service_of_any_name(shell: Shell) -> None:
    work("ok")
    assert send(shell, 'sample_rounds:sync("a:(b")').status == 0
    assert work() == "a:(b"
    assert send(shell, 'sample_rounds:sync(tenant={"ids": (-1, None)})').status == 0
    assert work() == {"ids": (-1, None)}


@pytest.mark.parametrize(
    ("call", "words"),
    [
        ("", "must be a call such as"),
        ('sync("a:b")', "must be a call such as"),
        ("sample_rounds:sync", "must be a call such as"),
        ("sample_rounds:sync(1", "must be a call such as"),
        ("sample_rounds:sync().retry(3)", "must be a call such as"),
        ("sample_rounds:sync(ada)", "single quotes"),
        ("sample_rounds:sync(open('made', 'w'))", "must be a Python literal"),
        ("sample_rounds:sync(**{})", "as name=value"),
        ("sample_rounds:sync(tenant=1, tenant=2)", "as name=value"),
        ("sample_rounds:sync(1, 2)", "positional argument"),
        ("sample_rounds:synk()", "did you mean 'sync'"),
        ("os:mkdir('made')", "name a function with @program"),
    ],
)
def test_a_wrong_call_runs_nothing_and_stores_nothing(shell: Shell, call: str, words: str) -> None:
    work("ok")
    said = send(shell, call)
    assert said.status == 2
    assert words in said.err
    assert not (shell.folder / "made").exists()
    assert runs(shell, "result", "r").err == "round 1\n"


@pytest.mark.thorough
def test_the_commands_tell_of_rounds_and_of_a_missing_worker(shell: Shell) -> None:
    work("offline", "expired", "ok")
    assert runs(shell, "result", "r").out == "'r'\n"
    assert json.loads(runs(shell, "result", "r", "--json").out)["failed_rounds"] == 2
    send(shell)
    send(shell)
    for said in runs(shell, "list"), runs(shell, "show", "r"), runs(shell, "result", "r"):
        text = said.out + said.err
        assert "round 4; waiting signals: 2\n" in text
        assert re.search(r"failed rounds: 2; the last at [-\d :]{19}: .*expired", text)
        assert NO_WORKER in said.out
    runs(shell, "terminate", "r")
    listed = runs(shell, "list").out
    assert "waiting signals: 2, until a signal with start=" in listed
    assert NO_WORKER not in listed
