"""How the answer of a step is lost after its effect, in a way that its `retry` expects."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Literal

from effactor._exception_parts import ExceptionParts, put_together
from effactor.actors._ref import Ask
from effactor.actors._sending import AskEphemeral
from effactor.errors import AskTimeout, Timeout
from effactor.programs._call import Call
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


def loss_of(step: DurableStep, waiting: Fiber) -> Loss | None:
    """Return what a step gets instead of its answer; None if no `retry` would then repeat it."""
    loss: Loss | None = None
    operation = step.operation
    if isinstance(operation, Ask):
        loss = FailedWith(AskTimeout(operation.ref.path, _TEXT, 0.0))
    elif isinstance(operation, AskEphemeral):
        loss = FailedWith(AskTimeout("a new actor", _TEXT, 0.0))
    for fiber in outwards(waiting):
        if loss is None and isinstance(fiber.pending, TimeoutWait):
            loss = "silence"
        for kind, payload in frames_of(fiber):
            if loss is None and kind == frames.REFINE:
                loss = Died(_error_of(payload))
            elif kind == frames.RETRY:
                if loss is not None and _is_retried(loss, payload):
                    return loss
                if payload.on and isinstance(operation, Call):
                    return Died(_error_of(payload.on))
    return None


def _is_retried(loss: Loss, attempt: RetryAttempt[Any, Any, Any]) -> bool:
    if isinstance(loss, Died):  # `refine` has made a failure of it
        return attempt.takes(loss.defect, is_defect=False)
    if isinstance(loss, FailedWith):
        return attempt.takes(loss.error, is_defect=False)
    return attempt.takes(Timeout(0.0, _TEXT), is_defect=False)


def _error_of(classes: tuple[type[BaseException], ...]) -> BaseException:
    """Make an exception that `refine` or `retry` names, if possible one of a connection."""
    if issubclass(ConnectionError, classes):
        return ConnectionError(_TEXT)
    likeliest = next((cls for cls in classes if issubclass(cls, OSError)), classes[0])
    return put_together(ExceptionParts(likeliest, [_TEXT], {}), text=_TEXT)
