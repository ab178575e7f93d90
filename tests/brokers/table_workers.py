"""Members that keep a table with nothing but a `BrokerBackend`, for the tests of brokers."""

import asyncio
from collections.abc import Callable, Collection, Mapping
from contextlib import AsyncExitStack
from typing import Any

from waiting import until

from effactor import ActorSystem
from effactor.topics import Broker, Subscription, topic
from effactor.topics._broker import Batch, Member, Output
from effactor.topics._changelog import Changelog, ChangelogPage


class Replica:
    """The entries that pages have brought, by partition."""

    def __init__(self, unwanted: Collection[int] = ()) -> None:
        self.entries: dict[int, dict[str, bytes]] = {}
        self.pages: list[ChangelogPage] = []
        self.unwanted = unwanted

    def receive(self, page: ChangelogPage) -> bool:
        self.pages.append(page)
        if page.is_first:
            self.entries[page.partition] = {}
        self.change(page.partition, page.entries)
        return page.partition not in self.unwanted

    def change(self, partition: int, entries: Mapping[str, bytes | None]) -> None:
        for key, data in entries.items():
            if data is None:
                self.entries[partition].pop(key, None)
            else:
                self.entries[partition][key] = data


class Site:
    """Processes over one server, a topic with two partitions, its group and a changelog."""

    def __init__(self, connect: Callable[[], Broker], stack: AsyncExitStack, name: str) -> None:
        self.connect = connect
        self.stack = stack
        self.name = name
        self.group = f"{name}-count"
        self.events = topic(name, int, partitions=2)
        self.changelog = Changelog(f"{name}-totals-changelog", 2, source=name)

    async def process(self) -> Broker:
        broker = self.connect()
        await self.stack.enter_async_context(ActorSystem("shop", broker=broker))
        return broker

    async def worker(self, broker: Broker | None = None) -> TableWorker:
        """Return a new process that has restored all partitions."""
        worker = TableWorker(self, broker or await self.process())
        await worker.broker._backend.open_changelog(self.changelog)
        await worker.join()
        return worker

    async def publish(
        self, broker: Broker, event: int, key: str | int, partition: int | None = None
    ) -> None:
        storing = broker._backend.publish(self.events, event, key, None, partition)
        if storing is not None:
            await storing


class TableWorker:
    """The only member of the group, with its table."""

    member: Member

    def __init__(self, site: Site, broker: Broker) -> None:
        self.site = site
        self.broker = broker
        self.table = Replica()
        self.epochs: Mapping[int, int] = {}
        self.positions: dict[int, Any] = {0: None, 1: None}

    async def join(self) -> None:
        """Join the group, wait for both partitions, and restore them."""
        self.member = self.broker._backend.join(
            Subscription(self.site.events, self.site.group), lambda: None
        )
        self.site.stack.callback(self.member.leave)
        await until(lambda: len(self.member.assignment() or {}) == 2)
        self.epochs = dict(self.member.assignment() or {})
        await self.restore()

    async def restore(self) -> None:
        self.table.pages.clear()
        changelog = self.site.changelog
        self.positions = await self.broker._backend.restore(
            changelog, self.positions, self.table.receive
        )

    async def take(self) -> Batch:
        async with asyncio.timeout(100):
            while (batch := self.member.take()) is None:  # noqa: ASYNC110
                await asyncio.sleep(0.02)
        return batch

    def outputs(
        self, partition: int, entries: Mapping[str, bytes | None], outcomes: list[bool]
    ) -> list[Output]:
        """Change the table, and return the outputs that store this."""
        self.table.change(partition, entries)
        changelog = self.site.changelog
        position = self.positions[partition]
        return [
            Output(
                self.broker._backend.prepare_entry(changelog, partition, position, key, data),
                outcomes.append,
            )
            for key, data in entries.items()
        ]

    async def commit(self, partition: int, entries: Mapping[str, bytes | None]) -> bool:
        """Commit entries without an event, and return whether they were stored."""
        before = dict(self.table.entries[partition])
        outcomes: list[bool] = []
        outputs = self.outputs(partition, entries, outcomes)
        self.member.commit(partition, self.epochs[partition], outputs)
        await until(lambda: len(outcomes) == len(outputs))
        if not any(outcomes):
            self.table.entries[partition] = before
        return all(outcomes)
