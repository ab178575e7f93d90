"""The checks of a do-block, when it begins and when it yields, and how it is closed.

A block that is not durable, is not retried, and yields from a program needs none of these checks.
`Fiber.start` tests for that case itself, because a call for each step would be too slow.
"""

from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final

from effactor.programs._program import Block
from effactor_interpreters.fibers.attempts import check_iterators
from effactor_interpreters.fibers.diagnosis.yield_from_errors import check_yielded
from effactor_interpreters.fibers.outcomes import WorkflowRefused

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber

# How many times we try to close a generator. We need a limit, because a generator may catch
# `GeneratorExit` in a loop and never end.
_MAX_CLOSE_ATTEMPTS: Final = 100


def begin_checked(fiber: Fiber, block: Block[Any, Any, Any]) -> object:
    """Return the generator of a do-block, unless a durable run or a `retry` refuses the block."""
    function: Any = block.function  # the private wrapper that `@program` makes
    if fiber.branch is not None:
        fiber.branch.check_block(function.function)
    generator = function.begin(*block.args, **block.kwargs)
    if fiber.retry is not None:
        check_iterators(fiber, function.function, block.args, block.kwargs)
    return generator


def check_yield(fiber: Fiber, block: GeneratorType[Any, Any, Any], yielded: object) -> None:
    """Raise an error if a do-block used `yield from` on something that is not a program.

    In a durable run, also check the plain generators to which the block delegates.
    """
    check_yielded(block, yielded)
    if fiber.branch is None:
        return
    try:
        fiber.branch.check_helpers(block)
    except WorkflowRefused:
        # The do-block delegates to a helper generator that durable runs do not allow, for
        # example because it has a step in `finally`. Close the helper now. Otherwise cancelling
        # the run later would execute that step after all.
        close_block(block.gi_yieldfrom)
        raise


def close_block(block: Any) -> None:
    """Close a do-block's generator.

    This may take several calls of `close`, because the generator may yield in `finally` clauses.
    """
    for _ in range(_MAX_CLOSE_ATTEMPTS):
        try:
            block.close()
        except KeyboardInterrupt, SystemExit:
            raise
        except BaseException:  # noqa: S110 - a block that is closed may raise anything
            pass
        if block.gi_frame is None:
            return
