"""`RemoteReply`: sends what an actor replies to the process that asked it."""

from __future__ import annotations

import asyncio
from math import inf
from typing import TYPE_CHECKING, Any, final

from effactor.errors import Failed, Unencodable
from effactor_interpreters.brokers.redis.presence import BEATS
from effactor_interpreters.remote.encoding import write_error, write_reply
from effactor_interpreters.runtime.streamed_replies.consumer import ask_stream

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._cancellation import CancellationToken
    from effactor.actors._envelope import SendOptions
    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.streamed_replies.consumer import ReplyStream


@final
class RemoteReply:
    """The reply object for a request of another process."""

    def __init__(self, session: Session, codec: Codec, number: str) -> None:
        """Begin to wait; *number* names the request."""
        self.number = number
        self.message: Any = None
        self.cell: Cell | None = None  # which has the message
        self.token: CancellationToken | None = None
        self.task: asyncio.Task[None] | None = None  # which takes the items of a stream
        self._sent = 0  # how many of them
        self._taken = 0  # how many of them the consumer has taken
        self._reminded: asyncio.Event | None = None
        self._missed = 0  # reminders since the last one
        self._session = session
        self._codec = codec
        self._is_over = False
        self._undo: list[Callable[[Any], object]] = []

    def done(self) -> bool:
        """Tell whether it is settled, or the sender has stopped waiting."""
        return self._is_over

    def add_done_callback(self, function: Callable[[Any], object]) -> None:
        """Call *function* when it is settled."""
        self._undo.append(function)

    def _send(self, kind: str, data: bytes) -> None:
        to = self.number.partition("/")[0]
        self._session.send(("send", to, "reply", self.number, kind, data), once=True)

    def finish(self, kind: str, data: bytes = b"") -> None:
        """Send the last reply, unless the sender has stopped waiting."""
        if not self._is_over:
            self._over()
            self._send(kind, data)

    def _over(self) -> None:
        self._is_over = True
        for function in self._undo:
            function(self)

    def set_result(self, value: Any) -> None:
        """Send a reply."""
        try:
            data = write_reply(self.message, value, self._codec)
        except Exception as error:  # the sender of the ask gets it
            self.handler_failed(error)
        else:
            self.finish("value", data)

    def set_exception(self, error: BaseException) -> None:
        """Send the reason why there is no reply."""
        self.finish("refused", write_error(self.message, error, self._codec))

    def handler_failed(self, error: BaseException) -> None:
        """Send what the handler raised."""
        if type(error) is Failed:  # with a value that is no exception
            try:
                data = write_reply(self.message, error.error, self._codec)
            except Unencodable as unencodable:
                error = unencodable
            else:
                self.finish("failure", data)
                return
        self.finish("raised", write_error(self.message, error, self._codec))

    def leave(self) -> bool:
        """Note that the sender has stopped waiting. A handler that has started continues."""
        if self._is_over:
            return False
        self._over()
        if self.cell is not None:
            self.cell.system.world.asker_left(self.cell)
        return True

    def cancel(self, msg: Any = None) -> bool:
        """Cancel the handler."""
        del msg
        if not self.leave():
            return False
        if self.task is not None:
            self.task.cancel()
        if self.token is not None:
            self.token.cancel("the asker has stopped waiting")
        return True

    # ------------------------------------------------------------ streams

    def remind(self, taken: int) -> None:
        """Learn that the sender still waits, and how many items it has taken."""
        if self._sent > taken == self._taken:
            self._send(f"sent {self._sent}", b"")  # so that the sender notices a lost item
        self._taken, self._missed = taken, 0
        if self._reminded is not None:
            self._reminded.set()

    def miss_reminder(self) -> None:
        """Learn that a reminder is due. A stream ends if its consumer's process counts as dead."""
        self._missed += 1
        if self.task is not None and self._missed > BEATS:
            self.finish("lost")
            self.task.cancel()

    def ask_stream(self, cell: Cell, options: SendOptions, ahead: int) -> None:
        """Ask an actor, and send its items, at most *ahead* more than the consumer has taken."""
        stream = ask_stream(cell, self.message, inf, 1, options)
        stream.send()  # now, before the next message of the same sender
        name = f"replies of {cell.full_path}"
        self.task = asyncio.create_task(self._send_items(stream, ahead), name=name)
        self.task.add_done_callback(lambda _: stream.close())

    async def _send_items(self, stream: ReplyStream, ahead: int) -> None:
        try:
            async for item in stream:
                while self._sent - self._taken >= ahead:
                    self._reminded = asyncio.Event()
                    await self._reminded.wait()
                self._send(f"item {self._sent}", write_reply(self.message, item, self._codec))
                self._sent += 1
        except Exception as error:
            self.handler_failed(error)
        else:
            self.finish(f"end {self._sent}")
