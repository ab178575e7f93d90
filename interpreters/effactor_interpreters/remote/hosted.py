"""Receive messages from other processes for the actors of this one, and send the replies."""

from __future__ import annotations

import asyncio
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, Final, final

from effactor.actors._envelope import CancellationToken, SendOptions
from effactor.errors import ActorStopped, Failed, Undecodable, Unencodable
from effactor.topics._codecs import Encoded
from effactor_interpreters.brokers.redis.client import decode
from effactor_interpreters.brokers.redis.inbox import BEATS
from effactor_interpreters.remote.encoding import codec_of, write_error, write_reply
from effactor_interpreters.runtime.mailbox.open_mailbox import limit_wait
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, item_of
from effactor_interpreters.runtime.streamed_replies.consumer import ask_stream

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable

    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.streamed_replies.consumer import ReplyStream
    from effactor_interpreters.runtime.system.system import System


_DECLARE = "declare the class in a handler of the actor, or write RedisBroker(..., codec=...)"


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


@final
class HostedActors:
    """Gives the messages of other processes to the actors of this one, and sends their replies."""

    def __init__(self, session: Session, codec: Codec) -> None:
        """Begin without systems; *codec* knows types that no handler names."""
        self._session = session
        self._codec = codec
        self._systems: dict[str, System] = {}
        self.open: Final[dict[str, RemoteReply]] = {}  # requests without a reply yet, by number
        session.inbox.receivers["message"] = self._received
        session.inbox.receivers["leave"] = self._left
        session.inbox.receivers["cancel"] = self._cancelled
        session.inbox.receivers["pending"] = self._reminded
        session.renewals.append(self._renew)
        session.beats.append(self._miss_reminders)
        session.presence.expirations.append(self._miss_reminders)

    def add(self, system: System) -> Callable[[], None]:
        """Let others reach the actors of a system, until the result is called."""
        self._systems[system.name] = system
        self._name("SADD", system.name)

        def remove() -> None:
            if self._systems.get(system.name) is system:  # and not a later one of this name
                del self._systems[system.name]
                self._name("SREM", system.name)

        return remove

    def _name(self, command: str, name: str) -> None:
        session = self._session
        session.send((command, f"{session.prefix}system:{name}", session.process))

    def _renew(self) -> None:
        for name in self._systems:
            self._name("SADD", name)

    def reply_to(self, number: str) -> RemoteReply:
        """Return the reply object for a request of another process."""
        return RemoteReply(self._session, self._codec, number)

    def _received(self, number: bytes, header: bytes, data: bytes) -> None:
        """Give a message to its actor."""
        reply = self.reply_to(number.decode())
        self.open[reply.number] = reply
        reply.add_done_callback(lambda _: self.open.pop(reply.number, None))
        try:
            self._serve(decode(header), data, reply)
        except Exception as error:  # such as that of a virtual actor's constructor
            reply.handler_failed(error)

    def _serve(self, about: dict[str, Any], data: bytes, reply: RemoteReply) -> None:
        system, path = self._systems.get(about["system"]), about["path"]
        if system is None:
            reason = "belongs to a system that was shut down"
            reply.set_exception(ActorStopped(f"/{about['system']}{path}", None, reason))
            return
        cell = system.cells.get(path) or system.activations.at(path)
        if about["what"] == "lookup":
            reply.set_result(None if cell is not None else list(system.nearest(path)))
        elif cell is None:
            reply.set_exception(system.missing(path, None))
        else:
            reply.message, reply.cell = self._decode(cell, Encoded(about["type"], data)), cell
            deliver = _tell if about["what"].startswith("tell") else _ask
            deliver(cell, about, reply)

    def _decode(self, cell: Cell, encoded: Encoded) -> Any:
        try:
            codec = codec_of(cell.behavior.message_types, self._codec)
            return cell.system.topics.decode_with(codec, encoded)
        except Undecodable as error:
            raise Undecodable(*encoded, f"{error.reason}; {_DECLARE}") from None

    def _left(self, number: bytes) -> None:
        if (reply := self.open.get(number.decode())) is not None:
            reply.leave()

    def _cancelled(self, number: bytes) -> None:
        if (reply := self.open.get(number.decode())) is not None:
            reply.cancel()

    def _miss_reminders(self) -> None:
        for reply in list(self.open.values()):
            reply.miss_reminder()

    def _reminded(self, pending: bytes) -> None:
        """Learn for which requests a sender waits, and how many of their items it has taken."""
        for number, taken in decode(pending).items():
            if number in self.open:
                self.open[number].remind(taken)
            else:
                self.reply_to(number).finish("lost")


def _tell(cell: Cell, about: dict[str, Any], reply: RemoteReply) -> None:
    """Put a message into the mailbox, and confirm it when it is there."""
    options = SendOptions(**about["options"]) if about["options"] else None
    room = None
    if about["what"] == "tell":
        room = cell.send(reply.message, options, None)
    else:
        cell.tell_nowait(reply.message, options)
    if room is None:
        reply.finish("end")
    else:
        room.add_done_callback(partial(_confirm, reply))
        reply.add_done_callback(lambda _: room.cancel())  # if the sender leaves first


def _confirm(reply: RemoteReply, room: Future[None]) -> None:
    error = None if room.cancelled() else room.exception()
    if error is None:
        reply.finish("end")
    else:
        reply.set_exception(error)


def _ask(cell: Cell, about: dict[str, Any], reply: RemoteReply) -> None:
    system, reply.token = cell.system, CancellationToken()
    options = SendOptions(**about["options"], cancellation=reply.token)
    if about["what"] == "ask_stream":
        reply.ask_stream(cell, options, about["ahead"])
        return
    seconds = about.get("seconds")
    limit = None if seconds is None else system.time() + seconds
    envelope = MessageEnvelope(cell, reply.message, "ask", None, options, limit)
    system.world.deliver(cell, item_of(envelope, reply))
    limit_wait(envelope, reply)
