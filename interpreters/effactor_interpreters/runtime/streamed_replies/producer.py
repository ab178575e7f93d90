"""The handler's end of a streamed reply: send an item, and wait while the consumer is behind."""

from __future__ import annotations

from asyncio import CancelledError
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor_interpreters.fibers.signals import Mark
from effactor_interpreters.runtime.asking.deadlocks import Outsider, fail, find_cycle
from effactor_interpreters.runtime.messages.replies import TAKING, Wait, outcome

if TYPE_CHECKING:
    from effactor.errors import Deadlock
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.replies import Link
    from effactor_interpreters.runtime.streamed_replies.stream import Stream

END: Final[Any] = Mark("END")
"""What a handler replies after the last of its items."""


async def produce(stream: Stream, generator: Any) -> Any:
    """Send the items of a handler that is an async generator; return `END`.

    Raises:
        Deadlock: See `room`.
    """
    stream.generates = True
    try:
        async for item in generator:
            if stream.closed:
                raise CancelledError
            stream.push(item)
            if stream.credits <= 0:
                await room(stream)
        return END
    finally:
        # Now, and not when the garbage is collected: its `finally` belongs to this message.
        await generator.aclose()


async def room(stream: Stream) -> None:
    """Wait until another item may be sent, or the stream has been left.

    Raises:
        Deadlock: If the consumer of the items waits for the actor that sends them.
    """
    system = stream.cell.system
    while stream.credits <= 0 and not stream.closed:
        sender = system.current_cell()
        turn: Any
        if sender is None:  # a task that the handler has made
            turn = system.loop.create_future()
        else:
            turn = _Taking(stream, sender)
            if turn.deadlock() is not None:
                # Perhaps a task was just made that takes the next one.
                system.loop.call_soon(turn.look_again)
        stream.producers.append(turn)
        try:
            await outcome(turn)
        finally:
            # It may have nothing more to send: then the next sender may use the room that is left.
            if stream.producers and not system.loop.is_closed():
                system.loop.call_soon(stream.offer_room)


class _Taking(Wait):
    """What a handler waits for until its items are taken."""

    __slots__ = ("_sender", "_stream")

    def __init__(self, stream: Stream, sender: Cell) -> None:
        taker = stream.taker
        about = f"the consumer of the items of {stream.cell.full_path}" if taker is None else TAKING
        super().__init__(taker, about)
        self._stream = stream
        self._sender = sender

    @override
    def link(self) -> Link | None:
        """Return itself, if there is no other consumer, and the stream is not closed."""
        stream = self._stream
        if stream.closed or stream.has_other_takers(self.target):
            return None
        return super().link()

    @override
    def cancel(self, msg: Any = None) -> bool:
        """Settle by raising CancelledError; no message waits at the consumer."""
        if self.finished:
            return False
        self.set_exception(CancelledError() if msg is None else CancelledError(msg))
        return True

    def deadlock(self) -> Deadlock | None:
        """Find the circular wait of the consumer, if there is one."""
        if self.finished or self.link() is None:
            return None
        sender = self._sender
        return None if sender.guarded else find_cycle(sender, self._stream.taker, TAKING)

    def look_again(self) -> None:
        """Let somebody in the circle fail, if it is one still."""
        deadlock = self.deadlock()
        if deadlock is None:
            return
        taker: Any = self._stream.taker
        if not isinstance(taker, Outsider):
            self.set_exception(deadlock)
        elif taker.asked is not None:
            fail(taker.asked.reply, deadlock)  # this actor has done nothing wrong
