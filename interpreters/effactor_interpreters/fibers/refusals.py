"""End a whole run at a refusal: an error which says that the interpreter cannot run the program.

`NoInterpreter` and `WorkflowRefused` are refusals. They are no outcome of the part of the program
that met them, so nothing in the program may catch them or turn them into a result. We interrupt the
run instead, which runs its finalizers, and the run then ends with the refusal. A durable run is
stuck first, until an operator fails it: see `durable.machine.uncaught`.

Rejected: a check in each combinator. `except Exception` in a do-block would still hide the error.
"""

from types import TracebackType
from typing import TYPE_CHECKING, Any

from effactor._internal.quoting import quoted
from effactor.programs._exits import Died, Exit, FailedWith
from effactor_interpreters.fibers.ancestry import ancestors, fiber_and_ancestors, frames_of
from effactor_interpreters.fibers.diagnosis.exception_notes import log_lost_error, note, set_context
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of as python_frames_of
from effactor_interpreters.fibers.frames import BLOCK, CLEANUP, NAMED, interrupt
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, as_exception
from effactor_interpreters.fibers.parallel import group_of

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


def refuse_run(fiber: Fiber, refusal: BaseException) -> None:
    """Interrupt the run of *fiber*, which is not durable, and make it end with *refusal*."""
    _add_origin(fiber, refusal)
    *_, root = ancestors(fiber)
    if root.interrupted:
        # The run already ends for another reason, and its caller hears only of that.
        log_lost_error(fiber, "an interrupted program could not finish", refusal)
    else:
        root.refusal = refusal
    interrupt_run(fiber)
    end_enclosing_groups(fiber)


def outcome_of_refused(root: Fiber, refusal: BaseException, own: Exit[Any, Any]) -> Died:
    """Return the outcome of a refused run, and log the error of its *own* outcome, if any."""
    if isinstance(own, Died | FailedWith):
        error = own.defect if isinstance(own, Died) else own.error
        log_lost_error(root, "an error was replaced by a refusal", error)
    return Died(refusal)


def _add_origin(fiber: Fiber, refusal: BaseException) -> None:
    """Give *refusal* the traceback, notes and context that it would have got by propagating."""
    traceback = refusal.__traceback__
    for each in ancestors(fiber):
        for kind, payload in frames_of(each):
            if kind == BLOCK:
                for frame in reversed(list(python_frames_of(payload))):
                    traceback = TracebackType(traceback, frame, frame.f_lasti, frame.f_lineno)
            elif kind == NAMED:
                name, _ = payload
                note(refusal, f"in {quoted(name)}")
            elif kind == CLEANUP:
                kind_before, error_before, _ = payload
                if kind_before in {FAILURE, DEFECT}:
                    set_context(refusal, as_exception(kind_before, error_before))
    refusal.__traceback__ = traceback


def interrupt_run(fiber: Fiber) -> None:
    """Interrupt the root of *fiber*, and each fork that contains *fiber*.

    Interrupting only the root would stop those forks too, but not immediately.
    """
    for each in ancestors(fiber):
        if (each.parent is None or each.is_fork) and not _has_begun_in_cleanup(each):
            each.interrupt()


def _has_begun_in_cleanup(fiber: Fiber) -> bool:
    """Return whether *fiber* (a fork, or a child run's root) was started by cleanup code."""
    cleanup = fiber.cleanup
    for kind, payload in frames_of(fiber):
        if kind == CLEANUP:
            *_, cleanup = payload
    return bool(cleanup)


def end_enclosing_groups(fiber: Fiber) -> None:
    """Interrupt the groups around *fiber*, up to the beginning of its cleanup.

    The run's interrupt does not enter a cleanup or an uninterruptible section. There, a `gather`
    with `mode="collect"` would continue without the refused step.
    """
    for branch in fiber_and_ancestors(fiber):
        group = group_of(branch)
        if group is not None and group.decided is None and group.fiber.cleanup == fiber.cleanup:
            group._cancel_wait()
            interrupt([other for other in group.branches() if other is not branch])
