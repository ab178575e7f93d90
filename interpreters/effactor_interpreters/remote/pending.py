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
from effactor_interpreters.runtime.messages.replies import handler_failed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope


def _now() -> float:
    return asyncio.get_running_loop().time()


@dataclass(eq=False, slots=True)
class Request:
    """A message that waits for a reply from another process. A tell waits for a confirmation.

    Attributes:
        number: The name of this process, a slash, and the place among all of its requests.
        path: The address of the actor.
        envelope: The message in its envelope; None for a question about an actor.
        reply: Where the reply goes.
        process: The process that has it; "" as long as that is not known.
        again: For a virtual actor, what finds it again, and sends it the message.
        since: When it was sent, on the clock of the event loop.
    """

    number: str
    path: str
    envelope: MessageEnvelope | None
    reply: Any
    process: str = ""
    again: Callable[[], None] | None = None
    since: float = field(default_factory=_now)

    @property
    def message(self) -> Any:
        """The message."""
        return None if self.envelope is None else self.envelope.message

    @property
    def is_tell(self) -> bool:
        """Whether its sender wants no reply of the handler."""
        return self.envelope is not None and self.envelope.kind != "ask"

    def fail(self, reason: str) -> None:
        """Let the sender know that the message has not reached its actor."""
        if not self.reply.done():
            self.reply.set_exception(ActorStopped(self.path, self.message, reason))


@final
class PendingRequests:
    """Gives replies to the senders that wait for them, and ends the requests that are lost."""

    def __init__(self, session: Session, codec: Codec) -> None:
        """Begin; *codec* knows types that messages do not declare."""
        self.requests: Final[dict[str, Request]] = {}  # by number
        self.closing: Final[set[str]] = set()  # the processes that have given a message back
        self._session = session
        self._codec = codec
        self._count = 0
        session.inbox.receivers["reply"] = self._replied
        session.beats.append(self._check)
        session.presence.expirations.append(self._expire)

    def number(self) -> str:
        """Return a name that nothing else has, in any process."""
        self._count += 1
        return f"{self._session.process}/{self._count}"

    def withdraw(self, request: Request) -> None:
        """Tell the receiver that the sender has stopped waiting, unless the reply has come."""
        if self.requests.pop(request.number, None) is not None and request.process:
            token = None if request.envelope is None else request.envelope.cancellation
            cancels = int(token is not None and token.cancelled)
            self._session.send(
                ("send", request.process, "leave", request.number, "cancels", cancels)
            )

    # ------------------------------------------------------------ replies

    def _replied(self, number: bytes, kind: bytes, data: bytes) -> None:
        request = self.requests.get(number.decode())
        if request is None or request.reply.done():
            return
        if kind == b"lost":
            self.lose(request)
        elif kind == b"moved" and request.again is not None:
            self.closing.add(self.requests.pop(request.number).process)
            request.again()
        else:
            self._take(request, kind, data)

    def _take(self, request: Request, kind: bytes, data: bytes) -> None:
        message, envelope, codec = request.message, request.envelope, self._codec
        read = envelope and envelope.cell.system.topics.decode
        del self.requests[request.number]
        try:
            if kind == b"refused":
                request.reply.set_exception(read_error(message, data, request.path, codec))
            elif kind == b"raised":
                handler_failed(request.reply, read_error(message, data, request.path, codec))
            elif kind == b"failure":
                handler_failed(request.reply, Failed(read_reply(message, data, codec, read)))
            else:
                request.reply.set_result(read_reply(message, data, codec, read) if data else None)
        except Exception as error:  # it cannot be decoded
            handler_failed(request.reply, error)

    # ------------------------------------------------------------ requests that are lost

    def _check(self) -> None:
        """Name the pending requests to their receivers."""
        by_process: dict[str, list[Request]] = {}
        for request in list(self.requests.values()):
            if request.reply.done():
                self.withdraw(request)
            elif request.process:
                by_process.setdefault(request.process, []).append(request)
        for process, requests in by_process.items():
            self._remind(process, requests)

    def _remind(self, process: str, requests: list[Request]) -> None:
        def read(results: list[Any]) -> None:
            if results == [None]:  # the process is gone
                self.lose_soon(each for each in requests if each.process == process)

        numbers = encode([each.number for each in requests])
        self._session.send(("send", process, "pending", numbers), read=read)

    def lose_soon(self, requests: Iterable[Request]) -> None:
        """End requests, unless their replies are in the inbox of this process already."""
        here = "send", self._session.process, "reply"
        self._session.send(*((*here, each.number, "lost", "") for each in requests))

    def lose(self, request: Request) -> None:
        """End a request with `AskLost`."""
        self.requests.pop(request.number, None)
        if not request.reply.done():
            request.reply.set_exception(AskLost(request.path, request.message))

    def _expire(self) -> None:
        """End the asks that have waited too long for a server that is gone. Tells wait for it."""
        latest = _now() - self._session.patience
        for request in list(self.requests.values()):
            if not request.is_tell and request.since <= latest:
                self.lose(request)
