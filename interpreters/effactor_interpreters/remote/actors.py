"""`RemoteActors`: asks and tells actors of other processes, over a Redis server.

`PendingRequests`: the messages of this process that wait for a reply from another one.

A request or its reply can be lost: with a process, with an inbox that has expired, or with the data
of the server. One check covers all of these. The sender regularly names its pending requests to
their receiver, and the receiver replies "lost" to those that it does not know. Inboxes keep their
order, so this reply never overtakes the real one.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache, partial
from math import inf
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor.errors import ActorNotFound, ActorStopped, AskLost, Failed, MailboxFull, ServerFull
from effactor.programs._operation import RemoteAddress, remote_address
from effactor_interpreters.brokers.redis.broker import RedisBroker
from effactor_interpreters.brokers.redis.client import CONNECTING, encode
from effactor_interpreters.remote.cells import RemoteCell
from effactor_interpreters.remote.encoding import read_error, read_reply, write, write_options
from effactor_interpreters.remote.hosted import HostedActors
from effactor_interpreters.runtime.messages.replies import handler_failed, when_settled

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable, Iterable

    from effactor.actors._ref import ActorRef
    from effactor.topics._broker import Broker
    from effactor.topics._codecs import Codec
    from effactor_interpreters.brokers.redis.session import Session
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope
    from effactor_interpreters.runtime.system.system import System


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
        message = request.message
        envelope = request.envelope
        codec = self._codec
        if envelope is not None:
            codec = codec.including(envelope.cell.system.codec)
        del self.requests[request.number]
        try:
            if kind == b"refused":
                request.reply.set_exception(read_error(message, data, request.path, codec))
            elif kind == b"raised":
                handler_failed(request.reply, read_error(message, data, request.path, codec))
            elif kind == b"failure":
                handler_failed(request.reply, Failed(read_reply(message, data, codec)))
            else:
                request.reply.set_result(read_reply(message, data, codec) if data else None)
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
        latest = _now() - self._session.session_timeout
        for request in list(self.requests.values()):
            if not request.is_tell and request.since <= latest:
                self.lose(request)


MOST_UNSENT: Final = 10_000
"""How many messages may wait here while the connection to the server is lost."""

_PAUSE: Final = 0.5
"""Seconds until it is looked again which process has a system."""

_MOST_CELLS: Final = 10_000

NO_STREAM: Final = (
    "ask_stream does not work over Redis; use ask, which returns all items as a list, or publish "
    "the items to a topic"
)


class _Sending(NamedTuple):
    """A request, with what travels: the JSON of what is known about the message, and its own."""

    request: Request
    header: bytes
    data: bytes

    @property
    def place(self) -> int:
        """Its place among all that this process sends."""
        return int(self.request.number.rpartition("/")[2])


class _Way:
    """The way to the process that has a system, and what waits until that is known."""

    def __init__(self, process: str) -> None:
        self.process = process
        self.waiting: list[_Sending] = []
        self.since: float | None = None  # when it was first looked for the process
        self.accepted = 0  # the place of the last message that the server may have taken
        self.pause: asyncio.TimerHandle | None = None  # until it is looked for again

    def note_result(self, sending: _Sending, results: list[Any]) -> bool:
        """Return False if a message has not found the process. Without a result, it may have."""
        if results == [None]:
            sending.request.process = ""  # at once, so that it does not count as lost there
            return False
        self.accepted = sending.place
        return True


@final
class RemoteActors:
    """The actors of other processes, for the systems of this one."""

    def __init__(self, session: Session, codec: Codec) -> None:
        """Begin; *codec* knows types that messages do not declare."""
        self.hosted: Final = HostedActors(session, codec)
        self.pending: Final = PendingRequests(session, codec)
        self.searches: Final[set[asyncio.Task[None]]] = set()  # for virtual actors, with messages
        self._session = session
        self._codec = codec
        self._cells: dict[tuple[System, str], RemoteCell] = {}
        self._ways: dict[str, _Way] = {}  # by the names of systems
        self._reconnected = -inf
        session.reconnections.append(self._note_reconnection)

    @staticmethod
    def of(broker: RedisBroker) -> RemoteActors:
        """Return the one instance that all systems and mailboxes of a broker share."""
        if not isinstance(broker.extension, RemoteActors):
            broker.extension = RemoteActors(broker.session, broker.codec)
        return broker.extension

    def is_at(self, server: str) -> bool:
        """Return whether an address with this server means the server of the broker."""
        here = self._session.address
        # A model, a socket and the primary of a Sentinel have no host and port.
        return ":" not in here or _full(here) == _full(server)

    def cell(self, system: System, path: str) -> RemoteCell:
        """Return what stands for the actor of an address."""
        cell = self._cells.get((system, path))
        if cell is None:
            there, here = _parts(path).server, self._session.address
            if not self.is_at(there):
                raise RuntimeError(
                    f"{path} uses the server {there}, but this system uses {here}; create the "
                    f"system with a RedisBroker for {there}"
                )
            if len(self._cells) >= _MOST_CELLS:
                self._cells.clear()  # they are made again when needed
            cell = self._cells[system, path] = RemoteCell(self.send, system, path)
        return cell

    async def lookup(self, system: System, path: str) -> ActorRef[Any]:
        """Return the ref of an actor in another process.

        Raises:
            ActorStopped: If no process has its system.
        """
        cell = self.cell(system, path)
        found: Future[Any] = system.loop.create_future()
        self._send(Request(self.pending.number(), path, None, found), {"what": "lookup"}, b"")
        if not await found:
            raise ActorNotFound(path, ())
        return cell.ref

    async def finish(self) -> None:
        """Wait for the confirmations of tells, then give up all others."""
        requests, session = self.pending.requests, self._session
        with suppress(TimeoutError, OSError):
            async with asyncio.timeout(CONNECTING):
                while waits := self.searches or [r.reply for r in requests.values() if r.is_tell]:
                    await asyncio.wait(waits)
                    await asyncio.sleep(0)  # until they are taken out
                if session.presence.is_valid:  # what has come for its systems still gets a reply
                    (last,) = await session.call(("send", session.process, "begin", ""))
                    await session.inbox.heard(last or b"0-0")
        for search in self.searches:
            search.cancel()
        for request in list(requests.values()):
            self.pending.lose(request)
        await asyncio.gather(*self.searches, return_exceptions=True)
        for reply in list(self.hosted.open.values()):
            reply.leave(cancels=True)
        for way in self._ways.values():
            if way.pause is not None:
                way.pause.cancel()
        self._ways.clear()

    # ------------------------------------------------------------ sending

    def send(
        self, envelope: MessageEnvelope, process: str = "", again: Callable[[], None] | None = None
    ) -> None:
        """Send a message to another process. For a virtual actor, see `Request` for the arguments.

        Raises:
            Unencodable: If a told message cannot travel. An ask fails with this error.
        """
        message, path = envelope.message, envelope.cell.full_path
        what, reply = "ask", envelope.reply
        if reply is None:
            what, reply = "tell" if envelope.may_wait else "tell_nowait", envelope.under_way
        try:
            if envelope.stream is not None:
                raise RuntimeError(f"{path} runs in another process, and {NO_STREAM}")
            unsent = self._session.unsent + sum(len(way.waiting) for way in self._ways.values())
            if unsent > MOST_UNSENT:
                raise MailboxFull(path, message, MOST_UNSENT)
            codec = self._codec.including(envelope.cell.system.codec)
            name, data, _ = write(message, codec)
            # With its id: a persistent actor knows the message again, wherever it has been.
            options = write_options(envelope, codec) | {"id": envelope.id}
        except Exception as error:
            if what != "ask" and again is None:  # else its sender has gone on
                raise
            if isinstance(error, MailboxFull):
                reply.set_exception(error)
            else:
                handler_failed(reply, error)
            return
        about: dict[str, Any] = {"what": what, "type": name, "options": options}
        if envelope.limit is not None:
            about["seconds"] = max(0.0, envelope.limit - envelope.cell.system.time())
        request = Request(self.pending.number(), path, envelope, reply, process, again)
        self._send(request, about, data)

    def _send(self, request: Request, about: dict[str, Any], data: bytes) -> None:
        _, system, path = _parts(request.path)
        about |= {"system": system, "path": path, "may_move": request.again is not None}
        self.pending.requests[request.number] = request
        when_settled(request.reply, partial(self.pending.withdraw, request))
        way = _Way(request.process) if request.process else self._ways.setdefault(system, _Way(""))
        way.waiting.append(_Sending(request, encode(about), data))
        self._go_on(system, way)

    def _go_on(self, name: str, way: _Way) -> None:
        """Send what waits, in order; or find out which process has the system of this name."""
        if not way.process:
            if way.since is None:
                way.since = asyncio.get_running_loop().time()
                self._look(name, way)
            return
        waiting, way.waiting = way.waiting, []
        for sending in sorted(waiting, key=lambda each: each.place):
            request, header, data = sending
            if request.reply.done():
                continue
            if sending.place < way.accepted:
                request.fail("was unreachable, and has received later messages since")
                continue
            request.process = way.process
            command = "send_to_system", name, way.process, "message", request.number, header, data
            read = partial(way.note_result, sending)
            sent = self._session.call(command, adds=True, volatile=True, read=read)
            sent.add_done_callback(partial(self._sent, name, way, sending))

    def _look(self, name: str, way: _Way) -> None:
        found = self._session.call(("processes_of", name))
        found.add_done_callback(partial(self._found, name, way))

    def _note_reconnection(self) -> None:
        self._reconnected = asyncio.get_running_loop().time()

    def _found(self, name: str, way: _Way, result: Future[Any]) -> None:
        """Learn which processes have the system of this name."""
        if result.exception() is not None:
            self._give_up(way, f"is unreachable: {result.exception()}")
            return
        processes = [each.decode() for each in result.result()[0]]
        loop = asyncio.get_running_loop()
        if processes:  # one may have been killed, and another have taken its place
            until = (way.since or 0) + self._session.session_timeout
        else:  # after an outage, others connect a little later
            until = self._reconnected + CONNECTING
        if all(each.request.reply.done() for each in way.waiting):
            way.waiting, way.since = [], None
        elif len(processes) == 1:
            way.process, way.since = processes[0], None
            self._go_on(name, way)
        elif loop.time() < until:
            way.pause = loop.call_later(_PAUSE, self._look, name, way)
        elif processes:
            several = f"{len(processes)} processes have a system named {name!r}"
            self._give_up(way, f"is ambiguous: {several}; rename the others")
        else:
            self._give_up(way, f"is unreachable: no process has a system named {name!r}")

    def _sent(self, name: str, way: _Way, sending: _Sending, result: Future[Any]) -> None:
        """Learn whether the process was still there."""
        request, error = sending.request, result.exception()
        if request.reply.done() or (error is None and result.result()):
            return
        request.process = ""
        if isinstance(error, ServerFull):
            request.reply.set_exception(error)
        elif error is not None:
            request.fail(f"is unreachable: {error}")
        elif request.again is not None:
            del self.pending.requests[request.number]
            request.again()
        else:
            way.waiting.append(sending)
            way.process = ""
            self._go_on(name, way)

    def _give_up(self, way: _Way, reason: str) -> None:
        """Let all that waits fail."""
        waiting, way.waiting, way.since = way.waiting, [], None
        for request, _, _ in waiting:
            request.fail(reason)


def reached_by(broker: Broker) -> RemoteActors | None:
    """Return the actors that a broker reaches; None if it carries topics alone."""
    return RemoteActors.of(broker) if isinstance(broker, RedisBroker) else None


@lru_cache(maxsize=_MOST_CELLS)
def _parts(path: str) -> RemoteAddress:
    address = remote_address(path)
    assert address is not None
    return address


def _full(server: str) -> str:
    """Write a server's host and port in one way, without the number of a database."""
    host, _, port = server.partition("/")[0].rpartition(":")
    if not host or host.endswith(":"):  # there was no port
        host, port = server.partition("/")[0], ""
    host = host.strip("[]")
    return f"{'localhost' if host in {'127.0.0.1', '::1'} else host}:{port or 6379}"
