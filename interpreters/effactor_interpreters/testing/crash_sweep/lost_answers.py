"""Choose the error that simulates a step's lost answer, so that the step's `retry` repeats it."""

from typing import TYPE_CHECKING, Any, Final, Literal

from effactor._internal.exception_parts import ExceptionParts, put_together
from effactor.actors._ask_tell_stop import Ask, AskEphemeral
from effactor.actors._errors import AskTimeout
from effactor.programs._call import Call
from effactor.programs._errors import Timeout
from effactor.programs._exits import Died, FailedWith
from effactor.programs._retries import RetryAttempt
from effactor_interpreters.fibers import frames
from effactor_interpreters.fibers.ancestry import fiber_and_ancestors, frames_of
from effactor_interpreters.fibers.timeouts import TimeoutWait

if TYPE_CHECKING:
    from effactor_interpreters.durable.records.steps import DurableStep
    from effactor_interpreters.fibers.fiber import Fiber

    Loss = Died | FailedWith[AskTimeout] | Literal["silence"]

_TEXT: Final = "crash_sweep has lost the answer of this step"


def loss_of(step: DurableStep, waiting: Fiber, text: str = _TEXT) -> Loss | None:
    """Choose an error that simulates the loss of a step's answer, and triggers a retry.

    Return None if no enclosing `retry` would handle any such error.

    We use an application error only if the retry policy retries it. Other application errors, such
    as a declined card, mean that the step had no effect. This restriction does not apply to broken
    connections and timeouts, which can always happen after the effect.
    """
    ask_timeout = ask_timeout_of(step, text)
    losses: list[Loss] = [] if ask_timeout is None else [ask_timeout]
    for fiber in fiber_and_ancestors(waiting):
        if not losses and isinstance(fiber.pending, TimeoutWait):
            losses = ["silence"]
        for kind, payload in frames_of(fiber):
            if not losses and kind == frames.REFINE:
                losses = [Died(error) for error in errors_of(payload, text)]
            elif kind == frames.RETRY:
                retried: list[Loss] = [loss for loss in losses if _is_retried(loss, payload)]
                errors = errors_of(payload.on, text) if isinstance(step.operation, Call) else []
                retried += [Died(e) for e in errors if _is_expected(payload, e, is_defect=True)]
                if retried:
                    return retried[0]
    return None


def ask_timeout_of(step: DurableStep, text: str) -> FailedWith[AskTimeout] | None:
    """Return the `AskTimeout` failure for a step that is an ask, or None for other steps."""
    operation = step.operation
    if isinstance(operation, Ask):
        return FailedWith(AskTimeout(operation.ref.path, text, 0.0))
    if isinstance(operation, AskEphemeral):
        return FailedWith(AskTimeout("a new actor", text, 0.0))
    return None


def _is_retried(loss: Loss, attempt: RetryAttempt[Any, Any, Any]) -> bool:
    # We pass `is_defect=False` even for an exception, because the program's `refine` converts it
    # into a declared failure before it reaches the `retry`.
    if isinstance(loss, Died):
        return _is_expected(attempt, loss.defect, is_defect=False)
    error = loss.error if isinstance(loss, FailedWith) else Timeout(0.0, _TEXT)
    return _is_expected(attempt, error, is_defect=False)


def _is_expected(attempt: RetryAttempt[Any, Any, Any], error: object, *, is_defect: bool) -> bool:
    if not attempt.takes(error, is_defect=is_defect):
        return False
    schedule = attempt.schedule
    try:
        return isinstance(error, OSError) or bool(schedule._decide(schedule._begin(), error, 0, 0))
    except Exception:
        # The policy's condition reads an attribute that our synthetic error lacks, such as a status
        # code.
        return False


def errors_of(classes: tuple[type[BaseException], ...], text: str) -> list[BaseException]:
    """Create an instance of each exception class in *classes*, with connection errors first."""
    likeliest = sorted(classes, key=lambda cls: not issubclass(cls, OSError))
    errors = [put_together(ExceptionParts(cls, [text], {}), text=text) for cls in likeliest]
    return [ConnectionError(text), *errors] if issubclass(ConnectionError, classes) else errors
