"""`RunErrorGuard` on bare fibers. The scenarios are in `test_payment_rules` and `test_stuck*`."""

from typing import Any
from unittest.mock import Mock

import pytest

from effactor import Died, Failed, FailedWith
from effactor.errors import HandlerFailed
from effactor_interpreters.durable.machine import uncaught
from effactor_interpreters.durable.machine.journal_comparison import ReactionRecorder
from effactor_interpreters.durable.machine.positions import NumberedBranch
from effactor_interpreters.durable.machine.uncaught import CatchQuestion, RunErrorGuard, Uncaught
from effactor_interpreters.durable.records.events import JournalEvent, Reaction, Unwinding
from effactor_interpreters.fibers.durable_branches import ErrorAction
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, StoredError, WorkflowRefused
from effactor_interpreters.fibers.synchronous import VirtualOwner, error_of


def bare_fiber(parent: Fiber | None = None, path: str = "") -> Fiber:
    fiber = Fiber({}, VirtualOwner())
    fiber.branch = NumberedBranch(Mock(), Mock(), path)
    fiber.parent = parent
    return fiber


class Run:
    """A run with one fork, whose copies give *answers*. It is at event 0."""

    def __init__(self, *answers: bool, question: CatchQuestion | None = None) -> None:
        self.answers = list(answers)
        self.questions: list[CatchQuestion] = []
        self.held: list[Uncaught] = []
        self.can_be_stuck = True
        self.error_of_step: object = None
        self.root = bare_fiber()
        self.fiber = bare_fiber(self.root)
        self.recorder = ReactionRecorder([JournalEvent(0, 0, "start")])
        self.error_guard = RunErrorGuard(self, self.recorder, question)
        self.react(0)

    def react(self, number: int, *, is_settled: bool = False, **stored: Any) -> Reaction:
        reaction = Reaction(**stored).dumps()
        event = JournalEvent(number, 0, "step", reaction=reaction, is_settled=is_settled)
        self.error_guard.begin_reaction(event)
        self.recorder.start(event)
        return self.recorder.found

    def decide(self, error: object, kind: int = DEFECT) -> ErrorAction:
        return self.error_guard.decide(self.fiber, kind, error)

    def advance_error_point(self) -> None:
        self.error_guard.advance_error_point(self.fiber)

    def is_caught_in_replay(self, question: CatchQuestion) -> bool:
        self.questions.append(question)
        return self.answers.pop(0)

    def hold(self, uncaught: Uncaught) -> bool:
        self.held.append(uncaught)
        return self.can_be_stuck

    def refuse_program(self, fiber: Fiber, refusal: WorkflowRefused) -> None:
        raise AssertionError(refusal)

    def is_step_error(self, error: object) -> bool:
        return error is self.error_of_step

    def dumps_error(self, outcome: FailedWith[Any] | Died) -> str:
        return str(error_of(outcome))

    def loads_error(self, body: str) -> FailedWith[Any] | Died:
        return Died(OSError(body))

    def catch(self, error: object) -> None:
        self.error_guard.on_caught(error, is_defect=False)


@pytest.fixture
def block_ahead(monkeypatch: pytest.MonkeyPatch) -> None:
    """Put a do-block in the way, which catches the defect `OSError`."""

    def is_caught(
        fiber: Fiber, kind: int, error: BaseException, *, may_run_user_code: bool
    ) -> bool | None:
        assert fiber.parent is not None
        assert kind == DEFECT
        assert isinstance(error, Exception)
        return isinstance(error, OSError) if may_run_user_code else None

    monkeypatch.setattr(uncaught, "is_caught", is_caught)


def handler_failed(cause: BaseException | None = None) -> HandlerFailed:
    return HandlerFailed("/shop", "order", cause or OSError())


# ------------------------------------------------------------ what is held back


def test_after_one_exception_is_held_back_nothing_unwinds() -> None:
    run = Run()
    error = OSError()
    run.catch("declared")
    assert run.decide("declared", FAILURE) == "pass"
    assert run.error_guard.first_raised is None
    assert run.decide(error) == "hold"
    assert run.decide("declared", FAILURE) == "hold"
    assert run.held == [Uncaught(error, run.fiber, "")]
    assert run.error_guard.first_raised is error


@pytest.mark.parametrize(
    ("reports", "kind", "action"),
    [
        ([], FAILURE, "hold"),
        (["raised"], FAILURE, "hold"),
        (["caught"], FAILURE, "pass"),
        (["caught"], DEFECT, "hold"),
        (["caught", "raised"], FAILURE, "hold"),
        (["caught", "raised", "caught"], FAILURE, "pass"),
        (["let_propagate"], DEFECT, "pass"),
        (["let_propagate", "caught", "raised"], DEFECT, "pass"),
    ],
)
def test_the_state_of_an_exception(reports: list[str], kind: int, action: str) -> None:
    run = Run()
    error = handler_failed()
    for report in reports:
        (run.catch if report == "caught" else getattr(run.error_guard, report))(error)
    assert run.error_guard.is_known(error) == (reports not in ([], ["raised"]))
    assert run.decide(error, kind) == action


def test_what_one_run_has_let_go_is_new_to_another() -> None:
    error = OSError()
    Run().error_guard.let_propagate(error)
    assert Run().decide(error) == "hold"


def test_a_group_passes_only_if_each_of_its_exceptions_was_let_go() -> None:
    run = Run()
    cause = OSError()
    failure = handler_failed(cause)
    run.error_guard.let_propagate(failure)
    assert run.decide(ExceptionGroup("", [failure, ExceptionGroup("", [cause])])) == "pass"
    assert run.decide(ExceptionGroup("", [failure, KeyError()])) == "hold"


def test_a_defect_of_a_retry_is_held_back_with_its_position() -> None:
    defect = Failed("no")
    for later_events, position in (0, "3"), (1, ""):
        run = Run()
        run.error_guard.on_defect_created(run.fiber, defect, "2")
        run.error_guard.let_propagate(defect)
        run.error_guard.on_defect_created(run.fiber, defect, "3")
        if later_events:
            run.react(later_events)
        assert run.decide(defect) == "hold"
        assert run.held[0].retry_position == position


def test_a_granted_attempt_is_used_once() -> None:
    run = Run()
    found = run.react(1, granted_retries=["3"])
    assert [run.error_guard.repeats_attempt(position) for position in "233"] == [False, True, False]
    assert found.granted_retries == ["3"]


def test_an_exception_was_caught_earlier_only_if_an_event_has_come_since() -> None:
    run = Run()
    foreseen = KeyError()
    run.react(1, is_settled=True)
    assert run.decide(foreseen) == "pass"
    cause = OSError()
    run.catch(cause)
    assert not run.error_guard.was_caught_earlier(cause)
    run.react(2)
    run.error_guard.raised(cause)
    assert run.error_guard.was_caught_earlier(cause)
    assert run.error_guard.was_caught_earlier(handler_failed(cause))
    assert not run.error_guard.was_caught_earlier(foreseen)
    assert not run.error_guard.was_caught_earlier(KeyError())


def test_the_first_exception_of_a_reaction_is_one_that_is_new() -> None:
    run = Run()
    old = KeyError()
    new = OSError()
    run.react(1, is_settled=True)
    run.decide(old)
    run.react(2, is_settled=True)
    assert [run.decide(error) for error in (old, new, KeyError())] == ["pass"] * 3
    assert run.error_guard.first_raised is new


# ------------------------------------------------------------ the verbs of an operator


def at(point: int, error: str, position: str = "0") -> dict[str, list[Unwinding]]:
    return {position: [Unwinding(point, error)]}


def test_each_fail_lets_one_exception_go_and_its_point_is_stored() -> None:
    run = Run()
    for event in 1, 2:
        found = run.react(event, raises=2)
        run.advance_error_point()
        assert [run.decide(OSError(text)) for text in ("first", "second")] == ["pass", "pass"]
        assert found == Reaction(
            raises=2, unwindings={"0": [Unwinding(2, "first"), Unwinding(3, "second")]}
        )
    assert run.decide(OSError()) == "hold"


def test_an_observer_that_answers_fail_counts_as_an_operator() -> None:
    run = Run()
    run.can_be_stuck = False
    found = run.react(1)
    error = OSError("first")
    assert [run.decide(error), run.decide(error)] == ["pass", "pass"]
    assert found.raises == 1
    assert run.decide(OSError("second")) == "pass"
    assert found.raises == 2
    assert found.unwindings == {"0": [Unwinding(1, "first"), Unwinding(3, "second")]}


@pytest.mark.parametrize(
    ("verb", "action"), [({"raises": 1}, "pass"), ({"interrupts": True}, "interrupt")]
)
def test_a_settled_event_holds_nothing_back_and_gets_no_point(
    verb: dict[str, Any], action: str
) -> None:
    run = Run()
    found = run.react(1, is_settled=True, **verb)
    error = OSError()
    assert run.decide(error) == action
    assert run.decide(OSError()) == "pass"
    assert found == Reaction(**verb)
    run.react(2)
    assert run.decide(error) == ("pass" if "raises" in verb else "hold")


def test_the_exception_of_a_tell_has_no_point() -> None:
    run = Run()
    found = run.react(1, raises=1)
    assert run.error_guard.decide_on_tell(run.fiber, handler_failed()) == "pass"
    assert found == Reaction(raises=1)


def test_a_cancellation_replaces_the_first_exception_and_not_one_of_the_cleanup() -> None:
    run = Run()
    found = run.react(1, interrupts=True)
    assert run.decide(OSError()) == "interrupt"
    assert run.root.interrupted
    assert run.fiber.interrupted
    assert found == Reaction(interrupts=True, unwindings=at(1, ""))
    found.raises = 1
    assert run.decide(OSError("cleanup")) == "pass"
    assert found.unwindings == {"0": [Unwinding(1, ""), Unwinding(2, "cleanup")]}
    assert run.decide(OSError()) == "hold"


@pytest.mark.parametrize("masked", range(3))
def test_a_cancellation_reaches_no_branch_of_a_finalizer(masked: int) -> None:
    run = Run()
    run.react(1, interrupts=True)
    fibers = [run.root, run.fiber, bare_fiber(run.fiber)]
    fibers[masked].masked = 1
    assert run.error_guard.decide(fibers[-1], DEFECT, OSError()) == "hold"


def test_a_cancellation_reaches_a_branch_that_has_lost_its_race() -> None:
    run = Run()
    run.react(1, interrupts=True)
    run.fiber.interrupted = True
    assert run.error_guard.decide(bare_fiber(run.fiber), DEFECT, OSError()) == "interrupt"


def test_fixed_code_is_cancelled_at_the_same_point() -> None:
    run = Run()
    run.react(1, is_settled=True, interrupts=True, unwindings=at(2, ""))
    run.advance_error_point()
    with pytest.raises(StoredError) as raised:
        run.advance_error_point()
    assert run.decide(raised.value.error) == "interrupt"
    assert run.root.interrupted
    run.advance_error_point()
    run.react(2, is_settled=True, interrupts=True, unwindings=at(1, ""))
    assert run.decide("declared", FAILURE) == "interrupt"


def test_each_branch_counts_its_own_points() -> None:
    run = Run()
    branch = bare_fiber(run.root, "0.1.")
    found = run.react(1, raises=1)
    run.advance_error_point()
    run.error_guard.decide(branch, DEFECT, OSError("stored"))
    assert found == Reaction(raises=1, unwindings=at(1, "stored", "0.1.0"))
    run.react(1, is_settled=True, raises=1, unwindings=at(1, "stored", "0.1.0"))
    run.advance_error_point()
    with pytest.raises(StoredError, match="stored"):
        run.error_guard.advance_error_point(branch)


def test_fixed_code_fails_at_the_same_point_with_the_stored_exception() -> None:
    run = Run()
    unwindings = {"0": [Unwinding(1, "first"), Unwinding(3, "second")]}
    found = run.react(1, is_settled=True, raises=2, unwindings=unwindings)
    for text in "first", "second":
        with pytest.raises(StoredError, match=text) as raised:
            run.advance_error_point()
        assert run.decide(raised.value.error) == "pass"
        run.advance_error_point()
    assert found == Reaction(raises=2, unwindings=unwindings)
    assert not run.root.interrupted
    run.react(2)
    assert run.decide(raised.value.error) == "pass"


@pytest.mark.parametrize("point", [1, 2])
def test_code_that_raises_at_or_before_the_stored_point_unwinds_once(point: int) -> None:
    run = Run()
    run.react(1, is_settled=True, raises=1, unwindings=at(point, "stored"))
    assert run.decide(OSError()) == "pass"
    run.advance_error_point()


@pytest.mark.parametrize("is_fixed", [False, True])
def test_a_stored_cancellation_is_met_once_and_the_next_bug_is_found_too(is_fixed: bool) -> None:
    run = Run()
    unwindings = {"0": [Unwinding(1, ""), Unwinding(2, "second"), Unwinding(3, "third")]}
    run.react(1, is_settled=True, interrupts=True, raises=2, unwindings=unwindings)
    error: object = OSError()
    if is_fixed:
        with pytest.raises(StoredError) as raised:
            run.advance_error_point()
        error = raised.value.error
    assert run.decide(error) == "interrupt"
    for text in "second", "third":
        with pytest.raises(StoredError, match=text) as raised:
            run.advance_error_point()
        assert run.decide(raised.value.error) == "pass"


# ------------------------------------------------------------ cleanups


def test_what_was_let_go_in_one_cleanup_is_held_back_in_another() -> None:
    for cleanup, action in (0, "pass"), (7, "pass"), (8, "hold"):
        run = Run()
        failure = handler_failed()
        run.error_guard.let_propagate(failure, 7)
        run.fiber.cleanup = cleanup
        assert [run.decide(failure.cause), run.decide(failure)] == [action, action]


def test_one_fail_gives_up_all_errors_of_its_cleanup_and_no_other() -> None:
    run = Run()
    run.react(1, raises=1)
    run.fiber.cleanup = 7
    assert [run.decide(OSError()), run.decide(KeyError())] == ["pass", "pass"]
    run.fiber.cleanup = 8
    assert run.decide("declared", FAILURE) == "hold"
    assert run.held[0].is_declared


@pytest.mark.parametrize(
    ("cleanup", "position", "is_remembered"), [(7, "", True), (7, "3", False), (0, "", False)]
)
def test_only_or_defect_in_a_cleanup_remembers_an_earlier_catch(
    cleanup: int, position: str, is_remembered: bool
) -> None:
    run = Run()
    run.fiber.cleanup = cleanup
    error = OSError()
    run.catch(error)
    run.react(1)
    run.error_guard.on_defect_created(run.fiber, error, position)
    assert run.error_guard.was_caught_earlier(error) == is_remembered
    assert run.decide(error) == "hold"
    assert run.held[0].is_declared == bool(cleanup)


@pytest.mark.parametrize(
    ("is_cancelled", "cleanup", "action"),
    [(True, 0, "pass"), (True, 7, "hold"), (False, 0, "hold")],
)
def test_a_cancellation_lets_a_replaced_defect_go_but_not_that_of_a_cleanup(
    is_cancelled: bool, cleanup: int, action: str
) -> None:
    run = Run()
    run.root.interrupted = is_cancelled
    run.fiber.cleanup = cleanup
    error = OSError()
    run.error_guard.on_replaced(run.fiber, error)
    assert not run.error_guard.was_catch_skipped(error)
    assert run.error_guard.decide(run.root, DEFECT, error) == action


def test_a_final_error_interrupts_the_run_and_its_forks_but_no_fork_of_a_cleanup() -> None:
    run = Run()
    fork = bare_fiber(run.fiber)
    fork_of_cleanup = bare_fiber(fork)
    fork.is_fork = fork_of_cleanup.is_fork = True
    fork_of_cleanup.cleanup = 7
    errors = [OSError(), KeyError()]
    for error in errors:
        run.error_guard.fail_run(fork_of_cleanup, error)
    fibers = run.root, run.fiber, fork, fork_of_cleanup
    assert [fiber.interrupted for fiber in fibers] == [True, False, True, False]
    assert run.error_guard.final_errors == errors
    assert run.recorder.found.final_errors == 2


@pytest.mark.usefixtures("block_ahead")
def test_of_the_caught_errors_only_the_new_bugs_of_the_workflow_are_stored() -> None:
    run = Run(True, True, True)
    old = OSError("old")
    run.decide(old)
    found = run.react(1)
    run.error_of_step = OSError("step")
    new = OSError("new")
    for error in old, run.error_of_step:
        run.decide(error)
        run.error_guard.on_caught(error, is_defect=True)
    run.decide("declared", FAILURE)
    run.decide(new)
    run.decide(new)
    run.error_guard.on_caught(KeyError(), is_defect=True)
    run.decide("for the bug", FAILURE)
    run.decide("declared", FAILURE)
    assert found.unwindings == {"0": [Unwinding(4, "new"), Unwinding(6, "for the bug")]}


# ------------------------------------------------------------ questions to a copy


@pytest.mark.usefixtures("block_ahead")
def test_a_copy_is_asked_once_for_each_exception_and_gets_the_earlier_answers() -> None:
    run = Run(True, True, False)
    foreseen = OSError()
    run.react(1)
    assert [run.decide(error) for error in (foreseen, foreseen, OSError())] == ["pass"] * 3
    run.react(2)
    assert run.decide(KeyError()) == "hold"
    assert run.questions == [CatchQuestion(1, []), CatchQuestion(1, [True]), CatchQuestion(2, [])]
    assert run.error_guard.answer is None


@pytest.mark.usefixtures("block_ahead")
@pytest.mark.parametrize(("error", "answer"), [(OSError(), True), (KeyError(), False)])
def test_a_copy_throws_only_the_exception_of_its_question(error: Exception, answer: bool) -> None:
    copy = Run(True, question=CatchQuestion(2, [True, False]))
    assert copy.decide(KeyError()) == "pass"
    copy.react(2, raises=1)
    assert [copy.decide(KeyError()), copy.decide(OSError())] == ["pass", "pass"]
    assert copy.decide(error) == "hold"
    assert copy.decide("declared", FAILURE) == "hold"
    assert copy.error_guard.answer is answer
    assert copy.questions == [CatchQuestion(0, [])]
    assert copy.held == []
