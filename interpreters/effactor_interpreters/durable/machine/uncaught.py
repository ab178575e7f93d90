"""Make a run stuck at an exception that its program does not catch, before any cleanup runs.

We say that the exception is *held back*. An exception propagates normally until it reaches a
finalizer or a group, so an ordinary `try` or `refine` costs nothing. There, `RunErrorGuard`
searches the stack for a handler. If a do-block is in the way, it replays a copy of the run, and
throws the exception into the copy. A run that does so often takes quadratic time, and logs a
warning.

Invariants:

* Whatever would catch an exception under `run_free` catches it here. But only code inside a cleanup
  can catch that cleanup's error, and there a declared failure is held back too.
* An undeclared exception never ends a run by itself. If it is caught and raised again, it is held
  back like a new exception, unless an operator has let it propagate. The same holds for an
  exception group. A declared failure stays declared when it is raised again, and so ends the run.
* Each `fail` command from an operator lets one exception propagate, or abandons the one cleanup in
  which it was raised. An error in another cleanup is held back again.
* A program never sees a refusal, or the error of an abandoned cleanup. The whole run is interrupted
  instead, and fails with that error.
* Nothing is held back at a settled event. There the comparison with the journal decides.

A bug starts a cleanup if an operator cancels or fails the stuck run, or if the workflow catches the
exception further out. A fix may then remove the bug while the cleanup is still running, and a
replay with the fixed code must still reach that cleanup. So we store the exception with its place,
and raise it there again.

A fix changes line numbers, so we identify the place by counting. In each reaction, we count the
*points* that a branch passes. A point is where the branch starts a step, a wait, a fork or a
program with a finalizer, or where it leaves a frame at which we would decide about an error. Each
decision about an error is a point too.

Take a charge that is followed by a `map` with a bug, and then by an `on_error` that refunds. The
decision about the bug is the first point after the charge. In fixed code, leaving `on_error` is the
first point, so we raise the stored exception just before that. Each position has its own count,
because a fix changes how the branches interleave. The comparison with the journal checks the
result.

A deploy may add or remove a timeout, so a timeout is no point. Nor does it let another branch run
first: see `TimeoutWait`.

Rejected:

* Deciding when the exception has left the program. By then, permits are returned and refunds made.
* Reading `except` clauses from the bytecode, and letting only named classes count. Then
  `except Exception: pass` stops a run that passes every test.
* Letting only `refine` declare. `except CardDeclined` would work in tests, and stop in production.
* Letting an exception pass once it was caught. Then `except: alert; raise` makes a bug final.
* Saving the replay by remembering that a class was caught at a line. `if status != 404: raise`
  catches only some errors of its class.
* Saving the replay when the finalizer only returns a permit. That return settles the failed step,
  so `resume` could not repeat it.
* Wrapping the error of a cleanup, as `run_free` does. `exit()` would swallow the wrapper.
* Running a failed cleanup again from its start. That would repeat steps that have succeeded.
* Raising the stored exception where a new timeout begins or ends. If the deploy has only added the
  timeout, that skips the plain Python before the `raise`, and a variable gets another value.
"""

from dataclasses import dataclass, field
from itertools import count
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol, cast, final

from effactor._internal.shown_errors import without_secrets
from effactor.actors._errors import HandlerFailed
from effactor.programs._errors import is_one_of
from effactor.programs._exits import Died, FailedWith
from effactor_interpreters.durable.records.events import JournalEvent, Unwinding
from effactor_interpreters.fibers.ancestry import ancestors, fiber_and_ancestors
from effactor_interpreters.fibers.catching import is_caught, is_undeclared
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import (
    DEFECT,
    FAILURE,
    REFUSALS,
    Interruption,
    StoredError,
    as_exception,
)
from effactor_interpreters.fibers.refusals import end_enclosing_groups, interrupt_run

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.journal_comparison import ReactionRecorder
    from effactor_interpreters.fibers.durable_branches import ErrorAction

_MARK: Final = "__effactor_error_state__"
"""The name of the attribute in which we attach a `_Mark` to an exception."""

_NUMBERS: Final = count()

REPLAYED_EVENTS_TO_WARN: Final = 5000
"""A run logs a warning when its copies have replayed this many events in all."""

_ErrorState = Literal["will be caught", "catch skipped", "caught", "raised again", "may propagate"]
"""What we know about an exception.

* "will be caught": code further up the stack is going to catch it.
* "catch skipped": an interrupt has skipped the code that was going to catch it.
* "caught": the program has caught it.
* "raised again": the program has caught it, and then raised it again.
* "may propagate": an operator has allowed it to propagate.
"""

_CAUGHT: Final = frozenset({"caught", "raised again"})


class _Mark(NamedTuple):
    """A record that a run attaches to an exception, to track how the run has handled it.

    `guard_id` shows which run the record belongs to, because several runs may raise the same
    exception object.
    """

    guard_id: int
    state: _ErrorState
    event: int  # the number of the event at which we first saw the exception
    # The id (`Fiber.cleanup`) of the cleanup in which an operator has allowed this exception to
    # propagate, or 0 if there is none.
    cleanup: int = 0
    # Whether only `refine(Exception)` has declared the exception, so that it may be any bug.
    is_unnamed: bool = False


class _Point(NamedTuple):
    """A place in the program at which a replay can raise a stored exception.

    A bug fix changes line numbers, so we identify the place by counting instead.

    Attributes:
        position: The journal position that the branch's next step would get.
        number: Distinguishes the places that share a position: 1 for the first, and so on.
    """

    position: str
    number: int


@dataclass(slots=True)
class _ReactionState:
    """State that we collect while the program reacts to one event.

    Attributes:
        answers: For each exception that we tested in a copy of the run, whether it was caught.
        made_defects: The defects that `or_defect` or `retry` have created, by `id`. Each value is
            the position after the `retry`, or empty.
        points: How many `_Point`s the program has passed at each position.
        unwindings: How many errors have started to propagate at each position.
        unwinding_errors: Those errors by `id`, so that we count each only once.
        has_caught_bug: Whether the workflow has caught a bug, and has not failed because of it yet.
        failed: How many uncaught exceptions have needed an operator's `fail` to propagate.
    """

    answers: list[bool] = field(default_factory=list)  # pyright: ignore[reportUnknownVariableType]
    made_defects: dict[int, str] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    points: dict[str, int] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    unwindings: dict[str, int] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    unwinding_errors: dict[int, object] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    has_caught_bug: bool = False
    failed: int = 0


class Uncaught(NamedTuple):
    """An exception that nothing catches.

    Attributes:
        error: The exception. A failure value that is not an exception is wrapped in `Failed`.
        fiber: The fiber that the exception is about to unwind.
        retry_position: The position at which a `retry` ran out of attempts, if its last error is a
            defect because of `on=` or `or_defect`. Otherwise it is empty.
        is_declared: Whether the error began as a cleanup's declared failure, even if `or_defect`
            then made it a defect.
    """

    error: BaseException
    fiber: Fiber
    retry_position: str
    is_declared: bool = False

    @property
    def is_interruptible(self) -> bool:
        """Whether cancelling the run would interrupt the fiber. In a finalizer it would not."""
        return can_be_interrupted(self.fiber)

    @property
    def is_from_fork(self) -> bool:
        """Whether the exception was raised in a fork. Always False for a refusal."""
        *_, outermost = fiber_and_ancestors(self.fiber)
        return outermost.is_fork and not isinstance(self.error, REFUSALS)


class CatchQuestion(NamedTuple):
    """Asks a replayed copy of a run whether its program catches an exception.

    Attributes:
        event: The number of the event at which the program raises the exception.
        answers: The known answers for earlier exceptions at the same event.
    """

    event: int
    answers: list[bool]


class GuardedRun(Protocol):
    """The part of the run's `Machine` that `RunErrorGuard` uses."""

    def is_caught_in_replay(self, question: CatchQuestion) -> bool:
        """Replay a copy of the run, and return whether it catches the current exception."""
        ...

    def warn_of_replays(self, fiber: Fiber, error: BaseException) -> None:
        """Log that caught exceptions have caused many replays. *error* is the latest of them."""

    def hold(self, uncaught: Uncaught) -> bool:
        """Make the run stuck. Return False if the exception should propagate instead."""
        ...

    def refuse_program(self, fiber: Fiber, refusal: Exception) -> None:
        """Make the run stuck, because its code does something that durable runs forbid.

        This is called during a replay, if changed code breaks a rule at an event that the old code
        processed without error.
        """

    def is_quiet(self) -> bool:
        """Return whether logging is suppressed, as it is in a replay and in a copy of the run."""
        ...

    def is_step_error(self, error: object) -> bool:
        """Return whether *error* was raised by the step whose outcome is the current event."""
        ...

    def dumps_error(self, outcome: FailedWith[Any] | Died) -> str:
        """Encode an error. If that is impossible, encode a substitute with the same text."""
        ...

    def loads_error(self, body: str) -> FailedWith[Any] | Died:
        """Decode a stored error. If that fails, return the decoding error in its place."""
        ...


@final
class RunErrorGuard:
    """Decides whether each error in a run propagates or makes the run stuck.

    Attributes:
        answer: In a replayed copy of a run, whether the program catches the exception that we asked
            about. It is None until the copy reaches that exception.
        first_raised: The first exception that we have examined since the current event, or None.
        final_errors: The refusals and cleanup errors with which the run is going to fail.
        is_holding: Whether we have held back an error. The program must then not continue.
    """

    def __init__(
        self, run: GuardedRun, recorder: ReactionRecorder, question: CatchQuestion | None
    ) -> None:
        """Create the guard for *run*.

        *question* is normally None. It is set when we replay a copy of a run to find out whether
        the program would catch an error.
        """
        self.answer: bool | None = None
        self.first_raised: BaseException | None = None
        self.final_errors: list[BaseException] = []
        self._run = run
        self._recorder = recorder
        self._question = question
        self._number = next(_NUMBERS)
        self._event = 0
        self._is_settled = False
        self._progress = _ReactionState()
        # The cleanups that an operator has abandoned with `fail`, identified as in `Fiber.cleanup`.
        self._abandoned_cleanups: set[int] = set()
        self.is_holding: bool = False
        self._events_of_copies = 0

    def begin_reaction(self, event: JournalEvent) -> None:
        """Reset the per-event state, before the program reacts to *event*."""
        self.first_raised = None
        self._event = event.number
        self._is_settled = event.is_settled
        self._progress = _ReactionState()

    # ------------------------------------------------------------ the state of an exception

    def _mark_of(self, error: object) -> _Mark | None:
        if not isinstance(error, BaseException):
            return None
        mark: _Mark | None = vars(error).get(_MARK)
        return mark if mark is not None and mark.guard_id == self._number else None

    def _state_of(self, error: object) -> _ErrorState | None:
        mark = self._mark_of(error)
        return None if mark is None else mark.state

    def _set_state(self, error: object, state: _ErrorState, cleanup: int = 0) -> None:
        if isinstance(error, BaseException):
            mark = self._mark_of(error) or _Mark(self._number, state, self._event)
            # `setattr` would fail if the exception is a frozen dataclass.
            vars(error)[_MARK] = mark._replace(state=state, cleanup=cleanup)

    def is_known(self, error: BaseException) -> bool:
        """Return whether we already know that the program has caught or will catch *error*."""
        return self._mark_of(error) is not None

    def is_unnamed(self, error: object) -> bool:
        """Return whether only `refine(Exception)` has declared *error*, or one of its members."""
        mark = self._mark_of(error)
        if mark is not None and mark.is_unnamed:
            return True
        if isinstance(error, BaseExceptionGroup):
            group = cast("BaseExceptionGroup[BaseException]", error)
            return any(map(self.is_unnamed, group.exceptions))
        return False

    def was_caught_earlier(self, error: BaseException) -> bool:
        """Return whether the program caught *error*, or its cause, at an earlier event."""
        marks = map(self._mark_of, (error, error.__cause__))
        return any(
            mark is not None and mark.state in _CAUGHT and mark.event < self._event
            for mark in marks
        )

    def was_catch_skipped(self, error: BaseException) -> bool:
        """Return whether an interrupt has skipped the code that was going to catch *error*."""
        return self._state_of(error) == "catch skipped"

    def let_propagate(self, error: object, cleanup: int = 0) -> None:
        """Let *error* propagate instead of making the run stuck.

        This carries out an operator's decision about this run or one of its child runs.

        Args:
            error: The error.
            cleanup: The cleanup in which the error is raised, if any. In a different cleanup, the
                same error makes the run stuck again.
        """
        self._set_state(error, "may propagate", cleanup)
        # Allow the wrapped exception too, because agent flows unwrap `HandlerFailed` and raise its
        # cause.
        if isinstance(error, HandlerFailed):
            self._set_state(error.cause, "may propagate", cleanup)

    def _may_propagate(self, fiber: Fiber, error: object) -> bool:
        if fiber.cleanup in self._abandoned_cleanups:
            return True
        mark = self._mark_of(error)
        if mark is not None and mark.state == "may propagate":
            return fiber.cleanup in {0, mark.cleanup}
        if isinstance(error, BaseExceptionGroup):
            group = cast("BaseExceptionGroup[BaseException]", error)
            return all(self._may_propagate(fiber, member) for member in group.exceptions)
        return False

    # ------------------------------------------------------------ called by the fibers

    def error_to_log(self, error: BaseException) -> BaseException | None:
        """Return *error* without its secrets, or None if the run is a replay or a copy."""
        return None if self._run.is_quiet() else without_secrets(error)

    def on_caught(self, error: object, *, is_defect: bool) -> None:
        """Record that the program has caught *error*."""
        if is_defect:
            self.on_handled(error)
        if self._state_of(error) != "may propagate":
            self._set_state(error, "caught")

    def on_refined(self, error: object, classes: tuple[type[Any], ...], *, is_defect: bool) -> None:
        """Record that `refine(*classes)` has caught *error*, and whether it names that error."""
        self.on_caught(error, is_defect=is_defect)
        mark = self._mark_of(error)
        if mark is None:
            return
        specific = tuple(cls for cls in classes if cls not in {Exception, BaseException})
        if is_one_of(error, specific):
            vars(error)[_MARK] = mark._replace(is_unnamed=False)
        elif is_defect:
            vars(error)[_MARK] = mark._replace(is_unnamed=True)

    def on_handled(self, defect: object) -> None:
        """Record that the program is handling *defect*, and may turn it into a declared failure."""
        if self._mark_of(defect) is None and not self._run.is_step_error(defect):
            self._progress.has_caught_bug = True

    def raised(self, error: BaseException) -> None:
        """Mark *error* as "raised again" if the program had caught it before raising it now."""
        if self._state_of(error) == "caught":
            self._set_state(error, "raised again")

    def on_defect_created(self, fiber: Fiber, defect: object, position: str) -> None:
        """Record that `or_defect` or `retry` has turned an expected error into an unexpected one.

        *defect* is the unexpected error. The conversion catches the error, but that must not count
        as handling it: *defect* must still be able to make the run stuck.
        """
        if isinstance(defect, BaseException):
            # Remove the exception's "caught" mark, so that we treat the exception as new. But keep
            # the mark if cleanup code caught the exception at an earlier event. The run's status
            # needs the mark to explain why `resume` cannot repeat the failed step.
            keeps_mark = fiber.cleanup and not position and self.was_caught_earlier(defect)
            if not keeps_mark:
                vars(defect).pop(_MARK, None)
        self._progress.made_defects[id(defect)] = position

    def on_replaced(self, fiber: Fiber, defect: BaseException) -> None:
        """Record that an interrupt has replaced the exception *defect* before it was caught."""
        *_, root = ancestors(fiber)
        if root.interrupted and not fiber.cleanup:
            # The whole run is being cancelled, so there is no reason to make it stuck.
            self.let_propagate(defect)
        elif self._state_of(defect) == "will be caught":
            self._set_state(defect, "catch skipped")

    def fail_run(self, fiber: Fiber, error: BaseException) -> None:
        """Interrupt the whole run, and make it fail with *error*.

        This is used for errors in cleanup code, and for refusals.
        """
        self._recorder.found.final_errors += 1
        self.final_errors.append(error)
        interrupt_run(fiber)

    def repeats_attempt(self, position: str) -> bool:
        """Return whether an operator has granted an extra attempt to the `retry` at *position*.

        If so, mark the grant as used.
        """
        used = self._recorder.found.granted_retries
        if position not in self._recorder.stored.granted_retries or position in used:
            return False
        used.append(position)
        return True

    # ------------------------------------------------------------ raising stored exceptions again

    def advance_error_point(self, fiber: Fiber) -> None:
        """During a replay, raise the exception that the original run raised at this point, if any.

        The replay then reaches the same cleanups, even if the bug has since been fixed. We identify
        the point by counting the calls of this method.
        """
        point = self._count_point(fiber)
        stored = self._stored_unwinding(point)
        if stored is None:
            return
        # Undo the increment from `_count_point`, because `decide` increments this counter again
        # when it gets the exception. Otherwise later points would be numbered differently than in
        # the original run.
        self._progress.points[point.position] -= 1
        outcome = self._run.loads_error(stored.error) if stored.error else Died(Interruption())
        kind = DEFECT if isinstance(outcome, Died) else FAILURE
        error = outcome.defect if isinstance(outcome, Died) else outcome.error
        self._note_unwinding(point, kind, error)
        if isinstance(error, REFUSALS):
            # Raise a refusal directly, because the fiber always passes it to us for an
            # immediate decision. Other errors need the `StoredError` wrapper.
            raise error
        raise StoredError(kind, error)

    def _count_point(self, fiber: Fiber) -> _Point:
        assert fiber.branch is not None
        position = fiber.branch.next_position
        number = self._progress.points.get(position, 0) + 1
        self._progress.points[position] = number
        return _Point(position, number)

    def _stored_unwinding(self, point: _Point) -> Unwinding | None:
        """Return the exception that the journal has for *point*, unless it was already raised."""
        stored = self._recorder.stored.unwindings.get(point.position, ())
        index = self._progress.unwindings.get(point.position, 0)
        is_due = index < len(stored) and stored[index].point == point.number
        return stored[index] if is_due else None

    def _note_unwinding(self, point: _Point, kind: int, error: Any) -> None:
        """Record that *error* starts to propagate at *point*.

        A replay can then reproduce the error, even after the bug that caused it has been fixed.
        """
        progress = self._progress
        if id(error) in progress.unwinding_errors:
            return
        progress.unwinding_errors[id(error)] = error
        progress.unwindings[point.position] = progress.unwindings.get(point.position, 0) + 1
        progress.has_caught_bug = False
        if self._is_settled:
            return
        body = ""
        if type(error) is not Interruption:
            body = self._run.dumps_error(Died(error) if kind == DEFECT else FailedWith(error))
        unwindings = self._recorder.found.unwindings.setdefault(point.position, [])
        unwindings.append(Unwinding(point.number, body))

    def _is_new_bug(self, kind: int, error: object) -> bool:
        """Return whether *error* comes from a bug in the workflow's own code, and is new.

        "New" means that it was first raised while the workflow reacted to the current event.
        """
        mark = self._mark_of(error)
        is_old = mark is not None and mark.event < self._event
        if is_old or self._run.is_step_error(error):
            return False
        return kind == DEFECT or self._progress.has_caught_bug

    # ------------------------------------------------------------ deciding about errors

    def decide(self, fiber: Fiber, kind: int, error: object) -> ErrorAction:
        """Decide whether *error* may propagate, before it runs a finalizer or ends a branch."""
        if self.is_holding:
            return "hold"
        point = self._count_point(fiber)
        stored = self._stored_unwinding(point)
        # A journal entry without an error means that the run got stuck here, and that an operator
        # then cancelled it. Replay that cancellation, even if the workflow has since been fixed and
        # would no longer get stuck.
        if stored is not None and not stored.error:
            error = Interruption()
            self._note_unwinding(point, DEFECT, error)
        if type(error) is Interruption:  # we are replaying an operator's cancellation
            _interrupt(fiber)
            return "interrupt"
        if isinstance(error, REFUSALS):
            return self._decide_on_refusal(fiber, point, error)
        if self._may_propagate(fiber, error):
            return "pass"
        is_new_bug = self._is_new_bug(kind, error)
        if not self._is_harmless(fiber, kind, error):
            if self.answer is None:
                return self._decide_on_uncaught(fiber, point, kind, error)
        elif is_new_bug:
            self._note_unwinding(point, kind, error)
        if self.answer is not None:
            # Stop here if this is a throwaway copy of the run that has found out whether the
            # exception is caught. To find out, we threw the exception into the copy's generators,
            # so they are now unusable.
            self.is_holding = True
            return "hold"
        return "pass"

    def _is_harmless(self, fiber: Fiber, kind: int, error: object) -> bool:
        """Return whether *error* may propagate without making the run stuck.

        That is true for a declared failure, and for an error that the program will catch. It is
        also true when replaying an event that the run has already got past.
        """
        # If the program catches an exception and passes it to `fail`, it counts as declared.
        is_declared = kind == FAILURE and self._state_of(error) == "caught"
        if not fiber.cleanup and (is_declared or not is_undeclared(kind, error)):
            return True
        if self.first_raised is None and self._state_of(error) != "will be caught":
            self.first_raised = as_exception(kind, error)
        if self._has_passed_before:
            # Count the copy that this error needed when it was new. So the count needs no storage,
            # and is the same after the run has left memory or has moved to another worker.
            is_new = self._state_of(error) != "will be caught"
            if is_new and is_caught(fiber, kind, error, may_run_user_code=False) is None:
                self._count_copy(fiber, kind, error)
            self._set_state(error, "will be caught")
            return True
        return self._will_be_caught(fiber, kind, error)

    @property
    def _has_passed_before(self) -> bool:
        """Whether we are replaying an event that the run has already processed successfully.

        This is false if the run continued past the event only because an operator called `fail` or
        `cancel`.
        """
        reaction = self._recorder.found
        return self._is_settled and not reaction.interrupts and not reaction.raises

    def _decide_on_refusal(self, fiber: Fiber, point: _Point, refusal: Exception) -> ErrorAction:
        if self._state_of(refusal) != "may propagate":
            if self._has_passed_before:
                self._run.refuse_program(fiber, refusal)
                self.is_holding = True
                return "hold"
            action = self._decide_on_uncaught(fiber, point, DEFECT, refusal)
            if action != "pass":
                return action
        self.fail_run(fiber, refusal)
        end_enclosing_groups(fiber)
        return "interrupt"

    def decide_on_tell(self, fiber: Fiber, error: HandlerFailed) -> ErrorAction:
        """Decide whether the run gets stuck because a tell's receiver raised an exception.

        If an operator responds with `fail`, only the message is dropped, and the run continues.
        That holds even if the tell is part of a cleanup.
        """
        return self._hold_unless_resolved(fiber, DEFECT, error)

    def decide_on_ended_step(self, fiber: Fiber, refusal: Exception) -> ErrorAction:
        """Decide whether the run gets stuck at a *refusal* of the step that has just ended.

        If an operator responds with `fail` or `cancel`, we interrupt the run.
        """
        action = self._hold_unless_resolved(fiber, DEFECT, refusal)
        if action != "pass":
            return action
        self.fail_run(fiber, refusal)
        return "interrupt"

    def _decide_on_uncaught(
        self, fiber: Fiber, point: _Point, kind: int, error: object
    ) -> ErrorAction:
        action = self._hold_unless_resolved(fiber, kind, error)
        if action == "interrupt":
            self._note_unwinding(point, DEFECT, Interruption())
        elif action == "pass":
            # An operator has called `fail`, so let the error propagate. If the error came from a
            # cleanup, abandon that cleanup.
            self._note_unwinding(point, kind, error)
            self.let_propagate(error, fiber.cleanup)
            if fiber.cleanup:
                self._abandoned_cleanups.add(fiber.cleanup)
        return action

    def _hold_unless_resolved(self, fiber: Fiber, kind: int, error: object) -> ErrorAction:
        """Make the run stuck at *error*, unless an operator has called `fail` or `cancel`."""
        reaction = self._recorder.found
        progress = self._progress
        was_failure = not is_undeclared(kind, error) or id(error) in progress.made_defects
        uncaught = Uncaught(
            as_exception(kind, error),
            fiber,
            retry_position=progress.made_defects.get(id(error), ""),
            is_declared=was_failure and bool(fiber.cleanup),
        )
        if reaction.interrupts and uncaught.is_interruptible:
            _interrupt(fiber)
            return "interrupt"
        progress.failed += 1
        if not self._is_settled and progress.failed > reaction.raises:
            if self._run.hold(uncaught):
                self.is_holding = True
                return "hold"
            # A `RunObserver` chose to fail the run instead of leaving it stuck. Record this as if
            # an operator had called `fail`, so that replays fail here too.
            reaction.raises += 1
        return "pass"

    def _will_be_caught(self, fiber: Fiber, kind: int, error: object) -> bool:
        answer = is_caught(fiber, kind, error, may_run_user_code=False)
        if answer is not None:
            if answer:
                self._set_state(error, "will be caught")
            return answer
        # Reuse the earlier prediction for this exception. We are asked again at each finalizer, and
        # each new prediction would require a replay of the run.
        if self._state_of(error) == "will be caught":
            return True
        question = self._question
        answers = self._progress.answers
        if question is None or question.event != self._event:
            # To learn whether the program catches the exception, we must throw it into the
            # program's generator. That cannot be undone, so we do it in a copy of the run.
            answer = self._run.is_caught_in_replay(CatchQuestion(self._event, list(answers)))
            if answer:
                self._count_copy(fiber, kind, error)
        elif len(answers) < len(question.answers):
            # We test whether an exception is caught by replaying a copy of the run. This is such a
            # copy, but an earlier copy has already tested this exception, so reuse that answer.
            answer = question.answers[len(answers)]
        else:
            # This is a throwaway copy of the run, made to find out whether this exception is
            # caught. So it is safe to throw the exception into the program's generators.
            answer = bool(is_caught(fiber, kind, error, may_run_user_code=True))
            self.answer = answer
        answers.append(answer)
        if answer:
            self._set_state(error, "will be caught")
        return answer

    def _count_copy(self, fiber: Fiber, kind: int, error: object) -> None:
        """Count the events of the copy that has caught *error*, and warn when they become many."""
        before = self._events_of_copies
        self._events_of_copies += self._event + 1
        if before < REPLAYED_EVENTS_TO_WARN <= self._events_of_copies:
            self._run.warn_of_replays(fiber, as_exception(kind, error))


def can_be_interrupted(fiber: Fiber) -> bool:
    """Return whether cancelling the run would interrupt *fiber* now."""
    fibers = list(ancestors(fiber))
    return not fibers[-1].interrupted and not any(each.masked for each in fibers)


def _interrupt(fiber: Fiber) -> None:
    *_, root = ancestors(fiber)
    root.interrupt()
    # Interrupt *fiber* directly too. If it is in a fork, it would otherwise keep running until the
    # root fiber gets around to stopping its forks.
    fiber.interrupt()
