"""System messages that wait until all messages before them have left the inbox.

An inbox has an order of its own, and takes users' messages only. So these wait outside of it, each
with the number of messages that were there before it. When those are gone, it is due.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from typing import Any, final


@final
@dataclass(eq=False, repr=False, slots=True)
class _Barrier:
    item: Any
    left: int  # how many of the messages before it are still there
    # The messages that came after it, by identity: a user's need not be hashable.
    later: dict[int, Any]


@final
class Barriers:
    """The items that wait for the messages of one inbox, in order."""

    __slots__ = ("_waiting",)

    def __init__(self) -> None:
        self._waiting: deque[_Barrier] = deque()

    def __len__(self) -> int:
        """Count the items."""
        return len(self._waiting)

    def put(self, item: Any, before: int) -> None:
        """Take an item that comes after so many waiting messages."""
        self._waiting.append(_Barrier(item, before, {}))

    def came(self, envelope: Any) -> None:
        """Learn of a message that comes after all these items."""
        for barrier in self._waiting:
            barrier.later[id(envelope)] = envelope

    def gone(self, envelope: Any) -> None:
        """Learn that a message waits no more: it was taken, dropped or withdrawn."""
        for barrier in self._waiting:
            if barrier.later.pop(id(envelope), None) is None:
                barrier.left -= 1

    def due(self, *, empty: bool) -> list[Any]:
        """Take out the items that no message is before any more, in order.

        An inbox may lose messages without saying so: *empty* tells whether none waits at all.
        """
        items: list[Any] = []
        while self._waiting and (empty or self._waiting[0].left <= 0):
            items.append(self._waiting.popleft().item)
        return items
