"""Queues, semaphores and deferreds: what their operations do in every interpreter.

`effactor.coordination` has the rules of who is served when; here the fibers wait.
A fiber that is interrupted leaves its waiting line. What it was given already is
taken back if it is interrupted before it goes on.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from effactor.coordination._deferred import DeferredComplete, DeferredGet, DeferredIsDone
from effactor.coordination._queue import QueueDone, QueueGet, QueueJoin, QueuePut, QueueSize
from effactor.coordination._semaphore import (
    SemaphoreAcquire,
    SemaphoreAvailable,
    SemaphoreRelease,
    counted,
)
from effactor.programs._exits import FailedWith
from effactor_interpreters.fibers.signals import OperationFailed
from effactor_interpreters.fibers.wait_queues import Waiting, settle

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.coordination._deferred_rules import DeferredRules
    from effactor.coordination._items import Entry
    from effactor.coordination._queue_rules import QueueRules
    from effactor.coordination._semaphore_rules import SemaphoreRules
    from effactor_interpreters.fibers.fiber import Fiber


def _undo(rules: Any, take_back: Callable[[Any], object], given: Any) -> None:
    """Take back what a fiber was given that is interrupted before it goes on."""
    take_back(given)
    settle(rules)


# ------------------------------------------------------------ deferreds


def deferred_get(operation: DeferredGet[Any, Any], fiber: Fiber) -> Any:
    """Return or fail as the deferred was completed; wait until it is."""
    rules: DeferredRules[Waiting] = fiber.owner.coordination.of(operation.deferred)
    outcome = rules.outcome
    if outcome is None:
        waiting = Waiting(
            fiber,
            operation,
            rules,
            describe=lambda: f"the value of {operation.deferred.describe()}",
            serve=fiber.resume_as,
        )
        return waiting.begin(rules.waiting)
    if isinstance(outcome, FailedWith):
        raise OperationFailed(outcome.error)
    return outcome.value


def deferred_complete(operation: DeferredComplete, fiber: Fiber) -> bool:
    """Complete the deferred, unless it is completed."""
    rules: DeferredRules[Waiting] = fiber.owner.coordination.of(operation.deferred)
    is_first = rules.complete(operation.outcome)
    settle(rules)
    return is_first


# ------------------------------------------------------------ queues


def queue_put(operation: QueuePut, fiber: Fiber) -> Any:
    """Put an item in, once there is room."""
    rules: QueueRules[Waiting] = fiber.owner.coordination.of(operation.queue)
    item, priority = operation.item, operation.priority
    if not rules.has_room:
        waiting = Waiting(
            fiber,
            operation,
            rules,
            describe=lambda: f"room in {operation.queue.describe()}",
            serve=lambda entry: fiber.resume(None, partial(_undo, rules, rules.revoke, entry)),
        )
        return waiting.begin(rules.putters, (item, priority))
    rules.put(item, priority)
    settle(rules)
    return None


def queue_get(operation: QueueGet[Any], fiber: Fiber) -> Any:
    """Take the next item, once there is one."""
    rules: QueueRules[Waiting] = fiber.owner.coordination.of(operation.queue)
    if not rules.items:

        def serve(entry: Entry) -> None:
            fiber.resume(entry.item, partial(_undo, rules, rules.give_back, entry))

        waiting = Waiting(
            fiber,
            operation,
            rules,
            describe=lambda: f"an item of {operation.queue.describe()}",
            serve=serve,
        )
        return waiting.begin(rules.getters)
    item = rules.take().item
    settle(rules)
    return item


def queue_done(operation: QueueDone, fiber: Fiber) -> None:
    """Count one item in hand as finished."""
    rules: QueueRules[Waiting] = fiber.owner.coordination.of(operation.queue)
    if not rules.done():
        raise RuntimeError(
            f"done: no item of {operation.queue.describe()} is unfinished; call done once for each "
            "get, and never with process, which calls it itself"
        )
    settle(rules)


def queue_join(operation: QueueJoin, fiber: Fiber) -> Any:
    """Wait until all jobs are finished."""
    rules: QueueRules[Waiting] = fiber.owner.coordination.of(operation.queue)
    if rules.is_finished:
        return None

    def describe() -> str:
        unfinished = len(rules.items) + rules.in_hand
        jobs = "1 job" if unfinished == 1 else f"{unfinished} jobs"
        return f"the end of {jobs} of {operation.queue.describe()}"

    return Waiting(fiber, operation, rules, describe, fiber.resume).begin(rules.joiners)


# ------------------------------------------------------------ semaphores


def semaphore_acquire(operation: SemaphoreAcquire, fiber: Fiber) -> Any:
    """Take permits, once there are enough."""
    rules: SemaphoreRules[Waiting] = fiber.owner.coordination.of(operation.semaphore)
    if rules.acquire(operation.permits):
        return None
    waiting = Waiting(
        fiber,
        operation,
        rules,
        describe=lambda: f"{counted(operation.permits)} of {operation.semaphore.describe()}",
        serve=lambda permits: fiber.resume(None, partial(_undo, rules, rules.release, permits)),
    )
    return waiting.begin(rules.waiting, operation.permits)


def semaphore_release(operation: SemaphoreRelease, fiber: Fiber) -> None:
    """Give permits back."""
    rules: SemaphoreRules[Waiting] = fiber.owner.coordination.of(operation.semaphore)
    rules.release(operation.permits)
    settle(rules)


COORDINATION: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    DeferredGet: deferred_get,
    DeferredComplete: deferred_complete,
    DeferredIsDone: lambda o, fiber: fiber.owner.coordination.of(o.deferred).outcome is not None,
    QueuePut: queue_put,
    QueueGet: queue_get,
    QueueDone: queue_done,
    QueueJoin: queue_join,
    QueueSize: lambda o, fiber: len(fiber.owner.coordination.of(o.queue).items),
    SemaphoreAcquire: semaphore_acquire,
    SemaphoreRelease: semaphore_release,
    SemaphoreAvailable: lambda o, fiber: fiber.owner.coordination.of(o.semaphore).available,
}
