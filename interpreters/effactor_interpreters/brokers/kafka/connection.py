"""`Connection`: publishes, and serves subscribers without a group, for one event loop.

A table must never get an old entry of its own process after a newer one. So the listeners receive
an output to a compact topic once: when its transaction is committed, or when the reader finds it,
whichever is first. The header `effactor-origin` names the transaction. If the result of a commit is
not known, the reader delivers its entries, because it finds them only if the commit has succeeded.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, final
from uuid import uuid4

from effactor.topics._broker import Resent
from effactor.topics._codecs import Encoded
from effactor_interpreters.brokers.kafka.cluster import TICK, Cluster, check_name, kafka, log
from effactor_interpreters.brokers.kafka.consumer_group import LocalGroup
from effactor_interpreters.brokers.kafka.operations import Operations
from effactor_interpreters.brokers.kafka.reader import Reader
from effactor_interpreters.brokers.kafka.records import NONE, ORIGIN, has_envelopes, read, write

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from effactor.topics._broker import Listener
    from effactor.topics._topic import Key, Subscription, Topic
    from effactor_interpreters.brokers.kafka.broker import Settings
    from effactor_interpreters.brokers.kafka.records import Record


@dataclass(eq=False)
class _Wanted:
    """A topic that this process listens to."""

    topic: Topic[Any]
    listeners: int = 0
    # The records of this process that are still to be delivered, by origin and key; with senders.
    unheard: dict[tuple[bytes, bytes | None], Any] = field(default_factory=dict[Any, Any])


@final
class Connection:
    """What the systems of one event loop have of a `KafkaBroker`."""

    def __init__(self, settings: Settings) -> None:
        self.cluster: Final = Cluster(settings)
        self.listeners: Final[dict[Listener, None]] = {}
        self.operations: Final = Operations(self.cluster, self.publish)
        self._reader = Reader(self.cluster, self._receive)
        self._wanted: dict[str, _Wanted] = {}
        self._groups: dict[tuple[str, str | None], LocalGroup] = {}
        self._id, self._numbers = uuid4().hex.encode(), count()
        self._producer = self.cluster.producer()
        self._unsent: set[asyncio.Future[Any]] = set()
        self._reports: deque[tuple[Any, ...]] = deque()  # from the producer's thread
        self._is_open = True
        self._serving = self.cluster.loop.create_task(self.cluster.in_thread(self._serve))

    def _serve(self) -> None:
        """Let the producer and the admin client report, until the end; then close them."""
        loop, producer, admins = self.cluster.loop, self._producer, self.cluster.admins
        while self._is_open and not loop.is_closed():
            admins[-1].poll(0)
            if admins[2:]:  # the requests of the oldest have timed out
                admins.pop(0).__exit__(None, None, None)
            if producer.poll(TICK) and self._reports:
                with suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(self._settle)
        producer.purge()
        for client in (producer, *admins):
            client.__exit__(None, None, None)

    async def flush(self) -> None:
        """Wait for what was published, and for the commits of the groups that were left."""
        cluster = self.cluster
        if sending := [*self._unsent, *cluster.turns]:
            await asyncio.wait(sending, timeout=cluster.settings.patience)
        if leaving := [it.task for it in self._groups.values() if it.task and not it.members]:
            await asyncio.wait(leaving, timeout=4 * cluster.settings.patience)

    async def close(self) -> None:
        """End all tasks and threads. What Kafka has not stored by now fails."""
        try:
            for member in [it for group in self._groups.values() for it in group.members]:
                member.leave()
            await self.flush()
            await asyncio.gather(self._reader.close(), self.operations.reader.close())
        finally:
            self._is_open = False
            for task in self.cluster.tasks:
                task.cancel()
        await asyncio.wait([self._serving, *self.cluster.tasks], timeout=self.cluster.timeout)
        self._settle()
        for stored in [it for it in self._unsent if not it.done()]:
            stored.set_exception(self.cluster.error("a message was not stored before the end"))

    # ------------------------------------------------------------ publishing

    def prepare(self, *message: Any) -> Record:
        """As `records.write`, unless Kafka would refuse the record."""
        self.cluster.check(record := write(*message))
        return record

    def publish(self, record: Record, sender: Any = None) -> Awaitable[None]:
        """Send a record; the result ends when Kafka has it."""
        cluster, name = self.cluster, record.topic.name
        stored: asyncio.Future[Any] = cluster.loop.create_future()
        self._unsent.add(stored)
        stored.add_done_callback(self._unsent.discard)
        if sender is not None:
            self.mark([record], sender)
        if cluster.turns or name not in cluster.topics or not self._is_queued(record, stored):
            sending = cluster.in_turn(self._send, record, stored)
            sending.add_done_callback(partial(_pass_error, stored))
        return self._heard(name, stored) if record.topic.compact else stored

    async def _send(self, record: Record, stored: asyncio.Future[Any]) -> None:
        await self.cluster.ensure(record.topic)
        self.cluster.check(record)
        while not stored.done() and not self._is_queued(record, stored):  # noqa: ASYNC110
            await asyncio.sleep(0.01)

    def _is_queued(self, record: Record, stored: asyncio.Future[Any]) -> bool:
        def report(*outcome: Any) -> None:
            self._reports.append((stored, *outcome))

        try:
            return self.cluster.is_queued(self._producer, record, report)
        except Exception as error:
            stored.set_exception(error)
            return True

    def _settle(self) -> None:
        while self._reports:
            stored, error, record = self._reports.popleft()
            if not stored.done() and error is not None:
                stored.set_exception(self.cluster.refusal(record.topic(), error))
            elif not stored.done():
                stored.set_result(None)

    async def _heard(self, name: str, stored: Awaitable[Any]) -> None:
        await stored
        await self._reader.reach(name)

    def mark(self, records: Iterable[Record], sender: Any = None) -> None:
        """Give records an origin, by which the listeners of this process receive them once."""
        origin = b"%s/%d" % (self._id, next(self._numbers))
        for record in records:
            if (wanted := self._wanted.get(record.topic.name)) is not None:
                record.headers[ORIGIN] = origin
                wanted.unheard[origin, record.key] = sender

    def committed(self, records: Iterable[Record]) -> None:
        """Let the listeners receive the marked records of a transaction, if they have not."""
        for topic, value, key, headers, _ in records:
            if ORIGIN in headers:
                pairs = list(headers.items())
                self._receive(kafka.Message(topic.name, key=key, value=value, headers=pairs))

    # ------------------------------------------------------------ subscribers without a group

    def listen(self, topic: Topic[Any], *, temporary: bool) -> Callable[[], None]:
        """As `Broker.listen`."""
        check_name(topic)
        cluster, name = self.cluster, topic.name
        wanted = self._wanted.setdefault(name, _Wanted(topic))

        async def begin() -> None:
            if self._wanted.get(name) is wanted:
                await cluster.ensure(topic, is_own=temporary)
                offsets = await cluster.offsets(name, "earliest" if temporary else "latest")
                if self._wanted.get(name) is wanted:
                    self._reader.follow(name, offsets)

        async def delete() -> None:
            try:
                if cluster.topics.pop(name, None):
                    await cluster.ask(f"cannot delete the topic {name!r}", "delete_topics", [name])
            except (OSError, LookupError) as error:
                log.warning("%s", error)

        def end() -> None:
            wanted.listeners -= 1
            if not wanted.listeners:
                del self._wanted[name]
                self._reader.drop(name)
                if temporary and self._is_open:
                    _deleting = cluster.in_turn(delete)

        wanted.listeners += 1
        if wanted.listeners == 1:
            first = [cluster.in_turn(begin)]  # now, and not when the next task begins
            beginning = cluster.insist(lambda: first.pop() if first else cluster.in_turn(begin))
            _task = cluster.spawn(beginning)
        return end

    def _receive(self, record: Any) -> None:
        name, sender = record.topic(), None
        if (wanted := self._wanted.get(name)) is None:
            return
        origin = dict[str, Any](record.headers() or ()).get(ORIGIN) or b""
        if origin.startswith(self._id):
            if (origin, record.key()) not in wanted.unheard:
                return
            sender = wanted.unheard.pop((origin, record.key()))
        message, key = read(record, opens=has_envelopes(wanted.topic))
        if type(message) is not Resent:
            message = None if message is NONE and wanted.topic.compact else message
            for listener in tuple(self.listeners):
                if listener.wants(name):
                    listener.receive(name, message, key, sender)

    async def catch_up(self) -> None:
        """Wait until the listeners have received every compact topic up to its present end."""
        await self.cluster.in_turn(asyncio.sleep, 0)
        for name in [name for name, wanted in self._wanted.items() if wanted.topic.compact]:
            if name in self._wanted and name not in self._reader.next:
                raise self.cluster.error(f"cannot read the topic {name!r}")
            await self._reader.reach(name)

    async def latest(self, topic: Topic[Any]) -> dict[Key, Any]:
        """As `Broker.latest`."""
        check_name(topic)
        found: dict[Key, Any] = {}

        def receive(record: Any) -> None:
            message, key = read(record, opens=False)
            if key is not None and message is NONE:
                found.pop(key, None)
            elif key is not None and type(message) is Encoded:
                found[key] = message

        await self.cluster.in_turn(self.cluster.ensure, topic)
        reader = Reader(self.cluster, receive)
        try:
            reader.follow(topic.name, await self.cluster.offsets(topic.name, "earliest"))
            await reader.reach(topic.name)
        finally:
            await reader.close()
        return found

    # ------------------------------------------------------------ consumer groups

    def group(self, subscription: Subscription[Any], *, temporary: bool = False) -> LocalGroup:
        """Return what this process has of a group, which begins with the first call."""
        topic: Any = subscription.topics
        check_name(topic)
        place = topic.name, subscription.group
        if place not in self._groups:
            self._groups = {at: it for at, it in self._groups.items() if not it.has_ended}
            self._groups[place] = LocalGroup(self, topic, str(place[1]), temporary=temporary)
        return self._groups[place]


def _pass_error(stored: asyncio.Future[Any], task: asyncio.Task[None]) -> None:
    if not task.cancelled() and (error := task.exception()) and not stored.done():
        stored.set_exception(error)
