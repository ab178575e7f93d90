"""What `effactor runs` says about runs that are stuck in a cleanup, and about refused code."""

import asyncio
import io
import json
import sys
from contextlib import suppress
from typing import Any

import click
import pytest
from operator_situations import PROGRAMS, fill
from shell import Said, Shell

from effactor import ActorSystem
from effactor.durable import Durable, DurableClient
from effactor.errors import RunStuck

pytestmark = pytest.mark.search

REFUSED = """
from effactor import free_call, program

@program
def order():
    try:
        yield from free_call(print, "charge")
    finally:
        yield from free_call(print, "refund")
"""


def prepare(*names: str) -> None:
    asyncio.run(fill("shop.db", names))


def runs(shell: Shell, command: str, *arguments: str) -> Said:
    return shell.effactor("runs", command, "shop.db", *arguments)


def data(shell: Shell, command: str, *arguments: str) -> Any:
    return json.loads(runs(shell, command, *arguments, "--json").out)


def stuck_ids(shell: Shell) -> list[str]:
    return [run["id"] for run in data(shell, "list", "--state", "stuck")]


@pytest.mark.parametrize("typed", ["n\n", ""], ids=["no", "no input"])
def test_fail_names_the_step_of_a_cleanup_and_does_nothing_without_a_yes(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, typed: str
) -> None:
    prepare("cleanup")
    monkeypatch.setattr(sys, "stdin", io.StringIO(typed))
    said = runs(shell, "fail", "cleanup-1")
    assert said.status == 2
    assert said.err.startswith(
        "the run 'cleanup-1' is stuck in a cleanup, and fail skips the rest of that cleanup: the "
        "step `call refund('cleanup-1')` is not repeated"
    )
    assert stuck_ids(shell) == ["cleanup-1", "cleanup-2"]


def test_fail_acts_after_a_yes_and_warns_also_with_the_option(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    prepare("timeout")
    monkeypatch.setattr(sys, "stdin", io.StringIO("y\n"))
    assert runs(shell, "fail", "timeout-1").status == 0
    said = runs(shell, "fail", "timeout-2", "--yes")
    assert said.err == (
        "the run 'timeout-2' is stuck in a cleanup, and fail skips the rest of that cleanup\n"
    )
    assert stuck_ids(shell) == []


def test_fail_asks_nothing_if_it_skips_nothing(shell: Shell) -> None:
    prepare("step")
    said = runs(shell, "fail", "step-1")
    assert said.status == 0
    assert said.out.startswith(
        "fail: stored; a worker will run any remaining cleanup, and then end"
    )
    assert said.err == ""


async def resume_until_stuck_again(run: str) -> None:
    async with ActorSystem() as system, Durable(system, "shop.db", PROGRAMS) as durable:
        await durable.resume(run)
        with suppress(RunStuck):
            await durable.result(run)


def test_fail_leaves_a_run_alone_that_has_changed_while_the_operator_was_asked(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    def confirm_late(*_arguments: object, **_options: object) -> bool:
        asyncio.run(resume_until_stuck_again("cleanup-1"))
        return True

    prepare("cleanup")
    monkeypatch.setattr(click, "confirm", confirm_late)
    assert "the run has changed since it was shown" in runs(shell, "fail", "cleanup-1").err
    assert stuck_ids(shell) == ["cleanup-1", "cleanup-2"]


def test_failing_the_child_of_a_cleanup_says_that_the_parent_gives_up_its_cleanup(
    shell: Shell,
) -> None:
    prepare("parent")
    said = runs(shell, "fail", "child-of-parent-1", "--yes")
    assert "a cleanup of the run 'parent-1', so the rest of that parent's cleanup is" in said.err


def test_fail_for_all_names_the_step_of_each_run_before_it_asks(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    prepare("cleanup")
    monkeypatch.setattr(sys, "stdin", io.StringIO("n\n"))
    summary, first, second, *_ = runs(shell, "fail", "cleanup-2", "--all").err.splitlines()
    assert summary == (
        "fail 2 runs of cleanup: in a cleanup, its step `refund` has raised ConnectionError: the "
        "provider is down"
    )
    assert "`call refund('cleanup-1')`" in first
    assert "`call refund('cleanup-2')`" in second
    assert stuck_ids(shell) == ["cleanup-1", "cleanup-2"]


@pytest.mark.parametrize("name", ["cleanup", "cancelled", "misfit"])
def test_cancel_for_all_continues_after_a_cancellation_that_has_to_wait(
    shell: Shell, name: str
) -> None:
    prepare(name)
    said = runs(shell, "cancel", f"{name}-1", "--all", "--yes")
    assert said.status == 1
    assert said.out.endswith("cancel: stored for 2 of 2 runs; waiting for a repair: 2\n")
    again = data(shell, "cancel", f"{name}-1", "--all", "--yes")
    assert list(again["waiting"]) == [f"{name}-1", f"{name}-2"]


def test_cancel_for_all_counts_the_child_of_a_cleanup_as_not_done(shell: Shell) -> None:
    prepare("parent")
    DurableClient("shop.db", []).terminate("parent-2")  # its child is no longer awaited
    answer = data(shell, "cancel", "child-of-parent-1", "--all", "--yes")
    assert list(answer["refused"]) == ["child-of-parent-1"]
    assert answer["done"] == ["child-of-parent-2"]


def test_a_verb_that_fits_no_run_of_a_cause_is_refused_without_a_question(shell: Shell) -> None:
    prepare("bug")
    said = runs(shell, "resume", "bug-2", "--all")
    assert said.status == 2
    assert said.err.startswith("effactor: resume: the run 'bug-2' has no step to repeat")
    assert said.err.endswith("deploy fixed code, or fail the run\n")


def test_result_and_show_name_a_stuck_grandchild(shell: Shell) -> None:
    prepare("grandparent", "patient")
    reason = "it waits for the run 'child-of-inner-grandparent-1', which is stuck: in a cleanup"
    said = runs(shell, "result", "grandparent-1")
    assert said.status == 1
    assert said.out.startswith(f"no result yet: the run is running: {reason}")
    assert data(shell, "result", "grandparent-1")["reason"].startswith(reason)
    assert f"\nrunning: {reason}" in runs(shell, "show", "grandparent-1").out
    assert (
        runs(shell, "result", "patient-1").out
        == "no result yet: the run is running: no worker for patient is alive; start one\n"
    )


@pytest.mark.parametrize(
    ("name", "line"),
    [
        ("timeout", "timeout of 0.2 s in a cleanup, set aside by resume\n"),
        ("rejected", "('rejected-1'), rejected and set aside by resume -> 504\n"),
        ("cleanup", "('cleanup-1'), set aside by resume -> "),
    ],
)
def test_show_marks_what_resume_has_set_aside(shell: Shell, name: str, line: str) -> None:
    prepare(name)
    asyncio.run(resume_until_stuck_again(f"{name}-1"))
    assert runs(shell, "show", f"{name}-1").out.count(line) == 1
    assert "set aside" in runs(shell, "show", f"{name}-1", "--format=mermaid").out


def test_check_fails_for_a_refused_block_and_does_not_call_it_a_run(
    shell: Shell, caplog: pytest.LogCaptureFixture
) -> None:
    prepare()
    shell.write("refused.py", REFUSED)
    said = runs(shell, "check", "refused")
    assert said.status == 1
    assert said.out.startswith("each run that comes to order is going to be stuck: line 9 of")
    assert caplog.messages == []
    [entry] = data(shell, "check", "refused")
    assert entry["id"].endswith("refused.py:9")
    assert entry["block"] == "order"
    assert not entry["fits"]
