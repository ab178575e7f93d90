"""Explain the error at which a run is stuck: what has raised it, and what an operator can do.

This also decides what `resume` repeats. That is only ever something from the event at which the run
is stuck, because an operator's command cannot change earlier events.
"""

from types import FrameType
from typing import Any, Final, NamedTuple

from effactor._internal.quoting import JOINERS, class_of, error_text
from effactor.actors._ask_tell_stop import Tell
from effactor.actors._errors import HandlerFailed
from effactor.programs._errors import BranchesFailed, Failed
from effactor.programs._exits import Exit, FailedWith, Succeeded
from effactor_interpreters.durable.machine.held_exceptions import (
    FORK_BOUNDARY,
    CodeMismatch,
    HeldException,
)
from effactor_interpreters.durable.machine.plain_answers import RETURN_A_PROGRAM
from effactor_interpreters.durable.machine.uncaught import (
    RunErrorGuard,
    Uncaught,
    can_be_interrupted,
)
from effactor_interpreters.durable.performing.metrics import function_of
from effactor_interpreters.durable.performing.performer import causes_of
from effactor_interpreters.durable.records.steps import DurableStep, is_call
from effactor_interpreters.fibers import frames
from effactor_interpreters.fibers.ancestry import fiber_and_ancestors, frames_of
from effactor_interpreters.fibers.diagnosis.unretried import why_not_retried
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import REFUSALS, WorkflowRefused
from effactor_interpreters.fibers.synchronous import error_of
from effactor_interpreters.fibers.timeouts import TimeoutWait
from effactor_interpreters.storage.logged_errors import traceback_of

_FIX_AND_RESUME: Final = "fix the cause and resume the run"
_DEPLOY: Final = "deploy fixed code"
_OR_FAIL: Final = ", or fail the run"
_IN_CLEANUP: Final = "; fail would skip the rest of that cleanup, so do that part yourself first"
_RAISED_AGAIN: Final = (
    "its code has caught that and taken further steps, so resume cannot repeat what has raised; "
    "deploy code that ends the except block with `return` or `yield from fail(error)`; if that "
    "block has caught a bug, cancel or fail the run before you deploy the fix, which would no "
    "longer fit it"
)
_CATCH_SKIPPED: Final = (
    "a cleanup has run for that, and an interrupt has then skipped the code that was to catch it, "
    "so no fix can continue the run; {} it"
)
_CAUGHT_IN_CLEANUP: Final = (
    "its code has caught that and taken further steps, so resume cannot repeat what has raised; "
    "deploy code that takes the failed step again at the end of the except block"
)
_RETURN_THE_CHANGE: Final = (
    "let the step return the new value, or change a copy; resume does not repeat the step, and "
    "continues the run with the arguments as they were before it; or fail the run"
)
_REPEAT_REJECTED: Final = "fix the cause and resume the run, which repeats only that step"
_DECLARED_IN_CLEANUP: Final = (
    "resume has no step to repeat, so deploy code that retries that failure, or that tolerates it, "
    "as in ensure(close.exit())"
)
# The ways out of a step that gets no outcome, by the commands that take effect on its run.
_WAYS_OUT_OF_STEP: Final = {
    "resume cancel": "you can resume, cancel or terminate the run",
    "resume": "you can resume or terminate the run, but a cancellation has to wait",
    "cancel": "fixed code continues the run, or you can cancel or terminate it",
    "": "fixed code continues the run, or you can terminate it, but a cancellation has to wait",
}


class EndedStep(NamedTuple):
    """The step whose outcome the program is currently reacting to.

    Attributes:
        step: The step.
        outcome: The decoded outcome that the program receives.
        cleanup: Identifies the cleanup that the step is part of, or 0. See `Fiber.cleanup`.
        traceback: The formatted traceback, if the step has raised in another process.
    """

    step: DurableStep
    outcome: Exit[Any, Any]
    cleanup: int
    traceback: str

    @property
    def _raised(self) -> object:
        """The step's error. If that is a `HandlerFailed`, this is the exception that it wraps."""
        error = error_of(self.outcome)
        return error.cause if isinstance(error, HandlerFailed) else error

    @property
    def _is_declared(self) -> bool:
        """Whether the step has failed with an error that its type declares."""
        outcome = self.outcome
        return isinstance(outcome, FailedWith) and not isinstance(outcome.error, HandlerFailed)

    def has_caused(self, error: object) -> bool:
        """Return whether this step's failure led to *error*, so that a retry may help."""
        if isinstance(self.outcome, Succeeded):
            return False
        # If the step ended with a declared failure, blame the step only if *error* is that same
        # failure. The program is supposed to handle declared failures, so any other error is the
        # fault of its error handler.
        if self._is_declared:
            return self._raised is (error.error if type(error) is Failed else error)
        if any(link is self._raised for link in causes_of(error)):
            return True
        return isinstance(error, BranchesFailed) and any(map(self.has_caused, error.exceptions))

    def has_raised(self, error: object) -> bool:
        """Return whether the step itself raised *error*, and not an error handler after it."""
        if not self.has_caused(error):
            return False
        is_wrapper = isinstance(error, HandlerFailed | BaseExceptionGroup)
        return self._is_declared or is_wrapper or error is self._raised

    def is_rejected_by(self, uncaught: Uncaught) -> bool:
        """Return whether cleanup code called `fail` after this step, and the step is repeatable.

        We take that `fail` to mean that the code rejects the step's outcome. A successful ask or
        transaction is not repeatable: it would need a new idempotency key, and so could take effect
        twice.
        """
        if not uncaught.is_declared or self.cleanup != uncaught.fiber.cleanup:
            return False
        return is_call(self.step.operation) or not isinstance(self.outcome, Succeeded)


def with_explanation(
    held: HeldException, uncaught: Uncaught, ended: EndedStep | None, error_guard: RunErrorGuard
) -> HeldException:
    """Return *held* with its cause, the advice, and the step that `resume` would repeat."""
    error = uncaught.error
    fiber = uncaught.fiber
    # When a `retry` declines to retry an exception, it adds a note with the reason. But the run
    # gets stuck before the exception reaches the enclosing `retry` blocks, so we add their notes
    # here.
    if not uncaught.is_declared and not isinstance(error, REFUSALS):
        for each in fiber_and_ancestors(fiber):
            frames.note_enclosing_retries(each, error)
    held = _with_cause(held._replace(traceback=traceback_of(error)), uncaught, ended, error_guard)

    way_out = held.way_out
    not_retried = why_not_retried(error)
    if not_retried and not uncaught.retry_position:
        way_out = f"{not_retried}; {way_out}"
    if held.is_in_cleanup:
        return held._replace(cause=f"in a cleanup, {held.cause}", way_out=way_out + _IN_CLEANUP)
    if uncaught.is_from_fork:
        way_out += FORK_BOUNDARY
    return held._replace(way_out=way_out)


def _with_cause(
    held: HeldException, uncaught: Uncaught, ended: EndedStep | None, error_guard: RunErrorGuard
) -> HeldException:
    error = uncaught.error
    or_fail = "" if held.is_in_cleanup else _OR_FAIL
    if held.plain_answer:
        way_out = f"{RETURN_A_PROGRAM}, and resume the run, which calls the handler again{or_fail}"
        return held._replace(cause=str(error), way_out=way_out)
    # A step raises a refusal only if it runs a program of its own, and `resume` can repeat it.
    is_from_step = ended is not None and ended.has_raised(error)
    if isinstance(error, REFUSALS) and not is_from_step:
        cause = text_of_refusal(uncaught.fiber, error)
        return held._replace(cause=cause, way_out=_DEPLOY + or_fail, is_resumable=False)

    # Unwrap `HandlerFailed`. Its text includes the actor message, which differs from run to run.
    shown = error_text(error.cause if isinstance(error, HandlerFailed) else error, keep=JOINERS)
    raised = f"its code has raised {shown}"
    held = held._replace(way_out=_FIX_AND_RESUME + or_fail)
    if ended is not None and ended.has_raised(error):
        held = _repeating(held, ended, f"has raised {shown}")
        return held._replace(traceback=ended.traceback or held.traceback)
    if ended is not None and ended.has_caused(error):
        handled = type(error_of(ended.outcome)).__name__
        step = function_of(ended.step.operation)
        cause = f"while it handled the {handled} of its step `{step}`, {raised}"
        return _repeating(held, ended, "")._replace(cause=cause)
    if uncaught.retry_position:
        return held._replace(cause=f"its retry has ended with {shown}")
    wait = uncaught.fiber.pending
    if isinstance(wait, TimeoutWait) and wait.error is error:
        return held._replace(cause=f"its time is over: {shown}")
    was_caught_earlier = error_guard.was_caught_earlier(error)
    if ended is not None and ended.is_rejected_by(uncaught) and not was_caught_earlier:
        held = held._replace(way_out=_REPEAT_REJECTED)
        return _repeating(held, ended, f"has ended, and its code has then failed with {shown}")

    held = held._replace(cause=raised, is_resumable=False)
    if error_guard.was_catch_skipped(error):
        verbs = "cancel or fail" if held.is_interruptible else "fail"
        return held._replace(way_out=_CATCH_SKIPPED.format(verbs))
    if was_caught_earlier:
        return held._replace(way_out=_CAUGHT_IN_CLEANUP if held.is_in_cleanup else _RAISED_AGAIN)
    if uncaught.is_declared:
        return held._replace(
            cause=f"its code has failed with {shown}", way_out=_DECLARED_IN_CLEANUP
        )
    return held._replace(way_out=_DEPLOY + or_fail)


def _repeating(held: HeldException, ended: EndedStep, what_happened: str) -> HeldException:
    step = ended.step
    cause = f"its step `{function_of(step.operation)}` {what_happened}"
    return held._replace(cause=cause, position=step.position, step=step.text, key=step.key)


def changed_arguments_refusal(step: DurableStep) -> WorkflowRefused:
    return WorkflowRefused(
        f"its step `{function_of(step.operation)}` has changed its arguments, and a replay would "
        "not see that change"
    )


def at_changed_arguments(held: HeldException, refusal: BaseException) -> HeldException:
    """Return *held* with the cause and the advice for a `changed_arguments_refusal`."""
    # In a cleanup, too, `fail` skips no step.
    return held._replace(
        cause=str(refusal),
        way_out=_RETURN_THE_CHANGE,
        traceback=traceback_of(refusal),
        is_in_cleanup=False,
    )


def stuck_at_step(
    run: str, step: DurableStep, fiber: Fiber, reason: str, *, is_resumable: bool
) -> CodeMismatch:
    """Return the error for a run whose *fiber* waits for a *step* that gets no outcome.

    *is_resumable* means that a worker with this code would try the step again. We add the ways out
    to *reason*, because they depend on the step's place in the program.
    """
    verbs = ["resume"] if is_resumable else []
    if fiber.cleanup:
        reason = f"in a cleanup, {reason}"
    # An interrupted fiber still waits until its tell is handled.
    elif can_be_interrupted(fiber) and class_of(step.operation) is not Tell:
        verbs.append("cancel")
    allowed = " ".join(verbs)
    reason = f"{reason}; {_WAYS_OUT_OF_STEP[allowed]}"
    return CodeMismatch(run, reason, step.position).allowing(allowed)


def text_of_refusal(fiber: Fiber, refusal: Exception) -> str:
    """Return the text of *refusal*, with the line of user code that *fiber* is executing."""
    has_line = isinstance(refusal, WorkflowRefused) and refusal.has_line
    frame = None if has_line else user_frame_of(fiber)
    if frame is None:
        return str(refusal)
    return f"at line {frame.f_lineno} of {frame.f_code.co_filename}, {refusal}"


def user_frame_of(fiber: Fiber) -> FrameType | None:
    """Return the frame of the innermost do-block of the user that *fiber* is executing."""
    for each in fiber_and_ancestors(fiber):
        for kind, payload in frames_of(each):
            frame: FrameType | None = payload.gi_frame if kind == frames.BLOCK else None
            if frame is not None and not frame.f_code.co_filename.startswith(EFFACTOR_FOLDERS):
                return frame
    return None
