"""The rules of a semaphore: programs get permits in order of arrival.

The first waiting program is served first, even if it needs many permits. Smaller requests wait
behind it, so large requests do not starve.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Generic

from typing_extensions import TypeVar

from effactor.coordination._wait_queue import WaitQueue

if TYPE_CHECKING:
    from collections.abc import Iterator

W = TypeVar("W")


class SemaphoreRules(Generic[W]):
    """The permits of one semaphore, and who waits for some.

    Attributes:
        available: The number of available permits.
        waiting: Who waits, and for how many.
    """

    __slots__ = ("available", "waiting")

    def __init__(self, permits: int) -> None:
        self.available: int = permits
        self.waiting: WaitQueue[W, int] = WaitQueue()

    def acquire(self, permits: int) -> bool:
        """Acquire permits, if there are enough and no other program waits.

        Returns:
            Whether the permits were acquired; otherwise the program must wait.
        """
        if self.waiting or permits > self.available:
            return False
        self.available -= permits
        return True

    def release(self, permits: int) -> None:
        """Take permits back."""
        self.available += permits

    def lines(self) -> tuple[WaitQueue[W, int], ...]:
        """List the lines of those who wait."""
        return (self.waiting,)

    def settle(self) -> Iterator[tuple[W, int]]:
        """Lend to those who can be served now."""
        while self.waiting and self.waiting.first_wanted() <= self.available:
            waiter, permits = self.waiting.pop()
            self.available -= permits
            yield waiter, permits
