"""Lets a replay raise a stored exception at operations that have no journal entry.

`uncaught` calls these places *points*, and explains why fixed code must raise a bug's exception
again. It must do so before it waits for anything or wakes another branch. Otherwise that branch
would take a step that is not in the journal.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from effactor.coordination._deferred import DeferredComplete, DeferredGet
from effactor.coordination._queue import QueueDone, QueueGet, QueueJoin, QueuePut
from effactor.coordination._semaphore import SemaphoreAcquire, SemaphoreRelease
from effactor.programs._fork_and_join import InterruptFiber, JoinFiber, WaitFiber
from effactor.programs._resources import Finalize
from effactor.streams._forks import AwaitFork
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.synchronous import ENGINE

_OPERATIONS: Final[tuple[type[Any], ...]] = (
    AwaitFork,
    DeferredComplete,
    DeferredGet,
    Finalize,
    InterruptFiber,
    JoinFiber,
    QueueDone,
    QueueGet,
    QueueJoin,
    QueuePut,
    SemaphoreAcquire,
    SemaphoreRelease,
    WaitFiber,
)


def _after_point(perform: Callable[[Any, Fiber], Any], operation: object, fiber: Fiber) -> Any:
    assert fiber.branch is not None
    fiber.branch.error_guard.advance_error_point(fiber)
    return perform(operation, fiber)


WITH_POINTS: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    cls: partial(_after_point, ENGINE[cls]) for cls in _OPERATIONS
}
"""Maps each class in `_OPERATIONS` to the function that performs it in a durable run.

Each function first calls `advance_error_point`, where a replay can raise a stored exception.
"""
