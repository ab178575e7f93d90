"""Lets a replay raise a stored exception at operations that have no journal entry.

`uncaught` calls these places *points*, and explains why fixed code must raise a bug's exception
again. It must do so before it waits for anything or wakes another branch. Otherwise that branch
would take a step that is not in the journal. It must also do so before it starts a timeout, whose
fiber would let the other branches run first. That start is no point, but an *edge* of the timeout.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from effactor.coordination._deferred import DeferredComplete, DeferredGet
from effactor.coordination._queue import QueueDone, QueueGet, QueueJoin, QueuePut
from effactor.coordination._semaphore import SemaphoreAcquire, SemaphoreRelease
from effactor.programs._fork_and_join import InterruptFiber, JoinFiber, WaitFiber
from effactor.programs._resources import Finalize
from effactor.streams._forks import AwaitFork
from effactor_interpreters.fibers.synchronous import ENGINE
from effactor_interpreters.fibers.timeouts import TIMEOUTS

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.fiber import Fiber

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


def _after_edge(perform: Callable[[Any, Fiber], Any], operation: object, fiber: Fiber) -> Any:
    assert fiber.branch is not None
    fiber.branch.error_guard.pass_timeout_edge(fiber)
    return perform(operation, fiber)


WITH_POINTS: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    **{cls: partial(_after_point, ENGINE[cls]) for cls in _OPERATIONS},
    **{cls: partial(_after_edge, ENGINE[cls]) for cls in TIMEOUTS},
}
"""Maps each class in `_OPERATIONS` and `TIMEOUTS` to the function that performs it in a run.

Each function first calls the run's error guard, which in a replay can raise a stored exception.
"""
