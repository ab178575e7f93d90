"""Receive messages from other processes for the actors of this one, and send the replies."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from effactor.actors._envelope import CancellationToken, SendOptions
from effactor.errors import ActorStopped, Failed, Undecodable, Unencodable
from effactor.topics._codecs import Encoded
from effactor_interpreters.brokers.redis.client import decode
from effactor_interpreters.remote.encoding import codec_of, write_error, write_reply
from effactor_interpreters.runtime.lifecycle.instance import host_of
from effactor_interpreters.runtime.lifecycle.termination import call_when_stopped
from effactor_interpreters.runtime.mailbox.open_mailbox import limit_wait
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, item_of

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable

    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System


_DECLARE = "declare the class in a handler of the actor, or write ActorSystem(codec=Codec(...))"


@final
class RemoteReply:
    """The reply object for a request of another process."""

    def __init__(self, session: Session, codec: Codec, number: str) -> None:
        """Begin to wait; *number* names the request."""
        self.number = number
        self.message: Any = None
        self.cell: Cell | None = None  # which has the message
        self.token: Final = CancellationToken()
        self.may_move: bool = False  # whether the sender can find the actor in another process
        self._session = session
        self._codec = codec
        self._is_over = False
        self._undo: list[Callable[[Any], object]] = []

    def answers(self, message: Any, system: System) -> None:
        """Learn the message, and the system whose registered types the reply may have."""
        self.message = message
        self._codec = self._codec.including(system.codec)

    def done(self) -> bool:
        """Tell whether it is settled, or the sender has stopped waiting."""
        return self._is_over

    def add_done_callback(self, function: Callable[[Any], object]) -> None:
        """Call *function* when it is settled."""
        self._undo.append(function)

    def finish(self, kind: str, data: bytes = b"") -> None:
        """Send the last reply, unless the sender has stopped waiting."""
        if not self._is_over:
            self._over()
            to = self.number.partition("/")[0]
            self._session.send(("send", to, "reply", self.number, kind, data), once=True)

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
        is_closing = self.may_move and self.cell is not None and self.cell.system.closing
        if is_closing and type(error) is ActorStopped and not error.delivered:
            self.finish("moved")
        else:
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

    def leave(self, *, cancels: bool) -> None:
        """Note that the sender has stopped waiting. Only if it *cancels* does a handler end."""
        self._over()
        if self.cell is not None:
            self.cell.system.world.asker_left(self.cell)
        if cancels:
            self.token.cancel("the asker has stopped waiting")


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
        session.inbox.receivers["pending"] = self._reminded

    def add(self, system: System) -> Callable[[], None]:
        """Let others reach the actors of a system, until the result is called."""
        self._systems[system.name] = system
        self._session.enter(f"system:{system.name}")

        def remove() -> None:
            if self._systems.get(system.name) is system:  # and not a later one of this name
                del self._systems[system.name]
                self._session.leave(f"system:{system.name}")

        return remove

    def reply_to(self, number: str) -> RemoteReply:
        """Return the reply object for a request of another process."""
        return RemoteReply(self._session, self._codec, number)

    def _received(self, number: bytes, header: bytes, data: bytes) -> None:
        """Give a message to its actor."""
        reply = self.open[number.decode()] = self.reply_to(number.decode())
        reply.add_done_callback(lambda _: self.open.pop(reply.number, None))
        try:
            self._serve(decode(header), data, reply)
        except Exception as error:  # such as that of a virtual actor's constructor
            reply.handler_failed(error)

    def _serve(self, about: dict[str, Any], data: bytes, reply: RemoteReply) -> None:
        system, path = self._systems.get(about["system"]), about["path"]
        cell, reply.may_move = system and system.cells.get(path), about["may_move"]
        host = cell and reply.may_move and host_of(cell)
        if cell and host and (cell.system.closing or not host.is_owner()):
            # At a shutdown it stops now, and not in its turn: a handler may wait for the sender.
            call_when_stopped(cell, lambda _: reply.finish("moved"))
            cell.system.stop_cell(cell, "graceful")
        elif reply.may_move and (system is None or system.closing):
            reply.finish("moved")
        elif system is None:
            reason = "belongs to a system that was shut down"
            reply.set_exception(ActorStopped(f"/{about['system']}{path}", None, reason))
        elif about["what"] == "lookup":
            reply.set_result((cell or system.activations.at(path)) is not None)
        elif (cell := cell or system.activations.at(path)) is None:
            reply.set_exception(system.missing(path, None, suggests=False))
        else:
            reply.answers(self._decode(cell, Encoded(about["type"], data)), system)
            reply.cell = cell
            deliver = _tell if about["what"].startswith("tell") else _ask
            deliver(cell, about, reply)

    def _decode(self, cell: Cell, encoded: Encoded) -> Any:
        try:
            codec = codec_of(cell.behavior.message_types, self._codec)
            return cell.system.topics.decode(codec, encoded)
        except Undecodable as error:
            raise Undecodable(*encoded[:2], f"{error.reason}; {_DECLARE}") from None

    def _left(self, number: bytes, _field: bytes, cancels: bytes) -> None:
        if (reply := self.open.get(number.decode())) is not None:
            reply.leave(cancels=cancels == b"1")

    def _reminded(self, pending: bytes) -> None:
        """Learn for which requests a sender waits."""
        for number in decode(pending):
            if number not in self.open:
                self.reply_to(number).finish("lost")


def _tell(cell: Cell, about: dict[str, Any], reply: RemoteReply) -> None:
    """Put a message into the mailbox, and confirm it when it is there."""
    options, room = SendOptions(**about["options"]), None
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
    if room.cancelled() or (error := room.exception()) is None:
        reply.finish("end")
    else:
        reply.set_exception(error)


def _ask(cell: Cell, about: dict[str, Any], reply: RemoteReply) -> None:
    options = SendOptions(**about["options"], cancellation=reply.token)
    limit = cell.system.time() + about["seconds"] if "seconds" in about else None
    envelope = MessageEnvelope(cell, reply.message, "ask", None, options, limit)
    cell.system.world.deliver(cell, item_of(envelope, reply))
    limit_wait(envelope, reply)
