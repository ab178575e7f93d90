"""A dry run that ends with a defect shows the defect's advice, and does not blame its answers."""

from typing import Any

import pytest

from effactor import Actor, ActorRef, Do, Program, fail, free_ask, free_call, program, pure
from effactor.interpreters import dry_run
from effactor_interpreters.current_test import collect_remarks


class Seat(Actor):
    def take(self, customer: str) -> None: ...


async def charge() -> None: ...
async def send_ticket() -> None: ...


def last_line_after(error: Exception) -> str:
    return str(dry_run(free_call(charge), answers={charge: error})).splitlines()[-1]


@pytest.mark.parametrize(("first", "warnings"), [(pure("x").map(int), 0), (fail("declined"), 1)])
def test_an_answer_is_reported_as_unused_after_a_failure_but_not_after_a_defect(
    first: Program[Any, Any], warnings: int
) -> None:
    with collect_remarks() as remarks:
        dry_run(first.then(free_call(send_ticket)), answers={send_ticket: None})
    assert len(list(remarks.warnings)) == warnings


def test_an_answer_that_was_used_before_a_defect_counts_as_used() -> None:
    with collect_remarks() as remarks:
        for steps in pure(1), free_call(charge):
            dry_run(steps, answers={charge: OSError("down")})
    assert not list(remarks.warnings)


def test_the_last_line_has_the_advice_of_a_note() -> None:
    @program
    def buy() -> Do[None, Any]:
        yield from free_ask(ActorRef.at("/A1"), Seat.take("Ada"))

    assert str(dry_run(buy())).endswith(
        "'customer'; Seat.take is a plain method; to send it as a message, "
        "put @actormethod above it"
    )


def test_only_the_last_line_has_the_whole_of_a_long_message() -> None:
    message = "word " * 60 + "end"
    trace = dry_run(free_call(charge), answers={charge: OSError(message)})
    *_, step, ending = str(trace).splitlines()
    assert step.endswith("...")
    assert ending == f"└─ raises OSError: {message}"


def test_the_last_line_has_each_note_but_no_password() -> None:
    error = OSError("down")
    error.add_note("in winter,\nwait")
    error.add_note("or use redis://ada:sesame@cache")
    assert last_line_after(error) == (
        "└─ raises OSError: down; in winter, wait; or use redis://***@cache"
    )


def test_the_last_line_does_not_repeat_where_the_defect_was_raised() -> None:
    trace = dry_run(free_call(charge).named("pay"), answers={charge: OSError("down")})
    assert str(trace).endswith("└─ raises OSError: down")


def test_a_huge_message_is_still_cut() -> None:
    assert len(last_line_after(OSError("word " * 100_000))) < 3_000
