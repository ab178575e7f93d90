"""`Barriers`: system messages that wait until the messages before them have left the inbox."""

from dataclasses import dataclass
from typing import final


@final
@dataclass(eq=False, repr=False, slots=True)
class Barrier:
    """A system message that is held back until all earlier messages have left the inbox."""

    item: object
    earlier: int  # how many earlier messages still wait
    # The messages that arrived after the barrier, keyed by `id()` because they might be unhashable.
    later: dict[int, object]


@final
class Barriers(list[Barrier]):
    """The system messages that are waiting for earlier messages to leave the inbox, oldest first.

    An inbox may return its messages in any order, so a barrier cannot just hold a position. Instead
    it counts down as earlier messages leave, and remembers later messages so as not to count them.

    This subclasses `list` so that the emptiness check, which runs for every message, is fast C
    code.
    """

    __slots__ = ()

    def add(self, item: object, earlier: int) -> None:
        """Hold *item* back. *earlier* is the number of messages that must leave the inbox first."""
        self.append(Barrier(item, earlier, {}))

    def on_message_added(self, message: object) -> None:
        """Record that *message* arrived after the existing barriers, so they do not wait for it."""
        for barrier in self:
            # The message is kept, so that no other object gets its `id`.
            barrier.later[id(message)] = message

    def on_message_removed(self, message: object) -> None:
        """Record that a message has left the inbox, because it was taken, dropped or cancelled."""
        for barrier in self:
            if id(message) in barrier.later:
                del barrier.later[id(message)]
            else:
                barrier.earlier -= 1

    def take_due(self) -> list[object]:
        """Remove and return, in order, the items that have no earlier messages left to wait for."""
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
