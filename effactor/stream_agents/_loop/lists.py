"""`EventList`: the events that a consumer collects for `stream.batch`."""

from asyncio import AbstractEventLoop, TimerHandle
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, final


@final
@dataclass(eq=False, repr=False)
class EventList:
    """The list that `stream.batch` is currently collecting.

    Attributes:
        wake: Called when the list's time is up.
        size: The length of a full list, or 0 if the agent does not use `stream.batch`.
        within: How many seconds after its first item an incomplete list is delivered.
        last: The value of the most recent event, before steps such as `map` were applied.
        is_due: Whether the list should be delivered even if it is not full.
    """

    loop: AbstractEventLoop
    wake: Callable[[], None]
    items: list[Any] = field(default_factory=list[Any])
    size: int = 0
    within: float = 0
    last: Any = None
    is_due: bool = False
    _timer: TimerHandle | None = None

    def add(self, item: Any) -> bool:
        """Add an item; return whether the list is full."""
        if not self.items:
            self._timer = self.loop.call_later(self.within, self._flush)
        self.items.append(item)
        return len(self.items) == self.size

    def _flush(self) -> None:
        self.is_due = True
        self.wake()

    def end(self, *, is_due: bool) -> list[Any]:
        """Return the collected items, and start a new, empty list."""
        if self._timer is not None:
            self._timer.cancel()
        items = self.items
        self.items = []
        self.is_due = is_due
        return items
