"""How the answer of a step is lost after its effect, in a way that its `retry` expects."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Literal

from effactor._internal.exception_parts import ExceptionParts, put_together
from effactor.actors._errors import AskTimeout
from effactor.actors._ref import Ask
from effactor.actors._sending import AskEphemeral
from effactor.programs._call import Call
from effactor.programs._errors import Timeout
from effactor.programs._exits import Died, FailedWith
from effactor_interpreters.fibers import frames
from effactor_interpreters.fibers.catching import frames_of, outwards
from effactor_interpreters.fibers.timeouts import TimeoutWait

if TYPE_CHECKING:
    from effactor.programs._retries import RetryAttempt
    from effactor_interpreters.durable.steps import DurableStep
    from effactor_interpreters.fibers.fiber import Fiber

    Loss = Died | FailedWith[AskTimeout] | Literal["silence"]

_TEXT: Final = "crash_sweep has lost the answer of this step"


def loss_of(step: DurableStep, waiting: Fiber, text: str = _TEXT) -> Loss | None:
    """Return what a step gets instead of its answer; None if no `retry` would then repeat it.

    An error of the user's that the policy does not repeat, such as a declined card, does not follow
    an effect. A broken connection and a timeout may, whatever the policy says.
    """
    ask_timeout = ask_timeout_of(step, text)
    losses: list[Loss] = [] if ask_timeout is None else [ask_timeout]
    for fiber in outwards(waiting):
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
    """Return how an ask ends that gets no reply; None for any other step."""
    operation = step.operation
    if isinstance(operation, Ask):
        return FailedWith(AskTimeout(operation.ref.path, text, 0.0))
    if isinstance(operation, AskEphemeral):
        return FailedWith(AskTimeout("a new actor", text, 0.0))
    return None


def _is_retried(loss: Loss, attempt: RetryAttempt[Any, Any, Any]) -> bool:
    if isinstance(loss, Died):  # `refine` has made a failure of it
        return _is_expected(attempt, loss.defect, is_defect=False)
    error = loss.error if isinstance(loss, FailedWith) else Timeout(0.0, _TEXT)
    return _is_expected(attempt, error, is_defect=False)


def _is_expected(attempt: RetryAttempt[Any, Any, Any], error: object, *, is_defect: bool) -> bool:
    if not attempt.takes(error, is_defect=is_defect):
        return False
    schedule = attempt.schedule
    try:
        return isinstance(error, OSError) or bool(schedule.decide(schedule.begin(), error, 0, 0))
    except Exception:  # a condition of the policy reads what our error lacks, such as a status
        return False


def errors_of(classes: tuple[type[BaseException], ...], text: str) -> list[BaseException]:
    """Make exceptions that `refine` or `retry` names, first those of a connection."""
    likeliest = sorted(classes, key=lambda cls: not issubclass(cls, OSError))
    errors = [put_together(ExceptionParts(cls, [text], {}), text=text) for cls in likeliest]
    return [ConnectionError(text), *errors] if issubclass(ConnectionError, classes) else errors
