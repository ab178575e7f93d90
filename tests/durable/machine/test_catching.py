"""`is_caught` on stacks of frames. `test_stuck_edge_cases` compares whole runs with `run_free`."""

from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import Mock

import pytest

from effactor import Do, free_call, pure
from effactor.actors._undeclared import unwrapped
from effactor.errors import HandlerFailed
from effactor.programs._program import FailWith
from effactor_interpreters.fibers import catching
from effactor_interpreters.fibers import frames as kinds
from effactor_interpreters.fibers.catching import is_caught
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT, SUCCESS, SUSPENDED
from effactor_interpreters.fibers.parallel import AllExits, AllResults, EnoughSuccesses
from effactor_interpreters.fibers.synchronous import VirtualOwner

Frame = tuple[int, Any]


def fiber_with(*frames: Frame, parent: Fiber | None = None) -> Fiber:
    """Make a fiber that waits in these frames, the innermost first."""
    fiber = Fiber({}, VirtualOwner())
    fiber.parent = parent
    for kind, payload in reversed(frames):
        fiber.frames = kind, payload, fiber.frames
    return fiber


def catches(fiber: Fiber, kind: int, *, may_run_user_code: bool = False) -> bool | None:
    """Ask about an `OSError`: as a defect, or as the failure of an ask whose handler raised it."""
    error = OSError() if kind == DEFECT else HandlerFailed("/shop", "order", OSError())
    return is_caught(fiber, kind, error, may_run_user_code=may_run_user_code)


def catch(*classes: type[Exception]) -> Frame:
    return kinds.CATCH, SimpleNamespace(classes=classes)


def retry_of_defects(*classes: type[Exception]) -> Frame:
    def takes(error: Exception, *, is_defect: bool) -> bool:
        return is_defect and isinstance(error, classes)

    return kinds.RETRY, SimpleNamespace(takes=takes)


EXIT: Final[Frame] = kinds.EXIT, None
LASH: Final[Frame] = kinds.LASH, pure
MASK: Final[Frame] = kinds.MASK, None
OF_A_FLOW: Final[Frame] = kinds.LASH, FailWith(unwrapped)


@pytest.mark.parametrize(
    ("frames", "defect", "failure"),
    [
        ([], False, False),
        ([(kinds.ENSURE, pure(None))], False, False),
        ([(kinds.ENSURE, pure(None)), EXIT], True, True),
        ([LASH], False, True),
        ([(kinds.ATTEMPT, None)], False, True),
        ([(kinds.LASH, FailWith(str))], False, True),
        ([(kinds.REFINE, (OSError,))], True, False),
        ([catch(OSError)], False, False),
        ([catch(HandlerFailed)], False, True),
        ([retry_of_defects(OSError, HandlerFailed)], True, False),
        ([retry_of_defects(KeyError)], False, False),
        ([(kinds.OR_DEFECT, None), LASH], False, False),
        ([(kinds.OR_DEFECT, None), retry_of_defects(HandlerFailed)], False, True),
        ([OF_A_FLOW], False, False),
        ([OF_A_FLOW, catch(OSError)], False, True),
        ([(kinds.ENDING_FORKS, (SUCCESS, None, None)), EXIT], True, True),
        ([(kinds.ENDING_FORKS, (INTERRUPT, None, None)), EXIT], False, False),
        ([(kinds.CLEANUP, (SUCCESS, None, 0)), EXIT], False, False),
        ([EXIT, (kinds.CLEANUP, (INTERRUPT, None, 0))], True, True),
    ],
)
def test_which_frames_catch(frames: list[Frame], defect: bool, failure: bool) -> None:
    assert catches(fiber_with(*frames), DEFECT) is defect
    assert catches(fiber_with(*frames), FAILURE) is failure


def test_a_flow_unwraps_no_defect() -> None:
    fiber = fiber_with((kinds.OR_DEFECT, None), OF_A_FLOW, (kinds.REFINE, (OSError,)))
    assert catches(fiber, FAILURE) is False


@pytest.mark.parametrize(
    ("frame", "masks", "is_reached"),
    [
        (MASK, 1, False),
        (MASK, 2, True),
        ((kinds.ENDING_FORKS, (SUCCESS, None, None)), 1, False),
        ((kinds.ACQUIRE, SimpleNamespace(interruptible=False)), 1, False),
        ((kinds.ACQUIRE, SimpleNamespace(interruptible=True)), 1, True),
        ((kinds.ENSURE, pure(None)), 1, True),
        ((kinds.ENSURE, pure(None)), 0, False),
    ],
)
def test_an_interrupt_that_waits_replaces_the_error_behind_the_last_mask(
    frame: Frame, masks: int, is_reached: bool
) -> None:
    fiber = fiber_with(frame, EXIT)
    fiber.interrupted = True
    fiber.masked = masks
    assert catches(fiber, DEFECT) is is_reached


def test_an_error_reaches_the_parent_of_a_branch_and_not_that_of_a_fork() -> None:
    branch = fiber_with(parent=fiber_with(parent=fiber_with(EXIT)))
    assert [catches(branch, kind) for kind in (DEFECT, FAILURE)] == [True, True]
    branch.interrupted = True
    assert [catches(branch, kind) for kind in (DEFECT, FAILURE)] == [True, False]
    branch.is_fork = True
    assert catches(branch, DEFECT) is False


@pytest.mark.parametrize(
    ("group_class", "defect", "failure"),
    [(AllResults, False, False), (AllExits, True, True), (EnoughSuccesses, False, True)],
)
def test_a_group_collects_errors_until_it_has_decided(
    group_class: Any, defect: bool, failure: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    branch = fiber_with()
    group = group_class(fiber_with(), "group", [pure(1)], 1)
    monkeypatch.setattr(catching, "group_of", {branch: group}.get)
    assert catches(branch, DEFECT) is defect
    assert catches(branch, FAILURE) is failure
    group.decided = "something"
    assert catches(branch, FAILURE) is False


def block(style: str, fiber: Fiber) -> Do[None, Any]:
    try:
        yield from pure(None)
    except (OSError, HandlerFailed) as error:
        if style != "returns":
            assert (yield from pure("logged")) == "logged"
        if style == "takes a step":
            yield from free_call(print)
        if style == "raises another":
            raise KeyError from error
        if style in {"lets a failure through", "lets a failed ask through"}:
            failure = HandlerFailed("/mail", "note", error) if "ask" in style else KeyError()
            fiber.mark_as_failure(failure)
            raise failure from None
        if style != "returns":
            raise


def in_block(style: str, *outer: Frame) -> Fiber:
    fiber = fiber_with(*outer)
    fiber.branch = Mock(answer_at_once=lambda _step: SUSPENDED)
    generator = block(style, fiber)
    next(generator)
    fiber.frames = kinds.BLOCK, generator, fiber.frames
    return fiber


@pytest.mark.parametrize(
    ("style", "kind", "outer", "answer"),
    [
        ("returns", DEFECT, [], True),
        ("takes a step", DEFECT, [], True),
        ("raises again", DEFECT, [], False),
        ("raises again", DEFECT, [(kinds.REFINE, (OSError,))], True),
        ("raises again", FAILURE, [LASH], True),
        ("raises another", DEFECT, [(kinds.REFINE, (OSError,))], False),
        ("raises another", DEFECT, [retry_of_defects(KeyError)], True),
        ("lets a failure through", DEFECT, [], True),
        ("lets a failed ask through", DEFECT, [], False),
        ("lets a failed ask through", DEFECT, [LASH], True),
    ],
)
def test_only_throwing_into_a_block_shows_whether_it_catches(
    style: str, kind: int, outer: list[Frame], answer: bool
) -> None:
    fiber = in_block(style, *outer)
    assert catches(fiber, kind) is None
    assert catches(fiber, kind, may_run_user_code=True) is answer


def test_a_block_that_has_ended_is_not_asked() -> None:
    fiber = in_block("returns")
    fiber.frames[1].close()
    assert catches(fiber, DEFECT) is False
