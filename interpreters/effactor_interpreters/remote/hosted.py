"""`HostedActors`: receive messages from other processes for the actors of this process."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from effactor.actors._cancellation import CancellationToken
from effactor.actors._envelope import SendOptions
from effactor.errors import ActorStopped, Undecodable
from effactor.topics._codecs import Encoded
from effactor_interpreters.brokers.redis.json import decode
from effactor_interpreters.remote.encoding import codec_of
from effactor_interpreters.remote.replies import RemoteReply
from effactor_interpreters.runtime.mailbox.time_to_live import limit_wait
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, item_of

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable

    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System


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
        reply.add_done_callback(self._forget)
        try:
            self._serve(decode(header), data, reply)
        except Exception as error:  # such as that of a virtual actor's constructor
            reply.handler_failed(error)

    def _forget(self, reply: RemoteReply) -> None:
        self.open.pop(reply.number, None)

    def _serve(self, about: dict[str, Any], data: bytes, reply: RemoteReply) -> None:
        system, path = self._systems.get(about["system"]), about["path"]
        target = f"/{about['system']}{path}"
        if system is None:
            reason = "belongs to a system that was shut down"
            reply.set_exception(ActorStopped(target, None, reason))
            return
        cell = system.cells.get(path)
        if cell is None and system.virtual_actors is not None:
            activations = system.virtual_actors._activations  # noqa: SLF001 # pyright: ignore[reportPrivateUsage]
            cell = activations.at(path)
        if about["what"] == "lookup":
            reply.set_result(None if cell is not None else list(system.nearest(path)))
        elif cell is None:
            nearest = system.nearest(path)
            hint = f" (did you mean {' or '.join(nearest)}?)" if nearest else ""
            reply.set_exception(ActorStopped(target, None, f"does not exist{hint}"))
        else:
            reply.message, reply.cell = self._decode(cell, Encoded(about["type"], data)), cell
            deliver = _tell if about["what"].startswith("tell") else _ask
            deliver(cell, about, reply)

    def _decode(self, cell: Cell, encoded: Encoded) -> Any:
        try:
            return codec_of(cell.behavior.message_types, self._codec).decode(encoded)
        except Undecodable as error:
            hint = (
                "declare the class in a handler of the actor, or write RedisBroker(..., codec=...)"
            )
            raise Undecodable(*encoded, f"{error.reason}; {hint}") from None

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
