"""Child runs, limits and progress outside of durable runs, implemented as inline programs."""

from collections.abc import Callable
from typing import Any, Final

from effactor.coordination._limit import WithinLimit
from effactor.programs._again import in_rounds
from effactor.programs._program import AnyProgram
from effactor.programs._runs import ReportProgress, RunChild
from effactor.programs._time_random_log import free_log
from effactor.topics._errors import Unencodable, unencodable_as
from effactor_interpreters.fibers.effects import Replacement
from effactor_interpreters.fibers.fiber import Fiber, describe_without_text
from effactor_interpreters.fibers.outcomes import SUSPENDED


def in_place(fiber: Fiber, program: AnyProgram) -> Any:
    """Make *fiber* run *program* instead of the current operation.

    An operation's function calls this as `return in_place(fiber, program)`.
    """
    fiber.replacement = Replacement(program, fiber.effects)
    return SUSPENDED


def _run_child(operation: RunChild[Any, Any], fiber: Fiber) -> Any:
    return in_place(fiber, in_rounds(operation.call))


def _within_limit(operation: WithinLimit[Any, Any], fiber: Fiber) -> Any:
    limits = fiber.owner.coordination.limits
    return in_place(fiber, limits.within(operation.limit, operation.source, fiber.owner.clock))


def _report_progress(operation: ReportProgress, fiber: Fiber) -> Any:
    if fiber.progress is not None:
        try:
            fiber.progress.add(operation.value)
        except Unencodable as error:
            outline = describe_without_text(operation)
            raise unencodable_as(outline, operation.describe(), error.reason) from None
    return in_place(fiber, free_log("info", "progress", value=operation.value))


IN_PLACE: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    RunChild: _run_child,
    WithinLimit: _within_limit,
    ReportProgress: _report_progress,
}
"""Maps each operation to its implementation, for all interpreters except the durable one."""
