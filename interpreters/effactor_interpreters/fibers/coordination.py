"""Queues, semaphores, deferreds and signals: what their operations do in every interpreter.

`effactor.coordination` has the rules of who is served when, and this module lets the fibers wait. A
fiber that is interrupted leaves its waiting line. If it was given an item or a permit, and is
interrupted before its next turn, that is taken back.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeAlias
from weakref import WeakKeyDictionary

from effactor._internal.arguments import check_type
from effactor.coordination._deferred import DeferredComplete, DeferredGet, DeferredIsDone
from effactor.coordination._queue import Queue, QueueDone, QueueGet, QueueJoin, QueuePut, QueueSize
from effactor.coordination._semaphore import (
    SemaphoreAcquire,
    SemaphoreAvailable,
    SemaphoreRelease,
    counted,
)
from effactor.programs._exits import FailedWith
from effactor_interpreters.fibers.exception_notes import LOG
from effactor_interpreters.fibers.limits import Limits
from effactor_interpreters.fibers.outcomes import Marker, OperationFailed
from effactor_interpreters.fibers.signal_types import check_signal_type, fitted

if TYPE_CHECKING:
    from collections import OrderedDict
    from collections.abc import Callable

    from effactor.coordination._deferred import DeferredRules
    from effactor.coordination._handle import CoordinationHandle
    from effactor.coordination._queue import QueueEntry, QueueRules
    from effactor.coordination._semaphore import SemaphoreRules
    from effactor.programs._signals import Signal
    from effactor_interpreters.fibers.fiber import Fiber

SET_ASIDE: Final = Marker("SET_ASIDE")
"""Stands for the value of a signal that does not fit the type of its wait."""


class Signals(Queue[Any]):  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues]
    """The signals of one name: a queue that traces and errors call a signal."""

    KIND: ClassVar[str] = "signal"


class Contents:
    """What is in the queues, deferreds and semaphores of one system, or of one dry run.

    The owner of a fiber has one as `coordination`. The contents of a handle are removed when
    nothing refers to the handle any more.
    """

    __slots__ = ("_rules", "_signals", "limits")

    def __init__(self) -> None:
        self._rules: WeakKeyDictionary[CoordinationHandle, Any] = WeakKeyDictionary()
        self._signals: dict[str, Signals] = {}
        self.limits: Final = Limits()

    def __len__(self) -> int:
        """Count the handles that are known."""
        return len(self._rules)

    def of(self, handle: CoordinationHandle) -> Any:
        """Return the rules and contents of a handle; they are empty at its first use."""
        rules = self._rules.get(handle)
        if rules is None:
            rules = handle.empty_contents()
            self._rules[handle] = rules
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

        What they hold, such as permits, stays held: a crash runs no finalizer.
        """
        for rules in list(self._rules.values()):
            for line in rules.lines():
                for waiter in [waiter for waiter in line if waiter.fiber.owner is owner]:
                    del line[waiter]
            # Those who stood behind them in a line may be served now.
            settle(rules)


_Rules: TypeAlias = (
    "DeferredRules[WaitInLine] | QueueRules[WaitInLine] | SemaphoreRules[WaitInLine]"
)


def settle(rules: _Rules) -> None:
    """Serve all fibers that can continue after the last change."""
    for waiter, given in rules.settle():
        waiter.serve(given)


@dataclass(slots=True, eq=False, repr=False)
class WaitInLine:
    """A fiber that waits in line."""

    fiber: Fiber
    operation: Any
    rules: _Rules  # of the queue, semaphore or deferred
    describe: Callable[[], str]  # says what is waited for
    serve: Callable[[Any], None]  # lets the fiber continue with what it was given
    _line: OrderedDict[Any, Any] = field(init=False)

    def begin(self, line: OrderedDict[Any, Any], wanted: object = None) -> Any:
        """Join a line with what it asks for, and suspend the fiber."""
        self._line = line
        line[self] = wanted
        return self.fiber.wait(self)

    def cancel_wait(self) -> bool:
        """Leave the line; those behind may be served now."""
        self._line.pop(self, None)
        settle(self.rules)
        return True


def _undo(rules: _Rules, take_back: Callable[[Any], object], given: object) -> None:
    """Take an item or permits back from a fiber that is interrupted before its next turn."""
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


def deferred_is_done(operation: DeferredIsDone, fiber: Fiber) -> bool:
    """Return whether the deferred is completed."""
    rules: DeferredRules[WaitInLine] = fiber.owner.coordination.of(operation.deferred)
    return rules.outcome is not None


# ------------------------------------------------------------ queues


def queue_put(operation: QueuePut, fiber: Fiber) -> Any:
    """Put an item in, once there is room."""
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(operation.queue)
    if not rules.has_room:

        def serve(entry: QueueEntry) -> None:
            fiber.resume(None, partial(_undo, rules, rules.revoke, entry))

        def describe() -> str:
            return f"room in {operation.queue.describe()}"

        wait = WaitInLine(fiber, operation, rules, describe, serve)
        return wait.begin(rules.putters, (operation.item, operation.priority))
    rules.put(operation.item, operation.priority)
    settle(rules)
    return None


def queue_get(operation: QueueGet[Any], fiber: Fiber) -> Any:
    """Take the next item, once there is one."""
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(operation.queue)
    if not rules.items:

        def serve(entry: QueueEntry) -> None:
            fiber.resume(entry.item, partial(_undo, rules, rules.give_back, entry))

        def describe() -> str:
            return f"an item of {operation.queue.describe()}"

        return WaitInLine(fiber, operation, rules, describe, serve).begin(rules.getters)
    item = rules.take().item
    settle(rules)
    return item


def receive_signal(operation: Signal[Any], fiber: Fiber) -> Any:
    """Take the next signal. It is not in `COORDINATION`, because `step` leaves it to its caller."""
    check_signal_type(operation)
    queue = fiber.owner.coordination.signals(operation.name)
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(queue)
    while rules.items:
        value = value_of_signal(operation, rules.take().item)
        if value is not SET_ASIDE:
            return value

    def serve(entry: QueueEntry) -> None:
        value = value_of_signal(operation, entry.item)
        if value is SET_ASIDE:  # the wait keeps its turn
            rules.getters[wait] = None
            rules.getters.move_to_end(wait, last=False)
        else:
            fiber.resume(value, partial(_undo, rules, rules.give_back, entry))

    def describe() -> str:
        return f"the {queue.describe()}"

    wait = WaitInLine(fiber, QueueGet(queue), rules, describe, serve)
    return wait.begin(rules.getters)


def value_of_signal(wait: Signal[Any], sent: object) -> object:
    """Return what a wait receives; or log that the value does not fit, and return `SET_ASIDE`."""
    try:
        return fitted(wait, sent)
    except ValueError as error:
        reason = str(error)
    LOG.error("a program has set aside the %s: %s", wait.describe(), reason)
    return SET_ASIDE


def queue_done(operation: QueueDone, fiber: Fiber) -> None:
    """Count one item that was taken as finished."""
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
        unfinished = len(rules.items) + rules.in_progress
        jobs = "1 job" if unfinished == 1 else f"{unfinished} jobs"
        return f"the end of {jobs} of {operation.queue.describe()}"

    return WaitInLine(fiber, operation, rules, describe, fiber.resume).begin(rules.joiners)


def queue_size(operation: QueueSize, fiber: Fiber) -> int:
    """Count the items that wait to be taken."""
    rules: QueueRules[WaitInLine] = fiber.owner.coordination.of(operation.queue)
    return len(rules.items)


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

    wait = WaitInLine(fiber, operation, rules, describe, serve)
    return wait.begin(rules.waiting, operation.permits)


def semaphore_release(operation: SemaphoreRelease, fiber: Fiber) -> None:
    """Give permits back."""
    rules: SemaphoreRules[WaitInLine] = fiber.owner.coordination.of(operation.semaphore)
    rules.release(operation.permits)
    settle(rules)


def semaphore_available(operation: SemaphoreAvailable, fiber: Fiber) -> int:
    """Count the permits that nobody holds."""
    rules: SemaphoreRules[WaitInLine] = fiber.owner.coordination.of(operation.semaphore)
    return rules.available


COORDINATION: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    DeferredGet: deferred_get,
    DeferredComplete: deferred_complete,
    DeferredIsDone: deferred_is_done,
    QueuePut: queue_put,
    QueueGet: queue_get,
    QueueDone: queue_done,
    QueueJoin: queue_join,
    QueueSize: queue_size,
    SemaphoreAcquire: semaphore_acquire,
    SemaphoreRelease: semaphore_release,
    SemaphoreAvailable: semaphore_available,
}
