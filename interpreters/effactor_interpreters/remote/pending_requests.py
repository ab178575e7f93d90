"""`PendingRequests`: the messages of this process that wait for a reply from another one.

A request or its reply can be lost: with a process, with an inbox that has expired, or with the data
of the server. One check covers all of these. The sender regularly names its pending requests to
their receiver, and the receiver replies "lost" to those that it does not know. Inboxes keep their
order, so this reply never overtakes the real one.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, final

from effactor.errors import ActorStopped, AskLost, Failed
from effactor_interpreters.brokers.redis.client import encode
from effactor_interpreters.remote.encoding import read_error, read_reply
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state.replies import handler_failed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope


def _now() -> float:
    return asyncio.get_running_loop().time()


@dataclass(eq=False, slots=True)
class RemoteRequest:
    """A message that waits for a reply from another process. A tell waits for a confirmation.

    Attributes:
        id: The name of this process, a slash, and a sequence number.
        path: The address of the actor.
        envelope: The message in its envelope; None for a lookup of the actor.
        reply: Where the reply goes: a future, or another reply object of the runtime.
        process: The process that has the request; "" as long as that is not known.
        resend: For a virtual actor, the function that finds it again and sends it the message.
        sent_at: On the clock of the event loop.
    """

    id: str
    path: str
    envelope: MessageEnvelope | None
    reply: Any
    process: str = ""
    resend: Callable[[], None] | None = None
    sent_at: float = field(default_factory=_now)

    @property
    def sequence_number(self) -> int:
        """Its position among all requests of this process."""
        return int(self.id.rpartition("/")[2])

    @property
    def message(self) -> object:
        """The message; None for a lookup."""
        return None if self.envelope is None else self.envelope.message

    @property
    def is_tell(self) -> bool:
        """Whether its sender wants no reply of the handler."""
        return self.envelope is not None and self.envelope.kind != "ask"

    @property
    def is_cancelled_by_token(self) -> bool:
        """Whether its sender has cancelled the message's `CancellationToken`."""
        if self.envelope is None or self.envelope.cancellation is None:
            return False
        return self.envelope.cancellation.cancelled

    def fail(self, reason: str) -> None:
        """Let the sender know that the message has not reached its actor."""
        if not self.reply.done():
            self.reply.set_exception(ActorStopped(self.path, self.message, reason))


@final
class PendingRequests:
    """Gives replies to the senders that wait for them, and ends the requests that are lost.

    Attributes:
        requests: By id.
        closing_processes: Those that have handed back a message for a virtual actor.
    """

    def __init__(self, session: Session, codec: Codec) -> None:
        """Begin; *codec* knows types that messages do not declare."""
        self.requests: Final[dict[str, RemoteRequest]] = {}
        self.closing_processes: Final[set[str]] = set()
        self._session = session
        self._codec = codec
        self._count = 0
        session.inbox.receivers["reply"] = self._on_reply
        session.beats.append(self._check)
        session.presence.expirations.append(self._expire)

    def new_id(self) -> str:
        """Return an id that no other request has, in any process."""
        self._count += 1
        return f"{self._session.process}/{self._count}"

    def cancel(self, request: RemoteRequest) -> None:
        """Tell the receiver that the sender has stopped waiting, unless the reply has come."""
        was_pending = self.requests.pop(request.id, None) is not None
        if was_pending and request.process:
            cancels = 1 if request.is_cancelled_by_token else 0
            self._session.send(("send", request.process, "leave", request.id, "cancels", cancels))

    # ------------------------------------------------------------ replies

    def _on_reply(self, request_id: bytes, kind: bytes, data: bytes) -> None:
        request = self.requests.get(request_id.decode())
        if request is None or request.reply.done():
            return
        if kind == b"lost":
            self.lose(request)
        elif kind == b"moved" and request.resend is not None:
            del self.requests[request.id]
            self.closing_processes.add(request.process)
            request.resend()
        else:
            self._settle(request, kind, data)

    def _settle(self, request: RemoteRequest, kind: bytes, data: bytes) -> None:
        message = request.message
        codec = self._codec
        if request.envelope is not None:
            codec = codec.including(encoding_of(request.envelope.cell.system).codec)
        del self.requests[request.id]
        try:
            if kind == b"refused":
                request.reply.set_exception(read_error(message, data, request.path, codec))
            elif kind == b"raised":
                handler_failed(request.reply, read_error(message, data, request.path, codec))
            elif kind == b"failure":
                handler_failed(request.reply, Failed(read_reply(message, data, codec)))
            elif data:
                request.reply.set_result(read_reply(message, data, codec))
            else:  # the confirmation of a tell
                request.reply.set_result(None)
        except Exception as error:  # the reply cannot be decoded
            handler_failed(request.reply, error)

    # ------------------------------------------------------------ requests that are lost

    def _check(self) -> None:
        """Name the pending requests to their receivers."""
        by_process: dict[str, list[RemoteRequest]] = {}
        for request in list(self.requests.values()):
            if request.reply.done():
                self.cancel(request)
            elif request.process:
                by_process.setdefault(request.process, []).append(request)
        for process, requests in by_process.items():
            self._remind(process, requests)

    def _remind(self, process: str, requests: list[RemoteRequest]) -> None:
        def read(results: list[object]) -> None:
            if results == [None]:  # the process is gone
                self.lose_soon(request for request in requests if request.process == process)

        request_ids = encode([request.id for request in requests])
        self._session.send(("send", process, "pending", request_ids), read=read)

    def lose_soon(self, requests: Iterable[RemoteRequest]) -> None:
        """End requests, unless their replies are in the inbox of this process already."""
        # This process sends "lost" to itself, so that it queues behind the real replies.
        process = self._session.process
        commands = [("send", process, "reply", request.id, "lost", "") for request in requests]
        self._session.send(*commands)

    def lose(self, request: RemoteRequest) -> None:
        """End a request with `AskLost`."""
        self.requests.pop(request.id, None)
        if not request.reply.done():
            request.reply.set_exception(AskLost(request.path, request.message))

    def _expire(self) -> None:
        """End the asks that have waited too long for a server that is gone. Tells wait for it."""
        cutoff = _now() - self._session.session_timeout
        for request in list(self.requests.values()):
            if not request.is_tell and request.sent_at <= cutoff:
                self.lose(request)
