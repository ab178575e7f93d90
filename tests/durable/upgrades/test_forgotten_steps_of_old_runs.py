"""A run whose code had a mistake that is refused today has a way to finish."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from lives import SUSPENDED, life, simulated
from provoked import without_source_check

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    actormethod,
    fail,
    free_call,
    free_sleep,
    program,
    pure,
    recurs,
)
from effactor.actors._methods import MethodMessage
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import free_patched
from effactor.programs._used_iterators import IteratorUse
from effactor.streams import stream_of


def with_forgotten_step(charges: list[int]) -> Program[str]:
    @program
    def checkout() -> Do[str]:
        declined: Any = free_call(charges.append, 100)
        if declined == "no":  # an earlier release has not noticed this, so its run lacks the step
            return "declined"
        yield from free_sleep(60)
        return "paid"

    return checkout()


@program
def patched(charges: list[int]) -> Do[str]:
    if (yield from free_patched("charge")):
        yield from free_call(charges.append, 100)
    yield from free_sleep(60)
    return "paid"


def test_the_refusal_says_how_an_unfinished_run_finishes(tmp_path: Path) -> None:
    Durable(ActorSystem(), tmp_path / "runs.db", [])
    with pytest.raises(TypeError, match="put the new step behind free_patched"):
        with_forgotten_step([])


@simulated
async def test_a_run_that_has_passed_the_line_finishes_without_the_step() -> None:
    charges: list[int] = []
    with without_source_check(), mock.patch("effactor.programs._forgotten._checked", set[Any]()):
        old = with_forgotten_step(charges)
    with mock.patch("effactor.programs._program.refuse_comparison"):
        assert await life(old, 1) == SUSPENDED
    with pytest.raises(RunStuck):
        await life(free_call(charges.append, 100).then(free_sleep(60)))
    assert await life(patched(charges)) == "paid"
    assert charges == []
    assert await life(patched(charges), path="new.db") == "paid"
    assert charges == [100]


class Seat(Actor):
    @actormethod
    def take(self) -> bool:
        return False


def is_free() -> bool:
    return False


@simulated
async def test_a_run_that_took_a_message_for_true_keeps_its_branch() -> None:
    @program
    def book(*, is_fixed: bool) -> Do[str]:
        if not is_fixed:
            is_taken = not Seat.take()
        else:
            is_taken = (yield from free_patched("take")) and not (yield from free_call(is_free))
        if is_taken:
            return "taken"
        yield from free_sleep(60)
        return "booked"

    with mock.patch.object(MethodMessage, "__bool__", return_value=True):
        assert await life(book(is_fixed=False), 1) == SUSPENDED
    with pytest.raises(RunStuck, match="behind free_patched"):
        await life(book(is_fixed=False))
    assert await life(book(is_fixed=True)) == "booked"
    assert await life(book(is_fixed=True), path="new.db") == "taken"


@program
def send_next(rows: Iterator[int], sent: list[int]) -> Do[None]:
    yield from free_call(sent.append, next(rows))
    yield from free_sleep(60)


@simulated
async def test_a_run_that_has_repeated_a_workflow_with_an_iterator_finishes() -> None:
    sent: list[int] = []

    @program
    def send_all(*, is_fixed: bool) -> Do[None]:
        rows = iter([1, 2, 3])
        if not is_fixed:
            yield from send_next(rows, sent).repeat(recurs(2))
        else:
            yield from pure(None).bind(lambda _: send_next(rows, sent)).repeat(recurs(2))

    with mock.patch.object(IteratorUse, "on_run"):
        assert await life(send_all(is_fixed=False), 90) == SUSPENDED
    with pytest.raises(RunStuck, match="unfinished durable run"):
        await life(send_all(is_fixed=False))
    await life(send_all(is_fixed=True))
    assert sent == [1, 2, 3]


@simulated
async def test_a_run_that_has_retried_a_workflow_with_an_iterator_finishes() -> None:
    sent: list[int] = []

    @program
    def load(rows: Iterator[int]) -> Do[None, KeyError]:
        row = next(rows)
        if row == 1:
            yield from fail(KeyError())
        yield from free_call(sent.append, row)

    @program
    def load_and_wait(*, is_fixed: bool) -> Do[None, KeyError]:
        rows = iter([1, 2])
        anew = pure(None).bind(lambda _: load(row for row in rows))
        yield from (anew if is_fixed else load(rows)).retry(1)
        yield from free_sleep(60)

    with mock.patch.object(IteratorUse, "on_run"):
        assert await life(load_and_wait(is_fixed=False), 30) == SUSPENDED
    with pytest.raises(RunStuck):
        await life(load_and_wait(is_fixed=False))
    await life(load_and_wait(is_fixed=True))
    assert sent == [2]


@simulated
async def test_a_run_whose_filter_has_kept_every_item_finishes() -> None:
    @program
    def mail(keeps: Any) -> Do[int, Any]:
        return (yield from stream_of([1, 2]).filter(keeps).for_each(lambda _: free_sleep(60)))

    class Pending:
        def __await__(self) -> Iterator[None]:
            yield

    @program
    def patched_mail() -> Do[int, Any]:
        is_new = yield from free_patched("filter")
        return (yield from mail(lambda _: not is_new))

    with mock.patch("effactor.streams._stream.is_kept", return_value=True):
        assert await life(mail(lambda _: Pending()), 90) == SUSPENDED
    with pytest.raises(RunStuck, match="behind free_patched"):
        await life(mail(lambda _: Pending()))
    assert await life(patched_mail()) == 2
