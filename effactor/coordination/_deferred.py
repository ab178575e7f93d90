"""`Deferred`: a result that one program sets and others wait for, like Concurrent ML's ivar."""

from collections import OrderedDict
from collections.abc import Iterator
from typing import Any, ClassVar, Never, final, override

import effactor.programs._structure as structure
from effactor._internal.quoting import quoted
from effactor._internal.typevars import A_co, E_co
from effactor.coordination._handle import CoordinationHandle
from effactor.programs._exits import FailedWith, Succeeded
from effactor.programs._operation import InternalOperation
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spelled_method


class DeferredState[W]:
    """The state of a deferred, and the waiting programs.

    Attributes:
        outcome: The result or failure, or None while the deferred is incomplete.
        waiting: The programs that wait for the outcome.
    """

    __slots__ = ("outcome", "waiting")

    def __init__(self) -> None:
        self.outcome: Succeeded[Any] | FailedWith[Any] | None = None
        self.waiting: OrderedDict[W, None] = OrderedDict()

    def complete(self, outcome: Succeeded[Any] | FailedWith[Any]) -> bool:
        """Set the outcome and return True, or return False if it is already set."""
        if self.outcome is not None:
            return False
        self.outcome = outcome
        return True

    def wait_queues(self) -> tuple[OrderedDict[W, Any], ...]:
        """Return all queues of waiting programs."""
        return (self.waiting,)

    def settle(self) -> Iterator[tuple[W, Any]]:
        """If the outcome is set, remove each waiting program and yield it with the outcome."""
        while self.outcome is not None and self.waiting:
            waiter, _ = self.waiting.popitem(last=False)
            yield waiter, self.outcome


@final
class Deferred[A, X = Never](CoordinationHandle):
    """A result that one program sets once and other programs wait for.

    Programs and actors can share it. It is incomplete at the start of each system, simulation and
    dry run.
    """

    __slots__ = ()

    _KIND: ClassVar[str] = "deferred"

    def __init__(self, *, name: str | None = None) -> None:
        """Create a deferred.

        Args:
            name: A name for errors and traces.

        Raises:
            ValueError: If *name* is empty.
        """
        super().__init__(name)

    def get(self) -> Program[A, X]:
        """Wait for the result.

        Returns:
            A program that returns the result, or fails with the failure.
        """
        return DeferredGet(self)

    def succeed(self, value: A) -> Program[bool]:
        """Set the result.

        Args:
            value: The result.

        Returns:
            A program that returns True, or False if the deferred was already complete. Then it does
            not change.
        """
        return DeferredComplete(self, Succeeded(value))

    def fail(self, error: X) -> Program[bool]:
        """Set a failure.

        Args:
            error: The failure of all programs that wait for the result.

        Returns:
            A program that returns True, or False if the deferred was already complete.
        """
        return DeferredComplete(self, FailedWith(error))

    def is_done(self) -> Program[bool]:
        """Return whether the deferred is complete, without waiting.

        Returns:
            A program that returns True or False.
        """
        return DeferredIsDone(self)

    @override
    def _empty_contents(self) -> DeferredState[Any]:
        """Create the state of an incomplete deferred."""
        return DeferredState()

    @override
    def __repr__(self) -> str:
        return "Deferred()" if self.name is None else f"Deferred(name={self.name!r})"


@structure.slotted
class DeferredGet(InternalOperation[A_co, E_co]):
    """Wait until a deferred is completed."""

    deferred: Deferred[Any, Any]

    @override
    def describe(self) -> str:
        return f"get {self.deferred._describe()}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Deferred, "get", self.deferred)


@structure.slotted
class DeferredComplete(InternalOperation[bool]):
    """The operation behind `Deferred.succeed` and `Deferred.fail`."""

    deferred: Deferred[Any, Any]
    outcome: Succeeded[Any] | FailedWith[Any]

    @override
    def describe(self) -> str:
        outcome = self.outcome
        if isinstance(outcome, Succeeded):
            return f"complete {self.deferred._describe()} with {quoted(outcome.value)}"
        return f"fail {self.deferred._describe()} with {quoted(outcome.error)}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        if isinstance(self.outcome, Succeeded):
            return spelled_method(Deferred, "succeed", self.deferred, self.outcome.value)
        return spelled_method(Deferred, "fail", self.deferred, self.outcome.error)


@structure.slotted
class DeferredIsDone(InternalOperation[bool]):
    """Return whether a deferred is complete."""

    deferred: Deferred[Any, Any]

    @override
    def describe(self) -> str:
        return f"see whether {self.deferred._describe()} is done"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Deferred, "is_done", self.deferred)
