"""`BlockedSenders`: the senders that wait for room in a full mailbox."""

from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.runtime.state.envelope import MessageEnvelope

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.replies import Reply


_MIN_LENGTH_TO_PRUNE: Final = 64


@final
@dataclass(eq=False, repr=False, slots=True)
class BlockedSender:
    """A sender that is waiting for room in a full mailbox, with its message."""

    envelope: MessageEnvelope
    # Completed once the message is in the inbox. None for an ask, which waits for its reply anyway.
    room: Reply | None

    def has_left(self) -> bool:
        """Return whether the sender has stopped waiting, for example after a timeout."""
        awaited = self.envelope.reply if self.room is None else self.room
        return awaited is None or awaited.done()


@final
class BlockedSenders(deque[BlockedSender]):
    """The senders that are waiting for room, in order of arrival.

    This subclasses `deque` so that the emptiness check, which runs for every message, is fast C
    code.
    """

    __slots__ = ("_length_to_prune",)

    def __init__(self) -> None:
        super().__init__()
        self._length_to_prune = _MIN_LENGTH_TO_PRUNE

    def prune(self) -> list[BlockedSender]:
        """Remove and return the senders that have stopped waiting, so that they do not pile up.

        We scan only when the length has doubled, so the amortized cost per sender is constant.
        """
        if len(self) < self._length_to_prune:
            return []
        senders = self.take_all()
        departed: list[BlockedSender] = []
        for sender in senders:
            if sender.has_left():
                departed.append(sender)
            else:
                self.append(sender)
        self._length_to_prune = max(_MIN_LENGTH_TO_PRUNE, 2 * len(self))
        return departed

    def take_all(self) -> list[BlockedSender]:
        """Remove and return all senders."""
        senders = list(self)
        self.clear()
        return senders
