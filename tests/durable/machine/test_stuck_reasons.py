"""Which errors belong to a step, and when a verb can act. `test_cleanup` has the scenarios."""

from typing import Any, Final
from unittest.mock import Mock

import pytest

from effactor import Died, Failed, FailedWith, Succeeded, free_call, free_sleep
from effactor.errors import HandlerFailed, RunStuck
from effactor_interpreters.durable.machine.held_exceptions import (
    CodeMismatch,
    HeldException,
    RunRaised,
    StoredState,
    stuck_descendants_error,
)
from effactor_interpreters.durable.machine.stuck_reasons import EndedStep
from effactor_interpreters.durable.machine.uncaught import Uncaught

DOWN: Final = ConnectionError("down")
WRAPPER: Final = HandlerFailed("/shop", "order", DOWN)


def caused_by(cause: BaseException) -> KeyError:
    error = KeyError()
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("outcome", "error", "relation"),
    [
        (Succeeded(None), DOWN, "none"),
        (Died(DOWN), DOWN, "raised"),
        (Died(DOWN), KeyError(), "none"),
        (Died(DOWN), caused_by(DOWN), "caused"),
        (Died(DOWN), ExceptionGroup("", [DOWN]), "raised"),
        (FailedWith(WRAPPER), WRAPPER, "raised"),
        (FailedWith(WRAPPER), DOWN, "raised"),
        (FailedWith(WRAPPER), caused_by(DOWN), "caused"),
        (FailedWith(DOWN), DOWN, "raised"),
        (FailedWith(DOWN), caused_by(DOWN), "none"),
        (FailedWith("declined"), Failed("declined"), "raised"),
        (FailedWith("declined"), Failed("another"), "none"),
    ],
)
def test_which_errors_a_step_has_raised_or_caused(
    outcome: Any, error: object, relation: str
) -> None:
    ended = EndedStep(Mock(), outcome, 0, "")
    assert ended.has_raised(error) == (relation == "raised")
    assert ended.has_caused(error) == (relation != "none")


@pytest.mark.parametrize(
    ("operation", "outcome", "cleanup", "is_declared", "is_rejected"),
    [
        (free_call(print), Succeeded(504), 7, True, True),
        (free_call(print), Succeeded(504), 7, False, False),
        (free_call(print), Succeeded(504), 0, True, False),
        (free_sleep(1), Succeeded(504), 7, True, False),
        (free_sleep(1), FailedWith("busy"), 7, True, True),
    ],
)
def test_resume_repeats_a_rejected_step_only_if_it_is_of_the_cleanup_and_cannot_act_twice(
    operation: object, outcome: Any, cleanup: int, is_declared: bool, is_rejected: bool
) -> None:
    ended = EndedStep(Mock(operation=operation), outcome, cleanup, "")
    assert ended.is_rejected_by(Uncaught(DOWN, Mock(cleanup=7), "", is_declared)) == is_rejected


# ------------------------------------------------------------ when a verb can act

AT_STEP: Final = HeldException(3, "cause", "way", "", "", "1", "", "", "", True, True, [], [])
AT_BUG: Final = AT_STEP._replace(position="", is_resumable=False)
IN_CLEANUP: Final = AT_STEP._replace(is_interruptible=False, is_in_cleanup=True)


def answer_to(verb: str, stored: StoredState) -> str:
    try:
        if verb == "cancel":
            stored.check_can_be_cancelled()
            stored.check_cancellation_not_blocked()
        else:
            stored.check_repair("resume" if verb == "resume" else "fail")
    except (ValueError, RunStuck) as error:
        assert "'r'" in str(error)  # noqa: PT017 - the answer may also be no error
        return f"{type(error).__name__}: {error}"
    return "acts"


def waiting_for(child: RunStuck) -> StoredState:
    return StoredState("r", "running", stuck_descendants=[child])


@pytest.mark.parametrize(
    ("stored", "resume", "fail", "cancel"),
    [
        (StoredState("r", "running"), "not stuck;", "not stuck;", "acts"),
        (StoredState("r", "failed"), "ended as failed", "ended as failed", "acts"),
        (StoredState("r", "stuck"), "acts", "not at an exception", "acts"),
        (StoredState("r", "stuck", AT_STEP), "acts", "acts", "acts"),
        (StoredState("r", "stuck", AT_BUG), "stays stuck: cause; way", "acts", "acts"),
        (StoredState("r", "stuck", IN_CLEANUP), "acts", "acts", "has to wait: cause; way"),
        (StoredState("r", "stuck", AT_STEP, "why"), "it: why", "it: why", "has to wait: why"),
        (StoredState("r", "stuck", AT_STEP, is_cleanup=True), "acts", "acts", "cancelled: cause"),
        (StoredState("r", "stuck", is_cleanup=True), "acts", "exception", "see its status"),
        (StoredState("r", "running", is_cleanup=True), "stuck;", "stuck;", "ValueError: cancel"),
        (waiting_for(RunRaised("c", AT_STEP)), "run 'c', not", "run 'c', not", "acts"),
        (waiting_for(RunStuck("c", "why")), "is stuck: why", "is stuck: why", "acts"),
        (
            waiting_for(CodeMismatch("c", "why")),
            "why",
            "why",
            "has to wait: it waits for the run 'c'",
        ),
        (waiting_for(RunRaised("c", AT_STEP._replace(is_in_cleanup=True))), "", "", "to wait"),
        (waiting_for(RunRaised("c", AT_STEP._replace(is_interruptible=False))), "", "", "to wait"),
    ],
)
def test_each_verb_acts_or_says_why_not(
    stored: StoredState, resume: str, fail: str, cancel: str
) -> None:
    for verb, expected in ("resume", resume), ("fail", fail), ("cancel", cancel):
        assert expected in answer_to(verb, stored)


@pytest.mark.parametrize(
    ("count", "names"),
    [(2, "'0', '1';"), (5, "'0', '1', '2', '3', '4';"), (7, "'0', '1', '2', '3', '4', 2 more;")],
)
def test_a_parent_names_its_first_stuck_descendants(count: int, names: str) -> None:
    error = stuck_descendants_error(
        "r", [RunRaised(str(number), AT_STEP) for number in range(count)]
    )
    assert (error.id, error.position) == ("r", "")
    assert error.reason == (
        f"it waits for the stuck runs {names} the first is stuck: cause; way; "
        "do that for the run '0', "
        "not for this one"
    )
