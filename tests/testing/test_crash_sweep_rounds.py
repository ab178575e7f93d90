"""The sweep of a client whose signals begin rounds."""

import asyncio
from typing import Any

import pytest

from effactor import (
    Do,
    Succeeded,
    free_call,
    free_run_child,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    program,
)
from effactor.durable import Durable, DurableClient
from effactor.interpreters import Verdict
from effactor.programs import step_key
from effactor.testing import crash_sweep

pytestmark = pytest.mark.search

uploads: dict[str, str] = {}


def upload(file: str) -> None:
    if file == "corrupt":
        raise KeyError(file)
    key = str(len(uploads)) if file == "without key" else step_key()
    uploads.setdefault(key, file)


@program
def corrupt_child() -> Do[None]:
    yield from free_call(upload, "corrupt")


@program
def sync() -> Do[str, Any]:
    file = yield from free_wait_for_signal("file", str)
    if file == "hides a bug":
        yield from free_run_child(corrupt_child()).exit()
    yield from free_call(upload, file)
    return file


CLIENT = DurableClient("runs.db", [sync])


def send(file: str, key: str) -> None:
    CLIENT.signal("r", "file", file, key=key, start=sync())


def sweep(files: list[str], check: Any, *, pauses: bool = False, **options: Any) -> Verdict:
    """With *pauses*, each signal finds an ended id. Otherwise each round begins the next."""

    async def client(durable: Durable) -> None:
        for number, file in enumerate(files):
            await durable.signal("r", "file", file, key=str(number), start=sync())
            if pauses:
                await durable.result("r")

    options.setdefault("orders", 1)
    return crash_sweep(
        client, check, programs=[sync, corrupt_child], setup=uploads.clear, **options
    )


@pytest.mark.parametrize("pauses", [False, True])
def test_correct_rounds_pass_and_the_check_gets_the_last_exit(pauses: bool) -> None:
    def check(exits: dict[str, object]) -> None:
        assert exits == {"r": Succeeded("b")}
        assert list(uploads.values()) == ["a", "a", "b"]

    verdict = sweep(["a", "a", "b"], check, pauses=pauses, orders=2)
    assert verdict.ok, str(verdict)
    assert "only the first run" not in str(verdict)


@pytest.mark.parametrize("pauses", [False, True])
def test_a_step_of_the_second_round_that_is_not_idempotent_is_found(pauses: bool) -> None:
    def story(token: str | None = None) -> tuple[str, tuple[str, ...]]:
        files = ["a", "without key", "b"]
        failure = sweep(files, lambda: len(uploads) == 3, pauses=pauses, token=token).failure
        assert failure is not None
        return failure.token, failure.deviations

    token, lines = story()
    assert "died before it stored the end of round 2 of the run 'r'" in lines[0]
    assert (
        "upload('without key')` of the run 'r' ran twice, the second time with the same" in lines[1]
    )
    assert story(token) == (token, lines)


def test_an_equal_step_of_the_next_round_is_not_called_a_repetition() -> None:
    stories = [
        str(sweep(["a", "a"], lambda: False, token=f"order-0-crash-{number}.1-down-0-seed-0"))
        for number in range(1, 9)
    ]
    assert any("died after it stored the end of round 1" in story for story in stories)
    assert not any("a new step_key()" in story for story in stories)


def test_a_round_may_succeed_after_the_exception_of_an_earlier_round() -> None:
    verdict = sweep(["corrupt", "a"], lambda: list(uploads.values()) == ["a"])
    assert verdict.ok, str(verdict)


def test_without_a_check_the_exception_of_an_earlier_round_is_found() -> None:
    failure = sweep(["a", "corrupt", "b"], None).failure
    assert failure is not None
    assert isinstance(failure.error, KeyError)
    assert "It has ended round 2 of the run 'r'." in failure.error.__notes__


def test_a_round_that_succeeds_past_an_exception_is_found_although_the_last_fails() -> None:
    verdict = sweep(["a", "hides a bug", "corrupt"], lambda: True)
    assert "round 2 of the run 'r' has then succeeded" in str(verdict)


def test_the_check_waits_for_a_round_that_a_step_begins_under_an_ended_id() -> None:
    @program
    def later() -> Do[None]:
        yield from free_sleep(60)
        yield from free_thread(send, "b", "second")

    async def client(durable: Durable) -> None:
        await asyncio.to_thread(send, "a", "first")
        await durable.start(later(), id="sender")

    def check(exits: dict[str, object]) -> None:
        assert exits["r"] == Succeeded("b")
        assert list(uploads.values()) == ["a", "b"]

    verdict = crash_sweep(client, check, programs=[sync, later], setup=uploads.clear, orders=1)
    assert verdict.ok, str(verdict)
