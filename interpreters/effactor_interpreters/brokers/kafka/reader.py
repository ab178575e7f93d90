"""`TopicReader`: reads topics without a consumer group, on one thread."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final, final

from effactor_interpreters.brokers.kafka.cluster import RECREATED, log, poll, topic_partitions

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.brokers.kafka.cluster import Cluster


@final
class TopicReader:
    """Gives the records of some topics to a function, on the event loop."""

    def __init__(self, cluster: Cluster, receive: Callable[[Any], None]) -> None:
        self.next: Final[dict[str, dict[int, int]]] = {}  # offsets, by topic and partition
        self._cluster = cluster
        self._receive = receive
        self._errors: dict[str, Exception] = {}
        self._ids: dict[str, str] = {}
        self._has_changed = False
        self._task: asyncio.Task[None] | None = None

    async def follow(self, name: str, which: str = "earliest") -> None:
        """Read a topic from its start, or from its "latest" offsets."""
        known = self._cluster.topics.get(name) or await self._cluster.look_up(name)
        self.next[name] = await self._cluster.offsets(name, which)
        self._ids[name], self._has_changed = known.id, True
        if self._task is None or self._task.done():
            self._task = self._cluster.spawn(self._cluster.retry(self._run))

    def drop(self, name: str) -> None:
        """Read a topic no longer."""
        self.next.pop(name, None)
        self._has_changed = True

    async def close(self) -> None:
        """Read nothing more, and wait for the thread."""
        self.next.clear()
        if self._task is not None:
            await asyncio.wait([self._task], timeout=self._cluster.timeout)

    async def reach(self, name: str) -> None:
        """Wait until a topic has been received up to its present end."""
        cluster, looked = self._cluster, self._cluster.loop.time()
        self._errors.pop(name, None)
        ends = await cluster.offsets(name) if name in self.next else {}
        while any(at < ends.get(number, 0) for number, at in self.next.get(name, {}).items()):
            await asyncio.sleep(0.005)
            if name in self._errors:
                raise self._errors[name]
            if cluster.loop.time() > looked + 1:  # this raises if the server is gone
                now, looked = await cluster.offsets(name), cluster.loop.time()
                ends = {number: min(end, now.get(number, 0)) for number, end in ends.items()}

    async def _run(self) -> None:
        while self.next:
            self._has_changed = True
            await self._cluster.in_thread(self._read)

    def _read(self) -> None:
        cluster = self._cluster
        with cluster.explained("cannot read"), cluster.consumer() as consumer:
            while (wanted := cluster.on_loop(self._deliver(*poll(consumer)))) != []:
                if wanted is not None:
                    consumer.assign(wanted)

    async def _deliver(self, records: list[Any], events: list[Any]) -> list[Any] | None:
        """Return where to read from now on, if that has changed. Then the records come again."""
        for name, offsets in self.next.items():
            known = self._cluster.topics.get(name)
            if known and (known.id != self._ids[name] or known.partitions > len(offsets)):
                if known.id != self._ids[name]:
                    log.error(RECREATED, name)
                    offsets.clear()
                self.next[name] = dict.fromkeys(range(known.partitions), 0) | offsets
                self._ids[name] = known.id
                return []  # a new consumer knows the topic as it is
        if self._has_changed or not self.next:
            self._has_changed = False
            return [position for each in self.next.items() for position in topic_partitions(*each)]
        following = dict(self.next)  # a receiver may change it
        for record in records:
            following[record.topic()][record.partition()] = record.offset() + 1
            try:
                self._receive(record)
            except Exception:
                log.exception("cannot receive offset %d of %s", record.offset(), record.topic())
        for event in events:
            name, number = event.topic(), event.partition()
            if event.error().name() == "_PARTITION_EOF":  # offsets have gaps, so only this tells
                following[name][number] = event.offset()
                continue
            error = self._cluster.error(f"cannot read the topic {name!r}", event.error())
            if str(self._errors.get(name)) != str(error):
                log.warning("%s", error)
            self._errors[name] = error
        return None
