"""`Asks`: the events of an agent whose senders still wait for a reply."""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, final

from effactor.errors import Unencodable
from effactor.stream_agents._envelope import Envelope

if TYPE_CHECKING:
    from asyncio import Task

    from effactor.stream_agents._topics import AppTopic


@final
class Asks:
    """The asks among the events that an intake has taken, until each has its one reply.

    They are called by the numbers of their events, which begin with 1.
    """

    def __init__(self, topic: AppTopic[Any]) -> None:
        """Begin without asks; the *topic* knows how replies travel."""
        self._topic = topic
        self.waiting: Final[deque[tuple[int, Envelope]]] = deque()  # each with its number
        self.hint: str = ""  # what to do against asks without replies, once something was yielded

    def add(self, number: int, ask: Envelope) -> None:
        """Let an ask wait for its reply."""
        self.waiting.append((number, ask))

    def find(self, number: int) -> Envelope | None:
        """Return the ask of an event, or None if it does not wait."""
        return next((ask for event, ask in self.waiting if event == number), None)

    def take(self, number: int) -> Envelope | None:
        """Return the ask of an event, which waits no longer; None if it does not wait."""
        for each in self.waiting:
            if each[0] == number:
                self.waiting.remove(each)
                return each[1]
        return None

    async def reply(self, number: int, value: Any) -> None:
        """Reply to the ask of an event, if it waits.

        Raises:
            Unencodable: If the value cannot travel. The ask still waits, and gets this error.
        """
        ask = self.take(number)
        if ask is None:
            return
        try:
            waits = self._send(ask, Envelope(value))
            if waits is not None:
                await waits
        except Unencodable:
            self.add(number, ask)
            raise

    def drop(self, number: int, reason: str) -> None:
        """Tell the sender of an event why there is no reply, if there is none."""
        ask = self.take(number)
        if ask is not None:
            self._send(ask, Envelope(None, dropped=reason))

    def fail(self, error: Exception) -> None:
        """Send an error to all waiting senders."""
        while self.waiting:
            self._send(self.waiting.popleft()[1], Envelope(None, error=error))

    def _send(self, ask: Envelope, reply: Envelope) -> Task[None] | None:
        reply = replace(reply, correlation_id=ask.correlation_id)
        return self._topic.app.connected().replies.send(
            ask.reply_to, reply, self._topic.parts[0].codec
        )
