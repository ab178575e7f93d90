"""Queues, semaphores, deferreds and signals: what their operations do in every interpreter.

`effactor.coordination` has the rules of who is served when; here the fibers wait.
A fiber that is interrupted leaves its waiting line. What it was given already is
taken back if it is interrupted before it goes on.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final
from weakref import WeakKeyDictionary

from effactor._arguments import check_type
from effactor.coordination._deferred import DeferredComplete, DeferredGet, DeferredIsDone
from effactor.coordination._queue import Queue, QueueDone, QueueGet, QueueJoin, QueuePut, QueueSize
from effactor.coordination._semaphore import (
    SemaphoreAcquire,
    SemaphoreAvailable,
    SemaphoreRelease,
    counted,
)
from effactor.programs._exits import FailedWith
from effactor_interpreters.fibers.outcomes import OperationFailed

if TYPE_CHECKING:
    from collections import OrderedDict
    from collections.abc import Callable

    from effactor.coordination._deferred import DeferredRules
    from effactor.coordination._handle import CoordinationHandle
    from effactor.coordination._queue import QueueEntry, QueueRules
    from effactor.coordination._semaphore import SemaphoreRules
    from effactor.programs._signals import Signal
    from effactor_interpreters.fibers.fiber import Fiber


class Signals(Queue[Any]):  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues]
    """The signals of one name: a queue that traces and errors call a signal."""

    KIND: ClassVar[str] = "signal"


class Contents:
    """What is in the queues, deferreds and semaphores of one system, or of one dry run.

    The owner of a fiber has one as `coordination`. It removes a handle that has no
    references any more.
    """

    __slots__ = ("_rules", "_signals")

    def __init__(self) -> None:
        self._rules: WeakKeyDictionary[CoordinationHandle, Any] = WeakKeyDictionary()
        self._signals: dict[str, Signals] = {}

    def __len__(self) -> int:
        """Count the handles that are known."""
        return len(self._rules)

    def of(self, handle: CoordinationHandle) -> Any:
        """Return the rules and contents of a handle; they are empty when it is met first."""
        rules = self._rules.get(handle)
        if rules is None:
            rules = self._rules[handle] = handle.empty_contents()
        return rules

    def signals(self, name: str) -> Signals:
        """Return the queue of the signals of a name."""
        check_type("signal", "name", name, str, "a string")
        return self._signals.setdefault(name, Signals(name=name))

    def awaited_signals(self) -> list[str]:
        """Name the signals that somebody waits for."""
        return [name for name, queue in self._signals.items() if self.of(queue).getters]

    def forget_waiters_of(self, owner: object) -> None:
        """Take the fibers of an owner that crashed out of all waiting lines.

        What they hold, such as permits, stays held: a crash runs no finaliser.
        """
        for rules in list(self._rules.values()):
            for line in rules.lines():
                for waiter in [waiter for waiter in line if waiter.fiber.owner is owner]:
                    del line[waiter]
            settle(rules)


def settle(rules: Any) -> None:
    """Serve everybody whom the last change lets go on."""
    for waiter, given in rules.settle():
        waiter.serve(given)


@dataclass(slots=True, eq=False, repr=False)
class WaitInLine:
    """A fiber that waits in line."""

    fiber: Fiber
    operation: Any
    rules: Any  # the contents and rules of what it waits at
    describe: Callable[[], str]  # says what is waited for
    serve: Callable[[Any], None]  # lets the fiber go on with what it was given
    _line: OrderedDict[Any, Any] = field(init=False)

    def begin(self, line: OrderedDict[Any, Any], wanted: Any = None) -> Any:
        """Join a line with what it asks for, and suspend the fiber."""
        self._line = line
        line[self] = wanted
        return self.fiber.wait(self)

    def cancel_wait(self) -> bool:
        """Leave the line; those behind may be served now."""
        self._line.pop(self, None)
        settle(self.rules)
        return True


def _undo(rules: Any, take_back: Callable[[Any], object], given: Any) -> None:
    """Take back what a fiber was given that is interrupted before it goes on."""
    take_back(given)
    settle(rules)


# ------------------------------------------------------------ deferreds


def deferred_get(operation: DeferredGet[Any, Any], fiber: Fiber) -> Any:
    """Return or fail as the deferred was completed; wait until it is."""
    rules: DeferredRules[WaitInLine] = fiber.owner.coordination.of(operation.deferred)
    outcome = rules.outcome
    if outcome is None:

        def describe() -> str:
            return f"the value of {operation.deferred.describe()}"

        return WaitInLine(fiber, operation, rules, describe, fiber.resume_as).begin(rules.waiting)
    if isinstance(outcome, FailedWith):
        raise OperationFailed(outcome.error)
    return outcome.value


def deferred_complete(operation: DeferredComplete, fiber: Fiber) -> bool:
    """Complete the deferred, unless it is completed."""
    rules: DeferredRules[WaitInLine] = fiber.owner.coordination.of(operation.deferred)
    is_first = rules.complete(operation.outcome)
    settle(rules)
    return is_first


# ------------------------------------------------------------ queues


def queue_put(operation: QueuePut, fiber: Fiber) -> Any:
    """Put an item in, once there is room."""
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(operation.queue)
    queue, item, priority = operation.queue, operation.item, operation.priority
    if not rules.has_room:

        def serve(entry: QueueEntry) -> None:
            fiber.resume(None, partial(_undo, rules, rules.revoke, entry))

        waiting = WaitInLine(fiber, operation, rules, lambda: f"room in {queue.describe()}", serve)
        return waiting.begin(rules.putters, (item, priority))
    rules.put(item, priority)
    settle(rules)
    return None


def queue_get(operation: QueueGet[Any], fiber: Fiber, what: str = "an item of") -> Any:
    """Take the next item, once there is one."""
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(operation.queue)
    if not rules.items:

        def serve(entry: QueueEntry) -> None:
            fiber.resume(entry.item, partial(_undo, rules, rules.give_back, entry))

        def describe() -> str:
            return f"{what} {operation.queue.describe()}"

        return WaitInLine(fiber, operation, rules, describe, serve).begin(rules.getters)
    item = rules.take().item
    settle(rules)
    return item


def receive_signal(operation: Signal[Any], fiber: Fiber) -> Any:
    """Take the next signal. It is not in `COORDINATION`, because `step` leaves it to its caller."""
    return queue_get(QueueGet(fiber.owner.coordination.signals(operation.name)), fiber, "the")


def queue_done(operation: QueueDone, fiber: Fiber) -> None:
    """Count one item in hand as finished."""
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(operation.queue)
    if not rules.done():
        raise RuntimeError(
            f"done: no item of {operation.queue.describe()} is unfinished; call done once for each "
            "get, and never with process, which calls it itself"
        )
    settle(rules)


def queue_join(operation: QueueJoin, fiber: Fiber) -> Any:
    """Wait until all jobs are finished."""
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(operation.queue)
    if rules.is_finished:
        return None

    def describe() -> str:
        unfinished = len(rules.items) + rules.in_hand
        jobs = "1 job" if unfinished == 1 else f"{unfinished} jobs"
        return f"the end of {jobs} of {operation.queue.describe()}"

    return WaitInLine(fiber, operation, rules, describe, fiber.resume).begin(rules.joiners)


# ------------------------------------------------------------ semaphores


def semaphore_acquire(operation: SemaphoreAcquire, fiber: Fiber) -> Any:
    """Take permits, once there are enough."""
    rules: SemaphoreRules[WaitInLine] = fiber.owner.coordination.of(operation.semaphore)
    if rules.acquire(operation.permits):
        return None

    def serve(permits: int) -> None:
        fiber.resume(None, partial(_undo, rules, rules.release, permits))

    def describe() -> str:
        return f"{counted(operation.permits)} of {operation.semaphore.describe()}"

    return WaitInLine(fiber, operation, rules, describe, serve).begin(
        rules.waiting, operation.permits
    )


def semaphore_release(operation: SemaphoreRelease, fiber: Fiber) -> None:
    """Give permits back."""
    rules: SemaphoreRules[WaitInLine] = fiber.owner.coordination.of(operation.semaphore)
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
