"""The rules of a deferred: it is completed once and then never changes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Generic

from typing_extensions import TypeVar

from effactor.coordination._wait_queue import WaitQueue

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor.programs._exits import FailedWith, Succeeded

W = TypeVar("W")


class DeferredRules(Generic[W]):
    """The state of a deferred, and the waiting programs.

    Attributes:
        outcome: How it was completed; None before.
        waiting: Who waits for that.
    """

    __slots__ = ("outcome", "waiting")

    def __init__(self) -> None:
        self.outcome: Succeeded[Any] | FailedWith[Any] | None = None
        self.waiting: WaitQueue[W, None] = WaitQueue()

    def complete(self, outcome: Succeeded[Any] | FailedWith[Any]) -> bool:
        """Complete it, unless it was completed before."""
        if self.outcome is not None:
            return False
        self.outcome = outcome
        return True

    def lines(self) -> tuple[WaitQueue[W, Any], ...]:
        """List the lines of those who wait."""
        return (self.waiting,)

    def settle(self) -> Iterator[tuple[W, Any]]:
        """Take out who can be served now."""
        while self.outcome is not None and self.waiting:
            waiter, _ = self.waiting.pop()
            yield waiter, self.outcome
