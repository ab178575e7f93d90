"""`Outbox`: stores the messages of one actor at the server, in order."""

from __future__ import annotations

import asyncio
from collections import deque
from functools import partial
from itertools import islice
from sys import maxsize
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor.errors import MailboxFull, MessageDropped
from effactor_interpreters.brokers.redis.broker import PAUSE
from effactor_interpreters.runtime.actors.cell import Cell
from effactor_interpreters.runtime.asking.deadlocks import find_cycle
from effactor_interpreters.runtime.messages.replies import ROOM_OF
from effactor_interpreters.runtime.scheduling.states import stopped_error

if TYPE_CHECKING:
    from effactor.topics._topic import Topic
    from effactor_interpreters.brokers.redis.broker import RedisBroker
    from effactor_interpreters.remote.mailbox import RedisMailbox
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope

_AT_ONCE: Final = 100

_SURE: Final = 10
"""After so many refusals in a row, the mailbox is full, and not only behind with its
acknowledgements."""


class _Unsent(NamedTuple):
    """A message, the command that stores it, and the future of the outcome."""

    envelope: MessageEnvelope
    command: tuple[Any, ...]
    stored: asyncio.Future[None]


@final
class Outbox:
    """The messages on their way to a mailbox.

    Only one call is under way at a time, and the server executes a call as a whole. So no message
    overtakes one that has found no room.
    """

    def __init__(self, mailbox: RedisMailbox, broker: RedisBroker, topic: Topic[Any]) -> None:
        self.unsent: Final[deque[_Unsent]] = deque()
        self._mailbox = mailbox
        self._broker = broker
        self._topic = topic
        self._capacity = mailbox.capacity or maxsize
        self._refusals = 0  # calls in a row that have stored nothing
        self._under_way = 0  # how many of the messages the session has
        self._pause: asyncio.Handle | None = None
        self.is_closed: bool = False

    def put(self, envelope: MessageEnvelope, key: str) -> asyncio.Future[None]:
        """Send a message; return a future that is done when the server has it.

        Raises:
            Unencodable: If it cannot travel.
        """
        rule = "drop_oldest" if self._mailbox.overflow == "drop_oldest" else "reject"
        (command,) = self._broker.publishing(
            self._topic, envelope.message, key, None, self._capacity, rule
        )
        stored: asyncio.Future[None] = envelope.cell.system.loop.create_future()
        self.unsent.append(_Unsent(envelope, command, stored))
        if len(self.unsent) == 1:
            self._pause = stored.get_loop().call_soon(self._send)  # with those of this turn
        return stored

    def close(self) -> None:
        """Try all messages once more: the actor has stopped, and the connection may end soon."""
        self.is_closed = True
        if self._pause is not None:
            self._pause.cancel()
        if len(self.unsent) > self._under_way:
            self._send(len(self.unsent))

    def _send(self, most: int = _AT_ONCE) -> None:
        commands = [each.command for each in islice(self.unsent, self._under_way, most)]
        self._under_way += len(commands)
        call = self._broker.session.call(*commands, adds=True)
        call.add_done_callback(partial(self._sent, len(commands)))

    def _sent(self, count: int, call: asyncio.Future[Any]) -> None:
        error = call.exception()
        self._under_way -= count
        # A call ends at the first message that is refused, and so are all after it.
        results: list[Any] = [] if error else call.result() + call.result()[-1:] * count
        blocked: list[_Unsent] = []
        for number in range(count):
            each = self.unsent.popleft()
            if error is not None:
                each.stored.set_exception(error)
            elif not self._settle(each, results[number], is_first=not number):
                blocked.append(each)
        self.unsent.extendleft(reversed(blocked))
        self._refusals = self._refusals + 1 if len(blocked) == count else 0
        if blocked:
            self._pause = asyncio.get_running_loop().call_later(PAUSE, self._send)
        elif self.unsent and not self._under_way:
            self._send()

    def _settle(self, unsent: _Unsent, result: list[bytes], *, is_first: bool) -> bool:
        """Tell the sender the outcome; return False if the message waits for room."""
        try:
            tries = self._refusals * is_first
            entry = self._broker.outcome(self._topic, self._capacity, [result], tries)
            if entry == b"full" and self._waits(unsent.envelope):
                return False
        except Exception as error:
            unsent.stored.set_exception(error)
        else:
            unsent.stored.set_result(None)
        return True

    def _waits(self, envelope: MessageEnvelope) -> bool:
        """Follow the rule of a full mailbox; return whether the message waits for room."""
        cell, message, mailbox = envelope.cell, envelope.message, self._mailbox
        if mailbox.overflow == "reject":
            raise MailboxFull(cell.full_path, message, self._capacity)
        if mailbox.overflow == "drop_newest":
            reason = f"the mailbox was full ({mailbox!r})"
            if envelope.reply is not None:
                raise MessageDropped(cell.full_path, message, reason)
            cell.system.dead_letter(message, cell.full_path, reason)
            return False
        if self.is_closed:
            raise stopped_error(cell, message)
        sender = envelope.room if envelope.reply is None else envelope.reply
        if sender is not None and sender.done():
            return False
        asker = envelope.sender_cell
        if self._refusals > _SURE and isinstance(asker, Cell) and sender and asker.link() is sender:
            deadlock = find_cycle(asker, cell, ROOM_OF)
            if deadlock is not None:
                raise deadlock
        return True
