"""Receive messages from other processes for the actors of this one, and send the replies."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, final

from effactor.actors._envelope import CancellationToken, SendOptions
from effactor.errors import ActorStopped, Failed, Undecodable, Unencodable
from effactor.topics._codecs import Encoded
from effactor_interpreters.brokers.redis.client import decode
from effactor_interpreters.remote.encoding import RequestHeader, codec_of, write_error, write_reply
from effactor_interpreters.runtime.actors.activation import activations_of
from effactor_interpreters.runtime.actors.finding import missing
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.lifecycle.start_and_stop import activation_of
from effactor_interpreters.runtime.lifecycle.stop_requests import stop_cell
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, item_of
from effactor_interpreters.runtime.state.time_to_live import start_expiry_timer
from effactor_interpreters.runtime.topics.part import topics_of

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable

    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System


_HOW_TO_DECLARE = (
    "declare the class in a handler of the actor, or write ActorSystem(codec=Codec(...))"
)


@final
class RemoteReply:
    """The reply object for a request of another process."""

    def __init__(self, session: Session, codec: Codec, request_id: str) -> None:
        """Begin to wait."""
        self.request_id = request_id
        self.message: object = None
        self.cell: Cell | None = None  # which has the message
        self.token: Final = CancellationToken()
        self.may_move: bool = False  # whether the sender can find the actor in another process
        self._session = session
        self._codec = codec
        self._is_done = False
        self._callbacks: list[Callable[[RemoteReply], object]] = []

    def set_message(self, message: object, system: System) -> None:
        """Learn the message, and the system whose registered types the reply may have."""
        self.message = message
        self._codec = self._codec.including(encoding_of(system).codec)

    def done(self) -> bool:
        """Tell whether it is settled, or the sender has stopped waiting."""
        return self._is_done

    def add_done_callback(self, function: Callable[[RemoteReply], object]) -> None:
        """Call *function* when it is settled."""
        self._callbacks.append(function)

    def finish(self, kind: str, data: bytes = b"") -> None:
        """Send the last reply, unless the sender has stopped waiting."""
        if not self._is_done:
            self._mark_done()
            sender = self.request_id.partition("/")[0]
            self._session.send(("send", sender, "reply", self.request_id, kind, data), once=True)

    def _mark_done(self) -> None:
        self._is_done = True
        for function in self._callbacks:
            function(self)

    def set_result(self, value: object) -> None:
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
        self._mark_done()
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
        self.open: Final[dict[str, RemoteReply]] = {}  # requests without a reply yet, by id
        session.inbox.receivers["message"] = self._on_message
        session.inbox.receivers["leave"] = self._on_sender_left
        session.inbox.receivers["pending"] = self._on_reminder

    def add(self, system: System) -> Callable[[], None]:
        """Let others reach the actors of a system, until the result is called."""
        self._systems[system.name] = system
        self._session.enter(f"system:{system.name}")

        def remove() -> None:
            if self._systems.get(system.name) is system:  # and not a later one of this name
                del self._systems[system.name]
                self._session.leave(f"system:{system.name}")

        return remove

    def reply_to(self, request_id: str) -> RemoteReply:
        """Return the reply object for a request of another process."""
        return RemoteReply(self._session, self._codec, request_id)

    def _on_message(self, request_id: bytes, header: bytes, data: bytes) -> None:
        """Give a message to its actor."""
        reply = self.reply_to(request_id.decode())
        self.open[reply.request_id] = reply
        reply.add_done_callback(lambda _: self.open.pop(reply.request_id, None))
        try:
            self._serve(RequestHeader.loads(header), data, reply)
        except Exception as error:  # such as that of a virtual actor's constructor
            reply.handler_failed(error)

    def _serve(self, header: RequestHeader, data: bytes, reply: RemoteReply) -> None:
        reply.may_move = header.may_move
        system = self._systems.get(header.system)
        if header.may_move and _hand_back(system, header.path, reply):
            return
        if system is None:
            reason = "belongs to a system that was shut down"
            reply.set_exception(ActorStopped(f"/{header.system}{header.path}", None, reason))
            return
        cell = system.cells.get(header.path) or activations_of(system).at(header.path)
        if header.kind == "lookup":
            reply.set_result(cell is not None)
            return
        if cell is None:
            reply.set_exception(missing(system, header.path, None, suggests=False))
            return
        message = self._decode(cell, Encoded(header.type_name, data))
        reply.set_message(message, system)
        reply.cell = cell
        if header.kind == "ask":
            _ask(cell, header, reply)
        else:
            _tell(cell, header, reply)

    def _decode(self, cell: Cell, encoded: Encoded) -> object:
        try:
            codec = codec_of(cell.behavior.message_types, self._codec)
            return topics_of(cell.system).decode(codec, encoded)
        except Undecodable as error:
            reason = f"{error.reason}; {_HOW_TO_DECLARE}"
            raise Undecodable(encoded.type_name, encoded.data, reason) from None

    def _on_sender_left(self, request_id: bytes, _field: bytes, cancels: bytes) -> None:
        reply = self.open.get(request_id.decode())
        if reply is not None:
            reply.leave(cancels=cancels == b"1")

    def _on_reminder(self, request_ids: bytes) -> None:
        """Learn for which requests a sender waits, and reply "lost" to the unknown ones."""
        for request_id in decode(request_ids):
            if request_id not in self.open:
                self.reply_to(request_id).finish("lost")


def _hand_back(system: System | None, path: str, reply: RemoteReply) -> bool:
    """Reply "moved" if a virtual actor cannot stay in this process; return whether it cannot."""
    if system is None:
        reply.finish("moved")
        return True
    cell = system.cells.get(path)
    host = None if cell is None else activation_of(cell)
    if cell is not None and host is not None and (system.closing or not host.is_owner()):
        # Stop it now, and not when the shutdown reaches it: a handler may wait for the sender.
        call_when_stopped(cell, lambda _: reply.finish("moved"))
        stop_cell(cell, "graceful")
        return True
    if system.closing:
        reply.finish("moved")
        return True
    return False


def _tell(cell: Cell, header: RequestHeader, reply: RemoteReply) -> None:
    """Put a message into the mailbox, and confirm it when it is there."""
    options = SendOptions(**(header.options or {}))
    room: Future[None] | None = None  # only if the message has to wait for room
    if header.kind == "tell":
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


def _ask(cell: Cell, header: RequestHeader, reply: RemoteReply) -> None:
    options = SendOptions(**(header.options or {}), cancellation=reply.token)
    limit = None
    if header.seconds is not None:
        limit = cell.system.time() + header.seconds
    envelope = MessageEnvelope(cell, reply.message, "ask", None, options, limit)
    cell.system.world.deliver(cell, item_of(envelope, reply))
    start_expiry_timer(envelope, reply)
