"""Barriers: system messages that wait until all earlier messages have left the inbox.

An inbox may hand out its messages in any order, so a position in it means nothing. Instead a
barrier counts the earlier messages, and remembers the later ones, which must not be counted.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import final


@final
@dataclass(eq=False, repr=False, slots=True)
class Barrier:
    """A mailbox item that is due when no earlier message waits any more."""

    item: object
    earlier: int  # how many earlier messages still wait
    later: dict[int, object]  # the later ones by `id`, because a message need not be hashable


@final
class Barriers(list[Barrier]):
    """The barriers of one mailbox, in order of arrival.

    It is a list itself, because each message tests whether it is empty, and that stays in C.
    """

    __slots__ = ()

    def add(self, item: object, earlier: int) -> None:
        """Let an item wait for this number of messages."""
        self.append(Barrier(item, earlier, {}))

    def message_arrived(self, message: object) -> None:
        """Record a message that is later than all present barriers."""
        for barrier in self:
            barrier.later[id(message)] = message

    def message_left(self, message: object) -> None:
        """Record that a message waits no more, because it was taken, dropped or canceled."""
        for barrier in self:
            if id(message) in barrier.later:
                del barrier.later[id(message)]
            else:
                barrier.earlier -= 1

    def take_due(self) -> list[object]:
        """Remove and return the items that are due. None overtakes an earlier one."""
        due: list[object] = []
        for barrier in self:
            if barrier.earlier > 0:
                break
            due.append(barrier.item)
        del self[: len(due)]
        return due

    def take_all(self) -> list[object]:
        """Remove and return all items."""
        items = [barrier.item for barrier in self]
        self.clear()
        return items
