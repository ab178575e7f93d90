"""`PostgresBackend`: the broker of `ActorSystem(broker="postgresql://...")`. It stores nothing.

Each system has its own broker, which turns messages into the texts of a `Broadcast`. The world
provides the `Broadcast`, so this same code runs in a simulation.

Invariants:

* Messages leave in the order of the calls of `publish`. One task sends one text at a time, and
  puts the messages that have queued up meanwhile into the next text.
* Our own subscribers also get each message from the server, so all subscribers see one order.
* Each publisher gets a result or an error, even if the system ends first.

Rejected: giving a message to our own subscribers immediately. The outbox of a persistent actor is
delivered by any replica, so its second message could overtake its first, which is still on the way
from another replica.
"""

import asyncio
import json
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context
from typing import Any, Final, NamedTuple, NoReturn, final, override

from effactor._internal.arguments import import_optional
from effactor.topics._broker import RELOAD_AFTER_GAP, BrokerBackend, Listener
from effactor.topics._codecs import Encoded, encoded_from
from effactor.topics._errors import Unencodable
from effactor.topics._metadata import NO_METADATA, MessageMetadata
from effactor.topics._topic import Key, Subscription, Topic
from effactor_interpreters.fibers.context.variables import Carried, context_with
from effactor_interpreters.runtime.lifecycle.shutdown import shutdown_of
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.topics.subscriptions import Subscriptions
from effactor_interpreters.storage.broadcast import MAX_TEXT
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.postgres.url import PostgresUrl
from effactor_interpreters.storage.records import record_from

_FULL_TEXT: Final = 100_000  # we add no further message to a text of this many characters
_MAX_LINE: Final = MAX_TEXT - (1 << 20)  # leaves room for the earlier messages of its text
_FLUSH_TIMEOUT: Final = 2.0  # how many seconds the shutdown waits for unsent messages


class _Line(NamedTuple):
    """A message as other processes get it: a JSON list, on one line of a text."""

    id: str
    topic: str
    key: Key | None
    type_name: str
    data: str
    trace_headers: dict[str, str]
    details: str = ""


class _Publication(NamedTuple):
    """A message of this system, with the parts that do not leave the process."""

    id: str
    line: str
    sender: object
    variables: Carried
    sent: asyncio.Future[None]


@final
class PostgresBackend(BrokerBackend):
    """Broadcasts the messages of one system. It is the `BroadcastOwner` of its `Broadcast`."""

    messaging_system = "postgresql"

    def __init__(self, system: System, url: str) -> None:
        self._path = PostgresUrl.parse("ActorSystem", url, "broker").name
        import_optional("ActorSystem: a broker on Postgres", "msgspec", "msgspec", "postgres")
        self._system = system
        self._listener: Subscriptions | None = None
        self._unsent: deque[_Publication] = deque()
        self._in_flight: dict[str, _Publication] = {}  # those in the text that is being sent, by id
        self._sending: asyncio.Task[None] | None = None
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._is_closed = False
        self._broadcast = system.world.broadcast(url, self)

    # ------------------------------------------------------------ starting and ending

    @override
    def attach(self, listener: Listener) -> Callable[[], None]:
        assert isinstance(listener, Subscriptions)  # nobody else gets hold of this broker
        self._listener = listener
        return self._detach

    def _detach(self) -> None:
        self._listener = None
        if shutdown_of(self._system).is_killed:  # then `finish` is never called
            self._close()

    @override
    async def start(self) -> None:
        await self._broadcast.connect()
        self._broadcast.keep_listening()

    @override
    def listen(self, topic: Topic[Any] | None, *, temporary: bool = False) -> Callable[[], None]:
        if not self._is_closed:
            self._broadcast.keep_listening()  # a system without `async with` does not call `start`
        return super().listen(topic, temporary=temporary)

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run *work* in a task of the system's process, until the system has shut down."""
        loop: asyncio.AbstractEventLoop = self._system.loop
        task = loop.create_task(work, name="broker", context=Context())
        self._system.world.observer.on_task_of_system(task, self._system)
        self._tasks[task] = None
        task.add_done_callback(self._tasks.pop)
        return task

    @override
    async def finish(self) -> None:
        try:
            if self._sending is not None:
                await asyncio.wait([self._sending], timeout=_FLUSH_TIMEOUT)
        finally:
            for task in self._tasks:
                task.cancel()
            self._close()
        if self._tasks:
            await asyncio.wait(self._tasks)

    def _close(self) -> None:
        self._is_closed = True
        self._broadcast.close()
        for publication in [*self._in_flight.values(), *self._unsent]:
            self._fail(publication, "the system has ended before the server confirmed the message")
        self._unsent.clear()

    # ------------------------------------------------------------ publishing

    @override
    def prepare(
        self,
        topic: Topic[Any],
        message: Any,
        key: Key | None,
        partition: int | None = None,
        metadata: MessageMetadata = NO_METADATA,
    ) -> Encoded:
        return self.encode(topic, message)

    @override
    def encode(self, topic: Topic[Any], message: Any) -> Encoded:
        return topic.codec._encode(message, _MAX_LINE)

    @override
    def publish(
        self,
        topic: Topic[Any],
        message: Any,
        key: Key | None,
        sender: Any,
        partition: int | None = None,
        metadata: MessageMetadata = NO_METADATA,
    ) -> asyncio.Future[None]:
        if self._is_closed:
            raise StoreFailed(self._path, "the system has ended, and publishes no more messages")
        system = self._system
        encoded = self.prepare(topic, message, key)
        line = _Line(
            id=system.world.identity(),
            topic=topic.name,
            key=key,
            type_name=encoded.type_name,
            data=encoded.data.decode(errors="surrogateescape"),
            trace_headers=system.carrier.headers(),
            details=encoded._details.decode(),
        )
        text = json.dumps(line)
        if len(text) > _MAX_LINE:
            raise Unencodable(
                message,
                f"it takes {len(text):,} bytes, and a broker on Postgres carries at most "
                f"{_MAX_LINE >> 20} MiB; store the data, and publish its id",
            )
        sent: asyncio.Future[None] = system.loop.create_future()
        variables = system.carrier.capture()
        self._unsent.append(_Publication(line.id, text, sender, variables, sent))
        self._broadcast.keep_listening()
        if self._sending is None:
            self._sending = self.spawn(self._send_all())
        return sent

    async def _send_all(self) -> None:
        try:
            while batch := self._take_batch():
                self._in_flight = {publication.id: publication for publication in batch}
                await self._send(batch)
        finally:
            self._in_flight = {}
            self._sending = None

    def _take_batch(self) -> list[_Publication]:
        batch: list[_Publication] = []
        size = 0
        while self._unsent and size < _FULL_TEXT:
            publication = self._unsent.popleft()
            if not publication.sent.cancelled():
                batch.append(publication)
                size += len(publication.line)
        return batch

    async def _send(self, batch: list[_Publication]) -> None:
        try:
            await self._broadcast.send("\n".join(publication.line for publication in batch))
        except StoreFailed as error:
            for publication in batch:
                self._fail(publication, error.reason)
            return
        for publication in batch:
            if not publication.sent.done():
                publication.sent.set_result(None)

    def _fail(self, publication: _Publication, reason: str) -> None:
        if not publication.sent.done():
            publication.sent.set_exception(StoreFailed(self._path, reason))
            # Mark the error as retrieved, because the publisher may have ended with the system.
            publication.sent.exception()

    # ------------------------------------------------------------ receiving

    def on_text(self, text: str) -> None:
        """Give each message of a text to its subscribers."""
        for raw_line in text.split("\n"):
            try:
                line = record_from(_Line, json.loads(raw_line))
            except ValueError:
                warning = "the broker %s has ignored a notification that is not a message"
                self._system.log.warning(warning, self._path)
                continue
            self._deliver(line)

    def _deliver(self, line: _Line) -> None:
        listener = self._listener
        if listener is None or not listener.wants(line.topic):
            return
        own = self._in_flight.get(line.id)
        if own is None:
            sender = None
            variables = self._system.carrier.with_trace_from(line.trace_headers)
        else:
            sender = own.sender
            variables = own.variables
        data = line.data.encode(errors="surrogateescape")
        encoded = encoded_from(line.type_name, data, line.details.encode())
        context_with(variables).run(listener.receive, line.topic, encoded, line.key, sender)

    def on_unreachable(self, reason: str) -> None:
        """Warn that subscribers hear nothing for now."""
        warning = "the broker %s cannot be reached, so subscribers get no messages for now: %s"
        self._system.log.warning(warning, self._path, reason)

    def on_gap(self) -> None:
        """Warn, and fail the subscribers. We listen again by now, so they miss nothing more."""
        if self._listener is None:
            return
        warning = (
            "the connection to the broker %s was lost, so subscribers may have missed messages"
        )
        self._system.log.warning(warning, self._path)
        reason = (
            "the connection for broker= was lost for a while, so this subscriber may have missed a "
            f"message; {RELOAD_AFTER_GAP}"
        )
        self._listener.on_gap(lambda: StoreFailed(self._path, reason))

    # ------------------------------------------------------------ what needs stored messages

    @override
    def join(
        self, subscription: Subscription[Any], wake: Callable[[], None], *, temporary: bool = False
    ) -> NoReturn:
        raise ValueError(
            f"a broker on Postgres stores no messages, so it cannot have the consumer group "
            f"{subscription.group!r}; leave out group= for a live view, tell a persistent actor "
            "for work that must be done once, or write ActorSystem(broker=KafkaBroker(...))"
        )

    @override
    async def latest(self, topic: Topic[Any]) -> NoReturn:
        raise NotImplementedError  # only an `App` calls this, and it refuses a Postgres URL
